/**
 * Shares one concurrency limit among consumers. Python has the same rules in `shared_slots.py`.
 *
 * A consumer requests jobs only for the slots that are reserved for it, which is its *turn*. It
 * wants slots only while it has reason to expect jobs:
 *
 * - `TopicWatcher` has reported them, or the last response said that more are available.
 * - One of its jobs has ended, and may have held the next one back through a key or a limit.
 * - A rate is about to allow its next job. A rate does not make up for a late delivery, so one such
 *   consumer at a time takes its slot early, if the next slot might be freed too late.
 */
import { invalidCall } from '../common/error.ts';
import { checkOptions } from '../common/option-check.ts';
import { wholeNumber } from '../common/options.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../platform/timers.ts';
import type { ApiCaller } from '../transport/api-caller.ts';
import { TopicWatcher, type Watch } from './topic-watcher.ts';

/** Upper limit for `concurrency`. More handlers than this would only slow each other down. */
export const CONCURRENCY_MAX = 10_000;

/** A turn ends once its response is this late, so that a stalled request does not keep slots from other consumers. */
const TURN_MS_MAX = 1000;

/** The bounds of the pause after several turns in a row without a job. It keeps wrong reports from causing a busy loop. */
const REST_MS_MIN = 10;
const REST_MS_MAX = 500;

/** A slot is taken at most this long before a rate allows a job. */
const EARLY_MS_MAX = 1000;

/** How much longer than announced a request waits for a rate. */
const RATE_MARGIN_MS = 100;

/** How long the first jobs wait for news about the topics before theirs in `order`, whose consumers may start later. */
const STARTUP_MS = 2000;

export interface SharedSlotsOptions {
  /**
   * Names of topics to serve in a fixed order. A topic gets a slot only while the earlier ones have
   * no job for it. Topics that are not listed come last, and take turns.
   */
  readonly order?: readonly string[] | undefined;
}

/** What the shared slots need to know about a consumer. */
export interface Member {
  readonly api: ApiCaller;
  readonly terms: Watch['terms'];
  /** Returns the number of slots that its runs have. */
  countTaken(): number;
  /** Returns the number of further runs that its own concurrency allows. */
  countAllowed(): number;
  /** Returns the number of runs that only lack a slot. */
  countReady(): number;
  /** Returns the number of runs for which its requests are in flight. */
  countRequested(): number;
  /** Returns whether it would request jobs for a free slot. */
  canRequest(): boolean;
  /** Makes it look for work, in a later turn of the event loop. */
  wake(): void;
}

interface Pool {
  readonly limit: number;
  readonly order: readonly string[];
  /** The share whose last turn is the longest ago comes first. */
  readonly shares: Set<Share>;
  /** Clients can have different tokens and clusters, so each has its own watcher. */
  readonly watchers: Map<ApiCaller, TopicWatcher>;
  /** The topics in `order` of which nothing is known yet, during the startup. */
  unheard: readonly string[];
}

/**
 * One concurrency limit for several consumers in a process. Pass it to each of them as the option
 * `slots`. Their topics take turns unless you set `order`, and a batch counts as one slot.
 */
export class SharedSlots {
  /** The maximum number of handler calls that run at once. */
  readonly limit: number;
  readonly #pool: Pool;

  /** @throws {RangeError} unless `limit` is an integer from 1 to 10,000. */
  constructor(limit: number, options: SharedSlotsOptions = {}) {
    this.limit = wholeNumber('The number of shared slots', limit, CONCURRENCY_MAX);
    checkOptions('new SharedSlots()', options, { known: { order: true } });
    const { order = [] } = options;
    const isValid =
      Array.isArray(order) &&
      order.every((name, index) => typeof name === 'string' && order.indexOf(name) === index);
    if (!isValid)
      throw invalidCall('invalid-parameter', 'order must be an array of different topic names.');
    const unheard = Array.from<string>(order);
    this.#pool = { limit, order: unheard, unheard, shares: new Set(), watchers: new Map() };
  }

  /** Adds a consumer. Only the SDK calls this method. */
  join(member: Member): Share {
    const pool = this.#pool;
    if (pool.shares.size === 0 && pool.unheard.length > 0)
      setTimeout(() => {
        pool.unheard = [];
        const [first] = pool.shares;
        first?.assign();
      }, STARTUP_MS).unref();
    return new Share(pool, member);
  }
}

/** One consumer's part in the shared slots. */
export class Share {
  /** Whether the topic has had a key or a limit, so that a running job can hold another back. */
  mayBlock = false;
  readonly #pool: Pool;
  readonly #member: Member;
  readonly #watcher: TopicWatcher;
  readonly #watch: { -readonly [Name in keyof Watch]: Watch[Name] };
  /** The position of the topic in the pool's `order`. */
  readonly #rank: number;
  #reserved = 0;
  /** The number of slots for which the topic is expected to have jobs. */
  #wanted = 0;
  /** When to request the job that a rate holds back. */
  #dueMs = Infinity;
  /** The number of consecutive responses without a job. */
  #misses = 0;
  /** Whether a request has lost its slots. The consumer gets no turn until that request has ended. */
  #isLate = false;
  /** When the taken slots were taken, and for how long the oldest one was when a slot was last freed. */
  readonly #takenMs: number[] = [];
  #runMs = 0;
  #turnTimer: Timer | undefined;
  /** Ends a rest, or the wait for a rate. */
  #waitTimer: Timer | undefined;

  constructor(pool: Pool, member: Member) {
    const { api, terms } = member;
    const rank = pool.order.indexOf(terms.topic);
    this.#pool = pool;
    this.#member = member;
    this.#rank = rank < 0 ? pool.order.length : rank;
    this.#watcher = pool.watchers.get(api) ?? new TopicWatcher(api);
    this.#watch = { terms, isUrgent: true, report: (jobs) => this.#noteReport(jobs) };
    pool.watchers.set(api, this.#watcher);
    pool.shares.add(this);
    this.#watcher.add(this.#watch);
  }

  /** The number of slots for which the consumer may request jobs. */
  get reserved(): number {
    return this.#reserved;
  }

  /** The number of shared slots that the consumer may take now. */
  get available(): number {
    return this.#reserved + this.#countOpen();
  }

  /** Whether the consumer has jobs to request, but waits for the startup or for another one's turn. */
  get isHeldUp(): boolean {
    const { shares, unheard } = this.#pool;
    if (this.#wanted > 0 && unheard.length > 0) return true;
    return this.#wantsSlot() && [...shares].some((share) => share !== this && share.#reserved > 0);
  }

  noteTaken(): void {
    this.#takenMs.push(performance.now());
    this.#setReserved(Math.max(0, this.#reserved - 1));
  }

  noteFreed(): void {
    const nowMs = performance.now();
    this.#runMs = nowMs - (this.#takenMs.shift() ?? nowMs);
    if (this.mayBlock && this.#dueMs === Infinity) this.#wanted++;
    this.assign();
  }

  /** Assigns the open slots, and returns how long the consumer's next request may wait for jobs. */
  prepareRequest(): number {
    this.assign();
    return this.#waitMs;
  }

  /** Learns that a request has ended with this many jobs, and when the topic can deliver another. */
  noteResponse(jobs: number, nextInMs: number | undefined, roundTripMs: number): void {
    this.#isLate = false;
    this.#misses = jobs > 0 || nextInMs === 0 ? 0 : this.#misses + 1;
    // One slot is enough to look for a job among canceled ones.
    const expected = jobs > 0 ? Infinity : 1;
    this.#wanted = nextInMs === 0 ? expected : 0;
    this.#dueMs = Infinity;
    clearTimeout(this.#waitTimer);
    // A response restarts the time limit of the turn.
    const reserved = this.#reserved;
    this.#setReserved(0);
    this.#setReserved(reserved);
    if (nextInMs === 0) return;
    const watch = (): void => this.#watcher.add(this.#watch);
    if (this.#misses > 1) {
      const restMs = Math.min(REST_MS_MIN * 2 ** (this.#misses - 2), REST_MS_MAX);
      this.#waitTimer = setTimeout(watch, restMs).unref();
      return;
    }
    watch();
    if (nextInMs === undefined || nextInMs > EARLY_MS_MAX) return;
    const dueInMs = Math.max(nextInMs - roundTripMs, 0);
    this.#dueMs = performance.now() + dueInMs;
    this.#waitTimer = setTimeout(() => this.#expect(jobs), dueInMs).unref();
  }

  /** Returns the reserved slots for which the consumer has neither a job nor a request. */
  endTurn(): void {
    const member = this.#member;
    this.#keepReserved(member.countReady() + member.countRequested());
  }

  /** Returns the slots of the requests in flight, because no jobs are to be expected from them soon. */
  abandonTurn(): void {
    this.#isLate = true;
    this.#keepReserved(this.#member.countReady());
  }

  leave(): void {
    const { shares, watchers } = this.#pool;
    clearTimeout(this.#waitTimer);
    this.#setReserved(0);
    shares.delete(this);
    this.#watcher.delete(this.#watch);
    if (![...shares].some((share) => share.#watcher === this.#watcher)) {
      watchers.delete(this.#member.api);
      this.#watcher.close();
    }
    this.assign();
  }

  /** Reserves each open slot for the first in `order`, or else for the consumer that has the fewest. */
  assign(): void {
    const { shares } = this.#pool;
    let open = this.#countOpen();
    if (open <= 0) return;
    const wanting = new Set([...shares].filter((share) => share.#wantsSlot()));
    for (; open > 0; open--) {
      let next: Share | undefined;
      for (const share of wanting)
        if (!share.#wantsSlot()) wanting.delete(share);
        else if (next === undefined || share.#precedes(next)) next = share;
      if (next === undefined) return;
      for (const set of [shares, wanting]) if (set.delete(next)) set.add(next);
      next.#setReserved(next.#reserved + 1);
      next.#member.wake();
    }
  }

  get #held(): number {
    return this.#member.countTaken() + this.#reserved;
  }

  get #waitMs(): number {
    if (this.#dueMs === Infinity) return 0;
    return Math.ceil(Math.max(this.#dueMs - performance.now(), 0)) + RATE_MARGIN_MS;
  }

  #countOpen(): number {
    let open = this.#pool.limit;
    for (const share of this.#pool.shares) open -= share.#held;
    return open;
  }

  #precedes(other: Share): boolean {
    return (this.#currentRank - other.#currentRank || this.#held - other.#held) < 0;
  }

  /** A job that the consumer already holds is not passed over, because no other worker can run it. */
  get #currentRank(): number {
    return this.#reserved < this.#member.countReady() ? 0 : this.#rank;
  }

  #wantsSlot(): boolean {
    const member = this.#member;
    const { order, unheard } = this.#pool;
    if (this.#reserved >= member.countAllowed()) return false;
    const spare = this.#reserved - member.countReady();
    if (spare < 0) return true;
    if (!member.canRequest() || (this.#isLate && member.countRequested() > 0)) return false;
    if (unheard[0] !== undefined && order.indexOf(unheard[0]) < this.#rank) return false;
    return spare < this.#wanted || (spare === 0 && this.#needsSlotEarly());
  }

  /** Returns whether a rate allows the next job before another topic is likely to free a slot. */
  #needsSlotEarly(): boolean {
    const { shares, limit } = this.#pool;
    const nowMs = performance.now();
    if (this.#dueMs === Infinity) return false;
    let runMs = 0;
    for (const share of shares) {
      if (share.#reserved > 0 && share.#wanted === 0 && share.#dueMs < Infinity) return false;
      if (share.#wanted > 0) runMs = Math.max(runMs, share.#runMs);
    }
    // Twice the average time between two freed slots covers most of the gaps.
    return this.#dueMs <= nowMs + (2 * runMs) / Math.max(limit, 2);
  }

  #noteReport(jobs: number): void {
    const pool = this.#pool;
    this.#watch.isUrgent = false;
    pool.unheard = pool.unheard.filter((topic) => topic !== this.#watch.terms.topic);
    if (jobs === 0) this.#watcher.add(this.#watch);
    this.#wanted = Math.max(this.#wanted, jobs);
    // The other topics of the same report get their share too.
    this.#member.wake();
  }

  #expect(jobs: number): void {
    this.#wanted = Math.max(this.#wanted, jobs);
    this.assign();
  }

  #keepReserved(count: number): void {
    this.#setReserved(Math.min(this.#reserved, count));
    this.assign();
  }

  #setReserved(count: number): void {
    this.#reserved = count;
    if (count === 0) {
      clearTimeout(this.#turnTimer);
      this.#turnTimer = undefined;
    } else
      this.#turnTimer ??= setTimeout(() => {
        this.#isLate = true;
        this.#keepReserved(0);
      }, this.#waitMs + TURN_MS_MAX).unref();
  }
}
