// Continues a job in a new message after a redrive or a move.
import { has } from '@rrmq/contract/features';
import type { Redrive } from '../../src/commands/redrive.ts';
import {
  type JobFields,
  type JobLinks,
  isParked,
  withLinks,
} from '../../src/message/job-fields.ts';
import { type Refused, refused } from '../../src/results/result.ts';
import { mustAwaitKey, waitForKey } from './admitted-children.ts';
import { charge } from './budget.ts';
import { suspect } from './deadlocks.ts';
import { hasBegun, setTtl, topicTtlOf } from './expiry.ts';
import {
  followChildren,
  hasDeadChildren,
  ownStepOf,
  queueTask,
  setStatus,
  stepOf,
  suspensionOf,
} from './flow-steps.ts';
import { type MessageStatus, type ModelMessage, originalOf } from './model-message.ts';
import { statusOf } from './new-messages.ts';
import { listFormerHomes, planTopics } from './portable-steps.ts';
import { noteReached } from './scheduled-jobs.ts';
import type { ModelFlow, ModelStep, ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

interface Rerun {
  readonly from: ReferenceTopic;
  readonly to: ReferenceTopic;
  readonly job: JobFields | undefined;
  /** Whether `deadLetterTo` moves the message. */
  readonly isFailure?: boolean;
  /** How much of the target's time to live the message has used. */
  readonly ageMs?: number;
}

/** Replaces a message with a new one, without checking the limits of the target. */
export function rerun(
  state: ReferenceState,
  held: ModelMessage,
  { from, to, job: fields, ageMs, isFailure }: Rerun,
): ModelMessage {
  const { flow } = ownStepOf(state, held) ?? {};
  const plan = flow && planTopics(state, flow, to.name, isFailure);
  if (flow?.job && plan) {
    if (plan.home.latest !== flow.job.home?.latest)
      for (const topicNumber of listFormerHomes(plan.home)) flow.output?.supersedeOpen(topicNumber);
    flow.job.home = plan.home;
    for (const { durable } of flow.job.calls)
      if (durable.recordedIn !== undefined) durable.recordedIn = plan.rename(durable.recordedIn);
  }
  from.remove(held);
  from.counts.redriven += 1;
  const original = has(state, 'jobIdentity') ? originalOf(from.number, held.message) : undefined;
  const first = has(state, 'portableSteps') && { publishedAt: held.message.publishedAt };
  const counted = has(state, 'stableIds') && countRerun(from, held, isFailure);
  const links = original && { ...first, ...fields?.links, original, ...counted };
  const job = links ? withLinks(fields, links) : fields;
  const child = stepOf(state, held);
  const awaitsKey = child?.parent && mustAwaitKey(state, child.parent, to, held.message.key);
  const status = statusAfter(state, held, awaitsKey);
  const added = to.addAgain({ ...held.message, job }, state.at, ageMs, status);
  if (hasBegun(state, held)) setTtl(state, added, undefined);
  else if (held.status.state === 'dead')
    setTtl(state, added, topicTtlOf(state, to, held.status.unserved));
  noteReached(state, to, job?.links?.schedule);
  if (original && held.progress) [added.progress, to.usesJobs] = [held.progress, true];
  if (held.ownFlow !== undefined) added.ownFlow = held.ownFlow;
  for (const step of [stepOf(state, held), ownStepOf(state, held)]) {
    if (step === undefined) continue;
    [to.usesJobs, to.hasSteps] = [true, true];
    [step.topic, step.held, step.reason, step.original] = [to, added, undefined, original];
    setStatus(state, step, 'live', isParked(to.number, job) ? 'dead-letter-topic' : undefined);
  }
  if (child?.parent && awaitsKey) {
    const { call } = child.parent;
    child.awaitsKey = true;
    call.awaitingFrom = Math.min(call.awaitingFrom, call.children.indexOf(child));
    followChildren(state, child.parent);
  }
  if (child && has(state, 'completeSearches')) suspect(state, child.flow);
  return added;
}

function countRerun(from: ReferenceTopic, { message }: ModelMessage, isFailure = false): JobLinks {
  const { links: { original, redrives } = {}, origin } = message.job ?? {};
  const added = isFailure ? 0 : 1;
  if (original === undefined || redrives !== undefined)
    return { redrives: (redrives ?? 0) + added };
  // Earlier versions kept no count. The job was redriven at least once, unless it failed in its first message.
  const hasOnlyFailed =
    [origin?.topicNumber, origin?.sequence].join() ===
    [original.topicNumber, original.sequence].join();
  const formerId = { topicNumber: from.number, sequence: message.sequence };
  return { redrives: (hasOnlyFailed ? 0 : 1) + added, formerId };
}

function statusAfter(state: ReferenceState, held: ModelMessage, awaitsKey = false): MessageStatus {
  const own = ownStepOf(state, held);
  const delay = held.status.state === 'dead' ? held.status.unserved : undefined;
  if (own && (own.flow.job?.forgetting || (delay && hasDeadChildren(state, held))))
    return Object.assign(suspensionOf(own.flow, delay), { isUntracked: awaitsKey });
  if (awaitsKey) return waitForKey(delay ?? {});
  return delay ? statusOf(state, delay) : { state: 'ready' };
}

/** Returns the step called `name` for the handler of `topic`, and the steps that were recorded after it. */
export function stepsFrom(
  state: ReferenceState,
  flow: ModelFlow | undefined,
  topic: string,
  name: string,
): ModelStep[] {
  const { rename = String } = (flow && planTopics(state, flow, topic)) ?? {};
  const calls = flow?.job?.calls.filter(({ durable }) => durable.phase !== 'kept') ?? [];
  const named = calls.filter((step) => step.name === name);
  const first =
    named.find(
      ({ durable: { kind, recordedIn } }) =>
        kind !== 'signal' && (recordedIn === undefined || rename(recordedIn) === topic),
    ) ?? named.find(({ durable }) => durable.kind === 'signal');
  return first ? calls.slice(calls.indexOf(first)) : [];
}

/** Refuses a redrive if one of the jobs that it could move lacks the step to start from. */
export function checkFromStep(
  state: ReferenceState,
  movable: readonly ModelMessage[],
  { topic, to = topic, sequences = [], fromStep }: Redrive,
): Refused | undefined {
  if (fromStep === undefined) return undefined;
  const lacking = movable
    .filter((held) => stepsFrom(state, ownStepOf(state, held)?.flow, to, fromStep).length === 0)
    .map(({ message }) => message.sequence);
  const sequence = sequences.find((each) => lacking.includes(each));
  return sequence === undefined
    ? undefined
    : { ...refused('unknown-step'), step: fromStep, sequence };
}

/** Chooses the steps to forget for a job that is about to be redriven. */
export function planForgetting(
  state: ReferenceState,
  held: ModelMessage,
  { name: topic }: ReferenceTopic,
  fromStep: string | undefined,
): void {
  const { flow } = ownStepOf(state, held) ?? {};
  if (fromStep === undefined || !flow?.job || !flow.steps[1]) return;
  flow.job.forgetting = new Set(stepsFrom(state, flow, topic, fromStep));
  if (has(state, 'stepGenerations')) flow.job.generation = (flow.job.generation ?? 0) + 1;
  queueTask(state, { at: state.at, kind: 'forget', step: flow.steps[1] });
}

/** Redrives a dead step within its topic. */
export function redriveStep(state: ReferenceState, { topic, held }: ModelStep): ModelMessage {
  charge(state, topic, held);
  return rerun(state, held, { from: topic, to: topic, job: held.message.job });
}
