import { hash } from 'node:crypto';
import { assert } from '@rrmq/raft/internal';
import { ByteReader, TWO_32 } from '../bytes/byte-reader.ts';

/**
 * A lease token proves that its holder received one delivery or a batch of deliveries. The token is little-endian:
 *
 *     single | u64 topic number | u64 sequence | u32 delivery | u64 signature |
 *     batch  | u64 topic number | u64 first sequence | u32 2^31 + message count | u64 signature |
 *
 * The signature is the SipHash-2-4 of the preceding bytes, keyed with the secret. A batch covers messages with
 * consecutive sequences that were leased together on their first delivery.
 *
 * The secret is stored in the log, so anyone who can read the log can forge tokens. A guess succeeds with probability
 * 2^-64.
 */
export const TOKEN_BYTES = 28;
export const SECRET_BYTES = 16;

const SIGNED_WORDS = 5;
/**
 * The bit that marks a batch token. In such a token, the delivery number field holds this value plus the message count.
 * The two uses cannot collide, because no message is ever delivered 2^31 times.
 */
const RUN = 0x8000_0000;
const FIRST_DELIVERY = 1;

export interface TokenParts {
  readonly topicNumber: number;
  /** Sequence of the message, or of the first message in a batch. */
  readonly sequence: number;
  /** The delivery number of the message, starting at 1. */
  readonly delivery: number;
  /** Number of messages in the batch, or `undefined` for a token that covers a single delivery. */
  readonly count?: number | undefined;
}

/** Consecutive messages that were leased together on their first delivery. */
export interface LeasedRun {
  readonly topicNumber: number;
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly count: number;
}

/** An unverified token as signed 32-bit words, which are much cheaper to allocate than a `Buffer`. */
export type TokenWords = readonly number[];

export const readToken = (reader: ByteReader): TokenWords => [
  reader.i32(),
  reader.i32(),
  reader.i32(),
  reader.i32(),
  reader.i32(),
  reader.i32(),
  reader.i32(),
];

export const tokenWords = (token: Buffer): TokenWords => readToken(new ByteReader(token));

/** The deliveries that a token covers. */
export interface TokenRange {
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly count: number;
  readonly delivery: number;
}

/** Reads which deliveries a token covers, without verifying its signature. */
export function rangeOfToken(token: Uint8Array): TokenRange {
  const sequence = wordAt(token, 2) + wordAt(token, 3) * TWO_32;
  const which = wordAt(token, 4);
  if (which < RUN) return { sequence, count: 1, delivery: which };
  return { sequence, count: which - RUN, delivery: FIRST_DELIVERY };
}

function wordAt(token: Uint8Array, index: number): number {
  let word = 0;
  for (let at = 4 * index + 3; at >= 4 * index; at -= 1) word = (word << 8) | (token[at] ?? 0);
  return word >>> 0;
}

const HISTORY_ID_LENGTH = 16;

/** Derives `QueueView.history` from the secret, which a restore and a forced new cluster both replace. */
export const toHistoryId = (secret: Buffer | undefined): string =>
  hash('sha256', `history:${secret?.toString('hex') ?? ''}`).slice(0, HISTORY_ID_LENGTH);

/** Signs and verifies lease tokens. */
export class TokenSigner {
  readonly #key: readonly number[];

  /** Creates a signer. `secret` must be `SECRET_BYTES` bytes long. */
  constructor(secret: Buffer) {
    const reader = new ByteReader(secret);
    this.#key = [reader.i32(), reader.i32(), reader.i32(), reader.i32()];
  }

  sign({ topicNumber, sequence, delivery, count }: TokenParts): Buffer {
    const which = count === undefined ? delivery : RUN + count;
    const topicHigh = (topicNumber / TWO_32) | 0;
    const words = [topicNumber | 0, topicHigh, sequence | 0, (sequence / TWO_32) | 0, which | 0];
    const { high, low } = sipHash(this.#key, words, SIGNED_WORDS);
    const token = Buffer.allocUnsafe(TOKEN_BYTES);
    for (let at = 0; at < SIGNED_WORDS; at += 1) putWord(token, at, words[at] ?? 0);
    putWord(token, SIGNED_WORDS, low);
    putWord(token, SIGNED_WORDS + 1, high);
    return token;
  }

  signRun(run: LeasedRun): Buffer {
    return this.sign({ ...run, delivery: FIRST_DELIVERY });
  }

  /** Verifies and decodes a token. Returns `undefined` if the token was not signed with this secret. */
  open(token: TokenWords): TokenParts | undefined {
    const { high, low } = sipHash(this.#key, token, SIGNED_WORDS);
    if (token[SIGNED_WORDS] !== low || token[SIGNED_WORDS + 1] !== high) return undefined;
    const which = (token[4] ?? 0) >>> 0;
    const isRun = which >= RUN;
    return {
      topicNumber: u64At(token, 0),
      sequence: u64At(token, 2),
      delivery: isRun ? FIRST_DELIVERY : which,
      count: isRun ? which - RUN : undefined,
    };
  }
}

/** Writes a 32-bit word. This is five times faster than `writeInt32LE`. */
function putWord(token: Buffer, index: number, word: number): void {
  const at = 4 * index;
  token[at] = word;
  token[at + 1] = word >>> 8;
  token[at + 2] = word >>> 16;
  token[at + 3] = word >>> 24;
}

/** Combines the low word at index `at` and the following high word into one number. */
const u64At = (words: TokenWords, at: number): number =>
  ((words[at] ?? 0) >>> 0) + (words[at + 1] ?? 0) * TWO_32;

const KEY_WORDS = 4;
const WORD_BYTES = 4;
const ROUNDS = 2;
const LAST_ROUNDS = 4;

/** A 64-bit number as two signed 32-bit halves. V8 may allocate larger numbers on the heap. */
interface Halves {
  readonly high: number;
  readonly low: number;
}

/**
 * Computes the SipHash-2-4 (Aumasson and Bernstein 2012) of the first `count` words. Each 64-bit value is passed as two
 * 32-bit words, low word first, so the key has four words. This runs for every message, so the rounds are inlined and
 * branch-free.
 */
export function sipHash(key: readonly number[], words: readonly number[], count: number): Halves {
  assert(key.length === KEY_WORDS, 'a SipHash key must have four words');
  assert(count <= words.length, 'count must not exceed the number of words');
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
      // Swapping the halves of v0 rotates it by 32 bits.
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

/** Returns the carry bit of a 32-bit addition. */
const carry = (a: number, b: number, sum: number): number => ((a & b) | ((a | b) & ~sum)) >>> 31;
