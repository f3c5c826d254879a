// Decides which deliveries fit in memory. The leader asks only when it has messages to hand out, so
// an idle request uses no room. See `docs/decisions/0052-memory-budget.md#large-bodies`.
import type { QueueView } from '@rrmq/queue';
import { RECEIVE_BYTES_MAX } from '@rrmq/queue/internal';
import { ByteTotals } from './byte-totals.ts';
import { LARGE_BYTES_MIN } from './large-transfers.ts';
import type { SendBudget } from './send-budget.ts';

/** The shares of the send budget up to which deliveries start. The rest is for those in progress. */
const SHARES = { anyTopic: 1 / 2, idleTopic: 3 / 4, smallJobs: 7 / 8 } as const;

const NOTHING_READY = { count: 0, bytes: 0 } as const;

type Queue = Pick<QueueView, 'available' | 'measureReady'> &
  Partial<Pick<QueueView, 'findTurnOwner'>>;

export class DeliveryRoom {
  readonly #queue: Queue;
  readonly #unsent: SendBudget;
  readonly #reservedBytesMax: number;
  /** The large deliveries that have been proposed, but have no response yet. */
  readonly #reserved = new ByteTotals();

  constructor(queue: Queue, unsent: SendBudget, reservedBytesMax: number) {
    this.#queue = queue;
    this.#unsent = unsent;
    this.#reservedBytesMax = reservedBytesMax;
  }

  get isScarce(): boolean {
    return this.#reserved.total >= this.#reservedBytesMax || this.#usedShare >= SHARES.anyTopic;
  }

  get #usedShare(): number {
    return (this.#unsent.bytes + this.#reserved.total) / this.#unsent.bytesMax;
  }

  /** Returns how many of `max` messages may be leased now. */
  fit(topic: string, max: number): number {
    if (!this.isScarce) return max;
    const ready = this.#queue.measureReady?.(topic) ?? NOTHING_READY;
    if (ready.bytes < LARGE_BYTES_MIN) return max;
    const hasSlowClients = this.#unsent.deliveries.get(topic) >= LARGE_BYTES_MIN;
    // A small average can hide large jobs, but the topic's unread responses show them.
    if (hasSlowClients && this.#usedShare >= SHARES.smallJobs) return 0;
    if (this.estimate(topic, max) < LARGE_BYTES_MIN) return max;
    if (this.#reserved.get(topic) > 0) return 0;
    const hasSpareRoom =
      this.#reserved.total < 2 * this.#reservedBytesMax && this.#usedShare < SHARES.idleTopic;
    if (hasSpareRoom && !hasSlowClients) return max;
    return Math.floor(((LARGE_BYTES_MIN - 1) * ready.count) / ready.bytes);
  }

  /** Returns the size of the next delivery, if its messages have the average size of the ready ones. */
  estimate(topic: string, max: number): number {
    const { count, bytes } = this.#queue.measureReady?.(topic) ?? NOTHING_READY;
    if (bytes < LARGE_BYTES_MIN) return bytes;
    const average = bytes / count;
    const countMax = Math.ceil(RECEIVE_BYTES_MAX / average);
    // The last entry can be older than the refill of a rate that lets this topic take its turn.
    const takesTurns = this.#queue.findTurnOwner?.(topic) !== undefined;
    const available = takesTurns ? count : this.#queue.available(topic);
    return Math.round(average * Math.min(max, countMax, available));
  }

  /** Reserves room for the next delivery if it is large, and returns the function that frees it. */
  reserve(topic: string, max: number): (() => void) | undefined {
    return this.reserveBytes(topic, this.estimate(topic, max));
  }

  /** Works like `reserve` for a delivery whose size is known. Freeing it twice is harmless. */
  reserveBytes(topic: string, bytes: number): (() => void) | undefined {
    if (bytes < LARGE_BYTES_MIN) return undefined;
    this.#reserved.add(topic, bytes);
    let isReserved = true;
    return () => {
      if (isReserved) this.#reserved.add(topic, -bytes);
      isReserved = false;
    };
  }
}
