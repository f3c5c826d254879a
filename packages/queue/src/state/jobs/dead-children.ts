// A parent that has died of a child stays dead while its children are redriven, so its own reason can become outdated.
import type { FlowStep } from '../../views/job-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { toChildId } from './children.ts';
import { type StepRow, isDeadChild } from './flow-rows.ts';
import { stepOf } from './flows-view.ts';

/** A page can have 1,000 parents, so the search reads only the latest changes and this many other steps of each. */
const STEPS_MAX = 200;

/** Number of generations that the search descends. */
const DEPTH_MAX = 8;

/** Implements `PeekedMessage.deadChild` for the job that owns a flow. */
export function findCurrentDeadChild(
  state: QueueState,
  flow: number,
  depth = 1,
): FlowStep | undefined {
  const { flows, attempts } = state;
  const row = flows.find(flow);
  const own = (row?.job?.deadChildren ?? 0) > 0 ? flows.step({ flow, position: 0 }) : undefined;
  if (row === undefined || own?.status !== 'skipped') return undefined;
  const recent = row.revisions?.recent.toArray().toReversed() ?? [];
  const first = Array.from({ length: Math.min(row.size - 1, STEPS_MAX) }, (_, at) => at + 1);
  let hasRedrive = false;
  let dead: { readonly position: number; readonly step: StepRow } | undefined;
  for (const [at, position] of [...new Set([...recent, ...first])].entries()) {
    if (dead !== undefined && (hasRedrive || at >= recent.length)) break;
    const step = flows.step({ flow, position });
    if (step === undefined) continue;
    hasRedrive ||= isRedrivenSince(step, own.durable?.finishedAt ?? Infinity);
    if (isDeadChild(step)) dead ??= { position, step };
  }
  if (dead === undefined) return undefined;
  const stepId = { flow, position: dead.position };
  const { firstDead } = dead.step.call ?? {};
  const id = firstDead === undefined ? stepId : toChildId(stepId, firstDead);
  const { topicNumber, sequence } = flows.step(id) ?? dead.step;
  const topic = depth < DEPTH_MAX ? topicByNumber(state, topicNumber) : undefined;
  const { ownFlow } = (topic && attempts.find(topic, sequence)) ?? {};
  const descendant =
    ownFlow === undefined ? undefined : findCurrentDeadChild(state, ownFlow, depth + 1);
  return descendant ?? (hasRedrive ? stepOf(state, id) : undefined);
}

const isRedrivenSince = ({ original, durable, call }: StepRow, at: number): boolean =>
  call === undefined
    ? original !== undefined && (durable?.finishedAt ?? Infinity) > at
    : call.redrivenAt > at;
