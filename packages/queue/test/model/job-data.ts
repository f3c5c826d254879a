// Computes what the data of jobs adds to the size of their topics. Unlike the machine, it keeps no counters.
import { has } from '@rrmq/contract/features';
import { OUTPUT_BYTES_PER_STEP } from '../../src/limits.ts';
import {
  DETAIL_BYTES_MIN,
  FLOW_OVERHEAD_BYTES,
  SIGNAL_OVERHEAD_BYTES,
  STEP_OVERHEAD_BYTES,
} from '../../src/state/jobs/job-data.ts';
import type { TopicStats } from '../../src/views/queue-view.ts';
import { hasBudget } from './budget.ts';
import type { ModelMessage } from './model-message.ts';
import type { ModelFlow, ModelStep, ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

const sizeOfAll = (values: readonly (string | Uint8Array | undefined)[]): number =>
  sum(values.map((value) => Buffer.byteLength(value ?? '')));

function sizeOfStep(step: ModelStep): number {
  const { flow, name, reason, result, spares = [], durable } = step;
  if (step.isForgotten) return STEP_OVERHEAD_BYTES;
  const reasons = durable?.attempts?.map((attempt) => attempt.reason) ?? [];
  const overhead = STEP_OVERHEAD_BYTES + (flow.steps[0] === step ? FLOW_OVERHEAD_BYTES : 0);
  const children = sum(step.call?.children.map(sizeOfStep) ?? []);
  const kept = step.parent?.call.keptReasons.get(step);
  return (
    overhead +
    children +
    sizeOfAll([durable?.thrownAfter, step.description]) +
    (step.call?.digests?.each.length ?? 0) +
    sizeOfAll([name, reason, kept, result, durable?.error, ...spares, ...reasons])
  );
}

function sizeOfFlow({ steps, output, job }: ModelFlow): number {
  const signals = job?.queues.flatMap(({ unread }) => unread) ?? [];
  const signalBytes = sizeOfAll(signals) + signals.length * SIGNAL_OVERHEAD_BYTES;
  return sum(steps.map(sizeOfStep)) + (output?.bytes ?? 0) + signalBytes;
}

function sizeOfDetails(
  { message, history }: Pick<ModelMessage, 'message' | 'history'>,
  progress?: Buffer,
): number {
  const bytes = sizeOfAll([
    progress,
    ...message.attributes.flat(),
    ...(message.job?.typedAttributes ?? []).flatMap(({ name, type, value }) => [name, type, value]),
    ...history.map(({ reason }) => reason),
  ]);
  return bytes >= DETAIL_BYTES_MIN ? bytes : 0;
}

const listCounted = ({ flows, counting }: ReferenceState): ModelFlow[] =>
  [...flows.values()].filter(({ number }) => counting && number > counting.uncountedThrough);

/** Returns the size of the data of a topic's completed messages. Earlier jobs are included only `withEarlier`. */
export function sizeOfHistoryData(
  state: ReferenceState,
  topic: ReferenceTopic,
  withEarlier: boolean,
): number {
  const { after = Infinity, earlier } = state.counting ?? {};
  const flows = listCounted(state)
    .filter(({ job, steps }) => job?.isRetained && steps[0]?.topic === topic)
    .filter((flow) => withEarlier || !earlier?.has(flow));
  const counted = topic.completed.filter(({ completion }) => completion.at > after);
  return (
    sum(flows.map(sizeOfFlow)) + sum(counted.map((each) => sizeOfDetails(each, each.progress)))
  );
}

export function describeJobData(
  state: ReferenceState,
  topic: ReferenceTopic,
): Pick<TopicStats, 'jobData'> {
  const { after = Infinity } = state.counting ?? {};
  const counted = listCounted(state);
  const sizeOfJobs = (...statuses: ModelStep['status'][]): number =>
    sum(
      counted
        .filter(({ job, steps: [own] }) => job?.isRetained === false && own?.topic === topic)
        .filter(({ steps: [own] }) => own && statuses.includes(own.status))
        .map(sizeOfFlow),
    );
  const letters = topic.held.filter(
    ({ status }) => status.state === 'dead' && status.death.at > after,
  );
  const steps = counted.flatMap((flow) => (flow.job ? [] : flow.steps));
  const jobData = {
    live: sizeOfJobs('live'),
    dead: sizeOfJobs('dead') + sum(letters.map((letter) => sizeOfDetails(letter))),
    completed: sizeOfHistoryData(state, topic, true),
    lingering: sizeOfJobs('completed', 'removed'),
    flows: sum(steps.filter((step) => step.topic === topic).map(sizeOfStep)),
  };
  return sum(Object.values(jobData)) > 0 ? { jobData } : {};
}

/** Starts counting, if the cluster version has just reached `countedJobData`. */
export function startCounting(state: ReferenceState): void {
  if (!has(state, 'countedJobData')) return;
  const uncountedThrough = state.flows.size + state.flowTasks.length > 0 ? state.flowsCreated : 0;
  state.counting ??= { after: state.at, uncountedThrough, earlier: new Set() };
}

/** Measures the flows from before `countedJobData`, newest first. */
export function countEarlierFlows(state: ReferenceState): void {
  const { counting } = state;
  if (counting === undefined) return;
  while (counting.uncountedThrough > 0 && hasBudget(state)) {
    const flow = [...state.flows.values()].findLast(
      ({ number }) => number <= counting.uncountedThrough,
    );
    counting.uncountedThrough = (flow?.number ?? 1) - 1;
    if (flow === undefined) return;
    if (flow.job?.isRetained) counting.earlier.add(flow);
    state.spent.steps += flow.steps.length + Math.floor(sizeOfFlow(flow) / OUTPUT_BYTES_PER_STEP);
  }
}
