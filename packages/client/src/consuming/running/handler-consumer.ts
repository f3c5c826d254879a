import { checkOptions } from '../../common/option-check.ts';
import { OPTIONS } from '../../common/option-names.ts';
import { TIMER_MS_MAX, wholeNumber } from '../../common/options.ts';
import type { Reject, RetryLater, Snooze } from '../../handlers/handler-errors.ts';
import type { RawJson } from '../../messages/json-value.ts';
import { keepProcessAlive } from '../../platform/delay.ts';
import { clearTimeout, setTimeout } from '../../platform/timers.ts';
import type { Delivery } from '../jobs/delivery.ts';
import { HandlerContext } from '../jobs/handler-context.ts';
import { Lifecycle } from '../lifecycle.ts';
import type { MakePrefetcher } from '../receiving/consumer.ts';
import { CONCURRENCY_MAX } from '../shared-slots.ts';
import { CompletionHooks, type HookOptions } from './completion-hooks.ts';
import { type DispatchOptions, Dispatcher } from './dispatcher.ts';

export { Reject, RetryLater, Snooze } from '../../handlers/handler-errors.ts';

/**
 * Processes one message, and may be async. The return value becomes the message's result if the topic has retention or
 * the message is a flow step. Returning an error, such as `Snooze`, has the same effect as throwing it. Returning a
 * lazy value, such as a generator or an Observable, fails the attempt.
 */
export type Handler<Body, Result = unknown> = (
  delivery: Delivery<Body, Result>,
) => Returned<Result> | PromiseLike<Returned<Result>>;

type Returned<Result> = Result | RawJson | Reject | RetryLater | Snooze;

/** Work that starts, pauses and stops with a consumer. */
export interface Companion {
  /** Must succeed before the consumer receives a message. */
  prepare(): Promise<void>;
  pause(): Promise<void>;
  resume(): void;
  stop(options?: StopOptions): Promise<void>;
}

/** Returns a valid `concurrency`. With batches, its upper limit applies to their jobs. */
export function parseConcurrency(concurrency: number, maxSize = 1): number {
  const name = maxSize === 1 ? 'concurrency' : `With a maxSize of ${maxSize}, concurrency`;
  return wholeNumber(name, concurrency, Math.floor(CONCURRENCY_MAX / maxSize));
}

interface HandlingOptions<Body> extends DispatchOptions<Body>, HookOptions {
  /** `fail` stops the consumer with a permanent error. */
  readonly createCompanion: ((fail: (error: unknown) => void) => Companion) | undefined;
}

export interface StopOptions {
  /**
   * How long to wait for running handlers, in milliseconds. The consumer then aborts their signals and releases their
   * messages without counting a failure. Default: no limit.
   */
  readonly timeoutMs?: number | undefined;
}

/**
 * Calls a handler for each message. The message is acked when the handler resolves. If the handler throws, the message
 * is retried and eventually becomes a dead letter. The handler can also settle the delivery itself.
 * A consumer from `consumeBatch` calls its handler once for each batch.
 */
export class HandlerConsumer<Body = unknown> implements AsyncDisposable {
  /**
   * Resolves when the consumer has stopped. Rejects on a permanent error such as `unknown-topic`, which terminates the
   * process unless you handle the rejection. Do not await this promise inside a handler.
   */
  readonly done: Promise<void>;
  readonly #lifecycle = new Lifecycle();
  readonly #context = new HandlerContext();
  readonly #hooks: CompletionHooks;
  readonly #companion: Companion | undefined;
  readonly #dispatcher: Dispatcher<Body>;
  readonly #maxSize: number | undefined;
  readonly #stopped: Promise<void>;
  /** Exists from `pause` until `resume`. */
  #pause: { readonly ended: Promise<void>; readonly end: () => void } | undefined;
  // The constructor assigns this method, because webpack cannot remove an unused class that has a computed key.
  declare [Symbol.asyncDispose]: () => Promise<void>;

  constructor(makePrefetcher: MakePrefetcher<Body>, options: HandlingOptions<Body>) {
    this[Symbol.asyncDispose] = () => this.stop();
    const lifecycle = this.#lifecycle;
    const companion = options.createCompanion?.((error) => lifecycle.fail(error));
    this.#companion = companion;
    this.#hooks = new CompletionHooks(options);
    this.#maxSize = options.work.batch?.maxSize;
    this.#stopped = lifecycle.stopping.then(() => this.#shutDown());
    this.done = this.#awaitEnd();
    this.#dispatcher = new Dispatcher(makePrefetcher, options, {
      lifecycle,
      context: this.#context,
      hooks: this.#hooks,
      prepare: companion && (() => companion.prepare()),
    });
    // A paused or busy consumer has no request in flight, and a handler's promise alone lets the process exit.
    void this.#stopped.finally(keepProcessAlive());
    this.#dispatcher.dispatch();
  }

  /** Whether `pause` has been called since the last `resume`. */
  get isPaused(): boolean {
    return this.#pause !== undefined;
  }

  /**
   * Stops starting jobs in this consumer, and releases its prefetched messages. Resolves when the running handlers have
   * finished or the consumer is resumed. When called from a handler, it does not wait for any handler. A running
   * durable job continues until it ends or is suspended.
   */
  async pause(): Promise<void> {
    if (this.#lifecycle.isStopping) return;
    this.#lifecycle.send('pause');
    if (this.#pause === undefined) {
      let end = (): void => undefined;
      const ended = new Promise<void>((resolve) => (end = resolve));
      this.#pause = { ended, end };
    }
    const { ended } = this.#pause;
    const waits = [this.#dispatcher.flush()];
    if (this.#companion !== undefined) waits.push(this.#companion.pause());
    if (this.#context.current === undefined) waits.push(this.#dispatcher.waitForHandlers());
    const settled = Promise.all(waits).then(() => this.#dispatcher.waitForSettlements());
    await Promise.race([ended, settled]);
  }

  /** Starts taking jobs again after `pause`. */
  resume(): void {
    this.#pause?.end();
    this.#pause = undefined;
    this.#lifecycle.send('resume');
    this.#companion?.resume();
    this.#dispatcher.dispatch();
  }

  /**
   * Changes the maximum number of concurrent handler calls. Lowering it does not interrupt running handlers.
   * @throws {RangeError} unless `concurrency` is an integer from 1 to 10,000, or to 10,000 divided by
   * the `maxSize` of a batch.
   */
  setConcurrency(concurrency: number): void {
    parseConcurrency(concurrency, this.#maxSize);
    this.#dispatcher.setConcurrency(concurrency);
  }

  /**
   * Stops receiving, releases prefetched messages, and waits for running handlers to finish. A job with durable steps
   * is released before its next step. You can call `stop` again with a shorter timeout. On a topic with a rate or
   * concurrency limit, the consumer waits up to half a second for its pending receive, and runs the jobs that it returns.
   *
   * When called from a handler, `stop` does not wait for that handler or for any other handler that has called `stop`.
   * When those handlers finish, their messages are settled normally.
   */
  stop(options: StopOptions = {}): Promise<void> {
    checkOptions('stop()', options, OPTIONS.stop);
    const { timeoutMs } = options;
    const companion = this.#companion?.stop(options);
    this.#hooks.excuseCaller();
    this.#lifecycle.send('stop');
    const call = this.#context.current;
    if (timeoutMs !== undefined) {
      const interrupt = (): void => this.#interrupt(call !== undefined);
      const timer = setTimeout(interrupt, Math.min(Math.max(timeoutMs, 0), TIMER_MS_MAX));
      void this.#stopped.then(() => clearTimeout(timer));
    }
    if (call !== undefined) call.isStopping = true;
    const stopped = call === undefined ? this.#stopped : this.#dispatcher.drainOthers();
    return companion === undefined ? stopped : companion.then(() => stopped);
  }

  async #shutDown(): Promise<void> {
    void this.#companion?.stop();
    await this.#dispatcher.drain();
    await this.#hooks.end();
    this.#dispatcher.close();
    this.#context.end();
  }

  /** Waits for the companion separately, because its handler may be waiting for `stop`. */
  async #awaitEnd(): Promise<void> {
    await this.#stopped;
    await this.#companion?.stop();
    if (this.#lifecycle.error !== undefined) throw this.#lifecycle.error;
  }

  /** Applies the timeout of `stop`. A handler's `stop` spares the handlers that called `stop`. */
  #interrupt(isFromHandler: boolean): void {
    this.#lifecycle.send('abort');
    this.#hooks.abandon();
    this.#dispatcher.interrupt(isFromHandler);
  }
}
