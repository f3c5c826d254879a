// Applies committed entries to the state machine.
import { type Entry, type EntryBatch, EntryType, decodeNoOp } from '../core/entries.ts';
import { type LogIndex, type LogTime, logIndex, logTime } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { DurableLog } from '../log/log.ts';
import type { StateMachine } from '../ports.ts';
import type { NodeContext } from './options.ts';

/** Maximum number of entries to apply before yielding to the event loop. */
export const ENTRIES_MAX = 256;
/** Maximum time to spend applying entries before yielding to the event loop. */
const BUDGET_MS = 2;

/** Amount of log data to fetch at a time. */
const FETCH_BYTES = 1_048_576;

/** Thrown when the state machine throws while it applies a command. The node must exit. The original error is the `cause`. */
export class ApplyFailed extends Error {
  override readonly name = 'ApplyFailed';
  readonly index: LogIndex;
  readonly #command: Buffer;

  constructor(index: LogIndex, command: Buffer, cause: unknown) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    super(`Cannot apply log entry ${index}: ${reason}`, { cause });
    this.index = index;
    this.#command = command;
  }

  /** The encoded command. It is not an own property, because loggers print those and the command contains user data. */
  get command(): Buffer {
    return this.#command;
  }
}

interface ApplierOptions<Result> extends Pick<
  NodeContext,
  'clock' | 'timers' | 'schedule' | 'fail'
> {
  readonly core: Pick<
    Raft,
    'applied' | 'committed' | 'installing' | 'termAt' | 'entriesFrom' | 'appliedThrough'
  >;
  readonly machine: Pick<
    StateMachine<Result>,
    'apply' | 'termStart' | 'clocksSet' | 'applyInSlices'
  >;
  /** Used to read entries that have been evicted from memory. */
  readonly log: Pick<DurableLog, 'read'>;
  /** Returns whether the applier must pause. Call `poke` when the pause ends. */
  readonly isPaused: () => boolean;
  /** Returns whether a caller may be waiting for the result of the next command. */
  readonly isAwaited: (entry: Entry) => boolean;
  /** Called with the result of each applied command. */
  readonly onResult: (entry: Entry, result: Result) => void;
  /** Called after `core.applied` may have advanced. */
  readonly onApplied: () => void;
}

/** Applies committed entries to the state machine in order and exactly once, yielding to the event loop regularly. */
export class Applier<Result> {
  readonly #options: ApplierOptions<Result>;
  /** Whether a call to `#run` is running or scheduled, or a disk read is in progress. */
  #busy = false;
  #stopped = false;
  /** Continues with the batches that were already read from disk. Set while the applier is paused. */
  #resume: (() => void) | undefined;
  #lastApplied: { index: LogIndex; at: LogTime };
  /** Incremented when a snapshot is installed, which invalidates entries read before it. */
  #epoch = 0;
  /** The remaining slices of the entry after `core.applied`, if that entry is partly applied. */
  #slices: Iterator<void, Result, void> | undefined;

  constructor(options: ApplierOptions<Result>) {
    this.#options = options;
    this.#lastApplied = { index: options.core.applied, at: logTime(0) };
  }

  /**
   * Index and log time of the last entry passed to the state machine. Configuration entries are never passed to the
   * state machine.
   */
  get lastApplied(): { readonly index: LogIndex; readonly at: LogTime } {
    return this.#lastApplied;
  }

  /**
   * Applies newly committed entries, or resumes after a pause. Entries are applied synchronously until `ENTRIES_MAX` or
   * `budgetMs` is reached.
   */
  poke(budgetMs = BUDGET_MS): void {
    if (this.#stopped) return;
    if (this.#resume !== undefined) {
      if (!this.#isPaused()) this.#resumeApplying();
    } else if (!this.#busy) this.#run(budgetMs);
  }

  /** Resets the applier after the state machine has switched to a snapshot that ends at `index`. */
  replaced(index: LogIndex, at: LogTime): void {
    this.#lastApplied = { index, at };
    this.#resume = undefined;
    this.#busy = false;
    this.#slices = undefined;
    this.#epoch += 1;
  }

  stop(): void {
    this.#stopped = true;
  }

  #run(budgetMs = BUDGET_MS): void {
    this.#busy = false;
    const { core, timers, onApplied } = this.#options;
    if (this.#stopped || this.#isPaused() || core.applied >= core.committed) return;
    const batches = core.entriesFrom(logIndex(core.applied + 1), FETCH_BYTES);
    if (batches === undefined) {
      void this.#readAndApply();
      return;
    }
    // The callbacks run application code, which may call `poke` again.
    this.#busy = true;
    this.#apply(batches, budgetMs);
    onApplied();
    this.#busy = core.applied < core.committed;
    if (this.#busy) timers.afterIo(() => this.#run());
  }

  async #readAndApply(): Promise<void> {
    const { core, log, fail } = this.#options;
    const epoch = this.#epoch;
    this.#busy = true;
    let batches: readonly EntryBatch[] = [];
    let failure: Error | undefined;
    try {
      batches = await log.read(logIndex(core.applied + 1), FETCH_BYTES);
    } catch (error) {
      failure = error instanceof Error ? error : new Error(String(error));
    }
    // A snapshot was installed during the read, so the result of the read and any read error are irrelevant.
    if (epoch !== this.#epoch) return;
    if (core.installing !== undefined) this.#busy = false;
    else if (failure === undefined) {
      this.#applyInTurns(batches.flatMap((batch) => this.#notTruncated(batch)));
    } else fail(failure);
  }

  /**
   * Trims a batch read from disk to the entries that are committed and still in the log. The disk may still hold
   * entries that have been truncated in memory, and uncommitted entries could be truncated before they are applied. By
   * the Log Matching Property (§5.3), if an entry has the expected term, all entries before it are valid too.
   */
  #notTruncated(batch: EntryBatch): EntryBatch[] {
    const { core } = this.#options;
    let last = logIndex(Math.min(batch.last, core.committed));
    while (last >= batch.first && core.termAt(last) !== batch.termAt(last)) {
      last = logIndex(last - 1);
    }
    return last < batch.first ? [] : [batch.slice(batch.first, last)];
  }

  #isPaused(): boolean {
    if (this.#options.core.installing !== undefined) return true;
    // A pause may be waiting for a flush, which in turn waits for a partly applied entry.
    return this.#slices === undefined && this.#options.isPaused();
  }

  #resumeApplying(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }

  #applyInTurns(batches: readonly EntryBatch[], epoch = this.#epoch): void {
    if (this.#stopped || epoch !== this.#epoch) return;
    if (this.#isPaused()) {
      this.#resume = () => this.#applyInTurns(batches, epoch);
      return;
    }
    const remaining = this.#apply(batches);
    this.#options.onApplied();
    if (remaining.length === 0) this.#run();
    else this.#options.timers.afterIo(() => this.#applyInTurns(remaining, epoch));
  }

  /**
   * Applies committed entries until `ENTRIES_MAX` or `budgetMs` is reached, and returns the unfinished batches.
   * Entries that were already applied are skipped rather than sliced off, because slicing copies the batch.
   */
  #apply(batches: readonly EntryBatch[], budgetMs = BUDGET_MS): readonly EntryBatch[] {
    const { core, clock, schedule } = this.#options;
    const deadline = clock.monotonicMs() + budgetMs;
    let count = 0;
    for (const [position, batch] of batches.entries()) {
      const from = logIndex(Math.max(batch.first, core.applied + 1));
      const through = logIndex(Math.min(batch.last, core.committed));
      for (let index = from; index <= through; index = logIndex(index + 1)) {
        const wasPartlyApplied = this.#slices !== undefined;
        this.#applyOne(batch.entry(index));
        if (this.#slices !== undefined) {
          core.appliedThrough(logIndex(index - 1));
          return batches.slice(position);
        }
        count += 1;
        // Flushes and reads have waited for this entry, so they get a turn before the next one.
        if (wasPartlyApplied) schedule();
        // Check the elapsed time as well as the count, because one entry can contain a thousand messages.
        else if (count < ENTRIES_MAX && clock.monotonicMs() < deadline) continue;
        core.appliedThrough(index);
        return batches.slice(index < through ? position : position + 1);
      }
      if (through >= from) core.appliedThrough(through);
      if (through < batch.last) break;
    }
    return [];
  }

  #applyOne(entry: Entry): void {
    const { machine, onResult } = this.#options;
    const { payload, at, index } = entry;
    switch (entry.type) {
      case EntryType.command: {
        const slice = this.#applySlice(entry);
        if (slice.done !== true) return;
        this.#slices = undefined;
        onResult(entry, slice.value);
        this.#lastApplied = { index, at };
        return;
      }
      case EntryType.noOp: {
        const noOp = decodeNoOp(payload);
        if (typeof noOp === 'number') machine.termStart(at, noOp, index);
        else if (machine.clocksSet === undefined) machine.termStart(at, 0, index);
        else machine.clocksSet(at, noOp, index);
        this.#lastApplied = { index, at };
        return;
      }
      case EntryType.configuration:
        // Configurations take effect when they are appended, and do not involve the state machine.
        return;
      default:
        entry.type satisfies never;
    }
  }

  /** Applies the next slice of a command. Most commands have only one. */
  #applySlice(entry: Entry): IteratorResult<void, Result> {
    const { payload, at, index } = entry;
    const { machine, isAwaited } = this.#options;
    try {
      this.#slices ??= machine.applyInSlices?.(payload, at, index, isAwaited(entry));
      if (this.#slices !== undefined) return this.#slices.next();
      return { done: true, value: machine.apply(payload, at, index, isAwaited(entry)) };
    } catch (error) {
      throw new ApplyFailed(index, payload, error);
    }
  }
}
