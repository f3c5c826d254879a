import { clearInterval, performance, setInterval } from '../platform/timers.ts';

const CHECK_MS = 100;

/** A request that outlasts this many checks, or a second, has met an outage or a slow disk. */
const STALLED_CHECKS = 10;

/**
 * Measures how long the cluster has stalled one request. Elapsed time cannot tell, because a blocked
 * event loop delays a response too. The watch counts the ticks of a timer instead, between which the
 * event loop reads any response that has arrived. A long block causes only one tick.
 */
export class StallWatch {
  readonly #startedMs = performance.now();
  #checks = 0;
  readonly #timer = setInterval(() => this.#check(), CHECK_MS).unref();

  /** Returns the duration of the request if it has stalled, and otherwise 0. */
  stop(): number {
    clearInterval(this.#timer);
    return this.#checks < STALLED_CHECKS ? 0 : performance.now() - this.#startedMs;
  }

  #check(): void {
    this.#checks += 1;
    if (this.#checks === STALLED_CHECKS) clearInterval(this.#timer);
  }
}
