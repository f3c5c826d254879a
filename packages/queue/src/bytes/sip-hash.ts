import { assert } from '@rrmq/raft';

const KEY_WORDS = 4;
const WORD_BYTES = 4;
const ROUNDS = 2;
const LAST_ROUNDS = 4;

/** Halves of a number of 64 bits, as signed numbers of 32: others may be objects. */
interface Halves {
  readonly high: number;
  readonly low: number;
}

/**
 * SipHash-2-4 (Aumasson and Bernstein 2012) of the first `count` words of 32 bits, low halves first, with a key of four.
 * All of it stands in one function, and without a branch in its rounds: it is asked for with each message.
 */
export function sipHash(key: readonly number[], words: readonly number[], count: number): Halves {
  assert(key.length === KEY_WORDS, 'the key of a SipHash has four words');
  assert(count <= words.length, 'the words to hash are there');
  const [keyLow0 = 0, keyHigh0 = 0, keyLow1 = 0, keyHigh1 = 0] = key;
  let low0 = keyLow0 ^ 0x70736575;
  let high0 = keyHigh0 ^ 0x736f6d65;
  let low1 = keyLow1 ^ 0x6e646f6d;
  let high1 = keyHigh1 ^ 0x646f7261;
  let low2 = keyLow0 ^ 0x6e657261;
  let high2 = keyHigh0 ^ 0x6c796765;
  let low3 = keyLow1 ^ 0x79746573;
  let high3 = keyHigh1 ^ 0x74656462;
  // The last block ends with the length in bytes.
  const lengthWord = (count * WORD_BYTES) << 24;
  const end = count - (count % 2) + 2;
  for (let at = 0; at <= end; at += 2) {
    const isLast = at === end;
    const low = at < count ? (words[at] ?? 0) : 0;
    const high = at + 1 < count ? (words[at + 1] ?? 0) : isLast ? 0 : lengthWord;
    if (isLast) low2 ^= 0xff;
    low3 ^= low;
    high3 ^= high;
    for (let round = isLast ? LAST_ROUNDS : ROUNDS; round > 0; round -= 1) {
      const sum0 = (low0 + low1) | 0;
      const sum0High = (high0 + high1 + carry(low0, low1, sum0)) | 0;
      const sum2 = (low2 + low3) | 0;
      const sum2High = (high2 + high3 + carry(low2, low3, sum2)) | 0;
      const mixed1 = ((low1 << 13) | (high1 >>> 19)) ^ sum0;
      const mixed1High = ((high1 << 13) | (low1 >>> 19)) ^ sum0High;
      const mixed3 = ((low3 << 16) | (high3 >>> 16)) ^ sum2;
      const mixed3High = ((high3 << 16) | (low3 >>> 16)) ^ sum2High;
      // The halves of v0 have changed places: a rotation by 32.
      low0 = (sum0High + mixed3) | 0;
      high0 = (sum0 + mixed3High + carry(sum0High, mixed3, low0)) | 0;
      low3 = ((mixed3 << 21) | (mixed3High >>> 11)) ^ low0;
      high3 = ((mixed3High << 21) | (mixed3 >>> 11)) ^ high0;
      const next2 = (sum2 + mixed1) | 0;
      const next2High = (sum2High + mixed1High + carry(sum2, mixed1, next2)) | 0;
      low1 = ((mixed1 << 17) | (mixed1High >>> 15)) ^ next2;
      high1 = ((mixed1High << 17) | (mixed1 >>> 15)) ^ next2High;
      low2 = next2High;
      high2 = next2;
    }
    low0 ^= low;
    high0 ^= high;
  }
  return { high: high0 ^ high1 ^ high2 ^ high3, low: low0 ^ low1 ^ low2 ^ low3 };
}

/** The carry of an addition of 32 bits: 1 or 0. */
const carry = (a: number, b: number, sum: number): number => ((a & b) | ((a | b) & ~sum)) >>> 31;
