// Dead-letter topics and move tasks.
import { has } from '@rrmq/contract/features';
import type { CancelMove, StartMove } from '../../src/commands/moves.ts';
import type { Redrive } from '../../src/commands/redrive.ts';
import { MOVES_KEPT_MAX } from '../../src/limits.ts';
import type { Origin } from '../../src/message/job-fields.ts';
import { type CapacityRefusal, type QueueResult, refused } from '../../src/results/result.ts';
import type { MoveTask } from '../../src/views/queue-view.ts';
import { admissionOf, paceOf } from './background-tasks.ts';
import { charge, copyDead, hasBudget, mustStop, sizeOf } from './budget.ts';
import { nextToDeliver } from './delivery-order.ts';
import { diesOfChild } from './flow-steps.ts';
import { type ModelMessage, shortened } from './model-message.ts';
import { hasCapacity, refusalOf } from './publishing.ts';
import { checkFromStep, planForgetting, rerun } from './reruns.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

const otherTopic = ({ topics }: ReferenceState, topic: ReferenceTopic, name: string | undefined) =>
  topics.find((each) => each.name === name && each !== topic);

function checkAdmission(
  to: ReferenceTopic,
  { message }: ModelMessage,
): CapacityRefusal | undefined {
  const { contentType, body } = message;
  const full = hasCapacity(to, { count: 1, bytes: body.length }) ? undefined : 'topic-full';
  return refusalOf(to, [{ contentType, body }], undefined) ?? full;
}

interface Route {
  readonly from: ReferenceTopic;
  readonly to: ReferenceTopic;
  readonly origin?: Origin;
  /** How much of the target's time to live the message has used. */
  readonly ageMs?: number;
}

function move(state: ReferenceState, held: ModelMessage, route: Route): void {
  const { from, to, origin, ageMs = 0 } = route;
  const { origin: _, ...kept } = held.message.job ?? {};
  const fields = { ...kept, ...(origin && { origin }) };
  const job = Object.keys(fields).length > 0 ? fields : undefined;

  charge(state, from, held);
  state.spent.deadBytes += sizeOf(state, held);
  rerun(state, held, { from, to, job, ageMs, isFailure: origin !== undefined });
}

/** Moves a failed message to its topic's `deadLetterTo`, and returns whether that was possible. */
export function moveToDeadLetterTopic(
  state: ReferenceState,
  from: ReferenceTopic,
  held: ModelMessage,
): boolean {
  const { topic: name, restartTtl } = from.settings.deadLetterTo ?? {};
  const { job, sequence, publishedAt } = held.message;
  const to = otherTopic(state, from, name);
  if (to === undefined || job?.step !== undefined || checkAdmission(to, held)) return false;
  if (diesOfChild(state, held)) return false;
  const first = job?.origin ?? { topicNumber: from.number, sequence, publishedAt };
  const reason = held.history.at(-1)?.reason ?? '';
  const origin: Origin = {
    ...first,
    topic: from.name,
    deliveries: (job?.origin?.deliveries ?? 0) + held.deliveries,
    firstDeliveredAt: job?.origin?.firstDeliveredAt ?? held.firstDeliveredAt,
    reason: has(state, 'longOriginReasons') ? reason : shortened(reason),
  };
  from.counts.deadLettered += 1;
  copyDead(state, from, held, held.history.at(-1)?.kind === 'rejected' ? 'rejected' : 'failures');
  move(state, held, { from, to, origin, ageMs: restartTtl ? 0 : state.at - origin.publishedAt });
  return true;
}

/** Moves the listed ready messages until the target is full, and skips those that are too large. */
export function redriveParked(
  state: ReferenceState,
  from: ReferenceTopic,
  command: Redrive,
  prepare?: (held: ModelMessage) => void,
): QueueResult {
  const to = otherTopic(state, from, command.to);
  if (to === undefined) return refused('unknown-target');
  const ready = from.held.filter(({ status }) => status.state === 'ready');
  const refusal = checkFromStep(state, ready, command);
  if (refusal !== undefined) return refusal;
  const before = to.lastSequence;
  for (const held of from
    .live()
    .filter(({ message }) => command.sequences?.includes(message.sequence))) {
    if (mustStop(state)) break;
    charge(state, from, held);
    const admission = held.status.state === 'ready' && admissionOf(to, held.message.body.length);
    if (admission === 'later') break;
    if (admission !== 'now') continue;
    prepare?.(held);
    planForgetting(state, held, to, command.fromStep);
    move(state, held, { from, to });
  }
  const moved = to.lastSequence - before;
  return { ok: true, kind: 'redriven', topicNumber: from.number, moved, remaining: 0 };
}

export const runningMove = ({ moves }: ReferenceTopic): MoveTask | undefined =>
  moves.find(({ state }) => state === 'running');

export function startMove(
  state: ReferenceState,
  topic: ReferenceTopic,
  { to, ratePerSecond }: StartMove,
): QueueResult {
  if (to !== undefined && !otherTopic(state, topic, to)) return refused('unknown-target');
  if (runningMove(topic)) return refused('in-progress');
  const [number, { ready: total }] = [(topic.moves[0]?.number ?? 0) + 1, topic.stats()];
  const start = { startedAt: state.at, nextAt: state.at, moved: 0, failure: undefined };
  const task = { number, state: 'running', to, ratePerSecond, total, ...start } as const;
  topic.moves = [task, ...topic.moves].slice(0, MOVES_KEPT_MAX);
  return { ok: true, kind: 'redriven', topicNumber: topic.number, moved: 0, remaining: total };
}

export function cancelMove(topic: ReferenceTopic, { number }: CancelMove): QueueResult {
  const task = runningMove(topic);
  if (!task || (number !== undefined && number !== task.number)) return refused('no-move');
  topic.moves[0] = { ...task, state: 'cancelled' };
  const { moved, total } = task;
  return { ok: true, kind: 'redriven', topicNumber: topic.number, moved, remaining: total - moved };
}

/** Moves messages until the step is complete, the budget is used up or the task ends. */
export function stepOfMove(state: ReferenceState, topic: ReferenceTopic): void {
  const running = runningMove(topic);
  if (running === undefined || running.nextAt > state.at) return;
  const { perStep, everyMs } = paceOf(running);
  const task = { ...running, nextAt: state.at + everyMs };
  const goal = Math.min(task.total, task.moved + perStep);
  while (task.state === 'running' && task.moved < goal && hasBudget(state)) {
    const { held, isEmpty, expiredBytes = 0 } = nextToDeliver(state, topic);
    state.spent.steps += 1;
    state.spent.bytes += expiredBytes;
    if (isEmpty) task.state = 'completed';
    if (held === undefined) continue;
    task.failure = moveReady(state, topic, held, task.to ?? held.message.job?.origin?.topic);
    if (task.failure === undefined) task.moved += 1;
    else task.state = 'failed';
  }
  topic.moves[0] = task.moved === task.total ? { ...task, state: 'completed' } : task;
}

function moveReady(
  state: ReferenceState,
  from: ReferenceTopic,
  held: ModelMessage,
  target: string | undefined,
): MoveTask['failure'] {
  const to = otherTopic(state, from, target);
  if (to === undefined) return target === undefined ? 'no-origin' : 'unknown-target';
  const refusal = checkAdmission(to, held);
  if (refusal !== undefined) return refusal;
  from.serve(held);
  move(state, held, { from, to });
  from.updateBlocked(held.message.key);
  return undefined;
}
