import { ensure } from '../../store/store-map.ts';
import type { Child, DurableStep, FlowSnapshot, FlowStep } from '../../views/job-view.ts';
import type { OutputPage, OutputPosition, OutputsView } from '../../views/output-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { stateOf } from '../topics/topic.ts';
import type { CallRow } from './child-rows.ts';
import { findFailedIndex, toChildId } from './children.ts';
import type { DurableRow } from './durable-rows.ts';
import { type StepRow, countLeftOut, hasMessage } from './flow-rows.ts';
import type { StepId } from './flows.ts';
import { translateTopic } from './home-topic.ts';
import { readEvents } from './output-rows.ts';
import { findRunNowSignals } from './run-now-signals.ts';
import { findPositions } from './step-revisions.ts';

/** Wraps each read of the store, so that the caller can report corruption. */
export type Read = <Value>(read: () => Value) => Value;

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
export function findChanged({ flows }: QueueState, flow: number, afterRevision?: number): number[] {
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
  // Such a step waits for its handler to publish more children. No function of it is running.
  if (phase === 'running' && fields.kind === 'calls') return { ...fields, phase: 'pending' };
  return closedAfter === undefined
    ? Object.assign(fields, { phase })
    : { ...fields, phase, closed: true };
}

export function stepOf(state: QueueState, id: StepId): FlowStep | undefined {
  const row = state.flows.step(id);
  return row && describeRow(state, id, row);
}

function describeRow(state: QueueState, id: StepId, row: StepRow): FlowStep | undefined {
  const durable = row.durable && describeDurable(state, id.flow, row.durable);
  if (row.durable !== undefined && durable === undefined) return undefined;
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
  if (row.call !== undefined) return describeCall(state, id, { ...row, call: row.call }, step);
  if (status === 'completed' || status === 'removed')
    return { state: status, progress: undefined, ...step };
  if (!hasMessage(row)) return { ...step, state: 'waiting', progress: undefined };
  const owner = topicByNumber(state, topicNumber);
  // The steps of a deleted topic are ended in the background.
  if (owner === undefined) return { ...step, state: 'removed', progress: undefined };
  const { progress } = state.attempts.find(owner, sequence) ?? {};
  return { ...step, state: status === 'live' ? stateOf(owner, sequence) : 'dead', progress };
}

function isRedrivenLater({ call, durable }: StepRow): boolean {
  const isFinal = durable?.phase === 'completed' || durable?.phase === 'caught';
  return isFinal && (call?.redrivenAt ?? 0) > (durable.finishedAt ?? Infinity);
}

/** Describes a `calls` step. A failed one looks like the `call` of its failed child. */
function describeCall(
  state: QueueState,
  id: StepId,
  row: StepRow & { readonly call: CallRow },
  fields: Omit<FlowStep, 'state' | 'progress'>,
): FlowStep {
  const { topic, total, published, completed, dead, removed, settle } = row.call;
  const leftOut = countLeftOut(row);
  const counts = {
    total,
    published,
    completed,
    failed: dead + removed,
    ...(leftOut > 0 && { leftOut }),
    ...(isRedrivenLater(row) && { redrivenLater: true as const }),
  };
  const { digests } = row;
  const children = { topic, ...counts, ...(settle && { settle }), ...(digests && { digests }) };
  const failedIndex = findFailedIndex(row);
  const child = failedIndex === undefined ? undefined : stepOf(state, toChildId(id, failedIndex));
  if (failedIndex !== undefined && child !== undefined)
    return { ...fields, ...child, progress: undefined, children: { ...children, failedIndex } };
  const ended = row.status === 'completed' ? 'completed' : 'removed';
  return {
    ...fields,
    children,
    state: row.status === 'live' ? 'waiting' : ended,
    progress: undefined,
  };
}

/** Implements `FlowsView.child`. */
export function readChild(state: QueueState, callId: StepId, index: number): Child | undefined {
  const { flows } = state;
  const { call, status } = flows.step(callId) ?? {};
  const id = toChildId(callId, index);
  const row = call !== undefined && index < call.published ? flows.step(id) : undefined;
  const child = row && describeRow(state, id, row);
  if (row === undefined || child === undefined) return undefined;
  const { settledAs } = row;
  if (settledAs === undefined || settledAs.round !== call?.rounds || status === 'live')
    return Object.assign(child, { result: row.hasResult ? flows.result(id) : undefined });
  const { largeResultBytes: _bytes, resultDropped: _dropped, ...message } = child;
  const { reason } = settledAs;
  const change = child.state !== 'dead' && { currentState: child.state };
  return { ...message, ...change, state: 'dead', reason, progress: undefined, result: undefined };
}
