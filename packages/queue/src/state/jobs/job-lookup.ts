// Finds a job by the ID or the dedup ID that it was published with, wherever it is now.
import { has } from '@rrmq/contract/features';
import { ByteReader } from '../../bytes/byte-reader.ts';
import type { JobFields, JobId, JobIdentity } from '../../message/job-fields.ts';
import { headFieldsIn, jobFieldsIn } from '../../message/message-encoding.ts';
import type { Removal } from '../../views/job-view.ts';
import type {
  DeathReason,
  Ending,
  FoundJob,
  JobsView,
  PeekedMessage,
} from '../../views/queue-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { describeCompleted, peekMessage } from '../topics/peeking.ts';
import type { Topic } from '../topics/topic.ts';
import { readCompleted } from './completed-page.ts';
import type { Read } from './flows-view.ts';
import { Term, dedupTermsOf, identityOf } from './job-index.ts';
import type { MessageRun } from '../../store/message-run.ts';

/** Maximum number of index entries that a lookup checks. Only a hash collision makes it check more than one. */
const CANDIDATES_MAX = 16;

export const jobsViewOf = (state: QueueState, read: Read): JobsView => ({
  find: (id) => read(() => findJob(state, id)),
  recent: (id) => findRecent(state, Term.id(id)),
  ending: (id) => read(() => findEnding(state, id)),
  endedFlow: (id) => state.recentOutcomes.endedFlow(id),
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

const termsOf = (identity: JobIdentity): string[] => [
  Term.id(identity),
  ...dedupTermsOf(identity),
  ...(identity.dedupId === undefined ? [] : [Term.unique(identity.topicNumber, identity.dedupId)]),
];

/** Returns the newest message in a topic whose original ID or dedup ID is `term`. */
function findIndexed(state: QueueState, topic: Topic, term: string): PeekedMessage | undefined {
  let left = CANDIDATES_MAX;
  for (const sequence of topic.index === undefined ? [] : state.jobIndex.find(topic.slot, term)) {
    const peeked = peekMessage(topic, sequence, state);
    const identity = peeked && identityOf(topic.number, peeked.message);
    if (identity && termsOf(identity).includes(term)) return peeked;
    if ((left -= 1) === 0) break;
  }
  return undefined;
}

function findJob(state: QueueState, id: JobId): FoundJob | undefined {
  const home = topicByNumber(state, id.topicNumber);
  for (const topic of home === undefined ? [] : locationsOf(state, home)) {
    const own = topic === home ? peekMessage(topic, id.sequence, state) : undefined;
    const peeked = own ?? findIndexed(state, topic, Term.id(id));
    if (peeked !== undefined) return { topic: topic.name, topicNumber: topic.number, peeked };
  }
  return undefined;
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

/** A live job that has a dedup ID. */
export interface Holder {
  /** The sequence that the job was published with. */
  readonly original: number;
  readonly run: MessageRun;
  readonly job: JobFields | undefined;
}

/** Returns the newest live unique job with a dedup ID, other than the message with the sequence `ignored`. */
export function findUnique(
  state: QueueState,
  topic: Topic,
  dedupId: string,
  ignored?: number,
): Holder | undefined {
  for (const sequence of state.jobIndex.findHolders(topic, dedupId)) {
    if (sequence === ignored) continue;
    const run = topic.live.get(sequence);
    const fields = headFieldsIn(run.head(), sequence);
    const identity = identityOf(topic.number, fields);
    if (identity.dedupId === dedupId) return { original: identity.sequence, run, job: fields.job };
  }
  return undefined;
}

/** Returns the job that was published to a topic with the sequence `original`, if it is live in that topic. */
export function findLiveJob(state: QueueState, topic: Topic, original: number): Holder | undefined {
  const [rerun] = state.jobIndex.find(
    topic.slot,
    Term.id({ topicNumber: topic.number, sequence: original }),
  );
  const run =
    topic.live.find(original) ?? (rerun === undefined ? undefined : topic.live.find(rerun));
  if (run === undefined) return undefined;
  const fields = headFieldsIn(run.head(), run.sequence);
  const { topicNumber, sequence } = identityOf(topic.number, fields);
  return topicNumber === topic.number && sequence === original
    ? { original, run, job: fields.job }
    : undefined;
}

/** Returns the original sequence of a job that was redriven or moved back into its topic, and so still reserves its dedup ID. */
export function findRerunWith(
  state: QueueState,
  topic: Topic,
  dedupId: string,
): number | undefined {
  if ((topic.index?.linkedThrough ?? 0) === 0) return undefined;
  const term = Term.dedupId(topic.number, dedupId);
  const [newest] = has(state, 'reservedReruns')
    ? [state.jobIndex.findOpen(topic, term)]
    : state.jobIndex.find(topic.slot, term);
  if (newest === undefined || !state.jobIndex.isLinked(topic, newest)) return undefined;
  const head = topic.live.find(newest)?.head();
  const job = head === undefined ? topic.dead.find(newest)?.message.job : jobFieldsIn(head);
  const original = job?.links?.original;
  return original?.dedupId === dedupId && original.topicNumber === topic.number
    ? original.sequence
    : undefined;
}

function findEnding(state: QueueState, id: JobId): Ending | undefined {
  const topic = topicByNumber(state, id.topicNumber);
  // With retention, a completion without its result would mislead the caller.
  const isAcked = (): boolean | undefined =>
    topic?.settings.retention === undefined && topic?.settlements.hasAck(id.sequence);
  return state.recentOutcomes.ending(id) ?? (isAcked() ? 'completed' : undefined);
}

const DEATH_REASONS: Partial<Record<Removal, DeathReason>> = {
  expired: 'expired',
  evicted: 'overflow',
};

function findRecent({ recentOutcomes, at: now }: QueueState, term: string): FoundJob | undefined {
  const job = recentOutcomes.job(term, now);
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
