import type { Flow, FlowStep, FlowsView } from '../../views/job-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { stateOf } from '../topics/topic.ts';
import { type StepId, flowOf } from './flows.ts';

/** Wraps each read of the store, so that the caller can report corruption. */
type Read = <Value>(read: () => Value) => Value;

export function flowsViewOf(state: QueueState, read: Read): FlowsView {
  const { flows } = state;
  const { running, completed, failed } = flows.record;
  return {
    counts: { running, completed, failed },
    find(flow) {
      const row = read(() => flows.find(flow));
      return row && flowOf(flow, row);
    },
    *before(flow): Generator<Flow> {
      for (let end = flow; ;) {
        const below = end;
        const next = read(() => flows.before(below));
        if (next === undefined) return;
        yield next;
        end = next.number;
      }
    },
    topicsOf: (flow) => read(() => flows.topicsOf(flow)),
    step: (flow, position) => read(() => stepOf(state, { flow, position })),
    result: (flow, position) => read(() => flows.result({ flow, position })),
  };
}

function stepOf(state: QueueState, id: StepId): FlowStep | undefined {
  const row = state.flows.step(id);
  if (row === undefined) return undefined;
  const { name, topic, topicNumber, sequence, after, runAnyway, reason, status } = row;
  const step = { name, topic, topicNumber, sequence, after: after.toArray(), runAnyway, reason };
  if (status === 'completed' || status === 'removed')
    return { ...step, state: status, progress: undefined };
  const owner = topicByNumber(state, topicNumber);
  // The steps of a deleted topic are ended in the background.
  if (owner === undefined) return { ...step, state: 'removed', progress: undefined };
  const { progress } = state.attempts.find(owner, sequence) ?? {};
  return { ...step, state: status === 'live' ? stateOf(owner, sequence) : 'dead', progress };
}
