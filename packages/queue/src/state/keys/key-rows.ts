/*
 * The stored form of key queues. A `key` row holds the state of one key, `keyed` rows hold its ready messages, and
 * `turn` rows hold the round-robin order of the keys.
 *
 * With `packedKeys`, rows may be *packed*: a `keyed` or `turn` row holds a page of entries, and a `key` row
 * includes both ends of the key's queue. Snapshots and backups never contain packed rows (see `unpacked-keys.ts`).
 * With `keys.byPriority`, a key has one queue per priority (see `priority-lists.ts`).
 */
import { isUtf8 } from 'node:buffer';
import { ByteReader } from '../../bytes/byte-reader.ts';
import { type ByteSink, encode } from '../../bytes/byte-writer.ts';
import { U32, U64, listOf } from '../../bytes/layout.ts';
import { KEY_BYTES_MAX } from '../../limits.ts';
import {
  type DeliveryHistory,
  NEVER_DELIVERED,
  readHistory,
  writeHistory,
} from '../../message/delivery-history.ts';
import type { ListEnds, ListEntry, ListFormat } from '../persistence/paged-list.ts';
import { KEY_HOLDS, type KeyHolds } from './key-holds.ts';

/**
 * The state of a key that has ready messages, holders or tracked jobs. A *holder* is a message that counts toward the key's
 * concurrency.
 */
export interface KeyRecord {
  /** A number that identifies the message key in the store keys of its rows. */
  readonly keyNumber: number;
  /** Number of ready messages. */
  count: number;
  /** Total body size of the ready messages. */
  bytes: number;
  /**
   * Number of the key's messages that are leased. A message that is waiting for a retry also counts if the key had a
   * concurrency of 1 when the message was nacked.
   */
  holders: number;
  /** The sequences of the holders, while they include a batch that was received with `Receive.retryInBatch`. */
  batch: readonly number[] | undefined;
  /** The jobs that hold the key and their descendants, if there are any. */
  holds: KeyHolds | undefined;
  /** Whether the key is paused, has reached its concurrency limit or rate limit, or its holds admit none of its ready messages. */
  blocked: boolean;
  /** The key's position in the round-robin order of its priority, or 0 if the key has nothing to deliver or is blocked. */
  turn: number;
  /** Sequence of the first ready message in delivery order, or 0 if there is none. */
  first: number;
  /** Priority of the first ready message. */
  priority: number;
}

export const newKeyRecord = (keyNumber: number): KeyRecord => ({
  keyNumber,
  count: 0,
  bytes: 0,
  holders: 0,
  batch: undefined,
  holds: undefined,
  blocked: false,
  turn: 0,
  first: 0,
  priority: 0,
});

/** A ready message in the queue of its key. `number` is the message's sequence. */
export interface KeyedEntry extends ListEntry {
  readonly priority: number;
  /** Size of the message's body, in bytes. */
  readonly bytes: number;
  readonly history: DeliveryHistory;
  /**
   * The `attributeCostOf` the message's attributes. It is known only for a message without a time to live, which can
   * then be leased without being read.
   */
  readonly attributeCost: number | undefined;
  /** Whether the message has a dedup ID. It is known only together with `attributeCost`. */
  readonly hasDedupId: boolean;
}

/** A key that is waiting for a delivery. `number` is the key's turn. */
export interface TurnEntry extends ListEntry {
  readonly key: string;
}

/** The value of a `key` row. */
export interface KeyRow extends KeyRecord {
  /** The ready messages that are in this row instead of in `keyed` rows. */
  readonly ends: ListEnds<KeyedEntry>;
}

const KeyFlag = { blocked: 1, batch: 2, holds: 4 } as const;
const ALL_FLAGS = 7;
const HOLDERS_BYTES = 4;
const BATCH = listOf(U32, U64);

/**
 * Encodes a `key` row. If `holders` is omitted, its value is 1 for a blocked key and 0 for any other key.
 *
 *     | u64 key number | u32 count | u64 bytes | u8 `KeyFlag` | u64 turn | u64 first | u8 priority | [batch]
 *     | [holds] | [u32 holders] | [u8 head count | packed messages] |
 */
export function encodeKeyRow(record: KeyRecord, ends?: ListEnds<KeyedEntry>): Buffer {
  const { keyNumber, count, bytes, holders, batch, holds, blocked, turn, first, priority } = record;
  const isPacked = ends !== undefined && ends.entries.length > 0;
  return encode((to) => {
    to.u64(keyNumber).u32(count).u64(bytes);
    to.u8(
      (blocked ? KeyFlag.blocked : 0) | (batch ? KeyFlag.batch : 0) | (holds ? KeyFlag.holds : 0),
    );
    to.u64(turn).u64(first).u8(priority);
    if (batch) BATCH.write(to, batch);
    if (holds) KEY_HOLDS.write(to, holds);
    if (isPacked || holders !== Number(blocked)) to.u32(holders);
    if (isPacked) writeMessages(to.u8(ends.headCount), ends.entries);
  });
}

export function readKeyRow(reader: ByteReader): KeyRow {
  const [keyNumber, count, bytes] = [reader.u64(), reader.u32(), reader.u64()];
  const stored = reader.u8();
  const [turn, first, priority] = [reader.u64(), reader.u64(), reader.u8()];
  // Every release must reach the same verdict on a backup, and older releases read a byte with an unknown flag as 0.
  const isKnown = stored < KeyFlag.holds || (stored <= ALL_FLAGS && reader.left > HOLDERS_BYTES);
  const flags = isKnown ? stored : 0;
  const blocked = (flags & KeyFlag.blocked) !== 0;
  const batch = (flags & KeyFlag.batch) === 0 ? undefined : BATCH.read(reader);
  const holds = (flags & KeyFlag.holds) === 0 ? undefined : KEY_HOLDS.read(reader);
  const holders = reader.left === 0 ? Number(blocked) : reader.u32();
  const isPacked = reader.left > 0;
  const headCount = isPacked ? reader.u8() : 0;
  const entries = isPacked ? readMessages(reader) : [];
  if (headCount > entries.length || entries.length > count) reader.fail();
  const ends = { entries, headCount };
  return { keyNumber, count, bytes, holders, batch, holds, blocked, turn, first, priority, ends };
}

/** The first byte of a packed `keyed` or `turn` row. It is neither a priority nor valid in UTF-8. */
const PACKED = 255;

/** Exceeds every priority. A packed message combines its size and priority into one number with this factor. */
const PRIORITIES = 16;

const sizeAndPriorityOf = ({ bytes, priority }: KeyedEntry): number =>
  bytes * PRIORITIES + priority;

/** Combines the remaining fields into `(attribute cost + 1) × 2 + has dedup ID`, or 0 if they are unknown. */
const detailsOf = ({ attributeCost = -1, hasDedupId }: KeyedEntry): number =>
  (attributeCost + 1) * 2 + Number(hasDedupId);

function entryOf(
  number: number,
  sizeAndPriority: number,
  details: number,
  history = NEVER_DELIVERED,
): KeyedEntry {
  const priority = sizeAndPriority % PRIORITIES;
  const bytes = (sizeAndPriority - priority) / PRIORITIES;
  const attributeCost = details < 2 ? undefined : Math.floor(details / 2) - 1;
  return { number, priority, bytes, history, attributeCost, hasDedupId: details % 2 === 1 };
}

/** Encodes each message as `| varint increase in sequence | varint bytes × 16 + priority | varint details |`. */
function writeMessages(to: ByteSink, entries: readonly KeyedEntry[]): void {
  let previous = 0;
  for (const entry of entries) {
    to.varint(entry.number - previous);
    to.varint(sizeAndPriorityOf(entry)).varint(detailsOf(entry));
    previous = entry.number;
  }
}

/** Reads one or more packed messages, up to the end of the row. */
function readMessages(reader: ByteReader): KeyedEntry[] {
  const entries: KeyedEntry[] = [];
  let number = 0;
  do {
    number += reader.varintFrom(1);
    entries.push(entryOf(number, reader.varintFrom(0), reader.varintFrom(0)));
  } while (reader.left > 0 && !reader.failed);
  return entries;
}

/** Consumes the marker of a packed row. Returns false, and consumes nothing, if the row is not packed. */
const readsPacked = (reader: ByteReader): boolean =>
  reader.left > 0 && reader.bytes[reader.at] === PACKED && reader.u8() === PACKED;

function checkedPage<Entry extends ListEntry>(reader: ByteReader, last: number, page: Entry[]) {
  if (page.length < 2 || page.at(-1)?.number !== last) reader.fail();
  return page;
}

/** Reads the messages of a `keyed` row whose key ends with the sequence `last`. */
export function readKeyedRow(reader: ByteReader, last: number): KeyedEntry[] {
  if (readsPacked(reader)) return checkedPage(reader, last, readMessages(reader));
  const [priority, bytes] = [reader.u8(), reader.u32()];
  return [
    {
      number: last,
      priority,
      bytes,
      history: readHistory(reader),
      attributeCost: undefined,
      hasDedupId: false,
    },
  ];
}

/**
 * The format of `keyed` rows. A message that has been delivered before is never packed, because its history can be
 * large.
 *
 *     one message   | u8 priority | u32 bytes | history |
 *     several       | u8 255 | packed messages |
 */
export const KEYED_ROWS: ListFormat<KeyedEntry> = {
  width: 3,
  toCells(entry, cells) {
    const { number, history } = entry;
    // The details of a message that has a history are unknown, so the history takes their place.
    cells.push(
      number,
      sizeAndPriorityOf(entry),
      history === NEVER_DELIVERED ? detailsOf(entry) : history,
    );
  },
  fromCells(cells, at) {
    const [number, sizeAndPriority] = [cells[at] as number, cells[at + 1] as number];
    const last = cells[at + 2] as number | DeliveryHistory;
    return typeof last === 'number'
      ? entryOf(number, sizeAndPriority, last)
      : entryOf(number, sizeAndPriority, 0, last);
  },
  pageEntries: 16,
  canPack: ({ history }) => history === NEVER_DELIVERED,
  encode: (entries) =>
    encode((to) => {
      const [one] = entries;
      if (one === undefined || entries.length > 1) writeMessages(to.u8(PACKED), entries);
      else writeHistory(to.u8(one.priority).u32(one.bytes), one.history);
    }),
  decode: (last, value) => readKeyedRow(new ByteReader(value), last),
};

/** Reads the turns of a `turn` row whose key ends with the turn `last`. */
export function readTurnRow(reader: ByteReader, last: number): TurnEntry[] {
  if (!readsPacked(reader)) {
    const name = reader.rest();
    if (!isUtf8(name)) reader.fail();
    return [{ number: last, key: name.toString() }];
  }
  const entries: TurnEntry[] = [];
  for (let number = 0; reader.left > 0 && !reader.failed;) {
    number += reader.varintFrom(1);
    entries.push({ number, key: reader.textWithin(1, KEY_BYTES_MAX) });
  }
  return checkedPage(reader, last, entries);
}

/**
 * The format of `turn` rows.
 *
 *     one turn      | key |
 *     several       | u8 255 | for each: varint increase in turn | field key |
 */
export const TURN_ROWS: ListFormat<TurnEntry> = {
  width: 2,
  toCells: ({ number, key }, cells) => void cells.push(number, key),
  fromCells: (cells, at) => ({ number: cells[at] as number, key: cells[at + 1] as string }),
  pageEntries: 64,
  canPack: () => true,
  encode(entries) {
    const [one] = entries;
    if (one !== undefined && entries.length === 1) return Buffer.from(one.key);
    return encode((to) => {
      let previous = 0;
      to.u8(PACKED);
      for (const { number, key } of entries) {
        to.varint(number - previous).field(key);
        previous = number;
      }
    });
  },
  decode: (last, value) => readTurnRow(new ByteReader(value), last),
};
