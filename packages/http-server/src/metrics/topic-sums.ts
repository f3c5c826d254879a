import { setImmediate } from 'node:timers/promises';
import { hasDeliveryLimits } from '@rrmq/contract/internal';
import type { QueueView, TopicStats } from '@rrmq/queue';
import { type RateUsage, toWallTime } from '@rrmq/queue/internal';
import { sizesOf } from '../json/topic-sizes.ts';
import { type Sample, counter, gauge } from './exposition.ts';

/** Maximum number of topics that get their own `topic` label in the metrics. Each such topic produces about 20 samples. */
export const LABELS_MAX = 100;

/** The label shared by all topics that do not have their own. */
export const OTHERS = 'other';

/** Topics with longer names do not get their own label, because the name would bloat the output and be unreadable. */
const NAME_LENGTH_MAX = 128;

type Counts = Record<Count, number>;

/** Number of topics read per event loop iteration. Reading this many takes about 0.5 ms. */
const BATCH_TOPICS = 500;

/** The search for a topic's oldest ready message can take a few ms, so a scrape yields after this much work. */
const SLICE_MS = 5;

type Count =
  | Exclude<keyof TopicStats, 'discarded' | 'jobData'>
  | keyof TopicStats['discarded']
  | 'flowBytes';

export interface TopicSum {
  readonly topic: string;
  readonly counts: Readonly<Counts>;
  /**
   * Publish time of the oldest message that is not a dead letter, in ms since the Unix epoch. Not available for the
   * `other` label.
   */
  readonly oldestPublishedAt: number | undefined;
  /**
   * Number of ready messages held back by a rate or concurrency limit. Like `copied`, it is not available for the
   * `other` label.
   */
  readonly heldBack?: number | undefined;
  readonly available?: number | undefined;
  /** Time in seconds since the longest-waiting ready message became ready. */
  readonly readyAge?: number | undefined;
  /** 1 if another topic sends its dead letters to this one, otherwise 0. */
  readonly deadLetterTarget?: number | undefined;
  /** 1 if the topic or its keys have a rate or concurrency limit, otherwise 0. */
  readonly limited?: number | undefined;
  /** The topic's own rates. A topic with `rateFrom` has none, so that a sum counts each rate once. */
  readonly rates?: RateUsage['rates'] | undefined;
  readonly copied?: number | undefined;
  readonly copiesMade?: number | undefined;
}

/** Gauges that describe a topic's current contents. */
const LIVE = [
  'ready',
  'leased',
  'delayed',
  'waiting',
  'dead',
  'completed',
  'bytes',
  'deadBytes',
  'completedBytes',
  'flowBytes',
] as const;

/** Counters that only increase while a topic exists. */
const GROWING = [
  'published',
  'acked',
  'delivered',
  'failed',
  'deadLettered',
  'redriven',
  'expired',
  'overflow',
  'purged',
  'deduplicated',
  'replaced',
  'deadRemoved',
  'deadCopiesLost',
] as const;

const TOTALS = ['ready', 'leased', 'delayed', 'dead', 'published', 'acked'] as const;

type Totals = Record<'topics' | (typeof TOTALS)[number], number>;

const ALL = [...LIVE, ...GROWING] satisfies Count[];

/**
 * Aggregates topic statistics under a bounded number of metric labels. The oldest topics get their own label, and the
 * rest are summed under the label `other`. A topic never moves out of `other`, and the counters of `other` never
 * decrease, because Prometheus would treat a decrease as a reset. After one full scan, only topics that have changed or
 * that have their own label are read.
 */
export class TopicSums {
  readonly #queue: QueueView;
  /** Names of the topics that have their own label, by topic number. */
  readonly #labeled = new Map<number, string>();
  /** The highest number of any topic that has been counted under the `other` label. */
  #lastOther = 0;
  /** The last counts read for each topic under `other`, by topic number. */
  readonly #others = new Map<number, Counts>();
  /** The totals for the `other` label. The counters still include topics that have been deleted. */
  readonly #otherTotals = emptyCounts();
  /** The `deadLetterTo` topic of each topic that has one, by topic number. */
  readonly #targets = new Map<number, string>();
  #updating: Promise<void> | undefined;

  constructor(queue: QueueView) {
    this.#queue = queue;
  }

  /** Returns the sums. `now` is the log time. */
  async read(now: number): Promise<TopicSum[]> {
    await this.#update();
    const sums: TopicSum[] = [];
    const targets = new Set(this.#targets.values());
    let yieldedAt = performance.now();
    for (const [number, topic] of this.#labeled) {
      if (performance.now() - yieldedAt > SLICE_MS) {
        await setImmediate();
        yieldedAt = performance.now();
      }
      const stats = this.#statsOf(number, topic);
      if (stats === undefined) continue; // deleted since the update
      const {
        oldestPublishedAt,
        oldestReadyAt = stats.ready === 0 ? now : undefined,
        heldBack,
        available,
        copiesMade = 0,
      } = this.#queue.activity(topic, now, true) ?? {};
      const { subscribers = [] } = this.#queue.subscriptions(topic) ?? {};
      const settings = this.#queue.topic(topic)?.settings;
      const hasSubscribers = subscribers.length > 0;
      sums.push({
        topic,
        counts: countsOf(stats),
        oldestPublishedAt: oldestPublishedAt && toWallTime(this.#queue, oldestPublishedAt),
        heldBack,
        available,
        readyAge:
          oldestReadyAt === undefined
            ? undefined
            : Math.max(0, now - this.#queue.aheadMs - toWallTime(this.#queue, oldestReadyAt)) /
              1000,
        deadLetterTarget: Number(targets.has(topic)),
        limited: settings && Number(hasDeliveryLimits(settings)),
        rates:
          settings?.rateFrom === undefined ? this.#queue.rates.usage(topic, now)?.rates : undefined,
        copied: hasSubscribers
          ? subscribers.reduce((sum, each) => sum + each.copied, 0)
          : undefined,
        copiesMade: hasSubscribers || copiesMade > 0 ? copiesMade : undefined,
      });
    }
    if (this.#lastOther > 0) {
      sums.push({ topic: OTHERS, counts: { ...this.#otherTotals }, oldestPublishedAt: undefined });
    }
    return sums;
  }

  /** Returns the totals across all topics. */
  async totals(): Promise<Totals> {
    await this.#update();
    const { ready, leased, delayed, dead, published, acked } = this.#otherTotals;
    const topics = this.#queue.topicCount;
    const totals = { topics, ready, leased, delayed, dead, published, acked };
    for (const topic of this.#labeled.values()) {
      const stats = this.#queue.stats(topic);
      for (const count of TOTALS) totals[count] += stats?.[count] ?? 0;
    }
    return totals;
  }

  /** Returns the totals of some topics. This is slower than `totals`, because it visits every topic. */
  async totalsOf(includes: (topic: string) => boolean): Promise<Totals> {
    const totals = { topics: 0, ready: 0, leased: 0, delayed: 0, dead: 0, published: 0, acked: 0 };
    for (const [index, name] of this.#queue.topics().entries()) {
      if (index % BATCH_TOPICS === BATCH_TOPICS - 1) await setImmediate();
      const stats = includes(name) ? this.#queue.stats(name) : undefined;
      if (stats === undefined) continue;
      totals.topics += 1;
      for (const count of TOTALS) totals[count] += stats[count];
    }
    return totals;
  }

  /** Updates the sums. Concurrent callers share one update, because the sums are inconsistent during an update. */
  #update(): Promise<void> {
    this.#updating ??= this.#refreshChanged().finally(() => (this.#updating = undefined));
    return this.#updating;
  }

  async #refreshChanged(): Promise<void> {
    const changed = this.#queue.takeChangedTopics();
    if (changed === undefined) await this.#refreshAll();
    else await this.#refresh([...changed].toSorted(([a], [b]) => a - b));
  }

  async #refreshAll(): Promise<void> {
    const deleted = new Map([
      ...this.#labeled,
      ...[...this.#others.keys()].map((each) => [each, ''] as const),
    ]);
    for (let last = 0; ;) {
      const batch: [number, string][] = [];
      for (const { number, name } of this.#queue.topicsAfter(last)) {
        batch.push([number, name]);
        deleted.delete(number);
        if (batch.length === BATCH_TOPICS) break;
      }
      await this.#refresh(batch);
      if (batch.length < BATCH_TOPICS) break;
      last = batch.at(-1)?.[0] ?? last;
    }
    await this.#refresh([...deleted]);
  }

  /**
   * Refreshes the counts of the given topics. The list must be sorted by topic number and may include deleted topics.
   */
  async #refresh(topics: readonly (readonly [number, string])[]): Promise<void> {
    for (const [index, [number, name]] of topics.entries()) {
      if (index % BATCH_TOPICS === BATCH_TOPICS - 1) await setImmediate();
      const stats = this.#statsOf(number, name);
      if (stats === undefined) this.#remove(number);
      else this.#record(number, name, stats);
    }
  }

  #statsOf(number: number, name: string): TopicStats | undefined {
    return this.#queue.topic(name)?.number === number ? this.#queue.stats(name) : undefined;
  }

  #record(number: number, name: string, stats: TopicStats): void {
    const target = this.#queue.topic(name)?.settings.deadLetterTo;
    if (target === undefined) this.#targets.delete(number);
    else this.#targets.set(number, target.topic);
    if (this.#labeled.has(number)) return;
    const before = this.#others.get(number);
    const isLabelAvailable = number > this.#lastOther && this.#labeled.size < LABELS_MAX;
    if (before === undefined && isLabelAvailable && canBeLabel(name)) {
      this.#labeled.set(number, name);
      return;
    }
    this.#lastOther = Math.max(this.#lastOther, number);
    const counts = countsOf(stats);
    this.#others.set(number, counts);
    for (const count of ALL) this.#otherTotals[count] += counts[count] - (before?.[count] ?? 0);
  }

  #remove(number: number): void {
    this.#labeled.delete(number);
    this.#targets.delete(number);
    const before = this.#others.get(number);
    if (before === undefined) return;
    this.#others.delete(number);
    for (const count of LIVE) this.#otherTotals[count] -= before[count];
  }
}

export const canBeLabel = (name: string): boolean =>
  name !== OTHERS && name.length <= NAME_LENGTH_MAX;

const countsOf = (stats: TopicStats): Counts => ({
  waiting: 0,
  completed: 0,
  deduplicated: 0,
  replaced: 0,
  deadRemoved: 0,
  deadCopiesLost: 0,
  ...stats,
  ...stats.discarded,
  ...sizesOf(stats),
});

const emptyCounts = (): Counts =>
  Object.fromEntries(ALL.map((count) => [count, 0])) as Record<Count, number>;

const STATES = ['ready', 'leased', 'delayed', 'waiting', 'dead'] as const;
const CAUSES = ['expired', 'overflow', 'purged'] as const;

/** Returns the per-topic metrics. `now` is the log time. */
export function topicMetrics(sums: readonly TopicSum[], now: number): string[] {
  const of = (count: keyof TopicSum['counts']): Sample[] =>
    sums.map(({ topic, counts }) => ({ labels: { topic }, value: counts[count] }));
  const by = (label: string, counts: readonly (keyof TopicSum['counts'])[]): Sample[] =>
    counts.flatMap((each) =>
      sums.map(({ topic, counts: all }) => ({
        labels: { topic, [label]: each },
        value: all[each],
      })),
    );
  const ages = sums.flatMap(({ topic, oldestPublishedAt }) => {
    if (oldestPublishedAt === undefined) return [];
    return [{ labels: { topic }, value: Math.max(0, now - oldestPublishedAt) / 1000 }];
  });
  return [
    gauge(
      'rrmq_topic_messages',
      'Messages in a topic, by state. A suspended durable job counts as waiting.',
      by('state', STATES),
    ),
    gauge(
      'rrmq_topic_bytes',
      'Total size of the unfinished messages, with their steps, signals and output.',
      of('bytes'),
    ),
    gauge(
      'rrmq_topic_stored_bytes',
      'Total size of the data in a topic, including dead letters, completed messages and flows, but without their metadata.',
      sums.map(({ topic, counts: { bytes, deadBytes, completedBytes, flowBytes } }) => ({
        labels: { topic },
        value: bytes + deadBytes + completedBytes + flowBytes,
      })),
    ),
    gauge('rrmq_topic_completed_messages', 'Retained completed messages.', of('completed')),
    gauge(
      'rrmq_topic_completed_bytes',
      'Total size of the retained completed messages, with their results, steps, signals and output.',
      of('completedBytes'),
    ),
    gauge(
      'rrmq_topic_oldest_message_age_seconds',
      'Age of the oldest message, excluding dead letters.',
      ages,
    ),
    ...labeledMetrics(sums),
    ...rateMetrics(sums),
    ...counterMetrics(of, by),
  ];
}

/** Returns the metrics that have no sample for the `other` label. */
function labeledMetrics(sums: readonly TopicSum[]): string[] {
  const known = (field: Exclude<keyof TopicSum, 'topic' | 'counts' | 'rates'>): Sample[] =>
    sums.flatMap(({ topic, [field]: value }) =>
      value === undefined ? [] : { labels: { topic }, value },
    );
  return [
    gauge(
      'rrmq_topic_oldest_ready_age_seconds',
      'Time since the longest-waiting ready message became ready, or 0 if no message is ready.',
      known('readyAge'),
    ),
    gauge(
      'rrmq_topic_available_messages',
      'Ready messages that a consumer could receive now, given pauses, limits and key order.',
      known('available'),
    ),
    gauge(
      'rrmq_topic_dead_letter_target',
      '1 if another topic sends its dead letters to this topic, otherwise 0.',
      known('deadLetterTarget'),
    ),
    gauge(
      'rrmq_topic_limited',
      '1 if the topic or its keys have a rate or concurrency limit, otherwise 0.',
      known('limited'),
    ),
    gauge(
      'rrmq_topic_held_back_messages',
      'Ready messages held back by a rate or concurrency limit.',
      known('heldBack'),
    ),
    gauge(
      'rrmq_topic_copies',
      'Messages copied to the subscribers of a topic. Decreases when a subscription is deleted.',
      known('copied'),
    ),
    counter(
      'rrmq_topic_copied_total',
      'Copies that this node has made since it started, including those in replayed log entries.',
      known('copiesMade'),
    ),
  ];
}

function rateMetrics(sums: readonly TopicSum[]): string[] {
  const of = (field: 'limit' | 'used'): Sample[] =>
    sums.flatMap(({ topic, rates = [] }) =>
      rates.map(({ unit = '', periodMs, [field]: value }) => ({
        labels: { topic, unit, period_seconds: periodMs / 1000 },
        value,
      })),
    );
  return [
    gauge('rrmq_topic_rate_limit', 'Limit of each rate that a topic owns.', of('limit')),
    gauge(
      'rrmq_topic_rate_used',
      'Amount of each rate that the topics that share it have used within the last period.',
      of('used'),
    ),
  ];
}

function counterMetrics(
  of: (count: Count) => Sample[],
  by: (label: string, counts: readonly Count[]) => Sample[],
): string[] {
  return [
    counter('rrmq_topic_published_total', 'Messages published.', of('published')),
    counter(
      'rrmq_topic_delivered_total',
      'Message deliveries, including redeliveries and resumes of durable jobs.',
      of('delivered'),
    ),
    counter('rrmq_topic_acked_total', 'Messages acked or popped.', of('acked')),
    counter(
      'rrmq_topic_failed_total',
      'Failed deliveries (nacks and expired leases).',
      of('failed'),
    ),
    counter(
      'rrmq_topic_dead_lettered_total',
      'Messages moved to the dead-letter queue.',
      of('deadLettered'),
    ),
    counter(
      'rrmq_topic_discarded_total',
      'Messages discarded by expiry, overflow or purge, by cause.',
      by('cause', CAUSES),
    ),
    counter(
      'rrmq_topic_deduplicated_total',
      'Messages dropped because their dedup ID was taken.',
      of('deduplicated'),
    ),
    counter(
      'rrmq_topic_replaced_total',
      'Messages that replaced the job with their dedup ID.',
      of('replaced'),
    ),
    counter(
      'rrmq_topic_dead_removed_total',
      'Dead letters deleted by deadRetention.',
      of('deadRemoved'),
    ),
    counter(
      'rrmq_topic_dead_copies_lost_total',
      'Dead letters that were not copied because the copyDeadTo topic was missing.',
      of('deadCopiesLost'),
    ),
  ];
}
