// The durable log's interface and its guarantees.
import { assert } from '../core/assert.ts';
import type { EntryBatch } from '../core/entries.ts';
import {
  type LogIndex,
  type LogTime,
  type NodeId,
  type Term,
  logIndex,
  logTime,
  term,
} from '../core/numbers.ts';
import { EMPTY_WRITE, type Install, type LogWrite, type SnapshotMark } from '../core/ready.ts';
import type { CommandPart } from '../ports.ts';
import { DirectoryLocked, NotInLog } from './errors.ts';
import { checkSegments, requireSegments } from './log-check.ts';
import type { LogOptions, LogStats, Recovered } from './log-options.ts';
import { readRuns } from './log-reader.ts';
import { type Parts, lockUsingBallast, openLocked } from './open-log.ts';

/**
 * The write-ahead log. It stores the term, vote, entries, truncations, snapshot marks and known peers in one ordered
 * stream, with these guarantees:
 * 1. After `done` has been called for a write, every later `open` recovers that write, even after a crash.
 * 2. Writes become durable in submission order. After a crash, recovery finds a prefix of them.
 * 3. Opening a corrupt log fails with `LogCorrupt`. The exception is a torn final frame, which is discarded.
 * 4. After the first failed write or sync, nothing more is written and `done` is never called again.
 * 5. An entry is kept until a durable snapshot mark covers it and the store no longer needs it (`neededFrom`). Further
 *    retention (`keepBytes`, `keepFrom`) is bounded, so disk usage does not grow with the log's history.
 */
export class DurableLog {
  readonly recovered: Recovered;
  readonly #parts: Parts;
  /** Index of the last entry submitted. */
  #appended: LogIndex;
  /** Term of the last entry submitted. It is 0 after a truncation, when the term is unknown. */
  #appendedTerm: Term;
  /** Timestamp of the last entry submitted. It is 0 after a truncation, when the timestamp is unknown. */
  #appendedAt: LogTime;
  /** The latest snapshot mark submitted. */
  #marked: Pick<SnapshotMark, 'index' | 'generation'>;
  #closed = false;

  private constructor(parts: Parts) {
    this.#parts = parts;
    this.recovered = parts.recovered;
    this.#appended = parts.recovered.last;
    this.#appendedTerm = parts.recovered.termRuns.at(-1)?.term ?? parts.recovered.compactedTerm;
    this.#appendedAt = parts.recovered.lastAt;
    this.#marked = parts.recovered.mark ?? { index: logIndex(0), generation: 1 };
  }

  /** Opens and recovers the log. Rejects with `DirectoryLocked`, `NoLog`, `LogCorrupt` or a file system error. */
  static async open(options: LogOptions): Promise<DurableLog> {
    const { disk } = options;
    await disk.makeDirectory(options.directory);
    const lock = await lockUsingBallast(disk, options.directory);
    if (lock === undefined) throw new DirectoryLocked(options.directory);
    try {
      return new DurableLog(await openLocked(options, lock));
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /** Index of the last durable entry. */
  get durable(): LogIndex {
    return this.#parts.image.last;
  }

  /** Index of the last compacted entry. */
  get compacted(): LogIndex {
    return this.#parts.image.compacted.index;
  }

  /**
   * The last entry that will soon be compacted. The caller should copy any data that it needs from entries up to this
   * index. Cheap to read.
   */
  get leavingThrough(): LogIndex | undefined {
    return this.#parts.compaction.leavingThrough;
  }

  /**
   * Bytes that can be appended without using more disk space. This is the unused part of the current segment, the spare
   * segment, and the old segment that becomes the next spare.
   */
  get preparedBytes(): number {
    const { writer, spare, compaction } = this.#parts;
    return writer.remainingBytes + spare.bytes + Math.min(spare.bytes, compaction.leavingBytes);
  }

  stats(): LogStats {
    const { compaction, spare, ballast, times } = this.#parts;
    const ofSegments = compaction.held.reduce((sum, { bytes }) => sum + bytes, 0);
    return {
      bytes: ofSegments + spare.bytes + ballast.bytes,
      segments: compaction.held.length,
      syncMs: Math.max(times.lastMs, times.unfinishedMs),
      syncMsMax: times.maxMs,
      unfinishedSyncMs: times.unfinishedMs,
      slowSyncMs: times.slowMs,
    };
  }

  /** Duration of the latest durable write. */
  get lastWriteMs(): number {
    return this.#parts.times.lastMs;
  }

  /**
   * Queues a write and calls `done` when the write is durable. Never blocks or throws on disk errors. After a failure
   * or `close`, the write is dropped and `done` is never called.
   */
  append(write: LogWrite, done: () => void): void {
    if (this.#closed) return;
    this.#assertOrder(write);
    this.#parts.writer.submit({ kind: 'write', write, done });
  }

  /**
   * Queues a snapshot mark, which records that the store includes all entries up to `mark.index`. Those entries must
   * already be durable, and remain readable until their segments are compacted. If the mark has an older index or
   * generation than the current mark, the new mark is ignored, but `done` is still called.
   */
  mark(mark: SnapshotMark, done: () => void): void {
    if (this.#closed) return;
    const isLate = mark.index < this.#marked.index || mark.generation < this.#marked.generation;
    if (isLate) {
      this.#parts.writer.submit({ kind: 'write', write: EMPTY_WRITE, done });
      return;
    }
    assert(mark.index <= this.durable, 'the store must not be ahead of the durable log');
    this.#marked = mark;
    this.#parts.writer.submit({ kind: 'mark', mark, done });
  }

  /** Triggers a compaction check after the store's `neededFrom` has advanced without a new snapshot mark. */
  needsLess(): void {
    this.#parts.writer.submit({ kind: 'less-needed', done: () => undefined });
  }

  /** Queues a record of a peer's instance ID, in order with other writes. */
  rememberPeer(id: NodeId, instanceId: string, done: () => void): void {
    this.#parts.writer.submit({ kind: 'peer', id, instanceId, done });
  }

  /**
   * Appends an idle record during a quiet period, so that the last frame with data is no longer the final frame. If
   * that data is damaged later, recovery reports corruption instead of assuming an interrupted write. Also frees the
   * segments that were retained for a peer or reader that has finished since the last write.
   */
  markIdle(): void {
    if (!this.#closed) this.#parts.writer.markIdle();
  }

  /**
   * Creates the ballast file in the background, unless the file already exists or the free space is less than twice the
   * file's size. Resolves to whether the file exists afterward.
   */
  async prepareBallast(): Promise<boolean> {
    return this.#closed ? false : this.#parts.ballast.prepare();
  }

  /**
   * Deletes the ballast file to free space for an essential write. Resolves to whether the file existed. The log also
   * deletes the file automatically when there is no space for the next segment.
   */
  async releaseBallast(): Promise<boolean> {
    return this.#closed ? false : this.#parts.ballast.release();
  }

  /** See `BallastFile.freeBytes`. */
  async freeBytes(): Promise<number> {
    return this.#parts.ballast.freeBytes();
  }

  /**
   * Reads consecutive entries starting at `first`, up to `maxBytes` but always at least one entry. Returns only entries
   * that were durable at the time of the call. Rejects with `NotInLog` if `first` is not durable or gets compacted, and
   * with `LogCorrupt` if the data is damaged.
   */
  async read(first: LogIndex, maxBytes: number): Promise<EntryBatch[]> {
    const { image, directory } = this.#parts;
    if (first <= this.compacted || first > image.last) throw new NotInLog(first);
    const { resets } = image;
    // A compacted segment's file may be recycled during the read, in which case the data read from that file is
    // invalid.
    const isGone = () => first <= this.compacted || image.resets !== resets;
    try {
      const runs = image.index.runs(first, image.last, maxBytes);
      const batches = await readRuns(directory, runs, maxBytes);
      if (!isGone()) return batches;
    } catch (error) {
      if (!isGone()) throw error;
    }
    throw new NotInLog(first);
  }

  /** Rereads all durable frames, calling `pause` in between. Rejects with `LogCorrupt`. */
  async check(pause: () => Promise<void>): Promise<void> {
    return checkSegments(this.#parts, pause);
  }

  /** Rejects with `LogCorrupt` if a segment's file is missing. */
  async requireFiles(): Promise<void> {
    return requireSegments(this.#parts);
  }

  /** See `LoggedCommands.read`. */
  readCommand(index: LogIndex, part?: CommandPart): Buffer {
    return this.#parts.commands.read(index, part);
  }

  /**
   * Waits for the write in flight and unlocks the directory. A clean close also writes all queued items and a
   * clean-shutdown record. Must be called only once.
   */
  async close({ clean }: { clean: boolean }): Promise<void> {
    assert(!this.#closed, 'the log must not be closed twice');
    this.#closed = true;
    const { writer, compaction, commands, ballast, lock } = this.#parts;
    await writer.close(clean);
    await compaction.stop();
    await ballast.stop();
    commands.close();
    await lock.release();
  }

  #assertOrder({ install, truncateAfter, batches }: LogWrite): void {
    if (install !== undefined) this.#assertInstall(install);
    if (truncateAfter !== undefined) {
      const inside = this.#marked.index <= truncateAfter && truncateAfter <= this.#appended;
      assert(inside, 'a truncation must fall between the snapshot mark and the last entry');
      this.#appended = truncateAfter;
      this.#appendedTerm = term(0);
      this.#appendedAt = logTime(0);
    }
    for (const batch of batches) {
      assert(
        batch.first === this.#appended + 1,
        'appended entries must directly follow the last entry',
      );
      assert(batch.termAt(batch.first) >= this.#appendedTerm, 'entry terms must not decrease');
      assert(batch.atOf(batch.first) >= this.#appendedAt, 'entry timestamps must not decrease');
      this.#appended = batch.last;
      this.#appendedTerm = batch.termAt(batch.last);
      this.#appendedAt = batch.atOf(batch.last);
    }
  }

  #assertInstall({ mark, keepsSuffix }: Install): void {
    const { index, generation } = this.#marked;
    assert(mark.index > index, 'an installed snapshot must be newer than the current mark');
    assert(mark.generation > generation, 'an installed snapshot must start a new generation');
    assert(
      !keepsSuffix || mark.index <= this.#appended,
      'keeping a suffix requires the last snapshot entry to be in the log',
    );
    this.#marked = mark;
    if (keepsSuffix) return;
    this.#appended = mark.index;
    this.#appendedTerm = mark.term;
    this.#appendedAt = mark.at;
  }
}
