import { BITMAP_MESSAGES, type Bitmap, StoredBitmaps } from '../state/dedup/dedup-messages.ts';
import { type DedupRecord, dedupKeyOf } from '../state/dedup/dedup.ts';
import { readRecord } from '../state/persistence/records.ts';
import type { DueRow } from '../state/timers.ts';
import type { ParsedKey } from '../store/keys.ts';
import { type StoreReader, ensure } from '../store/store-map.ts';
import { MatchedSet } from './matched-set.ts';

/**
 * Checks what is specific to packed dedup IDs while a store is being verified. `WalkedTopic` runs the other checks,
 * because it receives these IDs and their timer entries in unpacked form. Its methods throw `StoreCorrupt`.
 */
export class WalkedDedup {
  readonly #reader: StoreReader;
  /** Log time of the last entry that the store includes. */
  readonly #now: number;
  readonly #bitmaps: StoredBitmaps;
  /** Matches the IDs that have a message with the set bits. */
  readonly #bits = new MatchedSet();
  /** Matches the expired IDs with the timer entries that will delete them. */
  readonly #expired = new MatchedSet();

  constructor(reader: StoreReader, now: number) {
    this.#reader = reader;
    this.#now = now;
    this.#bitmaps = new StoredBitmaps(reader);
  }

  /** Checks the row of a packed ID, and returns whether the ID's message is still in the topic. */
  takeId({ slot, name }: ParsedKey, { sequence, until }: DedupRecord): boolean {
    const bitmap = this.#bitmaps.of(slot, sequence);
    if (!bitmap.has(sequence)) {
      if (until <= this.#now) this.#expired.addExpected([slot, sequence]);
      return false;
    }
    ensure(bitmap.untilMin <= until, `the dedup ID "${name}" expires before its bitmap says`);
    this.#bits.addExpected([slot, sequence]);
    return true;
  }

  takeBitmap({ slot, number }: ParsedKey, bitmap: Bitmap): void {
    for (let at = 0; at < BITMAP_MESSAGES; at += 1) {
      if (bitmap.has(at)) this.#bits.addFound([slot, number * BITMAP_MESSAGES + at]);
    }
  }

  takeTimer({ item: { at, slot, sequence }, note }: DueRow): void {
    if (at > this.#now || this.#bitmaps.of(slot, sequence).has(sequence)) return;
    const key = Buffer.from(dedupKeyOf(slot, note), 'latin1');
    const value = this.#reader.get(key);
    const record = value && readRecord({ key, value }, 'dedup').value;
    const isOwn = record?.sequence === sequence && record.until === at;
    if (isOwn) this.#expired.addFound([slot, sequence]);
  }

  finish(): void {
    ensure(this.#bits.isMatched, 'a bitmap marks a message that has no dedup ID');
    ensure(this.#expired.isMatched, 'a packed dedup ID will never expire');
  }
}
