import type { Delivery } from './delivery.ts';
import type { Prefetcher } from './prefetcher.ts';

/** Makes the prefetcher of a consumer, which is told when there may be something to take, and of the end. */
export type MakePrefetcher<Body> = (onChange: () => void) => Prefetcher<Body>;

type Next<Body> = IteratorResult<Delivery<Body>, undefined>;

/** A caller that waits for the next message. */
interface Waiter<Body> {
  resolve(next: Next<Body>): void;
  reject(error: unknown): void;
}

/**
 * Messages as they come: `for await (const delivery of consumer)`. Settle each of them; until then its lease is extended.
 * Leaving the loop stops the consumer. The loop never sees an error that waiting cures, such as a change of leader. It
 * throws any other, such as `unknown-topic`.
 */
export class Consumer<Body = unknown> implements AsyncDisposable {
  readonly #prefetcher: Prefetcher<Body>;
  readonly #waiters: Waiter<Body>[] = [];
  #stopped: Promise<void> | undefined;

  constructor(makePrefetcher: MakePrefetcher<Body>) {
    this.#prefetcher = makePrefetcher(() => this.#serve());
  }

  /** Several loops share the messages. */
  [Symbol.asyncIterator](): AsyncIterator<Delivery<Body>, undefined, undefined> {
    return {
      next: () => this.#next(),
      return: async () => {
        await this.stop();
        return { done: true, value: undefined };
      },
    };
  }

  /**
   * Ends the loops, and gives back what they have not seen. Resolves when all is settled that was settled before; a message
   * in hand can still be.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#prefetcher.end();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #next(): Promise<Next<Body>> {
    const delivery = this.#prefetcher.take();
    if (delivery !== undefined) return this.#give(delivery);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      if (this.#prefetcher.isOver) this.#serve();
    });
  }

  #give(delivery: Delivery<Body>): Promise<Next<Body>> {
    const begun = this.#prefetcher.begin(delivery);
    return begun === undefined
      ? Promise.resolve({ done: false, value: delivery })
      : this.#giveOnce(begun, delivery);
  }

  async #giveOnce(begun: Promise<boolean>, delivery: Delivery<Body>): Promise<Next<Body>> {
    if (!(await begun)) return this.#next();
    if (!this.#prefetcher.isOver) return { done: false, value: delivery };
    this.#prefetcher.conclude({ kind: 'release', item: delivery.token }, delivery);
    return this.#next();
  }

  async #pass(waiter: Waiter<Body>, delivery: Delivery<Body>): Promise<void> {
    try {
      waiter.resolve(await this.#give(delivery));
    } catch (error) {
      waiter.reject(error);
    }
  }

  #serve(): void {
    while (this.#waiters.length > 0) {
      const delivery = this.#prefetcher.take();
      if (delivery === undefined && !this.#prefetcher.isOver) return;
      const waiter = this.#waiters.shift();
      if (waiter === undefined) return;
      if (delivery !== undefined) void this.#pass(waiter, delivery);
      else if (this.#prefetcher.error === undefined)
        waiter.resolve({ done: true, value: undefined });
      else {
        // A loop that is thrown out does not stop it.
        void this.stop();
        waiter.reject(this.#prefetcher.error);
      }
    }
  }
}
