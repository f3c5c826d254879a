import type { CallOptions } from '../common/options.ts';
import type { PendingCalls } from '../transport/pending-calls.ts';

const ignore = (): void => undefined;

/** Keeps the publishes to each topic in call order while asynchronous validators finish in any order. */
export class ValidationQueue {
  readonly #pending: PendingCalls;
  /** For each topic with waiting publishes, a promise that resolves once the last of them has started or failed. */
  readonly #tails = new Map<string, Promise<void>>();

  constructor(pending: PendingCalls) {
    this.#pending = pending;
  }

  /**
   * Calls `publish` after `validation` has resolved and all earlier publishes to the topic have started. If there is
   * nothing to wait for, the call is synchronous. The call's timeout and signal also apply to the validation.
   */
  async after<Result>(
    topic: string,
    validation: Promise<unknown> | undefined,
    { signal, timeoutMs }: CallOptions,
    publish: () => Promise<Result>,
  ): Promise<Result> {
    const earlier = this.#tails.get(topic);
    if (validation === undefined && earlier === undefined) return publish();
    // If the client refuses the call, nothing else observes the validation.
    validation?.catch(ignore);
    const valid = this.#pending.run({ signal, timeoutMs }, (scope) =>
      scope.race(Promise.resolve(validation)),
    );
    const started = Promise.allSettled([earlier, valid])
      .then(() => valid)
      .then(() => ({ result: publish() }));
    const tail = started.then(ignore, ignore).finally(() => {
      if (this.#tails.get(topic) === tail) this.#tails.delete(topic);
    });
    this.#tails.set(topic, tail);
    return (await started).result;
  }

  get isEmpty(): boolean {
    return this.#tails.size === 0;
  }

  /** Resolves when every waiting publish has started or failed. */
  async drain(): Promise<void> {
    await Promise.all(this.#tails.values());
  }
}
