import { Reject } from '../../handlers/handler-errors.ts';
import type { Delivery } from '../jobs/delivery.ts';
import { type HandlerCall, HandlerContext } from '../jobs/handler-context.ts';
import type { JobRecord } from '../jobs/job-record.ts';
import type { Failure } from '../settling/settler.ts';

type Hook = (job: Delivery, outcome: unknown) => unknown;

export interface HookOptions {
  readonly onCompleted: Hook | undefined;
  readonly onFailed: Hook | undefined;
  onError(this: void, error: unknown, job: Delivery): void;
}

/** Runs a consumer's hooks `onCompleted` and `onFailed`, and tracks the calls that a stopping consumer must wait for. */
export class CompletionHooks {
  /** Calls `onCompleted`. It is `undefined` without that hook, which makes an ack cheaper. */
  readonly onAcked: ((job: Delivery, result: unknown) => void) | undefined;
  readonly #options: HookOptions;
  readonly #context = new HandlerContext();
  readonly #running = new Set<HandlerCall | undefined>();
  readonly #completed = new WeakSet<Delivery>();
  /** What the handlers of failed attempts have thrown. */
  readonly #errors = new WeakMap<JobRecord, unknown>();
  #isAbandoned = false;
  #onIdle: (() => void) | undefined;

  constructor(options: HookOptions) {
    const { onCompleted } = options;
    this.#options = options;
    this.onAcked = onCompleted && ((job, result) => void this.#run(onCompleted, job, result));
  }

  /** Keeps the first error of an attempt until the cluster has recorded the failure. */
  noteError(record: JobRecord, error: unknown): void {
    if (this.#options.onFailed !== undefined && !this.#errors.has(record))
      this.#errors.set(record, error);
  }

  /** Calls `onFailed`. After `job.nack()` or `job.reject()`, the error is made from the reason. */
  reportFailure({ kind, item, record }: Failure): void {
    const { onFailed } = this.#options;
    if (onFailed === undefined || record === undefined) return;
    const { reason = `The handler called ${kind}().` } = item;
    const error = this.#errors.has(record)
      ? this.#errors.get(record)
      : new (kind === 'reject' ? Reject : Error)(reason);
    void this.#run(onFailed, record.job, error);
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

  /** Calls a hook with the result or the error of an attempt. Never rejects. */
  async #run(hook: Hook, job: Delivery, outcome: unknown): Promise<void> {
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
      this.#options.onError(error, job);
    }
    this.#forget(call);
  }

  #forget(call: HandlerCall | undefined): void {
    this.#running.delete(call);
    if (this.#running.size === 0) this.#onIdle?.();
  }
}
