import type { Delivery } from './delivery.ts';
import { type HandlerCall, HandlerContext } from './handler-context.ts';

/** Runs a consumer's `onCompleted` hook, and tracks the calls that a stopping consumer must wait for. */
export class CompletionHooks {
  readonly #hook: (job: Delivery, result: unknown) => unknown;
  readonly #onError: (error: unknown, job: Delivery) => void;
  readonly #context = new HandlerContext();
  readonly #running = new Set<HandlerCall | undefined>();
  readonly #completed = new WeakSet<Delivery>();
  #isAbandoned = false;
  #onIdle: (() => void) | undefined;

  constructor(
    hook: (job: Delivery, result: unknown) => unknown,
    onError: (error: unknown, job: Delivery) => void,
  ) {
    this.#hook = hook;
    this.#onError = onError;
  }

  /** Calls the hook. Never rejects. */
  async run(job: Delivery, result: unknown): Promise<void> {
    // A handler can repeat its ack.
    if (this.#completed.has(job)) return;
    this.#completed.add(job);
    let call: HandlerCall | undefined;
    const handler = (): unknown => {
      call = this.#context.current;
      this.#running.add(call);
      return this.#hook(job, result);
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
