// Finds the steps that a waiting message waits for. They are its own durable steps, or else its dependencies in a flow.
import { ANY_CONFLICT_STEP, ANY_FAILING_STEP } from '../../views/failure-view.ts';
import type { FlowStep } from '../../views/job-view.ts';
import type { PeekedMessage } from '../../views/queue-view.ts';
import type { QueueState } from '../queue-state.ts';
import { findOpenConflict } from './conflict-steps.ts';
import { type FlowRow, type StepRow, pendingStepsOf } from './flow-rows.ts';
import { stepOf } from './flows-view.ts';
import type { Flows, StepId } from './flows.ts';
import { translateTopic } from './home-topic.ts';

/** A page can have 1,000 jobs of 2,000 steps each, so a list names and reads only this many steps of a job. */
const LISTED_MAX = 20;
const LISTED_READS_MAX = 200;

/** A function that is `running` or `due` waits for its job, so the job does not wait for it. */
const isOpen = (step: FlowStep | undefined): step is FlowStep =>
  step?.durable?.kind === 'run'
    ? step.durable.phase === 'retrying'
    : step !== undefined && !['completed', 'removed', 'dead'].includes(step.state);

/** Yields the open steps with their positions. They are usually among the last or the first, so it reads from both ends. */
function* findOpenSteps(
  state: QueueState,
  { ownFlow, message, waitingFor = 0 }: PeekedMessage,
  readsMax = Infinity,
): Generator<readonly [position: number, step: FlowStep]> {
  const own = message.job?.step;
  const flow = ownFlow ?? own?.flow;
  if (flow === undefined || waitingFor === 0) return;
  const row = state.flows.find(flow);
  // A signal that is sent to a flow step gives it a flow of its own before it has run.
  const isDurable = row?.job?.isSuspended === true && ownFlow !== undefined;
  const after = isDurable || own === undefined ? [] : state.flows.step(own)?.after.toArray();
  const count = isDurable ? row.size - 1 : (after?.length ?? 0);
  for (let [read, left] = [0, waitingFor]; read < Math.min(count, readsMax) && left > 0; read++) {
    const index = read % 2 === 0 ? count - 1 - read / 2 : (read - 1) / 2;
    const position = after?.[index] ?? index + 1;
    const step = stepOf(state, { flow: isDurable ? flow : (own?.flow ?? flow), position });
    if (!isOpen(step)) continue;
    left -= 1;
    yield [position, step];
  }
}

/** Implements `ObstaclesView.openSteps`. */
export function listOpenSteps(state: QueueState, peeked: PeekedMessage): FlowStep[] {
  const found = [];
  for (const each of findOpenSteps(state, peeked, LISTED_READS_MAX))
    if (found.push(each) === LISTED_MAX) break;
  return found.toSorted(([a], [b]) => a - b).map(([, step]) => step);
}

/** Implements `ObstaclesView.retryingStep`. */
export function findRetryingStep(state: QueueState, peeked: PeekedMessage): FlowStep | undefined {
  if (peeked.ownFlow === undefined) return undefined;
  for (const [, step] of findOpenSteps(state, peeked))
    if (step.durable?.phase === 'retrying') return step;
  return undefined;
}

/** A job with a conflict is leased for much of the time, because each of its runs waits for the missing calls. */
function hasConflict(flows: Flows, flow: number): boolean {
  const topic = flows.step({ flow, position: 0 })?.topic ?? '';
  return findOpenConflict(flows, flow, topic) !== undefined;
}

/** Unlike `findRetryingStep`, this also finds a retry that is due or running, but only among the latest steps. */
function hasFailingStep(state: QueueState, peeked: PeekedMessage, flow: number): boolean {
  if (findRetryingStep(state, peeked) !== undefined) return true;
  const { flows } = state;
  const last = (flows.find(flow)?.size ?? 0) - 1;
  for (let position = last; position > Math.max(last - LISTED_READS_MAX, 0); position--) {
    const { kind, phase, error } = flows.step({ flow, position })?.durable ?? {};
    const isUnfinished = phase === 'retrying' || phase === 'due' || phase === 'running';
    if (kind === 'run' && isUnfinished && error !== undefined) return true;
  }
  return false;
}

/** Implements `ObstaclesView.waitsFor`. A durable job has an index of names, so its other steps are not read. */
export function waitsFor(state: QueueState, peeked: PeekedMessage, name: string): boolean {
  const { flows } = state;
  const { ownFlow: flow = 0, waitingFor = 0 } = peeked;
  const isLive = flow !== 0 && peeked.state !== 'dead' && peeked.state !== 'completed';
  if (name === ANY_CONFLICT_STEP) return isLive && hasConflict(flows, flow);
  if (name === ANY_FAILING_STEP) return isLive && hasFailingStep(state, peeked, flow);
  const row = flow === 0 || waitingFor === 0 ? undefined : flows.find(flow);
  if (row?.job?.isSuspended !== true)
    return [...findOpenSteps(state, peeked)].some(([, step]) => step.name === name);
  const topic = translateTopic(row.home, flows.step({ flow, position: 0 })?.topic ?? '');
  return [
    flows.findStep(flow, { kind: 'signal', name, topic })?.id.position,
    flows.findStep(flow, { kind: 'run', name, topic })?.id.position,
    flows.inbox(flow)?.queues.find((queue) => queue.name === name)?.wait,
  ].some((position = 0) => position > 0 && isOpen(stepOf(state, { flow, position })));
}

/** What a durable job waits for, apart from its sleeps. */
interface Waits {
  readonly children: StepRow[];
  /** The `calls` steps, each of which has a live child. */
  readonly calls: StepId[];
  hasRetry: boolean;
  hasSignal: boolean;
  /** Number of steps that were read. */
  reads: number;
}

/** Lists the waits of a live durable job. Like `findOpenSteps`, it reads the steps from both ends. */
export function listWaits(flows: Flows, flow: number, row: FlowRow): Waits {
  const waits: Waits = { children: [], calls: [], hasRetry: false, hasSignal: false, reads: 0 };
  const count = row.size - 1;
  for (let left = pendingStepsOf(row); left > 0 && waits.reads < count; waits.reads += 1) {
    const position = waits.reads % 2 === 0 ? count - waits.reads / 2 : (waits.reads + 1) / 2;
    const step = flows.step({ flow, position });
    const { kind, phase } = step?.durable ?? {};
    if (step?.status !== 'live' || phase === 'running' || phase === 'due') continue;
    left -= 1;
    if (kind === 'call') waits.children.push(step);
    if (kind === 'calls') waits.calls.push({ flow, position });
    waits.hasRetry ||= kind === 'run';
    waits.hasSignal ||= kind === 'signal';
  }
  return waits;
}
