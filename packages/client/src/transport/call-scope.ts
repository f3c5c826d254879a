import { RrmqError } from '../common/error.ts';
import { TIMER_MS_MAX } from '../common/options.ts';
import { delay } from '../platform/delay.ts';
import { allowManyListeners } from '../platform/runtime.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../platform/timers.ts';

/** The reason why a call was cut short. */
export type CallEnd = 'timeout' | 'aborted';

/** Tracks the upload or download of one HTTP body. */
export interface Transfer {
  /** Marks the transfer as started. From then on, a stall is detected by the connection's idle timeout. */
  begin(): void;
  end(): void;
}

export interface CallLimits {
  /** Time limit for the call. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** The timeout to show in error messages. Set it if `timeoutMs` is only what remains of the caller's timeout. */
  readonly originalTimeoutMs?: number;
  /**
   * Whether the deadline is soft. A soft deadline does not interrupt a transfer in progress. Deadlines from the
   * client's default timeout are soft.
   */
  readonly isSoftDeadline?: boolean;
}

/** The lifetime of one call. The call ends when its deadline passes or the caller aborts. */
export class CallScope {
  /** Time limit for the call. */
  readonly timeoutMs: number;
  readonly #originalTimeoutMs: number;
  #endsMs: number;
  /** Created on demand, because a signal costs more than the rest of a small request. */
  #controller: AbortController | undefined;
  readonly #listeners = new Set<() => void>();
  #timer: Timer;
  #callerSignal: AbortSignal | undefined;
  readonly #abort = (): void => this.#finish('aborted');
  readonly #isSoftDeadline: boolean;
  #transfers = 0;
  #end: CallEnd | undefined;

  constructor({ timeoutMs, signal: callerSignal, originalTimeoutMs, isSoftDeadline }: CallLimits) {
    this.timeoutMs = timeoutMs;
    this.#originalTimeoutMs = originalTimeoutMs ?? timeoutMs;
    this.#endsMs = performance.now() + timeoutMs;
    this.#timer = setTimeout(() => this.#expire(), timeoutMs);
    this.#isSoftDeadline = isSoftDeadline === true;
    if (callerSignal !== undefined) this.follow(callerSignal);
  }

  /** Ends the call when `signal` aborts. A call can follow only one signal. */
  follow(signal: AbortSignal): void {
    this.#callerSignal = signal;
    // Many calls can share one signal.
    allowManyListeners(signal);
    if (signal.aborted) this.#finish('aborted');
    else signal.addEventListener('abort', this.#abort, { once: true });
  }

  /** A signal that fires when the call times out or is aborted by the caller. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      // One call can contact many nodes.
      allowManyListeners(this.#controller.signal);
      if (this.#end !== undefined) this.#controller.abort();
    }
    return this.#controller.signal;
  }

  /** Why the call ended, or `undefined` if it is still active. */
  get end(): CallEnd | undefined {
    return this.#end;
  }

  /** Whether the deadline is suspended. A soft deadline is suspended while a body is being transferred. */
  get isTransferring(): boolean {
    return this.#isSoftDeadline && this.#transfers > 0;
  }

  /** Creates a tracker for a transfer, which may already have started. */
  transfer(hasStarted: boolean): Transfer {
    let isActive = false;
    const move = (starts: boolean): void => {
      if (starts === isActive) return;
      isActive = starts;
      this.#transfers += starts ? 1 : -1;
    };
    move(hasStarted);
    const end = (): void => {
      move(false);
      // If the deadline passed during the transfer, there is no time for another attempt.
      if (performance.now() >= this.#endsMs) this.#expire();
    };
    return { begin: () => move(true), end };
  }

  /** Restarts the time limit after `waitMs`, because the call has made progress and is expected to wait that long. */
  restart(waitMs: number): void {
    const ms = Math.min(this.timeoutMs + waitMs, TIMER_MS_MAX);
    clearTimeout(this.#timer);
    this.#endsMs = performance.now() + ms;
    this.#timer = setTimeout(() => this.#expire(), ms);
  }

  /** Times out the call immediately if less than `minMs` remains before its deadline. */
  endIfLate(minMs: number): void {
    if (this.#endsMs - performance.now() < minMs) this.#finish('timeout');
  }

  /** Aborts the call when its result is no longer needed. */
  abort(): void {
    this.#finish('aborted');
  }

  /** Returns the error for a call that ended before anything was sent. */
  endedUnsent(): RrmqError {
    const end = this.#end ?? 'aborted';
    return new RrmqError(this.describeEnd(), {
      code: end,
      outcome: 'none',
      retryable: end === 'timeout',
    });
  }

  /** Returns a sentence that explains why the call ended. */
  describeEnd(): string {
    return this.#end === 'timeout'
      ? `Timed out after ${this.#originalTimeoutMs} ms.`
      : 'The request was aborted.';
  }

  /**
   * Calls `listener` once when the call ends, or immediately if the call has already ended. Returns a function that
   * removes the listener.
   */
  onEnd(listener: () => void): () => void {
    if (this.#end !== undefined) {
      listener();
      return () => undefined;
    }
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Waits for `promise` and returns its result. Rejects with `endedUnsent()` if the call ends first. */
  race<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const forget = this.onEnd(() => reject(this.endedUnsent()));
      void promise.then(resolve, reject).finally(forget);
    });
  }

  /** Resolves after `ms`, or earlier if the call ends. */
  sleep(ms: number): Promise<void> {
    return delay(ms, { signal: this.signal });
  }

  /** Releases the timer and the abort listener. Must be called when the call completes. */
  dispose(): void {
    clearTimeout(this.#timer);
    this.#callerSignal?.removeEventListener('abort', this.#abort);
  }

  #expire(): void {
    if (!this.isTransferring) this.#finish('timeout');
  }

  #finish(end: CallEnd): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#controller?.abort();
    for (const listener of this.#listeners) listener();
  }
}
