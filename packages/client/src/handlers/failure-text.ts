import { FAILURE_REASON_BYTES_MAX } from '@rrmq/contract';
import { stringifyExact } from '../common/exact-json.ts';
import { decodeUtf8, encodeUtf8, utf8Length } from '../platform/bytes.ts';

/** Maximum number of errors to describe, including causes. With more, too little of each would fit in a reason. */
const ERRORS_MAX = 6;

/** Each failed cleanup wraps the first error once more. The limit ends a cycle. */
const CLEANUPS_MAX = 1000;

/** A longer `code` is not an error code. Some libraries use this property for source code. */
const CODE = /^[^\r\n]{1,100}$/;

/** The part of a title that is never shortened. A code that appears there is not repeated. */
const TITLE_START_CHARS = 100;

const ELLIPSIS = '…';

/**
 * Describes a thrown value with its code, stack trace and causes, in at most `FAILURE_REASON_BYTES_MAX` bytes. Never throws,
 * whatever the value is. If `isExpected` is true, the value's own name and stack trace are left out. A `note` is appended.
 */
export function describeFailure(thrown: unknown, isExpected = false, note?: string): string {
  const errors = withCauses(thrown);
  const pieces = errors.flatMap((error, index) =>
    index === 0 ? describeError('', error, isExpected) : describeError('\nCaused by: ', error),
  );
  pieces.push(...describeSuppressed(thrown));
  if (note !== undefined) pieces.push(`\n${note}`);
  return fit(pieces).trim() || 'unknown error';
}

/** Returns the pieces of one error, which `fit` shortens separately. */
function describeError(prefix: string, error: unknown, isExpected?: boolean): string[] {
  const message = propertyOf(error, 'message');
  if (typeof message !== 'string') return withCode(prefix, valueText(error), error);
  if (isExpected && message !== '') return withCode(prefix, message, error);
  const name = propertyOf(error, 'name');
  const title = [typeof name === 'string' ? name : '', message].filter(Boolean).join(': ');
  return [...withCode(prefix, title, error), framesOf(error, title)];
}

/**
 * Describes the members of any `SuppressedError`: the first error, and then those of the cleanups that followed it. They
 * do not count as causes, because causes decide how a failure is retried and grouped.
 */
export function describeSuppressed(thrown: unknown): string[] {
  const members: unknown[] = [];
  for (let error of withCauses(thrown)) {
    while (hasSuppressed(error) && members.length < CLEANUPS_MAX) {
      members.unshift(propertyOf(error, 'error'));
      error = propertyOf(error, 'suppressed');
      if (!hasSuppressed(error)) members.unshift(error);
    }
  }
  return members
    .flatMap((error) => withCauses(error, 3))
    .slice(0, ERRORS_MAX)
    .flatMap((error) => describeError('\nSuppressed: ', error));
}

/** An error that a step has restored has its members only in its stack trace. */
const hasSuppressed = (error: unknown): boolean =>
  propertyOf(error, 'name') === 'SuppressedError' && propertyOf(error, 'suppressed') !== undefined;

/** Adds an error's code to the first line of its title, as a piece of its own that a long title cannot push out. */
function withCode(prefix: string, title: string, error: unknown): string[] {
  const value = propertyOf(error, 'code');
  const code = typeof value === 'string' || Number.isInteger(value) ? String(value) : '';
  const [line = ''] = title.split(/[\r\n]/, 1);
  const words = line.slice(0, TITLE_START_CHARS).split(/[^\w-]/);
  // A number in a message could be anything, so a numeric code is always added.
  if (!CODE.test(code) || (/^[a-z]/i.test(code) && words.includes(code))) return [prefix + title];
  return [prefix + line.trimEnd(), ` [code: ${code}]`, title.slice(line.length)];
}

/** Returns the value, followed by its causes and the members of any `AggregateError`. Each error is listed once. */
export function withCauses(thrown: unknown, errorsMax = ERRORS_MAX): unknown[] {
  const found = new Set([thrown]);
  for (const error of found) {
    for (const cause of [propertyOf(error, 'cause'), ...listAggregatedErrors(error, errorsMax)]) {
      if (cause !== undefined && found.size < errorsMax) found.add(cause);
    }
  }
  return [...found];
}

export function listAggregatedErrors(error: unknown, errorsMax = ERRORS_MAX): unknown[] {
  const isAggregate = propertyOf(error, 'name') === 'AggregateError';
  const errors = isAggregate ? propertyOf(error, 'errors') : undefined;
  return Array.from({ length: isAggregate ? errorsMax : 0 }, (_, index) =>
    propertyOf(errors, index),
  );
}

/** Reads a property of a thrown value. Returns `undefined` if a getter or proxy throws. */
export function propertyOf(value: unknown, name: PropertyKey): unknown {
  try {
    return (value as Record<PropertyKey, unknown> | null | undefined)?.[name];
  } catch {
    return undefined;
  }
}

/** Returns an error's stack frames. V8 starts a stack trace with the error's title, but other engines do not. */
function framesOf(error: unknown, title: string): string {
  const stack = propertyOf(error, 'stack');
  if (typeof stack !== 'string' || stack === '') return '';
  if (stack.startsWith(title)) return stack.slice(title.length);
  const start = stack.indexOf('\n    at ');
  return start === -1 ? `\n${stack}` : stack.slice(start);
}

/** Formats a value that is not an error. Objects are formatted as JSON if possible. */
function valueText(value: unknown): string {
  for (const format of typeof value === 'object' ? [stringifyExact, String] : [String]) {
    try {
      const text: unknown = format(value);
      if (typeof text === 'string') return text;
    } catch {
      // The object is circular, has no prototype, or has a conversion method that throws.
    }
  }
  return 'A value was thrown that cannot be converted to text.';
}

/** Joins the pieces, shortening the longest ones first. A huge message therefore cannot push out a stack or a cause. */
export function fit(
  pieces: readonly string[],
  leftBytes = FAILURE_REASON_BYTES_MAX,
  measure: (text: string) => number = utf8Length,
  cut = truncate,
): string {
  const sizes = pieces.map((piece) => measure(piece));
  for (const [index, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const shareBytes = Math.floor(leftBytes / (sizes.length - index));
    if (size > shareBytes) return pieces.map((piece) => cut(piece, shareBytes)).join('');
    leftBytes -= size;
  }
  return pieces.join('');
}

/** Shortens `text` to `bytesMax` bytes of UTF-8 without splitting a character. */
function truncate(text: string, bytesMax: number): string {
  const bytes = encodeUtf8(text.slice(0, bytesMax + 1));
  if (bytes.length <= bytesMax) return text;
  let end = bytesMax - utf8Length(ELLIPSIS);
  // Bytes of the form 10xxxxxx are UTF-8 continuation bytes.
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return decodeUtf8(bytes.subarray(0, end)) + ELLIPSIS;
}
