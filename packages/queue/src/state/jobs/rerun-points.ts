// Decides which steps a redrive with `fromStep` forgets.
import type { RerunPoint, StepRow } from './flow-rows.ts';
import type { Flows } from './flows.ts';

/** Finds the step called `name` as the handler of `topic` sees it. A signal counts only if no other step has that name. */
export function findRerunPoint(
  flows: Flows,
  flow: number,
  topic: string,
  name: string,
): RerunPoint | undefined {
  const found =
    flows.findStep(flow, { kind: 'run', name, topic }) ??
    flows.findStep(flow, { kind: 'signal', name, topic });
  if (found === undefined || found.step.durable?.phase === 'kept') return undefined;
  return { revision: found.step.durable?.firstRevision ?? 0, position: found.id.position };
}

/** Returns whether a step was first called at or after a point. Steps without a first revision are ordered by position. */
export function isForgottenBy(point: RerunPoint, position: number, { durable }: StepRow): boolean {
  if (durable === undefined || durable.kind === 'job') return false;
  const { phase, firstRevision = 0 } = durable;
  if (phase === 'kept' || phase === 'forgotten') return false;
  return (firstRevision - point.revision || position - point.position) >= 0;
}

/** Implements `FlowsView.forgottenBy`. */
export function listForgotten(
  flows: Flows,
  flow: number,
  topic: string,
  name: string,
): number[] | undefined {
  const [row, point] = [flows.find(flow), findRerunPoint(flows, flow, topic, name)];
  if (row === undefined || point === undefined) return undefined;
  const revisionOf = ({ durable }: StepRow): number => durable?.firstRevision ?? 0;
  return [...flows.steps(flow, row).entries()]
    .filter(([position, step]) => isForgottenBy(point, position, step))
    .toSorted(([, first], [, second]) => revisionOf(first) - revisionOf(second))
    .map(([position]) => position);
}
