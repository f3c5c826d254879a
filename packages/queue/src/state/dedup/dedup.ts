import { ByteReader } from '../../bytes/byte-reader.ts';
import { ByteWriter } from '../../bytes/byte-writer.ts';
import { MESSAGES_PER_COMMAND_MAX } from '../../limits.ts';
import type { MessageMeta } from '../../message/message.ts';
import { RowKind, nameText, slotPrefix } from '../../store/keys.ts';
import { ensure } from '../../store/store-map.ts';
import type { LiveMessages } from '../messages/live-messages.ts';
import type { Flushable } from '../persistence/flushable.ts';
import type { Rows } from '../persistence/rows.ts';
import { type DueItems, DueKind } from '../timers.ts';
import { DedupMessages } from './dedup-messages.ts';
import type { PagedRecord } from './dedup-page.ts';
import { DedupTimers } from './dedup-timers.ts';
import type { PagedIds } from './paged-ids.ts';

/** The stored state of a dedup ID. */
export interface DedupRecord {
  /** Sequence of the message that was published with this ID. */
  readonly sequence: number;
  /** The ID is kept at least until this time, in ms since the Unix epoch. */
  readonly until: number;
  /**
   * Whether the message is still in the topic, possibly as a dead letter. If so, the ID does not expire. It is
   * `undefined` for a packed ID.
   */
  readonly hasMessage: boolean | undefined;
}

interface TopicMessages {
  readonly slot: number;
  readonly live: LiveMessages;
}

interface DedupOptions {
  readonly rows: Rows;
  readonly due: DueItems;
  readonly paged: PagedIds;
  readonly mayPack: () => boolean;
  readonly mayPage: () => boolean;
}

/**
 * The dedup IDs of all topics. With `packedDedupIds`, new IDs are *packed*: their record never changes, because
 * `DedupMessages` tracks the ID's message and `DedupTimers` holds the ID's timer entry. Other IDs, including those from
 * a snapshot or a backup, have a flag in their record and an ordinary timer entry.
 *
 * The record of an ID is either in `PagedIds` or in a row that is found by name, and never in both. See
 * `docs/decisions/0014-message-storage.md`.
 */
export class Dedup implements Flushable {
  readonly timers: DedupTimers;
  readonly paged: PagedIds;
  readonly #rows: Rows;
  readonly #due: DueItems;
  readonly #messages: DedupMessages;
  readonly #mayPack: () => boolean;
  readonly #mayPage: () => boolean;
  /** IDs that `find` has recently missed, with their slots. This saves a second lookup when such an ID is added. */
  readonly #withoutRow = new Map<string, number>();

  constructor({ rows, due, paged, mayPack, mayPage }: DedupOptions) {
    this.timers = new DedupTimers(rows);
    this.paged = paged;
    this.#rows = rows;
    this.#due = due;
    this.#messages = new DedupMessages(rows);
    this.#mayPack = mayPack;
    this.#mayPage = mayPage;
  }

  /** Estimated cost of the changes that are not in `Rows` yet, in bytes. */
  get dirtyBytes(): number {
    return this.timers.dirtyBytes + this.#messages.dirtyBytes + this.paged.dirtyBytes;
  }

  /** Returns the sequence of the message that was published with this ID, unless the ID is unknown or has expired. */
  find(slot: number, id: string, at: number): number | undefined {
    const record = this.#get(slot, id);
    if (record === undefined) {
      if (this.#withoutRow.size >= MESSAGES_PER_COMMAND_MAX) this.#withoutRow.clear();
      this.#withoutRow.set(id, slot);
      return undefined;
    }
    const { sequence, until, hasMessage } = record;
    return until > at || (hasMessage ?? this.#messages.has(slot, sequence)) ? sequence : undefined;
  }

  /** Returns whether the window of a dedup ID has yet to end. */
  isInWindow(slot: number, id: string, at: number): boolean {
    return (this.#get(slot, id)?.until ?? 0) > at;
  }

  /** Records the dedup ID of a newly published message. */
  remember(slot: number, { sequence, dedupId }: MessageMeta, until: number): void {
    if (dedupId === undefined) return;
    if (this.#mayPack()) {
      this.rememberWithoutMessage(slot, dedupId, sequence, until);
      this.#messages.add(slot, sequence, until);
      return;
    }
    this.#putRow(slot, dedupId, { sequence, until, hasMessage: true });
    this.#due.add({ at: until, slot, sequence, kind: DueKind.dedup }, dedupId);
  }

  /** Records a dedup ID that expires at `until` even if its message is still in the topic. */
  rememberWithoutMessage(slot: number, id: string, sequence: number, until: number): void {
    const record = { sequence, until, hasMessage: undefined };
    if (!this.#mayPage() || !this.#tryPage(slot, id, record)) this.#putRow(slot, id, record);
    this.timers.add({ at: until, slot, sequence, kind: DueKind.dedup }, id);
  }

  /** Lets the dedup ID of a message expire. Call this just before the message leaves its topic. */
  messageRemoved({ slot, live }: TopicMessages, meta: MessageMeta, at: number): void {
    const { sequence, dedupId, hasUnreadId = false } = meta;
    if (dedupId === undefined && !hasUnreadId) return;
    const untilMin = this.#mayPack() ? this.#messages.remove(slot, sequence) : undefined;
    if (untilMin !== undefined && untilMin > at) return;
    const id = dedupId ?? live.get(sequence).readHead().dedupId;
    ensure(id !== undefined, 'a message lacks the dedup ID that the queue of its key records');
    const record = this.#get(slot, id);
    if (record?.sequence !== sequence) return;
    if (record.until <= at) this.#delete(slot, id);
    else if (record.hasMessage === true) this.#putRow(slot, id, { ...record, hasMessage: false });
  }

  /** Deletes the ID of a removed message before it expires. Its timer entry stays, and then has no effect. */
  free(slot: number, { sequence, dedupId }: Pick<MessageMeta, 'sequence' | 'dedupId'>): void {
    if (dedupId === undefined) return;
    if (this.#get(slot, dedupId)?.sequence === sequence) this.#delete(slot, dedupId);
  }

  /** Deletes an expired ID, unless the message with that ID is still in the topic. */
  forget(slot: number, id: string, sequence: number): void {
    if (this.#mayPack() && this.#messages.has(slot, sequence))
      return this.#moveToRow(slot, id, sequence);
    const record = this.#get(slot, id);
    if (record?.sequence === sequence && record.hasMessage !== true) this.#delete(slot, id);
  }

  beginFlush(): void {
    this.timers.beginFlush();
    this.#messages.beginFlush();
    this.paged.beginFlush();
  }

  /** Replaces the paged record of an ID, if any. Returns false if the new record needs a row. */
  #tryPage(slot: number, id: string, record: PagedRecord): boolean {
    const name = nameText(id);
    const mayHaveRow = !this.paged.delete(slot, name) && this.#withoutRow.get(id) !== slot;
    if (mayHaveRow && this.#rows.has(dedupKeyOf(slot, id))) return false;
    return this.paged.add(slot, name, record);
  }

  /** Takes an ID that outlives its window off its page. Old dead letters could otherwise hold all pages. */
  #moveToRow(slot: number, id: string, sequence: number): void {
    const name = nameText(id);
    const record = this.paged.get(slot, name);
    if (record?.sequence !== sequence) return;
    this.paged.delete(slot, name);
    this.#putRow(slot, id, record);
  }

  #get(slot: number, id: string): DedupRecord | undefined {
    const paged = this.paged.get(slot, nameText(id));
    if (paged !== undefined) return paged;
    const value = this.#rows.get(dedupKeyOf(slot, id));
    return value && readDedupRecord(new ByteReader(value));
  }

  #putRow(slot: number, id: string, record: DedupRecord): void {
    this.#withoutRow.delete(id);
    this.#rows.put(dedupKeyOf(slot, id), encodeDedupRecord(record));
  }

  #delete(slot: number, id: string): void {
    if (!this.paged.delete(slot, nameText(id))) this.#rows.delete(dedupKeyOf(slot, id));
  }
}

const PACKED_RECORD_BYTES = 16;

/** Encodes `| u64 sequence | u64 until | u8 has message |`. The row of a packed ID omits the last field. */
export function encodeDedupRecord({ sequence, until, hasMessage }: DedupRecord): Buffer {
  const size = PACKED_RECORD_BYTES + (hasMessage === undefined ? 0 : 1);
  const writer = new ByteWriter(size).u64(sequence).u64(until);
  return (hasMessage === undefined ? writer : writer.u8(Number(hasMessage))).finish();
}

export const readDedupRecord = (reader: ByteReader): DedupRecord => ({
  sequence: reader.u64(),
  until: reader.u64(),
  hasMessage: reader.left === 0 ? undefined : reader.u8() === 1,
});

export const dedupKeyOf = (slot: number, id: string): string =>
  slotPrefix(RowKind.dedup, slot) + nameText(id);
