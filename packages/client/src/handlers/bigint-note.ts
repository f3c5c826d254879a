/** Tells the author of a failing handler about `bigint` values, because they depend on the data and so escape most tests. */
import type { ValueParser } from '../common/exact-json.ts';
import { emitWarning } from '../platform/runtime.ts';
import { describeFailure } from './failure-text.ts';
import { classNameOf, isSnooze } from './handler-errors.ts';

const NOTE =
  'The SDK delivers an integer as a bigint if a number would change its digits. If that caused this failure, convert the value with String(), or pass bigints: false to connect() to get rounded numbers.';

const warned = new WeakSet<ValueParser>();

function containsBigint(body: unknown): boolean {
  const parts = new Set([body]);
  try {
    for (const part of parts) {
      if (typeof part === 'bigint') return true;
      if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) continue;
      for (const each of Object.values(part)) parts.add(each);
    }
  } catch {
    // A validator or the handler has added a getter that throws.
  }
  return false;
}

/** Returns a note for the reason of a failure that a `bigint` may have caused. The first one is also a process warning. */
export function noteBigints(
  values: ValueParser,
  body: unknown,
  thrown: unknown,
): string | undefined {
  if (!values.hasReturnedBigint || isSnooze(thrown) || classNameOf(thrown) === 'RetryLater')
    return undefined;
  // The value can also be the result of a step, a child or a signal, which only the error can show.
  if (!containsBigint(body) && !/\bbigint\b/i.test(describeFailure(thrown))) return undefined;
  if (!warned.has(values)) emitWarning(`A handler has failed. ${NOTE}`, 'RRMQ_BIGINT');
  warned.add(values);
  return NOTE;
}
