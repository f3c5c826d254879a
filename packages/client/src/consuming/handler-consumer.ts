import { AsyncLocalStorage } from 'node:async_hooks';
import { DELAY_MS_MAX } from '@rrmq/contract';
import { reasonOf } from '../error.ts';
import type { MakePrefetcher } from './consumer.ts';
import { Delivery, type SettleItem } from './delivery.ts';
import type { Prefetcher } from './prefetcher.ts';

/** Thrown by a handler: not now. The message comes back after `delayMs`; it counts as a failure. */
export class RetryLater extends Error {
  override readonly name = 'RetryLater';
  /** In ms. */
  readonly delayMs: number;

  constructor(delayMs: number, reason = 'retry later') {
    super(reason);
    this.delayMs = delayMs;
  }
}

/** Thrown by a handler: never. The message becomes a dead letter at once. */
export class Reject extends Error {
  override readonly name = 'Reject';
}

/** Handles one message. What it resolves with is ignored. */
export type Handler<Body> = (delivery: Delivery<Body>) => unknown;

interface HandlingOptions<Body> {
  handler(delivery: Delivery<Body>): unknown;
  /** Messages handled at once, from 1. */
  readonly concurrency: number;
  /** Called with what a handler has thrown, but for `RetryLater` and `Reject`. */
  onError(error: unknown, delivery: Delivery<Body>): void;
}

/** Handlers that do not give way hold the thread for so long at a time, in ms: then others have their turn. */
const TURN_MS = 10;

export interface StopOptions {
  /** How long to wait for handlers that are at work, in ms. What they leave behind comes back. Default: until they end. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Gives each message to a handler. When it resolves the message is acked; when it throws the message comes back later,
 * and is a dead letter in the end. It may also settle the delivery itself.
 */
export class HandlerConsumer<Body = unknown> implements AsyncDisposable {
  /**
   * Resolves when the consumer was stopped. Rejects when it cannot go on, as with `unknown-topic`: when nobody listens to
   * that it ends the process, as every rejection does that is not handled.
   */
  readonly done: Promise<void>;
  readonly #options: HandlingOptions<Body>;
  readonly #prefetcher: Prefetcher<Body>;
  readonly #context = new HandlerContext();
  #atWork = 0;
  /** How many handlers at work have called `stop`. */
  #stopping = 0;
  #isPlanned = false;
  /** Callers that wait for handlers to end. */
  readonly #waiting = new Set<{ readonly isWithin: boolean; readonly resolve: () => void }>();
  #finish: (error: unknown) => void = () => undefined;
  #stopped: Promise<void> | undefined;

  constructor(makePrefetcher: MakePrefetcher<Body>, options: HandlingOptions<Body>) {
    this.#options = options;
    this.done = new Promise((resolve, reject) => {
      this.#finish = (error) => (error === undefined ? resolve() : reject(error));
    });
    this.#prefetcher = makePrefetcher(() => this.#work());
    this.#work();
  }

  /**
   * Receives no more, finishes what is under way, and gives the rest back. From within a handler it does not wait for that
   * handler, nor for others that have called it: what they do is settled when they end, as always.
   */
  stop(options: StopOptions = {}): Promise<void> {
    this.#stopped ??= this.#stop(options);
    const call = this.#context.current;
    return call === undefined ? this.#stopped : this.#stopWithin(call, options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop({ timeoutMs }: StopOptions): Promise<void> {
    await this.#prefetcher.close();
    await this.#idle(timeoutMs, false);
    await this.#prefetcher.end();
    this.#context.end();
    this.#finish(this.#prefetcher.error);
  }

  async #stopWithin(call: HandlerCall, { timeoutMs }: StopOptions): Promise<void> {
    if (!call.isStopping) this.#stopping++;
    call.isStopping = true;
    this.#tellIdle();
    await this.#prefetcher.close();
    await this.#idle(timeoutMs, true);
    await this.#prefetcher.settled();
  }

  /** Resolves when the handlers have ended, or the time is over. `isWithin`: one of the handlers waits. */
  async #idle(timeoutMs: number | undefined, isWithin: boolean): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = timeoutMs === undefined ? undefined : setTimeout(() => end(), timeoutMs);
      const end = (): void => {
        clearTimeout(timer);
        resolve();
      };
      this.#waiting.add({ isWithin, resolve: end });
      this.#tellIdle();
    });
  }

  #tellIdle(): void {
    if (this.#atWork > this.#stopping) return;
    for (const waiter of this.#waiting) {
      if (this.#atWork > 0 && !waiter.isWithin) continue;
      this.#waiting.delete(waiter);
      waiter.resolve();
    }
  }

  #work(): void {
    let untilMs = Infinity;
    while (this.#atWork < this.#options.concurrency) {
      const delivery = this.#prefetcher.take(untilMs);
      if (delivery === undefined) break;
      if (untilMs === Infinity) untilMs = this.#prefetcher.nowMs + TURN_MS;
      const begun = this.#prefetcher.begin(delivery);
      if (begun === undefined) this.#handle(delivery);
      else void this.#handleOnce(begun, delivery);
    }
    if (this.#prefetcher.nowMs > untilMs) this.#workSoon();
    if (this.#prefetcher.error !== undefined) void this.stop();
  }

  #workSoon(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(() => {
      this.#isPlanned = false;
      this.#work();
    });
  }

  async #handleOnce(begun: Promise<boolean>, delivery: Delivery<Body>): Promise<void> {
    this.#atWork++;
    const isOurs = await begun;
    this.#atWork--;
    if (isOurs && this.#prefetcher.isOver) {
      this.#prefetcher.conclude({ kind: 'release', item: delivery.token }, delivery);
    } else if (isOurs) this.#handle(delivery);
    this.#tellIdle();
    this.#work();
  }

  #handle(delivery: Delivery<Body>): void {
    let call: HandlerCall | undefined;
    try {
      const handled = this.#context.run(this.#options, delivery);
      // A promise for each message costs as much as all else, and many handlers have none.
      const isPromise = isThenable(handled);
      call = this.#context.returned(isPromise);
      if (isPromise) return this.#await(handled, delivery, call);
      this.#succeeded(delivery);
    } catch (error) {
      call = this.#context.returned(false);
      this.#failed(error, delivery);
    }
    return this.#over(call);
  }

  /** By `then`: an `async` function would make one more promise of each. */
  #await(
    handled: PromiseLike<unknown>,
    delivery: Delivery<Body>,
    call: HandlerCall | undefined,
  ): void {
    this.#atWork++;
    void Promise.resolve(handled).then(
      () => this.#ended(delivery, call),
      (error: unknown) => this.#ended(delivery, call, { error }),
    );
  }

  #ended(
    delivery: Delivery<Body>,
    call: HandlerCall | undefined,
    failure?: { readonly error: unknown },
  ): void {
    if (failure === undefined) this.#succeeded(delivery);
    else this.#failed(failure.error, delivery);
    this.#atWork--;
    this.#over(call);
    this.#tellIdle();
    this.#work();
  }

  #over(call: HandlerCall | undefined): void {
    if (call === undefined) return;
    call.isOver = true;
    if (call.isStopping) this.#stopping--;
  }

  #succeeded(delivery: Delivery<Body>): void {
    this.#prefetcher.conclude(Delivery.ackOf(delivery), delivery);
  }

  #failed(error: unknown, delivery: Delivery<Body>): void {
    this.#prefetcher.conclude({ ...settleItemOf(error, delivery.token), delivery }, delivery);
    const isExpected = error instanceof RetryLater || error instanceof Reject;
    if (!isExpected && !this.#prefetcher.hasTold(error)) this.#options.onError(error, delivery);
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return value instanceof Object && 'then' in value && typeof value.then === 'function';
}

function settleItemOf(error: unknown, token: string): SettleItem {
  const reason = reasonOf(error);
  if (error instanceof Reject) return { kind: 'reject', item: { token, reason } };
  if (!(error instanceof RetryLater)) return { kind: 'nack', item: { token, reason } };
  return { kind: 'nack', item: { token, reason, ...delayOf(error) } };
}

/** The nearest delay that a node takes; of what is no number none, so that the topic's backoff holds. */
function delayOf({ delayMs }: RetryLater): { readonly delayMs?: number } {
  if (typeof delayMs !== 'number' || Number.isNaN(delayMs)) return {};
  return { delayMs: Math.ceil(Math.min(Math.max(delayMs, 0), DELAY_MS_MAX)) };
}

/** One call of a handler. */
interface HandlerCall {
  readonly owner: HandlerContext;
  /** It has called `stop`, and may wait for it. */
  isStopping: boolean;
  isOver: boolean;
}

/** While it is in use each promise of the process costs half a microsecond more with Node.js 20 and 22. */
const context = new AsyncLocalStorage<HandlerCall>();
let users = 0;

/** A handler that has returned so often without a promise hardly ever will: then its calls are not followed. */
const PLAIN_MIN = 100;

interface MessageHandler<Message> {
  handler(message: Message): unknown;
}

/** Knows from within which call of a handler something is called, also after the handler has waited. */
class HandlerContext {
  /** A handler has not returned yet. */
  #isWithin = false;
  /** Its call, as far as somebody has asked. */
  #current: HandlerCall | undefined;
  #plain = 0;
  #isFollowing = false;

  /** Calls a handler; the call itself is only made for those who ask: most handlers are quick. */
  run<Message>(handler: MessageHandler<Message>, message: Message): unknown {
    this.#isWithin = true;
    this.#current = undefined;
    try {
      if (this.#plain >= PLAIN_MIN) return handler.handler(message);
      this.#follow();
      this.#current = this.#newCall();
      return context.run(this.#current, handle<Message>, handler, message);
    } finally {
      this.#isWithin = false;
    }
  }

  /** The call that has just returned. */
  returned(isPromise: boolean): HandlerCall | undefined {
    // Once one was a promise, others will be.
    this.#plain = isPromise ? -Infinity : this.#plain + 1;
    if (this.#plain === PLAIN_MIN) this.end();
    return this.#current;
  }

  /** The call from within which this is called. */
  get current(): HandlerCall | undefined {
    if (this.#isWithin) return (this.#current ??= this.#newCall());
    const call = context.getStore();
    return call?.owner === this && !call.isOver ? call : undefined;
  }

  end(): void {
    if (!this.#isFollowing) return;
    this.#isFollowing = false;
    users--;
    if (users === 0) context.disable();
  }

  #follow(): void {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    users++;
  }

  #newCall(): HandlerCall {
    return { owner: this, isStopping: false, isOver: false };
  }
}

const handle = <Message>(handler: MessageHandler<Message>, message: Message): unknown =>
  handler.handler(message);
