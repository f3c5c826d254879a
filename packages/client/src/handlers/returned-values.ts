/** Decides whether the value that a handler or a step function returned means that its work is done. */
import { propertyOf } from './failure-text.ts';
import { isExpected } from './handler-errors.ts';

/**
 * Returns the error that a return value stands for, if any. Returning an error has the same effect as throwing it. A lazy
 * value, such as a generator, is an error too, because an ack would discard work that has not run.
 */
export function findReturnedError(value: unknown, subject = 'The handler'): unknown {
  if (!isObject(value)) return undefined;
  if (value instanceof Error || isExpected(value)) return value;
  const lazy = Array.isArray(value) ? describeLazyItems(value) : describeLazy(value);
  return (
    lazy && new TypeError(`${subject} returned before its work was done. It returned ${lazy}.`)
  );
}

const isObject = (value: unknown): value is object =>
  typeof value === 'object' ? value !== null : typeof value === 'function';

const hasMethod = (value: object, name: string | symbol): boolean =>
  name in value && typeof propertyOf(value, name) === 'function';

function describeLazy(value: object): string | undefined {
  if (typeof value === 'function') return 'a function. Call the function';
  if (hasMethod(value, 'next') && hasMethod(value, Symbol.iterator))
    return 'a generator or an iterator. Consume it with a loop';
  if (hasMethod(value, Symbol.asyncIterator) && propertyOf(value, 'readableEnded') !== true)
    return 'an async generator or a stream. Consume it with "for await" or pipeline()';
  // A pub/sub client also has `subscribe`, but none of these methods.
  if (hasMethod(value, 'subscribe') && OBSERVABLE_METHODS.some((name) => hasMethod(value, name)))
    return 'an Observable. Await it, for example with lastValueFrom()';
  return undefined;
}

const OBSERVABLE_METHODS = ['@@observable', 'pipe', 'forEach'];

function describeLazyItems(items: readonly unknown[]): string | undefined {
  for (const item of items) {
    if (!isObject(item)) continue;
    const lazy = hasMethod(item, 'then') ? 'a promise. Use Promise.all()' : describeLazy(item);
    if (lazy !== undefined) return `an array that contains ${lazy}`;
  }
  return undefined;
}
