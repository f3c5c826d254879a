// Reads the children of a durable job, and keeps their counts.
import {
  isChildPosition,
  toCallPosition,
  toChildIndex,
  toChildPosition,
} from '../../message/child-positions.ts';
import type { ChildCounts } from '../../views/job-view.ts';
import { countOpenChildren } from './child-rows.ts';
import { type StepRow, isDeadChild } from './flow-rows.ts';
import type { Flows, StepId } from './flows.ts';

export const toChildId = ({ flow, position }: StepId, index: number): StepId => ({
  flow,
  position: toChildPosition(position, index),
});

/** Returns the `calls` step that a child belongs to. */
export const toCallId = ({ flow, position }: StepId): StepId => ({
  flow,
  position: toCallPosition(position),
});

/**
 * Returns the position that follows a step in a walk over a flow. The children of a `calls` step come right after it, unless
 * `entersChildren` is false.
 */
export function findNextPosition(flows: Flows, id: StepId, entersChildren = true): number {
  const isChild = isChildPosition(id.position);
  if (!isChild && !entersChildren) return id.position + 1;
  const call = isChild ? toCallId(id) : id;
  const index = isChild ? toChildIndex(id.position) + 1 : 0;
  const { published = 0 } = flows.step(call)?.call ?? {};
  return index < published ? toChildPosition(call.position, index) : call.position + 1;
}

export const hasOpenChildren = ({ call }: StepRow): boolean =>
  call !== undefined && countOpenChildren(call) > 0;

/** Returns whether a step is a dead child of a `calls` step, and a redrive of its job would redrive it. */
export function isChildOfDeadCall(flows: Flows, id: StepId, { status }: StepRow): boolean {
  const call = status === 'dead' && isChildPosition(id.position) && flows.step(toCallId(id));
  return call ? isDeadChild(call) : false;
}

/** Returns the index of the child that a `calls` step has failed with. A removed child goes first, because no redrive repairs it. */
export function findFailedIndex({ call, status }: StepRow): number | undefined {
  if (call === undefined || status === 'live' || status === 'completed') return undefined;
  if (call.published < call.total) return undefined;
  return call.settle ? call.firstDead : (call.firstRemoved ?? call.firstDead);
}

export const NO_CHILDREN: ChildCounts = { total: 0, completed: 0, failed: 0, open: 0 };

/** Returns the counts of a job with the children of one step added or, if `sign` is -1, subtracted. */
export function addChildCounts(counts: ChildCounts, step: StepRow, sign: 1 | -1 = 1): ChildCounts {
  const { call, durable, status } = step;
  if (call !== undefined)
    return {
      total: counts.total + sign * call.total,
      completed: counts.completed + sign * call.completed,
      failed: counts.failed + sign * (call.dead + call.removed),
      open: counts.open + sign * countOpenChildren(call),
    };
  if (durable?.kind !== 'call' || durable.phase === 'forgotten') return counts;
  return {
    total: counts.total + sign,
    completed: counts.completed + (status === 'completed' ? sign : 0),
    failed: counts.failed + (status === 'completed' || status === 'live' ? 0 : sign),
    open: counts.open,
  };
}
