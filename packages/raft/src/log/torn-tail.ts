import type { FrameName, LogSummary } from './head.ts';

/**
 * The frames in the bytes `from … to` of the last segment, which the next boot writes again behind `previous`.
 * `summary` is what the log said up to `previous`.
 */
export interface CarriedFrames {
  readonly segment: number;
  readonly from: number;
  readonly to: number;
  readonly previous: FrameName;
  readonly summary: LogSummary;
}

/** Chooses what the next boot carries over, while recovery passes the frames of the last segment. */
export class CarriedFramesChoice {
  readonly #start: CarriedFrames;
  #last: CarriedFrames;

  /** `start` lies right behind the head. */
  constructor(start: CarriedFrames) {
    this.#start = start;
    this.#last = start;
  }

  /** A frame was found at `last.from`. */
  pass(last: CarriedFrames): void {
    this.#last = last;
  }

  /**
   * All frames when they make at most `maxBytes`, so that boots that write little leave nothing behind; else only the
   * last one (rule 3), which may never have been synced. A clean-shutdown mark is dropped: it has done its duty, and
   * the frames before it are known to be durable.
   */
  choose(maxBytes: number, endsClean: boolean): CarriedFrames {
    const to = endsClean ? this.#last.from : this.#last.to;
    if (to - this.#start.from <= maxBytes) return { ...this.#start, to };
    return { ...this.#last, to };
  }
}
