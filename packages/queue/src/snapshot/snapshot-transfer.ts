import { FEATURES, has } from '@rrmq/contract/features';
import {
  type LogIndex,
  type LogTime,
  type MachineSnapshot,
  type SnapshotSink,
  logIndex,
  logTime,
} from '@rrmq/raft';
import { COUNT_BYTES } from '../bytes/byte-writer.ts';
import { leaseKey } from '../state/leases/leases.ts';
import {
  type StoreMeta,
  decodeMeta,
  snapshotMeta,
  storedMeta,
} from '../state/persistence/meta-record.ts';
import { readRecord } from '../state/persistence/records.ts';
import {
  DedupKind,
  END_KEY,
  KeyKind,
  META_KEY,
  RESTORE_KEY,
  RowKind,
  SLOT_KEY_BYTES,
  TOPIC_KINDS,
  deletedTopicsIn,
  kindRange,
  maybeParseKey,
  parseKey,
  readU64,
  slotKey,
} from '../store/keys.ts';
import { PAGED_BYTES_MAX } from '../store/message-page.ts';
import { isUnsealed, sealAlone } from '../store/message-run.ts';
import { PagedEntry } from '../store/paged-reader.ts';
import { openRow } from '../store/sealing.ts';
import {
  CHUNK_PAYLOAD_BYTES_MAX,
  type RecordStreamState,
  STREAM_START,
  type SnapshotRecord,
  decodeChunk,
  isDerived,
  readRecords,
} from '../store/snapshot-format.ts';
import {
  StoreCorrupt,
  type StoreEntry,
  type StoreReader,
  entriesIn,
  keyAfter,
  portionsOf,
} from '../store/store-map.ts';
import type { ReceivingStore, Store, StoreHost } from '../store/store.ts';
import { walkStore } from '../verify/store-walk.ts';
import { ChunkBuilder } from './chunk-builder.ts';
import { unpackedDedupRows } from './unpacked-dedup.ts';
import { unpackedKeyRows } from './unpacked-keys.ts';

/** Opens a snapshot of a store. `read` wraps each read to report corruption, and `payloadBytes` limits the chunk size. */
export function openView(
  store: Store,
  read: <T>(read: () => T) => T,
  payloadBytes: number | undefined,
): MachineSnapshot {
  const { neededFrom } = store;
  const view = store.snapshot();
  const meta = read(() => view.get(META_KEY));
  const { index, at } = meta === undefined ? { index: 0, at: 0 } : decodeMeta(meta);
  return {
    index: logIndex(index),
    at: logTime(at),
    neededFrom: neededFrom === undefined ? undefined : logIndex(neededFrom),
    async *chunks() {
      const chunks = encodeSnapshot(view, payloadBytes);
      for (;;) {
        const next = read(() => chunks.next());
        if (next.done === true) return;
        yield next.value;
      }
    },
    close: () => view.close(),
  };
}

/**
 * Lazily yields the snapshot chunks of a store view, each with at most `payloadBytes` of payload. Data left over from
 * deleted topics is omitted. With `check`, each record is verified as it is copied, and the chunks
 * after the meta record are empty until the check has passed. Every release accepts such chunks.
 */
export function* encodeSnapshot(
  view: StoreReader,
  payloadBytes = CHUNK_PAYLOAD_BYTES_MAX,
  check?: { hasPassed(): boolean },
): Generator<Buffer> {
  const builder = new ChunkBuilder(payloadBytes);
  let isMeta = true;
  for (const entry of entriesOf(view)) {
    if (entry === undefined) {
      yield* builder.skip();
      continue;
    }
    const record = entry instanceof PagedEntry ? { key: entry.key, value: entry.value } : entry;
    if (check !== undefined && !isMeta) verifyChecksum(entry);
    isMeta = false;
    if (!builder.tryAdd(record)) yield* builder.add(record);
    while (check?.hasPassed() === false) yield builder.cutEarly();
  }
  // A store without records may have lost them.
  while (check?.hasPassed() === false) yield builder.cutEarly();
  yield* builder.end();
}

/** Detects damage that has appeared since the check decoded a record. Throws `StoreCorrupt`. */
function verifyChecksum(record: SnapshotRecord): void {
  // A derived row comes from a verified one, and a paged message is verified whenever it is read.
  if (isDerived(record) || record instanceof PagedEntry) return;
  const isRow = (record.key[0] ?? 0) >= RowKind.fresh;
  if (isRow) openRow(record.key, record.value);
  else readRecord(record);
}

/** Yields the entries of a store in key order, skipping data left over from deleted topics. */
function* entriesOf(view: StoreReader): Generator<SnapshotRecord | undefined> {
  const meta = view.get(META_KEY);
  if (meta === undefined) return;
  yield snapshotMeta(meta);
  const { discardedThrough, version, flows } = decodeMeta(meta);
  const deletedTopics = deletedTopicsIn(view);
  const slots = new Set<number>();
  for (const entry of entriesIn(view, ...kindRange(KeyKind.topic, discardedThrough))) {
    const { slot } = parseKey(entry.key);
    if (deletedTopics.has(slot)) continue;
    slots.add(slot);
    yield entry;
  }
  for (const slot of slots) {
    yield* entriesIn(view, slotKey(KeyKind.message, slot), slotKey(KeyKind.message, slot + 1));
  }
  slots.add(flows.slot);
  const start = slotKey(KeyKind.producer, discardedThrough + 1);
  const [keys, dead] = [Buffer.of(RowKind.key), Buffer.of(RowKind.dead)];
  yield* splitLeaseRows(withoutLeftovers(view, [start, keys], slots));
  // An unfinished restore has no packed rows, and its remaining chunks depend on the key numbers of the backup.
  const isPacked = has(version, 'packedKeys') && view.get(RESTORE_KEY) === undefined;
  yield* isPacked ? unpackedKeyRows(view, slots) : withoutLeftovers(view, [keys, dead], slots);
  const rows = withoutLeftovers(view, [dead, Buffer.of(RowKind.deletedTopic)], slots);
  yield* unpackedDedupRows(view, rows, slots);
  const [keyRates, schedules] = [Buffer.of(RowKind.keyRate), Buffer.of(RowKind.schedule)];
  yield* entriesIn(view, Buffer.of(RowKind.clientToken), keyRates);
  yield* withoutLeftovers(view, [keyRates, schedules], slots);
  yield* entriesIn(view, schedules, Buffer.of(RowKind.schedule + 1));
  yield* withoutLeftovers(
    view,
    [Buffer.of(RowKind.attempt), Buffer.of(DedupKind.dedupPage)],
    slots,
  );
  yield* withoutLeftovers(view, [Buffer.of(RowKind.flowBacklog), END_KEY], slots);
}

/**
 * Yields the producers and rows in a key range that belong to the topics in `slots`. A deleted topic may have left
 * millions of rows, and building a chunk blocks the event loop, so those rows are skipped without being read. The timer
 * entries of deleted topics are kept, because an `advance` command must do the same amount of work on every node.
 */
function* withoutLeftovers(
  view: StoreReader,
  [start, end]: readonly [Buffer, Buffer],
  slots: ReadonlySet<number>,
): Generator<StoreEntry> {
  const leftoverSlotOf = (key: Buffer): number | undefined => {
    // Most keys start with a slot that is in use, and need no parsing.
    if (key.length >= SLOT_KEY_BYTES && slots.has(readU64(key, 1))) return undefined;
    const { slot } = parseKey(key);
    return slots.has(slot) || !TOPIC_KINDS.includes(key.readUInt8(0)) ? undefined : slot;
  };
  for (let next = start; ;) {
    const [entries = []] = portionsOf(view, next, end);
    const last = entries.at(-1);
    if (last === undefined) return;
    for (const entry of entries) if (leftoverSlotOf(entry.key) === undefined) yield entry;
    const left = leftoverSlotOf(last.key);
    next = left === undefined ? keyAfter(last.key) : slotKey(last.key.readUInt8(0), left + 1);
  }
}

/**
 * Yields the entries, splitting each row that covers several leases into one row per lease. This bounds the work per
 * snapshot record and keeps backups compatible with earlier releases.
 */
function* splitLeaseRows(entries: Iterable<StoreEntry>): Generator<SnapshotRecord> {
  for (const entry of entries) {
    const row = entry.key[0] === RowKind.lease ? readRecord(entry, 'lease') : undefined;
    if (row === undefined || row.value.count === 1) {
      yield entry;
      continue;
    }
    const { slot, sequence } = row.key;
    const held = openRow(entry.key, entry.value).subarray(0, -COUNT_BYTES);
    for (let at = 0; at < row.value.count; at += 1) {
      yield { key: leaseKey(slot, sequence + at), value: held };
    }
  }
}

/**
 * Returns how far log time was ahead of wall-clock time when a backup was taken, in ms. Log times in the backup have
 * the same offset. Returns 0 if the input is not the first chunk of a backup.
 */
export const aheadMsOf = (firstChunk: Uint8Array): number =>
  metaOf(firstChunk)?.clocks.aheadMs ?? 0;

/** Returns the cluster version that is needed to restore a backup, or 0 if any version works. */
export function protocolOfBackup(firstChunk: Uint8Array): number {
  const version = metaOf(firstChunk)?.version ?? FEATURES.base;
  return version === FEATURES.base ? 0 : version;
}

function metaOf(firstChunk: Uint8Array): StoreMeta | undefined {
  const chunk = decodeChunk(Buffer.from(firstChunk));
  const [meta] = (chunk && readRecords(STREAM_START, chunk.payload)?.entries) ?? [];
  if (meta === undefined || !META_KEY.equals(meta.key)) return undefined;
  try {
    return decodeMeta(meta.value);
  } catch (error) {
    if (error instanceof StoreCorrupt) return undefined;
    throw error;
  }
}

/** Thrown when the received chunks do not form a complete, valid snapshot. */
export class SnapshotRejected extends Error {
  override readonly name = 'SnapshotRejected';
}

/** Maximum records per transaction. Each transaction costs one disk sync, and each record costs event loop time. */
const BATCH_RECORDS_MAX = 4096;
const BATCH_BYTES_MAX = 4_194_304;

/** Writes the chunks of a snapshot into a new store, and keeps the store only after verifying it. */
export class StoreSink implements SnapshotSink {
  readonly #receiving: ReceivingStore;
  readonly #yield: StoreHost['turn'];
  #stream: RecordStreamState = STREAM_START;
  #next = 0;
  #lastKey: Buffer = Buffer.alloc(0);
  #batch: StoreEntry[] = [];
  #batchBytes = 0;
  #ended = false;

  constructor(receiving: ReceivingStore, turn: StoreHost['turn']) {
    this.#receiving = receiving;
    this.#yield = turn;
  }

  async write(chunk: Buffer): Promise<void> {
    const decoded = decodeChunk(chunk);
    ensure(decoded !== undefined, `chunk ${this.#next} is damaged`);
    const { number, last, payload } = decoded;
    ensure(!this.#stream.complete, 'more data arrived after the last chunk');
    ensure(number === this.#next, `expected chunk ${this.#next} but received chunk ${number}`);
    const step = readRecords(this.#stream, payload);
    ensure(step !== undefined, `chunk ${number} has malformed or missing records`);
    ensure(
      step.state.complete === last,
      'the last chunk and the end of the records do not coincide',
    );
    for (const entry of step.entries) this.#add(entry);
    this.#stream = step.state;
    this.#next += 1;
    if (this.#batch.length >= BATCH_RECORDS_MAX || this.#batchBytes >= BATCH_BYTES_MAX) {
      await this.#writeBatch();
    }
  }

  async finish(): Promise<{ index: LogIndex; at: LogTime }> {
    ensure(this.#stream.complete, 'the last chunk is missing');
    await this.#writeBatch();
    const { index, at, problem } = await walkStore(this.#receiving.store, this.#yield);
    ensure(problem === undefined, problem ?? '');
    await this.#receiving.keep();
    this.#ended = true;
    return { index: logIndex(index), at: logTime(at) };
  }

  async abort(): Promise<void> {
    if (this.#ended) return;
    this.#ended = true;
    await this.#receiving.discard();
  }

  #add({ key, value }: StoreEntry): void {
    const isKey = maybeParseKey(key) !== undefined;
    ensure(isKey, `the store key ${key.toString('hex')} is invalid`);
    ensure(Buffer.compare(key, this.#lastKey) > 0, 'records are not sorted by key');
    this.#lastKey = Buffer.from(key);
    // Copy the bytes, because the caller owns the chunk and the store needs buffers that do not change.
    const entry = { key: this.#lastKey, value: Buffer.from(value) };
    this.#batch.push(META_KEY.equals(key) ? storedMeta(entry.value) : withChecksum(entry));
    this.#batchBytes += key.length + value.length;
  }

  async #writeBatch(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    if (batch.length > 0) await this.#receiving.store.write(batch).flushed;
  }
}

/** Seals a message that is too large for a page. It has no checksum if it came from the log. */
export function withChecksum(entry: StoreEntry): StoreEntry {
  const { key, value } = entry;
  const isLargeMessage = key[0] === KeyKind.message && value.length > PAGED_BYTES_MAX;
  if (!isLargeMessage || !isUnsealed(value)) return entry;
  const { slot, sequence } = parseKey(key);
  return sealAlone(slot, sequence, value);
}

function ensure(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new SnapshotRejected(`the snapshot was rejected: ${problem}`);
}
