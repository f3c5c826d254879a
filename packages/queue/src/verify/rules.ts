import { KEY_BYTES_MAX, PRIORITY_MAX } from '../limits.ts';
import type { DeliveryHistory } from '../message/delivery-history.ts';
import { needsJobRules } from '../message/job-fields.ts';
import { type Message, isJobState } from '../message/message.ts';
import { hasJobSettings, hasOwnRates, hasWorkflowSettings } from '../settings/topic-settings.ts';
import type { ProducerRecord } from '../state/dedup/producers.ts';
import { awaitsHold } from '../state/keys/key-holds.ts';
import type { KeyRow } from '../state/keys/key-rows.ts';
import { rankOf } from '../state/keys/priority-lists.ts';
import { isPageValid, pagesOf } from '../state/leases/settlements.ts';
import type { PriorityQueueRecord } from '../state/messages/priority-queue.ts';
import type { ContentRecord } from '../state/persistence/records.ts';
import { type TopicRecord, removedCountOf, liveCountOf } from '../state/topics/topic-record.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { KindName } from '../store/keys.ts';

/*
 * Consistency rules that are shared by store verification (`store-walk.ts`), restores (`restore-records.ts`) and the
 * in-memory checks (`test/checks/invariants.ts`). Each problem description completes a sentence that starts with a subject such as
 * "topic 7".
 */

/** Returns the first inconsistency within a topic record, if any. */
export function findTopicProblem(topic: TopicRecord): string | undefined {
  const { lastSequence, counters, ready, dead, leases, settings } = topic;
  const { published, deadLettered } = counters;
  const { keys, queues } = ready;
  const known = liveCountOf(topic) + dead.count + removedCountOf(topic);
  if (published !== known || published > lastSequence)
    return 'has counters that do not account for every message';
  if (deadLettered < dead.count) return 'has more dead letters than it ever dead-lettered';
  // Check this only for the original settings, because an update may lower the limit below the current number of
  // leases.
  if (topic.version <= 1 && settings.lateAcks !== true && leases > settings.limits.maxInFlight)
    return 'has more leases than maxInFlight allows';
  if (topic.limiting === undefined && hasWorkflowSettings(settings))
    return 'has limits in its settings but no state for them';
  if (topic.limiting === undefined && topic.pausedKeys !== undefined)
    return 'has paused keys but no state for limits';
  if (topic.meters?.length !== settings.rates?.length)
    return 'does not have one meter for each rate';
  if (topic.deadOrdering === undefined && settings.deadRetention !== undefined)
    return 'bounds its dead letters but does not sort them';
  if (ready.bytes > topic.bytes) return 'has more ready bytes than total bytes';
  if ((topic.purge?.through ?? 0) > lastSequence)
    return 'is purging messages that were never published';
  if (Math.max(keys.blockedCount, keys.waiting) > keys.count)
    return 'has inconsistent key counters';
  const areInOrder = queues.every((queue, i) => {
    const { priority, turn, tail } = queue;
    const isNext = priority <= PRIORITY_MAX && priority > (queues[i - 1]?.priority ?? -1);
    return isNext && turn <= ready.turns && areRangesValid(queue) && tail.to <= lastSequence;
  });
  return areInOrder ? findJobsProblem(topic) : 'has sequence ranges that are out of order';
}

/** Returns the names of the topics that a `rateFrom` may name. */
export const findRateOwners = (topics: readonly TopicRecord[]): ReadonlySet<string> =>
  new Set(topics.filter(({ settings }) => hasOwnRates(settings)).map(({ name }) => name));

export const hasRateOwner = ({ settings }: TopicRecord, owners: ReadonlySet<string>): boolean =>
  settings.rateFrom === undefined || owners.has(settings.rateFrom);

function findJobsProblem(topic: TopicRecord): string | undefined {
  const { jobs, settings, purge, delayed, lastSequence } = topic;
  if (jobs === undefined) {
    const usesJobs = hasJobSettings(settings) || isJobState(purge?.state ?? 'all');
    return usesJobs ? 'uses jobs but has no counters for them' : undefined;
  }
  const { waiting, completed, pages, blocks, oldestAt, firstPage, lastPage } = jobs;
  if (waiting > delayed) return 'has more waiting messages than delayed ones';
  const isConsistent =
    completed === 0 ? firstPage === lastPage && oldestAt === 0 : Math.min(pages, blocks) > 0;
  const areInRange = firstPage >= 1 && firstPage <= lastPage && lastPage <= lastSequence + 1;
  return isConsistent && areInRange ? undefined : 'has inconsistent counters of completed messages';
}

/** Checks a record against its topic record, and returns the first problem found, if any. */
export function findRecordProblem(
  topic: TopicRecord,
  { kind, key, value }: ContentRecord,
): string | undefined {
  switch (kind) {
    case 'message':
      return findMessageProblem(topic, value);
    case 'dead':
      return findMessageProblem(topic, value.message);
    case 'completed': {
      const { firstPage = 1, lastPage = 0 } = topic.jobs ?? {};
      if (key.number < firstPage || key.number > lastPage)
        return 'has a misplaced page of completed messages';
      return value.map(({ message }) => findMessageProblem(topic, message)).find(Boolean);
    }
    case 'dedup':
    case 'keyRate':
      return findSequenceProblem(topic, value.sequence);
    case 'due':
    case 'dueByClock':
      return findSequenceProblem(topic, key.sequence);
    case 'key':
      if (isKeyRecordValid(value, topic)) return undefined;
      return `has an inconsistent record for the key "${key.name}"`;
    case 'keyed': {
      const isRanked = topic.settings.keys?.byPriority === true;
      if (value.every(({ priority }) => key.part === (isRanked ? rankOf(priority) : 0)))
        return undefined;
      return 'has a keyed message in the queue of another priority';
    }
    case 'settlements':
      if (isPageValid(value, key.number, topic.settlements, topic.lastSequence)) return undefined;
      return `has an invalid settlement page (page ${key.number})`;
    default:
      return undefined;
  }
}

function findMessageProblem(topic: TopicRecord, message: Message): string | undefined {
  const { sequence, key, dedupId } = message;
  const { job } = message;
  if (needsJobRules(job) && (topic.jobs === undefined || (job?.step && !topic.jobs.hasSteps)))
    return `has unexpected job fields in message ${sequence}`;
  if (isName(key) && isName(dedupId)) return findSequenceProblem(topic, sequence);
  return `has an invalid key or dedup ID in message ${sequence}`;
}

function findSequenceProblem({ lastSequence }: TopicRecord, sequence: number): string | undefined {
  if (sequence >= 1 && sequence <= lastSequence) return undefined;
  return `refers to message ${sequence}, which was never published`;
}

/** Returns the counts that a topic record declares, in the order in which mismatches are reported. */
export function countsOf(topic: TopicRecord) {
  const { bytes, dead, leases, delayed, ready, jobs } = topic;
  const { keys, queues } = ready;
  return {
    messages: liveCountOf(topic),
    bytes,
    'dead letters': dead.count,
    'bytes of dead letters': dead.bytes,
    leases,
    'delayed messages': delayed,
    'returned messages': queues.reduce((sum, { returnedCount }) => sum + returnedCount, 0),
    ranges: queues.reduce((sum, { middleCount }) => sum + middleCount, 0),
    'ready messages with keys': keys.count,
    'waiting keys': keys.waiting,
    'messages behind blocked keys': keys.blockedCount,
    'bytes behind blocked keys': keys.blockedBytes,
    'ready bytes': ready.bytes,
    'settlement pages': pagesOf(topic.settlements),
    'rate-limited keys': topic.keyRates,
    'waiting messages': jobs?.waiting ?? 0,
    'progress records': jobs?.attempts ?? 0,
    'completed messages': jobs?.completed ?? 0,
    'bytes of completed messages': jobs?.completedBytes ?? 0,
    'pages of completed messages': jobs?.pages ?? 0,
    'index blocks of completed messages': jobs?.blocks ?? 0,
  };
}

export type Counted = keyof ReturnType<typeof countsOf>;

/** Maps each kind of record to the count that includes records of that kind. */
export const COUNTED_AS: Readonly<Partial<Record<KindName, Counted>>> = {
  message: 'messages',
  dead: 'dead letters',
  lease: 'leases',
  delayed: 'delayed messages',
  returned: 'returned messages',
  fresh: 'ranges',
  keyed: 'ready messages with keys',
  turn: 'waiting keys',
  settlements: 'settlement pages',
  keyRate: 'rate-limited keys',
  attempt: 'progress records',
  completed: 'pages of completed messages',
  completedIndex: 'index blocks of completed messages',
};

/**
 * Returns whether the failure count of a leased or delayed message is within `maxFailures`. Any count is valid once the
 * topic's settings have changed, because the limit may have been lowered. A job can also have its own limit.
 */
export const areFailuresValid = (
  { version, settings, jobs }: Topic,
  { failures }: DeliveryHistory,
): boolean => version > 1 || jobs !== undefined || failures <= settings.maxFailures;

function isName(name: string | undefined): boolean {
  const bytes = name === undefined ? 1 : Buffer.byteLength(name);
  return bytes >= 1 && bytes <= KEY_BYTES_MAX;
}

/**
 * Returns whether a producer's stored publish results are consistent with each other and with the topic's last
 * sequence.
 */
export function areResultsValid(
  { results, sequence }: ProducerRecord,
  lastSequence: number,
): boolean {
  const ends = results.map(({ first, count }) => first + count - 1);
  return (
    results.length >= 1 &&
    results.length <= sequence &&
    results.every(({ first, count }, i) => count >= 1 && first > (ends[i - 1] ?? 0)) &&
    (ends.at(-1) ?? 0) <= lastSequence
  );
}

/** Returns whether a key record is consistent with itself and with its topic. */
function isKeyRecordValid(
  record: KeyRow,
  { ready, limiting, jobs, settings }: TopicRecord,
): boolean {
  const { keyNumber, count, holders, batch, holds, blocked, turn, first, priority } = record;
  const { turns, keys } = ready;
  return (
    (count > 0 || holders > 0 || holds !== undefined) &&
    (holds === undefined || (limiting !== undefined && jobs !== undefined)) &&
    (blocked || !awaitsHold(record)) &&
    (batch === undefined || (limiting !== undefined && batch.length === holders)) &&
    (limiting !== undefined || holders === Number(blocked)) &&
    turn > 0 === (count > 0 && !blocked) &&
    turn <= turns &&
    (settings.keys?.byPriority !== true || record.ends.entries.length === 0) &&
    count > 0 === first > 0 &&
    keyNumber >= 1 &&
    keyNumber <= keys.keyNumbers &&
    priority <= PRIORITY_MAX
  );
}

/**
 * Returns whether the first and last sequence ranges of a queue are consistent. The two ranges must either be in
 * ascending order, or be identical with no ranges between them.
 */
function areRangesValid({ head, tail, middleCount }: PriorityQueueRecord): boolean {
  if (head.from === 0 || head.from === tail.from) {
    const isOne = head.from === tail.from && head.to === tail.to && head.from <= head.to;
    return isOne && middleCount === 0;
  }
  return head.from <= head.to && head.to < tail.from && tail.from <= tail.to;
}
