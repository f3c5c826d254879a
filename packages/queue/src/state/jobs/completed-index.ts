import { RowKind, rowKey } from '../../store/keys.ts';
import type { Flushable } from '../persistence/flushable.ts';
import type { Rows } from '../persistence/rows.ts';
import { OpenRows } from './open-rows.ts';
import { type JobsOwner, ensureJobCounters } from './topic-jobs.ts';

/** A row holds a 48-bit page number, or 0, for each of this many consecutive sequences. */
export const BLOCK_SEQUENCES = 128;
const ENTRY_BYTES = 6;
export const BLOCK_BYTES = BLOCK_SEQUENCES * ENTRY_BYTES;

interface Block {
  readonly key: string;
  readonly bytes: Buffer;
  /** Number of nonzero entries. */
  count: number;
  /** Whether the block has no row yet. */
  readonly isNew: boolean;
}

const blockOf = (sequence: number): number => Math.floor(sequence / BLOCK_SEQUENCES);

const keyOf = (slot: number, block: number): string => rowKey(RowKind.completedIndex, slot, block);

const offsetOf = (sequence: number): number => (sequence % BLOCK_SEQUENCES) * ENTRY_BYTES;

/** Returns the page number of each sequence of a block, with 0 for a message that is not retained. */
export const pagesInBlock = (bytes: Buffer): number[] =>
  Array.from({ length: BLOCK_SEQUENCES }, (_, at) => bytes.readUIntLE(offsetOf(at), ENTRY_BYTES));

/**
 * Maps the sequences of completed messages to their pages. Messages complete roughly in sequence order, so neighbors
 * share a row, which is written once per flush.
 */
export class CompletedIndex implements Flushable {
  readonly #rows: Rows;
  readonly #changed = new OpenRows<Block>();

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get dirtyBytes(): number {
    return this.#changed.size * BLOCK_BYTES;
  }

  /** Returns the page of a message, or 0 if the message is not retained. */
  pageOf({ slot }: JobsOwner, sequence: number): number {
    const number = blockOf(sequence);
    const bytes = this.#changed.get(slot, number)?.bytes ?? this.#rows.get(keyOf(slot, number));
    return bytes?.readUIntLE(offsetOf(sequence), ENTRY_BYTES) ?? 0;
  }

  /** Sets the page of a message. Pass 0 to remove the entry. */
  set(topic: JobsOwner, sequence: number, page: number): void {
    const block = this.#edit(topic.slot, blockOf(sequence));
    const before = block.count;
    const at = offsetOf(sequence);
    block.count += Math.sign(page) - Math.sign(block.bytes.readUIntLE(at, ENTRY_BYTES));
    block.bytes.writeUIntLE(page, at, ENTRY_BYTES);
    ensureJobCounters(topic).blocks += Math.sign(block.count) - Math.sign(before);
  }

  beginFlush(): void {
    for (const { key, bytes, count, isNew } of this.#changed.takeAll()) {
      if (count > 0) this.#rows.put(key, bytes, isNew);
      else if (!isNew) this.#rows.delete(key);
    }
  }

  #edit(slot: number, number: number): Block {
    const changed = this.#changed.get(slot, number);
    if (changed !== undefined) return changed;
    const key = keyOf(slot, number);
    const stored = this.#rows.get(key);
    const bytes = stored === undefined ? Buffer.alloc(BLOCK_BYTES) : Buffer.from(stored);
    const count = stored === undefined ? 0 : pagesInBlock(bytes).filter((page) => page > 0).length;
    return this.#changed.add(slot, number, { key, bytes, count, isNew: stored === undefined });
  }
}
