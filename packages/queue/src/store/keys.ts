import { isUtf8 } from 'node:buffer';
import { TWO_32 } from '../bytes/byte-reader.ts';
import { KEY_BYTES_MAX, PRODUCER_ID_BYTES_MAX } from '../limits.ts';
import { type StoreReader, ensure, entriesIn } from './store-map.ts';

/** The first byte of a store key. These numbers are stored on disk, so never reuse one. */
export const KeyKind = { meta: 1, topic: 2, message: 3, producer: 4, restore: 5 } as const;

/** The first byte of the key of a *row*. A row is any record whose kind is not listed in `KeyKind`. */
export const RowKind = {
  fresh: 6,
  returned: 7,
  delayed: 8,
  lease: 9,
  key: 10,
  keyed: 11,
  turn: 12,
  dead: 13,
  dedup: 14,
  settlements: 15,
  due: 16,
  request: 17,
  requestOrder: 18,
  deletedTopic: 19,
  clientToken: 20,
  dueByClock: 21,
  keyRate: 22,
  schedule: 23,
  attempt: 26,
  completed: 27,
  completedIndex: 28,
  flow: 29,
  flowStep: 30,
  flowTask: 31,
  jobIndex: 32,
  deadOrder: 33,
  flowBacklog: 36,
  flowTurn: 37,
} as const;

export type RowKind = (typeof RowKind)[keyof typeof RowKind];

/** The kinds of the rows that packed dedup IDs share. Snapshots and backups never contain these rows. */
export const DedupKind = {
  dedupMessages: 24,
  dedupTimers: 25,
  dedupPage: 34,
  dedupHashes: 35,
} as const;

export const KIND_NUMBERS = { ...KeyKind, ...RowKind, ...DedupKind };
export type KindName = keyof typeof KIND_NUMBERS;

/**
 * The key fields that follow the kind byte. `priority` and `part` are a u8, and `name` is UTF-8 that extends to the end
 * of the key. All other fields are a big-endian u64, so that keys sort numerically.
 *
 * A *slot* is the number under which a topic and all its data are stored. Slots start at 1 and are never reused. The
 * flows have a slot of their own. Records in the slot of a deleted topic, or in slots
 * up to `discardedThrough`, are *leftovers*, which the `Sweeper` removes.
 */
const KEY_FIELDS: Readonly<Record<KindName, readonly Exclude<keyof ParsedKey, 'kind'>[]>> = {
  meta: [],
  topic: ['slot'],
  message: ['slot', 'sequence'],
  producer: ['slot', 'name'],
  restore: [], // exists only during a restore
  fresh: ['slot', 'priority', 'sequence'], // `sequence` starts the range; see also `restore-ledger.ts`
  returned: ['slot', 'priority', 'sequence'],
  delayed: ['slot', 'sequence'],
  lease: ['slot', 'sequence'], // one row may cover a batch of messages
  key: ['slot', 'name'],
  keyed: ['slot', 'number', 'sequence'], // `number` is the key number; see also `RANKED_FIELDS`
  turn: ['slot', 'priority', 'number'],
  dead: ['slot', 'sequence'],
  dedup: ['slot', 'name'],
  settlements: ['slot', 'number'], // `number` is the page number
  due: ['number', 'slot', 'sequence', 'part'], // `number` is a log time, and `part` is a `DueKind`
  request: ['name'],
  requestOrder: ['number'],
  deletedTopic: ['slot'],
  clientToken: ['part', 'name'], // `part` is a `TokenPart`
  dueByClock: ['number', 'slot', 'sequence', 'part'], // `number` is a wall-clock time
  keyRate: ['slot', 'name'],
  schedule: ['name'],
  dedupMessages: ['slot', 'number'], // `number` is the bitmap number
  dedupTimers: ['number', 'slot', 'sequence', 'part'], // as in `due`, for the first entry of the page
  dedupPage: ['slot', 'number'], // `number` is the page number
  dedupHashes: ['slot', 'number'], // as in `dedupPage`
  attempt: ['slot', 'sequence'],
  completed: ['slot', 'number'], // `number` is the page number
  completedIndex: ['slot', 'number'], // `number` is the block number
  flow: ['slot', 'number'], // see `FLOW_NUMBER_END`
  flowStep: ['slot', 'number', 'sequence', 'part'], // the flow number, the step's position and a `StepPart`
  flowTask: ['slot', 'number', 'sequence'], // a log time and the task number
  jobIndex: ['slot', 'number', 'sequence'], // see `job-index.ts`
  deadOrder: ['slot', 'number', 'sequence'], // `number` is the log time of the death
  flowBacklog: ['slot', 'flow', 'number', 'sequence'], // `number` and `sequence` are those of a `flowTask`
  flowTurn: ['slot', 'number', 'sequence'], // see `flow-backlog.ts`
};

/** The fields of a `keyed` row in a topic with `keys.byPriority`. `part` is the `rankOf` the priority, and is never 0. */
const RANKED_FIELDS = ['slot', 'number', 'part', 'sequence'] as const;
const RANKED_KEY_BYTES = 26;

/** A decoded store key. Fields that the key's kind does not use are 0 or empty. */
export interface ParsedKey {
  kind: KindName;
  slot: number;
  priority: number;
  sequence: number;
  number: number;
  part: number;
  name: string;
  /** Only a `flowBacklog` key has this field. */
  flow?: number;
}

const KIND_NAMES = new Map<number | undefined, KindName>(
  Object.entries(KIND_NUMBERS).map(([name, kind]) => [kind, name as KindName]),
);

/** The key kinds that start with a slot and are deleted with their topic, in the order in which they are swept. */
export const TOPIC_KINDS: readonly number[] = [
  KeyKind.message,
  KeyKind.producer,
  KeyKind.topic,
  ...Object.values(RowKind).filter((kind) => kind <= RowKind.settlements),
  RowKind.keyRate,
  DedupKind.dedupMessages,
  ...Object.values(KIND_NUMBERS).filter((kind) => kind >= RowKind.attempt),
];

const NAME_BYTES_MAX = Math.max(KEY_BYTES_MAX, PRODUCER_ID_BYTES_MAX);

/** Parses a store key, or returns `undefined` if it is invalid. */
export function maybeParseKey(key: Buffer): ParsedKey | undefined {
  const kind = KIND_NAMES.get(key[0]);
  if (kind === undefined) return undefined;
  const parsed: ParsedKey = {
    kind,
    slot: 0,
    priority: 0,
    sequence: 0,
    number: 0,
    part: 0,
    name: '',
  };
  let at = 1;
  const isRanked = kind === 'keyed' && key.length === RANKED_KEY_BYTES;
  for (const field of isRanked ? RANKED_FIELDS : KEY_FIELDS[kind]) {
    if (field === 'name') {
      parsed.name = key.toString('utf8', at);
      // Decoding replaces invalid bytes with U+FFFD, so other names need no validation.
      const isText = !parsed.name.includes('\uFFFD') || isUtf8(key.subarray(at));
      return isText && key.length > at && key.length - at <= NAME_BYTES_MAX ? parsed : undefined;
    }
    const bytes = field === 'priority' || field === 'part' ? 1 : 8;
    if (at + bytes > key.length) return undefined;
    const value = bytes === 1 ? key.readUInt8(at) : readU64(key, at);
    if (!Number.isSafeInteger(value)) return undefined;
    parsed[field] = value;
    at += bytes;
  }
  return at === key.length && !(isRanked && parsed.part === 0) ? parsed : undefined;
}

/** Parses a store key. Throws `StoreCorrupt` if it is invalid. */
export function parseKey(key: Buffer): ParsedKey {
  const parsed = maybeParseKey(key);
  if (parsed === undefined) ensure(false, `the store key ${key.toString('hex')} is invalid`);
  return parsed;
}

export const SLOT_KEY_BYTES = 9;
export const MESSAGE_KEY_BYTES = 17;

export const META_KEY = Buffer.from([KeyKind.meta]);
export const RESTORE_KEY = Buffer.from([KeyKind.restore]);
/** A key that sorts before all state keys. */
export const FIRST_KEY = Buffer.from([0]);
/** A key that sorts after all state keys. */
export const END_KEY = Buffer.from([RowKind.flowTurn + 1]);

/** Returns the key that consists of only a kind and a slot. It sorts before all other keys with that kind and slot. */
export function slotKey(kind: number, slot: number): Buffer {
  const key = Buffer.allocUnsafe(SLOT_KEY_BYTES);
  key.writeUInt8(kind, 0);
  writeU64(key, slot, 1);
  return key;
}

export function messageKey(slot: number, sequence: number): Buffer {
  const key = Buffer.allocUnsafe(MESSAGE_KEY_BYTES);
  key.writeUInt8(KeyKind.message, 0);
  writeU64(key, slot, 1);
  writeU64(key, sequence, SLOT_KEY_BYTES);
  return key;
}

/** Returns the key range that covers one kind in all slots above `discardedThrough`. */
export function kindRange(kind: number, discardedThrough: number): [from: Buffer, to: Buffer] {
  return [slotKey(kind, discardedThrough + 1), Buffer.from([kind + 1])];
}

function writeU64(key: Buffer, value: number, at: number): void {
  key.writeUInt32BE(Math.floor(value / TWO_32), at);
  key.writeUInt32BE(value % TWO_32, at + 4);
}

export function readU64(key: Buffer, at: number): number {
  return key.readUInt32BE(at) * TWO_32 + key.readUInt32BE(at + 4);
}

/** Returns the slots of deleted topics, whose remaining records are waiting to be swept. */
export function deletedTopicsIn(reader: StoreReader): Set<number> {
  const marks = entriesIn(reader, ...kindRange(RowKind.deletedTopic, 0));
  return new Set(Array.from(marks, ({ key }) => parseKey(key).slot));
}

// In memory, a row key is a Latin-1 string with one character per byte. Such a string sorts in byte order and can be a
// `Map` key.

const ORDERED_KINDS: ReadonlySet<number> = new Set([
  RowKind.fresh,
  RowKind.returned,
  RowKind.delayed,
  RowKind.keyed,
  RowKind.turn,
  RowKind.dead,
  RowKind.due,
  RowKind.dueByClock,
  RowKind.keyRate,
  DedupKind.dedupTimers,
  RowKind.completed,
  RowKind.flow,
  RowKind.flowTask,
  RowKind.requestOrder,
  RowKind.jobIndex,
  RowKind.deadOrder,
  RowKind.flowBacklog,
  RowKind.flowTurn,
]);
const IS_ORDERED = Array.from({ length: 256 }, (_, kind) => ORDERED_KINDS.has(kind));

/** Returns whether rows of this key's kind are scanned in key order. */
export const isOrderedKey = (key: string): boolean => IS_ORDERED[key.charCodeAt(0)] === true;

/** Encodes a number as eight big-endian bytes in a Latin-1 string. */
export function u64Text(value: number): string {
  const high = Math.floor(value / TWO_32);
  const low = value % TWO_32;
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
  );
}

/**
 * Returns `slotPrefix(kind, slot) + u64Text(number)`. A `Map` lookup would have to copy such a concatenation into one
 * string first, which costs more than the lookup.
 */
export function rowKey(kind: number, slot: number, number: number): string {
  const slotHigh = Math.floor(slot / TWO_32);
  const high = Math.floor(number / TWO_32);
  // oxfmt-ignore
  return String.fromCharCode(
    kind,
    slotHigh >>> 24, (slotHigh >>> 16) & 255, (slotHigh >>> 8) & 255, slotHigh & 255,
    slot >>> 24, (slot >>> 16) & 255, (slot >>> 8) & 255, slot & 255,
    high >>> 24, (high >>> 16) & 255, (high >>> 8) & 255, high & 255,
    number >>> 24, (number >>> 16) & 255, (number >>> 8) & 255, number & 255,
  );
}

export function readU64Text(key: string, at: number): number {
  let value = 0;
  for (let i = at; i < at + 8; i += 1) value = value * 256 + key.charCodeAt(i);
  return value;
}

/** Encodes a number as a one-byte Latin-1 string. */
export const u8Text = (value: number): string => String.fromCharCode(value);

/** Encodes a name as a Latin-1 string with one character per UTF-8 byte. */
export const nameText = (name: string): string =>
  isAscii(name) ? name : Buffer.from(name).toString('latin1');

function isAscii(name: string): boolean {
  for (let at = 0; at < name.length; at += 1) if (name.charCodeAt(at) > 127) return false;
  return true;
}

/** Returns the key prefix of all rows of one kind in a slot. */
export const slotPrefix = (kind: RowKind, slot: number): string => u8Text(kind) + u64Text(slot);

/** Returns the smallest key that sorts after all keys with this prefix. */
export function endOf(prefix: string): string {
  let last = prefix.length - 1;
  while (prefix.charCodeAt(last) === 255) last -= 1;
  return prefix.slice(0, last) + u8Text(prefix.charCodeAt(last) + 1);
}

/** Decodes the u64 at the end of a key. */
export const lastU64Of = (key: string): number => readU64Text(key, key.length - 8);
