import { assert } from '@rrmq/raft/internal';
import { ByteReader } from '../../bytes/byte-reader.ts';
import { encode } from '../../bytes/byte-writer.ts';
import { SortedList } from '../../collections/sorted-list.ts';
import { KEY_BYTES_MAX } from '../../limits.ts';
import { DedupKind, readU64Text, u8Text } from '../../store/keys.ts';
import type { Flushable } from '../persistence/flushable.ts';
import { OrderedRows, type Rows } from '../persistence/rows.ts';
import { type DueItem, DueKind, type DueRow, dueSuffixOf } from '../timers.ts';

/** Maximum number of timer entries in a page. With UUIDs as IDs, a full page fits in one LMDB page. */
const PAGE_TIMERS_MAX = 64;

/** Estimated cost of flushing an open page, which is half full on average. */
const OPEN_PAGE_BYTES = 2048;

/** Offset of the slot in the key of a page. */
const SLOT_AT = 9;

/** A nonempty list of one topic's timer entries, in the order in which they are due. */
export type TimerPage = [DueRow, ...DueRow[]];

const compareItems = (a: DueItem, b: DueItem): number =>
  a.at - b.at || a.slot - b.slot || a.sequence - b.sequence;

/**
 * The timer entries that expire dedup IDs, with `packedDedupIds`. The IDs of a topic expire in publish order unless
 * `dedupMs` is lowered, so consecutive entries share a page. Pages are sorted by their first remaining entry. The first
 * page therefore always starts with the earliest entry, even if the times of several pages overlap.
 */
export class DedupTimers implements Flushable {
  readonly #stored: OrderedRows;
  /** The pages that have gained or lost an entry since the last flush. They have no row. */
  readonly #open = new SortedList<TimerPage>((a, b) => compareItems(a[0].item, b[0].item));
  /** The open page that receives the new entries of each slot. */
  readonly #tails = new Map<number, TimerPage>();
  /** The first entry of the first row, kept to avoid decoding that row repeatedly. */
  #head: { readonly key: string; readonly timer: DueRow } | undefined;

  constructor(rows: Rows) {
    this.#stored = new OrderedRows(rows, u8Text(DedupKind.dedupTimers), Infinity);
  }

  get dirtyBytes(): number {
    return this.#open.size * OPEN_PAGE_BYTES;
  }

  get first(): DueRow | undefined {
    const open = this.#open.first?.[0];
    const stored = this.#firstStored();
    if (open === undefined || stored === undefined) return open ?? stored;
    return compareItems(open.item, stored.item) < 0 ? open : stored;
  }

  /** Adds an entry, whose sequence must be the highest of its slot. */
  add(item: DueItem, note: string): void {
    const tail = this.#tails.get(item.slot);
    if (tail !== undefined) {
      const fits = tail.length < PAGE_TIMERS_MAX && (tail.at(-1)?.item.at ?? 0) <= item.at;
      if (fits) return void tail.push({ item, note });
      this.#open.delete(tail);
      this.#store(tail);
    }
    const page: TimerPage = [{ item, note }];
    this.#open.add(page);
    this.#tails.set(item.slot, page);
  }

  /** Deletes an entry, which must be the `first` one. */
  delete(item: DueItem): void {
    const open = this.#open.first;
    const page = open?.[0].item === item ? open : this.#takeStored(item);
    if (page === open) this.#open.delete(page);
    if (page.length > 1) {
      page.shift();
      this.#open.add(page);
    } else if (this.#tails.get(item.slot) === page) this.#tails.delete(item.slot);
  }

  beginFlush(): void {
    for (let page = this.#open.first; page !== undefined; page = this.#open.first) {
      this.#open.delete(page);
      this.#store(page);
    }
    this.#tails.clear();
  }

  #firstStored(): DueRow | undefined {
    const row = this.#stored.first;
    if (row === undefined) return undefined;
    const { key, value } = row;
    if (this.#head?.key !== key) {
      this.#head = { key, timer: readTimer(new ByteReader(value), readU64Text(key, SLOT_AT)) };
    }
    return this.#head.timer;
  }

  #takeStored(first: DueItem): TimerPage {
    const row = this.#stored.first;
    assert(row !== undefined && this.#head?.timer.item === first, 'timers must end in order');
    this.#stored.delete(dueSuffixOf(first));
    return readTimerPage(new ByteReader(row.value), first.slot);
  }

  #store(page: TimerPage): void {
    this.#stored.add(dueSuffixOf(page[0].item), encodeTimerPage(page));
  }
}

/** Encodes `| u64 at | u64 sequence | field ID |` for each entry. The row's key is that of the first entry. */
const encodeTimerPage = (page: TimerPage): Buffer =>
  encode((to) => {
    for (const { item, note } of page) to.u64(item.at).u64(item.sequence).field(note);
  });

/** Decodes a page. Marks the reader as failed if the page is malformed or its entries are out of order. */
export function readTimerPage(reader: ByteReader, slot: number): TimerPage {
  let last = readTimer(reader, slot);
  const page: TimerPage = [last];
  while (reader.left > 0 && !reader.failed) {
    const timer = readTimer(reader, slot);
    if (compareItems(last.item, timer.item) >= 0) reader.fail();
    page.push(timer);
    last = timer;
  }
  return page;
}

function readTimer(reader: ByteReader, slot: number): DueRow {
  const item = { at: reader.u64(), slot, sequence: reader.u64(), kind: DueKind.dedup };
  return { item, note: reader.textWithin(1, KEY_BYTES_MAX) };
}
