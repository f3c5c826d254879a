// A child follows its parent even into a topic that is paused or full. A redrive that cannot change a child therefore leaves its
// count to an ancestor that comes later. If that ancestor finds no room either, it counts the child as unchanged.
import type { QueueView } from '@rrmq/queue';
import type { PeekedMessage, RelatedStep } from '@rrmq/queue/internal';
import type { Scan } from '../../selecting/scanning.ts';
import { type StepTest, createAncestorTest, readSteps } from '../cascades/cascade-walk.ts';
import { Admission, type Refusal } from './admission.ts';
import type { BulkScope } from './bulk-scope.ts';
import { type Position, comparePositions } from './room-ledger.ts';

/** The children in one topic that stay dead together with their ancestors. */
export interface LeftBehind {
  readonly topic: string;
  matched: number;
  blocked: number;
  refusal?: Refusal['code'];
}

interface Options {
  readonly scope: BulkScope;
  /** Finds the jobs that the operation has changed, although they are still stored as dead letters. */
  readonly isChanged: StepTest;
  hasTime(): boolean;
}

export class LeftChildren {
  readonly #queue: QueueView;
  readonly #options: Options;
  /** Where the operation tries to redrive each ancestor, which is slow to find out if it has many children. */
  readonly #attempts = new Map<string, Position | undefined>();
  readonly #rows = new Map<string, LeftBehind>();

  constructor(queue: QueueView, options: Options) {
    this.#queue = queue;
    this.#options = options;
  }

  get leftBehind(): LeftBehind[] {
    return [...this.#rows.values()];
  }

  /** Returns whether the operation tries to redrive an ancestor of a job after `position`. */
  hasLaterAncestor(step: RelatedStep, position: Position): Scan<boolean> {
    const isLater: StepTest = (ancestor) => this.#isTriedAfter(ancestor, position);
    return createAncestorTest(this.#queue, 'redrive', isLater)(step);
  }

  /** Counts the descendants that were left to a job at `position`, which its topic has refused. */
  *addRefused({ ownFlow }: PeekedMessage, position: Position): Scan<void> {
    const flows = ownFlow === undefined ? [] : [ownFlow];
    for (const flow of flows) {
      for (const step of readSteps(this.#queue, flow)) {
        yield;
        if (!step.isStored || !step.isDeadChild) continue;
        if (!this.#options.hasTime()) return;
        if (yield* this.#options.isChanged(step)) continue;
        const own = this.#options.scope.findPosition(step);
        const isEarlier = own !== undefined && comparePositions(own, position) <= 0;
        if (isEarlier) yield* this.#count(step);
        // Such a job counts its own descendants.
        else if (yield* this.#isTriedAfter(step, position)) continue;
        if (step.ownFlow !== undefined) flows.push(step.ownFlow);
      }
    }
  }

  *#isTriedAfter(step: RelatedStep, position: Position): Scan<boolean> {
    const id = `${step.topicNumber}-${step.sequence}`;
    if (!this.#attempts.has(id))
      this.#attempts.set(id, yield* this.#options.scope.findAttempt(step));
    return comparePositions(this.#attempts.get(id) ?? position, position) > 0;
  }

  *#count(step: RelatedStep): Scan<void> {
    const { scope } = this.#options;
    const letter = this.#queue.message(step.topic, step.sequence);
    const topic = this.#queue.topic(step.topic);
    if (letter === undefined || topic === undefined) return;
    if ((yield* scope.answered.findRole(letter)) !== undefined) return;
    const row = this.#rows.get(topic.name) ?? { topic: topic.name, matched: 0, blocked: 0 };
    this.#rows.set(topic.name, row);
    row.matched += 1;
    if (yield* scope.isBlocked(letter)) row.blocked += 1;
    else
      row.refusal ??=
        new Admission(this.#queue, topic).check(letter.message.body.length)?.code ?? 'topic-full';
  }
}
