/**
 * Converts JSON without changing the digits of an integer. Node.js 20 lacks `JSON.rawJSON` and a reviver's access to the
 * source text. Parsers written in JavaScript are several times slower, so this file wraps the native functions instead.
 */
import { closingQuote } from '@rrmq/contract/internal';
import { randomUUID } from '../platform/runtime.ts';

export type Parse = (text: string) => unknown;

/** A number keeps the digits of every shorter integer. */
const DIGITS_MIN = 16;

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

/** Lists the start and end of each integer whose digits a number would change. Some of them may be inside strings. */
function findLongIntegers(json: string): (readonly [number, number])[] | undefined {
  let found: (readonly [number, number])[] | undefined;
  // Every long integer covers one of these positions, so the search skips most of an ordinary text.
  for (let at = DIGITS_MIN - 1; at < json.length; at += DIGITS_MIN) {
    if (!isDigit(json.charCodeAt(at))) continue;
    let start = at;
    while (start > 0 && isDigit(json.charCodeAt(start - 1))) start--;
    while (at < json.length && isDigit(json.charCodeAt(at))) at++;
    if (at - start < DIGITS_MIN) continue;
    if (json[start - 1] === '-') start--;
    const isFraction = /[.eE+]/.test(json.charAt(start - 1) + json.charAt(at));
    if (isFraction || json[start - 1] === '"') continue;
    const digits = json.slice(start, at);
    if (String(Number(digits)) !== digits) (found ??= []).push([start, at]);
  }
  return found;
}

/** Turns the long integers of valid JSON into strings. Returns `undefined` if there are none. */
function quoteLongIntegers(json: string): string | undefined {
  const found = findLongIntegers(json);
  if (found === undefined) return undefined;
  let quoted = '';
  let copied = 0;
  let open = json.indexOf('"');
  let close = -1;
  for (const [start, end] of found) {
    while (open !== -1 && open < start) {
      close = closingQuote(json, open);
      open = json.indexOf('"', close + 1);
    }
    const isInString = close > start;
    if (isInString) continue;
    quoted += `${json.slice(copied, start)}"${json.slice(start, end)}"`;
    copied = end;
  }
  return copied === 0 ? undefined : quoted + json.slice(copied);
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
  const quoted = quoteLongIntegers(text);
  if (quoted === undefined) return value;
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
