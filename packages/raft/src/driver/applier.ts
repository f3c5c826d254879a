// Applies committed entries to the state machine.
import { type Entry, type EntryBatch, EntryType, decodeNoOp } from '../core/entries.ts';
import { type LogIndex, type LogTime, logIndex, logTime } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { DurableLog } from '../log/log.ts';
import type { StateMachine } from '../ports.ts';
import type { NodeContext } from './options.ts';

/** After so many entries, or so long, sockets get their turn before the next ones. */
export const ENTRIES_MAX = 256;
const BUDGET_MS = 2;

/** How much is fetched at a time. */
const FETCH_BYTES = 1_048_576;

interface ApplierOptions<Result> extends Pick<NodeContext, 'clock' | 'timers' | 'fail'> {
  readonly core: Pick<
    Raft,
    'applied' | 'committed' | 'installing' | 'termAt' | 'entriesFrom' | 'appliedThrough'
  >;
  readonly machine: Pick<StateMachine<Result>, 'apply' | 'termStart' | 'clocksSet'>;
  /** Reads entries that are no longer in memory. */
  readonly log: Pick<DurableLog, 'read'>;
  /** Whether nothing more may be applied now; `poke` when that is over. */
  readonly isHeld: () => boolean;
  /** A command was applied. */
  readonly onResult: (entry: Entry, result: Result) => void;
  /** Entries through `core.applied` were applied: what waited for that may go on. */
  readonly onApplied: () => void;
}

/** Feeds committed entries to the state machine, in order, each once, a little at a time. */
export class Applier<Result> {
  readonly #options: ApplierOptions<Result>;
  /** A run is scheduled, or entries are being read from disk. */
  #busy = false;
  #stopped = false;
  /** Batches that were read from disk are waiting until more may be applied. */
  #resume: (() => void) | undefined;
  #lastApplied: { index: LogIndex; at: LogTime };
  /** Raised when a snapshot's state takes over: what was read of the log before means nothing then. */
  #epoch = 0;

  constructor(options: ApplierOptions<Result>) {
    this.#options = options;
    this.#lastApplied = { index: options.core.applied, at: logTime(0) };
  }

  /** The last entry that the machine has applied, and its time. The machine never sees configuration entries. */
  get lastApplied(): { readonly index: LogIndex; readonly at: LogTime } {
    return this.#lastApplied;
  }

  /** More may be committed, or may be applied again. Applies at once what fits the budget. */
  poke(): void {
    if (this.#stopped) return;
    if (this.#resume !== undefined) {
      if (!this.#isHeld()) this.#goOn();
    } else if (!this.#busy) this.#run();
  }

  /** The machine has taken over a snapshot's state, which includes everything through `index`. */
  replaced(index: LogIndex, at: LogTime): void {
    this.#lastApplied = { index, at };
    this.#resume = undefined;
    this.#busy = false;
    this.#epoch += 1;
  }

  stop(): void {
    this.#stopped = true;
  }

  #run(): void {
    this.#busy = false;
    const { core, timers, onApplied } = this.#options;
    if (this.#stopped || this.#isHeld() || core.applied >= core.committed) return;
    const batches = core.entriesFrom(logIndex(core.applied + 1), FETCH_BYTES);
    if (batches === undefined) {
      void this.#readAndApply();
      return;
    }
    this.#apply(batches);
    onApplied();
    if (core.applied < core.committed) {
      this.#busy = true;
      timers.afterIo(() => this.#run());
    }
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
    // A snapshot takes the place of what was to be read, whatever came of it.
    if (epoch !== this.#epoch) return;
    if (core.installing !== undefined) this.#busy = false;
    else if (failure === undefined) {
      this.#applyInTurns(batches.flatMap((batch) => this.#notTruncated(batch)));
    } else fail(failure);
  }

  /**
   * The disk may still show entries whose truncation is being written; those that replace them are in memory. An entry
   * of the same index and term is the same, and so are all before it (log matching, §5.3). Only committed entries are
   * kept from one turn to the next: others may be truncated meanwhile.
   */
  #notTruncated(batch: EntryBatch): EntryBatch[] {
    const { core } = this.#options;
    let last = logIndex(Math.min(batch.last, core.committed));
    while (last >= batch.first && core.termAt(last) !== batch.termAt(last)) {
      last = logIndex(last - 1);
    }
    return last < batch.first ? [] : [batch.slice(batch.first, last)];
  }

  #isHeld(): boolean {
    return this.#options.core.installing !== undefined || this.#options.isHeld();
  }

  #goOn(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }

  #applyInTurns(batches: readonly EntryBatch[], epoch = this.#epoch): void {
    if (this.#stopped || epoch !== this.#epoch) return;
    if (this.#isHeld()) {
      this.#resume = () => this.#applyInTurns(batches, epoch);
      return;
    }
    const rest = this.#apply(batches);
    this.#options.onApplied();
    if (rest.length === 0) this.#run();
    else this.#options.timers.afterIo(() => this.#applyInTurns(rest, epoch));
  }

  /**
   * Applies committed entries until the budget is used up; returns the batches that are not done. What was applied of the
   * first of them is passed over: cutting it off would copy the rest each time.
   */
  #apply(batches: readonly EntryBatch[]): readonly EntryBatch[] {
    const { core, clock } = this.#options;
    const deadline = clock.monotonicMs() + BUDGET_MS;
    let count = 0;
    for (const [position, batch] of batches.entries()) {
      const from = logIndex(Math.max(batch.first, core.applied + 1));
      const through = logIndex(Math.min(batch.last, core.committed));
      for (let index = from; index <= through; index = logIndex(index + 1)) {
        this.#applyOne(batch.entry(index));
        count += 1;
        // Time is checked as well: one entry may hold a thousand messages.
        if (count < ENTRIES_MAX && clock.monotonicMs() < deadline) continue;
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
      case EntryType.command:
        onResult(entry, machine.apply(payload, at, index));
        this.#lastApplied = { index, at };
        return;
      case EntryType.noOp: {
        const said = decodeNoOp(payload);
        if (typeof said === 'number') machine.termStart(at, said, index);
        else if (machine.clocksSet === undefined) machine.termStart(at, 0, index);
        else machine.clocksSet(at, said, index);
        this.#lastApplied = { index, at };
        return;
      }
      case EntryType.configuration:
        // In force since it was appended; the machine has no part in it.
        return;
      default:
        entry.type satisfies never;
    }
  }
}
