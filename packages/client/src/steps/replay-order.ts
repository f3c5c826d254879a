import { performance } from '../platform/timers.ts';
import type { RecordedStep } from './step-journal.ts';

/** How long a result waits for a missing call, in addition to the time that the earlier run needed for that call. */
const PATIENCE_MS = 3000;

/** Each missing call halves the patience, down to this time, so that a deploy that removes many steps costs little. */
const PATIENCE_MS_MIN = 10;

/** The most that the earlier run's timing adds to the patience. */
const GAP_MS_MAX = 60_000;

/** A result that is held back. `isOld` says whether its call was recorded before this run. */
export interface HeldResult {
  readonly step: RecordedStep;
  readonly after: number;
  readonly isOld: boolean;
}

/** Returns the position at which a recorded step was called. An older cluster knows only the order of results. */
export const afterOf = ({ after, order = Infinity }: RecordedStep): number => after ?? order - 1;

/** An older cluster shows that a signal arrived before its wait only by giving it no duration. */
const isKept = ({ phase, kind, after, startedAt, finishedAt }: RecordedStep): boolean =>
  phase === 'kept' || (kind === 'signal' && after === undefined && startedAt === finishedAt);

/**
 * Makes a resumed handler, or one run of a step function, see the past of the earlier run. A result is held back until
 * the code has made every call that the earlier run made before it received that result. Ordinary work between two
 * calls therefore cannot change the winner of a race.
 */
export class ReplayOrder {
  /** The order of the latest result that was received in the recorded order. It is recorded with each new call. */
  position = 0;
  /** The recorded steps whose calls were given up on. */
  readonly skipped: RecordedStep[] = [];
  readonly #called: ReadonlyMap<string, unknown>;
  /** The recorded steps that the code is expected to call, with the earliest one last. */
  #expected: RecordedStep[] = [];
  #patienceMs = PATIENCE_MS;
  #heldSinceMs: number | undefined;
  /** When the result at `position` finished, on the cluster's clock. */
  #finishedAt: string | undefined;

  /** `called` has the keys of the calls that this run has made. */
  constructor(called: ReadonlyMap<string, unknown>) {
    this.#called = called;
  }

  /** Expects the calls that the handler of `topic` has recorded, or that it has recorded within one of its steps. */
  expect(steps: Iterable<RecordedStep>, topic: string, within: string | undefined): void {
    this.#expected = [...steps]
      .filter((step) => step.within === within && (step.recordedIn ?? topic) === topic)
      .filter((step) => step.optional !== true && !isKept(step) && afterOf(step) < Infinity)
      .toSorted((a, b) => afterOf(b) - afterOf(a));
  }

  /** Whether the code has yet to make a call that the earlier run made. */
  get isBehind(): boolean {
    return this.#firstMissing() !== undefined;
  }

  holds({ order = 0, optional }: RecordedStep): boolean {
    return optional !== true && this.#isEarly(order);
  }

  /** Notes that the code has received a result. */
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

  /** Gives up on the calls that the earlier run made no later than the call of `result`, because the code has changed. */
  skipFor(result: HeldResult): void {
    this.position = Math.max(this.position, result.after);
    this.skipped.push(...this.#expected.filter((step) => this.#isDue(step)));
    this.#expected = this.#expected.filter((step) => afterOf(step) > this.position);
    this.#patienceMs = Math.max(this.#patienceMs / 2, PATIENCE_MS_MIN);
    this.#heldSinceMs = undefined;
  }

  #isEarly(order: number): boolean {
    const missing = this.#firstMissing();
    return missing !== undefined && afterOf(missing) < order;
  }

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
