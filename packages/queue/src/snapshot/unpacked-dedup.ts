import { SortedList, byCodeUnits } from '../collections/sorted-list.ts';
import { StoredBitmaps } from '../state/dedup/dedup-messages.ts';
import { encodeDedupRecord } from '../state/dedup/dedup.ts';
import { readRecord } from '../state/persistence/records.ts';
import { type DueRow, dueSuffixOf } from '../state/timers.ts';
import { DedupKind, RowKind, u8Text } from '../store/keys.ts';
import type { SnapshotRecord } from '../store/snapshot-format.ts';
import { type Row, type StoreEntry, type StoreReader, entriesIn } from '../store/store-map.ts';
import { type SortedId, sortPagedIds } from './sorted-dedup-ids.ts';

/**
 * Yields `entries`, which must span the `dedup` and `due` rows, as if no dedup ID were packed. Each ID gets
 * its own row with the flag for its message, and its own timer row. `undefined` stands for work that has produced no row.
 */
export function* unpackedDedupRows(
  view: StoreReader,
  entries: Iterable<StoreEntry>,
  slots: ReadonlySet<number>,
): Generator<SnapshotRecord | undefined> {
  const bitmaps = new StoredBitmaps(view);
  const ids = yield* sortPagedIds(view, slots);
  const rows = deriveRows(view, ids, bitmaps);
  let row = rows.next().value;
  for (const entry of entries) {
    const name = entry.key.toString('latin1');
    for (; row !== undefined && row.key < name; row = rows.next().value) yield row;
    yield entry.key[0] === RowKind.dedup ? withFlag(entry, name, bitmaps) : entry;
  }
  for (; row !== undefined; row = rows.next().value) yield row;
}

/** Yields the rows of the paged IDs and of the packed timer entries, in key order. */
function* deriveRows(
  view: StoreReader,
  ids: Iterable<SortedId>,
  bitmaps: StoredBitmaps,
): Generator<Row, undefined> {
  for (const { key, slot, sequence, until } of ids) {
    const hasMessage = bitmaps.of(slot, sequence).has(sequence);
    yield { key, value: encodeDedupRecord({ sequence, until, hasMessage }) };
  }
  yield* timerRowsOf(view);
}

function withFlag(entry: StoreEntry, name: string, bitmaps: StoredBitmaps): SnapshotRecord {
  const { key, value } = readRecord(entry, 'dedup');
  if (value.hasMessage !== undefined) return entry;
  const { sequence, until } = value;
  const hasMessage = bitmaps.of(key.slot, sequence).has(sequence);
  return { key: name, value: encodeDedupRecord({ sequence, until, hasMessage }) };
}

/** The next timer entry of a page. */
interface Cursor {
  /** The entry's key without its kind. */
  readonly suffix: string;
  readonly note: string;
  readonly rest: Iterator<DueRow, undefined>;
}

/**
 * Yields one row per packed timer entry, in key order. Only the pages whose times overlap are in memory together. That
 * is one page per topic, plus one for each recent change of a topic's `dedupMs`.
 */
function* timerRowsOf(view: StoreReader): Generator<Row, undefined> {
  const cursors = new SortedList<Cursor>((a, b) => byCodeUnits(a.suffix, b.suffix));
  const advance = (rest: Cursor['rest']): void => {
    const timer = rest.next().value;
    if (timer !== undefined)
      cursors.add({ suffix: dueSuffixOf(timer.item), note: timer.note, rest });
  };
  function* rowsBefore(end: string): Generator<Row> {
    for (let next = cursors.first; next !== undefined && next.suffix < end; next = cursors.first) {
      cursors.delete(next);
      advance(next.rest);
      yield { key: u8Text(RowKind.due) + next.suffix, value: Buffer.from(next.note) };
    }
  }
  const kind = DedupKind.dedupTimers;
  for (const entry of entriesIn(view, Buffer.of(kind), Buffer.of(kind + 1))) {
    yield* rowsBefore(entry.key.toString('latin1', 1));
    advance(readRecord(entry, 'dedupTimers').value.values());
  }
  yield* rowsBefore(AFTER_ALL_TIMES);
}

/** Times are below 2^53, so their first byte is 0. */
const AFTER_ALL_TIMES = u8Text(1);
