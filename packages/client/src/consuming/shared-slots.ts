/**
 * Shares one concurrency limit among consumers. Python has the same rules in `shared_slots.py`.
 *
 * A waiting request cannot reserve a slot, or idle topics would use them all. Without reservations,
 * a busy topic would win every slot. So a free slot is reserved for one consumer, whose request must
 * not wait for jobs. Slots that no consumer wants stay open, and all consumers may wait for jobs for
 * them. A job that then finds the slots taken is released.
 */
import { wholeNumber } from '../common/options.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../platform/timers.ts';

/** Upper limit for `concurrency`. More handlers than this would only slow each other down. */
export const CONCURRENCY_MAX = 10_000;

/** A consumer that has emptied its topic gets no turn for this long, because each takes a round trip. */
const REST_MS = 500;

/** A turn ends after this long, so that a stalled request does not keep slots from other consumers. */
const TURN_MS_MAX = 1000;

/** What the shared slots need to know about a consumer. */
export interface Member {
  /** Returns the number of slots that its runs have. */
  countTaken(): number;
  /** Returns the number of further runs that its own concurrency allows. */
  countAllowed(): number;
  /** Returns the number of runs that only lack a slot. */
  countReady(): number;
  /** Returns whether it could request jobs now, and has no request in flight. */
  canRequest(): boolean;
  /** Makes it look for work, in a later turn of the event loop. */
  wake(): void;
}

interface Pool {
  readonly limit: number;
  /** The share whose last turn is the longest ago comes first. */
  readonly shares: Set<Share>;
}

/**
 * One concurrency limit for several consumers in a process. Pass it to each of them as the option
 * `slots`. Their topics take turns, and a batch counts as one slot.
 */
export class SharedSlots {
  /** The maximum number of handler calls that run at once. */
  readonly limit: number;
  readonly #shares = new Set<Share>();

  /** @throws {RangeError} unless `limit` is an integer from 1 to 10,000. */
  constructor(limit: number) {
    this.limit = wholeNumber('The number of shared slots', limit, CONCURRENCY_MAX);
  }

  /** Adds a consumer. Only the SDK calls this method. */
  join(member: Member): Share {
    return new Share({ limit: this.limit, shares: this.#shares }, member);
  }
}

/** One consumer's part in the shared slots. */
export class Share {
  readonly #pool: Pool;
  readonly #member: Member;
  #reserved = 0;
  #restsUntilMs = 0;
  #turnTimer: Timer | undefined;

  constructor(pool: Pool, member: Member) {
    this.#pool = pool;
    this.#member = member;
    pool.shares.add(this);
  }

  /** The number of shared slots that the consumer may take now. */
  get available(): number {
    return this.#reserved + this.#countOpen();
  }

  /** Whether slots are reserved for the consumer, so that its request must not wait for jobs. */
  get hasTurn(): boolean {
    return this.#reserved > 0;
  }

  noteTaken(): void {
    this.#setReserved(Math.max(0, this.#reserved - 1));
  }

  noteFreed(): void {
    // The end of a job can make the next one of its key available.
    this.#restsUntilMs = 0;
    this.#passOn();
  }

  /** Returns the reserved slots for which the consumer has no job. */
  endTurn(isTopicEmpty: boolean): void {
    if (isTopicEmpty) this.#restsUntilMs = performance.now() + REST_MS;
    this.#keepReserved(this.#member.countReady());
  }

  leave(): void {
    this.#setReserved(0);
    this.#pool.shares.delete(this);
    this.#passOn();
  }

  /** Reserves each open slot for the consumer that has the fewest, among those that want one. */
  assign(): void {
    const { shares } = this.#pool;
    const nowMs = performance.now();
    for (let open = this.#countOpen(); open > 0; open--) {
      let next: Share | undefined;
      for (const share of shares)
        if (share.#wantsSlot(nowMs) && (next === undefined || share.#held < next.#held))
          next = share;
      if (next === undefined) return;
      shares.delete(next);
      shares.add(next);
      next.#setReserved(next.#reserved + 1);
      next.#member.wake();
    }
  }

  get #held(): number {
    return this.#member.countTaken() + this.#reserved;
  }

  #countOpen(): number {
    let open = this.#pool.limit;
    for (const share of this.#pool.shares) open -= share.#held;
    return open;
  }

  #wantsSlot(nowMs: number): boolean {
    const member = this.#member;
    if (this.#reserved >= member.countAllowed()) return false;
    return (
      this.#reserved < member.countReady() || (nowMs >= this.#restsUntilMs && member.canRequest())
    );
  }

  #keepReserved(count: number): void {
    if (this.#reserved <= count) return;
    this.#setReserved(count);
    this.#passOn();
  }

  #passOn(): void {
    this.assign();
    if (this.#countOpen() > 0) for (const share of this.#pool.shares) share.#member.wake();
  }

  #setReserved(count: number): void {
    this.#reserved = count;
    if (count > 0) {
      this.#turnTimer ??= setTimeout(() => this.#keepReserved(0), TURN_MS_MAX).unref();
      return;
    }
    clearTimeout(this.#turnTimer);
    this.#turnTimer = undefined;
  }
}
