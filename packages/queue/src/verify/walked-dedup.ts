import { HashIndex } from '../collections/hash-index.ts';
import { BITMAP_MESSAGES, type Bitmap, StoredBitmaps } from '../state/dedup/dedup-messages.ts';
import { DedupPage, hashName, toPageKey, toPageNumber } from '../state/dedup/dedup-page.ts';
import { type DedupRecord, dedupKeyOf } from '../state/dedup/dedup.ts';
import { readRecord } from '../state/persistence/records.ts';
import type { DueRow } from '../state/timers.ts';
import { type ParsedKey, nameText } from '../store/keys.ts';
import { openRow } from '../store/sealing.ts';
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
  /** Matches the paged IDs with the rows of their hashes. */
  readonly #listed = new MatchedSet();
  /** The hashes of the paged IDs of one topic. */
  #hashes: { readonly slot: number; readonly index: HashIndex } | undefined;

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

  /** Checks that a lookup would find a paged ID, and only that one. Pages must arrive in key order. */
  takePaged({ slot, number }: ParsedKey, id: string): void {
    if (this.#hashes?.slot !== slot) this.#hashes = { slot, index: new HashIndex(this.#now) };
    const hash = hashName(nameText(id));
    this.#listed.addExpected([slot, number, hash]);
    const isOnly = this.#hashes.index.add(hash, 1);
    ensure(isOnly, `the paged dedup ID "${id}" has the same hash as another`);
    ensure(findRow(this.#reader, slot, id) === undefined, `the dedup ID "${id}" is stored twice`);
  }

  takeHashes({ slot, number }: ParsedKey, hashes: readonly number[]): void {
    for (const hash of hashes) this.#listed.addFound([slot, number, hash]);
  }

  takeBitmap({ slot, number }: ParsedKey, bitmap: Bitmap): void {
    for (let at = 0; at < BITMAP_MESSAGES; at += 1) {
      if (bitmap.has(at)) this.#bits.addFound([slot, number * BITMAP_MESSAGES + at]);
    }
  }

  takeTimer({ item: { at, slot, sequence }, note }: DueRow): void {
    if (at > this.#now || this.#bitmaps.of(slot, sequence).has(sequence)) return;
    if (findOwnRecord(this.#reader, slot, note, sequence)?.until === at)
      this.#expired.addFound([slot, sequence]);
  }

  finish(): void {
    ensure(this.#bits.isMatched, 'a bitmap marks a message that has no dedup ID');
    ensure(this.#expired.isMatched, 'a packed dedup ID will never expire');
    ensure(this.#listed.isMatched, 'the stored hashes do not match the paged dedup IDs');
  }
}

/** Returns the record of an ID, from its page or its row, if the ID belongs to the message with this sequence. */
export function findOwnRecord(
  reader: StoreReader,
  slot: number,
  id: string,
  sequence: number,
): DedupRecord | undefined {
  const record =
    findOnPage(reader, toPageKey(slot, toPageNumber(sequence)), id) ?? findRow(reader, slot, id);
  return record?.sequence === sequence ? record : undefined;
}

function findOnPage(reader: StoreReader, pageKey: string, id: string): DedupRecord | undefined {
  const key = Buffer.from(pageKey, 'latin1');
  const value = reader.get(key);
  if (value === undefined) return undefined;
  const page = new DedupPage(openRow(key, value));
  const name = nameText(id);
  const at = page.find(hashName(name));
  return at < 0 ? undefined : page.read(at, name);
}

function findRow(reader: StoreReader, slot: number, id: string): DedupRecord | undefined {
  const key = Buffer.from(dedupKeyOf(slot, id), 'latin1');
  const value = reader.get(key);
  return value && readRecord({ key, value }, 'dedup').value;
}
