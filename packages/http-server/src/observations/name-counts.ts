import { Durations } from '../metrics/exposition.ts';
import { TIMING_BOUNDS } from './timings.ts';

const PERIOD_MS = 5 * 60_000;

/** The last hour, and the unfinished period. */
const PERIODS = 13;

const OFFSETS = { completed: 0, failed: 1, failedSteps: 2, runMs: 3, timed: 4 } as const;
const FIELDS = 5;

export type NameCounter = 'completed' | 'failed' | 'failedSteps';

export type RecentCounts = Record<keyof typeof OFFSETS, number>;

/** The outcomes of one job name in one topic, in total for Prometheus and for the last hour. */
export class NameCounts {
  readonly labels: { readonly topic: string; readonly name: string };
  readonly totals: Record<NameCounter, number> = { completed: 0, failed: 0, failedSteps: 0 };
  readonly runs: Durations;
  /** Number of recent jobs, which halves every hour. The name with the fewest is replaced first. */
  weight = 0;
  /** The job that was last added to `weight`. */
  lastSequence = 0;
  readonly #recent = new Float64Array(PERIODS * FIELDS);
  #period = 0;

  constructor(topic: string, name: string) {
    this.labels = { topic, name };
    this.runs = new Durations(TIMING_BOUNDS, this.labels);
  }

  add(counter: NameCounter, at: number, count: number): void {
    this.totals[counter] += count;
    this.#addAt(this.#moveTo(at) + OFFSETS[counter], count);
  }

  addTime(at: number, runMs: number, count: number): void {
    this.runs.add(runMs / 1000, count);
    const start = this.#moveTo(at);
    this.#addAt(start + OFFSETS.runMs, runMs * count);
    this.#addAt(start + OFFSETS.timed, count);
  }

  /** Adds the last hour of another name. Its totals stay out, because a rate would count them twice. */
  addRecent(other: NameCounts, at: number): void {
    const latest = Math.max(at, this.#period * PERIOD_MS, other.#period * PERIOD_MS);
    this.#moveTo(latest);
    other.#moveTo(latest);
    for (const [index, value] of other.#recent.entries()) this.#addAt(index, value);
  }

  readRecent(at: number): RecentCounts {
    this.#moveTo(at);
    const sum = (offset: number): number =>
      this.#recent.reduce(
        (total, value, index) => total + (index % FIELDS === offset ? value : 0),
        0,
      );
    return {
      completed: sum(OFFSETS.completed),
      failed: sum(OFFSETS.failed),
      failedSteps: sum(OFFSETS.failedSteps),
      runMs: sum(OFFSETS.runMs),
      timed: sum(OFFSETS.timed),
    };
  }

  #addAt(index: number, value: number): void {
    this.#recent[index] = (this.#recent[index] ?? 0) + value;
  }

  /** Clears the periods that have begun by log time `at`, and returns the offset of the current one. */
  #moveTo(at: number): number {
    const period = Math.floor(at / PERIOD_MS);
    if (period - this.#period > PERIODS) this.#period = period - PERIODS;
    while (this.#period < period) {
      this.#period += 1;
      const start = (this.#period % PERIODS) * FIELDS;
      this.#recent.fill(0, start, start + FIELDS);
    }
    return (this.#period % PERIODS) * FIELDS;
  }
}
