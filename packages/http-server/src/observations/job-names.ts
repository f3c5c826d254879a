import type { HistoryBody } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import type { WatchedTopic } from '@rrmq/queue/internal';
import { counter, histogram } from '../metrics/exposition.ts';
import { OTHERS, canBeLabel } from '../metrics/topic-sums.ts';
import { type NameCounter, NameCounts } from './name-counts.ts';
import { RecurringNames } from './recurring-names.ts';

/** Applications have a few dozen names per topic. */
export const TOPIC_NAMES_MAX = 100;

/** Each name takes about 1.5 KB of memory, and 17 samples in a scrape. */
export const NODE_NAMES_MAX = 1000;

const HOUR_MS = 3_600_000;

interface TopicNames {
  readonly topic: WatchedTopic;
  readonly names: Map<string, NameCounts>;
  /** The jobs whose names have no counts of their own. */
  others: NameCounts | undefined;
}

/**
 * Counts outcomes and run times by job name. Once there is no room, a new name replaces one with
 * at most half as many recent jobs, and needs two jobs for that. Names with unique IDs therefore
 * replace nothing, which keeps the series stable, and they give way to any name that recurs.
 */
export class JobNames {
  readonly #clock: Pick<QueueView, 'time'>;
  /** The topics that have counts, by number. */
  readonly #topics = new Map<number, TopicNames>();
  #size = 0;
  #recurring: RecurringNames | undefined;
  #hour = 0;

  constructor(clock: Pick<QueueView, 'time'>) {
    this.#clock = clock;
  }

  /** Counts the completion of `count` consecutive jobs. */
  complete(topic: WatchedTopic, name: string, first: number, count: number): void {
    this.#noteJobs(topic, name, first, count)?.add('completed', this.#clock.time, count);
  }

  fail(topic: WatchedTopic, name: string, what: 'failed' | 'failedSteps', sequence: number): void {
    this.#noteJobs(topic, name, sequence, 1)?.add(what, this.#clock.time, 1);
  }

  addTime(topic: WatchedTopic, name: string, runMs: number, count: number): void {
    const own =
      this.#topics.get(topic.number)?.names.get(name) ??
      // A job that is canceled has no other outcome that would have added its name.
      (this.#hasRoom(topic) && canBeLabel(name) ? this.#open(topic, name, 0) : undefined);
    (own ?? this.#findOthers(topic))?.addTime(this.#clock.time, runMs, count);
  }

  /** Lists the names that had an outcome in the hour before log time `at`. */
  listRecent(topicNumber: number, at: number): NonNullable<HistoryBody['names']> {
    const { names, others } = this.#topics.get(topicNumber) ?? {};
    const sorted = [...(names ?? [])].toSorted(([a], [b]) => (a < b ? -1 : 1));
    return [...sorted, [null, others] as const].flatMap(([name, counts]) => {
      if (counts === undefined) return [];
      const { runMs, timed, ...outcomes } = counts.readRecent(at);
      if (outcomes.completed + outcomes.failed + outcomes.failedSteps + timed === 0) return [];
      const meanMs = timed === 0 ? null : Math.round((runMs / timed) * 10) / 10;
      return [{ name, ...outcomes, runMs: meanMs, totalRunMs: runMs }];
    });
  }

  /** Frees the names of deleted topics. */
  prune(queue: Pick<QueueView, 'topic'>): void {
    for (const { topic, names } of this.#topics.values()) {
      if (queue.topic(topic.name)?.number === topic.number) continue;
      this.#topics.delete(topic.number);
      this.#size -= names.size;
    }
  }

  /** Formats the metrics of the topics that `isVisible` selects. */
  metrics(queue: Pick<QueueView, 'topic'>, isVisible: (topic: string) => boolean): string[] {
    this.prune(queue);
    const all = [...this.#topics.values()]
      .filter(({ topic }) => canBeLabel(topic.name) && isVisible(topic.name))
      .flatMap(({ names, others }) => [...names.values(), ...(others ? [others] : [])]);
    const samplesOf = (outcome: NameCounter) =>
      all.map(({ labels, totals }) => ({ labels, value: totals[outcome] }));
    return [
      counter(
        'rrmq_job_completed_total',
        'Jobs acked or popped while this node was the leader, by job name.',
        samplesOf('completed'),
      ),
      counter(
        'rrmq_job_failed_total',
        'Failed attempts (nacks, rejections and expired leases) while this node was the leader, by job name.',
        samplesOf('failed'),
      ),
      counter(
        'rrmq_job_failed_steps_total',
        'Failed runs of step functions while this node was the leader, by job name.',
        samplesOf('failedSteps'),
      ),
      histogram(
        'rrmq_job_run_seconds',
        'Total time of all runs of each job that finished while this node was the leader, by job name.',
        all.map(({ runs }) => runs),
      ),
    ];
  }

  /** Adds jobs to the weight of their name, and returns the counts that their outcome belongs to. */
  #noteJobs(
    topic: WatchedTopic,
    name: string,
    first: number,
    count: number,
  ): NameCounts | undefined {
    const at = this.#clock.time;
    if (at >= (this.#hour + 1) * HOUR_MS) this.#age(at);
    const own =
      this.#topics.get(topic.number)?.names.get(name) ?? this.#admit(topic, name, at, first);
    if (own === undefined) return this.#findOthers(topic);
    if (own.lastSequence !== first) own.weight += count;
    own.lastSequence = first;
    return own;
  }

  #hasRoom({ number }: WatchedTopic): boolean {
    const { size = 0 } = this.#topics.get(number)?.names ?? {};
    return size < TOPIC_NAMES_MAX && this.#size < NODE_NAMES_MAX;
  }

  /** Gives a new name its own counts, if there is room or the name deserves it more than another. */
  #admit(topic: WatchedTopic, name: string, at: number, sequence: number): NameCounts | undefined {
    if (!canBeLabel(name)) return undefined;
    if (this.#hasRoom(topic)) return this.#open(topic, name, 0);
    const jobs = (this.#recurring ??= new RecurringNames()).add(topic.number, name, sequence);
    // Searching only when the count has doubled keeps the cost per job low.
    if (jobs < 2 || (jobs & (jobs - 1)) !== 0) return undefined;
    const own = this.#topics.get(topic.number);
    const rivals = own?.names.size === TOPIC_NAMES_MAX ? [own] : this.#topics.values();
    const weakest = findWeakest(rivals);
    if (weakest === undefined || weakest.counts.weight * 2 > jobs) return undefined;
    this.#remove(weakest.owner, weakest.counts, at);
    return this.#open(topic, name, jobs - 1);
  }

  #open(topic: WatchedTopic, name: string, weight: number): NameCounts {
    const counts = new NameCounts(topic.name, name);
    counts.weight = weight;
    this.#openTopic(topic).names.set(name, counts);
    this.#size += 1;
    return counts;
  }

  #openTopic({ name, number }: WatchedTopic): TopicNames {
    const known = this.#topics.get(number);
    if (known !== undefined) return known;
    const created = { topic: { name, number }, names: new Map(), others: undefined };
    this.#topics.set(number, created);
    return created;
  }

  #remove(owner: TopicNames, counts: NameCounts, at: number): void {
    owner.names.delete(counts.labels.name);
    this.#size -= 1;
    if (owner.names.size === 0) this.#topics.delete(owner.topic.number);
    else this.#findOthers(owner.topic)?.addRecent(counts, at);
  }

  #findOthers(topic: WatchedTopic): NameCounts | undefined {
    if (!this.#topics.has(topic.number) && this.#topics.size >= NODE_NAMES_MAX) return undefined;
    return (this.#openTopic(topic).others ??= new NameCounts(topic.name, OTHERS));
  }

  #age(at: number): void {
    const hour = Math.floor(at / HOUR_MS);
    const halvings = hour - this.#hour;
    this.#hour = hour;
    this.#recurring?.age(halvings);
    for (const { names } of this.#topics.values())
      for (const counts of names.values()) counts.weight /= 2 ** halvings;
  }
}

function findWeakest(
  owners: Iterable<TopicNames>,
): { owner: TopicNames; counts: NameCounts } | undefined {
  let weakest: { owner: TopicNames; counts: NameCounts } | undefined;
  for (const owner of owners) {
    for (const counts of owner.names.values())
      if (counts.weight < (weakest?.counts.weight ?? Infinity)) weakest = { owner, counts };
  }
  return weakest;
}
