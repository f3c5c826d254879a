/**
 * Converts JSON without changing the digits of an integer. Node.js 20 lacks `JSON.rawJSON` and a reviver's access to the
 * source text. Parsers written in JavaScript are several times slower, so this file wraps the native functions instead.
 */
import { closingQuote } from '@rrmq/contract/internal';
import { randomUUID } from '../platform/runtime.ts';

export type Parse = (text: string) => unknown;

/** Matches a whole number token with 16 or more digits. A number keeps the digits of every shorter integer. */
const LONG_INTEGER = /(?<![\d.eE+-])-?\d{16,}(?![\d.eE])/g;

/** Returns whether a parsed value has a number that may have been rounded. This is all that an ordinary value costs. */
function hasLargeNumber(value: unknown): boolean {
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== 'object' || value === null) return false;
  // The loops test numbers themselves, because a call for each one would double the time.
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const part: unknown = value[index];
      if (typeof part === 'number') {
        if (Math.abs(part) > Number.MAX_SAFE_INTEGER) return true;
      } else if (typeof part === 'object' && hasLargeNumber(part)) return true;
    }
    return false;
  }
  for (const name in value) {
    const part = (value as Record<string, unknown>)[name];
    if (typeof part === 'number') {
      if (Math.abs(part) > Number.MAX_SAFE_INTEGER) return true;
    } else if (typeof part === 'object' && hasLargeNumber(part)) return true;
  }
  return false;
}

/** Turns each integer of valid JSON into a string if a number would change its digits. */
function quoteLongIntegers(json: string): string {
  let open = json.indexOf('"');
  let close = -1;
  return json.replaceAll(LONG_INTEGER, (digits, start: number) => {
    while (open !== -1 && open < start) {
      close = closingQuote(json, open);
      open = json.indexOf('"', close + 1);
    }
    const isInString = close > start;
    return isInString || String(Number(digits)) === digits ? digits : `"${digits}"`;
  });
}

/** Replaces each number in `rounded` with a `bigint` if `quoted` has a string in the same place. */
function restoreIntegers(rounded: unknown, quoted: unknown): unknown {
  if (typeof rounded === 'number') return typeof quoted === 'string' ? BigInt(quoted) : rounded;
  if (typeof rounded !== 'object' || rounded === null) return rounded;
  const members = rounded as Record<string, unknown>;
  for (const name of Object.keys(members))
    members[name] = restoreIntegers(members[name], (quoted as typeof members)[name]);
  return members;
}

/** Works like `JSON.parse`, but returns a `bigint` if a number would change an integer's digits, and then calls `onBigint`. */
export function parseExact(text: string, onBigint?: () => void): unknown {
  const value: unknown = JSON.parse(text);
  if (!hasLargeNumber(value)) return value;
  const quoted = quoteLongIntegers(text);
  if (quoted.length === text.length) return value;
  onBigint?.();
  return restoreIntegers(value, JSON.parse(quoted));
}

/** Parses the application's values for one client, which implements the `bigints` option. */
export class ValueParser {
  readonly parse: Parse;
  /** Whether any value so far has contained a `bigint`. */
  hasReturnedBigint = false;

  constructor(bigints: boolean) {
    const onBigint = (): void => void (this.hasReturnedBigint = true);
    this.parse = bigints ? (text) => parseExact(text, onBigint) : JSON.parse;
  }
}

type Replacer = (this: Readonly<Record<string, unknown>>, key: string, value: unknown) => unknown;

/** Works like `JSON.stringify` with a replacer, but writes a `bigint` as an integer. */
export function stringifyWith(value: unknown, replacer: Replacer): string {
  // The marker is random, so no string of the value can contain it.
  let marker: string | undefined;
  const json = JSON.stringify(value, function (this: ThisParameterType<Replacer>, key, each) {
    const replaced = replacer.call(this, key, each);
    return typeof replaced === 'bigint' ? `${(marker ??= randomUUID())}${replaced}` : replaced;
  });
  return marker === undefined
    ? json
    : json.replaceAll(new RegExp(`"${marker}(-?\\d+)"`, 'g'), '$1');
}

/** Reverses `parseExact`, even if the application has defined `BigInt.prototype.toJSON`. */
export function stringifyExact(value: unknown): string {
  try {
    if (!('toJSON' in BigInt.prototype)) return JSON.stringify(value);
  } catch {
    // The value has a `bigint`. Any other error occurs again below.
  }
  return stringifyWith(value, function (key, each) {
    return typeof this[key] === 'bigint' ? this[key] : each;
  });
}
