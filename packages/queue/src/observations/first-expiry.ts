import { type DueItems, DueKind } from '../state/timers.ts';

/** Number of timers that one search reads. This many take about a millisecond. */
const SEARCH_READS_MAX = 1000;

/**
 * Tracks a lower bound for the next time at which a message of one topic expires. All topics share one list of timers,
 * which is too long to search for each batch. The bound is not replicated, so no rule may read it.
 */
export class FirstExpiry {
  #notBefore = 0;

  note(expiresAt: number): void {
    this.#notBefore = Math.min(this.#notBefore, expiresAt);
  }

  /** Returns the bound. If it is not later than `soonAt`, a search first tries to raise it. */
  find(due: DueItems, slot: number, soonAt: number): number {
    if (this.#notBefore > soonAt) return this.#notBefore;
    const items = due.listFrom(this.#notBefore, SEARCH_READS_MAX);
    const own = items.find((item) => item.slot === slot && item.kind === DueKind.expiry);
    this.#notBefore = (own ?? items[SEARCH_READS_MAX - 1])?.at ?? Infinity;
    return this.#notBefore;
  }
}
