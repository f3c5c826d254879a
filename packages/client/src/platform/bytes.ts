/**
 * Byte operations. On Node.js, every result is a `Buffer`. The web build uses `bytes.web.ts` instead of this file.
 */
import { isAscii, isUtf8, transcode } from 'node:buffer';

/**
 * For inputs of at least this length, the functions below are about twice as fast as the `Buffer` methods. For shorter
 * inputs, the functions are no faster.
 */
const LARGE = 4096;

/** Capacity of the scratch buffer in characters. Longer strings are rare and use `Buffer.from`. */
const SCRATCH_CHARS = 2 * 1024 * 1024;
let scratch: Buffer | undefined;

/**
 * Encodes a string as UTF-8. Unlike `Buffer.from`, this function does not compute the byte length first. Computing the
 * length takes longer than the encoding itself.
 */
export function encodeUtf8(text: string): Uint8Array {
  if (text.length < LARGE || text.length > SCRATCH_CHARS) return Buffer.from(text);
  // A UTF-16 code unit takes at most three bytes. Pages that are never written use no physical memory.
  scratch ??= Buffer.allocUnsafeSlow(3 * SCRATCH_CHARS);
  return Buffer.from(scratch.subarray(0, scratch.write(text)));
}

/** Decodes UTF-8. For non-ASCII text, transcoding to UTF-16 is faster than `toString`. */
export function decodeUtf8(encoded: Uint8Array): string {
  const bytes = asBuffer(encoded);
  if (bytes.length < LARGE || !isUtf8(bytes)) return bytes.toString();
  if (isAscii(bytes)) return bytes.toString('latin1');
  return transcode(bytes, 'utf8', 'utf16le').toString('utf16le');
}

/** Returns the size of a string in UTF-8, in bytes. */
export const utf8Length = (text: string): number => Buffer.byteLength(text);

export const encodeBase64 = (bytes: Uint8Array): string => asBuffer(bytes).toString('base64');

export const decodeBase64 = (text: string): Uint8Array => Buffer.from(text, 'base64');

/**
 * A copy of at least this size gets memory of its own, on every version of Node.js. The shared pool of Node.js 26 would
 * take copies of up to 32 KiB, which then cannot be transferred and keep the whole pool alive.
 */
const UNPOOLED_BYTES_MIN = 4096;

export function copyBytes(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  const copy =
    length < UNPOOLED_BYTES_MIN ? Buffer.allocUnsafe(length) : Buffer.allocUnsafeSlow(length);
  copy.set(bytes);
  return copy;
}

export const concatBytes = (parts: readonly Uint8Array[]): Uint8Array => Buffer.concat(parts);

const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
