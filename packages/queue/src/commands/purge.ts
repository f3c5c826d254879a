import { U64, oneOf, optional } from '../bytes/layout.ts';
import { charge, sizeOf, sizeOfRun } from '../lifecycle/budget.ts';
import { removeCompleted } from '../lifecycle/completion.ts';
import { discardDeadLetter } from '../lifecycle/dead-letter.ts';
import { leaveState, removeMessage } from '../lifecycle/transitions.ts';
import { type Budget, hasBudget } from '../limits.ts';
import { type MessageMeta, type MessageState, isJobState, metaOf } from '../message/message.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { Effect, hashEffect } from '../results/state-hash.ts';
import { jobsOf } from '../state/jobs/topic-jobs.ts';
import { type QueueState, noteJobs } from '../state/queue-state.ts';
import type { PurgeJob } from '../state/topics/topic-record.ts';
import { TOPIC_NAME } from '../state/topics/topic-settings.ts';
import { type Topic, purgedCountOf, stateOf } from '../state/topics/topic.ts';
import { defineCommand, onTopic } from './definition.ts';

/** Discards messages that are currently in the topic. Messages published later are not affected. */
export interface Purge {
  readonly kind: 'purge';
  readonly topic: string;
  /** `all` does not include completed messages. */
  readonly state: MessageState | 'all';
  /** If set, only messages that were published (or, for completed messages, completed) at least this long ago are discarded. */
  readonly olderThanMs?: number;
}

export const PURGE = defineCommand<Purge>({
  kind: 'purge',
  number: 13,
  feature: ({ state }) => (isJobState(state) ? 'jobs' : 'base'),
  effect: 'shrinks',
  selectsByState: ({ state }) => state !== 'completed',
  fields: {
    topic: TOPIC_NAME,
    state: oneOf(['all', 'ready', 'leased', 'delayed', 'dead', 'waiting', 'completed']),
    olderThanMs: optional(1, U64),
  },
  apply: onTopic(purge),
});

/** Starts a purge and performs its first step. */
function purge(state: QueueState, topic: Topic, command: Purge): QueueResult {
  if (topic.purge !== undefined) return refused('in-progress');
  const { olderThanMs = 0 } = command;
  topic.purge = {
    state: command.state,
    publishedBy: Math.max(state.at - olderThanMs, 0),
    through: topic.lastSequence,
    after: 0,
    phase: command.state === 'dead' ? 'dead' : 'live',
    nextAt: state.at,
  };
  if (isJobState(command.state)) jobsOf(topic);
  const isFull = command.state === 'all' && olderThanMs === 0;
  if (isFull && topic.settings.dedupStrict) topic.dedupAfter = topic.lastSequence;
  const before = purgedCountOf(topic);
  topic.purgedBefore = before;
  purgeStep(state, topic, state.budget);
  const purged = purgedCountOf(topic) - before;
  const goesOn = topic.purge !== undefined;
  return { ok: true, kind: 'purged', topicNumber: topic.number, purged, goesOn };
}

/** Performs one step of a purge. A step covers fewer messages when the message bodies are large. */
export function purgeStep(state: QueueState, topic: Topic, budget: Budget): void {
  let job = topic.purge;
  while (job !== undefined && hasBudget(budget)) {
    if (job.state === 'completed') {
      if (!purgeOldestCompleted(state, topic, job)) job = undefined;
      continue;
    }
    const message = nextOf(state, topic, job);
    if (message === undefined) {
      job = isAtEnd(job) ? undefined : { ...job, phase: 'dead', after: 0 };
      continue;
    }
    budget.left -= 1;
    charge(state, topic, message);
    budget.bytes += message.size;
    job = { ...job, after: message.sequence };
    if (matches(topic, job, message)) discard(state, topic, job, message);
  }
  topic.purge = job && { ...job, nextAt: state.at };
  noteJobs(state, topic);
}

/** Removes the oldest completed message if the purge covers it, and returns whether it did. */
function purgeOldestCompleted(state: QueueState, topic: Topic, job: PurgeJob): boolean {
  const oldest = state.completed.oldest(topic);
  if (oldest === undefined || oldest.at > job.publishedBy) return false;
  removeCompleted(state, topic, oldest.sequence);
  jobsOf(topic).purged += 1;
  state.budget.left -= 1;
  state.budget.bytes += oldest.bytes;
  return true;
}

const isAtEnd = ({ state, phase }: PurgeJob): boolean => phase === 'dead' || state !== 'all';

/** Returns the next message that the purge should examine. */
function nextOf(state: QueueState, { live, dead }: Topic, job: PurgeJob): Candidate | undefined {
  const { phase, after, through } = job;
  if (phase === 'live') {
    const run = live.first(after + 1, through);
    if (run === undefined) return undefined;
    const size = sizeOfRun(state, run.within(run.sequence));
    return { ...run.readHead(), publishedAt: run.publishedAt, size };
  }
  const message = dead.after(after)?.message;
  if (message === undefined || message.sequence > through) return undefined;
  return { ...metaOf(message), publishedAt: message.publishedAt, size: sizeOf(state, message) };
}

interface Candidate extends MessageMeta {
  readonly publishedAt: number;
  /** Size of the message in the entry's budget. */
  readonly size: number;
}

function matches(topic: Topic, job: PurgeJob, { sequence, publishedAt }: Candidate): boolean {
  if (publishedAt > job.publishedBy) return false;
  return job.phase === 'dead' || job.state === 'all' || stateOf(topic, sequence) === job.state;
}

function discard(state: QueueState, topic: Topic, job: PurgeJob, message: MessageMeta): void {
  topic.counters.discardedPurged += 1;
  hashEffect(state, Effect.discarded, topic, message);
  if (job.phase === 'dead') return discardDeadLetter(state, topic, message, 'purged');
  leaveState(state, topic, message);
  removeMessage(state, topic, message, 'purged');
}
