/** Decides whether the value that a handler or a step function returned means that its work is done. */
import { propertyOf } from './failure-text.ts';
import { UnfinishedWork, isExpected } from './handler-errors.ts';

/**
 * Returns the error that a return value stands for, if any. Returning an error has the same effect as throwing it. A lazy
 * value, such as a generator, rejects the job, because an ack would discard work that has not run.
 */
export function findReturnedError(value: unknown, subject = 'The handler'): unknown {
  if (!isObject(value)) return undefined;
  if (value instanceof Error || isExpected(value)) return value;
  const lazy = Array.isArray(value) ? describeLazyItems(value) : describeLazy(value);
  return (
    lazy && new UnfinishedWork(`${subject} returned before its work was done. It returned ${lazy}.`)
  );
}

const isObject = (value: unknown): value is object =>
  typeof value === 'object' ? value !== null : typeof value === 'function';

const hasMethod = (value: object, name: string): boolean =>
  name in value && typeof propertyOf(value, name) === 'function';

/** Many libraries return themselves for chaining, so each test here excludes the objects that only resemble lazy work. */
function describeLazy(value: object): string | undefined {
  // A function with properties is a library's client, as in Knex, Axios and Express.
  if (typeof value === 'function')
    return Object.keys(value).length === 0 ? 'a function. Call the function' : undefined;
  if (hasMethod(value, 'next')) {
    if (isOwnIterator(value, Symbol.asyncIterator))
      return 'an async generator. Consume it with "for await"';
    // The iterators of arrays, maps and sets run no code.
    const isInert = String(propertyOf(value, Symbol.toStringTag)).endsWith(' Iterator');
    if (!isInert && isOwnIterator(value, Symbol.iterator))
      return 'a generator or an iterator. Consume it with a loop';
    // An Observable with `next` is a Subject, which runs without a subscriber.
    return undefined;
  }
  // A logger is writable, and a stream of bytes, such as the body of a response, is data.
  if (hasMethod(value, 'read') && !hasMethod(value, 'write') && isUnreadObjectStream(value))
    return 'an unread stream. Consume it with "for await" or pipeline()';
  // Stores and pub/sub clients also have `subscribe`, but neither of these methods.
  if (hasMethod(value, 'subscribe') && (hasMethod(value, 'pipe') || hasMethod(value, 'forEach')))
    return 'an Observable. Await it, for example with lastValueFrom()';
  return undefined;
}

/** Tells an iterator from a collection with a `next` method, such as a Cheerio selection. */
function isOwnIterator(value: object, symbol: symbol): boolean {
  try {
    return Reflect.apply(Reflect.get(value, symbol) as () => unknown, value, []) === value;
  } catch {
    return false;
  }
}

const isUnreadObjectStream = (stream: object): boolean =>
  propertyOf(stream, 'readableObjectMode') === true &&
  propertyOf(stream, 'readable') === true &&
  propertyOf(stream, 'readableFlowing') === null &&
  propertyOf(stream, 'readableDidRead') !== true;

function describeLazyItems(items: readonly unknown[]): string | undefined {
  for (const item of items) {
    if (!isObject(item)) continue;
    const lazy = hasMethod(item, 'then') ? 'a promise. Use Promise.all()' : describeLazy(item);
    if (lazy !== undefined) return `an array that contains ${lazy}`;
  }
  return undefined;
}
