import {
  KEYED_ROWS,
  type KeyRow,
  type KeyedEntry,
  TURN_ROWS,
  encodeKeyRow,
} from '../state/keys/key-rows.ts';
import { readRecord } from '../state/persistence/records.ts';
import { RowKind, endOf, slotKey, slotPrefix, u64Text, u8Text } from '../store/keys.ts';
import { type Row, type StoreEntry, type StoreReader, entriesIn } from '../store/store-map.ts';

/**
 * Yields the `key`, `keyed` and `turn` rows of the topics in `slots` with one row per message and per turn. This bounds
 * the work per snapshot record, and lets one set of checks validate the backups of every release.
 *
 * `keyed` rows must be sorted by key number, but a packed `key` row holds messages too and is sorted by name. The keys
 * are therefore numbered again in the order of their names. An `undefined` stands for a row that was read but has no
 * record, so that the caller can bound its work.
 */
export function* unpackedKeyRows(
  view: StoreReader,
  slots: ReadonlySet<number>,
): Generator<Row | undefined> {
  for (const slot of slots) {
    for (const { name, row, keyNumber } of keysOf(view, slot)) {
      yield { key: name, value: encodeKeyRow({ ...row, keyNumber }) };
    }
  }
  for (const slot of slots) {
    for (const { row, keyNumber } of keysOf(view, slot)) {
      const prefix = slotPrefix(RowKind.keyed, slot) + u64Text(keyNumber);
      if (row.count === 0) yield undefined;
      for (const [messages, rank] of messagesOf(view, slot, row)) {
        const list = rank === 0 ? prefix : prefix + u8Text(rank);
        for (const message of messages)
          yield { key: list + u64Text(message.number), value: KEYED_ROWS.encode([message]) };
      }
    }
  }
  for (const slot of slots) {
    for (const entry of rowsOf(view, RowKind.turn, slot)) {
      const { key, value: turns } = readRecord(entry, 'turn');
      const prefix = slotPrefix(RowKind.turn, slot) + u8Text(key.priority);
      for (const turn of turns)
        yield { key: prefix + u64Text(turn.number), value: TURN_ROWS.encode([turn]) };
    }
  }
}

const rowsOf = (view: StoreReader, kind: RowKind, slot: number): Iterable<StoreEntry> =>
  entriesIn(view, slotKey(kind, slot), slotKey(kind, slot + 1));

interface RenumberedKey {
  /** The store key of the row. */
  readonly name: string;
  readonly row: KeyRow;
  readonly keyNumber: number;
}

function* keysOf(view: StoreReader, slot: number): Generator<RenumberedKey> {
  let keyNumber = 0;
  for (const entry of rowsOf(view, RowKind.key, slot)) {
    keyNumber += 1;
    yield { name: entry.key.toString('latin1'), row: readRecord(entry, 'key').value, keyNumber };
  }
}

/** Yields the ready messages of a key in order, one row at a time. The row's rank is 0 without `keys.byPriority`. */
function* messagesOf(
  view: StoreReader,
  slot: number,
  row: KeyRow,
): Generator<[messages: readonly KeyedEntry[], rank: number]> {
  const { entries, headCount } = row.ends;
  yield [entries.slice(0, headCount), 0];
  const prefix = slotPrefix(RowKind.keyed, slot) + u64Text(row.keyNumber);
  const [from, to] = [Buffer.from(prefix, 'latin1'), Buffer.from(endOf(prefix), 'latin1')];
  let left = row.count - entries.length;
  for (const entry of left === 0 ? [] : entriesIn(view, from, to)) {
    const { key, value: page } = readRecord(entry, 'keyed');
    yield [page, key.part];
    left -= page.length;
    if (left <= 0) break;
  }
  yield [entries.slice(headCount), 0];
}
