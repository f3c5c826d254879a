import { performance } from '../platform/timers.ts';
import type { RecordedStep } from './step-journal.ts';

/** How long a result is held back for a missing call, in addition to twice the time that the earlier run took to make it. */
const PATIENCE_MS = 3000;

/** Each skip halves `PATIENCE_MS`, down to this time, so that a deploy that removes many steps costs little. */
const PATIENCE_MS_MIN = 10;

/** The most that the earlier run's timing adds to `PATIENCE_MS`. */
const GAP_MS_MAX = 60_000;

/** A result that is held back. `isOld` says whether its call was recorded before this run. */
export interface HeldResult {
  readonly step: RecordedStep;
  readonly after: number;
  readonly isOld: boolean;
}

/** Returns the order of the last result that preceded a step's call. Older clusters omit it, so the previous order is assumed. */
export const afterOf = ({ after, order = Infinity }: RecordedStep): number => after ?? order - 1;

/** Returns whether a step is a signal that arrived before its wait. An older cluster shows that only as a duration of zero. */
const isKept = ({ phase, kind, after, startedAt, finishedAt }: RecordedStep): boolean =>
  phase === 'kept' || (kind === 'signal' && after === undefined && startedAt === finishedAt);

/**
 * Makes a handler, or one attempt of a step function, receive its results in the same sequence as the earlier run. A
 * result is held back until this run has repeated every call that the earlier run made before it received that result.
 * `Promise.race` therefore keeps its winner, even if the work between two calls now takes a different time.
 *
 * A call that has not been repeated yet is *missing*. The handler may be slow, or a deploy may have removed the call. The
 * SDK cannot tell which, so it skips a missing call after a timeout.
 */
export class ReplayOrder {
  /** The order of the latest result that was received in sequence. Each new call records it as `after`. */
  position = 0;
  /** The steps of the missing calls that were skipped. */
  readonly skipped: RecordedStep[] = [];
  readonly #called: ReadonlyMap<string, unknown>;
  /** The recorded steps that this run is expected to call, with the earliest one last. */
  #expected: RecordedStep[] = [];
  #patienceMs = PATIENCE_MS;
  /** The start of the current timeout. Receiving a result or repeating the first missing call cancels it. */
  #heldSinceMs: number | undefined;
  /** When the result at `position` finished, on the cluster's clock. */
  #finishedAt: string | undefined;

  /** `called` has the keys of the calls that this run has made. */
  constructor(called: ReadonlyMap<string, unknown>) {
    this.#called = called;
  }

  /** Expects the recorded calls of the handler of `topic`, or with `within`, those of the step function with that name. */
  expect(steps: Iterable<RecordedStep>, topic: string, within: string | undefined): void {
    this.#expected = [...steps]
      .filter((step) => step.within === within && (step.recordedIn ?? topic) === topic)
      .filter((step) => step.optional !== true && !isKept(step) && afterOf(step) < Infinity)
      .toSorted((a, b) => afterOf(b) - afterOf(a));
  }

  /** Whether any call is missing. */
  get isBehind(): boolean {
    return this.#firstMissing() !== undefined;
  }

  /** Returns whether a step's result must be held back. */
  holds({ order = 0, optional }: RecordedStep): boolean {
    return optional !== true && this.#isEarly(order);
  }

  /** Notes that the application has received a result. */
  receive({ order = 0, finishedAt }: RecordedStep): void {
    this.#heldSinceMs = undefined;
    if (order <= this.position || this.#isEarly(order)) return;
    [this.position, this.#finishedAt] = [order, finishedAt];
  }

  /** Returns the time at which the held results have waited long enough. */
  deadlineOf(held: readonly HeldResult[]): number {
    const due = this.#expected.filter((step) => this.#isDue(step));
    const calledAt = Math.max(...due.map(({ startedAt }) => Date.parse(startedAt)));
    const heldAt = Math.min(
      ...held.map(({ step, isOld }) =>
        Date.parse(isOld ? step.startedAt : (this.#finishedAt ?? step.startedAt)),
      ),
    );
    this.#heldSinceMs ??= performance.now();
    const gapMs = Math.min(Math.max(2 * (calledAt - heldAt), 0), GAP_MS_MAX);
    return this.#heldSinceMs + this.#patienceMs + gapMs;
  }

  /** Skips the missing calls that the earlier run made no later than the call of `result`. */
  skipFor(result: HeldResult): void {
    this.position = Math.max(this.position, result.after);
    this.skipped.push(...this.#expected.filter((step) => this.#isDue(step)));
    this.#expected = this.#expected.filter((step) => afterOf(step) > this.position);
    this.#patienceMs = Math.max(this.#patienceMs / 2, PATIENCE_MS_MIN);
    this.#heldSinceMs = undefined;
  }

  /** Returns whether the earlier run made a missing call before it received the result with this order. */
  #isEarly(order: number): boolean {
    const missing = this.#firstMissing();
    return missing !== undefined && afterOf(missing) < order;
  }

  /** Returns whether a call is missing although this run has received all the results that preceded it. */
  #isDue(step: RecordedStep): boolean {
    return afterOf(step) <= this.position && !this.#called.has(step.key);
  }

  #firstMissing(): RecordedStep | undefined {
    for (let step = this.#expected.at(-1); step !== undefined; step = this.#expected.at(-1)) {
      if (!this.#called.has(step.key)) return step;
      this.#expected.pop();
      this.#heldSinceMs = undefined;
    }
    return undefined;
  }
}
