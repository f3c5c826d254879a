import { performance } from '../../platform/timers.ts';

/**
 * Maximum time that a prefetched message should wait in the client. After that, the message should go to another
 * consumer.
 */
export const WAITING_MS_MAX = 500;

/** Maximum factor by which the prefetch size grows from one receive request to the next. */
const GROWTH_MAX = 8;

/** After a surplus, each message that a handler takes lets the size grow by this much, which bounds further releases. */
const REGROWTH = 0.25;

/**
 * Adapts the number of messages to prefetch. The target is the smallest number that keeps the handlers busy, capped so
 * that no message waits longer than `WAITING_MS_MAX` for a handler. A size set by the user never changes.
 */
export class PrefetchSize {
  readonly #isFixed: boolean;
  readonly #max: number;
  /** The limit for growth. A surplus lowers it, because bursty handlers would otherwise fetch the same messages repeatedly. */
  #ceiling = Infinity;
  /**
   * Number of messages to request at first. All handlers are idle at that point, so the number defaults to the
   * concurrency.
   */
  readonly #first: number;
  #size: number;
  /** Number of messages in the last receive response. */
  #lastReceived = 0;
  #filledMs = Infinity;
  /** The time at which a handler first found the buffer empty since the last receive response. */
  #starvedMs: number | undefined;
  /** Number of messages taken from the buffer in the current measurement interval. */
  #taken = 0;
  /** Number of messages that were buffered at the start of the current measurement interval. */
  #bufferedAtStart = 0;

  constructor(given: number | undefined, max: number, concurrency = 1) {
    this.#isFixed = given !== undefined;
    this.#size = given ?? 1;
    this.#max = max;
    this.#first = given ?? Math.min(concurrency, max);
  }

  /** The target buffer size. If it is 0, the next message is fetched only when a handler is idle. */
  get size(): number {
    if (this.#filledMs === Infinity) return Math.max(1, this.#first);
    return this.#starvedMs === undefined ? this.#size : Math.max(1, this.#size);
  }

  took(): void {
    this.#taken++;
    this.#ceiling += REGROWTH;
  }

  /** Records that an idle handler found the buffer empty. */
  starve(): void {
    if (this.#starvedMs !== undefined) return;
    this.#starvedMs = performance.now();
    const wasQuick = this.#starvedMs - this.#filledMs < WAITING_MS_MAX;
    if (!this.#isFixed && wasQuick) this.#grow(this.#lastReceived);
  }

  /**
   * Adjusts the prefetch size after a receive request. `wasFull` means that the response had as many messages as
   * requested. `tookMs` is the response's download time, which grows with the prefetch size on a slow connection.
   */
  filled(wasFull: boolean, tookMs = 0, received = 0): void {
    const lastedMs = (this.#starvedMs ?? Infinity) - this.#filledMs;
    if (!this.#isFixed && tookMs > WAITING_MS_MAX) this.#size = Math.ceil(this.#size / 2);
    else if (!this.#isFixed && wasFull && lastedMs + 2 * tookMs < WAITING_MS_MAX) {
      const isQuick = (lastedMs + tookMs) * GROWTH_MAX < WAITING_MS_MAX;
      this.#grow(Math.max(1, this.#size * (isQuick ? GROWTH_MAX : 2)));
    }
    this.#starvedMs = undefined;
    this.#filledMs = performance.now();
    this.#lastReceived = received;
  }

  /** Starts a measurement interval with `waiting` messages in the buffer. Call `surplusOf` after `WAITING_MS_MAX`. */
  startInterval(waiting: number): void {
    this.#bufferedAtStart = waiting;
    this.#taken = 0;
  }

  /**
   * Returns how many buffered messages would wait too long at the current processing rate, and reduces the prefetch
   * size accordingly.
   */
  surplusOf(waiting: number): number {
    const taken = this.#taken;
    if (this.#isFixed || this.#bufferedAtStart <= taken || waiting <= taken) return 0;
    this.#size = Math.min(this.#size, taken);
    this.#ceiling = Math.max(taken, this.#first);
    return waiting - taken;
  }

  #grow(size: number): void {
    this.#size = Math.max(this.#size, Math.min(size, this.#max, Math.floor(this.#ceiling)));
  }
}
