// Finds a job by the ID or the dedup ID that it was published with, wherever it is now.
import { ByteReader } from '../bytes/byte-reader.ts';
import type { JobId, JobIdentity, JobLinks } from '../message/job-fields.ts';
import { jobFieldsIn } from '../message/message-encoding.ts';
import { readable } from '../observations/write-only.ts';
import { readCompleted } from '../state/jobs/completed-page.ts';
import { findRerunWith, findUnique } from '../state/jobs/dedup-holders.ts';
import type { Read } from '../state/jobs/flows-view.ts';
import { Term, dedupTermsOf, earlierIdTermsOf, identityOf } from '../state/jobs/job-index.ts';
import { type QueueState, topicByNumber } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { Removal } from '../views/job-view.ts';
import type {
  DeathReason,
  Ending,
  FoundJob,
  JobsView,
  PeekedMessage,
} from '../views/queue-view.ts';
import { describeCompleted, peekMessage } from './peeking.ts';

/** Maximum number of index entries that a lookup checks. Only a hash collision makes it check more than one. */
const CANDIDATES_MAX = 16;

export const jobsViewOf = (state: QueueState, read: Read): JobsView => ({
  find: (id, near) => read(() => findJob(state, id, near)),
  linksOf: (message) => read(() => findLinks(state, message)),
  recent: (id) => findRecent(state, Term.id(id)),
  ending: (id) => read(() => findEnding(state, id)),
  endedFlow: (id) => readable(state.recentOutcomes).endedFlow(id),
  ownFlowOf({ topicNumber, sequence }) {
    const topic = topicByNumber(state, topicNumber);
    return topic && read(() => state.attempts.find(topic, sequence)?.ownFlow);
  },
  idOf: (topic, dedupId) => read(() => findByDedupId(state, topic, dedupId)),
});

/** Returns the topics that can hold the jobs that were published to `home`. */
const locationsOf = (state: QueueState, home: Topic): Topic[] => [
  home,
  ...(home.index?.movedTo ?? []).flatMap((number) => topicByNumber(state, number) ?? []),
];

/** Returns a topic and its dead-letter topic. */
function surroundingsOf({ topics }: QueueState, name: string | undefined): Topic[] {
  const topic = name === undefined ? undefined : topics.get(name);
  const holder = topics.get(topic?.settings.deadLetterTo?.topic ?? '');
  return [topic, holder].filter((each) => each !== undefined);
}

const dedupTermsFor = (identity: JobIdentity): string[] => [
  ...dedupTermsOf(identity),
  ...(identity.dedupId === undefined ? [] : [Term.unique(identity.topicNumber, identity.dedupId)]),
];

/** Returns the newest message in a topic whose earlier ID or dedup ID is `term`. */
function findIndexed(state: QueueState, topic: Topic, term: string): PeekedMessage | undefined {
  let left = CANDIDATES_MAX;
  for (const sequence of topic.index === undefined ? [] : state.jobIndex.find(topic.slot, term)) {
    const peeked = peekMessage(topic, sequence, state);
    const { message } = peeked ?? {};
    const terms = message && [
      ...earlierIdTermsOf(message.job),
      ...dedupTermsFor(identityOf(topic.number, message)),
    ];
    if (terms?.includes(term) === true) return peeked;
    if ((left -= 1) === 0) break;
  }
  return undefined;
}

function findJob(state: QueueState, id: JobId, near: string | undefined): FoundJob | undefined {
  const home = topicByNumber(state, id.topicNumber);
  for (const topic of home === undefined ? surroundingsOf(state, near) : locationsOf(state, home)) {
    const own = topic === home ? peekMessage(topic, id.sequence, state) : undefined;
    const peeked = own ?? findIndexed(state, topic, Term.id(id));
    if (peeked !== undefined) return { topic: topic.name, topicNumber: topic.number, peeked };
  }
  return undefined;
}

function findLinks(state: QueueState, { topicNumber, sequence }: JobId): JobLinks | undefined {
  const topic = topicByNumber(state, topicNumber);
  if (topic?.index === undefined) return undefined;
  const run = topic.live.find(sequence);
  if (run === undefined) return peekMessage(topic, sequence, state)?.message.job?.links;
  return state.jobIndex.isLinked(topic, sequence) ? jobFieldsIn(run.head())?.links : undefined;
}

function findByDedupId(state: QueueState, name: string, dedupId: string): JobId | undefined {
  const home = state.topics.get(name);
  if (home === undefined) return undefined;
  const { number: topicNumber } = home;
  const reserved =
    state.dedup.find(home.slot, dedupId, state.at) ?? findRerunWith(state, home, dedupId);
  const term = Term.dedupId(topicNumber, dedupId);
  const stored = locationsOf(state, home).flatMap((topic) =>
    [term, Term.unique(topicNumber, dedupId)].flatMap(
      (each) => findIndexed(state, topic, each) ?? [],
    ),
  );
  const recent = findRecent(state, term)?.peeked;
  // A reserved ID decides among plain jobs. A unique job can be newer, whether it is stored or was just removed.
  const isUnique = ({ message }: PeekedMessage): boolean => message.job?.dedupUntil !== undefined;
  if (recent && (stored.length === 0 || isUnique(recent))) stored.push(recent);
  const sequences = stored
    .filter((peeked) => reserved === undefined || isUnique(peeked))
    .map(({ message }) => identityOf(topicNumber, message).sequence);
  const sequence = Math.max(
    reserved ?? 0,
    findUnique(state, home, dedupId)?.original ?? 0,
    ...sequences,
  );
  return sequence === 0 ? undefined : { topicNumber, sequence };
}

function findEnding(state: QueueState, id: JobId): Ending | undefined {
  const topic = topicByNumber(state, id.topicNumber);
  // With retention, a completion without its result would mislead the caller.
  const isAcked = (): boolean | undefined =>
    topic?.settings.retention === undefined && topic?.settlements.hasAck(id.sequence);
  return readable(state.recentOutcomes).ending(id) ?? (isAcked() ? 'completed' : undefined);
}

const DEATH_REASONS: Partial<Record<Removal, DeathReason>> = {
  expired: 'expired',
  evicted: 'overflow',
};

function findRecent({ recentOutcomes, at: now }: QueueState, term: string): FoundJob | undefined {
  const job = readable(recentOutcomes).job(term, now);
  if (job === undefined) return undefined;
  const { record, end, ...location } = job;
  const stored = readCompleted(new ByteReader(record.bytes, record.start, record.end));
  const peeked = describeCompleted(stored);
  if (end === 'completed') return { ...location, peeked };
  const { completion: _completion, ...dead } = { ...peeked, state: 'dead' } as const;
  if (typeof end !== 'string') return { ...location, peeked: { ...dead, death: end } };
  const death = { at: stored.completion.at, reason: DEATH_REASONS[end] ?? 'rejected' };
  return { ...location, peeked: { ...dead, death }, removal: end };
}
