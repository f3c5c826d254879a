import { RANKS_PER_ORDER } from '@rrmq/contract/internal';
import { performance } from '../platform/timers.ts';
import { isUndoneRace } from './race-winner.ts';
import type { RecordedStep } from './step-journal.ts';

/** How long a run waits for a missing call, in addition to twice the time that the earlier run took to make it. */
const PATIENCE_MS = 3000;

/** Each difference halves `PATIENCE_MS`, down to this time, so that a deploy that changes many steps costs little. */
const PATIENCE_MS_MIN = 10;

/** The most that the earlier run's timing adds to the patience. */
const GAP_MS_MAX = 60_000;

/** What the order needs to know about a call. */
export interface OrderedCall {
  readonly key: string;
  /** The rank of the last result that the scope had received when it made the call. */
  readonly after: number;
  /** Whether the call is among the first ones or directly followed a result, and not work outside a step, such as a timer. */
  readonly isPrompt: boolean;
  /** Whether the step was recorded before the call was made. */
  isOld: boolean;
  /** Whether code without this guarded call has gone past it, so that the recorded calls follow its result. */
  isOvertaken: boolean;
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
  /** Whether the earlier run made a call after the first result while a rival was pending, or a later one that was skipped. */
  readonly wasActedOn: boolean;
  /** Whether a call between the two results is missing too, so that the handler has not simply gone on without the overtaken step. */
  readonly lacksReaction: boolean;
  /** Whether `by` is still held, and the run is trying out whether the handler calls the other step after an added one. */
  readonly isTrial?: true;
}

/** A new place for a recorded step. */
interface Move {
  readonly step: RecordedStep;
  readonly rank: { readonly call: number; readonly result: number | undefined };
  readonly isBehind: boolean;
}

/** Returns the rank of the result that preceded a step's call. A step that is stored without it follows the previous order. */
const afterOf = ({ rank, after, order = Infinity }: RecordedStep): number =>
  rank?.call ?? (after ?? order - 1) * RANKS_PER_ORDER;

/** Returns the rank of a step's result, or `Infinity` if it has none. */
const rankOf = ({ rank, order = Infinity }: RecordedStep): number =>
  rank?.result ?? order * RANKS_PER_ORDER;

/** Returns whether a step is a signal that arrived before its wait. A step that is stored without `after` shows that only as a duration of zero. */
const isKept = ({ phase, kind, after, startedAt, finishedAt }: RecordedStep): boolean =>
  phase === 'kept' || (kind === 'signal' && after === undefined && startedAt === finishedAt);

const byRank = (a: RecordedStep, b: RecordedStep): number => rankOf(a) - rankOf(b);

/**
 * Returns whether `other` finished while `step` was pending, so that receiving `step` first could change a race. A call that
 * has moved forward because a deploy removed its predecessors has never competed with them, so its first place counts too.
 */
const overtakes = (step: RecordedStep, other: RecordedStep): boolean =>
  step.order !== undefined &&
  afterOf(step) < rankOf(other) &&
  rankOf(other) < rankOf(step) &&
  (other.rank?.result !== undefined || (step.after ?? 0) < (other.order ?? Infinity));

const isExpected = (step: RecordedStep): boolean =>
  step.optional !== true &&
  step.guarded === undefined &&
  !isKept(step) &&
  !isUndoneRace(step) &&
  afterOf(step) < Infinity;

/**
 * Makes a handler, or one attempt of a step function, receive its results in the same sequence as the earlier run. A
 * result is held back until this run has repeated every call that the earlier run made before it received that result.
 * `Promise.race` therefore keeps its winner, even if the work between two calls now takes a different time.
 *
 * A call that has not been repeated yet is *missing*, and the run is then *behind*. The handler may be slow, or a deploy
 * may have changed its steps. The SDK cannot tell which, so `findWayOut` chooses how to go on after a timeout. If that lets
 * one of two competing results overtake the other, the run is *in doubt*, and may start nothing new while it is behind.
 *
 * Such a choice is made only once. Before the run has an effect, `takeMoves` turns its own sequence into the recorded one.
 */
export class ReplayOrder {
  /** The rank of the last result that was received. Each new call records it. */
  position = 0;
  /** The steps of the missing calls that were skipped, until they are called or recorded as removed. */
  readonly #skipped = new Map<string, RecordedStep>();
  doubt: Doubt | undefined;
  /** Whether the overtaken call has been made after all, following work outside a step. */
  wasSlow = false;
  readonly #called: ReadonlyMap<string, unknown>;
  #steps: ReadonlyMap<string, RecordedStep> = new Map();
  /** The recorded steps that this run is expected to call, with the earliest one last. */
  #expected: RecordedStep[] = [];
  /** The calls whose recorded place is wrong, with the rank at which each has received its result, if it has. */
  readonly #moved = new Map<OrderedCall, number | undefined>();
  /** The calls that were made earlier than recorded, which is harmless until a result gets a new rank. */
  readonly #early: OrderedCall[] = [];
  /** The calls whose place is not `ordered`, until they have their results. */
  readonly #unplaced = new Set<OrderedCall>();
  /** When the last result that was received in its recorded place finished, on the cluster's clock. */
  #finishedAt: string | undefined;
  /** The rank of the last result that an earlier run acted on, or 0 if no run has recorded its own sequence. */
  #actedRank = 0;
  /** The rank of the result that preceded the last recorded call. */
  #lastCallRank = 0;
  #differences = 0;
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
    this.#lastCallRank = Math.max(0, ...this.#expected.map(afterOf));
    // Without ranks, a step also stays optional after a run has received its result.
    if (this.#expected.some(({ rank }) => rank !== undefined)) this.#actedRank = this.#lastCallRank;
  }

  /** Returns the rank at which a result is due. A leftover follows all the results that the retry has acted on. */
  turnOf(step: RecordedStep): number {
    const [rank, acted] = [rankOf(step), this.#actedRank];
    return this.#isLeftover(step) && rank <= acted ? acted + rank / (acted + 1) : rank;
  }

  /** The earliest missing call. */
  get missing(): RecordedStep | undefined {
    for (let step = this.#expected.at(-1); step !== undefined; step = this.#expected.at(-1)) {
      if (!this.#called.has(step.key)) return this.#steps.get(step.key) ?? step;
      this.#expected.pop();
      this.#stalledSinceMs = undefined;
    }
    return undefined;
  }

  /** Whether a call is missing although this run has received all the results that preceded it. */
  get isOverdue(): boolean {
    return this.#isEarly(this.position + 1);
  }

  /** Whether the run has given up on the winner of a race, although the handler may call it after a pending added step. */
  get mayCallWinner(): boolean {
    if (this.doubt?.wasActedOn !== true || this.#called.has(this.doubt.overtaken.key)) return false;
    return [...this.#unplaced].some(({ place }) => place === 'added');
  }

  /** Whether the handler has simply gone on without the overtaken step, as if a deploy had removed it from a `Promise.all`. */
  get hasDroppedParallelStep(): boolean {
    const { doubt } = this;
    return (
      doubt?.lacksReaction === false &&
      !this.#called.has(doubt.overtaken.key) &&
      !this.mayCallWinner
    );
  }

  /** Whether `takeMoves` or `takeSkipped` may have anything to record. */
  get hasChanges(): boolean {
    return this.#moved.size + this.#skipped.size > 0 || (this.#unplaced.size > 0 && !this.missing);
  }

  /** Gives a new call its place. */
  place(call: OrderedCall): void {
    if (this.missing === undefined) return;
    call.place = 'unknown';
    this.#unplaced.add(call);
  }

  /** Gives a call whose step is recorded its place. */
  repeat(call: OrderedCall, step: RecordedStep): void {
    if (step.behind === true) {
      call.place = 'unknown';
      this.#unplaced.add(call);
    }
    if (step.optional === true || afterOf(step) < call.after) this.#moved.set(call, undefined);
    else if (afterOf(step) > call.after) this.#early.push(call);
  }

  /** Returns whether a call's result must be held back. */
  holds({ place, isOvertaken }: OrderedCall, step: RecordedStep): boolean {
    // A removed step returns with a rollback, which drops the added steps, or because its branch was only slow.
    const wasSlow = step.difference === 'removed' && this.missing?.difference !== 'added';
    const isOptional = step.optional === true && !wasSlow && !this.#isLeftover(step);
    const isFree = isOvertaken || place === 'added' || (place === 'ordered' && isOptional);
    return !isFree && this.#isEarly(this.turnOf(step));
  }

  /** Notes that the application has received a result. */
  receive(call: OrderedCall, step: RecordedStep): void {
    this.#stalledSinceMs = undefined;
    if (call.place === 'added') this.#differences++;
    else if (this.#skipped.size > 0 && this.doubt?.lacksReaction !== true) {
      const doubt = this.#findDoubt(step, [...this.#skipped.values()]);
      if (this.doubt?.wasActedOn !== true) this.doubt = doubt ?? this.doubt;
      else if (doubt?.lacksReaction === true) this.doubt = { ...this.doubt, lacksReaction: true };
    }
    const rank = rankOf(step);
    const isInPlace = rank > this.position && !this.#isEarly(rank);
    this.position = isInPlace ? rank : this.position + 1;
    if (isInPlace) this.#finishedAt = step.finishedAt;
    else for (const each of this.#early.splice(0)) this.#moved.set(each, this.#moved.get(each));
    if (this.#unplaced.delete(call) || !isInPlace || this.#moved.has(call))
      this.#moved.set(call, this.position);
  }

  /**
   * Returns the changes that make the recorded sequence start with that of this run. The `pending` and the missing calls
   * follow it in their previous sequence.
   */
  takeMoves(pending: readonly OrderedCall[]): Move[] {
    const moves = new Map<string, Move>();
    const move = (step: RecordedStep, call: number, result = step.rank?.result): void =>
      void moves.set(step.key, { step, rank: { call, result }, isBehind: step.behind === true });
    for (const call of this.missing === undefined ? this.#unplaced : []) {
      call.place = 'ordered';
      this.#unplaced.delete(call);
      this.#moved.set(call, undefined);
    }
    for (const [call, result] of this.#moved) {
      const step = this.#steps.get(call.key);
      // An update that is still on its way may record the step with its old place.
      if (step === undefined) continue;
      this.#moved.delete(call);
      if (isKept(step)) continue;
      const turn = this.turnOf(step);
      const planned = turn === rankOf(step) ? step.rank?.result : Math.ceil(turn);
      const rank = { call: call.after, result: result ?? planned };
      moves.set(call.key, { step, rank, isBehind: this.#unplaced.has(call) });
    }
    const passed: number[] = [];
    for (const { call, step } of this.#sortResults(pending)) {
      if (this.turnOf(step) > this.position + passed.length) break;
      passed.push(this.turnOf(step));
      move(step, call.after, this.position + passed.length);
    }
    // A missing result keeps its rank, which shows the steps that it has competed with.
    for (const step of this.#listMissing([...this.#skipped.values(), ...this.#expected])) {
      const call = this.position + passed.filter((rank) => rank <= afterOf(step)).length;
      if (afterOf(step) < call) move(step, call);
    }
    return [...moves.values()];
  }

  /** Returns a time until which the `stalled` calls must wait for the missing ones. Ask again at that time. */
  deadlineOf(stalled: readonly OrderedCall[], doublings: number): number {
    const sinceMs = (this.#stalledSinceMs ??= performance.now());
    const factor = this.doubt ? 1 : 2 ** doublings;
    const earliestMs =
      sinceMs + Math.max(PATIENCE_MS / 2 ** this.#differences, PATIENCE_MS_MIN) * factor;
    // Most stalls end before this time, and a wide fan-out has many of them.
    if (performance.now() < earliestMs) return earliestMs;
    const due = this.#listMissing().filter((step) => afterOf(step) <= this.position);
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
    hasFreeRetry: boolean,
  ): Call | undefined {
    this.#stalledSinceMs = undefined;
    const [first] = this.#sortResults(held);
    if (first === undefined || first.call.place === 'unknown') return undefined;
    const { call, step } = first;
    const unplaced = open.filter(({ place }) => place === 'unknown');
    if (unplaced.length > 0) {
      // Each new call is either an added step or the successor of a removed one.
      const removed = this.#listRemoved(open);
      const isPrompt = unplaced.some((each) => each.isPrompt);
      // The earlier run would have recorded a prompt successor before any call that followed a later result.
      const fitsRemoval = removed.some((each) => !isPrompt || rankOf(each) >= this.#lastCallRank);
      if (!fitsRemoval || this.#findDoubt(step, this.#expected)?.lacksReaction) return undefined;
      // One added step is as likely as several removed ones, so an attempt that the job can spare tries out the added step.
      const { missing: overtaken } = this;
      if (removed.length > 1 && isPrompt && hasFreeRetry && overtaken && !this.doubt) {
        this.doubt = { overtaken, by: step, wasActedOn: true, lacksReaction: true, isTrial: true };
        return undefined;
      }
    }
    this.#skipFor(step, hasFreeRetry);
    return call;
  }

  /** Returns the earliest `held` call whose result precedes both an added step's `rank` and every later missing result. */
  findEarlier<Call extends OrderedCall>(held: readonly Call[], rank: number): Call | undefined {
    const limit = Math.min(rank, this.#findMissingRank());
    const [first] = this.#sortResults(held);
    return first !== undefined && this.turnOf(first.step) < limit ? first.call : undefined;
  }

  /** Notes that the handler has repeated a call. Returns whether it had been skipped, and seems to have moved in the code. */
  unskip({ key, isPrompt }: OrderedCall, hasFreeRetry: boolean): boolean {
    const wasSkipped = this.#skipped.delete(key);
    if (this.doubt?.isTrial && this.doubt.overtaken.key === key && !wasSkipped)
      this.doubt = undefined;
    // A race whose losers are awaited looks like `Promise.all`, so it is worth only a spare attempt.
    if (this.doubt?.overtaken.key === key && !isPrompt)
      this.wasSlow ||= this.doubt.wasActedOn || (wasSkipped && hasFreeRetry);
    return wasSkipped && !this.wasSlow;
  }

  /** Returns and forgets the skipped steps that the handler has not called. */
  takeSkipped(): RecordedStep[] {
    const steps = this.#listMissing([...this.#skipped.values()]);
    this.#skipped.clear();
    return steps;
  }

  /** Stops expecting calls, because the code has returned. If one is overdue, they all count as skipped. */
  finish(): void {
    for (const step of this.isOverdue ? this.#listMissing() : []) this.#skipped.set(step.key, step);
    this.#expected = [];
  }

  /** Returns the steps that seem to be removed, because an `open` call that used to follow them has come at once. */
  #listRemoved(open: readonly OrderedCall[]): RecordedStep[] {
    const ranks = open.flatMap(({ key, place, isOld, isPrompt }) => {
      const step = place === 'ordered' && isOld && isPrompt ? this.#steps.get(key) : undefined;
      return step?.after === undefined ? [] : afterOf(step);
    });
    const latest = Math.max(...ranks);
    if (latest < this.#findMissingRank()) return [];
    return this.#listMissing().filter((each) => afterOf(each) <= latest);
  }

  /** Gives up on the missing calls that the earlier run made no later than that of `step`. */
  #skipFor(step: RecordedStep, hasFreeRetry: boolean): void {
    this.position = Math.max(afterOf(step), this.position);
    const missing = this.#listMissing();
    // The result that preceded the only missing call may be gone, because a redrive has reopened its step.
    const isOnly = missing.length === 1 && this.#skipped.size === 0;
    for (const each of missing) {
      if (afterOf(each) > this.position && !isOnly) continue;
      this.#skipped.set(each.key, each);
      // A limiter can delay the reaction to a race until the loser has finished too.
      if (this.doubt && afterOf(each) >= rankOf(this.doubt.overtaken))
        this.doubt = { ...this.doubt, wasActedOn: true };
    }
    this.#expected = this.#expected.filter(({ key }) => !this.#skipped.has(key));
    // After an added step, `position` can trail the recorded ranks, so an overtaken call may not have been skipped.
    this.doubt ??= this.#findDoubt(step, [...this.#skipped.values(), ...this.#expected]);
    // The loser of a race can also make its first call after the winner has finished, at the same point as the winner's
    // next call. `Promise.all` often looks the same, so this is worth only a spare attempt.
    const skipped = this.#listMissing([...this.#skipped.values()]);
    const overtaken = skipped.find((each) => rankOf(each) === afterOf(step));
    if (hasFreeRetry && overtaken && skipped.some((each) => afterOf(each) === afterOf(step)))
      this.doubt ??= { overtaken, by: step, wasActedOn: true, lacksReaction: true };
    this.#differences++;
  }

  /** Returns the rank of the next result whose call is missing, or `Infinity` if there is none. */
  #findMissingRank(): number {
    const ranks = this.#listMissing().map(rankOf);
    return Math.min(...ranks.filter((rank) => rank > this.position));
  }

  /** Returns the doubt that receiving `by` raises while the calls of `others` are missing. */
  #findDoubt(by: RecordedStep, others: readonly RecordedStep[]): Doubt | undefined {
    const current = this.#listMissing(others);
    const [overtaken] = current.filter((each) => overtakes(by, each)).toSorted(byRank);
    if (overtaken === undefined) return undefined;
    const calls = [...this.#steps.values()].filter(({ within }) => within === by.within);
    const later = calls.filter((each) => afterOf(each) >= rankOf(overtaken));
    const lastRank = Math.max(
      ...calls.filter((each) => afterOf(each) < rankOf(overtaken)).map(rankOf),
    );
    const wasActedOn = later.some((each) => afterOf(each) < lastRank);
    const reactions = later.filter((each) => afterOf(each) < rankOf(by));
    return { overtaken, by, wasActedOn, lacksReaction: this.#listMissing(reactions).length > 0 };
  }

  /** Returns whether a failed attempt has recorded the step, and its retry has had effects without calling that step. */
  #isLeftover({ optional, difference }: RecordedStep): boolean {
    return optional === true && difference !== 'removed' && this.#actedRank > 0;
  }

  /** Returns whether the earlier run made a missing call before it received the result with this rank. */
  #isEarly(rank: number): boolean {
    const { missing } = this;
    return missing !== undefined && afterOf(missing) < rank;
  }

  /** Returns the calls that have a result, each with its step, in the sequence of those results. */
  #sortResults<Call extends OrderedCall>(
    calls: readonly Call[],
  ): { call: Call; step: RecordedStep }[] {
    const results = calls.flatMap((call) => {
      const step = this.#steps.get(call.key);
      return step?.order === undefined ? [] : { call, step };
    });
    return results.toSorted((a, b) => this.turnOf(a.step) - this.turnOf(b.step));
  }

  /** Returns the current records of the missing calls, whose waits can end during the run. */
  #listMissing(steps: readonly RecordedStep[] = this.#expected): RecordedStep[] {
    return steps.flatMap(({ key }) => (this.#called.has(key) ? [] : (this.#steps.get(key) ?? [])));
  }
}
