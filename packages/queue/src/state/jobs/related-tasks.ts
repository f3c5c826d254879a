// Decides whether the backlog of flows can still change the jobs that a command selects, so that other commands need not wait.
import { RELATED_FLOWS_MAX } from '../../limits.ts';
import type { JobScope } from '../../views/relations-view.ts';
import type { QueueState } from '../queue-state.ts';
import type { Topic } from '../topics/topic.ts';
import { AncestorSearch } from './ancestors.ts';
import { ALL_FLOWS, ownerOf } from './flow-backlog.ts';
import type { FlowTask } from './flow-rows.ts';

/** Returns whether a task in the backlog may change a job in `scope`. It returns true if a search reaches its limit. */
export function hasRelatedTasks(state: QueueState, scope: JobScope): boolean {
  if (state.flows.backlog.isEmpty) return false;
  if (scope.kind === 'flow') return hasTasks(state, scope.flow);
  if (scope.kind === 'cluster') return hasFlowWith(state, () => true);
  const topic = state.topics.get(scope.topic);
  if (topic?.jobs?.hasSteps !== true) return false;
  if (scope.kind === 'jobs') return concernsJobs(state, topic, scope.sequences);
  return hasFlowWith(state, (task) => concernsTopic(state, task, scope));
}

/** Returns whether a flow has tasks, or may have steps in a deleted topic that a `scan` task has yet to end. */
function hasTasks({ flows, topics }: QueueState, flow: number): boolean {
  if (flows.backlog.findFirst(flow) !== undefined) return true;
  if (flows.backlog.findFirst(ALL_FLOWS) === undefined) return false;
  const createdAt = flows.find(flow)?.createdAt ?? 0;
  // A topic that is newer than the flow may have replaced a deleted one.
  return flows
    .topicsOf(flow)
    .some((name) => (topics.get(name)?.createdAt ?? Infinity) >= createdAt);
}

/** Returns whether one of the jobs or one of their ancestors has tasks. */
function concernsJobs(state: QueueState, topic: Topic, sequences: readonly number[]): boolean {
  const ancestors = new AncestorSearch(state, ({ flow }) => hasTasks(state, flow));
  return sequences.some((sequence) => {
    const { ownFlow } = state.attempts.find(topic, sequence) ?? {};
    if (!ancestors.hasReads || (ownFlow !== undefined && hasTasks(state, ownFlow))) return true;
    return ancestors.search(ancestors.findStep(topic, sequence)) !== 'none';
  });
}

function concernsTopic(
  { flows }: QueueState,
  task: FlowTask,
  { topic, removesJobs }: Extract<JobScope, { kind: 'topic' }>,
): boolean {
  // A redrive can reach descendants in any topic, and a command must not remove those before it does.
  if (removesJobs && task.kind !== 'close' && task.kind !== 'cancel-children') return true;
  return task.kind !== 'scan' && flows.topicsOf(task.flow).includes(topic);
}

/** Tests the first task of each flow in the backlog. A flow that is being deleted has no jobs, so it is skipped. */
function hasFlowWith({ flows }: QueueState, test: (task: FlowTask) => boolean): boolean {
  let from = ALL_FLOWS;
  for (let left = RELATED_FLOWS_MAX; left > 0; left -= 1) {
    const { task } = flows.backlog.findFrom(from) ?? {};
    if (task === undefined) return false;
    if (task.kind !== 'delete' && test(task)) return true;
    from = ownerOf(task) + 1;
  }
  return true;
}
