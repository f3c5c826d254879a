import { ByteReader } from '../../bytes/byte-reader.ts';
import { encode } from '../../bytes/byte-writer.ts';
import { Cache } from '../../collections/cache.ts';
import { DedupKind, rowKey } from '../../store/keys.ts';
import { openRow } from '../../store/sealing.ts';
import type { StoreReader } from '../../store/store-map.ts';
import type { Flushable } from '../persistence/flushable.ts';
import { ROW_BYTES, type Rows } from '../persistence/rows.ts';

/** Number of consecutive sequences per bitmap. Five million messages need fewer than 2,500 rows of 264 bytes. */
export const BITMAP_MESSAGES = 2048;
const BITMAP_BYTES = BITMAP_MESSAGES / 8;

/** Number of bitmaps that `StoredBitmaps` caches. They cover 16 million sequences and use about 5 MiB. */
const CACHED_BITMAPS_MAX = 8192;

/** One bit for each of `BITMAP_MESSAGES` consecutive sequences of a topic. */
export class Bitmap {
  /** A lower bound for `until` of the dedup IDs whose bits are set. */
  untilMin: number;
  readonly #bits: Buffer;

  constructor(untilMin = Number.MAX_SAFE_INTEGER, bits: Buffer = Buffer.alloc(BITMAP_BYTES)) {
    this.untilMin = untilMin;
    this.#bits = bits;
  }

  /** Decodes `| u64 lower bound for until | bits |`. The bits are a copy. */
  static read(reader: ByteReader): Bitmap {
    return new Bitmap(reader.u64(), Buffer.from(reader.view(BITMAP_BYTES)));
  }

  get isEmpty(): boolean {
    return this.#bits.every((byte) => byte === 0);
  }

  encode(): Buffer {
    return encode((to) => to.u64(this.untilMin).bytes(this.#bits));
  }

  has(sequence: number): boolean {
    const at = sequence % BITMAP_MESSAGES;
    return (((this.#bits[at >>> 3] ?? 0) >>> (at & 7)) & 1) === 1;
  }

  flip(sequence: number): void {
    const at = sequence % BITMAP_MESSAGES;
    this.#bits[at >>> 3] = (this.#bits[at >>> 3] ?? 0) ^ (1 << (at & 7));
  }
}

const numberOf = (sequence: number): number => Math.floor(sequence / BITMAP_MESSAGES);

const keyOf = (slot: number, number: number): string =>
  rowKey(DedupKind.dedupMessages, slot, number);

const bitmapOf = (value: Buffer | undefined): Bitmap =>
  value === undefined ? new Bitmap() : Bitmap.read(new ByteReader(value));

interface Located {
  readonly slot: number;
  readonly number: number;
  readonly key: string;
  readonly bitmap: Bitmap;
  isChanged: boolean;
}

/**
 * Tracks which messages with a dedup ID are still in their topic, live or dead, with `packedDedupIds`. An ack clears
 * a bit next to those of the neighboring messages, whereas the ID's own row would be anywhere in the store.
 */
export class DedupMessages implements Flushable {
  readonly #rows: Rows;
  /** The bitmaps that have changed since the last flush, by row key. */
  readonly #changed = new Map<string, Located>();
  /** The most recently used bitmap. */
  #last: Located | undefined;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get dirtyBytes(): number {
    return this.#changed.size * (ROW_BYTES + BITMAP_BYTES);
  }

  has(slot: number, sequence: number): boolean {
    return this.#locate(slot, sequence).bitmap.has(sequence);
  }

  /** Adds a new message whose dedup ID is kept at least until `until`. */
  add(slot: number, sequence: number, until: number): void {
    const bitmap = this.#flip(this.#locate(slot, sequence), sequence);
    bitmap.untilMin = Math.min(bitmap.untilMin, until);
  }

  /** Removes a message and returns a lower bound for its `until`. Returns `undefined` if the message is not tracked. */
  remove(slot: number, sequence: number): number | undefined {
    const located = this.#locate(slot, sequence);
    return located.bitmap.has(sequence) ? this.#flip(located, sequence).untilMin : undefined;
  }

  beginFlush(): void {
    for (const { key, bitmap } of this.#changed.values()) {
      if (bitmap.isEmpty) this.#rows.delete(key);
      else this.#rows.put(key, bitmap.encode());
    }
    this.#changed.clear();
    this.#last = undefined;
  }

  #flip(located: Located, sequence: number): Bitmap {
    if (!located.isChanged) this.#changed.set(located.key, located);
    located.isChanged = true;
    located.bitmap.flip(sequence);
    return located.bitmap;
  }

  #locate(slot: number, sequence: number): Located {
    const number = numberOf(sequence);
    if (this.#last?.number === number && this.#last.slot === slot) return this.#last;
    const key = keyOf(slot, number);
    this.#last = this.#changed.get(key) ?? {
      slot,
      number,
      key,
      bitmap: bitmapOf(this.#rows.get(key)),
      isChanged: false,
    };
    return this.#last;
  }
}

/** Reads the bitmaps of a store that does not change, for a snapshot or a verification. */
export class StoredBitmaps {
  readonly #reader: StoreReader;
  readonly #cache = new Cache<string, Bitmap>(CACHED_BITMAPS_MAX);

  constructor(reader: StoreReader) {
    this.#reader = reader;
  }

  /** Returns the bitmap that covers a sequence. */
  of(slot: number, sequence: number): Bitmap {
    const name = keyOf(slot, numberOf(sequence));
    const cached = this.#cache.get(name);
    if (cached !== undefined) return cached;
    const key = Buffer.from(name, 'latin1');
    const value = this.#reader.get(key);
    return this.#cache.set(name, bitmapOf(value && openRow(key, value)));
  }
}
