import { ByteReader, TWO_32 } from '../bytes/byte-reader.ts';
import { sipHash } from '../bytes/sip-hash.ts';

/**
 * Proof of one delivery, or of a run of them, little-endian:
 *
 *     | u64 topic number | u64 sequence | u32 delivery | u64 SipHash-2-4 of all before, keyed with the secret |
 *     | u64 topic number | u64 sequence of the first | u32 2^31 + their number | the same |
 *
 * A *run* are messages whose sequences follow each other, and that were leased together, each for the first time.
 *
 * The secret is in the log: whoever reads it, or guesses one in 2^64, could settle what others hold.
 */
export const TOKEN_BYTES = 28;
export const SECRET_BYTES = 16;

const SIGNED_WORDS = 5;
/**
 * Added to the number of messages in the token of a run, where that of one delivery counts deliveries: no message is
 * delivered so often.
 */
const RUN = 0x8000_0000;
const FIRST_DELIVERY = 1;

export interface TokenParts {
  readonly topicNumber: number;
  /** Sequence of the message, or of the first message of a run. */
  readonly sequence: number;
  /** Counts the deliveries of the message, from 1. */
  readonly delivery: number;
  /** Number of messages of the run; `undefined`: the token proves one delivery. */
  readonly count?: number | undefined;
}

/** Messages that were leased together, each for the first time. */
export interface LeasedRun {
  readonly topicNumber: number;
  /** Sequence of the first message. */
  readonly sequence: number;
  readonly count: number;
}

/** A token, or what a client has sent for one, in signed words of 32 bits: a `Buffer` for each would cost much more. */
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

/** Signs tokens with a secret, and knows them again. */
export class TokenSigner {
  readonly #key: readonly number[];

  /** `secret`: of `SECRET_BYTES`. */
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

  /** What a token says; `undefined` when it is none that was signed with this secret. */
  open(token: TokenWords): TokenParts | undefined {
    const { high, low } = sipHash(this.#key, token, SIGNED_WORDS);
    if (token[SIGNED_WORDS] !== low || token[SIGNED_WORDS + 1] !== high) return undefined;
    const which = (token[4] ?? 0) >>> 0;
    const isRun = which >= RUN;
    return {
      topicNumber: wholeOf(token, 0),
      sequence: wholeOf(token, 2),
      delivery: isRun ? FIRST_DELIVERY : which,
      count: isRun ? which - RUN : undefined,
    };
  }
}

/** What `writeInt32LE` does, in a fifth of the time. */
function putWord(token: Buffer, index: number, word: number): void {
  const at = 4 * index;
  token[at] = word;
  token[at + 1] = word >>> 8;
  token[at + 2] = word >>> 16;
  token[at + 3] = word >>> 24;
}

/** The number whose halves stand there. */
const wholeOf = (words: TokenWords, at: number): number =>
  ((words[at] ?? 0) >>> 0) + (words[at + 1] ?? 0) * TWO_32;
