import type {
  CallChildren,
  Child,
  DurableStep,
  Flow,
  FlowState,
  FlowStep,
  FlowsView,
} from '../../src/views/job-view.ts';
import type { OutputEvent, OutputSummary, OutputsView } from '../../src/views/output-view.ts';
import { countSteps, hasMessage, isCallStep, isLarge, isOpen, stateOf } from './flow-steps.ts';
import { listFormerHomes } from './portable-steps.ts';
import { stepsFrom } from './reruns.ts';
import type { CallStep, ModelFlow, ModelStep, ReferenceState } from './state.ts';

/** The queries whose answers follow from the replicated state alone. */
export interface StoredFlows extends Omit<FlowsView, 'snapshot' | 'recent' | 'positions'> {
  positions(flow: number): number[];
}

export interface StoredOutputs extends Pick<OutputsView, 'read'> {
  find(flow: number): Omit<OutputSummary, 'handlers'> | undefined;
}

type ListedFlow = Omit<Flow, 'revision'> & {
  readonly topics: readonly string[];
  readonly unreadSignals: ReturnType<FlowsView['unreadSignals']>;
  readonly steps: readonly (Partial<Omit<FlowStep, 'durable'>> & {
    readonly position: number;
    readonly durable: Partial<DurableStep>;
    readonly result: Buffer | undefined;
    readonly listed: readonly (Child | undefined)[];
  })[];
};

/** Returns every flow with its steps and their results, newest first. It omits the revisions, which the model lacks. */
export function listFlows(flows: StoredFlows): ListedFlow[] {
  return Array.from(flows.before(Infinity), ({ revision: _revision, ...flow }) => ({
    ...flow,
    topics: flows.topicsOf(flow.number),
    unreadSignals: flows.unreadSignals(flow.number),
    steps: flows.positions(flow.number).map((position) => {
      const { durable, ...step } = flows.step(flow.number, position) ?? {};
      const { revision: _stepRevision, ...shared } = durable ?? {};
      const length = flows.step(flow.number, position)?.children?.published ?? 0;
      const listed = Array.from({ length }, (_, index) =>
        flows.child(flow.number, position, index),
      );
      const result = flows.result(flow.number, position);
      const digests = flows.childDigests(flow.number, position);
      const description =
        durable?.kind === 'signal' && 'name' in step && flows.description(flow.number, step.name);
      const payloads = { result, ...(digests && { digests }), ...(description && { description }) };
      return { ...step, position, durable: shared, listed, ...payloads };
    }),
  }));
}

/** Returns the whole output in a flow, regardless of its pages. */
export function listOutput(
  outputs: StoredOutputs,
  flow: number,
): Omit<OutputSummary, 'handlers'> & { readonly events: OutputEvent[] } {
  const { bytes = 0, isTruncated = false } = outputs.find(flow) ?? {};
  const events: OutputEvent[] = [];
  for (let page = 0; ; page += 1) {
    const found = outputs.read(flow, { page, index: 0 });
    events.push(...(found?.events ?? []));
    if (found?.isLast !== false) return { bytes, isTruncated, events };
  }
}

function describeFlow(flow: ModelFlow): Flow {
  const { number, name, createdAt, finishedAt, steps, identity, job } = flow;
  const { cancelled = 0 } = flow.failures ?? {};
  const forgotten = steps.filter(({ isForgotten }) => isForgotten).length;
  return {
    number,
    name,
    state: stateOf(flow),
    createdAt,
    finishedAt,
    size: steps.length - forgotten,
    completed: countSteps(flow, 'completed'),
    failed: countSteps(flow, 'dead', 'removed') - cancelled - forgotten,
    ...(cancelled > 0 && { cancelled }),
    ...(identity && { identity }),
    ...(job && { lastOrder: job.lastOrder }),
    ...(flow.output && { hasOutput: true }),
    ...(job?.generation !== undefined && { generation: job.generation }),
    ...(job?.home && { homeTopic: job.home.latest, formerHomes: listFormerHomes(job.home) }),
    ...(job?.countsChildren && { children: countChildren(job.calls) }),
    ...(job?.room && { awaitedTopics: job.room.needs.map(({ topic }) => topic) }),
  };
}

function countChildren(steps: readonly ModelStep[]): NonNullable<Flow['children']> {
  const single = steps.filter(({ durable }) => durable?.kind === 'call');
  const many = steps.flatMap(({ call }) => call?.children ?? []);
  const all = [...single, ...many];
  const leftOut = steps.reduce(
    (sum, { call, durable }) =>
      sum + (call && durable?.closed ? call.total - call.children.length : 0),
    0,
  );
  return {
    ...(leftOut > 0 && { leftOut }),
    total: steps.reduce((sum, { call }) => sum + (call?.total ?? 0), single.length),
    completed: all.filter(({ status }) => status === 'completed').length,
    failed: all.filter(({ status }) => status === 'dead' || status === 'removed').length,
    open: many.filter(isOpen).length,
  };
}

function describeCall(state: ReferenceState, step: CallStep): FlowStep {
  const { call, status } = step;
  const { open: _open, ...counts } = countChildren([step]);
  const published = call.children.length;
  const { phase, finishedAt = Infinity } = step.durable;
  const isRedrivenLater = ['completed', 'caught'].includes(phase) && call.redrivenAt > finishedAt;
  const children: CallChildren = {
    ...counts,
    topic: call.topic,
    published,
    ...(call.settle && { settle: true }),
    ...(isRedrivenLater && { redrivenLater: true }),
    ...(call.digests && {
      digests: { ordered: call.digests.ordered, unordered: call.digests.unordered },
    }),
  };
  const hasFailed = (status === 'dead' || status === 'removed') && published === call.total;
  const failed = hasFailed ? (!call.settle && call.firstRemoved) || call.dead[0] : undefined;
  const own = describeMessage(state, step);
  if (failed === undefined)
    return { ...own, children, state: status === 'dead' ? 'removed' : own.state };
  const failedIndex = call.children.indexOf(failed);
  return {
    ...own,
    ...describeMessage(state, failed),
    progress: undefined,
    children: { ...children, failedIndex },
  };
}

function describeChild(state: ReferenceState, { call, status }: CallStep, child: ModelStep): Child {
  const reason = status === 'live' ? undefined : call.settled.get(child);
  const current = describeMessage(state, child);
  if (reason === undefined) return { ...current, result: child.result };
  const { largeResultBytes: _bytes, resultDropped: _dropped, ...message } = current;
  const change = current.state !== 'dead' && { currentState: current.state };
  return { ...message, ...change, state: 'dead', reason, progress: undefined, result: undefined };
}

const describeStep = (state: ReferenceState, step: ModelStep): FlowStep =>
  isCallStep(step) ? describeCall(state, step) : describeMessage(state, step);

function describeMessage({ topics }: ReferenceState, step: ModelStep): FlowStep {
  const { name, topic, held, after, runAnyway, reason, status, original, durable } = step;
  const exists = isOpen(step) && hasMessage(step) && topics.includes(topic);
  const ended = status === 'completed' ? status : 'removed';
  const withoutMessage = isOpen(step) && !hasMessage(step) ? 'waiting' : ended;
  return {
    name,
    topic: topic.name,
    topicNumber: topic.number,
    sequence: step.duplicateOf ?? held.message.sequence,
    state: exists ? held.status.state : withoutMessage,
    after,
    runAnyway,
    reason,
    progress: exists ? held.progress : undefined,
    ...(original && {
      original: { topicNumber: original.topicNumber, sequence: original.sequence },
    }),
    ...(durable && { durable: { ...durable } }),
    ...(isLarge(step.result) && { largeResultBytes: step.result.length }),
    ...(step.resultDropped && { resultDropped: true }),
    ...(step.queue !== undefined && { queue: step.queue }),
  };
}

export function flowsViewOf(state: ReferenceState): StoredFlows {
  const all = [...state.flows.values()].map(describeFlow).toReversed();
  const count = (wanted: FlowState): number => all.filter((flow) => flow.state === wanted).length;
  const stepAt = (flow: number, position: number): ModelStep | undefined =>
    state.flows.get(flow)?.steps[position];
  return {
    counts: {
      running: count('running'),
      completed: count('completed'),
      failed: count('failed'),
      cancelled: count('cancelled'),
    },
    find: (flow) => all.find(({ number }) => number === flow),
    before: (flow) => all.filter(({ number }) => number < flow),
    findBy: (field, value, before = Infinity) =>
      all.filter(
        ({ number, identity, lastOrder }) =>
          number < before && lastOrder === undefined && identity?.[field] === value,
      ),
    topicsOf: (flow) => [...(state.flows.get(flow)?.topics ?? [])],
    positions: (flow) =>
      state.flows.get(flow)?.steps.flatMap(({ isForgotten }, at) => (isForgotten ? [] : at)) ?? [],
    forgottenBy(number, topic, name) {
      const flow = state.flows.get(number);
      const steps = stepsFrom(state, flow, topic, name);
      return flow && steps.length > 0 ? steps.map((step) => flow.steps.indexOf(step)) : undefined;
    },
    step(flow, position) {
      const step = stepAt(flow, position);
      return step && !step.isForgotten ? describeStep(state, step) : undefined;
    },
    findCall(flow, topic, name) {
      const { steps = [] } = state.flows.get(flow) ?? {};
      const position = steps.findIndex(
        (step) => step.call && step.name === name && step.durable?.recordedIn === topic,
      );
      return position === -1 ? undefined : position;
    },
    child(flow, position, index) {
      const step = stepAt(flow, position);
      const child = step?.call?.children[index];
      return child?.parent && describeChild(state, child.parent, child);
    },
    childDigests: (flow, position) => stepAt(flow, position)?.call?.digests?.each,
    result: (flow, position) => stepAt(flow, position)?.result,
    description: (flow, name) =>
      state.flows
        .get(flow)
        ?.job?.calls.find((step) => step.durable.kind === 'signal' && step.name === name)
        ?.description,
    unreadSignals: (flow) =>
      (state.flows.get(flow)?.job?.queues ?? []).flatMap(({ name, unread }) =>
        unread.length > 0 ? { name, count: unread.length } : [],
      ),
  };
}

/** The model keeps the output of a job on a single page. */
export const outputsViewOf = ({ flows }: ReferenceState): StoredOutputs => ({
  find(flow) {
    const { bytes = 0, events } = flows.get(flow)?.output ?? {};
    return events && { bytes, isTruncated: events.some(({ kind }) => kind === 'truncated') };
  },
  read(flow, { index }) {
    const { events } = flows.get(flow)?.output ?? {};
    return events && { events: events.slice(index), isLast: true };
  },
});
