import type { ClusterView, MemberView, ProblemList, RrmqError, TopicSummary } from '@rrmq/client';
import { type MessageState, countIn } from '../../message-content.ts';
import { type MemberReport, matchesProtocol, reportsByNode } from '../../reports.ts';
import type { Session } from '../../session.ts';
import { tryProblems } from '../monitor/problems.ts';

/** The state of the cluster at one moment. */
export interface Sample {
  /** When the sample was taken, on the monotonic clock. */
  readonly atMs: number;
  readonly nodes: readonly NodeSample[];
  readonly topics: readonly TopicSample[];
  /** Whether the cluster has more topics than `topics` contains. */
  readonly isTruncated: boolean;
  readonly problems: ProblemList | RrmqError;
}

export interface NodeSample {
  readonly id: number;
  readonly url: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unreachable';
  /** The node's current term, or `undefined` if the node did not respond. */
  readonly term?: number | undefined;
  /** Number of log entries by which this node is behind the leader. */
  readonly lagEntries?: number | undefined;
  readonly appliedIndex?: number | undefined;
  /** Time that the node's disk takes to sync a write. */
  readonly syncMs?: number | undefined;
  /** Free disk space, or `null` if the node has not measured it. */
  readonly freeBytes?: number | null | undefined;
  /** Whether the node has enough disk space for more messages, according to the leader. */
  readonly room?: boolean | undefined;
}

/** A topic's counters. `number` is the topic's unique ID, which changes if the topic is deleted and recreated. */
export type TopicSample = Pick<TopicSummary, 'name' | 'number' | 'paused'> &
  Readonly<Record<MessageState | 'retrying' | 'published' | 'acked', number>>;

/** Maximum number of topics to fetch, so that polling once per second stays cheap. */
const TOPICS_MAX = 2000;

/** A node that takes longer than this to respond is shown as unreachable. */
const NODE_TIMEOUT_MS = 800;

/** Fetches the member list and the topics from the leader, and then asks each node for its own state. */
export async function takeSample(session: Session): Promise<Sample> {
  const { client, call } = session;
  const [view, { topics, isTruncated }, problems] = await Promise.all([
    client.cluster.status(call),
    topicsOf(session),
    tryProblems(session),
  ]);
  const reports = await fetchMemberStates(session, view);
  const nodes = view.members.map((member) => sampleNode(member, reports.get(member.id)));
  return { atMs: performance.now(), nodes, topics, isTruncated, problems };
}

async function topicsOf({
  client,
  call,
}: Session): Promise<Pick<Sample, 'topics' | 'isTruncated'>> {
  const topics: TopicSample[] = [];
  for await (const topic of client.topics.list(call)) {
    if (topics.length === TOPICS_MAX) return { topics, isTruncated: true };
    const { stats } = topic;
    const [waiting, completed] = [countIn(stats, 'waiting'), countIn(stats, 'completed')];
    topics.push({ ...topic, ...stats, retrying: stats.retrying ?? 0, waiting, completed });
  }
  return { topics, isTruncated: false };
}

/** The fields that a node reports about itself. These fields appear in both cluster views and status reports. */
type OwnState = Pick<MemberReport, 'node' | 'role' | 'term' | 'indexes' | 'syncMs' | 'disk'>;

/**
 * Fetches each member's state, keyed by member ID. If the other members cannot be reached directly, for example behind
 * a proxy, fetches their reports through the one reachable node.
 */
async function fetchMemberStates(
  session: Session,
  view: ClusterView,
): Promise<Map<number, OwnState>> {
  const { client, call } = session;
  const others = view.members.filter(({ id }) => id !== view.node);
  const responses = await Promise.all(
    others
      .filter(({ url }) => matchesProtocol(session, url))
      .map(({ url }) =>
        client.cluster
          .status({ ...call, from: url, sameCluster: true, timeoutMs: NODE_TIMEOUT_MS })
          .catch(() => undefined),
      ),
  );
  const direct = responses.filter((each) => each !== undefined);
  const needsRelay = others.length > 0 && direct.length === 0;
  const states = needsRelay ? (await reportsByNode(session)).values() : direct;
  return new Map([...states, view].map((state) => [state.node, state]));
}

function sampleNode(member: MemberView, view: OwnState | undefined): NodeSample {
  const { id, url, lagEntries, room } = member;
  if (view === undefined) return { id, url, role: 'unreachable', lagEntries, room };
  return {
    id,
    url,
    role: member.role === 'learner' && view.role === 'follower' ? 'learner' : roleOf(view),
    term: view.term,
    lagEntries: view.role === 'leader' ? 0 : lagEntries,
    appliedIndex: view.indexes.applied,
    syncMs: view.syncMs ?? undefined,
    freeBytes: view.disk.freeBytes,
    room,
  };
}

function roleOf({ role }: OwnState): NodeSample['role'] {
  return role === 'leader' || role === 'follower' ? role : 'candidate';
}

/** Number of rate samples kept per topic, which is more than any sparkline shows. */
const RATES_KEPT = 300;

/** A topic's recent rates in messages per second, oldest first. */
interface TopicRates {
  readonly published: readonly number[];
  readonly acked: readonly number[];
}

const none: TopicRates = { published: [], acked: [] };

/** The latest sample, and the rates computed from all samples so far. */
export interface History {
  readonly last: Sample | undefined;
  readonly rates: ReadonlyMap<number, TopicRates>;
}

export const noHistory: History = { last: undefined, rates: new Map() };

/** Returns the history with `sample` added. Deleted topics are dropped. */
export function withSample({ last, rates }: History, sample: Sample): History {
  if (last === undefined) return { last: sample, rates };
  const seconds = (sample.atMs - last.atMs) / 1000;
  if (seconds <= 0) return { last, rates };
  const before = new Map(last.topics.map((topic) => [topic.number, topic]));
  const next = sample.topics.map((topic): [number, TopicRates] => {
    const earlier = before.get(topic.number);
    const known = rates.get(topic.number) ?? none;
    return [
      topic.number,
      earlier === undefined ? known : withNewRates(known, earlier, topic, seconds),
    ];
  });
  return { last: sample, rates: new Map(next) };
}

export function ratesOf({ rates }: History, { number }: TopicSample): TopicRates {
  return rates.get(number) ?? none;
}

function withNewRates(
  known: TopicRates,
  from: TopicSample,
  to: TopicSample,
  seconds: number,
): TopicRates {
  const add = (list: readonly number[], count: number): number[] => [
    ...list.slice(1 - RATES_KEPT),
    Math.max(0, count / seconds),
  ];
  return {
    published: add(known.published, to.published - from.published),
    acked: add(known.acked, to.acked - from.acked),
  };
}
