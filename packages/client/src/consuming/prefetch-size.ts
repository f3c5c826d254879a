/** The longest that a prefetched message should wait here, in ms: beyond that another consumer should have it. */
export const WAITING_MS_MAX = 500;

/** Between two receives, while what each brings is begun at once. */
const GROWTH_MAX = 8;

/**
 * How many messages wait in the client for those who handle them: as few as suffice to be never without one, and no more
 * than are begun in `WAITING_MS_MAX`. A number that the user has set stays as it is.
 */
export class PrefetchSize {
  readonly #isFixed: boolean;
  readonly #most: number;
  /** At first everybody is free: so many are begun at once. */
  readonly #first: number;
  #size: number;
  /** By the last receive. */
  #brought = 0;
  #filledMs = Infinity;
  /** When a handler found no message, since the last ones arrived. */
  #starvedMs: number | undefined;
  /** Messages begun since the last look, and those that waited then. */
  #taken = 0;
  #waited = 0;

  constructor(given: number | undefined, most: number, concurrency = 1) {
    this.#isFixed = given !== undefined;
    this.#size = given ?? 1;
    this.#most = most;
    this.#first = given ?? Math.min(concurrency, most);
  }

  /** With 0 the next one is fetched when a handler is free. */
  get size(): number {
    if (this.#filledMs === Infinity) return Math.max(1, this.#first);
    return this.#starvedMs === undefined ? this.#size : Math.max(1, this.#size);
  }

  took(): void {
    this.#taken++;
  }

  /** Somebody is free, and has found none. */
  starve(): void {
    if (this.#starvedMs !== undefined) return;
    this.#starvedMs = performance.now();
    const wasQuick = this.#starvedMs - this.#filledMs < WAITING_MS_MAX;
    if (!this.#isFixed && wasQuick) this.#size = Math.max(this.#size, this.#brought);
  }

  /**
   * Messages came; `isPlenty`: as many as were asked for. On a narrow line, where they need `tookMs` from the first byte to the
   * last, twice as many need twice as long.
   */
  filled(isPlenty: boolean, tookMs = 0, brought = 0): void {
    const lastedMs = (this.#starvedMs ?? Infinity) - this.#filledMs;
    if (!this.#isFixed && tookMs > WAITING_MS_MAX) this.#size = Math.ceil(this.#size / 2);
    else if (!this.#isFixed && isPlenty && lastedMs + 2 * tookMs < WAITING_MS_MAX) {
      const isQuick = (lastedMs + tookMs) * GROWTH_MAX < WAITING_MS_MAX;
      this.#size = Math.min(this.#most, Math.max(1, this.#size * (isQuick ? GROWTH_MAX : 2)));
    }
    this.#starvedMs = undefined;
    this.#filledMs = performance.now();
    this.#brought = brought;
  }

  /** So many wait now; to be asked `surplusOf` in `WAITING_MS_MAX`. */
  look(waiting: number): void {
    this.#waited = waiting;
    this.#taken = 0;
  }

  /** How many of those that wait would do so for too long, as others have. */
  surplusOf(waiting: number): number {
    const taken = this.#taken;
    if (this.#isFixed || this.#waited <= taken || waiting <= taken) return 0;
    this.#size = Math.min(this.#size, taken);
    return waiting - taken;
  }
}
