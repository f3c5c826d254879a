import { ByteReader } from '../bytes/byte-reader.ts';
import { ByteWriter, encode } from '../bytes/byte-writer.ts';
import { RowKind, nameText, slotPrefix } from '../store/keys.ts';
import { type DeliveryHistory, readHistory, writeHistory } from './delivery-history.ts';
import { ROW_BYTES, type Rows } from './rows.ts';

/** The state of a key that has ready messages, or holders. */
export interface KeyRecord {
  /** Stands for the key in the keys of rows. */
  readonly keyNumber: number;
  /** Ready messages, and bytes of their bodies. */
  count: number;
  bytes: number;
  /** Its messages that are leased, or delayed by a nack while its concurrency was 1. */
  holders: number;
  /** It is at its concurrency, or has used up its rate. */
  blocked: boolean;
  /** When it is served, among those of its priority; 0 while it cannot be served. */
  turn: number;
  /** Sequence and priority of the first ready message; 0 when there is none. */
  first: number;
  priority: number;
  /** What has become of the first ready message, as far as it is in memory. */
  firstHistory: DeliveryHistory | undefined;
  /** The ready messages that follow the first one, as far as they are in memory. */
  next: readonly MessageOfKey[];
}

export const newKeyRecord = (keyNumber: number): KeyRecord => ({
  keyNumber,
  count: 0,
  bytes: 0,
  holders: 0,
  blocked: false,
  turn: 0,
  first: 0,
  priority: 0,
  firstHistory: undefined,
  next: [],
});

/** A ready message of a key. */
export interface MessageOfKey {
  readonly sequence: number;
  readonly priority: number;
  readonly history: DeliveryHistory;
}

const RECORD_BYTES = 8 + 4 + 8 + 1 + 8 + 8 + 1;

/**
 * | u64 key number | u32 count | u64 bytes | u8 blocked | u64 turn | u64 first | u8 priority | [u32 holders] |
 *
 * Without `holders` a blocked key has one, and another key none.
 */
export function encodeKeyRecord(record: KeyRecord): Buffer {
  const { keyNumber, count, bytes, holders, blocked, turn, first, priority } = record;
  const isPlain = holders === Number(blocked);
  const writer = new ByteWriter(RECORD_BYTES + (isPlain ? 0 : 4));
  writer.u64(keyNumber).u32(count).u64(bytes).u8(Number(blocked));
  writer.u64(turn).u64(first).u8(priority);
  return (isPlain ? writer : writer.u32(holders)).finish();
}

export function readKeyRecord(reader: ByteReader): KeyRecord {
  const record = {
    keyNumber: reader.u64(),
    count: reader.u32(),
    bytes: reader.u64(),
    holders: 0,
    blocked: reader.u8() === 1,
    turn: reader.u64(),
    first: reader.u64(),
    priority: reader.u8(),
    firstHistory: undefined,
    next: [],
  };
  record.holders = reader.left === 0 ? Number(record.blocked) : reader.u32();
  return record;
}

/** A ready message with a key. */
export interface KeyedRow {
  readonly priority: number;
  /** Size of the message's body, in bytes. */
  readonly bytes: number;
  readonly history: DeliveryHistory;
}

/** | u8 priority | u32 bytes | history | */
export const encodeKeyedRow = ({ priority, bytes, history }: KeyedRow): Buffer =>
  encode((to) => writeHistory(to.u8(priority).u32(bytes), history));

export function readKeyedRow(reader: ByteReader): KeyedRow {
  return { priority: reader.u8(), bytes: reader.u32(), history: readHistory(reader) };
}
export const decodeKeyedRow = (value: Buffer): KeyedRow => readKeyedRow(new ByteReader(value));

/** The records of so many keys, and of twice as many at most, stay in memory: some 8 MiB. */
const REMEMBERED_MIN = 16_384;

interface Changed {
  readonly record: KeyRecord;
  /** There is no row of this key. */
  readonly isNew: boolean;
}

/**
 * The key records of all topics, with the recently used ones in memory. Each message changes its key's record three
 * times, so records become rows only at a flush.
 */
export class KeyRecords {
  readonly #rows: Rows;
  /** Records that changed since the last flush. This map and those below are keyed by row key. */
  readonly #changed = new Map<string, Changed>();
  #remembered = new Map<string, KeyRecord>();
  /** What was remembered before, and is forgotten next. */
  #fading = new Map<string, KeyRecord>();

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** The estimated cost of the changes that are not rows yet. */
  get dirtyBytes(): number {
    return this.#changed.size * ROW_BYTES;
  }

  /** The one record of a key: a caller that changes it must put it back. */
  find(slot: number, key: string): KeyRecord | undefined {
    const rowKey = rowKeyOf(slot, key);
    const known = this.#changed.get(rowKey)?.record ?? this.#remembered.get(rowKey);
    if (known !== undefined) return known;
    const record = this.#fading.get(rowKey) ?? this.#stored(rowKey);
    if (record !== undefined) this.#remember(rowKey, record);
    return record;
  }

  /** Notes a changed record; `isNew`: there is no row of this key. */
  put(slot: number, key: string, record: KeyRecord, isNew: boolean): void {
    const rowKey = rowKeyOf(slot, key);
    const before = this.#changed.get(rowKey);
    if (before?.record === record) return;
    this.#changed.set(rowKey, { record, isNew: before?.isNew ?? isNew });
  }

  delete(slot: number, key: string): void {
    const rowKey = rowKeyOf(slot, key);
    if (this.#changed.get(rowKey)?.isNew !== true) this.#rows.delete(rowKey);
    this.#changed.delete(rowKey);
    this.#remembered.delete(rowKey);
    this.#fading.delete(rowKey);
  }

  /** Turns all changes into rows. */
  save(): void {
    for (const [rowKey, { record, isNew }] of this.#changed) {
      this.#rows.put(rowKey, encodeKeyRecord(record), isNew);
      this.#remember(rowKey, record);
    }
    this.#changed.clear();
  }

  #stored(rowKey: string): KeyRecord | undefined {
    const value = this.#rows.get(rowKey);
    return value && readKeyRecord(new ByteReader(value));
  }

  #remember(rowKey: string, record: KeyRecord): void {
    if (this.#remembered.size >= REMEMBERED_MIN) {
      this.#fading = this.#remembered;
      this.#remembered = new Map();
    }
    this.#remembered.set(rowKey, record);
  }
}

const rowKeyOf = (slot: number, key: string): string =>
  slotPrefix(RowKind.key, slot) + nameText(key);
