import { isUtf8 } from 'node:buffer';
import { type KnownEnd, nameEnd, spaceEnd, valueEnd } from './value-end.ts';

/** End offsets of previously scanned values, keyed by start offset. */
export type KnownEnds = ReadonlyMap<number, KnownEnd>;

/** The reason a reader failed. */
type JsonProblem = 'malformed' | 'too-deep' | 'too-much';

/** Returned by `peek` at the end of the input and after a failure. */
const END = -1;

/**
 * Scans JSON (RFC 8259) without building values. The caller is responsible for validating UTF-8. Each method advances
 * past what it reads. After the first failure, the reader stops advancing.
 */
export class JsonReader {
  readonly #bytes: Buffer;
  readonly #ends: KnownEnds | undefined;
  #at = 0;
  #values = 0;
  #problem: JsonProblem | undefined;

  /** `ends` lets the reader skip values that have already been scanned. */
  constructor(bytes: Buffer, ends?: KnownEnds) {
    this.#bytes = bytes;
    this.#ends = ends;
  }

  /** The current offset. After a failure, the offset points at the invalid byte or at the start of the invalid word. */
  get at(): number {
    return this.#at;
  }

  /** Number of values skipped, including nested ones. */
  get values(): number {
    return this.#values;
  }

  get problem(): JsonProblem | undefined {
    return this.#problem;
  }

  /** Skips whitespace and returns the next byte without consuming it. */
  peek(): number {
    if (this.#problem !== undefined) return END;
    this.#at = spaceEnd(this.#bytes, this.#at);
    return this.#bytes[this.#at] ?? END;
  }

  /** Consumes the next non-whitespace byte if it equals `byte`. */
  take(byte: number): boolean {
    if (this.peek() !== byte) return false;
    this.#at += 1;
    return true;
  }

  /** Consumes `bytes` if that sequence appears exactly at the current offset. */
  takeBytes(bytes: Buffer): boolean {
    if (this.#problem !== undefined) return false;
    for (let index = 0; index < bytes.length; index += 1) {
      if ((this.#bytes[this.#at + index] ?? 0) !== bytes[index]) return false;
    }
    this.#at += bytes.length;
    return true;
  }

  /** Consumes the next non-whitespace byte, and fails unless it equals `byte`. */
  expect(byte: number): void {
    if (!this.take(byte)) this.#fail('malformed');
  }

  /** Fails unless only whitespace remains. */
  expectEnd(): void {
    if (this.peek() !== END) this.#fail('malformed');
  }

  /** Fails because the input has too many messages or properties. */
  failTooMuch(): void {
    this.#fail('too-much');
  }

  /** Consumes a property name and its colon. Returns the name if it is one of `names`, which must be ASCII. */
  takeName<Name extends string>(names: readonly Name[]): Name | undefined {
    this.peek();
    const bytes = this.#bytes;
    const start = this.#at;
    this.#moveTo(nameEnd(bytes, start));
    if (this.#problem !== undefined) return undefined;
    // Any amount of whitespace can precede the colon.
    let close = this.#at - 2;
    while (bytes[close] !== Byte.quote) close -= 1;
    if (close - start > NAME_BYTES_MAX) return undefined;
    let end = start + 1;
    while (bytes[end] !== Byte.quote && bytes[end] !== Byte.backslash) end += 1;
    if (bytes[end] === Byte.quote) {
      for (const name of names) if (spells(bytes, start + 1, end, name)) return name;
      return undefined;
    }
    const text = bytes.toString('latin1', start, close + 1);
    const unescaped: unknown = JSON.parse(text);
    return names.find((name) => name === unescaped);
  }

  /** Skips one value of any type. */
  skipValue(): void {
    if (this.#problem !== undefined) return;
    const known = this.#ends?.get(spaceEnd(this.#bytes, this.#at));
    if (known !== undefined) {
      this.#values += known.values;
      this.#at = known.at;
      return;
    }
    const { at, values, isTooDeep } = valueEnd(this.#bytes, this.#at);
    this.#values += values;
    this.#moveTo(at, isTooDeep ? 'too-deep' : 'malformed');
  }

  #moveTo(end: number, problem: JsonProblem = 'malformed'): void {
    if (end < 0) this.#fail(problem);
    this.#at = end < 0 ? ~end : end;
  }

  #fail(problem: JsonProblem): void {
    this.#problem ??= problem;
  }
}

/** Returns whether the bytes from `start` to `end` (exclusive) are the ASCII string `text`. */
function spells(bytes: Buffer, start: number, end: number, text: string): boolean {
  if (end - start !== text.length) return false;
  for (let at = start; at < end; at += 1) {
    if (bytes[at] !== text.charCodeAt(at - start)) return false;
  }
  return true;
}

/** Longer property names are skipped without decoding, because no known field is that long, even with escapes. */
const NAME_BYTES_MAX = 64;

export const Byte = {
  quote: 0x22,
  comma: 0x2c,
  openBracket: 0x5b,
  backslash: 0x5c,
  closeBracket: 0x5d,
  openBrace: 0x7b,
  closeBrace: 0x7d,
} as const;

/** Returns an error message that explains where and why an NDJSON line is invalid. */
export function explainLine(bytes: Buffer): string {
  if (!isUtf8(bytes)) return 'The line is not valid UTF-8. Send uncompressed text in UTF-8.';
  const reader = new JsonReader(bytes);
  reader.skipValue();
  reader.expectEnd();
  const column = bytes.toString('utf8', 0, reader.at).length + 1;
  const why = reader.at === bytes.length ? 'the line ends unexpectedly' : 'unexpected character';
  return `Invalid JSON at column ${column}: ${why}. Each line must contain one complete message.`;
}
