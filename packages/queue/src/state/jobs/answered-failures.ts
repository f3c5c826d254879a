/*
 * Finds the dead letters whose redrive would undo a handler's answer to a failure, such as a refund
 * for a shipment that has died. See `docs/internals/queue-rules.md#answered-failures`.
 */
import { ANSWER_LATER_READS_MAX, ANSWER_READS_MAX } from '../../limits.ts';
import { isChildPosition } from '../../message/child-positions.ts';
import { CONFLICT_STEP_PREFIX } from '../../views/failure-view.ts';
import type {
  AnswerCache,
  AnswerVerdict,
  FlowAnswers,
  SearchedJob,
} from '../../views/relations-view.ts';
import { type QueueState, topicByNumber } from '../queue-state.ts';
import { findNextPosition, toCallId } from './children.ts';
import type { DurableRow } from './durable-rows.ts';
import { type StepRow, hasMessage, isCallStep, isDeadChild } from './flow-rows.ts';
import type { Flows, StepId } from './flows.ts';

const toOwnCallId = (id: StepId): StepId => (isChildPosition(id.position) ? toCallId(id) : id);

const isDeadJob = (job: StepRow | undefined): boolean =>
  job?.status === 'dead' || job?.status === 'skipped';

/** Returns whether a step says by itself that the handler continues with its failure. */
const isMarked = ({ answered, phase }: DurableRow): boolean =>
  answered === true || phase === 'caught' || phase === 'completed';

/** Returns whether a dead letter is a child whose own step records an answer. This reads one row. */
export function isMarkedAsAnswered(flows: Flows, id: StepId | undefined): boolean {
  const call = id && flows.step(toOwnCallId(id));
  return call?.durable !== undefined && isCallStep(call) && isMarked(call.durable);
}

/** Identifies the handler, or the step function `within`, that makes a call. */
const toScope = (recordedIn: string | undefined, within: string | undefined): string =>
  JSON.stringify([recordedIn, within]);

/** The step of a conflict, and that of a race which an escaping error has undone, are no calls. */
const isFurtherCall = ({ name, durable }: StepRow): boolean =>
  !name.startsWith(CONFLICT_STEP_PREFIX) &&
  !(durable?.kind === 'run' && durable.phase === 'failed');

/**
 * Returns the positions of the calls whose failure the handler has answered. Workers of release
 * 0.1.0 report no answers, but the `after` of each call says which failures they had received.
 */
function listAnswered(steps: readonly StepRow[], completedAt: number): Set<number> {
  const received = new Map<string, number>();
  const functions = new Map<string, DurableRow>();
  for (const step of steps) {
    if (step.durable === undefined) continue;
    const { kind, recordedIn, within, after = 0 } = step.durable;
    if (kind === 'run') functions.set(toScope(recordedIn, step.name), step.durable);
    const scope = toScope(recordedIn, within);
    if (isFurtherCall(step) && after > (received.get(scope) ?? 0)) received.set(scope, after);
  }
  function isAnswered(call: DurableRow): boolean {
    // The order rises with each enclosing function, so the loop ends.
    for (let step = call; !isMarked(step);) {
      const { phase, order, recordedIn, within, finishedAt = Infinity } = step;
      if (phase !== 'failed' && phase !== 'exhausted') return false;
      const scope = toScope(recordedIn, within);
      if ((received.get(scope) ?? 0) >= order || finishedAt < completedAt) return true;
      const enclosing = functions.get(scope);
      if (enclosing === undefined || enclosing.order <= order) return false;
      step = enclosing;
    }
    return true;
  }
  const answered = new Set<number>();
  for (const [position, step] of steps.entries())
    if (isCallStep(step) && step.durable && isAnswered(step.durable)) answered.add(position);
  return answered;
}

/**
 * Returns the positions of the calls that were made before the handler received a failure that it
 * has answered. `Promise.all` throws only its first failure, so the answer also covers the others.
 */
function listSiblings(steps: readonly StepRow[], answered: ReadonlySet<number>): number[] {
  const latest = new Map<string | undefined, number>();
  const received = new Map<string | undefined, number>();
  for (const step of steps.filter(isFurtherCall)) {
    const { recordedIn, after = 0 } = step.durable ?? {};
    received.set(recordedIn, Math.max(after, received.get(recordedIn) ?? 0));
  }
  for (const [position, step] of steps.entries()) {
    if (step.durable === undefined || !answered.has(position)) continue;
    const { phase, order, recordedIn } = step.durable;
    // A job that has died without another call has only ignored the failure.
    const wasIgnored = isDeadJob(steps[0]) && (received.get(recordedIn) ?? 0) < order;
    // A child that was cancelled or removed counts only if its step records an answer.
    const isFailure =
      phase === 'failed'
        ? isDeadChild(step) || isMarked(step.durable)
        : phase === 'caught' && !wasIgnored;
    if (isFailure) latest.set(recordedIn, Math.max(order, latest.get(recordedIn) ?? 0));
  }
  if (latest.size === 0) return [];
  const earlier = new Map<string, number[]>();
  const laterFunctions: string[] = [];
  for (const [position, { name, durable }] of steps.entries()) {
    if (durable === undefined || durable.phase === 'forgotten') continue;
    const { kind, recordedIn, within, after = 0 } = durable;
    if (after < (latest.get(recordedIn) ?? 0)) {
      const scope = toScope(recordedIn, within);
      const positions = earlier.get(scope) ?? [];
      positions.push(position);
      earlier.set(scope, positions);
    } else if (kind === 'run') laterFunctions.push(toScope(recordedIn, name));
  }
  // `after` starts at 0 in each function, so the calls of a later function only seem to be earlier.
  for (const scope of laterFunctions) {
    for (const position of earlier.get(scope) ?? []) {
      const { name, durable } = steps[position] ?? {};
      if (durable?.kind === 'run') laterFunctions.push(toScope(durable.recordedIn, name));
    }
    earlier.delete(scope);
  }
  return [...earlier.values()].flat();
}

/** Examines dead letters, and counts the rows that it reads. */
export class AnswerSearch {
  reads = 0;
  readonly #state: QueueState;
  readonly #cache: AnswerCache;

  constructor(state: QueueState, cache: AnswerCache = new Map()) {
    this.#state = state;
    this.#cache = cache;
  }

  /** Implements `RelationsView.searchAnswers`. */
  examine({ step, ownFlow }: SearchedJob, path?: readonly StepId[]): AnswerVerdict {
    if (this.#isAnswered(step)) return { kind: 'child' };
    if (ownFlow === undefined) return { kind: 'none' };
    if (path !== undefined) return this.#searchChildren(path, ANSWER_LATER_READS_MAX);
    return this.#searchChildren([{ flow: ownFlow, position: 0 }], ANSWER_READS_MAX);
  }

  /** Returns whether a child has been answered, or an ancestor that its redrive would resume. */
  #isAnswered(first: StepId | undefined): boolean {
    const { flows } = this.#state;
    for (let id = first; id !== undefined;) {
      this.reads += 2;
      const callId = toOwnCallId(id);
      const call = flows.step(callId);
      if (call?.durable === undefined || !isCallStep(call)) return false;
      if (isMarked(call.durable)) return true;
      const answers = this.#readAnswers(id.flow);
      if (answers === undefined) return false;
      if (answers.positions.has(callId.position)) return true;
      const parent = flows.step({ flow: id.flow, position: 0 });
      if (parent === undefined || !isDeadJob(parent)) return false;
      if (answers.hasEscaped) return true;
      const topic = topicByNumber(this.#state, parent.topicNumber);
      id = topic?.dead.find(parent.sequence)?.message.job?.step;
    }
    return false;
  }

  /** Walks the jobs that a redrive of the first job in `from` would take along, depth first. */
  #searchChildren(from: readonly StepId[], reads: number): AnswerVerdict {
    const { flows, attempts } = this.#state;
    const path = [...from];
    const readsMax = this.reads + reads;
    for (let id = path.pop(); id !== undefined; id = path.pop()) {
      if (this.reads >= readsMax) return { kind: 'unfinished', path: [...path, id] };
      this.reads += 1;
      if (id.position === 0) {
        if ((flows.find(id.flow)?.job?.deadChildren ?? 0) === 0) continue;
        if (this.#readAnswers(id.flow)?.takesAlong === true) return { kind: 'parent' };
      }
      const step = flows.step(id);
      if (step === undefined) continue;
      const isDead = isChildPosition(id.position) ? step.status === 'dead' : isDeadChild(step);
      const next = findNextPosition(flows, id, isDead && !hasMessage(step));
      path.push({ flow: id.flow, position: next });
      const topic = isDead && hasMessage(step) && topicByNumber(this.#state, step.topicNumber);
      const { ownFlow } = (topic ? attempts.find(topic, step.sequence) : undefined) ?? {};
      if (ownFlow !== undefined) path.push({ flow: ownFlow, position: 0 });
    }
    return { kind: 'none' };
  }

  /** Reads all steps of a job, unless they are unchanged since the last time. */
  #readAnswers(flow: number): FlowAnswers | undefined {
    const { flows } = this.#state;
    const row = flows.find(flow);
    if (row === undefined) return undefined;
    const version = `${row.revisions?.last} ${row.job?.state}`;
    const known = this.#cache.get(flow);
    if (known?.version === version) return known;
    const steps = flows.steps(flow, row);
    this.reads += steps.length;
    const completedAt = row.job?.state === 'completed' ? steps[0]?.durable?.finishedAt : undefined;
    const answered = listAnswered(steps, completedAt ?? 0);
    const positions = new Set([...answered, ...listSiblings(steps, answered)]);
    const hasDeadChild = (among: ReadonlySet<number>): boolean =>
      steps.some((step, position) => isDeadChild(step) && among.has(position));
    const answers = {
      version,
      positions,
      hasEscaped: hasDeadChild(answered),
      takesAlong: hasDeadChild(positions),
    };
    this.#cache.set(flow, answers);
    return answers;
  }
}
