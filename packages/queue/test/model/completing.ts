// Completed messages: how they are kept, removed and replayed.
import { has } from '@rrmq/contract/features';
import type { Replay } from '../../src/commands/replay.ts';
import { RECEIVE_BYTES_MAX } from '../../src/limits.ts';
import { type JobFields, withLinks } from '../../src/message/job-fields.ts';
import { type QueueRefusal, type QueueResult, refused } from '../../src/results/result.ts';
import { charge, hasBudget, historySizeOf, mustStop, typedSizeOf } from './budget.ts';
import { completeStep, endRetention, ownStepOf, stepOf } from './flow-steps.ts';
import { sizeOfHistoryData } from './job-data.ts';
import { type Ack, type ModelMessage, completedBytesOf } from './model-message.ts';
import { hasCapacity, refusalOf } from './publishing.ts';
import { noteReached } from './scheduled-jobs.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Removes an acked or popped message, and keeps it as a completed message if the topic has retention. */
export function complete(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  ack: Ack,
): void {
  topic.counts.acked += 1;
  if (topic.hasSteps) charge(state, topic, held);
  topic.remove(held);
  const step = stepOf(state, held);
  if (step !== undefined) completeStep(state, step, ack.result);
  const own = ownStepOf(state, held);
  if (own?.flow.job !== undefined) {
    own.flow.job.isRetained = topic.settings.retention !== undefined;
    own.flow.output?.confirm({ topic, held });
    completeStep(state, own);
  }
  if (topic.settings.retention === undefined) return;
  const {
    status: _,
    startedAt: _start,
    firstDeliveredAt: _first,
    revokedThrough: _revoked,
    ...kept
  } = held;
  if (own !== undefined)
    kept.message = {
      ...held.message,
      job: withLinks(held.message.job, { ownFlow: own.flow.number }),
    };
  const completed = { ...kept, completion: { ...ack, at: state.at } };
  topic.completed.push(completed);
  charge(
    state,
    topic,
    held,
    historySizeOf(held) + (ack.result?.length ?? 0) + (held.progress?.length ?? 0),
  );
  state.spent.deadBytes += completedBytesOf([completed]) + typedSizeOf(held.message);
}

/**
 * Returns when the oldest completed message must be removed, or `Infinity`. An expiry is rounded up to a multiple of
 * `stepMs`.
 */
export function removalTime(state: ReferenceState, topic: ReferenceTopic, stepMs = 1000): number {
  const { completed, settings, limitsEarlier } = topic;
  const { at = Infinity } = completed[0]?.completion ?? {};
  if (settings.retention === undefined) return at;
  const {
    completedMs = Infinity,
    maxMessages = Infinity,
    maxBytes = Infinity,
  } = settings.retention;
  const dataBytes = maxBytes < Infinity ? sizeOfHistoryData(state, topic, limitsEarlier) : 0;
  if (completed.length > maxMessages || completedBytesOf(completed) + dataBytes > maxBytes)
    return at;
  return Math.ceil((at + completedMs) / stepMs) * stepMs;
}

/** Removes completed messages, oldest first, until the rest are within the topic's retention or the budget is used up. */
export function trimCompleted(state: ReferenceState, topic: ReferenceTopic): void {
  while (removalTime(state, topic, 1) <= state.at && hasBudget(state)) removeOldest(state, topic);
}

export function removeOldest(state: ReferenceState, topic: ReferenceTopic): void {
  const [oldest] = topic.completed;
  if (oldest === undefined) return;
  state.spent.steps += 1;
  state.spent.bytes += completedBytesOf([oldest]);
  removeCompleted(state, topic, oldest);
}

type Completed = ReferenceTopic['completed'][number];

export function removeCompleted(
  state: ReferenceState,
  topic: ReferenceTopic,
  completed: Completed,
): void {
  topic.completed = topic.completed.filter((each) => each !== completed);
  charge(state, topic, completed, completed.completion.result?.length);
  endRetention(state, ownStepOf(state, completed)?.flow);
}

/** Trims the topics whose oldest completed message is due, earliest first. */
export function enforceRetention(state: ReferenceState): void {
  const due = state.topics.filter((topic) => removalTime(state, topic) <= state.at);
  for (const topic of due.toSorted((a, b) => removalTime(state, a) - removalTime(state, b)))
    trimCompleted(state, topic);
}

export function replay(state: ReferenceState, topic: ReferenceTopic, command: Replay): QueueResult {
  if (topic.number !== command.topicNumber) return refused('unknown-message');
  const target = state.topics.find(({ name }) => name === (command.to ?? topic.name));
  if (target === undefined) return refused('unknown-target');
  const firstSequence = target.lastSequence + 1;
  let refusal: QueueRefusal | undefined;
  let [count, total] = [0, 0];
  for (const found of command.sequences.flatMap((each) => topic.findCompleted(each) ?? [])) {
    if (mustStop(state)) break;
    charge(state, topic, found, found.completion.result?.length);
    const { message } = found;
    const { body, contentType, job } = message;
    const fits = hasCapacity(target, { count: 1, bytes: body.length });
    refusal = refusalOf(target, [{ contentType, body }], undefined);
    if (!fits) refusal ??= 'topic-full';
    if (refusal !== undefined || (!has(state, 'chargedCopies') && total >= RECEIVE_BYTES_MAX))
      break;
    target.addAgain({ ...message, job: replayedFields(state, job) }, state.at);
    noteReached(state, target, job?.links?.schedule);
    count += 1;
    total += body.length + typedSizeOf(message);
  }
  if (count === 0) return refused(refusal ?? 'unknown-message');
  const published = { firstSequence, count, duplicate: false, repeated: [] };
  return { ok: true, kind: 'published', topicNumber: target.number, ...published };
}

function replayedFields(state: ReferenceState, job: JobFields = {}): JobFields | undefined {
  const {
    step,
    origin: _origin,
    dedupUntil: _rule,
    links: { schedule, replayOf = step } = {},
    ...own
  } = job;
  const links = { ...(schedule !== undefined && { schedule }), ...(replayOf && { replayOf }) };
  if (has(state, 'jobIdentity') && Object.keys(links).length > 0) return { ...own, links };
  return Object.keys(own).length > 0 ? own : undefined;
}
