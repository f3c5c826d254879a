// Finds the live job that holds a dedup ID. The rules for duplicates depend on these results.
import { has } from '@rrmq/contract/features';
import { type JobFields, isParked } from '../../message/job-fields.ts';
import { headFieldsIn, jobFieldsIn } from '../../message/message-encoding.ts';
import type { Message } from '../../message/message.ts';
import type { MessageRun } from '../../store/message-run.ts';
import type { QueueState } from '../queue-state.ts';
import type { Topic } from '../topics/topic.ts';
import { Term, identityOf } from './job-index.ts';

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

/** Returns the job that was published to a topic with the sequence `original`, if it is a dead letter of that topic. */
export function findDeadJob(
  state: QueueState,
  topic: Topic,
  original: number,
): Message | undefined {
  if (topic.dead.count === 0) return undefined;
  const id = { topicNumber: topic.number, sequence: original };
  const [current = original] = state.jobIndex.find(topic.slot, Term.id(id));
  const message = topic.dead.find(current)?.message;
  if (message === undefined) return undefined;
  const { topicNumber, sequence } = identityOf(topic.number, message);
  return topicNumber === topic.number && sequence === original ? message : undefined;
}

/** Returns whether the job that was published to a topic with the sequence `original` is unfinished in its `deadLetterTo` topic. */
export function isInDeadLetterTopic(state: QueueState, topic: Topic, original: number): boolean {
  const { deadLetterTo } = topic.settings;
  const target = deadLetterTo && state.topics.get(deadLetterTo.topic);
  if (target === undefined || target === topic) return false;
  const id = { topicNumber: topic.number, sequence: original };
  const [current] = state.jobIndex.find(target.slot, Term.id(id));
  if (current === undefined) return false;
  const head = target.live.find(current)?.head();
  const fields = head ? headFieldsIn(head, current) : target.dead.find(current)?.message;
  if (fields === undefined || !isParked(target.number, fields.job)) return false;
  const { topicNumber, sequence } = identityOf(target.number, fields);
  return topicNumber === topic.number && sequence === original;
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
