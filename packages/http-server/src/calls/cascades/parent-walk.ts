// Predicts what the end of a child means for the jobs above it. Only a handler knows whether it
// catches the failure, so every ancestor that would receive one is counted.
import type { QueueView } from '@rrmq/queue';
import {
  type PeekedMessage,
  type RelatedStep,
  isChildPosition,
  toCallPosition,
} from '@rrmq/queue/internal';
import type { Scan } from '../../selecting/scanning.ts';

export type ParentEffect = 'failingParents' | 'strandedParents' | 'failingAgain';

export interface ParentOptions {
  /** Returns whether the operation itself selects a job. */
  isSelected(job: RelatedStep): boolean;
  /** Returns false if another step of the operation has counted the job that owns a flow. */
  claim?(flow: number): boolean;
  /** Called at most once for each job. */
  onParent(job: RelatedStep, effect: ParentEffect): void;
}

/** Returns the first call of a job that keeps failing, because one of its children is gone. */
export function findLostCall(
  queue: QueueView,
  flow: number | undefined,
  includes: (position: number) => boolean = () => true,
): RelatedStep | undefined {
  if (flow === undefined || queue.flows.find(flow)?.children?.failed === 0) return undefined;
  for (let position = 1; ; position += 1) {
    const step = queue.relations.step({ flow, position });
    if (step === undefined || (step.hasLostChild && includes(position))) return step;
  }
}

/** A stored job that has children, and the step that it is in another job or flow. */
interface Parent {
  readonly job: RelatedStep;
  readonly step: RelatedStep | undefined;
  readonly isRunning: boolean;
  readonly isSelected: boolean;
}

export class ParentWalk {
  readonly #queue: QueueView;
  readonly #options: ParentOptions;
  /** The calls that have been followed. All children of a call have the same effect. */
  readonly #calls = new Set<string>();
  readonly #parents = new Map<number, Parent | undefined>();
  /** For each flow, whether the operation selects its job or an ancestor of that job. */
  readonly #isCovered = new Map<number, boolean>();
  readonly #counted = new Set<number>();

  constructor(queue: QueueView, options: ParentOptions) {
    this.#queue = queue;
    this.#options = options;
  }

  /** Counts the ancestors that receive the failure of a deleted or rejected job. */
  *addEnded(first: RelatedStep, change: 'delete' | 'reject'): Scan<void> {
    // The selected ancestor deletes every job below it, and counts those above it.
    if (!first.isChild || (change === 'delete' && (yield* this.#hasSelectedAncestor(first))))
      return;
    for (let child: RelatedStep | undefined = first; child?.isChild === true; yield) {
      const parent: Parent | undefined = this.#enterCall(child);
      if (parent === undefined || parent.isSelected) return;
      // The redrive of a failed parent repeats a rejected child, so that parent loses nothing.
      if (!parent.isRunning && change === 'reject') return;
      this.#count(parent.job, parent.isRunning ? 'failingParents' : 'strandedParents');
      child = parent.step;
    }
  }

  /** Counts a redriven job if one of the calls that it keeps has lost a child. */
  addRedriven(flow: number, keeps?: (position: number) => boolean): void {
    if (findLostCall(this.#queue, flow, keeps) === undefined) return;
    const job = this.#queue.relations.step({ flow, position: 0 });
    if (job !== undefined) this.#count(job, 'failingAgain');
  }

  /** Returns the parent of a child, unless it has no use for the child or the call has been followed. */
  #enterCall({ flow, position: own }: RelatedStep): Parent | undefined {
    const position = isChildPosition(own) ? toCallPosition(own) : own;
    const id = `${flow}-${position}`;
    if (this.#calls.has(id)) return undefined;
    this.#calls.add(id);
    const call = this.#queue.relations.step({ flow, position });
    return call?.needsChildren === true ? this.#findParent(flow) : undefined;
  }

  *#hasSelectedAncestor(first: RelatedStep): Scan<boolean> {
    const flows: number[] = [];
    let answer: boolean | undefined;
    for (let child: RelatedStep | undefined = first; child?.isChild === true; yield) {
      answer = this.#isCovered.get(child.flow);
      if (answer !== undefined) break;
      flows.push(child.flow);
      const parent: Parent | undefined = this.#findParent(child.flow);
      answer = parent?.isSelected;
      if (answer === true) break;
      child = parent?.step;
    }
    for (const flow of flows) this.#isCovered.set(flow, answer === true);
    return answer === true;
  }

  #findParent(flow: number): Parent | undefined {
    if (!this.#parents.has(flow)) this.#parents.set(flow, this.#readParent(flow));
    return this.#parents.get(flow);
  }

  #readParent(flow: number): Parent | undefined {
    const queue = this.#queue;
    const job = queue.relations.step({ flow, position: 0 });
    if (job?.isStored !== true) return undefined;
    const peeked: PeekedMessage | undefined = queue.message(job.topic, job.sequence);
    const id = peeked?.message.job?.step;
    return {
      job,
      step: id && queue.relations.step(id),
      // A job in a dead-letter topic is live, but its flow has failed.
      isRunning: queue.flows.find(flow)?.state === 'running',
      isSelected: this.#options.isSelected(job),
    };
  }

  #count(job: RelatedStep, effect: ParentEffect): void {
    if (this.#counted.has(job.flow)) return;
    this.#counted.add(job.flow);
    if (this.#options.claim?.(job.flow) !== false) this.#options.onParent(job, effect);
  }
}
