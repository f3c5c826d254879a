// Predicts which other jobs a delete, a reject or a redrive changes. See `docs/reference/semantics/jobs.md#cascades`.
import type { QueueView } from '@rrmq/queue';
import {
  type PeekedMessage,
  type RelatedStep,
  isChildPosition,
  toCallPosition,
} from '@rrmq/queue/internal';
import type { Scan } from '../../selecting/scanning.ts';
import { type ParentOptions, ParentWalk } from './parent-walk.ts';

export type Change = 'delete' | 'reject' | 'redrive';
export type Effect = 'deleted' | 'failed' | 'redriven';
export type StepTest = (step: RelatedStep) => Scan<boolean>;

/** A redrive into the topic `to` that makes each job forget a step and all later ones. */
export interface Rerun {
  readonly fromStep: string;
  readonly to: string;
}

/** Returns the positions of the steps that a job would forget, or `undefined` if the job has no such step. */
export const findForgotten = (
  queue: QueueView,
  { ownFlow }: PeekedMessage,
  { fromStep, to }: Rerun,
): number[] | undefined =>
  ownFlow === undefined ? undefined : queue.flows.forgottenBy(ownFlow, to, fromStep);

/** Yields the steps of a flow, and the children of its `calls` steps. This stays valid while entries are applied. */
export function* readSteps(queue: QueueView, flow: number): Generator<RelatedStep> {
  for (let position = 0; ;) {
    const step = queue.relations.step({ flow, position });
    if (step === undefined && !isChildPosition(position)) return;
    if (step !== undefined) yield step;
    position = step?.nextPosition ?? toCallPosition(position) + 1;
  }
}

export const findStep = (
  queue: QueueView,
  peeked: PeekedMessage | undefined,
): RelatedStep | undefined =>
  peeked?.message.job?.step && queue.relations.step(peeked.message.job.step);

const followsParent = (change: Change, step: RelatedStep): boolean =>
  step.isStored && (change === 'delete' ? step.isChild : change === 'redrive' && step.isDeadChild);

/** Returns the direct and indirect dependents of `first` that pass `test`. Skips and extends the positions in `seen`. */
export function* findDependents(
  queue: QueueView,
  first: RelatedStep,
  seen: Set<number>,
  test: (step: RelatedStep) => boolean,
): Scan<RelatedStep[]> {
  const found = [first];
  for (const { flow, dependents } of found) {
    for (const position of dependents) {
      if (seen.has(position)) continue;
      const step = queue.relations.step({ flow, position });
      if (step?.isStored === true && test(step)) {
        seen.add(position);
        found.push(step);
      }
      yield;
    }
  }
  return found.slice(1);
}

/** Creates a test for whether a change reaches a job through an ancestor that passes `isChanged`. */
export function createAncestorTest(
  queue: QueueView,
  change: Change,
  isChanged: StepTest,
): StepTest {
  const answers = new Map<number, boolean>();
  return function* (first) {
    const flows: number[] = [];
    let [step, answer]: [RelatedStep | undefined, boolean | undefined] = [first, undefined];
    while (answer === undefined && step !== undefined && followsParent(change, step)) {
      flows.push(step.flow);
      answer = answers.get(step.flow);
      const parent: RelatedStep | undefined =
        answer === undefined ? queue.relations.step({ flow: step.flow, position: 0 }) : undefined;
      if (parent?.isStored !== true) break;
      if (yield* isChanged(parent)) answer = true;
      else step = findStep(queue, queue.message(parent.topic, parent.sequence));
      yield;
    }
    for (const flow of flows) answers.set(flow, answer === true);
    return answer === true;
  };
}

interface WalkOptions extends ParentOptions {
  readonly change: Change;
  readonly rerun?: Rerun | undefined;
  /** When the walk gives up, in the time of `performance.now()`. */
  readonly endsMs: number;
  /** Finds the jobs that an earlier step of a dry run has counted, although they are still stored. */
  readonly wasChanged?: StepTest | undefined;
  /** Called once for each job that the change reaches, even if that job is selected too. */
  onEffect(step: RelatedStep, effect: Effect): void;
}

/** Follows a change from the selected jobs to their children, dependents and parents. */
export class CascadeWalk {
  isComplete = true;
  readonly #queue: QueueView;
  readonly #options: WalkOptions;
  readonly #ancestors: ParentWalk;
  /** The flows of the durable jobs whose children have been visited. A rerun both deletes and redrives children. */
  readonly #parents = { delete: new Set<number>(), redrive: new Set<number>() };
  /** For each published flow, the positions of the steps that have ended before this walk, and until now. */
  readonly #ended = new Map<number, Record<'before' | 'now', Set<number>>>();

  constructor(queue: QueueView, options: WalkOptions) {
    this.#queue = queue;
    this.#options = options;
    this.#ancestors = new ParentWalk(queue, options);
  }

  /** Returns whether the walk may continue. If not, it is incomplete. */
  hasTime(): boolean {
    this.isComplete &&= performance.now() < this.#options.endsMs;
    return this.isComplete;
  }

  /** Follows the change of one selected job. */
  *add(peeked: PeekedMessage): Scan<void> {
    const { change } = this.#options;
    if (peeked.state === 'completed') return;
    if (change === 'redrive') return yield* this.#addRedriven(peeked);
    if (change === 'delete' && peeked.ownFlow !== undefined)
      yield* this.#addChildren(peeked.ownFlow, change, () => true);
    const step = findStep(this.#queue, peeked);
    if (step !== undefined) yield* this.#ancestors.addEnded(step, change);
    if (step === undefined || step.dependents.length === 0) return;
    const { now } = yield* this.#findEnded(step.flow);
    for (const dependent of yield* this.#fail(step, now)) {
      this.#options.onEffect(dependent, 'failed');
      yield;
    }
  }

  /** Returns whether an earlier step of a dry run has made a waiting step fail. */
  *hasFailedBefore({ needsDependency, flow, position }: RelatedStep): Scan<boolean> {
    return needsDependency && (yield* this.#findEnded(flow)).before.has(position);
  }

  *#addRedriven(peeked: PeekedMessage): Scan<void> {
    const { rerun } = this.#options;
    const { ownFlow, state } = peeked;
    if (ownFlow === undefined) return;
    const forgotten = new Set(rerun && findForgotten(this.#queue, peeked, rerun));
    this.#ancestors.addRedriven(ownFlow, (position) => !forgotten.has(position));
    if (forgotten.size > 0)
      yield* this.#addChildren(ownFlow, 'delete', (position) => forgotten.has(position));
    // A job that returns from a dead-letter topic was live all along, so its other children stay as they are.
    if (state === 'dead')
      yield* this.#addChildren(ownFlow, 'redrive', (position) => !forgotten.has(position));
  }

  /** Follows a change to the children of a job at the positions that `includes` accepts, and to their descendants. */
  *#addChildren(
    first: number,
    change: 'delete' | 'redrive',
    includes: (position: number) => boolean,
  ): Scan<void> {
    const { wasChanged } = this.#options;
    const parents = this.#parents[change];
    const flows = [first];
    for (const flow of flows) {
      if (parents.has(flow)) continue;
      if (!this.hasTime()) return;
      parents.add(flow);
      for (const step of readSteps(this.#queue, flow)) {
        yield;
        const isInCall = isChildPosition(step.position);
        // The other steps of a job are few enough to finish.
        if (isInCall && !this.hasTime()) return;
        const position = isInCall ? toCallPosition(step.position) : step.position;
        if (flow === first && !includes(position)) continue;
        if (!followsParent(change, step) || (wasChanged && (yield* wasChanged(step)))) continue;
        this.#options.onEffect(step, change === 'delete' ? 'deleted' : 'redriven');
        if (step.ownFlow === undefined) continue;
        flows.push(step.ownFlow);
        if (change === 'redrive') this.#ancestors.addRedriven(step.ownFlow);
      }
    }
  }

  *#fail(step: RelatedStep, ended: Set<number>): Scan<RelatedStep[]> {
    // The dependents of a step react only to its first failure.
    if (step.hasFinished || ended.has(step.position)) return [];
    ended.add(step.position);
    return yield* findDependents(this.#queue, step, ended, (each) => each.needsDependency);
  }

  *#findEnded(flow: number): Scan<Record<'before' | 'now', Set<number>>> {
    const known = this.#ended.get(flow);
    if (known !== undefined) return known;
    const { wasChanged } = this.#options;
    const before = new Set<number>();
    if (wasChanged !== undefined) {
      for (const step of readSteps(this.#queue, flow)) {
        if (yield* wasChanged(step)) yield* this.#fail(step, before);
        yield;
      }
    }
    const ended = { before, now: new Set(before) };
    this.#ended.set(flow, ended);
    return ended;
  }
}
