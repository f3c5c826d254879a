import { setImmediate } from 'node:timers/promises';
import type { V1ParameterValue } from '@rrmq/contract';
import { type ServingNode, logTimeOf } from '../../node/serving-node.ts';
import { passesFilter } from '../../observations/filters.ts';
import { findParkedTopics } from './parked-topics.ts';

type Sort = V1ParameterValue<'sort'> | 'created';
type Filter = V1ParameterValue<'topicFilter'> | 'dead-or-parked' | undefined;

export interface RankedTopic {
  readonly name: string;
  readonly lowerName: string;
  /** The sort key. Topics with a lower value come first. */
  readonly rank: number;
  /** Set by the filter `dead-or-parked`. What a client learns of it depends on the topics that it may read. */
  readonly deaths?: {
    readonly hasDead: boolean;
    readonly parkedIn: readonly string[];
    readonly holdsParked: boolean;
  };
}

/** Number of topics ranked or sorted per event loop iteration. Handling this many takes about 2 ms. */
const BATCH_TOPICS = 2000;

/**
 * A sorted topic list is cached for this many times as long as it took to compute. That limits the cost of sorting to
 * 0.5% of a core.
 */
const CACHE_FACTOR = 200;

/**
 * Maximum time that a sorted topic list is cached. On a busy node, other work inflates the measured sorting time,
 * so `CACHE_FACTOR` alone would keep the list for too long.
 */
const CACHE_MS_MAX = 15_000;

interface Ranking {
  readonly topics: Promise<readonly RankedTopic[]>;
  /** A fingerprint of the set of topics. The fingerprint changes when a topic is created or deleted. */
  readonly fingerprint: string;
  readonly appliedIndex: number;
  cachedUntilMs: number;
}

/** Caches the sorted list of topics for each requested sort order and filter. The cache is shared by all requests. */
export class TopicRankings {
  readonly #rankings = new Map<string, Ranking>();

  by(node: ServingNode, sort: Sort, filter: Filter): Promise<readonly RankedTopic[]> {
    const key = `${sort} ${filter}`;
    const { topicsCreated, topicCount, appliedIndex } = node.queue;
    const fingerprint = `${topicsCreated} ${topicCount}`;
    const known = this.#rankings.get(key);
    if (known?.fingerprint === fingerprint) {
      const isRate = sort === 'published' || sort === 'acked' || filter === 'unconsumed';
      const isFixed = filter === undefined && (sort === 'name' || sort === 'created');
      const isCurrent = isFixed || (!isRate && known.appliedIndex === appliedIndex);
      if (isCurrent || performance.now() < known.cachedUntilMs) return known.topics;
    }
    const startedMs = performance.now();
    const ranking = {
      topics: rank(node, sort, filter),
      fingerprint,
      appliedIndex,
      cachedUntilMs: Infinity,
    };
    this.#rankings.set(key, ranking);
    ranking.topics.then(
      () =>
        (ranking.cachedUntilMs =
          startedMs + Math.min((performance.now() - startedMs) * CACHE_FACTOR, CACHE_MS_MAX)),
      () => this.#rankings.delete(key),
    );
    return ranking.topics;
  }
}

async function rank(
  node: ServingNode,
  sort: Sort,
  filter: Filter,
): Promise<readonly RankedTopic[]> {
  const nowMs = logTimeOf(node);
  const ranked: RankedTopic[] = [];
  const parked = filter === 'dead-or-parked' ? await findParkedTopics(node.queue) : undefined;
  const ownFilter = filter === 'dead-or-parked' ? 'dead' : filter;
  for (const [index, name] of node.queue.topics().entries()) {
    if (index % BATCH_TOPICS === BATCH_TOPICS - 1) await setImmediate();
    const passes = ownFilter === undefined || passesFilter(node.queue, name, ownFilter, nowMs);
    const deaths = parked && {
      hasDead: passes,
      parkedIn: parked.holdersOf.get(name) ?? [],
      holdsParked: parked.holders.has(name),
    };
    const hasParked = deaths !== undefined && (deaths.holdsParked || deaths.parkedIn.length > 0);
    if (!passes && !hasParked) continue;
    ranked.push({
      name,
      lowerName: name.toLowerCase(),
      rank: rankOf(node, name, sort, nowMs),
      ...(deaths && { deaths }),
    });
  }
  return sort === 'created' ? ranked : sortInBatches(ranked);
}

function rankOf({ queue }: ServingNode, topic: string, sort: Sort, nowMs: number): number {
  switch (sort) {
    case 'name':
    case 'created':
      return 0;
    case 'oldest':
      return queue.activity(topic, nowMs)?.oldestPublishedAt ?? Number.MAX_SAFE_INTEGER;
    case 'published':
      return -(queue.activity(topic, nowMs)?.rates.publishedPerSecond ?? 0);
    case 'acked':
      return -(queue.activity(topic, nowMs)?.rates.ackedPerSecond ?? 0);
    default:
      return -(queue.stats(topic)?.[sort] ?? 0);
  }
}

/** Merge-sorts topics, yielding to the event loop between halves. V8's sort merges two sorted halves in linear time. */
async function sortInBatches(topics: readonly RankedTopic[]): Promise<RankedTopic[]> {
  if (topics.length <= BATCH_TOPICS) return topics.toSorted(compare);
  const first = await sortInBatches(topics.slice(0, topics.length >> 1));
  await setImmediate();
  const second = await sortInBatches(topics.slice(topics.length >> 1));
  return first.concat(second).toSorted(compare);
}

function compare(a: RankedTopic, b: RankedTopic): number {
  if (a.rank !== b.rank) return a.rank - b.rank;
  return a.lowerName < b.lowerName ? -1 : Number(a.lowerName > b.lowerName);
}
