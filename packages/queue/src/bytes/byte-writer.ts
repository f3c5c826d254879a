import { assert } from '@rrmq/raft/internal';
import { TWO_32 } from './byte-reader.ts';
import { checksumOf } from './checksum.ts';

/** Size in bytes of the length prefix of a variable-length field. */
export const LENGTH_BYTES = 4;

/** Size in bytes of the item count that precedes a list. */
export const COUNT_BYTES = 4;

/** An immutable range of a buffer, with `end` exclusive. It is several times cheaper to create than a `Buffer` view. */
export interface ByteSlice {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** A `ByteSlice` with a `length` property. */
export class BytePiece implements ByteSlice {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;

  constructor(bytes: Buffer, start: number, end: number) {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }

  get length(): number {
    return this.end - this.start;
  }
}

export const pieceOf = (bytes: Buffer): BytePiece => new BytePiece(bytes, 0, bytes.length);

/** Returns a `Buffer` view of the slice without copying it. */
export const viewOf = ({ bytes, start, end }: ByteSlice): Buffer => bytes.subarray(start, end);

/** Binary data. A string is encoded as UTF-8. */
export type Bytes = Uint8Array | BytePiece | string;

/** Converts `bytes` to a `Buffer`. Strings are encoded into a new buffer, and other input is not copied. */
export function bufferOf(bytes: Bytes): Buffer {
  if (typeof bytes === 'string') return Buffer.from(bytes);
  if (bytes instanceof BytePiece) return viewOf(bytes);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

export const byteLength = (bytes: Bytes): number =>
  typeof bytes !== 'string' || isShortAscii(bytes) ? bytes.length : Buffer.byteLength(bytes);

/** For strings up to this length, a loop is faster than a native call. Most names and IDs are shorter. */
const SHORT_LENGTH = 48;
const ASCII_MAX = 0x7f;

function isShortAscii(text: string): boolean {
  if (text.length > SHORT_LENGTH) return false;
  for (let at = 0; at < text.length; at += 1) if (text.charCodeAt(at) > ASCII_MAX) return false;
  return true;
}

/** The output of an encoder: either a `ByteWriter`, or a `ByteCounter` that only computes the encoded size. */
export type ByteSink = {
  [Method in 'u8' | 'u16' | 'u32' | 'u32s' | 'u64' | 'varint' | 'bytes' | 'field']: (
    ...value: Parameters<ByteWriter[Method]>
  ) => ByteSink;
};

/** Counts the bytes that a `ByteWriter` would write, so that encoders need no separate size calculation. */
export class ByteCounter implements ByteSink {
  size = 0;

  u8(): this {
    return this.#add(1);
  }

  u16(): this {
    return this.#add(2);
  }

  u32(): this {
    return this.#add(4);
  }

  u32s(values: readonly number[]): this {
    return this.#add(4 * values.length);
  }

  u64(): this {
    return this.#add(8);
  }

  varint(value: number): this {
    let bytes = 1;
    for (let limit = 128; value >= limit; limit *= 128) bytes += 1;
    return this.#add(bytes);
  }

  bytes(bytes: Bytes): this {
    return this.#add(byteLength(bytes));
  }

  field(bytes: Bytes): this {
    return this.#add(LENGTH_BYTES + byteLength(bytes));
  }

  #add(bytes: number): this {
    this.size += bytes;
    return this;
  }
}

/** For up to this many bytes, a loop copies faster than a native call. */
const SHORT_BYTES = 64;

/**
 * Writes little-endian values sequentially into a buffer of known size. `finish` asserts that the buffer is full, which
 * catches an encoding whose computed size does not match its layout.
 */
export class ByteWriter {
  readonly #target: Buffer;
  #offset: number;

  /** Allocates a buffer if `target` is a size. Otherwise, writes into `target` at offset `start`. */
  constructor(target: number | Buffer, start = 0) {
    this.#target = typeof target === 'number' ? Buffer.allocUnsafe(target) : target;
    this.#offset = start;
  }

  /** Offset in the buffer at which the next value is written. */
  get at(): number {
    return this.#offset;
  }

  u8(value: number): this {
    assert(value >>> 0 === value && value <= 0xff, 'a u8 must be an integer from 0 to 255');
    this.#target[this.#offset] = value;
    this.#offset += 1;
    return this;
  }

  u16(value: number): this {
    assert(value >>> 0 === value && value <= 0xffff, 'a u16 must be an integer from 0 to 65,535');
    this.#target[this.#offset] = value;
    this.#target[this.#offset + 1] = value >>> 8;
    this.#offset += 2;
    return this;
  }

  u32(value: number): this {
    assert(value >>> 0 === value, 'a u32 must be an integer from 0 to 2^32 - 1');
    this.#put32(value, this.#offset);
    this.#offset += 4;
    return this;
  }

  u32s(values: readonly number[]): this {
    for (const value of values) this.u32(value);
    return this;
  }

  u64(value: number): this {
    assert(
      Number.isSafeInteger(value) && value >= 0,
      'a u64 must be an integer from 0 to 2^53 - 1',
    );
    const low = value >>> 0; // ten times faster than a floating-point remainder
    return this.u32(low).u32((value - low) / TWO_32);
  }

  /** Writes an integer from 0 to 2^53 - 1 as unsigned LEB128, which takes one byte for every 7 bits. */
  varint(value: number): this {
    let rest = value;
    for (; rest >= 128; rest = Math.floor(rest / 128)) this.u8((rest & 127) | 128);
    return this.u8(rest);
  }

  /** Writes raw bytes without a length prefix. */
  bytes(bytes: Bytes): this {
    this.#offset += this.#copy(bytes, this.#offset);
    return this;
  }

  /** Writes a string with one byte per character. */
  latin1(text: string): this {
    const target = this.#target;
    const start = this.#offset;
    if (text.length > SHORT_BYTES) target.write(text, start, 'latin1');
    else for (let at = 0; at < text.length; at += 1) target[start + at] = text.charCodeAt(at);
    this.#offset += text.length;
    return this;
  }

  /** Copies the bytes from `start` (inclusive) to `end` (exclusive). */
  copy(bytes: Buffer, start: number, end: number): this {
    this.#copyRange(bytes, start, end, this.#offset);
    this.#offset += end - start;
    return this;
  }

  /** Appends the CRC-32 of everything written from offset `start` on. */
  checksum(start = 0): this {
    return this.u32(checksumOf(this.#target, start, this.#offset));
  }

  /** Writes a length-prefixed byte string. */
  field(bytes: Bytes): this {
    const start = this.#offset + LENGTH_BYTES;
    const length = this.#copy(bytes, start);
    this.#put32(length, this.#offset);
    this.#offset = start + length;
    return this;
  }

  finish(): Buffer {
    assert(this.#offset === this.#target.length, 'an encoding must fill its buffer exactly');
    return this.#target;
  }

  /** Writes a `u32`. This runs several times per message and is much faster than `writeUInt32LE`. */
  #put32(value: number, at: number): void {
    const target = this.#target;
    target[at] = value;
    target[at + 1] = value >>> 8;
    target[at + 2] = value >>> 16;
    target[at + 3] = value >>> 24;
  }

  #copy(bytes: Bytes, start: number): number {
    const target = this.#target;
    if (bytes instanceof BytePiece) this.#copyRange(bytes.bytes, bytes.start, bytes.end, start);
    else if (typeof bytes !== 'string') {
      if (bytes.length > SHORT_BYTES) target.set(bytes, start);
      else for (let at = 0; at < bytes.length; at += 1) target[start + at] = bytes[at] ?? 0;
    } else return this.#copyText(bytes, start);
    return bytes.length;
  }

  #copyText(text: string, start: number): number {
    const target = this.#target;
    if (text.length > SHORT_LENGTH) return target.write(text, start);
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (code > ASCII_MAX) return target.write(text, start);
      target[start + at] = code;
    }
    return text.length;
  }

  #copyRange(bytes: Buffer, start: number, end: number, to: number): void {
    const target = this.#target;
    const offset = to - start;
    if (end - start > SHORT_BYTES) bytes.copy(target, to, start, end);
    else for (let at = start; at < end; at += 1) target[offset + at] = bytes[at] ?? 0;
  }
}

/** Returns the bytes that `write` produces. Calls `write` twice: first to count the bytes, then to write them. */
export function encode(write: (to: ByteSink) => void): Buffer {
  const counter = new ByteCounter();
  write(counter);
  const writer = new ByteWriter(counter.size);
  write(writer);
  return writer.finish();
}
