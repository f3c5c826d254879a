import type { Settlement } from '../commands/settlement.ts';
import type { BatchChoice, BatchSearch, QueueView } from '../views/queue-view.ts';
import { DueTimers, type DueTimersOptions } from './due-timers.ts';
import type { ReceiveRequest } from './waiter-queue.ts';

export interface FillingOptions extends DueTimersOptions {
  readonly queue: Pick<QueueView, 'findDueBatch'>;
}

export type BatchTerms = Pick<ReceiveRequest, 'topic' | 'max' | 'fillMs'>;

export const NEXT_BATCH: BatchChoice = { kind: 'next' };

/** Each search skips the keys of a topic's batches in flight, so their number bounds its time. */
const BATCHES_IN_FLIGHT_MAX = 64;

/** Returns whether a settlement may return or publish a message. An earlier search cannot see its priority. */
export const addsMessages = (settlement: Settlement): boolean =>
  settlement.action === 'ack'
    ? (settlement.publish?.length ?? 0) > 0
    : settlement.action === 'release' || settlement.action === 'nack';

/** Finds the batches that are due for requests with `fillMs`, and has a timer for each topic whose batches must still wait. */
export class FillingBatches {
  readonly #options: FillingOptions;
  readonly timers: DueTimers;

  constructor(options: FillingOptions, onDue: (topic: string) => void) {
    this.#options = options;
    this.timers = new DueTimers(options, onDue);
  }

  /** Returns the batch that a request may lease now. If a batch is not due yet, `onDue` reports when to ask again. */
  find(
    { topic, max, fillMs = 0 }: BatchTerms,
    { taken = [], isSettling = false }: Partial<Pick<BatchSearch, 'taken' | 'isSettling'>> = {},
  ): BatchChoice | undefined {
    const { group, queue } = this.#options;
    const now = group.logTime();
    if (now === undefined || taken.length >= BATCHES_IN_FLIGHT_MAX) return undefined;
    const batch = queue.findDueBatch(topic, { max, fillMs, now, taken, isSettling });
    if (batch === undefined || batch.at <= now) return batch?.choice;
    this.timers.set(topic, batch.at, batch.at - now);
    return undefined;
  }
}
