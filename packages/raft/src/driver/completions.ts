// Reports the outcome of each proposal to its caller.
import { assert } from '../core/assert.ts';
import type { Entry } from '../core/entries.ts';
import { type LogIndex, type Term, logIndex } from '../core/numbers.ts';
import type { FinalOutcome, Outcome } from './group.ts';

export type Done<Result> = (outcome: Outcome<Result>) => void;

type AppliedEntry = Pick<Entry, 'index' | 'term' | 'at'>;

interface Appended<Result> {
  readonly first: LogIndex;
  readonly term: Term;
  readonly dones: readonly Done<Result>[];
}

/** A caller waiting for the final outcome of an entry that was uncommitted when this node lost leadership. */
interface InDoubt<Result> {
  readonly index: LogIndex;
  readonly term: Term;
  readonly notify: (outcome: FinalOutcome<Result>) => void;
}

/**
 * The callbacks of pending proposals, in log order. Storing them per batch avoids allocating a promise or object per
 * entry. The limits on uncommitted and unapplied bytes also limit the number of callbacks.
 */
export class Completions<Result> {
  #batches: Appended<Result>[] = [];
  #head = 0;
  /** Index of the last applied command. */
  #completed = logIndex(0);
  #waiting = 0;
  #inDoubt: InDoubt<Result>[] = [];
  #isStopped = false;

  /** Number of pending proposals. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Whether any caller can still receive a result. */
  get hasCallers(): boolean {
    return this.#waiting > 0 || this.#inDoubt.length > 0;
  }

  /** Returns whether a caller can still receive the result of the next command to apply. */
  awaits({ index, term }: Pick<Entry, 'index' | 'term'>): boolean {
    if (index >= (this.#batches[this.#head]?.first ?? Infinity)) return true;
    return this.#inDoubt.some((each) => each.index === index && each.term === term);
  }

  /** Registers one callback per entry for a batch that was appended at index `first` in `term`. */
  add(first: LogIndex, term: Term, dones: readonly Done<Result>[]): void {
    const newest = this.#batches.at(-1);
    const end = newest === undefined ? 0 : newest.first + newest.dones.length;
    assert(this.#head === this.#batches.length || first >= end, 'batches must be in log order');
    this.#batches.push({ first, term, dones });
    this.#waiting += dones.length;
  }

  /** Completes the proposal for an applied command. Called for every command in order, even if no caller is waiting. */
  committed({ index, term, at }: AppliedEntry, result: Result): void {
    this.#completed = index;
    if (this.#inDoubt.length > 0) this.#settle({ index, term, at }, result);
    const batch = this.#batches[this.#head];
    if (batch === undefined || index < batch.first) return;
    assert(batch.term === term, 'the applied entry must have the term of the proposal');
    const position = index - batch.first;
    const done = batch.dones[position];
    assert(done !== undefined, 'a batch must be completed before the next one');
    if (position === batch.dones.length - 1) this.#advance();
    this.#waiting -= 1;
    done({ kind: 'committed', index, at, result });
  }

  /** Reports proposals after `committed` as `unknown`. Called when this node loses leadership. */
  unknownAfter(committed: LogIndex): void {
    const lost: (() => void)[] = [];
    const kept: Appended<Result>[] = [];
    for (const { first, term, dones } of this.#batches.slice(this.#head)) {
      const completed = Math.max(0, this.#completed - first + 1);
      const certain = Math.max(completed, Math.min(dones.length, committed - first + 1));
      if (certain > completed) {
        kept.push({
          first: logIndex(first + completed),
          term,
          dones: dones.slice(completed, certain),
        });
      }
      for (const [position, done] of dones.entries()) {
        if (position >= certain)
          lost.push(() => this.#reportUnknown(logIndex(first + position), term, done));
      }
    }
    this.#batches = kept;
    this.#head = 0;
    this.#waiting -= lost.length;
    for (const lose of lost) lose();
  }

  /**
   * Reports proposals up to `index` as `unknown`, because a snapshot has replaced their entries and the results are not
   * available.
   */
  skipThrough(index: LogIndex): void {
    const skipped: Done<Result>[] = [];
    const kept: Appended<Result>[] = [];
    for (const { first, term, dones } of this.#batches.slice(this.#head)) {
      const completed = Math.max(0, this.#completed - first + 1);
      const skipEnd = Math.max(completed, Math.min(dones.length, index - first + 1));
      skipped.push(...dones.slice(completed, skipEnd));
      if (skipEnd < dones.length) {
        kept.push({ first: logIndex(first + skipEnd), term, dones: dones.slice(skipEnd) });
      }
    }
    this.#batches = kept;
    this.#head = 0;
    this.#completed = index;
    this.#inDoubt = this.#inDoubt.filter((each) => each.index > index);
    this.#waiting -= skipped.length;
    for (const done of skipped) done({ kind: 'unknown' });
  }

  /** Reports all pending proposals as `unknown`. Called when the node stops. */
  unknownAll(): void {
    this.#isStopped = true;
    this.unknownAfter(logIndex(0));
  }

  #reportUnknown(index: LogIndex, term: Term, done: Done<Result>): void {
    if (this.#isStopped) return done({ kind: 'unknown' });
    const later = (notify: InDoubt<Result>['notify']) =>
      void this.#inDoubt.push({ index, term, notify });
    return done({ kind: 'unknown', later });
  }

  /**
   * Reports the final outcome of `unknown` proposals when an entry is applied. A proposal with the entry's index and
   * term was committed. Any other proposal at or before that index was overwritten.
   */
  #settle({ index, term, at }: AppliedEntry, result: Result): void {
    const settled = this.#inDoubt.filter((each) => each.index <= index);
    this.#inDoubt = this.#inDoubt.filter((each) => each.index > index);
    for (const { notify, ...proposal } of settled) {
      const isSameEntry = proposal.index === index && proposal.term === term;
      notify(
        isSameEntry
          ? { kind: 'committed', index, at, result }
          : { kind: 'refused', reason: 'not-leader' },
      );
    }
  }

  #advance(): void {
    this.#head += 1;
    if (this.#head * 2 > this.#batches.length) {
      this.#batches = this.#batches.slice(this.#head);
      this.#head = 0;
    }
  }
}
