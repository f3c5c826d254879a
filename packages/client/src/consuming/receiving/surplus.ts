/** Releases buffered jobs that have waited too long, so that an idle worker can run them. */
import { type Timer, clearTimeout, performance, setTimeout } from '../../platform/timers.ts';
import type { Demand, Stock } from './demand.ts';
import type { Poller, PollerOptions } from './poller.ts';
import { WAITING_MS_MAX } from './prefetch-size.ts';

/** The shortest time between two checks. */
const CHECK_MS_MIN = 50;

/** How long a message may wait for a shared slot that another consumer took while it was on its way. */
const SHARED_WAITING_MS_MAX = 100;

type SurplusParts = Stock & { readonly demand: Demand; readonly poller: Poller };

export class Surplus {
  readonly #options: PollerOptions;
  readonly #parts: SurplusParts;
  #timer: Timer | undefined;

  constructor(options: PollerOptions, parts: SurplusParts) {
    this.#options = options;
    this.#parts = parts;
  }

  scheduleCheck(): void {
    const { oldestMs } = this.#parts.buffer;
    if (this.#options.gate !== undefined) {
      clearTimeout(this.#timer);
      if (oldestMs !== undefined)
        this.#timer = setTimeout(() => this.#releaseBlocked(), SHARED_WAITING_MS_MAX).unref();
      return;
    }
    if (!this.#isPossible || this.#options.prefetch !== undefined) return;
    if (this.#timer !== undefined || oldestMs === undefined) return;
    const delayMs = Math.max(
      Math.ceil(oldestMs + WAITING_MS_MAX - performance.now()),
      CHECK_MS_MIN,
    );
    this.#timer = setTimeout(() => void this.#shrink(), delayMs).unref();
  }

  /** Under a limit, jobs are requested only for free slots. */
  get #isPossible(): boolean {
    return !this.#parts.demand.isLimited || this.#parts.batching.mayOverfill === true;
  }

  /** Releases the messages that have found no shared slot. */
  #releaseBlocked(): void {
    const { buffer, batching } = this.#parts;
    if (this.#options.freeSlots() <= 0 && batching.wait?.isWaiting !== true) buffer.releaseLast();
    this.scheduleCheck();
  }

  /** Shrinks the buffer to its useful size if a message has waited too long. */
  async #shrink(): Promise<void> {
    const { buffer, demand } = this.#parts;
    const mustKeep =
      demand.isLimited && this.#count(performance.now()) > 0 && (await this.#mayHaveRate());
    this.#timer = undefined;
    if (mustKeep) return;
    const nowMs = performance.now();
    const surplus = this.#count(nowMs);
    if (surplus > 0) {
      buffer.releaseLast(surplus);
      demand.size.noteSurplus(nowMs);
    }
    this.scheduleCheck();
  }

  #count(nowMs: number): number {
    const { buffer, batching, demand } = this.#parts;
    if (!this.#isPossible || nowMs - (buffer.oldestMs ?? Infinity) < WAITING_MS_MAX) return 0;
    const ahead = demand.isLimited ? 0 : demand.size.estimateWhileBuffered(nowMs);
    return buffer.size - batching.countKept(Math.max(0, this.#options.freeSlots()), ahead);
  }

  /** A rate counts every delivery, so a released job would have to wait for another turn. */
  async #mayHaveRate(): Promise<boolean> {
    // The receive requests report any lasting failure.
    const settings = await this.#parts.poller.receiver.fetchSettings().catch(() => undefined);
    if (settings === undefined) return true;
    const { keys, rateFrom } = settings;
    if (rateFrom !== undefined) return true;
    return [settings, keys, ...Object.values(keys?.exceptions ?? {})].some((each) => each?.rate);
  }
}
