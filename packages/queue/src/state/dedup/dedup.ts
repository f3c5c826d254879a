import { ByteReader } from '../../bytes/byte-reader.ts';
import { ByteWriter } from '../../bytes/byte-writer.ts';
import type { MessageMeta } from '../../message/message.ts';
import { RowKind, nameText, slotPrefix } from '../../store/keys.ts';
import { ensure } from '../../store/store-map.ts';
import type { LiveMessages } from '../messages/live-messages.ts';
import type { Flushable } from '../persistence/flushable.ts';
import type { Rows } from '../persistence/rows.ts';
import { type DueItems, DueKind } from '../timers.ts';
import { DedupMessages } from './dedup-messages.ts';
import { DedupTimers } from './dedup-timers.ts';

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

/**
 * The dedup IDs of all topics. Each ID has one row, which is found by name. With `packedDedupIds`, new IDs are
 * *packed*: the row is written only once, because `DedupMessages` tracks the ID's message and `DedupTimers` holds the
 * ID's timer entry. Other IDs, including those from a snapshot or a backup, have a flag in their row and an ordinary
 * timer entry. See `docs/decisions/0014-message-storage.md`.
 */
export class Dedup implements Flushable {
  readonly timers: DedupTimers;
  readonly #rows: Rows;
  readonly #due: DueItems;
  readonly #messages: DedupMessages;
  readonly #mayPack: () => boolean;

  constructor(rows: Rows, due: DueItems, mayPack: () => boolean) {
    this.timers = new DedupTimers(rows);
    this.#rows = rows;
    this.#due = due;
    this.#messages = new DedupMessages(rows);
    this.#mayPack = mayPack;
  }

  /** Estimated cost of the changes that are not in `Rows` yet, in bytes. */
  get dirtyBytes(): number {
    return this.timers.dirtyBytes + this.#messages.dirtyBytes;
  }

  /** Returns the sequence of the message that was published with this ID, unless the ID is unknown or has expired. */
  find(slot: number, id: string, at: number): number | undefined {
    const record = this.#get(dedupKeyOf(slot, id));
    if (record === undefined) return undefined;
    const { sequence, until, hasMessage } = record;
    return until > at || (hasMessage ?? this.#messages.has(slot, sequence)) ? sequence : undefined;
  }

  /** Returns whether the window of a dedup ID has yet to end. */
  isInWindow(slot: number, id: string, at: number): boolean {
    return (this.#get(dedupKeyOf(slot, id))?.until ?? 0) > at;
  }

  /** Records the dedup ID of a newly published message. */
  remember(slot: number, { sequence, dedupId }: MessageMeta, until: number): void {
    if (dedupId === undefined) return;
    const isPacked = this.#mayPack();
    const hasMessage = isPacked ? undefined : true;
    this.#rows.put(dedupKeyOf(slot, dedupId), encodeDedupRecord({ sequence, until, hasMessage }));
    if (isPacked) this.#messages.add(slot, sequence, until);
    const timers = isPacked ? this.timers : this.#due;
    timers.add({ at: until, slot, sequence, kind: DueKind.dedup }, dedupId);
  }

  /** Records a dedup ID that expires at `until` even if its message is still in the topic. */
  rememberWithoutMessage(slot: number, id: string, sequence: number, until: number): void {
    this.#rows.put(
      dedupKeyOf(slot, id),
      encodeDedupRecord({ sequence, until, hasMessage: undefined }),
    );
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
    const key = dedupKeyOf(slot, id);
    const record = this.#get(key);
    if (record?.sequence !== sequence) return;
    if (record.until <= at) this.#rows.delete(key);
    else if (record.hasMessage === true)
      this.#rows.put(key, encodeDedupRecord({ ...record, hasMessage: false }));
  }

  /** Deletes the ID of a removed message before it expires. Its timer entry stays, and then has no effect. */
  free(slot: number, { sequence, dedupId }: Pick<MessageMeta, 'sequence' | 'dedupId'>): void {
    if (dedupId === undefined) return;
    const key = dedupKeyOf(slot, dedupId);
    if (this.#get(key)?.sequence === sequence) this.#rows.delete(key);
  }

  /** Deletes an expired ID, unless the message with that ID is still in the topic. */
  forget(slot: number, id: string, sequence: number): void {
    if (this.#mayPack() && this.#messages.has(slot, sequence)) return;
    const key = dedupKeyOf(slot, id);
    const record = this.#get(key);
    if (record?.sequence === sequence && record.hasMessage !== true) this.#rows.delete(key);
  }

  beginFlush(): void {
    this.timers.beginFlush();
    this.#messages.beginFlush();
  }

  #get(key: string): DedupRecord | undefined {
    const value = this.#rows.get(key);
    return value && readDedupRecord(new ByteReader(value));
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
