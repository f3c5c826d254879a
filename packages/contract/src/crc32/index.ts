/** The CRC-32 polynomial that zlib uses, in reversed bit order. */
const POLYNOMIAL = 0xedb88320;

/** Number of bytes processed per iteration. */
const SLICES = 8;

/** Lookup table for the "slicing-by-8" algorithm (Kounavis 2005), indexed by slice and byte value. */
const TABLE = makeTable();

/**
 * Returns the CRC-32 of the bytes from `start` to `end` (exclusive), continuing from the checksum `before`. The result
 * matches zlib's, but this function also runs in browsers, and is faster for short ranges.
 */
export function crc32(bytes: Uint8Array, start = 0, end = bytes.length, before = 0): number {
  let value = ~before;
  let at = start;
  for (; at + SLICES <= end; at += SLICES) {
    value =
      slice(7, (value ^ (bytes[at] ?? 0)) & 0xff) ^
      slice(6, ((value >>> 8) ^ (bytes[at + 1] ?? 0)) & 0xff) ^
      slice(5, ((value >>> 16) ^ (bytes[at + 2] ?? 0)) & 0xff) ^
      slice(4, (value >>> 24) ^ (bytes[at + 3] ?? 0)) ^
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
