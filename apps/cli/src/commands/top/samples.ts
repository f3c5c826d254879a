import type { ClusterView, MemberView, TopicSummary } from '@rrmq/client';
import type { MessageState } from '../../message-content.ts';
import { type MemberReport, mayAsk, reportsByNode } from '../../reports.ts';
import type { Session } from '../../session.ts';

/** The state of the cluster at one moment. */
export interface Sample {
  /** Monotonic time. */
  readonly atMs: number;
  readonly nodes: readonly NodeSample[];
  readonly topics: readonly TopicSample[];
  /** Whether there are more topics than `topics` holds. */
  readonly isTruncated: boolean;
}

export interface NodeSample {
  readonly id: number;
  readonly url: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'silent';
  /** Unknown for a silent node, as most of what follows. */
  readonly term?: number | undefined;
  /** Entries that the leader has and this node lacks. */
  readonly lagEntries?: number | undefined;
  readonly appliedIndex?: number | undefined;
  /** How long its disk takes to make a write durable. */
  readonly syncMs?: number | undefined;
  /** `null`: not known. */
  readonly freeBytes?: number | null | undefined;
  /** Whether it has room for more messages, as far as the leader knows. */
  readonly room?: boolean | undefined;
}

/** Its `number` tells a topic from a later one of the same name. */
export type TopicSample = Pick<TopicSummary, 'name' | 'number' | 'paused'> &
  Pick<TopicSummary['stats'], MessageState | 'published' | 'acked'>;

/** More topics than anybody looks at, and few enough to ask for each second. */
const TOPICS_MAX = 2000;

/** A node that takes longer to answer is shown as silent. */
const NODE_MS = 800;

/** Asks the leader for members and topics, and each node for itself. */
export async function takeSample(session: Session): Promise<Sample> {
  const { client, call } = session;
  const [view, { topics, isTruncated }] = await Promise.all([
    client.cluster.status(call),
    topicsOf(session),
  ]);
  const reports = await askMembers(session, view);
  const nodes = view.members.map((member) => sampleNode(member, reports.get(member.id)));
  return { atMs: performance.now(), nodes, topics, isTruncated };
}

async function topicsOf({
  client,
  call,
}: Session): Promise<Pick<Sample, 'topics' | 'isTruncated'>> {
  const topics: TopicSample[] = [];
  for await (const topic of client.topics.list(call)) {
    if (topics.length === TOPICS_MAX) return { topics, isTruncated: true };
    topics.push({ ...topic, ...topic.stats });
  }
  return { topics, isTruncated: false };
}

/** What a node says of itself, in its view and in its report. */
type OwnState = Pick<MemberReport, 'node' | 'role' | 'term' | 'indexes' | 'syncMs' | 'disk'>;

/** By id. When no other member can be reached from here, as behind a proxy, a node asks them. */
async function askMembers(session: Session, view: ClusterView): Promise<Map<number, OwnState>> {
  const { client, call } = session;
  const others = view.members.filter(({ id }) => id !== view.node);
  const asked = await Promise.all(
    others
      .filter(({ url }) => mayAsk(session, url))
      .map(({ url }) =>
        client.cluster.status({ ...call, from: url, timeoutMs: NODE_MS }).catch(() => undefined),
      ),
  );
  const direct = asked.filter((each) => each !== undefined);
  const isOutside = others.length > 0 && direct.length === 0;
  const states = isOutside ? (await reportsByNode(session)).values() : direct;
  return new Map([...states, view].map((state) => [state.node, state]));
}

function sampleNode(member: MemberView, view: OwnState | undefined): NodeSample {
  const { id, url, lagEntries, room } = member;
  if (view === undefined) return { id, url, role: 'silent', lagEntries, room };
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

/** Rates kept of each topic: more than any terminal is wide. */
const KEPT = 300;

/** How fast a topic moved between the last samples, in messages a second, the newest last. */
interface TopicRates {
  readonly published: readonly number[];
  readonly acked: readonly number[];
}

const none: TopicRates = { published: [], acked: [] };

/** The samples so far: the last one, and what the counters did between them. */
export interface History {
  readonly last: Sample | undefined;
  readonly rates: ReadonlyMap<number, TopicRates>;
}

export const noHistory: History = { last: undefined, rates: new Map() };

/** The history with one more sample. Topics that are gone are forgotten. */
export function withSample({ last, rates }: History, sample: Sample): History {
  if (last === undefined) return { last: sample, rates };
  const seconds = (sample.atMs - last.atMs) / 1000;
  if (seconds <= 0) return { last, rates };
  const before = new Map(last.topics.map((topic) => [topic.number, topic]));
  const next = sample.topics.map((topic): [number, TopicRates] => {
    const earlier = before.get(topic.number);
    const known = rates.get(topic.number) ?? none;
    return [topic.number, earlier === undefined ? known : longer(known, earlier, topic, seconds)];
  });
  return { last: sample, rates: new Map(next) };
}

export function ratesOf({ rates }: History, { number }: TopicSample): TopicRates {
  return rates.get(number) ?? none;
}

function longer(
  known: TopicRates,
  from: TopicSample,
  to: TopicSample,
  seconds: number,
): TopicRates {
  const add = (list: readonly number[], count: number): number[] => [
    ...list.slice(1 - KEPT),
    Math.max(0, count / seconds),
  ];
  return {
    published: add(known.published, to.published - from.published),
    acked: add(known.acked, to.acked - from.acked),
  };
}
