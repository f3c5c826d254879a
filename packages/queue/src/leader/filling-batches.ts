import type { Group, Ports } from '@rrmq/raft';
import type { QueueResult } from '../results/result.ts';
import type { BatchChoice, QueueView } from '../views/queue-view.ts';
import type { ReceiveRequest } from './waiter-queue.ts';

export interface FillingOptions {
  readonly group: Pick<Group<QueueResult>, 'logTime'>;
  readonly queue: Pick<QueueView, 'findDueBatch'>;
  readonly timers: Pick<Ports['timers'], 'after'>;
}

export type BatchTerms = Pick<ReceiveRequest, 'topic' | 'max' | 'fillMs'>;

/** Finds the batches that are due for requests with `fillMs`, and has a timer for each topic whose batches must still wait. */
export class FillingBatches {
  readonly #options: FillingOptions;
  readonly #onDue: (topic: string) => void;
  readonly #timers = new Map<string, { readonly at: number; readonly cancel: () => void }>();

  constructor(options: FillingOptions, onDue: (topic: string) => void) {
    this.#options = options;
    this.#onDue = onDue;
  }

  /** Returns the batch that a request may lease now. If a batch is not due yet, `onDue` reports when to ask again. */
  find({ topic, max, fillMs = 0 }: BatchTerms): BatchChoice | undefined {
    const { group, queue, timers } = this.#options;
    const now = group.logTime();
    if (now === undefined) return undefined;
    const batch = queue.findDueBatch(topic, { max, fillMs, now });
    if (batch === undefined || batch.at <= now) return batch?.choice;
    const timer = this.#timers.get(topic);
    if (timer !== undefined && timer.at <= batch.at) return undefined;
    timer?.cancel();
    const cancel = timers.after(batch.at - now, () => this.#fire(topic));
    this.#timers.set(topic, { at: batch.at, cancel });
    return undefined;
  }

  /** Fires the timers that a jump of the clock has passed, and returns the earliest log time of all timers, fired or not. */
  catchUp(): number {
    const now = this.#options.group.logTime() ?? 0;
    let firstAt = Infinity;
    // Firing a timer can set another one.
    for (const [topic, { at }] of Array.from(this.#timers)) {
      firstAt = Math.min(firstAt, at);
      if (at <= now) this.#fire(topic);
    }
    return firstAt;
  }

  stop(): void {
    for (const { cancel } of this.#timers.values()) cancel();
    this.#timers.clear();
  }

  #fire(topic: string): void {
    this.#timers.get(topic)?.cancel();
    this.#timers.delete(topic);
    this.#onDue(topic);
  }
}
