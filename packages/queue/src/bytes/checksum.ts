import { crc32 } from 'node:zlib';
import { u32At } from './byte-reader.ts';

/** Up to here loops take less time than a view of the bytes and a call of zlib. */
const SHORT_BYTES = 256;

/** The reversed polynomial that zlib has. */
const POLYNOMIAL = 0xedb88320;

/** Bytes that one round takes. */
const SLICES = 8;

/** By slice and byte: what a byte comes to that has so many bytes of its round behind it ("slicing by 8", Kounavis 2005). */
const TABLE = makeTable();

/** The crc32 of bytes `start … end - 1`, behind others whose crc32 is `before`. */
export function checksumOf(bytes: Buffer, start: number, end: number, before = 0): number {
  if (end - start > SHORT_BYTES) return crc32(bytes.subarray(start, end), before);
  let value = ~before;
  let at = start;
  for (; at + SLICES <= end; at += SLICES) {
    value ^= u32At(bytes, at);
    value =
      slice(7, value & 0xff) ^
      slice(6, (value >>> 8) & 0xff) ^
      slice(5, (value >>> 16) & 0xff) ^
      slice(4, value >>> 24) ^
      slice(3, bytes[at + 4] ?? 0) ^
      slice(2, bytes[at + 5] ?? 0) ^
      slice(1, bytes[at + 6] ?? 0) ^
      slice(0, bytes[at + 7] ?? 0);
  }
  for (; at < end; at += 1) value = slice(0, (value ^ (bytes[at] ?? 0)) & 0xff) ^ (value >>> 8);
  return ~value >>> 0;
}

const slice = (number: number, value: number): number => TABLE[number * 256 + value] ?? 0;

function makeTable(): Int32Array {
  const table = new Int32Array(SLICES * 256);
  for (let byte = 0; byte < 256; byte += 1) {
    let value = byte;
    for (let bit = 0; bit < 8; bit += 1) {
      value = (value & 1) === 0 ? value >>> 1 : (value >>> 1) ^ POLYNOMIAL;
    }
    table[byte] = value;
  }
  for (let at = 256; at < table.length; at += 1) {
    const before = table[at - 256] ?? 0;
    table[at] = (before >>> 8) ^ (table[before & 0xff] ?? 0);
  }
  return table;
}
