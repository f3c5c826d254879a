import { SortedList, byCodeUnits } from '../state/sorted-list.ts';
import { openRow, sealRow } from './sealing.ts';
import type { RangeLimit, Row, StoreEntry, StoreReader } from './store-map.ts';

/** More than one entry is read once the first one was overruled: others may be, too. */
const ENTRIES_MIN = 64;

/** A row that changes: its key and what it holds as text, a character a byte, which takes half the memory of buffers. */
export interface GatheredRow {
  readonly key: string;
  /** What the row holds after the change; `undefined`: the row is deleted. */
  readonly held: string | undefined;
}

/** The last change of each row, in the order of their keys. */
export class GatheredChanges {
  #held = new Map<string, string | undefined>();
  #order = new SortedList<string>(byCodeUnits);

  /** A copy of the changes as they are now. */
  copy(): GatheredChanges {
    const copy = new GatheredChanges();
    copy.#held = new Map(this.#held);
    copy.#order = this.#order.copy();
    return copy;
  }

  set({ key, held }: GatheredRow): void {
    if (!this.#held.has(key)) this.#order.add(key);
    this.#held.set(key, held);
  }

  delete(key: string): void {
    if (this.#held.delete(key)) this.#order.delete(key);
  }

  /** The first changed rows behind this key. */
  after(key: string, count: number): GatheredRow[] {
    const rows: GatheredRow[] = [];
    for (const next of this.#order.above(key)) {
      if (rows.length === count) break;
      rows.push({ key: next, held: this.#held.get(next) });
    }
    return rows;
  }

  /** What a key has when these changes are made to a store. */
  get(store: StoreReader, key: Buffer): Buffer | undefined {
    const name = key.toString('latin1');
    return this.#held.has(name) ? this.#entryOf(name)?.value : store.get(key);
  }

  /** `StoreReader.range` when these changes are made to a store. */
  range(store: StoreReader, from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return this.#merge(from, to, limit, {
      read: (next, entries) => store.range(next, to, { ...limit, entries }),
      keyOf: ({ key }) => key.toString('latin1'),
      entryOf: (name) => this.#entryOf(name),
    });
  }

  /** What a row holds when these changes are made to a store. */
  row(store: StoreReader, name: string): Buffer | undefined {
    if (this.#held.has(name)) return this.#rowOf(name)?.value;
    const key = Buffer.from(name, 'latin1');
    const value = store.get(key);
    return value && openRow(key, value);
  }

  /** Like `range`, but for a range that has only rows. */
  rows(store: StoreReader, from: Buffer, to: Buffer, limit: RangeLimit): Row[] {
    return this.#merge(from, to, limit, {
      read: (next, entries) =>
        store
          .range(next, to, { ...limit, entries })
          .map(({ key, value }) => ({ key: key.toString('latin1'), value: openRow(key, value) })),
      keyOf: ({ key }) => key,
      entryOf: (name) => this.#rowOf(name),
    });
  }

  #merge<Entry extends { readonly value: Buffer }>(
    from: Buffer,
    to: Buffer,
    limit: RangeLimit,
    { read, keyOf, entryOf }: Merging<Entry>,
  ): Entry[] {
    const [first, end] = [from.toString('latin1'), to.toString('latin1')];
    const following = this.#order.above(first);
    const next = (): string | undefined => following.next().value;
    let waiting = this.#held.has(first) ? first : next();
    if (waiting === undefined || waiting >= end) return read(from, limit.entries);
    const found: Entry[] = [];
    let bytes = 0;
    const add = (entry: Entry): void => {
      found.push(entry);
      bytes += entry.value.length;
    };
    const isFull = (): boolean =>
      found.length > 0 && (found.length >= limit.entries || bytes >= limit.bytes);
    const addWaiting = (before: string): void => {
      for (; waiting !== undefined && waiting < before; waiting = next()) {
        if (isFull()) return;
        const entry = entryOf(waiting);
        if (entry !== undefined) add(entry);
      }
    };
    let { entries } = limit;
    for (let start = from; ; entries = Math.max(entries, ENTRIES_MIN)) {
      const stored = read(start, entries);
      for (const entry of stored) {
        const name = keyOf(entry);
        addWaiting(name);
        if (isFull()) return found;
        if (waiting !== name) add(entry);
      }
      const last = stored.at(-1);
      if (last === undefined) {
        addWaiting(end);
        return found;
      }
      start = Buffer.from(`${keyOf(last)}\0`, 'latin1');
    }
  }

  #entryOf(name: string): StoreEntry | undefined {
    const row = this.#rowOf(name);
    if (row === undefined) return undefined;
    const { key, value } = sealRow(name, row.value);
    return value && { key, value };
  }

  #rowOf(key: string): Row | undefined {
    const held = this.#held.get(key);
    return held === undefined ? undefined : { key, value: Buffer.from(held, 'latin1') };
  }
}

/** How entries of a store are read that changes are merged into. */
interface Merging<Entry> {
  /** Reads the first entries from a key on. */
  readonly read: (next: Buffer, entries: number) => Entry[];
  readonly keyOf: (entry: Entry) => string;
  /** What a changed row becomes; `undefined`: the row goes. */
  readonly entryOf: (name: string) => Entry | undefined;
}
