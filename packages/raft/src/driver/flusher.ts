// Decides when the state machine flushes to its store, and records each flush in the log.
import { assert } from '../core/assert.ts';
import type { LogIndex, LogTime } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { SnapshotMark } from '../core/ready.ts';
import { isDiskFull } from '../log/errors.ts';
import type { DurableLog } from '../log/log.ts';
import type { StateMachine } from '../ports.ts';
import type { FlushLimits, NodeContext } from './options.ts';

/** Delay before retrying a flush that failed because the disk was full. */
const RETRY_MS = 1_000;

/**
 * Maximum time that the applier pauses while a flush waits for its entries to become durable in the local log. The
 * pause delays responses by one or two log writes, but keeps unflushed changes from growing until proposals must be
 * rejected. A leader whose disk stalls for longer transfers leadership.
 */
const HOLD_MS_MAX = 500;

/** Time that a healthy but busy disk may need to write the largest flush. */
const WRITE_MS_MAX = 1_000;

interface FlusherOptions extends Pick<
  NodeContext,
  'timers' | 'isStopped' | 'schedule' | 'emit' | 'fail'
> {
  readonly machine: Pick<
    StateMachine<unknown>,
    | 'flush'
    | 'flushedIndex'
    | 'dirtyBytes'
    | 'neededFrom'
    | 'release'
    | 'isPartlyApplied'
    | 'isFlushComputing'
  >;
  readonly core: Pick<Raft, 'durable' | 'installing' | 'markAt'>;
  readonly log: Pick<DurableLog, 'leavingThrough' | 'mark' | 'needsLess' | 'releaseBallast'>;
  readonly limits: FlushLimits;
  /** Returns the index and log time of the last entry passed to the state machine. */
  readonly lastApplied: () => { readonly index: LogIndex; readonly at: LogTime };
  /** Returns the current generation of the store. */
  readonly generation: () => number;
}

/**
 * Flushes the state machine to its store, then writes a snapshot mark to the log.
 *
 * A leader under load can commit and apply entries that are durable only on its followers. The store must never be
 * ahead of the log, so a flush captures the state and then waits until those entries are durable locally. The log
 * compacts entries only after the mark is written and the store has copied the data that it needs from those entries.
 */
export class Flusher {
  readonly #options: FlusherOptions;
  #flushing: Promise<void> | undefined;
  #logBytesSince = 0;
  /** When the oldest unflushed entry was applied, or `undefined` if everything is flushed. */
  #dirtySinceMs: number | undefined;
  #notBeforeMs = 0;
  #nowMs = 0;
  /** When the applier was last not waiting for the disk. */
  #unblockedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the state machine has no store, so that its state exists only in the log. */
  #storeless = false;
  #hitDiskFull = false;
  /** Whether the machine is copying data out of entries that are about to be compacted. */
  #isReleasing = false;
  /** The entry that must be durable before the current flush can write. */
  #awaited: AwaitedEntry | undefined;
  #stopped = false;

  constructor(options: FlusherOptions) {
    this.#options = options;
  }

  /** Whether unflushed changes have reached their size limit. If so, the applier must pause until a flush completes. */
  get isFull(): boolean {
    const { machine, limits } = this.#options;
    return machine.dirtyBytes >= limits.dirtyBytesMax;
  }

  /** Whether the applier should pause briefly while the local log catches up. See `HOLD_MS_MAX`. */
  get awaitsLog(): boolean {
    return this.#awaited !== undefined && this.#nowMs < this.#awaited.holdsUntilMs;
  }

  /** Whether the last flush failed because the disk was full. */
  get hitDiskFull(): boolean {
    return this.#hitDiskFull;
  }

  /**
   * Whether the applier is paused because of this node's disk. Computing does not count, because
   * any other leader would have to do the same work.
   */
  get isBlocked(): boolean {
    return this.isFull && (this.#hitDiskFull || !this.#isComputing);
  }

  /** Whether the applier's pause may last long, so that proposals should not wait for its end. */
  get isStalled(): boolean {
    const isOverdue = this.#nowMs - this.#unblockedAtMs >= WRITE_MS_MAX;
    return this.isBlocked && (this.#hitDiskFull || isOverdue);
  }

  /** Records that `bytes` were appended to the log. */
  wrote(bytes: number): void {
    this.#logBytesSince += bytes;
  }

  /**
   * Starts a flush if one is due, and unblocks a flush that was waiting for the log. This runs on every iteration of
   * the node's main loop, so it must be cheap.
   */
  poke(nowMs: number): void {
    const { machine, core, lastApplied } = this.#options;
    this.#nowMs = nowMs;
    if (!this.isBlocked) this.#unblockedAtMs = nowMs;
    if (this.#awaited !== undefined && core.durable >= this.#awaited.index) {
      this.#awaited.resolve();
      this.#awaited = undefined;
    }
    this.#release();
    if (this.#storeless || lastApplied().index === machine.flushedIndex) {
      this.#dirtySinceMs = undefined;
      return;
    }
    this.#dirtySinceMs ??= nowMs;
    if (this.#flushing !== undefined || this.#stopped || nowMs < this.#notBeforeMs) return;
    if (this.#isFlushable && this.#isDue(nowMs)) void this.#begin(nowMs);
  }

  /**
   * Flushes all entries applied so far. Rejects if the flush fails. Also rejects during a snapshot installation,
   * because the old state refers to entries that the log has already discarded.
   */
  async flushNow(): Promise<void> {
    const { machine, core, timers, isStopped, lastApplied } = this.#options;
    while (this.#flushing !== undefined || !this.#isFlushable) {
      if (this.#flushing !== undefined) await this.#flushing;
      else if (core.installing !== undefined)
        throw new Error('Cannot flush while a snapshot is being installed.');
      else if (isStopped()) throw new Error('The node is shutting down.');
      else await new Promise<void>((resolve) => timers.afterIo(resolve));
    }
    const { index } = lastApplied();
    if (machine.flushedIndex >= index) return;
    await this.#begin(Number.NEGATIVE_INFINITY);
    if (machine.flushedIndex < index) throw new Error('The state could not be flushed to disk.');
  }

  /** Aborts a flush that is waiting for the log. Called when the node stops. */
  halt(): void {
    this.#awaited?.reject(new Error('The node is shutting down.'));
    this.#awaited = undefined;
  }

  /** Performs a final flush after `halt`, if possible, so that the next startup has little to replay. */
  async finish(): Promise<void> {
    while (this.#flushing !== undefined) await this.#flushing;
    const { machine, core, lastApplied } = this.#options;
    const { index } = lastApplied();
    const isWanted = !this.#storeless && machine.flushedIndex < index;
    if (isWanted && core.durable >= index && this.#isFlushable) await this.#begin(0);
    this.#stopped = true;
  }

  get #isComputing(): boolean {
    const { machine } = this.#options;
    return machine.isPartlyApplied === true || machine.isFlushComputing === true;
  }

  /** Whether the state consists of whole entries, and no snapshot is about to replace it. */
  get #isFlushable(): boolean {
    const { machine, core } = this.#options;
    return core.installing === undefined && machine.isPartlyApplied !== true;
  }

  /** Asks the state machine to copy what it needs from the entries that are about to be compacted. */
  #release(): void {
    const { machine, log } = this.#options;
    const { neededFrom } = machine;
    const through = neededFrom === undefined ? undefined : log.leavingThrough;
    if (neededFrom === undefined || through === undefined || neededFrom > through) {
      // The copying has finished, so segments can be compacted without waiting for another snapshot mark.
      if (this.#isReleasing) log.needsLess();
      this.#isReleasing = false;
      return;
    }
    this.#isReleasing = true;
    machine.release?.(through);
  }

  #isDue(nowMs: number): boolean {
    const { machine, limits, lastApplied } = this.#options;
    return (
      machine.dirtyBytes >= limits.flushBytes ||
      lastApplied().index - machine.flushedIndex >= limits.flushEntries ||
      this.#logBytesSince >= limits.flushLogBytes ||
      nowMs - (this.#dirtySinceMs ?? nowMs) >= limits.flushAfterMs
    );
  }

  /** Starts a flush. Resolves when the flush has finished, whether or not it succeeded. */
  async #begin(nowMs: number): Promise<void> {
    const { machine, lastApplied } = this.#options;
    const point = lastApplied();
    assert(point.index > machine.flushedIndex, 'a flush requires unflushed entries');
    this.#logBytesSince = 0;
    this.#dirtySinceMs = undefined;
    const logged = this.#logged(point.index, nowMs + HOLD_MS_MAX);
    this.#flushing = this.#flush(machine.flush(logged), point, nowMs).finally(() => {
      this.#flushing = undefined;
    });
    return this.#flushing;
  }

  /** Resolves when the entry is durable in the local log, and rejects if the node stops first. */
  #logged(index: LogIndex, holdsUntilMs: number): Promise<void> {
    if (this.#options.core.durable >= index) return Promise.resolve();
    const logged = new Promise<void>((resolve, reject) => {
      this.#awaited = { index, holdsUntilMs, resolve, reject };
    });
    // Avoid an unhandled rejection, since a state machine without a store never awaits this promise.
    logged.catch(() => undefined);
    return logged;
  }

  async #flush(
    flushed: Promise<LogIndex>,
    { index, at }: { index: LogIndex; at: LogTime },
    nowMs: number,
  ): Promise<void> {
    const { core, log, generation, schedule, emit, fail } = this.#options;
    const ofGeneration = generation();
    try {
      const reached = await flushed;
      this.#hitDiskFull = false;
      if (reached < index) {
        this.#storeless = true;
        return;
      }
      assert(
        reached === index,
        'a flush must include exactly the entries applied before it started',
      );
      // A received snapshot has replaced the flushed state. Installing that snapshot writes a separate snapshot mark.
      if (core.installing !== undefined || generation() !== ofGeneration) return;
      const mark: SnapshotMark = { ...core.markAt(index), at, generation: ofGeneration };
      log.mark(mark, () => {
        emit({ kind: 'flushed', index });
        schedule();
      });
    } catch (error) {
      if (isDiskFull(error)) await this.#handleDiskFull(nowMs);
      else fail(error);
    }
  }

  /**
   * Schedules a retry and deletes the ballast file to free disk space. The unflushed changes remain in memory and in
   * the log.
   */
  async #handleDiskFull(nowMs: number): Promise<void> {
    this.#notBeforeMs = nowMs + RETRY_MS;
    this.#hitDiskFull = true;
    this.#options.emit({ kind: 'store-full' });
    // If the ballast file cannot be deleted, the retry proceeds without the extra space.
    await this.#options.log.releaseBallast().catch(() => false);
  }
}

interface AwaitedEntry {
  readonly index: LogIndex;
  readonly holdsUntilMs: number;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}
