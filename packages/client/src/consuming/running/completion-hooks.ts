import type { Delivery } from '../jobs/delivery.ts';
import { type HandlerCall, HandlerContext } from '../jobs/handler-context.ts';

export type Hook = (job: Delivery, outcome: unknown) => unknown;

/** Runs a consumer's hooks `onCompleted` and `onFailed`, and tracks the calls that a stopping consumer must wait for. */
export class CompletionHooks {
  readonly #onError: (error: unknown, job: Delivery) => void;
  readonly #context = new HandlerContext();
  readonly #running = new Set<HandlerCall | undefined>();
  readonly #completed = new WeakSet<Delivery>();
  #isAbandoned = false;
  #onIdle: (() => void) | undefined;

  constructor(onError: (error: unknown, job: Delivery) => void) {
    this.#onError = onError;
  }

  /** Calls a hook with the result or the error of an attempt. Never rejects. */
  async run(hook: Hook, job: Delivery, outcome: unknown): Promise<void> {
    // A handler can repeat its settlement.
    if (this.#completed.has(job)) return;
    this.#completed.add(job);
    let call: HandlerCall | undefined;
    const handler = (): unknown => {
      call = this.#context.current;
      this.#running.add(call);
      return hook(job, outcome);
    };
    try {
      await this.#context.run({ handler }, undefined);
    } catch (error) {
      this.#onError(error, job);
    }
    this.#forget(call);
  }

  /** Stops waiting for the calling hook, if any, because that hook is about to wait for the consumer. */
  excuseCaller(): void {
    this.#forget(this.#context.current);
  }

  /** Stops waiting for all hooks. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#onIdle?.();
  }

  /** Resolves when the running hooks have finished. */
  async end(): Promise<void> {
    if (this.#running.size > 0 && !this.#isAbandoned)
      await new Promise<void>((resolve) => (this.#onIdle = resolve));
    this.#context.end();
  }

  #forget(call: HandlerCall | undefined): void {
    this.#running.delete(call);
    if (this.#running.size === 0) this.#onIdle?.();
  }
}
