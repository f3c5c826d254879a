/**
 * A resumed handler can receive several results before it reaches `job.race`, and a promise does
 * not say when it settled. This file records which of the job's results has ended each promise.
 */
import { watchPromises } from '../platform/runtime.ts';
import type { StepCall } from './step-call.ts';
import type { RecordedStep } from './step-journal.ts';

export class BranchEndings {
  readonly #promises = new WeakMap<StepCall, Promise<unknown>>();
  readonly #orders = new WeakMap<Promise<unknown>, number>();
  #hasOverlap = false;
  #unwatch: (() => void) | undefined;

  addCall(call: StepCall, promise: Promise<unknown>): void {
    this.#promises.set(call, promise);
  }

  /** Notes that a call is about to settle. A closed wait is not an event that could win. */
  noteResult(call: StepCall, { order, closed }: RecordedStep): void {
    const promise = this.#promises.get(call);
    if (promise && order !== undefined && closed !== true) this.#orders.set(promise, order);
  }

  /** Notes that a promise of the SDK ends with a call. */
  noteDerived(promise: Promise<unknown>, call: Promise<unknown>): void {
    const order = this.#orders.get(call);
    if (order !== undefined) this.#orders.set(promise, order);
  }

  /** Attributes to a result the promises that settle in this turn, such as an async function's. */
  watch(call: StepCall, { order, closed }: RecordedStep): void {
    this.endTurn();
    // A sequence of step functions has no branches, so it does not pay for watching.
    this.#hasOverlap ||= call.scope.openCount > 1;
    if (call.kind === 'run' && !this.#hasOverlap) return;
    if (order !== undefined && closed !== true)
      this.#unwatch = watchPromises((promise) => this.#orders.set(promise, order));
  }

  endTurn(): void {
    this.#unwatch?.();
    this.#unwatch = undefined;
  }

  /** Returns the keys of the branches that a result has ended, with the earliest one first. */
  listEnded(branches: ReadonlyMap<string, Promise<unknown>>): string[] {
    const ended = [...branches].flatMap(([key, branch]) => {
      const order = this.#orders.get(branch);
      return order === undefined ? [] : { key, order };
    });
    return ended.toSorted((a, b) => a.order - b.order).map(({ key }) => key);
  }
}
