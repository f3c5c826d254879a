import type { TopicPage } from '@rrmq/contract/internal';
import { NotInLog } from '@rrmq/raft';
import { type Reply, invalidParameter, jsonReply } from '../../replies/reply.ts';
import type { MaybeReply, Call } from '../../request/call.ts';
import type { Handlers, Input } from '../../request/handler-types.ts';
import { serveRead, pageOf } from '../../request/reads.ts';
import { pausedBody, statsBody } from './topic-body.ts';
import { type RankedTopic, TopicRankings } from './topic-ranking.ts';

type Query = Input<'listTopics'>['query'];

/** Creates the topic list handler for one node. */
export function topicLister(): Handlers['listTopics'] {
  const rankings = new TopicRankings();
  return (call, input) => {
    const { query } = input;
    if (query.includeParked !== undefined && query.topicFilter !== 'dead')
      return invalidParameter(
        'Query parameter "includeParked" requires "filter=dead". Add that filter, or remove "includeParked".',
      );
    const isDefaultOrder = [query.search, query.topicFilter, query.sort, query.reverse].every(
      (each) => each === undefined,
    );
    return serveRead(
      call,
      input,
      isDefaultOrder ? listInCreationOrder(call, query) : listRanked(call, query, rankings),
    );
  };
}

/** Number of topics scanned per event loop iteration. Scanning this many takes about 3 ms. */
const SCAN_BATCH_TOPICS = 10_000;

/**
 * Maximum number of event loop iterations spent on one page. If the client may see only a few of the topics, it gets a
 * partial page after this many.
 */
const PAGE_ITERATIONS_MAX = 100;

/** Lists topics in creation order. The cursor is a topic number, which increases with each topic created. */
function listInCreationOrder(call: Call, query: Query): () => MaybeReply {
  const { after, limit } = pageOf(query);
  const topics: TopicPage['topics'] = [];
  let [last, iterations] = [after, 0];
  const reply = (hasMore: boolean): Reply =>
    jsonReply(200, { topics, nextCursor: hasMore ? String(last) : null } satisfies TopicPage);
  return () => {
    iterations += 1;
    let scanned = 0;
    for (const { name, number } of call.node.queue.topicsAfter(last)) {
      if (topics.length === limit) return reply(true);
      if (scanned === SCAN_BATCH_TOPICS)
        return iterations === PAGE_ITERATIONS_MAX ? reply(true) : undefined;
      scanned += 1;
      last = number;
      if (call.grant.may('any-token', name)) topics.push(...rowOf(call, name, query));
    }
    return reply(false);
  };
}

/** Lists sorted or filtered topics. The cursor is an offset into the result. */
function listRanked(call: Call, query: Query, rankings: TopicRankings): () => MaybeReply {
  const { after, limit } = pageOf(query);
  const search = query.search?.toLowerCase() ?? '';
  const filter = query.includeParked === 'true' ? 'dead-or-parked' : query.topicFilter;
  const seesAll = search === '' && (!call.grant.hasToken || call.grant.may('admin'));
  let pending: Promise<unknown> | undefined;
  let outcome: readonly RankedTopic[] | Error | undefined;
  return () => {
    pending ??= rankings.by(call.node, query.sort ?? 'created', filter).then(
      (ranked) => (outcome = ranked),
      (error: Error) => (outcome = error),
    );
    if (outcome === undefined) return undefined;
    if (outcome instanceof Error) {
      const error = outcome;
      // A snapshot is replacing the state, so rank the topics again on the next attempt.
      if (error instanceof NotInLog) [pending, outcome] = [undefined, undefined];
      throw error;
    }
    const found = seesAll
      ? outcome
      : outcome.filter((topic) => topic.lowerName.includes(search) && isVisible(call, topic));
    const page = (query.reverse === 'true' ? found.toReversed() : found).slice(
      after,
      after + limit,
    );
    return jsonReply(200, {
      topics: page.flatMap((topic) =>
        rowOf(call, topic.name, query).map((row) =>
          Object.assign(row, describeParked(call, topic)),
        ),
      ),
      total: found.length,
      nextCursor: after + limit < found.length ? String(after + limit) : null,
    } satisfies TopicPage);
  };
}

type ParkedFields = Pick<TopicPage['topics'][number], 'parkedIn' | 'holdsParked'>;

/** Describes the parked jobs of a topic. Their origin is content, so the client must be able to read them. */
function describeParked({ grant }: Call, { name, deaths }: RankedTopic): ParkedFields {
  if (deaths === undefined || !grant.may('read', name)) return {};
  const parkedIn = deaths.parkedIn.filter((holder) => grant.may('read', holder));
  return {
    ...(parkedIn.length > 0 && { parkedIn }),
    ...(deaths.holdsParked && { holdsParked: true }),
  };
}

function isVisible(call: Call, topic: RankedTopic): boolean {
  if (!call.grant.may('any-token', topic.name)) return false;
  if (topic.deaths === undefined || topic.deaths.hasDead) return true;
  const { parkedIn, holdsParked } = describeParked(call, topic);
  return parkedIn !== undefined || holdsParked === true;
}

/** Returns the list entry for a topic, or an empty array if the topic has since been deleted. */
function rowOf({ node }: Call, name: string, { consistency }: Query): TopicPage['topics'] {
  const topic = node.queue.topic(name);
  if (topic === undefined) return [];
  const { number, version } = topic;
  const paused = pausedBody(node.queue, topic);
  return [{ name, number, version, paused, stats: statsBody(node, name, consistency) }];
}
