// Appended signals. See `docs/internals/queue-rules.md#signals`.
import { has } from '@rrmq/contract/features';
import type { Signal } from '../../src/commands/signal.ts';
import type { StepUpdate } from '../../src/commands/step-update.ts';
import { JOB_STEPS_MAX, SIGNAL_QUEUES_MAX } from '../../src/limits.ts';
import { type Refused, refused } from '../../src/results/result.ts';
import { isHeld } from './flow-steps.ts';
import type { DurableModelStep, ModelFlow, ModelQueue, ReferenceState } from './state.ts';
import { enterPhase } from './step-phases.ts';

export const findQueue = (flow: ModelFlow | undefined, name: string): ModelQueue | undefined =>
  flow?.job?.queues.find((queue) => queue.name === name);

export const countUnread = ({ job }: ModelFlow): number =>
  job?.queues.flatMap(({ unread }) => unread).length ?? 0;

export const isDuplicate = (flow: ModelFlow | undefined, { name, dedupId }: Signal): boolean =>
  flow?.job?.signalIds
    .slice(-JOB_STEPS_MAX)
    .some((each) => each.name === name && each.dedupId === dedupId) === true;

const findSignal = (flow: ModelFlow | undefined, name: string): DurableModelStep | undefined =>
  flow?.job?.calls.find((step) => step.name === name && step.durable.kind === 'signal');

const findOpenWait = (flow: ModelFlow | undefined, name: string): DurableModelStep | undefined =>
  flow?.job?.calls.find(({ queue, durable }) => queue === name && durable.phase === 'pending');

function openQueue(flow: ModelFlow, name: string): ModelQueue {
  const queue = findQueue(flow, name) ?? { name, unread: [] };
  if (flow.job?.queues.includes(queue) === false) flow.job.queues.push(queue);
  return queue;
}

export function appendSignal(
  state: ReferenceState,
  flow: ModelFlow,
  { name, payload, dedupId }: Signal,
): Refused | undefined {
  const wait = findOpenWait(flow, name);
  if (wait && (wait.durable.until ?? Infinity) <= state.at && !isHeld(state, wait))
    return refused('signal-too-late');
  const refusal = wait ? undefined : checkUnread(flow, name);
  if (refusal !== undefined) return refusal;
  if (has(state, 'jobUsage')) {
    const { isFull = false, bytes = 0 } = flow.output ?? {};
    const { calls = [], appended = 0 } = flow.job ?? {};
    const read = appended - countUnread(flow);
    const isExempt = has(state, 'answerReserves') && read === 0;
    if ((isFull || bytes > 7 * 2 ** 20) && !isExempt) return refused('signal-too-late');
    const otherSteps = has(state, 'answerReserves') ? calls.length - (read + 1) : 100;
    const free = JOB_STEPS_MAX - calls.length - countUnread(flow);
    if (otherSteps > 0 && free <= otherSteps && free <= 100) return refused('too-many-steps');
  }
  if (flow.job) flow.job.appended = (flow.job.appended ?? 0) + 1;
  if (dedupId !== undefined) flow.job?.signalIds.push({ name, dedupId });
  openQueue(flow, name).unread.push(payload);
  if (wait) readQueue(state, wait);
  return undefined;
}

function checkUnread(flow: ModelFlow, name: string): Refused | undefined {
  const { latestWait } = findQueue(flow, name) ?? {};
  if (latestWait?.durable.phase === 'timed-out' && !latestWait.isForgotten)
    return refused('signal-too-late');
  if (!latestWait && (findSignal(flow, name)?.durable.phase ?? 'kept') !== 'kept')
    return refused('step-conflict');
  const isFull = (flow.job?.calls.length ?? 0) + countUnread(flow) >= JOB_STEPS_MAX;
  return isFull ? refused('too-many-steps') : checkQueueCount(flow, [name]);
}

function checkQueueCount(flow: ModelFlow | undefined, names: string[]): Refused | undefined {
  const all = new Set([...names, ...(flow?.job?.queues.map(({ name }) => name) ?? [])]);
  return all.size > SIGNAL_QUEUES_MAX ? refused('too-many-steps') : undefined;
}

/** Refuses updates that would leave a queue with an open wait other than its latest. */
export function checkWaits(
  flow: ModelFlow | undefined,
  updates: readonly StepUpdate[],
): Refused | undefined {
  const opened: string[] = [];
  for (const update of updates.filter(({ kind }) => kind === 'signal')) {
    const known = findSignal(flow, update.name);
    const { queue } = known ?? update;
    const opens = !known || (known.result && known.durable.order === update.invalid?.order);
    if (queue === undefined || !opens) continue;
    const other = known
      ? flow?.job?.calls.findLast((step) => step.queue === queue)
      : findOpenWait(flow, queue);
    if (other !== known || opened.includes(queue))
      return { ...refused('step-conflict'), step: update.name };
    opened.push(queue);
  }
  return checkQueueCount(flow, opened);
}

/** Gives the oldest unread signal to a step, if that step is an open wait on a queue. */
export function readQueue(state: ReferenceState, step: DurableModelStep): void {
  if (step.queue === undefined || step.durable.phase !== 'pending') return;
  const queue = openQueue(step.flow, step.queue);
  queue.latestWait = step;
  step.result = queue.unread.shift();
  if (step.result !== undefined) enterPhase(state, step, 'completed');
}
