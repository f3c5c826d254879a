import { performance } from '../platform/timers.ts';
import type { RecordedStep } from './step-journal.ts';

/** How long a run waits for a missing call, in addition to twice the time that the earlier run took to make it. */
const PATIENCE_MS = 3000;

/** Each difference halves `PATIENCE_MS`, down to this time, so that a deploy that changes many steps costs little. */
const PATIENCE_MS_MIN = 10;

/** The most that the earlier run's timing adds to the patience. */
const GAP_MS_MAX = 60_000;

/** Each failure of the job doubles the patience, so that a slow run succeeds on a retry. This limits it to six minutes. */
const DOUBLINGS_MAX = 7;

/** What the order needs to know about a call. */
export interface OrderedCall {
  readonly key: string;
  /** Whether the call is among the first ones or directly followed a result, and not work outside a step, such as a timer. */
  readonly isPrompt: boolean;
  /** Whether the step was recorded before the call was made. */
  isOld: boolean;
  /**
   * The call's place among the recorded ones. It is `unknown` if the call was first made while the run was behind. It becomes
   * `added` if the handler then waits for this call instead of making the missing ones.
   */
  place: 'ordered' | 'unknown' | 'added';
}

/** A result that was not received, and a later one that was received although both were pending at the same time. */
interface Doubt {
  readonly overtaken: RecordedStep;
  readonly by: RecordedStep;
  /** Whether the earlier run made a call between the two results, as it would after a race. */
  readonly wasActedOn: boolean;
  /** Whether such a call is missing too, so that the handler has not simply gone on without the overtaken step. */
  readonly lacksReaction: boolean;
}

/** Returns the highest order that preceded a step's call. Older clusters omit it, so the previous order is assumed. */
const afterOf = ({ after, order = Infinity }: RecordedStep): number => after ?? order - 1;

/** Returns whether a step is a signal that arrived before its wait. An older cluster shows that only as a duration of zero. */
const isKept = ({ phase, kind, after, startedAt, finishedAt }: RecordedStep): boolean =>
  phase === 'kept' || (kind === 'signal' && after === undefined && startedAt === finishedAt);

/** Returns when a result is received. That of a step which was required again can follow results with higher orders. */
export const rankOf = ({ order = 0, after = 0 }: RecordedStep): number =>
  Math.max(order, after + 0.5);

const byOrder = (a: RecordedStep, b: RecordedStep): number => (a.order ?? 0) - (b.order ?? 0);

/** Returns whether `other` finished while `step` was pending, so that receiving `step` first could change a race. */
const overtakes = (step: RecordedStep, { order = Infinity }: RecordedStep): boolean =>
  afterOf(step) < order && order < (step.order ?? 0);

const isAdded = ({ behind, optional }: RecordedStep): boolean =>
  behind === true && optional === true;

const isExpected = (step: RecordedStep): boolean =>
  (step.optional !== true || (step.behind === true && step.difference !== 'removed')) &&
  !isKept(step) &&
  afterOf(step) < Infinity;

/**
 * Makes a handler, or one attempt of a step function, receive its results in the same sequence as the earlier run. A
 * result is held back until this run has repeated every call that the earlier run made before it received that result.
 * `Promise.race` therefore keeps its winner, even if the work between two calls now takes a different time.
 *
 * A call that has not been repeated yet is *missing*, and the run is then *behind*. The handler may be slow, or a deploy
 * may have changed its steps. The SDK cannot tell which, so `findWayOut` chooses how to go on after a timeout. If that lets
 * one of two competing results overtake the other, the run is *in doubt*, and may start nothing new while it is behind.
 */
export class ReplayOrder {
  /** The highest order that was received. Each new call records it as `after`. */
  latest = 0;
  /** The steps of the missing calls that were skipped, until they are called or recorded as removed. */
  readonly #skipped = new Map<string, RecordedStep>();
  doubt: Doubt | undefined;
  /** Whether a call was made at once although a missing result used to precede it, which only changed code does. */
  hasPassed = false;
  /** Whether the overtaken call has been made after all, following work outside a step. */
  wasSlow = false;
  /** Whether an added step's result has overtaken an earlier one. Later runs repeat that only if the same calls are missing. */
  needsMissing = false;
  readonly #called: ReadonlyMap<string, unknown>;
  #steps: ReadonlyMap<string, RecordedStep> = new Map();
  /** The recorded steps that this run is expected to call, with the earliest one last. */
  #expected: RecordedStep[] = [];
  /** Those of them that a deploy has added. Only these hold back the result of an added step. */
  #added: RecordedStep[] = [];
  /** When a run last made a call without being behind. It had not needed the unmarked steps from before that time. */
  #caughtUpAt = '';
  /** The order up to which added steps are known to lead back to the recorded ones. */
  #rejoinedOrder = 0;
  /** The order up to which results were received in sequence. */
  #position = 0;
  /** When the result at `#position` finished, on the cluster's clock. */
  #finishedAt: string | undefined;
  #differences = 0;
  /** The order of the latest result of an added step. */
  #addedOrder = 0;
  /** The start of the current timeout. Receiving a result or repeating the first missing call cancels it. */
  #stalledSinceMs: number | undefined;

  /** `called` has the keys of the calls that this run has made. */
  constructor(called: ReadonlyMap<string, unknown>) {
    this.#called = called;
  }

  /** Expects the recorded calls of the handler of `topic`, or with `within`, those of the step function with that name. */
  expect(
    steps: ReadonlyMap<string, RecordedStep>,
    topic: string,
    within: string | undefined,
  ): void {
    this.#steps = steps;
    this.#expected = [...steps.values()]
      .filter((step) => step.within === within && (step.recordedIn ?? topic) === topic)
      .filter(isExpected)
      .toSorted((a, b) => afterOf(b) - afterOf(a));
    this.#added = this.#expected.filter(isAdded);
    // The start of a step function changes when it runs again, so only waits count.
    for (const { behind, startedAt, kind } of this.#expected)
      if (!behind && kind !== 'run' && startedAt > this.#caughtUpAt) this.#caughtUpAt = startedAt;
    if (this.#added.length === 0) return;
    const hasRemoved = [...steps.values()].some(({ difference }) => difference === 'removed');
    const last = this.#expected.find(({ behind }) => behind !== true);
    this.#rejoinedOrder = last === undefined || hasRemoved ? 0 : afterOf(last);
  }

  /** Returns the place of a call whose step is recorded. Any added step but a proven one waits for the missing calls again. */
  placeOf(step: RecordedStep): OrderedCall['place'] {
    if (step.behind !== true || (!isAdded(step) && step.startedAt <= this.#caughtUpAt))
      return 'ordered';
    return isAdded(step) && (step.order ?? Infinity) <= this.#rejoinedOrder ? 'added' : 'unknown';
  }

  /** The earliest missing call. */
  get missing(): RecordedStep | undefined {
    return this.#findMissing(this.#expected);
  }

  /** Whether a call is missing although this run has received all the results that preceded it. */
  get isOverdue(): boolean {
    const { missing } = this;
    return missing !== undefined && afterOf(missing) <= this.#position;
  }

  /** Returns whether a step is optional, but fits into the order. One that a deploy has added does not. */
  mayRequire({ optional, behind, order = 0 }: RecordedStep): boolean {
    return optional === true && behind !== true && !this.#isEarly(order, this.#expected);
  }

  /** Returns whether a call's result must be held back. */
  holds({ place }: OrderedCall, step: RecordedStep): boolean {
    const [order, { optional }] = [Math.floor(rankOf(step)), step];
    if (place === 'added') return this.#isEarly(order, this.#added);
    return (place === 'unknown' || optional !== true) && this.#isEarly(order, this.#expected);
  }

  /** Notes that the application has received a result. */
  receive({ place }: OrderedCall, step: RecordedStep): void {
    const { order = 0, finishedAt } = step;
    [this.latest, this.#stalledSinceMs] = [Math.max(this.latest, order), undefined];
    this.needsMissing ||= place !== 'added' && order < this.#addedOrder;
    if (place === 'added') [this.#differences, this.#addedOrder] = [this.#differences + 1, order];
    else if (this.#skipped.size > 0 && this.doubt?.wasActedOn !== true)
      this.doubt = this.#findDoubt(step, [...this.#skipped.values()]) ?? this.doubt;
    if (order <= this.#position || this.#isEarly(order, this.#expected)) return;
    [this.#position, this.#finishedAt] = [order, finishedAt];
  }

  /** Returns a time until which the `stalled` calls must wait for the missing ones. Ask again at that time. */
  deadlineOf(stalled: readonly OrderedCall[], failures: number): number {
    const sinceMs = (this.#stalledSinceMs ??= performance.now());
    const factor = this.doubt ? 1 : 2 ** Math.min(failures, DOUBLINGS_MAX);
    const earliestMs =
      sinceMs + Math.max(PATIENCE_MS / 2 ** this.#differences, PATIENCE_MS_MIN) * factor;
    // Most stalls end before this time, and a wide fan-out has many of them.
    if (performance.now() < earliestMs) return earliestMs;
    const due = this.#listMissing().filter((step) => afterOf(step) <= this.#position);
    const calledAt = Math.max(...due.map(({ startedAt }) => Date.parse(startedAt)));
    const starts = stalled.flatMap(({ key, isOld }) => (isOld ? (this.#steps.get(key) ?? []) : []));
    const times = [this.#finishedAt ?? [], starts.map(({ startedAt }) => startedAt)].flat();
    const stalledAt = Math.min(...times.map(Date.parse));
    const gapMs = Math.min(Math.max(2 * (calledAt - stalledAt), 0), GAP_MS_MAX);
    // The step that would put the run in doubt is worth the full wait.
    const isRisky = !this.doubt && starts.some((step) => due.some((each) => overtakes(step, each)));
    return (isRisky ? sinceMs + PATIENCE_MS * factor : earliestMs) + gapMs;
  }

  /**
   * Decides how a run continues after its timeout. Returns the `held` call whose result it gets now, or `undefined` if
   * the `open` calls with an unknown place count as steps that a deploy has added before the missing ones.
   */
  findWayOut<Call extends OrderedCall>(
    held: readonly Call[],
    open: readonly OrderedCall[],
  ): Call | undefined {
    this.#stalledSinceMs = undefined;
    const results = held
      .filter(({ place }) => place !== 'unknown')
      .flatMap((call) => [this.#steps.get(call.key) ?? []].flat().map((step) => ({ call, step })));
    const [first] = results.toSorted((a, b) => byOrder(a.step, b.step));
    if (first === undefined) return undefined;
    const { call, step } = first;
    const hasUnplaced = open.some(({ place }) => place === 'unknown');
    const hasPassed = open.some(
      ({ key, place, isOld, isPrompt }) =>
        place === 'ordered' &&
        isOld &&
        isPrompt &&
        (this.#steps.get(key)?.after ?? 0) > this.latest,
    );
    if (
      hasUnplaced &&
      (!hasPassed || this.#findDoubt(step, this.#expected)?.lacksReaction === true)
    )
      return undefined;
    // After a skip, such a call can also be the code that follows both branches of a race.
    this.hasPassed ||= hasPassed && this.#skipped.size === 0 && this.doubt === undefined;
    const wasAdded = call.place === 'added';
    const candidates = this.#listMissing().filter((each) => !wasAdded || isAdded(each));
    const after = Math.max(afterOf(step), wasAdded ? this.latest : this.#position);
    for (const each of candidates) if (afterOf(each) <= after) this.#skipped.set(each.key, each);
    if (!wasAdded) this.#position = after;
    this.#expected = this.#expected.filter(({ key }) => !this.#skipped.has(key));
    this.#added = this.#added.filter(({ key }) => !this.#skipped.has(key));
    this.#differences++;
    return call;
  }

  /** Returns the earliest `held` call whose result precedes both an added step's `order` and every missing result. */
  findEarlier<Call extends OrderedCall>(held: readonly Call[], order: number): Call | undefined {
    let first = Math.min(order, ...this.#listMissing().map((step) => step.order ?? Infinity));
    let found: Call | undefined;
    for (const call of held) {
      const own = this.#steps.get(call.key)?.order ?? Infinity;
      if (own < first) [found, first] = [call, own];
    }
    return found;
  }

  /** Notes that the handler has repeated a call. Returns whether it had been skipped, and seems to have moved in the code. */
  unskip({ key, isPrompt }: OrderedCall): boolean {
    const isWinner = this.doubt?.wasActedOn === true && this.doubt.overtaken.key === key;
    this.wasSlow ||= isWinner && !isPrompt;
    return this.#skipped.delete(key) && !this.wasSlow;
  }

  /** Returns and forgets the skipped steps that the handler has not called. */
  takeSkipped(): RecordedStep[] {
    const steps = [...this.#skipped.values()].filter(({ key }) => !this.#called.has(key));
    this.#skipped.clear();
    return steps;
  }

  /** Stops expecting calls, because the handler has returned. If one is overdue, they all count as skipped. */
  finish(): void {
    for (const step of this.isOverdue ? this.#listMissing() : []) this.#skipped.set(step.key, step);
    [this.#expected, this.#added] = [[], []];
  }

  /** Returns the doubt that receiving `by` raises while the calls of `others` are missing. */
  #findDoubt(by: RecordedStep, others: readonly RecordedStep[]): Doubt | undefined {
    const current = this.#listMissing(others);
    const [overtaken] = current.filter((each) => overtakes(by, each)).toSorted(byOrder);
    if (overtaken === undefined) return undefined;
    const isBetween = (step: RecordedStep): boolean =>
      afterOf(step) >= (overtaken.order ?? 0) && afterOf(step) < (by.order ?? 0);
    const calls = [...this.#steps.values()].filter(({ within }) => within === by.within);
    const reactions = calls.filter(isBetween);
    const lacksReaction = this.#listMissing(reactions).length > 0;
    return { overtaken, by, wasActedOn: reactions.length > 0, lacksReaction };
  }

  /** Returns whether the earlier run made one of these missing calls before it received the result with this order. */
  #isEarly(order: number, expected: RecordedStep[]): boolean {
    const missing = this.#findMissing(expected);
    return missing !== undefined && afterOf(missing) < order;
  }

  /** Returns the current records of the missing calls, whose waits can end during the run. */
  #listMissing(steps: readonly RecordedStep[] = this.#expected): RecordedStep[] {
    return steps.flatMap(({ key }) => (this.#called.has(key) ? [] : (this.#steps.get(key) ?? [])));
  }

  #findMissing(expected: RecordedStep[]): RecordedStep | undefined {
    for (let step = expected.at(-1); step !== undefined; step = expected.at(-1)) {
      if (!this.#called.has(step.key)) return step;
      expected.pop();
      this.#stalledSinceMs = undefined;
    }
    return undefined;
  }
}
