import type { ByteWriter } from '../bytes/byte-writer.ts';
import type { GatheredRow } from './gathered-changes.ts';
import { placeKey } from './keys.ts';
import { begin, ensureComplete, openValue, seal } from './sealing.ts';
import {
  type Change,
  type RowChange,
  type StoreEntry,
  type StoreReader,
  portionsOf,
} from './store-map.ts';

/**
 * Changes of rows in the order in which they were made, a few hundred in an entry. They stand behind all that a state is made
 * of, and who reads a state does not see them:
 *
 *     key       | u8 241 | u64 number |                 each entry has the next number
 *     value     | u8 version = 1 | changes | u32 crc32 |
 *     change    | u16 bytes of the key | u32 1 + bytes of what the row holds; 0: it goes | key | what it holds |
 */
const KEY_KIND = 241;
const VERSION = 1;
const VERSIONS = [VERSION];
const HEAD_BYTES = 6;

/** An entry is complete with so many bytes. */
const ENTRY_BYTES = 32_768;

const keyOf = (number: number): Buffer => placeKey(KEY_KIND, number);
const numberOf = ({ key }: StoreEntry): number => Number(key.readBigUInt64BE(1));

/** Which entries there are, and how many changes each has. */
export class ChangeJournal {
  /** By number, ascending. */
  readonly #entries = new Map<number, number>();
  #next = 1;
  #changes = 0;

  /** Reads what is there: `take` gets all changes in their order. */
  constructor(store: StoreReader, take: (row: GatheredRow) => void) {
    for (const entries of portionsOf(store, keyOf(0), Buffer.from([KEY_KIND + 1]))) {
      for (const entry of entries) {
        this.added({ number: numberOf(entry), count: readAll(entry, take) });
      }
    }
  }

  /** Changes in all entries. */
  get changes(): number {
    return this.#changes;
  }

  /** The number of the next entry. */
  get next(): number {
    return this.#next;
  }

  /** The store has an entry. */
  added({ number, count }: Pick<JournalEntry, 'number' | 'count'>): void {
    this.#entries.set(number, count);
    this.#changes += count;
    this.#next = number + 1;
  }

  /** The changes that remove the entries before this number. */
  removalOf(before: number): Change[] {
    const changes: Change[] = [];
    for (const each of this.#entries.keys()) {
      if (each < before) changes.push({ key: keyOf(each), value: undefined });
    }
    return changes;
  }

  /** They are gone. */
  removed(before: number): void {
    for (const [each, count] of this.#entries) {
      if (each >= before) return;
      this.#entries.delete(each);
      this.#changes -= count;
    }
  }
}

export interface JournalEntry extends StoreEntry {
  readonly number: number;
  /** Changes in it. */
  readonly count: number;
}

/** Collects the changes of one entry. */
export class EntryBuilder {
  readonly #rows: RowChange[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#rows.length === 0;
  }

  get isFull(): boolean {
    return this.#bytes >= ENTRY_BYTES;
  }

  add(row: RowChange): void {
    this.#rows.push(row);
    this.#bytes += HEAD_BYTES + row.key.length + (row.held?.length ?? 0);
  }

  finish(number: number): JournalEntry {
    const key = keyOf(number);
    const writer = begin(key, this.#bytes, VERSION);
    for (const row of this.#rows) write(writer, row);
    return { number, count: this.#rows.length, ...seal(writer, key.length) };
  }
}

function write(to: ByteWriter, { key, held }: RowChange): void {
  to.u16(key.length)
    .u32(held === undefined ? 0 : held.length + 1)
    .latin1(key);
  if (held !== undefined) to.bytes(held);
}

/** How many changes an entry has. */
function readAll(entry: StoreEntry, take: (row: GatheredRow) => void): number {
  const { reader } = openValue(entry, VERSIONS);
  let count = 0;
  for (; reader.left > 0 && !reader.failed; count += 1) {
    const [keyBytes, heldBytes] = [reader.u16(), reader.u32()];
    const key = reader.view(keyBytes).toString('latin1');
    const held = heldBytes === 0 ? undefined : reader.view(heldBytes - 1).toString('latin1');
    take({ key, held });
  }
  ensureComplete(reader, entry.key);
  return count;
}
