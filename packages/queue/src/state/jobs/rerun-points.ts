// Decides which steps a redrive with `fromStep` forgets.
import { has } from '@rrmq/contract/features';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import type { Topic } from '../topics/topic.ts';
import type { RerunPoint, StepRow } from './flow-rows.ts';
import { planHome, translateTopic } from './home-topic.ts';

/** Returns the stored `recordedIn` of the steps that the job of a flow would have after a redrive to `to`. */
function findStoredTopic(state: QueueState, flow: number, to: Topic): string {
  const { topicNumber = 0, sequence = 0 } = state.flows.step({ flow, position: 0 }) ?? {};
  const from = topicByNumber(state, topicNumber) ?? to;
  if (from === to || !has(state, 'portableSteps'))
    return translateTopic(state.flows.find(flow)?.home, to.name);
  const { job } = from.dead.find(sequence)?.message ?? from.live.find(sequence)?.read() ?? {};
  return translateTopic(planHome(state, flow, { from, to, job }), to.name);
}

/** Finds the step called `name` as the handler of `to` would see it. A signal counts only if no other step has that name. */
export function findRerunPoint(
  state: QueueState,
  flow: number,
  to: string,
  name: string,
): RerunPoint | undefined {
  const { flows } = state;
  const target = state.topics.get(to);
  const topic = target === undefined ? to : findStoredTopic(state, flow, target);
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

/** Returns whether a wait was closed after the step at a point was first called. */
export const isClosedSince = (point: RerunPoint, { durable }: StepRow): boolean =>
  durable?.closedAfter !== undefined && durable.closedAfter >= point.revision;

/** Implements `FlowsView.forgottenBy`. */
export function listForgotten(
  state: QueueState,
  flow: number,
  topic: string,
  name: string,
): number[] | undefined {
  const { flows } = state;
  const [row, point] = [flows.find(flow), findRerunPoint(state, flow, topic, name)];
  if (row === undefined || point === undefined) return undefined;
  const revisionOf = ({ durable }: StepRow): number => durable?.firstRevision ?? 0;
  return [...flows.steps(flow, row).entries()]
    .filter(([position, step]) => isForgottenBy(point, position, step))
    .toSorted(([, first], [, second]) => revisionOf(first) - revisionOf(second))
    .map(([position]) => position);
}
