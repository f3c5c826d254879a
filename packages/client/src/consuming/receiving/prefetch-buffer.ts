import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { Fifo } from '../../common/fifo.ts';
import { performance } from '../../platform/timers.ts';
import type { Clock } from '../clock.ts';
import { type Batch, type JobRecord, isBatch, isLeased } from '../jobs/job-record.ts';
import type { LeaseExtender } from '../leases/lease-extender.ts';
import { WAITING_MS_MAX } from './prefetch-size.ts';

/**
 * How long a buffered message may start after the cluster last confirmed its lease. Handlers that keep up with the
 * network empty the buffer sooner, so they never wait for a confirmation.
 */
const FRESH_MS_MIN = 100;

/** A confirmation stays valid for this many round trips, so that a distant consumer spends little time waiting. */
const FRESH_ROUND_TRIPS = 10;

interface PrefetchBufferOptions {
  readonly extender: LeaseExtender;
  readonly clock: Clock;
  /** Returns the number of messages that the consumer can start immediately. */
  readonly freeSlots: () => number;
  readonly release: (records: readonly JobRecord[]) => void;
  readonly releaseExpired: (record: JobRecord) => void;
  /** Called when a confirmation has completed, so that messages can be taken again. */
  readonly onConfirmed: () => void;
}

/**
 * Holds received messages until a handler is free. A message can be canceled or paused, expire or lose its lease while it waits,
 * so the buffer checks each message before returning it.
 */
export class PrefetchBuffer<Body> {
  readonly #options: PrefetchBufferOptions;
  readonly #waiting = new Fifo<JobRecord<Body>>();
  /** The time at which each of those messages arrived. */
  readonly #arrivals = new Fifo<number>();
  #freshMs = FRESH_MS_MIN;
  #isConfirming = false;
  /** Number of messages that have left the front of the buffer since the last confirmation. */
  #shifted = 0;
  /** A reading of the leader's wall clock. TTLs are checked with it, because the local one may be wrong. */
  #leaderTime = { wallMs: Number.NaN, atMs: 0 };
  /** The approximate size of the messages. */
  bytes = 0;

  constructor(options: PrefetchBufferOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#waiting.size;
  }

  get records(): Iterable<JobRecord<Body>> {
    return this.#waiting;
  }

  get isConfirming(): boolean {
    return this.#isConfirming;
  }

  /** The time at which the oldest message arrived, or `undefined` if the buffer is empty. */
  get oldestMs(): number | undefined {
    return this.#arrivals.first();
  }

  /** Notes that the leader's wall clock showed `wallMs` at the local time `atMs`. */
  noteLeaderTime(wallMs: number, atMs: number): void {
    this.#leaderTime = { wallMs, atMs };
  }

  push(record: JobRecord<Body>, nowMs: number): void {
    this.#waiting.push(record);
    this.#arrivals.push(nowMs);
    this.bytes += record.bytes;
  }

  /** Returns the next message that may start. Returns `undefined` if the buffer is empty or awaits a confirmation. */
  takeOne(nowMs: number): Batch<Body> | undefined {
    while (!this.#isConfirming) {
      const record = this.#waiting.first();
      if (record === undefined) return undefined;
      if (this.#isStale(record, nowMs)) {
        void this.#confirm();
        return undefined;
      }
      this.#shift(record);
      if (!this.#hasEnded(record, nowMs)) return [record.leaveBuffer()];
      this.#discard(record);
    }
    return undefined;
  }

  /**
   * Returns the first `count` messages, none of which may have ended. Returns `undefined` if their
   * leases must be confirmed first.
   */
  takeMany(count: number, nowMs: number, mustConfirm: boolean): Batch<Body> | undefined {
    const records = this.#listFirst(count);
    if (mustConfirm || records.some((record) => this.#isStale(record, nowMs))) {
      void this.#confirm();
      return undefined;
    }
    for (const record of records) this.#shift(record);
    const batch = records.map((record) => record.leaveBuffer());
    return isBatch(batch) ? batch : undefined;
  }

  /** Removes and returns the first `count` messages, which the caller must release. */
  removeFirst(count: number): JobRecord<Body>[] {
    const records = count === 0 ? [] : this.#listFirst(count);
    for (const record of records) this.#shift(record);
    return records;
  }

  /** Returns the time until a message expires, or `Infinity` if it has no TTL. */
  countTtlMs({ expiresAt }: JobRecord, nowMs: number): number {
    if (expiresAt === undefined) return Infinity;
    const { wallMs, atMs } = this.#leaderTime;
    const passedMs = nowMs - atMs + this.#options.clock.countSkippedMs(atMs);
    return Date.parse(expiresAt) - wallMs - passedMs;
  }

  /** Removes the messages that have ended, wherever they are. */
  removeEnded(nowMs: number): void {
    for (const ended of this.#remove((record) => this.#hasEnded(record, nowMs)))
      this.#discard(ended);
  }

  /** Releases the last `count` messages, or all of them. */
  releaseLast(count = this.size): void {
    this.#arrivals.cut(count);
    const records = this.#waiting.cut(count);
    for (const record of records) this.bytes -= record.bytes;
    this.#options.release(records);
  }

  /** Removes and returns the messages that match, and keeps the order of the others. */
  #remove(matches: (record: JobRecord) => boolean): JobRecord[] {
    const arrivals = this.#arrivals.cut(this.size);
    const records = this.#waiting.cut(this.size);
    const removed: JobRecord[] = [];
    this.bytes = 0;
    for (const [index, record] of records.entries()) {
      if (matches(record)) removed.push(record);
      else this.push(record, arrivals[index] ?? 0);
    }
    return removed;
  }

  /**
   * Releases the `unconfirmed` ones of the `asked` messages, with those that must not overtake them.
   * If any was confirmed, the other keys may go on. A release would cost them their turn under a rate.
   */
  #releaseUnconfirmed(asked: readonly JobRecord[], unconfirmed: readonly JobRecord[]): void {
    if (asked.filter(isLeased).length <= unconfirmed.length) return this.releaseLast();
    const keys = new Set(unconfirmed.map(({ job }) => job.key));
    return this.#options.release(this.#remove(({ job }) => keys.has(job.key)));
  }

  #hasEnded(record: JobRecord, nowMs: number): boolean {
    return !isLeased(record) || this.countTtlMs(record, nowMs) <= 0;
  }

  #isStale({ lease }: JobRecord, nowMs: number): boolean {
    return lease !== undefined && nowMs - lease.confirmedMs > this.#freshMs;
  }

  #listFirst(count: number): JobRecord<Body>[] {
    const first: JobRecord<Body>[] = [];
    for (const record of this.#waiting) if (first.push(record) === count) break;
    return first;
  }

  #shift(first: JobRecord): void {
    this.#waiting.shift();
    this.#arrivals.shift();
    this.#shifted++;
    this.bytes -= first.bytes;
  }

  #discard(ended: JobRecord): void {
    // The cluster applies the topic's `onExpiry` setting to the released message.
    if (ended.lease !== undefined) this.#options.releaseExpired(ended);
  }

  /** Asks the cluster whether the messages that are likely to start soon are still leased and not paused. */
  async #confirm(): Promise<void> {
    const { extender, freeSlots, onConfirmed } = this.#options;
    const count = Math.min(Math.max(1, freeSlots(), 2 * this.#shifted), MESSAGES_PER_CALL_MAX);
    const next = this.#listFirst(count);
    this.#shifted = 0;
    this.#isConfirming = true;
    const sentMs = performance.now();
    const unconfirmed = await extender.confirm(next);
    if (unconfirmed.length > 0) this.#releaseUnconfirmed(next, unconfirmed);
    const wantedMs = (performance.now() - sentMs) * FRESH_ROUND_TRIPS;
    this.#freshMs = Math.min(Math.max(wantedMs, FRESH_MS_MIN), WAITING_MS_MAX);
    this.#isConfirming = false;
    onConfirmed();
  }
}
