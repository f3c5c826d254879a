import { ByteReader } from '../bytes/byte-reader.ts';
import { encode } from '../bytes/byte-writer.ts';
import type { MessageMeta } from '../message/message.ts';
import { RowKind, nameText, slotPrefix } from '../store/keys.ts';
import { type DueItems, DueKind } from './due-items.ts';
import type { Rows } from './rows.ts';

/** What is remembered of a dedup id. */
export interface DedupRecord {
  /** The message that was published under it. */
  readonly sequence: number;
  /** Remembered until then in any case, in ms since the Unix epoch. */
  readonly until: number;
  /** The message is in the topic, perhaps as a dead letter: the id is remembered as long. */
  readonly isThere: boolean;
}

/** The dedup ids of all topics. */
export class Dedup {
  readonly #rows: Rows;
  readonly #due: DueItems;

  constructor(rows: Rows, due: DueItems) {
    this.#rows = rows;
    this.#due = due;
  }

  /** The sequence of the message that was published under this id, if it is remembered. */
  find(slot: number, id: string, at: number): number | undefined {
    const record = this.#get(slot, id);
    if (record === undefined || (!record.isThere && record.until <= at)) return undefined;
    return record.sequence;
  }

  /** The message was published; its id is remembered. */
  remember(slot: number, { sequence, dedupId }: MessageMeta, until: number): void {
    if (dedupId === undefined) return;
    this.#put(slot, dedupId, { sequence, until, isThere: true });
    this.#due.add({ at: until, slot, sequence, kind: DueKind.dedup }, dedupId);
  }

  /** The message has left the topic. */
  left(slot: number, { sequence, dedupId }: MessageMeta, at: number): void {
    const record = dedupId === undefined ? undefined : this.#get(slot, dedupId);
    if (dedupId === undefined || record?.sequence !== sequence) return;
    if (record.until <= at) this.#rows.delete(keyOf(slot, dedupId));
    else this.#put(slot, dedupId, { ...record, isThere: false });
  }

  /** The id need not be remembered any more, unless its message is still there. */
  forget(slot: number, id: string, sequence: number): void {
    const record = this.#get(slot, id);
    if (record?.sequence !== sequence || record.isThere) return;
    this.#rows.delete(keyOf(slot, id));
  }

  #get(slot: number, id: string): DedupRecord | undefined {
    const value = this.#rows.get(keyOf(slot, id));
    return value && readDedupRecord(new ByteReader(value));
  }

  #put(slot: number, id: string, { sequence, until, isThere }: DedupRecord): void {
    const value = encode((to) => to.u64(sequence).u64(until).u8(Number(isThere)));
    this.#rows.put(keyOf(slot, id), value);
  }
}

/** | u64 sequence | u64 until | u8 is there | */
export function readDedupRecord(reader: ByteReader): DedupRecord {
  return { sequence: reader.u64(), until: reader.u64(), isThere: reader.u8() === 1 };
}

const keyOf = (slot: number, id: string): string => slotPrefix(RowKind.dedup, slot) + nameText(id);
