// A snapshot lists dedup IDs by name, but pages hold them in publish order. A million IDs do not fit
// in a small node's memory, so each page is sorted by itself, and the pages are then merged.
import { ByteReader } from '../bytes/byte-reader.ts';
import { SortedList, byCodeUnits } from '../collections/sorted-list.ts';
import { type PageEntry, readPageEntry } from '../state/dedup/dedup-page.ts';
import { dedupKeyOf } from '../state/dedup/dedup.ts';
import { readRecord } from '../state/persistence/records.ts';
import { DedupKind, nameText } from '../store/keys.ts';
import { openRow } from '../store/sealing.ts';
import { type StoreReader, ensure, entriesIn } from '../store/store-map.ts';

export interface SortedId {
  /** The key that the ID's row would have. */
  readonly key: string;
  readonly slot: number;
  readonly sequence: number;
  readonly until: number;
}

/** The IDs of one page that the merge has yet to yield. */
interface Cursor {
  readonly pageKey: string;
  first: SortedId;
  /** The IDs that follow `first` and have been read. */
  next: SortedId[];
  /** The offsets of the unread entries, in the order of their keys. A string is the smallest list of 16-bit numbers. */
  offsets: string;
}

/** Sorting this many IDs takes as long as copying a record, and a chunk must not take long to build. */
const IDS_PER_STEP = 4;

/** Reading a page costs more than merging an ID. With this many IDs for each page, all cursors take about 15 MiB. */
const IDS_PER_READ = 4;

/** Sorts each page of the topics in `slots`, with pauses. Returns all their IDs in key order, which it reads lazily. */
export function* sortPagedIds(
  view: StoreReader,
  slots: ReadonlySet<number>,
): Generator<undefined, Iterable<SortedId>> {
  const cursors = new SortedList<Cursor>((a, b) => byCodeUnits(a.first.key, b.first.key));
  const kind = DedupKind.dedupPage;
  for (const page of entriesIn(view, Buffer.of(kind), Buffer.of(kind + 1))) {
    const { key, value } = readRecord(page, 'dedupPage');
    for (let at = 0; at < value.length; at += IDS_PER_STEP) yield;
    const [first, ...rest] = value
      .map((entry) => ({ entry, name: nameText(entry.id) }))
      .toSorted((a, b) => byCodeUnits(a.name, b.name));
    if (first === undefined || !slots.has(key.slot)) continue;
    cursors.add({
      pageKey: page.key.toString('latin1'),
      first: toSortedId(key.slot, first.entry),
      next: [],
      offsets: String.fromCharCode(...rest.map(({ entry }) => entry.at)),
    });
  }
  return mergePages(view, cursors);
}

function* mergePages(view: StoreReader, cursors: SortedList<Cursor>): Iterable<SortedId> {
  for (let cursor = cursors.first; cursor !== undefined; cursor = cursors.first) {
    const { first } = cursor;
    cursors.delete(cursor);
    yield first;
    if (cursor.next.length === 0 && cursor.offsets !== '') readNext(view, cursor);
    const next = cursor.next.shift();
    if (next === undefined) continue;
    cursor.first = next;
    cursors.add(cursor);
  }
}

function readNext(view: StoreReader, cursor: Cursor): void {
  const key = Buffer.from(cursor.pageKey, 'latin1');
  const value = view.get(key);
  ensure(value !== undefined, 'a page of dedup IDs is missing from the store');
  const page = openRow(key, value);
  cursor.next = Array.from(cursor.offsets.slice(0, IDS_PER_READ), (offset) =>
    toSortedId(cursor.first.slot, readPageEntry(new ByteReader(page, offset.charCodeAt(0)), 0)),
  );
  cursor.offsets = cursor.offsets.slice(IDS_PER_READ);
}

function toSortedId(slot: number, { id, record }: PageEntry): SortedId {
  return { key: dedupKeyOf(slot, id), slot, sequence: record.sequence, until: record.until };
}
