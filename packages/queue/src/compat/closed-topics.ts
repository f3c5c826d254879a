// A receive may not recognize the children of a job that was cancelled before `flowTurns`. If stored
// data has such a cancellation, the leader closes the topics with steps until its task has started.
import { has } from '@rrmq/contract/features';
import type { FlowTask } from '../state/jobs/flow-rows.ts';
import type { QueueState } from '../state/queue-state.ts';

/** Queues a task that can cancel the children of a removed job. */
export function queueCancellation(state: QueueState, task: FlowTask): void {
  state.flows.queue(state.at, task);
  if (!has(state, 'flowTurns')) state.flows.closeTopics(state.at);
}
