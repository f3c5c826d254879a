import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { Fifo } from '../../common/fifo.ts';
import { performance } from '../../platform/timers.ts';
import type { JobRecord } from '../jobs/job-record.ts';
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
  /** Returns the number of messages that the consumer can start immediately. */
  readonly freeSlots: () => number;
  readonly release: (records: readonly JobRecord[]) => void;
  readonly releaseExpired: (record: JobRecord) => void;
  /** Called when a confirmation has completed, so that `take` may return a message again. */
  readonly onConfirmed: () => void;
}

/**
 * Holds received messages until a handler is free. A message can be canceled, expire or lose its lease while it waits,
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
  /** The leader's wall clock minus `performance.now()`. TTLs are checked with it, because the local clock may be wrong. */
  clockOffsetMs = Number.NaN;

  constructor(options: PrefetchBufferOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** The time at which the oldest message arrived, or `undefined` if the buffer is empty. */
  get oldestMs(): number | undefined {
    return this.#arrivals.first();
  }

  push(record: JobRecord<Body>, nowMs: number): void {
    this.#waiting.push(record);
    this.#arrivals.push(nowMs);
  }

  /** Returns the next message that may start. Returns `undefined` if the buffer is empty or awaits a confirmation. */
  take(nowMs: number): JobRecord<Body> | undefined {
    while (!this.#isConfirming) {
      const record = this.#waiting.first();
      if (record === undefined) return undefined;
      const { lease } = record;
      if (lease !== undefined && nowMs - lease.confirmedMs > this.#freshMs) {
        void this.#confirm();
        return undefined;
      }
      this.#waiting.shift();
      this.#arrivals.shift();
      this.#shifted++;
      if (lease === undefined) continue;
      const { expiresAt } = record;
      const hasExpired =
        expiresAt !== undefined && Date.parse(expiresAt) <= nowMs + this.clockOffsetMs;
      if (!hasExpired) return record;
      // The cluster applies the topic's `onExpiry` setting to the released message.
      this.#options.releaseExpired(record);
    }
    return undefined;
  }

  /** Releases the last `count` messages. */
  releaseLast(count: number): void {
    this.#arrivals.cut(count);
    this.#options.release(this.#waiting.cut(count));
  }

  /** Asks the cluster whether the messages that are likely to start soon are still leased to this consumer. */
  async #confirm(): Promise<void> {
    const { extender, freeSlots, onConfirmed } = this.#options;
    const count = Math.min(Math.max(1, freeSlots(), 2 * this.#shifted), MESSAGES_PER_CALL_MAX);
    const next: JobRecord<Body>[] = [];
    for (const record of this.#waiting) if (next.push(record) === count) break;
    this.#shifted = 0;
    this.#isConfirming = true;
    const sentMs = performance.now();
    const unconfirmed = await extender.confirm(next);
    // The later messages must not overtake these.
    if (unconfirmed.length > 0) this.releaseLast(this.size);
    const wantedMs = (performance.now() - sentMs) * FRESH_ROUND_TRIPS;
    this.#freshMs = Math.min(Math.max(wantedMs, FRESH_MS_MIN), WAITING_MS_MAX);
    this.#isConfirming = false;
    onConfirmed();
  }
}
