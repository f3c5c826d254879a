import { isUtf8 } from 'node:buffer';
import { ByteReader } from '../bytes/byte-reader.ts';
import { KEY_BYTES_MAX } from '../limits.ts';
import type { ClientToken } from '../queue-view.ts';
import { TOKEN_ROW, TokenPart, isTokenId } from '../state/client-tokens.ts';
import { type DeadLetter, readDeadLetter } from '../state/dead-letters.ts';
import { type DedupRecord, readDedupRecord } from '../state/dedup.ts';
import { type DelayedRow, readDelayedRow } from '../state/delayed.ts';
import { readHistory } from '../state/delivery-history.ts';
import {
  DUE_KEY_BYTES,
  type DueItem,
  DueKind,
  type DueRowKind,
  parseDueKey,
} from '../state/due-items.ts';
import {
  type KeyRecord,
  type KeyedRow,
  readKeyRecord,
  readKeyedRow,
} from '../state/key-records.ts';
import { type StoredLeases, readLeases } from '../state/leases.ts';
import {
  type RequestOrder,
  type RequestRecord,
  readOrder,
  readRequest,
} from '../state/requests.ts';
import { SETTLEMENTS_PAGE_BYTES } from '../state/settlements.ts';
import { RowKind, readU64Text } from './row-keys.ts';
import { openRow } from './row-values.ts';
import { StoreCorrupt, type StoreEntry } from './store-map.ts';

/** What a row says. */
export type CheckedRow =
  | (OfPriority<typeof RowKind.fresh> & { readonly from: number; readonly to: number })
  | (OfPriority<typeof RowKind.returned> & { readonly sequence: number })
  | (OfMessage<typeof RowKind.delayed> & { readonly delayed: DelayedRow })
  | (OfMessage<typeof RowKind.lease> & { readonly leases: StoredLeases })
  | (OfPlace<typeof RowKind.key> & { readonly name: string; readonly record: KeyRecord })
  | (OfMessage<typeof RowKind.keyed> & { readonly keyNumber: number; readonly keyed: KeyedRow })
  | (OfPriority<typeof RowKind.turn> & { readonly turn: number; readonly name: string })
  | (OfMessage<typeof RowKind.dead> & { readonly letter: DeadLetter })
  | (OfPlace<typeof RowKind.dedup> & { readonly id: string; readonly record: DedupRecord })
  | (OfPlace<typeof RowKind.settlements> & { readonly page: number; readonly bytes: Buffer })
  | (OfPlace<DueRowKind> & { readonly item: DueItem; readonly note: string })
  | { readonly kind: typeof RowKind.request; readonly name: string; readonly record: RequestRecord }
  | {
      readonly kind: typeof RowKind.requestOrder;
      readonly order: number;
      readonly request: RequestOrder;
    }
  | OfPlace<typeof RowKind.deletedTopic>
  | {
      readonly kind: typeof RowKind.clientToken;
      readonly part: TokenPart;
      readonly token: ClientToken;
    };

/** A row of a topic. */
export type TopicRow = Exclude<CheckedRow, { kind: Unplaced | typeof RowKind.deletedTopic }>;

/** Kinds whose rows belong to no place. */
type Unplaced = typeof RowKind.request | typeof RowKind.requestOrder | typeof RowKind.clientToken;

interface OfPlace<Kind extends RowKind> {
  readonly kind: Kind;
  readonly place: number;
}

type OfPriority<Kind extends RowKind> = OfPlace<Kind> & { readonly priority: number };
type OfMessage<Kind extends RowKind> = OfPlace<Kind> & { readonly sequence: number };

/** Bytes of the keys of each kind; names are longer. */
const KEY_BYTES: Readonly<Record<RowKind, number>> = {
  [RowKind.fresh]: 18,
  [RowKind.returned]: 18,
  [RowKind.delayed]: 17,
  [RowKind.lease]: 17,
  [RowKind.key]: 10,
  [RowKind.keyed]: 25,
  [RowKind.turn]: 18,
  [RowKind.dead]: 17,
  [RowKind.dedup]: 10,
  [RowKind.settlements]: 17,
  [RowKind.due]: DUE_KEY_BYTES,
  [RowKind.request]: 2,
  [RowKind.requestOrder]: 9,
  [RowKind.deletedTopic]: 9,
  [RowKind.clientToken]: 3,
  [RowKind.dueByClock]: DUE_KEY_BYTES,
};

const NAMED: ReadonlySet<RowKind> = new Set([
  RowKind.key,
  RowKind.dedup,
  RowKind.request,
  RowKind.clientToken,
]);

const UNPLACED: ReadonlySet<RowKind> = new Set([
  RowKind.request,
  RowKind.requestOrder,
  RowKind.clientToken,
]);

/** The kind of a row by its key; `undefined` for a key that is none of a row. */
export function rowKindOf(key: Buffer): RowKind | undefined {
  const kind = Object.values(RowKind).find((each) => each === key[0]);
  if (kind === undefined) return undefined;
  const fits = NAMED.has(kind) ? key.length >= KEY_BYTES[kind] : key.length === KEY_BYTES[kind];
  return fits ? kind : undefined;
}

export const isDueRow = (kind: RowKind): kind is DueRowKind =>
  kind === RowKind.due || kind === RowKind.dueByClock;

/** Where the place stands in a key. */
export function placeAt(kind: RowKind): number | undefined {
  if (isDueRow(kind)) return 9;
  return UNPLACED.has(kind) ? undefined : 1;
}

/** Reads all of a row; throws `StoreCorrupt` when it does not hold what it should. Bytes in it are views. */
export function checkRow(kind: RowKind, { key, value }: StoreEntry): CheckedRow {
  const reader = new ByteReader(openRow(key, value));
  const row = readRow(kind, new KeyReader(key, reader), reader);
  if (!reader.complete) throw new StoreCorrupt(`the row ${key.toString('hex')} is malformed`);
  return row;
}

/** Reads a key that has as many bytes as its kind needs; what is wrong with it fails the reader of the value. */
class KeyReader {
  readonly text: string;
  readonly #key: Buffer;
  readonly #reader: ByteReader;

  constructor(key: Buffer, reader: ByteReader) {
    this.#key = key;
    this.#reader = reader;
    this.text = key.toString('latin1');
  }

  u8(at: number): number {
    return this.#key.readUInt8(at);
  }

  /** A whole number below 2^53. */
  u64(at: number): number {
    const value = readU64Text(this.text, at);
    if (!Number.isSafeInteger(value)) this.#reader.fail();
    return value;
  }

  /** What is behind, of 1 … `KEY_BYTES_MAX` bytes. */
  name(at: number): string {
    const bytes = this.#key.subarray(at);
    if (bytes.length > KEY_BYTES_MAX) this.#reader.fail();
    return textOf(bytes, this.#reader);
  }
}

function readRow(kind: RowKind, key: KeyReader, reader: ByteReader): CheckedRow {
  switch (kind) {
    case RowKind.request:
      return { kind, name: key.name(1), record: readRequest(reader) };
    case RowKind.requestOrder:
      return { kind, order: key.u64(1), request: readOrder(reader) };
    case RowKind.due:
    case RowKind.dueByClock:
      return readDue(kind, key, reader);
    case RowKind.clientToken:
      return readClientToken(key, reader);
    default:
      return readPlaced(kind, key, reader);
  }
}

type PlacedKind = Exclude<RowKind, Unplaced | DueRowKind>;

function readPlaced(kind: PlacedKind, key: KeyReader, reader: ByteReader): CheckedRow {
  const place = key.u64(1);
  switch (kind) {
    case RowKind.fresh:
      return { kind, place, priority: key.u8(9), from: key.u64(10), to: reader.u64() };
    case RowKind.returned:
      readHistory(reader);
      return { kind, place, priority: key.u8(9), sequence: key.u64(10) };
    case RowKind.delayed:
      return { kind, place, sequence: key.u64(9), delayed: readDelayedRow(reader) };
    case RowKind.lease:
      return { kind, place, sequence: key.u64(9), leases: readLeases(reader) };
    case RowKind.key:
      return { kind, place, name: key.name(9), record: readKeyRecord(reader) };
    case RowKind.keyed: {
      const [keyNumber, sequence] = [key.u64(9), key.u64(17)];
      return { kind, place, keyNumber, sequence, keyed: readKeyedRow(reader) };
    }
    case RowKind.turn: {
      const name = textOf(reader.rest(), reader);
      return { kind, place, priority: key.u8(9), turn: key.u64(10), name };
    }
    case RowKind.dead: {
      const sequence = key.u64(9);
      return { kind, place, sequence, letter: readDeadLetter(reader, sequence) };
    }
    case RowKind.dedup:
      return { kind, place, id: key.name(9), record: readDedupRecord(reader) };
    case RowKind.settlements: {
      const bytes = reader.rest();
      if (bytes.length !== SETTLEMENTS_PAGE_BYTES) reader.fail();
      return { kind, place, page: key.u64(9), bytes };
    }
    case RowKind.deletedTopic:
      return { kind, place };
    default:
      return kind satisfies never;
  }
}

function readClientToken(key: KeyReader, reader: ByteReader): CheckedRow {
  const [part, id] = [key.u8(1), key.name(2)];
  const isPart = part === TokenPart.inForce || part === TokenPart.restoring;
  if (!isPart || !isTokenId(id)) reader.fail();
  return {
    kind: RowKind.clientToken,
    part: part === TokenPart.inForce ? part : TokenPart.restoring,
    token: { id, ...TOKEN_ROW.read(reader) },
  };
}

function readDue(kind: DueRowKind, key: KeyReader, reader: ByteReader): CheckedRow {
  const item = parseDueKey(key.text);
  if (item.kind !== key.u8(25)) reader.fail();
  for (const at of [1, 17]) key.u64(at);
  const note = textOf(reader.rest(), reader);
  if ((note === '') !== (item.kind !== DueKind.dedup)) reader.fail();
  return { kind, place: key.u64(9), item, note };
}

function textOf(bytes: Buffer, reader: ByteReader): string {
  if (!isUtf8(bytes)) reader.fail();
  return bytes.toString();
}
