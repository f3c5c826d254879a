// One checksum often covers many jobs. Locating a flipped bit saves all of them.
import { SECTOR_BYTES } from '../log/frame.ts';

/** The CRC-32 polynomial that zlib uses, in reversed bit order. */
const POLYNOMIAL = 0xedb88320;

/**
 * Other damage passes for a flipped bit with a probability of the number of bits divided by 2^32.
 * At this size, which just covers the queue's largest page of messages, that is 1 in 7,700.
 */
const BYTES_MAX = 69_632;

const ZERO_SECTOR = Buffer.alloc(SECTOR_BYTES);

/**
 * Flips back the one bit that explains why a CRC-32 is `actual` instead of `expected`, and returns
 * whether `bytes` is intact now. The checksum may also cover data before `bytes`.
 */
export function correctFlippedBit(bytes: Buffer, actual: number, expected: number): boolean {
  const difference = actual ^ expected;
  // If the checksums differ in one bit only, that bit has flipped in the stored checksum.
  if ((difference & (difference - 1)) === 0) return true;
  // A lost sector is a much likelier explanation than any bit that happens to match.
  if (bytes.length > BYTES_MAX || bytes.includes(ZERO_SECTOR)) return false;
  // A bit's effect on the checksum depends only on its distance from the end.
  for (let bit = bytes.length * 8 - 1, effect = 1; bit >= 0; bit -= 1) {
    effect = (effect >>> 1) ^ ((effect & 1) === 0 ? 0 : POLYNOMIAL);
    if (effect !== difference) continue;
    bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
    return true;
  }
  return false;
}
