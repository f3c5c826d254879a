import type { DurableStep, Flow, FlowSnapshot, FlowStep, FlowsView } from '../../views/job-view.ts';
import { ensure } from '../../store/store-map.ts';
import type { OutputPage, OutputPosition, OutputsView } from '../../views/output-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { stateOf } from '../topics/topic.ts';
import type { DurableRow } from './durable-rows.ts';
import { hasMessage } from './flow-rows.ts';
import type { StepId } from './flows.ts';
import { translateTopic } from './home-topic.ts';
import { POSITION_END, Term } from './job-index.ts';
import { readEvents } from './output-rows.ts';
import { listForgotten } from './rerun-points.ts';
import { findRunNowSignals } from './run-now-signals.ts';
import { findPositions } from './step-revisions.ts';

/** Wraps each read of the store, so that the caller can report corruption. */
export type Read = <Value>(read: () => Value) => Value;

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
    recent: (flow) => state.recentOutcomes.flow(flow, state.at),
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
    result: (flow, position) => read(() => flows.result({ flow, position })),
    unreadSignals: (flow) =>
      (read(() => flows.inbox(flow))?.queues ?? [])
        .map(({ name, unread }) => ({ name, count: unread.length }))
        .filter(({ count }) => count > 0),
  };
}

export const outputsViewOf = (state: QueueState, read: Read): OutputsView => ({
  find: (flow) => read(() => state.flows.output(flow)),
  read: (flow, from) => read(() => readOutput(state, flow, from)),
});

function readOutput(
  { flows }: QueueState,
  flow: number,
  { page, index }: OutputPosition,
): OutputPage | undefined {
  const head = flows.output(flow);
  if (head === undefined) return undefined;
  // A reader can come from a node that is further ahead.
  if (page > head.pages) return { events: [], isLast: true };
  const isLast = page === head.pages;
  const bytes = isLast ? head.tail : flows.outputPage(flow, page);
  const events = bytes && readEvents(bytes, index);
  ensure(events !== undefined, 'a page of output is missing or malformed');
  return { events, isLast };
}

export function snapshotFlow(state: QueueState, flow: number): FlowSnapshot | undefined {
  const row = state.flows.find(flow);
  if (row === undefined) return undefined;
  const steps = Array.from({ length: row.size }, (_, position) =>
    stepOf(state, { flow, position }),
  );
  const topics = state.flows.topicsOf(flow);
  return {
    flow: state.flows.describe(flow, row),
    steps: steps.filter((step) => step !== undefined),
    topics,
  };
}

/** Adds the steps that a run-now signal has made due, because the signal does not change their revision. */
function findChanged({ flows }: QueueState, flow: number, afterRevision?: number): number[] {
  const changed = findPositions(flows, flow, afterRevision);
  if (afterRevision === undefined || !flows.find(flow)?.phases?.kept) return changed;
  if (findRunNowSignals(flows, flow).revision <= afterRevision) return changed;
  const listed = new Set(changed);
  return findPositions(flows, flow).filter(
    (position) =>
      listed.has(position) || flows.step({ flow, position })?.durable?.phase === 'retrying',
  );
}

function describeDurable(
  { flows }: QueueState,
  flow: number,
  row: DurableRow,
): DurableStep | undefined {
  const {
    phase,
    firstRevision: _firstRevision,
    hasSpares: _hasSpares,
    closedAfter,
    ...fields
  } = row;
  if (fields.recordedIn !== undefined)
    fields.recordedIn = translateTopic(flows.find(flow)?.home, fields.recordedIn);
  if (phase === 'retrying' && findRunNowSignals(flows, flow).revision > (row.revision ?? 0))
    return { ...fields, phase: 'due', until: undefined };
  if (phase === 'forgotten') return undefined;
  return closedAfter === undefined
    ? Object.assign(fields, { phase })
    : { ...fields, phase, closed: true };
}

export function stepOf(state: QueueState, id: StepId): FlowStep | undefined {
  const row = state.flows.step(id);
  const durable = row?.durable && describeDurable(state, id.flow, row.durable);
  if (row === undefined || (row.durable !== undefined && durable === undefined)) return undefined;
  const { name, topic, topicNumber, sequence, after, runAnyway, reason, status, original } = row;
  const { largeResultBytes, resultDropped } = row;
  const step = {
    name,
    topic,
    topicNumber,
    sequence,
    after: after.toArray(),
    runAnyway,
    reason,
    ...(original && { original }),
    ...(durable && { durable }),
    ...(largeResultBytes !== undefined && { largeResultBytes }),
    ...(resultDropped && { resultDropped }),
    ...(row.queue !== undefined && { queue: row.queue }),
  };
  if (status === 'completed' || status === 'removed')
    return { state: status, progress: undefined, ...step };
  if (!hasMessage(row)) return { ...step, state: 'waiting', progress: undefined };
  const owner = topicByNumber(state, topicNumber);
  // The steps of a deleted topic are ended in the background.
  if (owner === undefined) return { ...step, state: 'removed', progress: undefined };
  const { progress } = state.attempts.find(owner, sequence) ?? {};
  return { ...step, state: status === 'live' ? stateOf(owner, sequence) : 'dead', progress };
}
