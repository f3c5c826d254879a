import type { LogIndex } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';

/** An idle leader forgets its last measurement after this time, because the disks may have recovered. */
const REMEMBER_MS = 60_000;

/** Measures how long a leader's entries take to commit, by timing one entry at a time. */
export class CommitTimer {
  #timed: { readonly index: LogIndex; readonly sinceMs: number } | undefined;
  #lastMs = 0;
  #endedAtMs = 0;
  #nowMs = 0;

  /** The time that the last timed entry took, or that the current one has taken so far, whichever is longer. */
  get ms(): number {
    const lastMs = this.#nowMs - this.#endedAtMs < REMEMBER_MS ? this.#lastMs : 0;
    return Math.max(lastMs, this.#nowMs - (this.#timed?.sinceMs ?? this.#nowMs));
  }

  /** Call this on every iteration of the node's main loop. */
  poke({ role, committed, last }: Pick<Raft, 'role' | 'committed' | 'last'>, nowMs: number): void {
    this.#nowMs = nowMs;
    if (role !== 'leader') {
      this.#timed = undefined;
      this.#lastMs = 0;
      return;
    }
    if (this.#timed !== undefined && committed >= this.#timed.index) {
      this.#lastMs = nowMs - this.#timed.sinceMs;
      this.#endedAtMs = nowMs;
      this.#timed = undefined;
    }
    if (committed < last) this.#timed ??= { index: last, sinceMs: nowMs };
  }
}
