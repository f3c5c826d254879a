import { TWO_32 } from '../../bytes/byte-reader.ts';
import { SETTLEMENTS_MAX } from '../../limits.ts';
import { RowKind, slotPrefix, u64Text } from '../../store/keys.ts';
import { StoreCorrupt } from '../../store/store-map.ts';
import type { Flushable } from '../persistence/flushable.ts';
import type { Rows } from '../persistence/rows.ts';

/** How a delivery was settled. `cancelled` means that another client removed the message. The numbers are stored on disk. */
export const SettledAs = { ack: 1, nack: 2, release: 3, reject: 4, cancelled: 5 } as const;
export type SettledAs = (typeof SettledAs)[keyof typeof SettledAs];

/** Returns the number of pages that are kept after `count` settlements. */
export function pagesOf(count: number): number {
  const full = Math.floor(count / PAGE_ENTRIES);
  const kept = Math.min(full, Math.ceil(SETTLEMENTS_MAX / PAGE_ENTRIES) + 1);
  return kept + (count % PAGE_ENTRIES === 0 ? 0 : 1);
}

/** Returns whether the page number and contents are valid for a topic that has had `count` settlements. */
export function isPageValid(
  bytes: Buffer,
  page: number,
  count: number,
  lastSequence: number,
): boolean {
  const end = Math.ceil(count / PAGE_ENTRIES);
  if (page >= end || page < end - pagesOf(count)) return false;
  const entries = Math.min(count - page * PAGE_ENTRIES, PAGE_ENTRIES);
  for (let at = 0; at < entries * ENTRY_BYTES; at += ENTRY_BYTES) {
    const sequence = sequenceAt(bytes, at);
    const how = bytes.readUInt8(at + 12);
    const isKnown = how >= SettledAs.ack && how <= SettledAs.cancelled;
    if (sequence < 1 || sequence > lastSequence || !isKnown) return false;
  }
  return bytes.subarray(entries * ENTRY_BYTES).every((byte) => byte === 0);
}

/** Size of one entry, which is encoded as `| u64 sequence | u32 delivery | u8 SettledAs |`. */
const ENTRY_BYTES = 13;
/** Number of settlements per page. Pages are kept small (3.3 KiB), because each flush rewrites the last page. */
const PAGE_ENTRIES = 256;
export const SETTLEMENTS_PAGE_BYTES = ENTRY_BYTES * PAGE_ENTRIES;

/**
 * The recent settlements of a topic, used to recognize retries. The settlements are grouped into pages. Each page is
 * stored in one row, and the last page is also in memory. Only retried or late settlements need a lookup, which reads
 * only the pages that may contain the message's sequence.
 */
export class Settlements implements Flushable {
  readonly #rows: Rows;
  readonly #slot: number;
  #count: number;
  #page: Buffer | undefined;
  #isDirty = false;
  /** Caches the lowest and highest sequence on each full page, once the page has been read. */
  readonly #spans = new Map<number, Span>();

  /** Opens the history of a topic that has had `count` settlements so far. */
  constructor(rows: Rows, slot: number, count: number) {
    this.#rows = rows;
    this.#slot = slot;
    this.#count = count;
  }

  get count(): number {
    return this.#count;
  }

  /** Records the same settlement for `count` consecutive messages, starting at `sequence`. */
  add({ sequence, delivery }: DeliveryId, how: SettledAs, count = 1): void {
    for (let i = 0; i < count; i += 1) this.#addOne(sequence + i, delivery, how);
  }

  #addOne(sequence: number, delivery: number, how: SettledAs): void {
    const at = (this.#count % PAGE_ENTRIES) * ENTRY_BYTES;
    const page = this.#current();
    page.writeUInt32LE(sequence % TWO_32, at);
    page.writeUInt32LE(Math.floor(sequence / TWO_32), at + 4);
    page.writeUInt32LE(delivery, at + 8);
    page.writeUInt8(how, at + 12);
    this.#count += 1;
    this.#isDirty = true;
    if (this.#count % PAGE_ENTRIES === 0) this.#finishPage();
  }

  /** Returns how a delivery was settled, or `undefined` if that is not in the history. */
  find(delivery: DeliveryId): SettledAs | undefined {
    return this.findMany([delivery])(delivery);
  }

  /**
   * Looks up many deliveries, reading each page at most once. Returns a function that reports how each delivery was
   * settled. That function returns `undefined` if newer settlements have since evicted the delivery from the history.
   */
  findMany(wanted: Iterable<DeliveryId>): (delivery: DeliveryId) => SettledAs | undefined {
    const missing = new Map<number, Set<number>>();
    for (const { sequence, delivery } of wanted) {
      missing.set(sequence, (missing.get(sequence) ?? new Set<number>()).add(delivery));
    }
    const found = new Map<string, { readonly how: SettledAs; readonly index: number }>();
    for (let end = this.#count; end > this.#oldest && missing.size > 0;) {
      const page = Math.floor((end - 1) / PAGE_ENTRIES);
      const start = page * PAGE_ENTRIES;
      const bytes = this.#pageWithAny(page, missing.keys());
      for (let index = end - 1; index >= start; index -= 1) {
        if (bytes === undefined) break;
        const at = (index - start) * ENTRY_BYTES;
        const name = { sequence: sequenceAt(bytes, at), delivery: bytes.readUInt32LE(at + 8) };
        const deliveries = missing.get(name.sequence);
        if (deliveries?.delete(name.delivery) !== true) continue;
        if (deliveries.size === 0) missing.delete(name.sequence);
        found.set(deliveryKey(name), { how: settledAs(bytes.readUInt8(at + 12)), index });
      }
      end = start;
    }
    return (delivery) => {
      const known = found.get(deliveryKey(delivery));
      return known !== undefined && known.index >= this.#oldest ? known.how : undefined;
    };
  }

  /** Returns whether the history has an ack for any delivery of a message. */
  hasAck(sequence: number): boolean {
    const oldest = Math.floor(this.#oldest / PAGE_ENTRIES);
    for (let page = Math.ceil(this.#count / PAGE_ENTRIES) - 1; page >= oldest; page -= 1) {
      const bytes = this.#pageWithAny(page, [sequence]);
      if (bytes === undefined) continue;
      for (let at = 0; at < SETTLEMENTS_PAGE_BYTES; at += ENTRY_BYTES) {
        if (sequenceAt(bytes, at) === sequence && bytes[at + 12] === SettledAs.ack) return true;
      }
    }
    return false;
  }

  /** Writes the last page to its row if the page has changed. */
  beginFlush(): void {
    if (!this.#isDirty || this.#page === undefined) return;
    const page = Math.floor(this.#count / PAGE_ENTRIES);
    this.#rows.put(this.#keyOf(page), Buffer.from(this.#page));
    this.#isDirty = false;
  }

  #finishPage(): void {
    const full = this.#count / PAGE_ENTRIES - 1;
    this.#rows.put(this.#keyOf(full), this.#current());
    this.#page = undefined;
    this.#isDirty = false;
    const obsolete = full - Math.ceil(SETTLEMENTS_MAX / PAGE_ENTRIES) - 1;
    if (obsolete < 0) return;
    this.#rows.delete(this.#keyOf(obsolete));
    this.#spans.delete(obsolete);
  }

  /** Zero-based index of the oldest settlement that is still in the history. */
  get #oldest(): number {
    return Math.max(0, this.#count - SETTLEMENTS_MAX);
  }

  /** Returns a page, or `undefined` if the page cannot contain any of the sequences. */
  #pageWithAny(page: number, sequences: Iterable<number>): Buffer | undefined {
    if (page === Math.floor(this.#count / PAGE_ENTRIES)) return this.#current();
    const span = this.#spans.get(page) ?? spanOf(this.#stored(page));
    this.#spans.set(page, span);
    for (const sequence of sequences) {
      if (span.lowest <= sequence && sequence <= span.highest) return this.#stored(page);
    }
    return undefined;
  }

  /** Returns the page that is currently being filled. */
  #current(): Buffer {
    const page = Math.floor(this.#count / PAGE_ENTRIES);
    const isNew = this.#count % PAGE_ENTRIES === 0;
    return (this.#page ??= isNew
      ? Buffer.alloc(SETTLEMENTS_PAGE_BYTES)
      : Buffer.from(this.#stored(page)));
  }

  #stored(page: number): Buffer {
    const stored = this.#rows.get(this.#keyOf(page));
    if (stored === undefined) {
      throw new StoreCorrupt(
        `settlement page ${page} of slot ${this.#slot} is missing from the store`,
      );
    }
    return stored;
  }

  #keyOf(page: number): string {
    return slotPrefix(RowKind.settlements, this.#slot) + u64Text(page);
  }
}

/** Identifies one delivery of a message. */
export interface DeliveryId {
  readonly sequence: number;
  /** The delivery number of the message, starting at 1. */
  readonly delivery: number;
}

export const deliveryKey = ({ sequence, delivery }: DeliveryId): string =>
  `${sequence}/${delivery}`;

interface Span {
  readonly lowest: number;
  readonly highest: number;
}

const sequenceAt = (page: Buffer, at: number): number =>
  page.readUInt32LE(at) + page.readUInt32LE(at + 4) * TWO_32;

function spanOf(page: Buffer): Span {
  let [lowest, highest] = [Infinity, 0];
  for (let at = 0; at < SETTLEMENTS_PAGE_BYTES; at += ENTRY_BYTES) {
    const sequence = sequenceAt(page, at);
    lowest = Math.min(lowest, sequence);
    highest = Math.max(highest, sequence);
  }
  return { lowest, highest };
}

function settledAs(number: number): SettledAs {
  return Object.values(SettledAs).find((each) => each === number) ?? SettledAs.ack;
}
