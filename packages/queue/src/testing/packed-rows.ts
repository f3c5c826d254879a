import { FEATURES } from '@rrmq/contract/features';
import { decodeMeta } from '../state/persistence/meta-record.ts';
import { readRecord } from '../state/persistence/records.ts';
import { DedupKind, END_KEY, META_KEY, RowKind, parseKey } from '../store/keys.ts';
import { type StoreReader, entriesIn } from '../store/store-map.ts';

export interface PackedRows {
  /** The cluster version of the store. */
  readonly version: number;
  /** The kinds of rows that are packed. Releases before cluster version 7 cannot read such rows. */
  readonly kinds: ReadonlySet<string>;
}

/** Scans a store for packed rows. */
export function findPackedRows(store: StoreReader): PackedRows {
  const kinds = new Set<string>();
  for (const entry of entriesIn(store, Buffer.of(RowKind.key), Buffer.of(RowKind.turn + 1))) {
    const { kind, value } = readRecord(entry);
    if (kind === 'key' && value.ends.entries.length > 0) kinds.add(kind);
    if ((kind === 'keyed' || kind === 'turn') && value.length > 1) kinds.add(kind);
  }
  for (const entry of entriesIn(store, Buffer.of(RowKind.dedup), Buffer.of(RowKind.dedup + 1))) {
    if (readRecord(entry, 'dedup').value.hasMessage === undefined) kinds.add('dedup');
  }
  for (const entry of entriesIn(store, Buffer.of(DedupKind.dedupMessages), END_KEY)) {
    kinds.add(parseKey(entry.key).kind);
  }
  const meta = store.get(META_KEY);
  return { version: meta === undefined ? FEATURES.base : decodeMeta(meta).version, kinds };
}
