import { crc32 } from 'node:zlib';
import { crc32 as crc32OfRange } from '@rrmq/contract/crc32';

/** For up to this many bytes, a loop is faster than creating a view and calling zlib. */
const SHORT_BYTES = 256;

/** Returns the CRC-32 of the bytes from `start` to `end` (exclusive), continuing from the checksum `before`. */
export function checksumOf(bytes: Buffer, start: number, end: number, before = 0): number {
  if (end - start > SHORT_BYTES) return crc32(bytes.subarray(start, end), before);
  return crc32OfRange(bytes, start, end, before);
}
