import { ByteReader } from '../bytes/byte-reader.ts';
import { encode } from '../bytes/byte-writer.ts';
import { RowKind, lastU64Of, placePrefix, u64Text } from '../store/keys.ts';
import { type DeliveryHistory, readHistory, writeHistory } from './delivery-history.ts';
import { OrderedRows, type Rows } from './rows.ts';

/** A message that rests. */
export interface DelayedRow {
  /** In ms since the Unix epoch. */
  readonly until: number;
  /** `until` is a time of the wall clocks, not of the log. */
  readonly byClock: boolean;
  /** Its key is blocked meanwhile: it was nacked. */
  readonly blocks: boolean;
  readonly history: DeliveryHistory;
}

/** The delayed messages of a topic. When each one is due: `due-items.ts`. */
export class Delayed {
  readonly #rows: OrderedRows;

  constructor(rows: Rows, place: number, count: number) {
    this.#rows = new OrderedRows(rows, placePrefix(RowKind.delayed, place), count);
  }

  get count(): number {
    return this.#rows.count;
  }

  find(sequence: number): DelayedRow | undefined {
    const value = this.#rows.get(u64Text(sequence));
    return value && readDelayedRow(new ByteReader(value));
  }

  add(sequence: number, row: DelayedRow): void {
    this.#rows.add(u64Text(sequence), encodeDelayedRow(row));
  }

  remove(sequence: number): void {
    this.#rows.delete(u64Text(sequence));
  }

  /** The first sequence above this one that is delayed. */
  after(sequence: number): number | undefined {
    const row = this.#rows.after(u64Text(sequence));
    return row && lastU64Of(row.key);
  }
}

/** Numbers in the store. Releases that do not know the last one take it for the first. */
const Kind = { plain: 0, blocks: 1, byClock: 2 } as const;

/** | u64 until | u8 kind | history | */
function encodeDelayedRow({ until, byClock, blocks, history }: DelayedRow): Buffer {
  const other = byClock ? Kind.byClock : Kind.plain;
  const kind = blocks ? Kind.blocks : other;
  return encode((to) => writeHistory(to.u64(until).u8(kind), history));
}

export function readDelayedRow(reader: ByteReader): DelayedRow {
  const [until, kind] = [reader.u64(), reader.u8()];
  const [byClock, blocks] = [kind === Kind.byClock, kind === Kind.blocks];
  return { until, byClock, blocks, history: readHistory(reader) };
}
