// The Python SDK has the same rule in `prefetch_size.py`.

/** How long a prefetched message may wait in the client before it goes to another consumer. */
export const WAITING_MS_MAX = 500;

/** The buffer is refilled when it is half empty, and the rest must outlast a slow round trip. */
const ROUND_TRIPS = 3;

/** With less work per request, the requests would cost more CPU time than quick handlers do. */
const WORK_MS_MIN = 20;

/** A full buffer must drain within `WAITING_MS_MAX`. */
const WORK_MS_MAX = 400;

/** From this round trip on, an idle handler costs more than a job that waits behind another. */
const DISTANT_MS = 20;

/** Maximum number of prefetched messages per recently finished job. */
const GROWTH_MAX = 8;

/** After a surplus, each finished job adds this much, so that bursts cause few further releases. */
const REGROWTH = 0.25;

/** The weight that earlier jobs keep at each response. */
const MEMORY = 0.8;

/** A blocked event loop looks like a slow network, so the round trip rises by at most this factor. */
const RISE_MAX = 1.25;

/** Estimates how many messages the handlers finish in three round trips. */
export class PrefetchSize {
  concurrency: number;
  /** The recent duration of a request that does not wait for messages, or 0 if it is unknown. */
  roundTripMs = 0;
  #running = 0;
  #countedMs = 0;
  /** The recent jobs, and the time during which any of them was running. */
  #finished = 0;
  #busyMs = 0;
  #ceiling = Infinity;

  constructor(concurrency: number) {
    this.concurrency = concurrency;
  }

  get #workMs(): number {
    return Math.min(Math.max(ROUND_TRIPS * this.roundTripMs, WORK_MS_MIN), WORK_MS_MAX);
  }

  /** Returns how many messages to request in addition to those for the free slots. */
  estimate(nowMs: number): number {
    if (this.#isStuck(nowMs)) return 0;
    const growth = Math.min(this.#workMs / this.#busyMs, GROWTH_MAX);
    const size = Math.min(this.#finished * growth, this.#ceiling);
    return this.roundTripMs < DISTANT_MS ? Math.floor(size) : Math.round(size);
  }

  /** Works like `estimate`, but returns 0 if the handlers have stopped taking buffered messages. */
  estimateWhileBuffered(nowMs: number): number {
    const isTaking = this.#running > 0 && nowMs - this.#countedMs <= 2 * this.#workMs;
    return isTaking ? this.estimate(nowMs) : 0;
  }

  /** Records the number of running handlers. A decrease means that jobs have finished. */
  noteRunning(running: number, nowMs: number): void {
    if (this.#isStuck(nowMs)) this.#finished = 0;
    if (this.#running > 0) this.#busyMs += nowMs - this.#countedMs;
    const finished = Math.max(0, this.#running - running);
    this.#finished += finished;
    this.#ceiling += finished * REGROWTH;
    this.#running = running;
    this.#countedMs = nowMs;
  }

  noteRoundTrip(tookMs: number): void {
    this.roundTripMs = Math.min(tookMs, this.roundTripMs * RISE_MAX || tookMs);
  }

  /** Records a response. Jobs that arrive after a lull may be unlike the earlier ones. */
  noteResponse(waitedMs: number): void {
    const weight = waitedMs - this.roundTripMs > 2 * this.#workMs ? 0 : MEMORY;
    this.#finished *= weight;
    this.#busyMs *= weight;
  }

  /** Records that messages waited too long. The estimate stays, but the next jobs outweigh it. */
  noteSurplus(nowMs: number): void {
    this.#finished = this.estimateWhileBuffered(nowMs);
    this.#busyMs = this.#workMs;
    this.#ceiling = Math.max(this.#finished, this.concurrency);
  }

  /** Returns whether all handlers have been busy for so long that earlier jobs predict nothing. */
  #isStuck(nowMs: number): boolean {
    return this.#running >= this.concurrency && nowMs - this.#countedMs > 2 * this.#workMs;
  }
}
