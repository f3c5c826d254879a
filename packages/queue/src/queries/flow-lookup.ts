// Finds flows and their steps, including flows that were deleted recently.
import { readable } from '../observations/write-only.ts';
import {
  type Read,
  findChanged,
  readChild,
  snapshotFlow,
  stepOf,
} from '../state/jobs/flows-view.ts';
import { translateTopic } from '../state/jobs/home-topic.ts';
import { POSITION_END, Term } from '../state/jobs/job-index.ts';
import { listForgotten } from '../state/jobs/rerun-points.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Flow, FlowsView } from '../views/job-view.ts';

export function flowsViewOf(state: QueueState, read: Read): FlowsView {
  const { flows } = state;
  const { running, completed, failed, cancelled } = flows.record;
  return {
    counts: { running, completed, failed, cancelled },
    find(flow) {
      const row = read(() => flows.find(flow));
      return row && read(() => flows.describe(flow, row));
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
    snapshot: (flow) => read(() => snapshotFlow(state, flow)),
    recent: (flow) => readable(state.recentOutcomes).flow(flow, state.at),
    *findBy(field, value, before = Infinity): Generator<Flow> {
      const term = field === 'key' ? Term.key(value) : Term.flowDedupId('', value);
      const numbers = state.jobIndex.find(flows.record.slot, term, Math.min(before, POSITION_END));
      for (
        let next = read(() => numbers.next());
        next.done !== true;
        next = read(() => numbers.next())
      ) {
        const flow = this.find(next.value);
        if (flow?.identity?.[field] === value) yield flow;
      }
    },
    topicsOf: (flow) => read(() => flows.topicsOf(flow)),
    positions: (flow, afterRevision) => read(() => findChanged(state, flow, afterRevision)),
    forgottenBy: (flow, topic, name) => read(() => listForgotten(state, flow, topic, name)),
    step: (flow, position) => read(() => stepOf(state, { flow, position })),
    findCall: (flow, topic, name) =>
      read(() => {
        const stored = translateTopic(flows.find(flow)?.home, topic);
        const found = flows.findStep(flow, { kind: 'calls', name, topic: stored });
        return found?.step.call && found.id.position;
      }),
    childDigests: (flow, position) => read(() => flows.childDigests({ flow, position })),
    child: (flow, position, index) => read(() => readChild(state, { flow, position }, index)),
    result: (flow, position) => read(() => flows.result({ flow, position })),
    description: (flow, name) =>
      read(() => {
        const wait = flows.findStep(flow, { kind: 'signal', name, topic: undefined });
        return wait && flows.description(wait.id);
      }),
    unreadSignals: (flow) =>
      (read(() => flows.inbox(flow))?.queues ?? [])
        .map(({ name, unread }) => ({ name, count: unread.length }))
        .filter(({ count }) => count > 0),
  };
}
