// Keeps what this process has seen a topic do. The values are not replicated, and a restart loses them.
import type { TopicCounters } from '../state/topics/topic-record.ts';
import type { TopicRates } from '../views/queue-view.ts';

export class LocalCounts {
  /** The number of copies that this process has made for the topic's subscribers. */
  copiesMade = 0;
  /** The value of `purgedCountOf` when the latest purge started. */
  purgedBefore: number | undefined;

  countCopies(count: number): void {
    this.copiesMade += count;
  }

  startPurge(purgedCount: number): void {
    this.purgedBefore = purgedCount;
  }
}

/** Throughput is averaged over one minute and sampled every five seconds, which suits live displays like `rrmq top`. */
const STEP_MS = 5000;
const STEPS = 12;
const MINUTE_MS = STEPS * STEP_MS;

interface Sample {
  readonly at: number;
  readonly published: number;
  readonly delivered: number;
  readonly acked: number;
}

const NOTHING: TopicRates = { publishedPerSecond: 0, deliveredPerSecond: 0, ackedPerSecond: 0 };

/**
 * Computes recent throughput from samples of a topic's counters. A sample is taken before the first change in each
 * five-second interval.
 */
export class Rates {
  readonly #samples: Sample[] = [];

  /** Samples the counters. Call this before changing them. */
  note(at: number, { published, delivered, acked }: Readonly<TopicCounters>): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && stepOf(at) === stepOf(last.at)) return;
    this.#samples.push({ at, published, delivered, acked });
    if (this.#samples.length > STEPS + 1) this.#samples.shift();
  }

  /** Returns the rates at time `now`, which must not be earlier than any sample. */
  at(now: number, counters: Readonly<TopicCounters>): TopicRates {
    const from = now - MINUTE_MS;
    const sample = this.#samples.find(({ at }) => at >= from);
    if (sample === undefined) return NOTHING;
    const seconds = MINUTE_MS / 1000;
    return {
      publishedPerSecond: (counters.published - sample.published) / seconds,
      deliveredPerSecond: (counters.delivered - sample.delivered) / seconds,
      ackedPerSecond: (counters.acked - sample.acked) / seconds,
    };
  }
}

const stepOf = (at: number): number => Math.floor(at / STEP_MS);
