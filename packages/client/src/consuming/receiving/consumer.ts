import { keepProcessAlive } from '../../platform/delay.ts';
import { REAL_CLOCK } from '../clock.ts';
import type { Delivery } from '../jobs/delivery.ts';
import type { Batch } from '../jobs/job-record.ts';
import { Lifecycle } from '../lifecycle.ts';
import type { Prefetcher, PrefetcherHooks } from './prefetcher.ts';

/** Creates a consumer's prefetcher. */
export type MakePrefetcher<Body> = (hooks: PrefetcherHooks) => Prefetcher<Body>;

type Next<Body> = IteratorResult<Delivery<Body>, undefined>;

/** A pending `next()` call. */
interface Waiter<Body> {
  resolve(this: void, next: Next<Body>): void;
  reject(this: void, error: unknown): void;
}

/**
 * Delivers messages to a `for await (const delivery of consumer)` loop. You must settle each delivery with `ack`,
 * `nack`, `release` or `reject`. Until then, the delivery's lease is extended automatically. Exiting the loop stops the
 * consumer.
 *
 * Transient errors, such as those during a failover, are retried. Permanent errors such as `unknown-topic` are thrown
 * from the loop.
 */
export class Consumer<Body = unknown, Result = unknown> implements AsyncDisposable {
  readonly #prefetcher: Prefetcher<Body>;
  readonly #waiters: Waiter<Body>[] = [];
  readonly #lifecycle = new Lifecycle();
  #stopped: Promise<void> | undefined;
  #allowExit: (() => void) | undefined;

  constructor(makePrefetcher: MakePrefetcher<Body>) {
    this.#prefetcher = makePrefetcher({
      lifecycle: this.#lifecycle,
      clock: REAL_CLOCK,
      onChange: () => this.#serve(),
      freeSlots: () => this.#waiters.length,
    });
  }

  /** Returns an iterator. If several loops use the same consumer, each message goes to only one loop. */
  [Symbol.asyncIterator](): AsyncIterator<Delivery<Body, Result>, undefined, undefined> {
    return {
      next: () => this.#next(),
      return: async () => {
        await this.stop();
        return { done: true, value: undefined };
      },
    };
  }

  /**
   * Ends all loops and releases prefetched messages. Resolves when pending settlements have completed. You can still
   * settle deliveries that a loop has already received, but their leases are no longer extended.
   */
  stop(): Promise<void> {
    this.#lifecycle.send('stop');
    this.#allowExit?.();
    this.#stopped ??= this.#prefetcher.end();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #next(): Promise<Next<Body>> {
    // While the loop's body runs, the consumer may have no request in flight.
    if (!this.#lifecycle.isStopping) this.#allowExit ??= keepProcessAlive();
    const records = this.#prefetcher.take();
    if (records !== undefined) return this.#deliver(records);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      if (!this.#prefetcher.isOpen) this.#serve();
    });
  }

  async #deliver(records: Batch<Body>): Promise<Next<Body>> {
    const announced = this.#prefetcher.starter.begin(records);
    const [record] = announced === undefined ? records : await announced;
    return record === undefined ? this.#next() : { done: false, value: record.job };
  }

  #serve(): void {
    while (this.#waiters.length > 0) {
      const records = this.#prefetcher.take();
      if (records === undefined && this.#prefetcher.isOpen) return;
      const waiter = this.#waiters.shift();
      if (waiter === undefined) return;
      if (records !== undefined) this.#deliver(records).then(waiter.resolve, waiter.reject);
      else if (this.#lifecycle.error === undefined)
        waiter.resolve({ done: true, value: undefined });
      else {
        // `for await` does not call `return` when `next` rejects, so stop the consumer here.
        void this.stop();
        waiter.reject(this.#lifecycle.error);
      }
    }
  }
}
