import { setImmediate } from 'node:timers/promises';
import type { HistoryPoint } from '@rrmq/contract/internal';
import type { QueueView, TopicView } from '@rrmq/queue';
import type { Group } from '@rrmq/raft';
import { timeText } from '../json/message-text.ts';
import { COUNTERS, GAUGES, STEPS, STEP_MS, Series, stepOf } from './series.ts';

/** Delay between an applied entry and the sample that counts it. */
const SAMPLE_MS = 1000;

/** Maximum number of topics with their own series, which limits the memory to 13 MB. The total covers all topics. */
export const SERIES_MAX = 500;

/** Number of topics read per event loop iteration. Reading this many takes about 1 ms. */
const BATCH_TOPICS = 1000;

type Gauges = Record<(typeof GAUGES)[number], number>;
type Counts = Gauges & Record<(typeof COUNTERS)[number], number>;

const NO_GAUGES: Readonly<Gauges> = { ready: 0, leased: 0, delayed: 0, dead: 0 };
const NO_COUNTS: Readonly<Counts> = {
  ...NO_GAUGES,
  published: 0,
  acked: 0,
  failed: 0,
  failedSteps: 0,
  deadLettered: 0,
};

/** The last sample of a topic that has had a message. */
interface Sampled extends Counts {
  readonly name: string;
  /** The last step that is missing from the topic's series because of `SERIES_MAX`, or -1. */
  missedStep: number;
}

/** What a sample adds to the series. A reloaded state has jumped, so its counters do not describe the current step. */
type SampleKind = 'first' | 'reloaded' | 'changes';

interface HistoryOptions {
  readonly group: Pick<Group<unknown>, 'watchProgress' | 'logTime'>;
  readonly queue: QueueView;
}

/**
 * Records the last hour of every topic. Each node samples its own applied state, so the counts survive a leader change.
 * A sample reads only the topics that have changed, and no timer runs while the cluster is idle.
 */
export class History {
  readonly #options: HistoryOptions;
  readonly #topics = new Map<number, Sampled>();
  readonly #series = new Map<number, Series>();
  readonly #total = new Series(0);
  readonly #totalGauges = { ...NO_GAUGES };
  readonly #firstStep: number;
  readonly #endWatch: () => void;
  #prunedStep = -1;
  #sampledIndex = 0;
  /** Log time of the first entries that no sample has started to read. */
  #unsampledSince: number | undefined;
  #timer: NodeJS.Timeout | undefined;
  #sampling: Promise<void>;
  #isStopped = false;

  constructor(options: HistoryOptions) {
    this.#options = options;
    this.#firstStep = this.#currentStep();
    this.#sampling = this.#sample('first');
    this.#endWatch = options.group.watchProgress(() => {
      // A change of leadership is also reported as progress, but then the log time is stale.
      if (this.#unsampledSince !== undefined || options.queue.appliedIndex === this.#sampledIndex)
        return;
      this.#unsampledSince = options.queue.time;
      this.#timer = setTimeout(() => void this.#update(), SAMPLE_MS).unref();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#endWatch();
    clearTimeout(this.#timer);
  }

  /** Records the total wait or run time of `count` messages. */
  addTime(topicNumber: number, kind: 'wait' | 'run', totalMs: number, count: number): void {
    const step = stepOf(this.#options.queue.time);
    this.#seriesOf(topicNumber, step)?.addTime(step, kind, totalMs, count);
    this.#total.addTime(step, kind, totalMs, count);
  }

  async ofCluster(): Promise<HistoryPoint[]> {
    await this.#update();
    return this.#points(this.#total, this.#totalGauges, -1);
  }

  /** Returns the history of one topic, and makes sure that the topic has a series from now on. */
  async ofTopic({ number }: TopicView): Promise<HistoryPoint[]> {
    await this.#update();
    const step = this.#currentStep();
    if (!this.#series.has(number) && this.#series.size >= SERIES_MAX) this.#evictLeastRecent();
    const sampled = this.#topics.get(number);
    const series = this.#seriesOf(number, step) ?? new Series(step);
    return this.#points(series, sampled ?? NO_GAUGES, sampled?.missedStep ?? -1);
  }

  /** Returns the sum of the existing topics that `includes` accepts. */
  async ofTopics(includes: (topic: string) => boolean): Promise<HistoryPoint[]> {
    await this.#update();
    const [sum, gauges] = [new Series(0), { ...NO_GAUGES }];
    let [missedStep, scanned] = [-1, 0];
    for (const [number, sampled] of this.#topics) {
      scanned += 1;
      if (scanned % BATCH_TOPICS === 0) await setImmediate();
      if (!includes(sampled.name)) continue;
      for (const gauge of GAUGES) gauges[gauge] += sampled[gauge];
      missedStep = Math.max(missedStep, sampled.missedStep);
      const series = this.#series.get(number);
      if (series !== undefined) sum.merge(series);
    }
    return this.#points(sum, gauges, missedStep);
  }

  /** Builds the points after `missedStep`. The gauges are computed backwards from their current values. */
  #points(series: Series, current: Gauges, missedStep: number): HistoryPoint[] {
    const last = Math.max(this.#currentStep(), series.last);
    const first = Math.min(last, Math.max(this.#firstStep, missedStep + 1, last - STEPS + 1));
    let { ready, leased, delayed, dead } = current;
    const points: HistoryPoint[] = [];
    for (let step = last; step >= first; step -= 1) {
      points.push({
        // One offset for all points keeps them evenly spaced.
        at: timeText(step * STEP_MS, { aheadMs: this.#options.queue.aheadMs }),
        published: series.get(step, 'published'),
        acked: series.get(step, 'acked'),
        failed: series.get(step, 'failed'),
        deadLettered: series.get(step, 'deadLettered'),
        failedSteps: series.get(step, 'failedSteps'),
        ready,
        leased,
        delayed,
        dead,
        waitMs: mean(series.get(step, 'waitMs'), series.get(step, 'waits')),
        runMs: mean(series.get(step, 'runMs'), series.get(step, 'runs')),
      });
      ready -= series.get(step, 'ready');
      leased -= series.get(step, 'leased');
      delayed -= series.get(step, 'delayed');
      dead -= series.get(step, 'dead');
    }
    return points.toReversed();
  }

  #currentStep(): number {
    const { group, queue } = this.#options;
    return stepOf(Math.max(queue.time, group.logTime() ?? Date.now() + queue.aheadMs));
  }

  /** Takes a sample after any sample in progress. */
  #update(): Promise<void> {
    this.#sampling = this.#sampling.then(() => this.#sample('changes'));
    return this.#sampling;
  }

  async #sample(wanted: 'first' | 'changes'): Promise<void> {
    if (this.#isStopped) return;
    const { queue } = this.#options;
    clearTimeout(this.#timer);
    // A node that is catching up applies old entries, so use the log time instead of the clock.
    const since = this.#unsampledSince ?? queue.time;
    this.#unsampledSince = undefined;
    this.#sampledIndex = queue.appliedIndex;
    const changed = queue.takeChangedTopics(this);
    const kind = wanted === 'changes' && changed === undefined ? 'reloaded' : wanted;
    let scanned = 0;
    for (const [number, name] of changed ?? this.#allTopics()) {
      const stats = queue.topic(name)?.number === number ? queue.stats(name) : undefined;
      const counts = stats && { ...stats, failedSteps: queue.obstacles.failedSteps(name) };
      this.#record({ number, name }, counts, since, kind);
      scanned += 1;
      if (scanned % BATCH_TOPICS === 0) await setImmediate();
      if (this.#isStopped) return;
    }
  }

  /** Yields the topics of the last sample, which may have been deleted, and then all other topics. */
  *#allTopics(): Generator<[number, string]> {
    const { queue } = this.#options;
    for (const [number, { name }] of this.#topics) yield [number, name];
    for (const name of queue.topics()) {
      const number = queue.topic(name)?.number;
      if (number !== undefined && !this.#topics.has(number)) yield [number, name];
    }
  }

  /** Compares a topic with its last sample. `stats` is `undefined` if the topic was deleted. */
  #record(
    { number, name }: Pick<TopicView, 'number' | 'name'>,
    stats: Counts | undefined,
    since: number,
    kind: SampleKind,
  ): void {
    const known = this.#topics.get(number);
    const before = known ?? NO_COUNTS;
    const after = stats ?? { ...before, ...NO_GAUGES };
    const isChanged = (field: keyof Counts): boolean => after[field] !== before[field];
    if (GAUGES.some(isChanged) || COUNTERS.some(isChanged)) {
      const sampled = known ?? newSampled(name);
      if (known === undefined) this.#topics.set(number, sampled);
      const step = stepOf(since);
      const series = kind === 'first' ? undefined : this.#seriesOf(number, step);
      for (const field of RECORDED[kind]) {
        series?.add(step, field, after[field] - sampled[field]);
        this.#total.add(step, field, after[field] - sampled[field]);
      }
      for (const gauge of GAUGES) this.#totalGauges[gauge] += after[gauge] - sampled[gauge];
      for (const field of ALL_COUNTS) sampled[field] = after[field];
    }
    if (stats !== undefined) return;
    this.#topics.delete(number);
    this.#series.delete(number);
  }

  /** Returns a topic's series, creating it if necessary. At `SERIES_MAX`, records instead that the topic misses `step`. */
  #seriesOf(number: number, step: number): Series | undefined {
    const known = this.#series.get(number);
    if (known !== undefined) return known;
    if (step !== this.#prunedStep) {
      this.#prunedStep = step;
      for (const [each, { last }] of this.#series) if (last <= step - STEPS) this.#drop(each, last);
    }
    if (this.#series.size >= SERIES_MAX) return this.#drop(number, step);
    const series = new Series(step);
    this.#series.set(number, series);
    return series;
  }

  #evictLeastRecent(): void {
    const [number, { last }] = [...this.#series].reduce((a, b) => (b[1].last < a[1].last ? b : a));
    this.#drop(number, last);
  }

  #drop(number: number, missedStep: number): undefined {
    this.#series.delete(number);
    const sampled = this.#topics.get(number);
    if (sampled !== undefined) sampled.missedStep = missedStep;
  }
}

const ALL_COUNTS = [...COUNTERS, ...GAUGES];
const RECORDED = { first: [], reloaded: GAUGES, changes: ALL_COUNTS } as const;

const newSampled = (name: string): Sampled => ({
  name,
  missedStep: -1,
  published: 0,
  acked: 0,
  failed: 0,
  failedSteps: 0,
  deadLettered: 0,
  ready: 0,
  leased: 0,
  delayed: 0,
  dead: 0,
});

const mean = (total: number, count: number): number | null =>
  count === 0 ? null : Math.round((total / count) * 10) / 10;
