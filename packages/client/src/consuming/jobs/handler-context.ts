import { captureContext, createAsyncContext } from '../../platform/runtime.ts';

/** One invocation of a handler. */
export interface HandlerCall {
  readonly owner: HandlerContext;
  /** Whether this invocation has called `stop` and may be waiting for `stop` to resolve. */
  isStopping: boolean;
  isFinished: boolean;
  /** The topics whose jobs this invocation has waited for. */
  awaited: Set<string> | 'any' | undefined;
}

/**
 * Stores the current handler invocation. While enabled, `AsyncLocalStorage` adds about 0.5 µs to every promise in the
 * process on Node.js 20 and 22.
 */
const context = createAsyncContext<HandlerCall>();
let users = 0;

/** Notes that the calling handler, if any, waits for a job in `topic`, or for jobs in any topic. See `Isolation`. */
export function noteWait(topic?: string): void {
  const call = context.getStore();
  if (call === undefined || call.awaited === 'any') return;
  call.awaited = topic === undefined ? 'any' : (call.awaited ?? new Set<string>()).add(topic);
}

/**
 * Number of consecutive non-promise results after which a handler is assumed to be synchronous. From then on, the
 * handler's invocations are not tracked with `AsyncLocalStorage`.
 */
const SYNC_RETURNS_MIN = 100;

interface MessageHandler<Message> {
  handler(message: Message): unknown;
}

/**
 * Starts each handler in the async context in which this object was created, and tracks which invocation the current code
 * belongs to, including across `await`.
 */
export class HandlerContext {
  readonly #runInContext = captureContext();
  /** Whether a handler is executing synchronously right now. */
  #isInHandler = false;
  /** The current invocation. If `AsyncLocalStorage` is not in use, this object is created only on demand. */
  #current: HandlerCall | undefined;
  #syncReturns = 0;
  #isTracking = false;

  /**
   * Invokes the handler. If the handler is assumed to be synchronous, this skips `AsyncLocalStorage` and allocates no
   * `HandlerCall`.
   */
  run<Message>(handler: MessageHandler<Message>, message: Message): unknown {
    this.#isInHandler = true;
    this.#current = undefined;
    try {
      if (this.#syncReturns >= SYNC_RETURNS_MIN)
        return this.#runInContext(handle<Message>, handler, message);
      this.#startTracking();
      this.#current = this.#newCall();
      return this.#runInContext(track<Message>, this.#current, handler, message);
    } finally {
      this.#isInHandler = false;
    }
  }

  /**
   * Notes whether the handler returned a promise. Returns the invocation's `HandlerCall`, or `undefined` if none was
   * created.
   */
  returned(isPromise: boolean): HandlerCall | undefined {
    // Once a handler has returned a promise, never treat that handler as synchronous.
    this.#syncReturns = isPromise ? -Infinity : this.#syncReturns + 1;
    if (this.#syncReturns === SYNC_RETURNS_MIN) this.end();
    return this.#current;
  }

  /** The handler invocation that the calling code belongs to, if any. */
  get current(): HandlerCall | undefined {
    if (this.#isInHandler) return (this.#current ??= this.#newCall());
    const call = context.getStore();
    return call?.owner === this && !call.isFinished ? call : undefined;
  }

  end(): void {
    if (!this.#isTracking) return;
    this.#isTracking = false;
    users--;
    if (users === 0) context.disable();
  }

  #startTracking(): void {
    if (this.#isTracking) return;
    this.#isTracking = true;
    users++;
  }

  #newCall(): HandlerCall {
    return { owner: this, isStopping: false, isFinished: false, awaited: undefined };
  }
}

const handle = <Message>(handler: MessageHandler<Message>, message: Message): unknown =>
  handler.handler(message);

const track = <Message>(
  call: HandlerCall,
  handler: MessageHandler<Message>,
  message: Message,
): unknown => context.run(call, handle<Message>, handler, message);
