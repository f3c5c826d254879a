// Without `flowTurns`, a receive delivers the children of a cancelled job, so the leader closes their topics instead.
import { has } from '@rrmq/contract/features';
import type { FlowTask } from '../state/jobs/flow-rows.ts';
import type { QueueState } from '../state/queue-state.ts';

/** Queues a task that can cancel the children of a removed job. */
export function queueCancellation(state: QueueState, task: FlowTask): void {
  state.flows.queue(state.at, task);
  if (!has(state, 'flowTurns')) state.flows.closeTopics(state.at, task);
}
