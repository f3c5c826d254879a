/** The clock of an embedded node or an opened backup. It follows real time or is frozen, and it can jump forward. */
export class QueueClock {
  #frozen: { readonly wallMs: number; readonly monotonicMs: number } | undefined;
  readonly #alarms = new Set<() => void>();
  #jumpedMs = 0;
  /** How far `catchUp` has put the monotonic clock ahead of `performance.now()`. */
  #leadMs = 0;

  constructor(frozenAtMs: number | undefined) {
    // A whole number keeps log time free of rounding errors.
    const monotonicMs = Math.floor(performance.now());
    this.#frozen = frozenAtMs === undefined ? undefined : { wallMs: frozenAtMs, monotonicMs };
  }

  monotonicMs(): number {
    return (this.#frozen?.monotonicMs ?? performance.now() + this.#leadMs) + this.#jumpedMs;
  }

  wallMs(): number {
    return (this.#frozen?.wallMs ?? Date.now()) + this.#jumpedMs;
  }

  /** Moves both clocks, so that the node sees elapsed time instead of a correction to the wall clock. */
  jump(ms: number): void {
    this.#jumpedMs += ms;
    this.wake();
  }

  /** Jumps to the real time, which must not be earlier, and follows it from then on. */
  catchUp(): void {
    const behindMs = Math.max(0, Date.now() - this.wallMs());
    this.#leadMs = this.monotonicMs() + behindMs - performance.now();
    this.#frozen = undefined;
    this.#jumpedMs = 0;
    this.wake();
  }

  /** Sets a timer that `wake` fires early. The callback must therefore check the time. Returns a cancel function. */
  after(delayMs: number, callback: () => void): () => void {
    const cancel = (): void => {
      clearTimeout(timer);
      this.#alarms.delete(fire);
    };
    const fire = (): void => {
      cancel();
      callback();
    };
    const timer = setTimeout(fire, delayMs);
    this.#alarms.add(fire);
    return cancel;
  }

  /** Fires the pending timers now. */
  wake(): void {
    // Iterate over a copy, because the callbacks set and cancel timers.
    for (const fire of Array.from(this.#alarms)) if (this.#alarms.has(fire)) fire();
  }
}
