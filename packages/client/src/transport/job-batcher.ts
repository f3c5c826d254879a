import { JOBS_PER_BATCH_MAX } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import { performance, setImmediate } from '../platform/timers.ts';

/** How long to send no batches after one was refused, as by a proxy that does not route the batch endpoints. */
export const REFUSED_MS = 60_000;

/** Sends one request and returns a value for each item. An item without a value needs a request of its own. */
type SendBatch<Value> = (topic: string, items: string[]) => Promise<readonly (Value | undefined)[]>;

interface Pending<Value> {
  readonly item: string;
  readonly resolve: (value: Value | undefined) => void;
  readonly reject: (error: unknown) => void;
}

/** Combines the requests that the jobs of a topic make in one event loop iteration. */
export class JobBatcher<Value> {
  readonly #sendBatch: SendBatch<Value>;
  readonly #byTopic = new Map<string, Pending<Value>[]>();
  #refusedUntilMs = 0;

  constructor(sendBatch: SendBatch<Value>) {
    this.#sendBatch = sendBatch;
  }

  /** Resolves to `undefined` if the caller must send a request of its own, which then reports any permanent error. */
  add(topic: string, item: string): Promise<Value | undefined> {
    if (performance.now() < this.#refusedUntilMs) return Promise.resolve(undefined);
    if (this.#byTopic.size === 0) setImmediate(() => this.#flush());
    const pending = this.#byTopic.get(topic) ?? [];
    this.#byTopic.set(topic, pending);
    return new Promise((resolve, reject) => void pending.push({ item, resolve, reject }));
  }

  #flush(): void {
    for (const [topic, pending] of this.#byTopic) {
      for (let from = 0; from < pending.length; from += JOBS_PER_BATCH_MAX)
        void this.#send(topic, pending.slice(from, from + JOBS_PER_BATCH_MAX));
    }
    this.#byTopic.clear();
  }

  async #send(topic: string, batch: readonly Pending<Value>[]): Promise<void> {
    let values: readonly (Value | undefined)[] = [];
    try {
      values = await this.#sendBatch(
        topic,
        batch.map(({ item }) => item),
      );
    } catch (error) {
      if (error instanceof RrmqError && error.retryable)
        return batch.forEach(({ reject }) => reject(error));
      this.#refusedUntilMs = performance.now() + REFUSED_MS;
    }
    return batch.forEach(({ resolve }, at) => resolve(values[at]));
  }
}
