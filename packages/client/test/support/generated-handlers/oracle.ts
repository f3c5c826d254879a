/**
 * Judges the history of one job by the contract: a durable handler does what the same code would do if nothing had
 * interrupted it. The oracle sees only what an application and its operator see, and predicts no schedule, so an
 * interruption can come at any time. It checks that one uninterrupted run could explain the history:
 *
 * - Each result is one that its function, child, signal or sleep has produced, and results arrive in a possible order.
 * - When a run has an effect, everything that it has seen becomes a fact. No run may contradict a fact and then have an
 *   effect. A stale run may therefore see anything, as long as it does nothing.
 * - A function runs again only if something could have kept its outcome from being recorded.
 */
import { type Call, type Emission, backoffName } from './interpreter.ts';
import { isOuterStep } from './program.ts';
import type { Fault } from './scenario.ts';

export type ViolationKind =
  | 'takes another branch'
  | 'changes the winner of job.race'
  | 'repeats work'
  | 'gets a wrong result'
  | 'gets results out of order'
  | 'gets a result late'
  | 'starts a step after its end'
  | 'counts a failure'
  | 'reports a change'
  | 'ends wrongly'
  | 'stalls'
  | 'keeps its worker in a busy loop'
  | 'keeps its worker from stopping'
  | 'loses its lease'
  | 'has wrong output'
  | 'leaks a resource'
  | 'causes an unhandled rejection';

/** A time during which a fault may delay the jobs. */
export interface Disturbance {
  readonly kind: Fault['kind'] | 'crowding';
  /** The worker that was hit, unless the fault hit the cluster. */
  readonly worker: object | undefined;
  readonly fromMs: number;
  untilMs: number;
  /** Whether the affected runs may have lost their leases, or what they had not recorded yet. */
  readonly isFatal: boolean;
}

interface Surroundings {
  readonly disturbances: readonly Disturbance[];
  readonly drainMs: number;
  /** Returns whether a run may see results in another order, as long as it does not act on them. */
  mayGiveUp(): boolean;
  /** Returns whether a changed branch is within the documented limits of native races, and counts it if so. */
  excusesBranch(): boolean;
  durationOf(name: string): number;
  report(kind: ViolationKind, text: string): void;
}

/** One call of the handler. */
export class Run {
  readonly number: number;
  readonly worker: object;
  readonly signal: AbortSignal;
  /** The values and decisions that the run has seen, in order. */
  readonly seen: (readonly [name: string, value: string])[] = [];
  /** How many of those are facts. */
  committed = 0;
  /** The calls whose results the run has received. A limiter can make its next call before the handler sees a result. */
  readonly received: Activity[] = [];
  readonly pending = new Set<Activity>();
  /** The handler's own values, each with the number of things that the run had seen by then. */
  readonly emissions: (Emission & { readonly seen: number })[] = [];
  /** When the next run of the job started. */
  replacedMs = Infinity;
  endedMs = Infinity;
  outcome: string | undefined;
  /** The job's failure count when the run started. */
  failures = 0;
  /** Whether the engine has ended the run, because it may have been on another branch. */
  wasRefused = false;

  constructor(number: number, worker: object, signal: AbortSignal) {
    [this.number, this.worker, this.signal] = [number, worker, signal];
  }
}

/** One call of a step function. */
export interface Execution {
  readonly name: string;
  readonly run: Run;
  readonly attempt: number;
  readonly startedMs: number;
  /** The number of things that the run had seen when the function started. */
  readonly seen: number;
  readonly emissions: Emission[];
  endedMs: number;
  outcome: string | undefined;
}

/** Everything that is known about one durable call, across all runs. */
interface Activity extends Call {
  readonly kind: 'plain' | 'policy' | 'child' | 'wait';
  readonly calls: {
    readonly run: Run;
    readonly atMs: number;
    readonly seen: number;
    readonly received: number;
  }[];
  executions: Execution[];
  /** The results that the call may have, with the earliest time of each. */
  readonly results: Map<string, number>;
  /** How long after its start a sleep or a timeout ends. */
  readonly durationMs: number;
  /** When the outside world completed the wait. */
  completedMs: number;
  isReceived: boolean;
  /** Whether the code has received a failure of this call, and has then made another call that took effect. */
  isHandled: boolean;
}

/** How long an undisturbed worker and cluster may take to record something. */
const RECORDING_MS = 300;

/** How long they may then take to pass a result to the handler. */
const DELIVERY_MS = 2500;

const isFailure = (value: string | undefined): boolean => value?.startsWith('threw') === true;

export class Oracle {
  readonly runs: Run[] = [];
  readonly activities = new Map<string, Activity>();
  /** Until when a result may have to wait for ordinary work, or for code that a deploy has changed. */
  excusedUntilMs = 0;
  /** Whether a redrive or an excused change has let a later run take another branch. */
  hasRetried = false;
  readonly #world: Surroundings;
  readonly #facts = new Map<string, string>();
  readonly #thrown: Run[] = [];

  constructor(world: Surroundings) {
    this.#world = world;
  }

  start(worker: object, signal: AbortSignal): Run {
    this.confirmErrors();
    const previous = this.runs.at(-1);
    if (previous !== undefined) previous.replacedMs = performance.now();
    const run = new Run(this.runs.length + 1, worker, signal);
    this.runs.push(run);
    return run;
  }

  /** Notes a durable call. A sleep, or a wait with a timeout, can give `undefined` after `durationMs`. */
  call(run: Run, call: Call, kind: Activity['kind'], durationMs = Infinity): void {
    const atMs = performance.now();
    const activity: Activity = this.activities.get(call.name) ?? {
      ...call,
      kind,
      calls: [],
      executions: [],
      results: new Map([['undefined', atMs + durationMs]]),
      durationMs,
      completedMs: Infinity,
      isReceived: false,
      isHandled: false,
    };
    this.activities.set(call.name, activity);
    activity.calls.push({ run, atMs, seen: run.seen.length, received: run.received.length });
    run.pending.add(activity);
  }

  /** Notes that a signal is on its way, although the cluster may refuse it for a while. Its wait must already have been called. */
  allow(name: string, result: string): void {
    const { results } = this.#find(name);
    if (!results.has(result)) results.set(result, performance.now());
  }

  /** Notes that a child has finished, or that a signal has been accepted. */
  complete(name: string, result: string): void {
    const activity = this.#find(name);
    activity.completedMs = Math.min(activity.completedMs, performance.now());
    this.allow(name, result);
  }

  receive(run: Run, name: string, value: string): void {
    const [activity, nowMs] = [this.#find(name), performance.now()];
    const earliestMs = activity.results.get(value) ?? Infinity;
    run.pending.delete(activity);
    run.received.push(activity);
    this.#noteReaction(run, activity);
    if (earliestMs > nowMs)
      this.#world.report('gets a wrong result', `Nothing has given ${name} the result "${value}".`);
    if (activity.isReceived) return;
    activity.isReceived = true;
    for (const other of this.#world.mayGiveUp() ? [] : run.pending) {
      const isRival = !other.isReceived && other.within === activity.within;
      if (isRival && this.#findRecordedMs(other) < earliestMs)
        this.#world.report('gets results out of order', `${name} overtook ${other.name}.`);
    }
    const recordedMs = this.#findRecordedMs(activity);
    const isLate = nowMs - recordedMs > DELIVERY_MS && this.excusedUntilMs < recordedMs;
    if (isLate && !this.#world.mayGiveUp() && this.#wasCalm(recordedMs, nowMs))
      this.#world.report('gets a result late', `${name} was ready at ${recordedMs} ms.`);
  }

  /** Notes that a run has had an effect, which makes facts of the first `count` things that it has seen. */
  commit(run: Run, count = run.seen.length): void {
    this.#verify(run, count);
    for (const [name, value] of run.seen.slice(run.committed, count)) this.#facts.set(name, value);
    run.committed = Math.max(run.committed, count);
  }

  startFunction(run: Run, name: string, attempt: number): Execution {
    const [activity, startedMs] = [this.#find(name), performance.now()];
    const { executions } = activity;
    if (run.signal.aborted)
      this.#world.report('starts a step after its end', `Run ${run.number} started ${name}.`);
    // A function that outlives its handler can still start nested steps, which do not depend on the handler's outcome.
    if (run.outcome === undefined || activity.within === undefined) this.commit(run);
    this.#noteReaction(run, activity);
    const earlier = executions.findLast((each) => each.attempt >= attempt);
    if (earlier !== undefined && !this.#mayRepeat(activity, earlier, attempt))
      this.#world.report('repeats work', `Attempt ${attempt} of ${name} ran again.`);
    const failedMs = executions
      .filter((each) => each.attempt === attempt - 1 && isFailure(each.outcome))
      .map(({ endedMs }) => endedMs);
    const backoffMs = this.#world.durationOf(backoffName(name, attempt - 1));
    if (attempt > 1 && startedMs < Math.min(...failedMs) + backoffMs)
      this.#world.report('repeats work', `Attempt ${attempt} of ${name} was not due.`);
    const times = { startedMs, endedMs: Infinity, seen: run.seen.length };
    const execution = { name, run, attempt, ...times, emissions: [], outcome: undefined };
    executions.push(execution);
    return execution;
  }

  /** Notes the outcome of a function. The handler may see a failure only if it `isFinal`. */
  endFunction(execution: Execution, outcome: string, isFinal: boolean): void {
    if (execution.outcome !== undefined) return;
    [execution.outcome, execution.endedMs] = [outcome, performance.now()];
    const { results } = this.#find(execution.name);
    if ((isFinal || !isFailure(outcome)) && !results.has(outcome))
      results.set(outcome, execution.endedMs);
  }

  end(run: Run, outcome: string): void {
    [run.outcome, run.endedMs] = [outcome, performance.now()];
    if (!isFailure(outcome) || run.replacedMs < Infinity) return;
    // The engine replaces the error of a run that may be on another branch, so that error has no effect yet.
    if (this.#world.mayGiveUp()) this.#thrown.push(run);
    else this.#fail(run);
  }

  /** Notes the errors that have failed their attempts, as the next run or a dead letter shows. */
  confirmErrors(): void {
    for (const run of this.#thrown.splice(0)) if (!run.wasRefused) this.#fail(run);
  }

  #fail(run: Run): void {
    this.#verify(run, run.seen.length);
  }

  /** Gives new attempts to the failed steps and children, unless the handler has done something about their failure. */
  redrive(): void {
    const reopened = [...this.#facts].filter(([name, value]) => {
      const { kind, isHandled } = this.activities.get(name) ?? {};
      // One redrive resumes all the children that the job died of, and the oracle does not know which those are.
      return isFailure(value) && (kind === 'child' || (kind !== undefined && isHandled !== true));
    });
    this.#forget(reopened.map(([name]) => name));
    for (const activity of this.activities.values()) {
      const { name, kind, executions, results } = activity;
      const hasSucceeded = [...results].some(([value, ms]) => !isFailure(value) && ms < Infinity);
      if (kind === 'wait' || this.#facts.has(name)) continue;
      // The count of attempts starts again.
      activity.executions = executions
        .filter(({ outcome }) => !isFailure(outcome))
        .map((each) => ({ ...each, attempt: 1 }));
      if (!hasSucceeded) [activity.isReceived, activity.completedMs] = [false, Infinity];
    }
  }

  /** Checks the end of a job that has completed, and returns the run whose result it has. */
  finish(result: unknown): Run | undefined {
    const runs = this.runs.filter(({ outcome }) => outcome === `returned ${String(result)}`);
    const run = runs.at(-1);
    if (run === undefined)
      this.#world.report('ends wrongly', `No run has returned "${String(result)}".`);
    else this.commit(run);
    return run;
  }

  #find(name: string): Activity {
    const activity = this.activities.get(name);
    if (activity === undefined) throw new Error(`No run has called ${name}.`);
    return activity;
  }

  /** Notes that a call has had an effect or a result, which makes the failures that preceded the call final. */
  #noteReaction(run: Run, activity: Activity): void {
    const { seen = 0 } = activity.calls.findLast((each) => each.run === run) ?? {};
    // The calls of a function do not react to what its earlier attempts have seen.
    const enclosing = this.activities.get(activity.within ?? '')?.executions ?? [];
    const from = enclosing.findLast((each) => each.run === run)?.seen ?? 0;
    for (const [other, value] of run.seen.slice(from, seen)) {
      const cause = isFailure(value) ? this.activities.get(other) : undefined;
      if (cause !== undefined && cause.within === activity.within) cause.isHandled = true;
    }
  }

  #verify(run: Run, count: number): void {
    for (const [name, value] of run.seen.slice(run.committed, count)) {
      const fact = this.#facts.get(name) ?? value;
      if (fact === value) continue;
      if (this.#world.excusesBranch()) return this.#forget([name]);
      const text = `Run ${run.number} acted on ${name} being "${value}", but another run acted on "${fact}".`;
      this.#world.report('takes another branch', text);
    }
  }

  /** Forgets facts, and all that followed the first of them, because a call that runs again ends at another time. */
  #forget(names: readonly string[]): void {
    const facts = [...this.#facts.keys()];
    const first = facts.indexOf(names[0] ?? '');
    for (const name of [...names, ...(first < 0 ? [] : facts.slice(first))])
      this.#facts.delete(name);
    for (const run of this.runs) run.committed = run.seen.length;
    this.hasRetried = true;
  }

  #mayRepeat({ name, kind }: Activity, earlier: Execution, attempt: number): boolean {
    const { run, startedMs, endedMs, outcome } = earlier;
    // A function without a policy is not told its attempt, so only a failure that a run has acted on is known to be final.
    if (kind === 'plain' && isFailure(outcome)) return !this.#facts.has(name);
    const isDelivered = this.runs.some(({ seen }) =>
      seen.some((each) => each[0] === name && !isFailure(each[1])),
    );
    if (earlier.attempt > attempt || isDelivered || this.#isRecordedSoon(run, endedMs))
      return false;
    const faults = this.#world.disturbances.filter(
      (each) => each.untilMs >= startedMs && (each.worker ?? run.worker) === run.worker,
    );
    if (faults.some(({ isFatal }) => isFatal)) return true;
    // A conflict among nested calls cuts off the enclosing function.
    if (isOuterStep(name) && run.wasRefused) return true;
    // A run that is ending waits for a function, unless the function itself has to wait or the cluster is unavailable.
    const hasThrown = isFailure(run.outcome);
    const isEnding = hasThrown || faults.some((each) => each.kind === 'stop');
    const isHindered = faults.some((each) => each.kind !== 'stop' && each.kind !== 'crowding');
    if (isEnding && (isOuterStep(name) || isHindered)) return true;
    return hasThrown && endedMs + RECORDING_MS >= run.endedMs + this.#world.drainMs;
  }

  /** Returns a time by which the cluster has certainly had the result of a call, or `Infinity`. */
  #findRecordedMs({ kind, calls, executions, durationMs, completedMs }: Activity): number {
    if (kind === 'plain' || kind === 'policy') {
      const last = executions.at(-1);
      // The next run can repeat a failed function.
      const isCertain = last?.outcome !== undefined && !isFailure(last.outcome);
      return isCertain && this.#isRecordedSoon(last.run, last.endedMs)
        ? last.endedMs + RECORDING_MS
        : Infinity;
    }
    const call = calls.find(({ run, atMs }) => this.#isRecordedSoon(run, atMs));
    if (call === undefined) return Infinity;
    const calledMs = call.atMs + RECORDING_MS;
    const ms = Math.min(calledMs + durationMs, Math.max(calledMs, completedMs));
    return this.#wasCalm(ms - RECORDING_MS, ms + RECORDING_MS) ? ms + RECORDING_MS : Infinity;
  }

  /** Returns whether nothing has kept a run from recording what happened at `atMs`. */
  #isRecordedSoon({ endedMs, replacedMs }: Run, atMs: number): boolean {
    const untilMs = atMs + RECORDING_MS;
    return untilMs < Math.min(endedMs, replacedMs) && this.#wasCalm(atMs, untilMs);
  }

  #wasCalm(fromMs: number, untilMs: number): boolean {
    const { disturbances } = this.#world;
    return (
      untilMs <= performance.now() &&
      disturbances.every((each) => each.untilMs < fromMs || each.fromMs > untilMs)
    );
  }
}
