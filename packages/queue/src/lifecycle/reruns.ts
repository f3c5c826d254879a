// Continues a job in a new message after a redrive or a move. See `docs/reference/semantics/jobs.md#job-identity`.
import { has } from '@rrmq/contract/features';
import { incomingOf } from '../message/incoming-message.ts';
import { type JobId, type JobLinks, withLinks } from '../message/job-fields.ts';
import type { Lifetime, Message } from '../message/message.ts';
import type { Attempt } from '../state/jobs/attempts.ts';
import { hasBegun } from '../state/jobs/begun-jobs.ts';
import { type JobMove, planHome } from '../state/jobs/home-topic.ts';
import { NO_INDEX, identityOf } from '../state/jobs/job-index.ts';
import type { PendingTiming } from '../state/messages/dead-letter-table.ts';
import { type QueueState, topicByNumber } from '../state/queue-state.ts';
import type { DelayedRow } from '../state/timers.ts';
import type { Topic } from '../state/topics/topic.ts';
import { withTopicNumber } from './scheduled-jobs.ts';
import { markAwaitingKey, mustAwaitKey } from './steps/admitted-children.ts';
import { isForgetting, reopenStep } from './steps/job-outcomes.ts';
import { suspectHolders } from './steps/key-deadlocks.ts';
import { OutputWriter } from './steps/output.ts';
import { addMessage } from './transitions.ts';

interface Rerun {
  /** The previous message, which the caller has removed, with the job fields that the new message gets. */
  readonly message: Message;
  /** The job's number of redrives, including this one if it counts. */
  readonly redrives: number;
  readonly attempt: Attempt | undefined;
  readonly timing?: PendingTiming | undefined;
  /** Whether the job waits until its dead children have been redriven. */
  readonly waits?: boolean;
  /** Defaults to the target's time to live. */
  readonly lifetime?: Lifetime | undefined;
}

/** Adds the new message of a job to the end of `target`, without checking the limits of `target`. */
export function addRerun(state: QueueState, topic: Topic, target: Topic, rerun: Rerun): void {
  const { message, attempt, timing = { delayMs: 0 } } = rerun;
  const lifetime = hasBegun(state, attempt?.ownFlow)
    ? { publishedAt: state.at, expiresAt: undefined }
    : rerun.lifetime;
  const original = has(state, 'jobIdentity') ? identityOf(topic.number, message) : undefined;
  const { publishedAt = message.publishedAt } = message.job?.links ?? {};
  const kept = has(state, 'portableSteps') && { publishedAt };
  const counted = has(state, 'stableIds') && toStableLinks(topic, rerun);
  const job = original ? withLinks(message.job, { original, ...kept, ...counted }) : message.job;
  const incoming = incomingOf({ ...message, job, dedupId: undefined, ...timing });
  const waits = rerun.waits === true || isForgetting(state, attempt);
  const awaitsKey = mustAwaitKey(state, target, message.key, job?.step);
  addMessage(state, target, incoming, { waits, lifetime, awaitsKey });
  if (job?.step !== undefined) reopenStep(state, job.step, target, job);
  if (awaitsKey && job?.step !== undefined) markAwaitingKey(state, job.step);
  // The parent may be waiting already, so no suspension would notice what the child now waits for.
  if (job?.step !== undefined && has(state, 'completeSearches'))
    suspectHolders(state, job.step.flow);
  if (original === undefined) return;
  noteLocation(state, original, target);
  if (job?.links?.formerId !== undefined) noteLocation(state, job.links.formerId, target);
  const { progress, ownFlow } = attempt ?? {};
  if (progress !== undefined) state.attempts.update(target, target.lastSequence, { progress });
  if (ownFlow === undefined) return;
  state.attempts.update(target, target.lastSequence, { ownFlow });
  reopenStep(state, { flow: ownFlow, position: 0 }, target, job);
}

/** A message that was moved without `stableIds` has been shown with its own ID, which must keep working. */
function toStableLinks({ number: topicNumber }: Topic, { message, redrives }: Rerun): JobLinks {
  const { links } = message.job ?? {};
  const wasShown = links?.original !== undefined && links.redrives === undefined;
  return { redrives, ...(wasShown && { formerId: { topicNumber, sequence: message.sequence } }) };
}

/** Decides which steps a durable job has in the topic that it is about to enter. */
export function moveSteps(state: QueueState, attempt: Attempt | undefined, move: JobMove): void {
  const flow = attempt?.ownFlow;
  if (flow === undefined) return;
  const [row, home] = [state.flows.find(flow), planHome(state, flow, move)];
  if (row === undefined || home === undefined) return;
  // Version 18 compares identities, which differ if the row was decoded twice. Its recorded logs depend on that.
  if (has(state, 'stableHomes') ? home.topic === row.home?.topic : home === row.home) return;
  state.flows.update(flow, row, { ...row, home });
  const writer = row.hasOutput && OutputWriter.open(state, flow);
  writer?.leaveTopics(home.former);
  writer?.save();
}

/** Lets the topic that issued an ID of a job find the job in `target`. */
function noteLocation(state: QueueState, { topicNumber }: JobId, target: Topic): void {
  const home = topicByNumber(state, topicNumber);
  if (home === undefined || home === target) return;
  const { index = NO_INDEX } = home;
  if (index.movedTo.includes(target.number)) return;
  home.index = { ...index, movedTo: withTopicNumber(state, index.movedTo, target.number) };
  state.dirty.touched(home);
}

/** Returns the delay that a message has yet to serve before its first delivery. Call this before detaching the message. */
export function pendingTimingOf(
  state: QueueState,
  topic: Topic,
  sequence: number,
): PendingTiming | undefined {
  const row = topic.delayed.find(sequence);
  return row?.history.deliveries === 0 ? toPendingTiming(state, row) : undefined;
}

export function toPendingTiming(
  state: QueueState,
  delay: Pick<DelayedRow, 'until' | 'byClock' | 'waits'> | undefined,
): PendingTiming | undefined {
  if (delay === undefined || delay.until === 0 || !has(state, 'jobIdentity')) return undefined;
  const { until, byClock, waits } = delay;
  if (byClock) return { deliverAt: until };
  return waits ? { delayMs: until } : { deliverAt: Math.max(until - state.aheadMs, 0) };
}
