/*
 * Follows the children of a `calls` step. The step only counts its children, so that each outcome takes constant time, and
 * the job hears of the step only when its phase changes. See `docs/internals/queue-rules.md#calls-with-many-children`.
 */
import { patch } from '../../collections/patch.ts';
import { toChildIndex } from '../../message/child-positions.ts';
import { Effect, hashEffect } from '../../results/state-hash.ts';
import { type CallRow, type DeadLinks, countLiveChildren } from '../../state/jobs/child-rows.ts';
import { toCallId, toChildId } from '../../state/jobs/children.ts';
import type { DurableRow, StoredPhase } from '../../state/jobs/durable-rows.ts';
import { type StepRow, type StepStatus, phaseOfStatus } from '../../state/jobs/flow-rows.ts';
import type { Flows, StepId } from '../../state/jobs/flows.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { changeCounts, changeStep } from './step-changes.ts';

type Draft = { -readonly [Name in keyof CallRow]: CallRow[Name] };

export const newCallRow = (given: Pick<CallRow, 'topic' | 'total' | 'settle'>): CallRow => ({
  ...given,
  published: 0,
  completed: 0,
  dead: 0,
  removed: 0,
  resultBytes: 0,
  firstDead: undefined,
  lastDead: undefined,
  firstRemoved: undefined,
  redrivenAt: 0,
  awaitingKey: 0,
  awaitingFrom: 0,
  isAdmitting: false,
  rounds: 0,
  thrown: 'nothing',
});

interface ChildChange {
  /** It is `undefined` for a new child, which must be the next one of its step. */
  readonly before: StepRow | undefined;
  /** It is `undefined` for a child that is deleted, which must be the last one of its step and must not be open. */
  readonly after: StepRow | undefined;
  /** The size of the result that the change has stored. */
  readonly resultBytes?: number | undefined;
}

/** Stores a new, changed or deleted child, and updates its step. */
export function changeChild(state: QueueState, id: StepId, change: ChildChange): void {
  const { before, after, resultBytes = 0 } = change;
  const { flows } = state;
  const callId = toCallId(id);
  const step = flows.step(callId);
  if (step?.call === undefined) return;
  const call: Draft = patch(step.call, {});
  const index = toChildIndex(id.position);
  count(call, before, -1);
  count(call, after, 1);
  call.resultBytes += resultBytes;
  let child = after;
  if (child !== undefined && before?.status !== child.status) {
    if (before?.status === 'dead') child = leaveDead(flows, callId, call, { before, after: child });
    if (child.status === 'dead') child = enterDead(flows, callId, call, { index, child });
    if (child.status === 'live' && before !== undefined) call.redrivenAt = state.at;
    if (child.status === 'removed') call.firstRemoved ??= index;
  }
  if (child?.awaitsKey) call.awaitingFrom = Math.min(call.awaitingFrom, index);
  if (child === undefined && call.firstRemoved === index) call.firstRemoved = undefined;
  if (child !== undefined && before === undefined) flows.addChild(id, child);
  else if (child !== undefined) flows.updateStep(id, child);
  else if (before !== undefined) flows.deleteStep(id, before);
  const live = countLiveChildren(call);
  const mayHaveRoom = live < countLiveChildren(step.call) || live === call.awaitingKey;
  if (call.awaitingKey > 0 && mayHaveRoom && !call.isAdmitting) {
    call.isAdmitting = true;
    flows.queue(state.at, { kind: 'admit', flow: id.flow, next: callId.position });
  }
  hashEffect(
    state,
    Effect.stepChanged,
    { number: id.flow },
    { sequence: id.position, bytes: live },
  );
  changeCall(state, callId, step, call);
}

function count(call: Draft, child: StepRow | undefined, sign: 1 | -1): void {
  if (child === undefined) return;
  const { status, awaitsKey } = child;
  call.published += sign;
  if (status === 'completed' || status === 'dead' || status === 'removed') call[status] += sign;
  if (awaitsKey) call.awaitingKey += sign;
}

function link(flows: Flows, id: StepId, links: Partial<DeadLinks>): void {
  const child = flows.step(id);
  if (child?.deadLinks !== undefined)
    flows.updateStep(id, patch(child, { deadLinks: patch(child.deadLinks, links) }));
}

/** Appends a child to the list of dead children, and returns the row to store. */
function enterDead(
  flows: Flows,
  callId: StepId,
  call: Draft,
  { index, child }: { readonly index: number; readonly child: StepRow },
): StepRow {
  const { lastDead: previous } = call;
  if (previous === undefined) call.firstDead = index;
  else link(flows, toChildId(callId, previous), { next: index });
  call.lastDead = index;
  return patch(child, { deadLinks: { previous, next: undefined } });
}

/** Takes a child out of the list of dead children, and returns the row to store. */
function leaveDead(
  flows: Flows,
  callId: StepId,
  call: Draft,
  { before, after }: Record<'before' | 'after', StepRow>,
): StepRow {
  const { previous, next } = before.deadLinks ?? {};
  if (previous === undefined) call.firstDead = next;
  else link(flows, toChildId(callId, previous), { next });
  if (next === undefined) call.lastDead = previous;
  else link(flows, toChildId(callId, next), { previous });
  const { rounds: round } = call;
  const keepsFailure = round > 0 && before.settledAs?.round !== round;
  const settledAs = keepsFailure ? { round, reason: before.reason ?? '' } : before.settledAs;
  return patch(after, { deadLinks: undefined, settledAs });
}

/** Returns the status of a step whose children are all published, unless the handler has caught its failure. */
function deriveStatus(call: CallRow): StepStatus {
  const isWaiting = countLiveChildren(call) > 0;
  if (call.settle && isWaiting) return 'live';
  if (call.settle) return call.thrown !== 'nothing' && call.dead > 0 ? 'dead' : 'completed';
  if (call.dead > 0) return 'dead';
  if (call.removed > 0) return 'removed';
  return isWaiting ? 'live' : 'completed';
}

function withPhase(step: StepRow, status: StepStatus, phase: StoredPhase): StepRow {
  if (step.durable === undefined || (step.status === status && step.durable.phase === phase))
    return step;
  const hasFinished = step.hasFinished || status !== 'live';
  return patch(step, { status, hasFinished, durable: patch(step.durable, { phase }) });
}

/** Returns a step with the phase that follows from its children. */
function follow(step: StepRow, call: CallRow): StepRow {
  const isLive = step.status === 'live';
  if (call.published < call.total) {
    // Once the published children have finished, only the handler can continue the step.
    const phase = countLiveChildren(call) > 0 ? 'pending' : 'running';
    return patch(isLive ? withPhase(step, 'live', phase) : step, { call });
  }
  const status = deriveStatus(call);
  const endsRound = call.settle && isLive && status !== 'live';
  const counted = endsRound ? patch(call, { rounds: call.rounds + 1 }) : call;
  return patch(withPhase(step, status, phaseOfStatus(status)), { call: counted });
}

/** Stores new counts in a `calls` step. The handler never sees another outcome of a step that is completed or caught. */
export function changeCall(state: QueueState, id: StepId, before: StepRow, call: CallRow): void {
  const { phase } = before.durable ?? {};
  const isFinal = phase === 'completed' || phase === 'caught';
  const after = isFinal ? patch(before, { call }) : follow(before, call);
  if (after.durable === before.durable) changeCounts(state, id, { before, after });
  else changeStep(state, id, { before, after });
}

/** Completes a step that has unpublished children, and so leaves those out. Its published children keep running. */
export function closeCall(
  state: QueueState,
  id: StepId,
  before: StepRow,
  closedAfter: number,
): void {
  const { call, durable, status } = before;
  if (call === undefined || durable === undefined) return;
  if (status !== 'live' || call.published === call.total) return;
  const closed = { ...before, durable: { ...durable, closedAfter } };
  changeStep(state, id, { before, after: withPhase(closed, 'completed', 'completed') });
}

/** Lets a closed step publish its remaining children after all. `durable` is its row without `closedAfter`. */
export function reopenCall(
  state: QueueState,
  id: StepId,
  before: StepRow,
  durable: DurableRow,
): void {
  if (before.call === undefined) return;
  const open: StepRow = { ...before, status: 'live', hasFinished: false, durable };
  changeStep(state, id, { before, after: follow(open, before.call) });
}

interface CallReport {
  readonly error: string;
  readonly isCaught: boolean;
  readonly isUnrelated?: true;
}

/** Records that the handler has caught a failure of a `calls` step, or that the failure has escaped after all. */
export function markCallFailure(
  state: QueueState,
  id: StepId,
  before: StepRow,
  { error, isCaught, isUnrelated }: CallReport,
): void {
  const { call, durable } = before;
  if (call === undefined || durable === undefined || !before.hasFinished) return;
  if (durable.closedAfter !== undefined) return;
  const thrown = isUnrelated ? 'unrelated' : 'child';
  const marked = patch(call, { thrown: call.settle && !isCaught ? thrown : 'nothing' });
  const step = isCaught
    ? patch(withPhase(before, call.settle ? 'completed' : 'removed', 'caught'), { call: marked })
    : follow(before, marked);
  const stored = isCaught ? error : undefined;
  if (step.durable === durable && stored === durable.error)
    return changeCounts(state, id, { before, after: step });
  const after = patch(step, { durable: patch(step.durable ?? durable, { error: stored }) });
  changeStep(state, id, { before, after });
}
