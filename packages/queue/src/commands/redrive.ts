import { listOf, optional, u32Within, u64From } from '../bytes/layout.ts';
import { budgetOfList, chargeMessage, sizeOf } from '../lifecycle/budget.ts';
import { republishDeadLetter } from '../lifecycle/dead-letter.ts';
import { fitsWithin } from '../lifecycle/capacity.ts';
import { type Budget, MESSAGES_PER_COMMAND_MAX, hasBudget, hasBytes } from '../limits.ts';
import type { OngoingView } from '../queue-view.ts';
import { type QueueResult, refused } from '../results/result.ts';
import type { DeadLetter } from '../state/messages/dead-letter-table.ts';
import { type QueueState, noteJobs } from '../state/queue-state.ts';
import { type RedriveJob, remainingOf } from '../state/topics/topic-record.ts';
import { TOPIC_NAME } from '../state/topics/topic-settings.ts';
import type { Topic } from '../state/topics/topic.ts';
import { defineCommand, onTopic } from './definition.ts';

/** Republishes dead letters in sequence order. */
export interface Redrive {
  readonly kind: 'redrive';
  readonly topic: string;
  /**
   * The sequences of 1 to `MESSAGES_PER_COMMAND_MAX` dead letters to move. Unknown sequences are ignored. By default,
   * all dead letters that are currently in the topic are moved.
   */
  readonly sequences?: readonly number[];
  /** Maximum number of dead letters to move, at least 1. Unlimited by default. Mutually exclusive with `sequences`. */
  readonly max?: number;
  /** The target topic. Defaults to the topic that the dead letters are in. */
  readonly to?: string;
  /** Maximum messages per second, at least 1. Unlimited by default. Mutually exclusive with `sequences`. */
  readonly ratePerSecond?: number;
}

export const REDRIVE = defineCommand<Redrive>({
  kind: 'redrive',
  number: 12,
  feature: () => 'base',
  effect: 'grows',
  selectsByState: () => true,
  fields: {
    topic: TOPIC_NAME,
    sequences: optional(1, listOf(u32Within(1, MESSAGES_PER_COMMAND_MAX), u64From(1))),
    max: optional(2, u64From(1)),
    to: optional(4, TOPIC_NAME),
    ratePerSecond: optional(8, u64From(1)),
  },
  isValid: ({ sequences, max, ratePerSecond }) =>
    sequences === undefined || (max === undefined && ratePerSecond === undefined),
  apply: onTopic(redrive),
});

function redrive(state: QueueState, topic: Topic, command: Redrive): QueueResult {
  const target = state.topics.get(command.to ?? command.topic);
  if (target === undefined) return refused('unknown-target');
  if (command.sequences !== undefined) {
    return redriven(topic, moveChosen(state, topic, target, command.sequences), 0);
  }
  if (topic.redrive !== undefined) return refused('in-progress');
  const { max = Infinity, ratePerSecond } = command;
  const { count: unvisited } = topic.dead;
  topic.redrive = {
    to: { name: target.name, number: target.number },
    moved: 0,
    left: Math.min(max, unvisited),
    unvisited,
    after: 0,
    ratePerSecond,
    nextAt: state.at,
    waitsFor: undefined,
  };
  const moved = redriveStep(state, topic, state.budget);
  return redriven(topic, moved, topic.redrive === undefined ? 0 : remainingOf(topic.redrive));
}

/**
 * Returns when the next redrive step is due, or `undefined` if there is no redrive or the target topic is paused or
 * full.
 */
export function redriveDueAt(state: QueueState, { redrive: job }: Topic): number | undefined {
  return job === undefined || isWaiting(state, job) ? undefined : job.nextAt;
}

/** Returns whether the target topic is still unable to accept the next dead letter. */
function isWaiting(state: QueueState, { waitsFor, to }: RedriveJob): boolean {
  if (waitsFor === undefined) return false;
  const target = state.topics.get(to.name);
  return target !== undefined && admissionOf(target, waitsFor) === 'later';
}

/**
 * Performs one redrive step and returns the number of dead letters moved. Skips dead letters that are too large for the
 * target topic.
 */
export function redriveStep(state: QueueState, topic: Topic, budget: Budget): number {
  const { redrive: before } = topic;
  if (before === undefined) return 0;
  const target = state.topics.get(before.to.name);
  if (target === undefined) {
    setRedrive(state, topic, undefined);
    return 0;
  }
  let job: RedriveJob = { ...before, waitsFor: undefined };
  const movedBefore = job.moved;
  const movedMax = movedBefore + stepOf(job);
  while (job.moved < movedMax && job.waitsFor === undefined && hasBudget(budget)) {
    const letter = nextOf(topic, job);
    if (letter === undefined) break;
    job = afterAttempt(job, letter, republish(state, topic, target, letter));
    if (job.waitsFor !== undefined) break;
    budget.left -= 1;
    budget.bytes += sizeOf(state, letter.message);
  }
  const isFinished = nextOf(topic, job) === undefined;
  setRedrive(state, topic, isFinished ? undefined : { ...job, nextAt: state.at + pauseMs(job) });
  return job.moved - movedBefore;
}

export function ongoingOf(state: QueueState, { purge, redrive: job }: Topic): OngoingView {
  return {
    purge: purge && { state: purge.state },
    redrive: job && {
      to: job.to.name,
      moved: job.moved,
      remaining: remainingOf(job),
      ratePerSecond: job.ratePerSecond,
      waiting: isWaiting(state, job),
    },
  };
}

/** Stops all redrives whose target is the deleted topic. */
export function endRedrivesTo(state: QueueState, { number }: Topic): void {
  for (const topic of state.busy) {
    if (topic.redrive?.to.number === number) setRedrive(state, topic, undefined);
  }
}

function nextOf({ dead }: Topic, job: RedriveJob): DeadLetter | undefined {
  if (remainingOf(job) === 0) return undefined;
  return job.after === 0 ? dead.first : dead.after(job.after);
}

/** Returns the updated job after an attempt to move a dead letter. */
function afterAttempt(job: RedriveJob, { message }: DeadLetter, admission: Admission): RedriveJob {
  const { moved, left, unvisited } = job;
  switch (admission) {
    case 'now':
      return { ...job, moved: moved + 1, left: left - 1, unvisited: unvisited - 1 };
    case 'never':
      return { ...job, unvisited: unvisited - 1, after: message.sequence };
    case 'later':
      return { ...job, waitsFor: message.body.length };
    default:
      return admission satisfies never;
  }
}

export function setRedrive(state: QueueState, topic: Topic, job: RedriveJob | undefined): void {
  topic.redrive = job;
  noteJobs(state, topic);
}

/** Returns the number of messages to move per step. */
export function stepOf({ ratePerSecond }: Pick<RedriveJob, 'ratePerSecond'>): number {
  if (ratePerSecond === undefined) return MESSAGES_PER_COMMAND_MAX;
  return Math.min(MESSAGES_PER_COMMAND_MAX, Math.ceil(ratePerSecond / 10));
}

/** Returns the delay between steps. */
export function pauseMs(job: Pick<RedriveJob, 'ratePerSecond'>): number {
  const { ratePerSecond } = job;
  return ratePerSecond === undefined ? 0 : Math.ceil((stepOf(job) * 1000) / ratePerSecond);
}

function moveChosen(
  state: QueueState,
  topic: Topic,
  target: Topic,
  sequences: readonly number[],
): number {
  const budget = budgetOfList(state);
  let moved = 0;
  for (const sequence of new Set(sequences.toSorted((a, b) => a - b))) {
    if (!hasBytes(budget)) break;
    const letter = topic.dead.find(sequence);
    if (letter === undefined) continue;
    const admission = republish(state, topic, target, letter);
    if (admission === 'later') break;
    if (admission === 'now') moved += 1;
    budget.bytes += letter.message.body.length;
  }
  return moved;
}

export function redriven(
  { number: topicNumber }: Topic,
  moved: number,
  remaining: number,
): QueueResult {
  return { ok: true, kind: 'redriven', topicNumber, moved, remaining };
}

/**
 * Whether a topic can accept a message now, later or never. `never` means that the message is too large for the topic's
 * current settings.
 */
type Admission = 'now' | 'later' | 'never';

/**
 * Returns whether the target topic can accept a body of `bytes` bytes now, later or never. A redrive never drops other
 * messages to make space.
 */
function admissionOf(target: Topic, bytes: number): Admission {
  if (target.paused.publishing) return 'later';
  const { maxMessages = Infinity, maxBytes = Infinity, maxMessageBytes } = target.settings.limits;
  if (bytes > Math.min(maxBytes, maxMessageBytes ?? Infinity)) return 'never';
  const capacity = { messages: maxMessages - 1, bytes: maxBytes - bytes };
  return fitsWithin(target, capacity) ? 'now' : 'later';
}

/** Republishes a dead letter if the target topic can accept the message now. A step must not start before its dependencies. */
function republish(state: QueueState, topic: Topic, target: Topic, letter: DeadLetter): Admission {
  const { message } = letter;
  chargeMessage(state, topic, message);
  const step = message.job?.step;
  if (step !== undefined && (state.flows.step(step)?.waitingFor ?? 0) > 0) return 'never';
  const admission = admissionOf(target, message.body.length);
  if (admission === 'now') republishDeadLetter(state, topic, target, message);
  return admission;
}
