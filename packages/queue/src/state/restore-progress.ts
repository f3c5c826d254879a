import type { RecordStreamState } from '../snapshot/snapshot-format.ts';
import { RESTORE_KEY } from '../store/keys.ts';
import { ensureComplete, openValue, sealed } from '../store/sealing.ts';
import type { StoreEntry } from '../store/store-map.ts';

/** How far the restore of a backup has come. */
export interface RestoreProgress {
  /** Which backup it is; told by whoever restores it. */
  readonly backupId: string;
  readonly text: string;
  /** A topic at place `p` in the backup comes to place `base + p`. */
  readonly base: number;
  /** Number of the chunk that is wanted next. */
  nextChunk: number;
  stream: RecordStreamState;
  /** Counters of the backup; all 0 until its meta record is here. */
  source: SourceCounters;
  /** Number of the last topic that came; 0 before the first. */
  lastNumber: number;
  /** Records that the topics so far should have and have not. */
  awaited: number;
  tally: RestoreTally;
  /** The last message that came: its place here, and its sequence; 0 and 0 before the first. */
  filled: { readonly place: number; readonly sequence: number };
}

/** What has come of the section that is coming; see `restore-ledger.ts`. */
export interface RestoreTally {
  /** Key of the last record; empty before the first. */
  lastKey: Buffer;
  /** Records; of keys, their messages. */
  count: number;
  /** Bytes of bodies; of keys, their blocked messages; of ranges, where the last one ends. */
  bytes: number;
}

interface SourceCounters {
  readonly topicsCreated: number;
  readonly placesUsed: number;
  readonly publishes: number;
  /** Time without a leader, in ms. */
  readonly gapMs: number;
  /** Whether every call needed a token. */
  readonly tokensRequired: boolean;
}

/** The second version says that every call needs a token once the restore has ended. */
const RESTORE_VERSION = 3;
const LOCKING_RESTORE_VERSION = 4;

export function encodeRestore(progress: RestoreProgress): StoreEntry {
  const { backupId, text, base, nextChunk, stream, source } = progress;
  const { place, sequence } = progress.filled;
  const { lastKey, count, bytes } = progress.tally;
  const version = source.tokensRequired ? LOCKING_RESTORE_VERSION : RESTORE_VERSION;
  return sealed(RESTORE_KEY, version, (to) => {
    to.field(backupId).field(text).u64(base).u32(nextChunk);
    to.u64(stream.records).u32(stream.checksum);
    to.u8(stream.complete ? 1 : 0).u64(source.topicsCreated);
    to.u64(source.placesUsed).u64(source.publishes);
    to.u64(progress.lastNumber).u64(progress.awaited).field(stream.rest);
    to.u64(source.gapMs).u64(place).u64(sequence);
    to.field(lastKey).u64(count).u64(bytes);
  });
}

export function decodeRestore(value: Buffer): RestoreProgress {
  const versions = [RESTORE_VERSION, LOCKING_RESTORE_VERSION];
  const { version, reader } = openValue({ key: RESTORE_KEY, value }, versions);
  const [backupId, text] = [reader.text(), reader.text()];
  const [base, nextChunk] = [reader.u64(), reader.u32()];
  const [records, checksum, complete] = [reader.u64(), reader.u32(), reader.u8() === 1];
  const [topicsCreated, placesUsed, publishes] = [reader.u64(), reader.u64(), reader.u64()];
  const [lastNumber, awaited, rest] = [reader.u64(), reader.u64(), Buffer.from(reader.field())];
  const tokensRequired = version === LOCKING_RESTORE_VERSION;
  const source = { topicsCreated, placesUsed, publishes, gapMs: reader.u64(), tokensRequired };
  const filled = { place: reader.u64(), sequence: reader.u64() };
  const lastKey = Buffer.from(reader.field());
  const tally = { lastKey, count: reader.u64(), bytes: reader.u64() };
  ensureComplete(reader, RESTORE_KEY);
  const stream = { records, checksum, complete, rest };
  const counters = { lastNumber, awaited };
  return { backupId, text, base, nextChunk, stream, source, ...counters, filled, tally };
}
