import { FEATURES, UNRECORDED_VERSION_MAX, has } from '@rrmq/contract/features';
import type { ByteReader } from '../../bytes/byte-reader.ts';
import { U64, struct, u32Within } from '../../bytes/layout.ts';
import {
  type BudgetLimits,
  CLIENT_TOKENS_MAX,
  INITIAL_BUDGET,
  SCHEDULES_MAX,
} from '../../limits.ts';
import { SECRET_BYTES } from '../../message/lease-token.ts';
import { META_KEY, RESTORE_KEY } from '../../store/keys.ts';
import { ensureComplete, openValue, sealed } from '../../store/sealing.ts';
import type { RecordStreamState } from '../../store/snapshot-format.ts';
import { StoreCorrupt, type StoreEntry, ensureSupported } from '../../store/store-map.ts';
import { PAST_OFFSETS, type PastOffset } from '../../views/clock-offsets.ts';
import { EMPTY_POOL, type PoolCounts, type RequestCounts } from '../dedup/requests.ts';
import { FLOWS, type FlowsRecord, NO_FLOWS } from '../jobs/flow-rows.ts';
import { COUNTING, type Counting, startCounting } from '../jobs/job-data.ts';

/**
 * The meta record holds the global fields of the state, little-endian. It is stored on disk and is exchanged between
 * releases in snapshots and backups, so the meaning of an existing version or format must never change.
 *
 *     meta          version 3 in a store, and version 1 in snapshots and backups:
 *                   | u16 format | u64 index | u64 at | u64 state hash | u64 topics created
 *                   | u64 slots used | u64 discarded through | u64 publishes by producers
 *                   | u64 time without a leader | u64 total requests | u64 stored requests
 *                   | field lease token secret, empty until it is set |
 *     format 3 adds | u8 tokens required: 0 or 1 | u64 active client tokens | u64 order of the last token |
 *     format 4 adds | u64 `steppedMs` | u64 `aheadMs` |
 *     format 5 adds | u64 schedules |
 *     format 6 adds | u32 steps | u32 bytes | u64 result bytes |, which are the budget limits
 *     format 8 adds | `FLOWS` |
 *    format 12 adds | u64 cancelled flows |
 *    format 13 adds | `PAST_OFFSETS` |
 *    format 17 adds | `COUNTING` |
 *    format 25 adds | u64 total requests | u64 stored requests |, which count the pool `traffic`
 *
 * The format also determines which keys and values the store may contain, and an unknown format is rejected. The lowest
 * sufficient format is written, so that older releases can read the store whenever possible:
 *
 * - Format 3 is needed while client tokens exist or are required.
 * - Format 4 is needed while either clock offset is nonzero, or an item is due in wall-clock time.
 * - From 5 on, the format is the cluster version. See `versions.ts`.
 */
const CLOCKS_FORMAT = 4;
const ACCESS_FORMAT = 3;
const STORE_FORMAT = 2;

const VERSION = 1;
/**
 * Version of the meta record in a store. Snapshots and backups use `VERSION` instead. The higher number makes older
 * releases reject the store at startup. Those releases do not know that message bodies can stay in the log, so they
 * would compact log entries that are still needed.
 */
const STORED_META_VERSION = 3;
const STORED_META_VERSIONS = [VERSION, 2, STORED_META_VERSION];
/** The decoded meta record. */
export interface StoreMeta {
  readonly index: number;
  readonly at: number;
  readonly hash: number;
  readonly topicsCreated: number;
  readonly slotsUsed: number;
  readonly discardedThrough: number;
  readonly publishes: number;
  /** Total time that the cluster has spent without a leader, in ms. */
  readonly gapMs: number;
  readonly requests: RequestCounts;
  readonly secret: Buffer | undefined;
  /** The access control state, or `undefined` if no client tokens exist and tokens are not required. */
  readonly access: StoredAccess | undefined;
  readonly clocks: StoredClocks;
  /** The cluster version. */
  readonly version: number;
  /** Number of schedules. */
  readonly schedules: number;
  readonly budgetLimits: BudgetLimits;
  readonly flows: Readonly<FlowsRecord>;
  /** Set with `countedJobData`. */
  readonly counting?: Counting | undefined;
}

export const BUDGET_LIMITS = struct<BudgetLimits>({
  steps: u32Within(1, Infinity),
  bytes: u32Within(1, Infinity),
  resultBytes: U64,
});

const POOL_COUNTS = struct<PoolCounts>({ total: U64, count: U64 });

interface StoredClocks {
  /** See `QueueState`. */
  readonly steppedMs: number;
  readonly aheadMs: number;
  readonly pastOffsets: readonly PastOffset[];
  /** Whether the store may contain `dueByClock` rows. */
  readonly hasRows: boolean;
}

export interface StoredAccess {
  readonly required: boolean;
  /** Number of active client tokens. */
  readonly tokens: number;
  /** An upper bound on the `order` of all tokens. */
  readonly lastOrder: number;
}

const NO_SECRET = Buffer.alloc(0);
const NO_ACCESS: StoredAccess = { required: false, tokens: 0, lastOrder: 0 };

export function encodeMeta(meta: StoreMeta): StoreEntry {
  const { requests, secret = NO_SECRET, clocks, version } = meta;
  const { steppedMs, aheadMs, hasRows } = clocks;
  const hasClocks = hasRows || steppedMs > 0 || aheadMs > 0 || version >= UNRECORDED_VERSION_MAX;
  const access = meta.access ?? (hasClocks ? NO_ACCESS : undefined);
  const plain = access === undefined ? STORE_FORMAT : ACCESS_FORMAT;
  return sealed(META_KEY, STORED_META_VERSION, (to) => {
    const earlier = hasClocks ? CLOCKS_FORMAT : plain;
    to.u16(version >= UNRECORDED_VERSION_MAX ? version : earlier);
    to.u64(meta.index).u64(meta.at).u64(meta.hash).u64(meta.topicsCreated);
    to.u64(meta.slotsUsed).u64(meta.discardedThrough).u64(meta.publishes).u64(meta.gapMs);
    POOL_COUNTS.write(to, requests.main);
    to.field(secret);
    if (access !== undefined) {
      to.u8(access.required ? 1 : 0).u64(access.tokens);
      to.u64(access.lastOrder);
    }
    if (hasClocks) to.u64(steppedMs).u64(aheadMs);
    if (has(version, 'schedules')) to.u64(meta.schedules);
    if (has(version, 'entryBudget')) BUDGET_LIMITS.write(to, meta.budgetLimits);
    if (has(version, 'flows')) FLOWS.write(to, meta.flows);
    if (has(version, 'flowOutcomes')) to.u64(meta.flows.cancelled);
    if (has(version, 'pastClockOffsets')) PAST_OFFSETS.write(to, clocks.pastOffsets);
    if (has(version, 'countedJobData'))
      COUNTING.write(to, meta.counting ?? startCounting(meta.at, meta.flows));
    if (has(version, 'trafficKeys')) POOL_COUNTS.write(to, requests.traffic);
  });
}

/** Converts a meta record to the version used in snapshots and backups, which every release can read. */
export const snapshotMeta = (value: Buffer): StoreEntry => metaWithVersion(value, VERSION);

/** Converts a meta record to the version used in a store. */
export const storedMeta = (value: Buffer): StoreEntry =>
  metaWithVersion(value, STORED_META_VERSION);

const metaWithVersion = (value: Buffer, version: number): StoreEntry =>
  sealed(META_KEY, version, (to) => to.bytes(openMeta(value).rest()));

const openMeta = (value: Buffer): ByteReader =>
  openValue({ key: META_KEY, value }, STORED_META_VERSIONS).reader;

export function decodeMeta(value: Buffer): StoreMeta {
  const reader = openMeta(value);
  const format = reader.u16();
  if (format < STORE_FORMAT) throw new StoreCorrupt(`the store has the obsolete format ${format}`);
  ensureSupported(format);
  const [index, at, hash, topicsCreated] = [reader.u64(), reader.u64(), reader.u64(), reader.u64()];
  const [slotsUsed, discardedThrough, publishes] = [reader.u64(), reader.u64(), reader.u64()];
  const gapMs = reader.u64();
  const main = POOL_COUNTS.read(reader);
  const bytes = reader.field();
  if (bytes.length !== 0 && bytes.length !== SECRET_BYTES) reader.fail();
  const access = format >= ACCESS_FORMAT ? readAccess(reader) : undefined;
  const hasRows = format >= CLOCKS_FORMAT;
  const [steppedMs, aheadMs] = hasRows ? [reader.u64(), reader.u64()] : [0, 0];
  const version = format >= UNRECORDED_VERSION_MAX ? format : FEATURES.base;
  const schedules = has(version, 'schedules') ? reader.u64Within(0, SCHEDULES_MAX) : 0;
  const budgetLimits = has(version, 'entryBudget') ? BUDGET_LIMITS.read(reader) : INITIAL_BUDGET;
  const flows = {
    ...(has(version, 'flows') ? FLOWS.read(reader) : NO_FLOWS),
    cancelled: has(version, 'flowOutcomes') ? reader.u64() : 0,
  };
  const pastOffsets = has(version, 'pastClockOffsets') ? PAST_OFFSETS.read(reader) : [];
  const counting = has(version, 'countedJobData') && { counting: COUNTING.read(reader) };
  const traffic = has(version, 'trafficKeys') ? POOL_COUNTS.read(reader) : EMPTY_POOL;
  ensureComplete(reader, META_KEY);
  const requests = { main, traffic };
  const secret = bytes.length === 0 ? undefined : Buffer.from(bytes);
  const counters = { topicsCreated, slotsUsed, discardedThrough, publishes, schedules, flows };
  const clocks = { steppedMs, aheadMs, pastOffsets, hasRows };
  const rules = { version, budgetLimits, ...counting };
  return { index, at, hash, ...counters, gapMs, requests, secret, access, clocks, ...rules };
}

const readAccess = (reader: ByteReader): StoredAccess => ({
  required: reader.oneOf([false, true]),
  tokens: reader.u64Within(0, CLIENT_TOKENS_MAX),
  lastOrder: reader.u64(),
});

/** The progress of a running restore. */
export interface RestoreProgress {
  /** Identifies the backup in `QueueView.restoring`. */
  readonly backupId: string;
  readonly text: string;
  /** The slot offset. A topic in slot `s` of the backup is restored into slot `base + s`. */
  readonly base: number;
  /** Number of the next expected chunk. */
  nextChunk: number;
  stream: RecordStreamState;
  /** The counters from the backup's meta record. All are 0 until that record arrives. */
  source: SourceCounters;
  /** Number of the most recently restored topic, or 0 if there is none yet. */
  lastNumber: number;
  /** Number of records that are still missing for the topics seen so far. */
  pendingRecords: number;
  tally: RestoreTally;
  /** The new slot and the sequence of the most recently restored message. Both are 0 before the first message. */
  filled: { readonly slot: number; readonly sequence: number };
}

/** Running totals for the current section of the backup. See `restore-ledger.ts`. */
export interface RestoreTally {
  /** Key of the most recent record, or an empty buffer before the first record. */
  lastKey: Buffer;
  /**
   * Number of records in the section. If the section consists of key records, this is the number of messages that those
   * keys have.
   */
  count: number;
  /**
   * Total body size of the messages. Two kinds of sections reuse this field: for key records it counts the blocked
   * messages, and for sequence ranges it holds the end of the last range.
   */
  bytes: number;
}

interface SourceCounters {
  readonly topicsCreated: number;
  readonly slotsUsed: number;
  readonly publishes: number;
  /** Total time without a leader, in ms. */
  readonly gapMs: number;
  /** Whether the backed-up cluster required a token for every request. */
  readonly tokensRequired: boolean;
}

/** Version of the restore record. */
const RESTORE_VERSION = 3;
/** This version has the same fields, and indicates that client tokens are required after the restore. */
const LOCKING_RESTORE_VERSION = 4;

export function encodeRestore(progress: RestoreProgress): StoreEntry {
  const { backupId, text, base, nextChunk, stream, source } = progress;
  const { slot, sequence } = progress.filled;
  const { lastKey, count, bytes } = progress.tally;
  const version = source.tokensRequired ? LOCKING_RESTORE_VERSION : RESTORE_VERSION;
  return sealed(RESTORE_KEY, version, (to) => {
    to.field(backupId).field(text).u64(base).u32(nextChunk);
    to.u64(stream.records).u32(stream.checksum);
    to.u8(stream.complete ? 1 : 0).u64(source.topicsCreated);
    to.u64(source.slotsUsed).u64(source.publishes);
    to.u64(progress.lastNumber).u64(progress.pendingRecords).field(stream.rest);
    to.u64(source.gapMs).u64(slot).u64(sequence);
    to.field(lastKey).u64(count).u64(bytes);
  });
}

export function decodeRestore(value: Buffer): RestoreProgress {
  const versions = [RESTORE_VERSION, LOCKING_RESTORE_VERSION];
  const { version, reader } = openValue({ key: RESTORE_KEY, value }, versions);
  const [backupId, text] = [reader.text(), reader.text()];
  const [base, nextChunk] = [reader.u64(), reader.u32()];
  const [records, checksum, complete] = [reader.u64(), reader.u32(), reader.u8() === 1];
  const [topicsCreated, slotsUsed, publishes] = [reader.u64(), reader.u64(), reader.u64()];
  const [lastNumber, pendingRecords, rest] = [
    reader.u64(),
    reader.u64(),
    Buffer.from(reader.field()),
  ];
  const tokensRequired = version === LOCKING_RESTORE_VERSION;
  const source = { topicsCreated, slotsUsed, publishes, gapMs: reader.u64(), tokensRequired };
  const filled = { slot: reader.u64(), sequence: reader.u64() };
  const lastKey = Buffer.from(reader.field());
  const tally = { lastKey, count: reader.u64(), bytes: reader.u64() };
  ensureComplete(reader, RESTORE_KEY);
  const stream = { records, checksum, complete, rest };
  const counters = { lastNumber, pendingRecords };
  return { backupId, text, base, nextChunk, stream, source, ...counters, filled, tally };
}
