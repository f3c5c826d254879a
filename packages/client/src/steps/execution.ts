/**
 * The step engine, which runs handlers that use `job.step`, `job.call`, `job.waitForSignal` or `job.sleep`. Start with
 * this file. docs/internals/architecture.md describes the other ones. The engine's comments use these terms:
 *
 * - A *run* is one invocation of the handler. A job has several runs if it is suspended, retried or redelivered.
 * - A *call* is one use of those methods in a run. A *step* is what the cluster records for it, under the call's name.
 * - A *step function* is the function that is passed to `job.step`. It can make *nested* calls.
 * - A *wait* is a call that only the cluster can finish: a child, a signal, a sleep or the backoff before a retry.
 * - The *journal* is the worker's copy of the job's steps. A run is *replaying* while it repeats the calls of earlier runs.
 * - A step's *order* is its position among the job's results, in the sequence in which the cluster recorded them.
 * - A *rank* is a position in the sequence in which the handler receives results. It follows the order unless a run departs from it.
 */
import { JOB_STEPS_MAX } from '@rrmq/contract';
import { RrmqError, invalidCall } from '../common/error.ts';
import { Reject } from '../handlers/handler-errors.ts';
import { isLeaseCode } from '../handlers/settle-errors.ts';
import type { Emitter } from '../output/output-writer.ts';
import { performance } from '../platform/timers.ts';
import { explainOutdated } from '../transport/feature-support.ts';
import type {
  DurableOptions,
  Ending,
  Exclusion,
  ExecutionHost,
  Interruption,
} from './execution-host.ts';
import { FailedRaces } from './failed-races.ts';
import type { Operation } from './operations.ts';
import { RaceLosers } from './race-losers.ts';
import type { Draining, Ended, Idle, RunState, Suspending, Suspension } from './run-state.ts';
import { SignalQueues } from './signal-queues.ts';
import { StallWatch } from './stall-watch.ts';
import { type Scope, type StepCall, childOf, findRace, isNested, refuse } from './step-call.ts';
import { type Disposal, StepCalls, type Survey } from './step-calls.ts';
import { StepFailures } from './step-failures.ts';
import { type RecordedStep, type StepJournal, stepKey } from './step-journal.ts';
import { BLOCKED_DELAY_MS, StepRecorder } from './step-recorder.ts';
import { DURABLE_STEPS } from './step-requests.ts';
import { TurnScheduler } from './turn-scheduler.ts';

/** The idle period on a topic with delivery limits, where an idle job's lease keeps other jobs waiting. */
const LIMITED_IDLE_MS = 50;

/** The limit for `StepJournal.idleMsMin`, which lengthens the idle period of a handler that is slow between its calls. */
const IDLE_MS_MAX = 600_000;

/** After a longer wait, a handler that ends on the abort of its signal is assumed to have been idle instead of slow. */
const ABORTED_WORK_MS_MAX = 60_000;

/**
 * The longest backoff after which a suspended run resumes its job to retry the step itself. The application may have
 * wrapped the step in a limiter, and a new run would wait forever for the permit that the suspended run holds.
 */
const RETURN_MS_MAX = 60_000;

/**
 * How long before the end of that backoff the run resumes its job. If the worker stalls for longer, the cluster delivers
 * the job to a new run.
 */
const RETURN_LEAD_MS = 1000;

/** Replaces `RETURN_LEAD_MS` on a topic with delivery limits, where the early lease keeps other jobs waiting. */
const LIMITED_RETURN_LEAD_MS = 200;

/** How long a run waits for a slot before it leaves its job to other workers. */
const SLOT_WAIT_MS = 5000;

/** How long a job is postponed if the cluster version is too low for one of its steps. */
const OUTDATED_DELAY_MS = 5000;

/** The pause before a request that the cluster has refused because its disk is full is sent again. */
const DISK_FULL_PAUSE_MS = 500;

/** How long after its last response a run with running step functions starts to poll. Each response includes any changes. */
const QUIET_MS = 100;

const KEEP_PENDING: Disposal = { errorOf: () => undefined };

/**
 * Drives one run of a handler. Events such as a call, a response or a timer only note what happened and schedule a turn.
 * `#turn` then makes all decisions. It passes at most one result to the handler, whose promise callbacks all run before
 * the next turn, so every run of a job sees its results in the same sequence.
 */
export class Execution {
  readonly races: FailedRaces;
  readonly #host: ExecutionHost;
  readonly #recorder: StepRecorder;
  readonly #failures: StepFailures;
  readonly #calls: StepCalls;
  readonly #turns = new TurnScheduler(
    () => this.#turn(),
    () => (this.#freshResult = undefined),
  );
  #state: RunState = { kind: 'active' };

  // The remaining fields apply in every state.
  /** Opened by the first turn. */
  #journal: StepJournal | undefined;
  /** Called when the journal is open, or when the run has ended without it. */
  readonly #readers: (() => void)[] = [];
  #signals: SignalQueues | undefined;
  /** The result that the latest turn passed to the handler. It is set only while the resulting promise callbacks run. */
  #freshResult: RecordedStep | undefined;
  /**
   * Whether the handler has made no call since it received a failure that an earlier run has caught. That run stored the
   * output of its `catch` block before it recorded the catch.
   */
  #repeatsCatch = false;
  /** The time at which the handler last made a call or received a result while the run had a lease. */
  #activityMs = 0;
  /** Sends the latest progress report, if `holdProgress` has postponed it. */
  #heldProgress: (() => void) | undefined;
  /** Whether a request other than a poll is in flight. */
  #isSending = false;
  /** The time at which the latest of those requests ended. */
  #respondedMs = 0;
  #isPolling = false;
  /** Since when the cluster has refused those requests because its disk is full. */
  #refusedSinceMs: number | undefined;
  #hasDroppedOutput = false;
  #wasEvicted = false;
  /** Fetched when a step function first waits for a child in the job's own topic. */
  #exclusion: Exclusion | undefined;

  constructor(host: ExecutionHost) {
    this.#host = host;
    this.#recorder = new StepRecorder(host);
    const losers = new RaceLosers(host, this.#recorder);
    this.races = new FailedRaces(this.#recorder, losers);
    this.#failures = new StepFailures(host.job, this.#recorder, this.races);
    this.#calls = new StepCalls({
      host,
      recorder: this.#recorder,
      failures: this.#failures,
      races: this.races,
      losers,
      emit: (value, scope = this.#calls.root) => {
        const emitter = this.#emitterOf(scope);
        if (emitter !== undefined) host.emit(value, emitter);
      },
      onChange: () => this.wake(),
      onReplay: () => (this.#heldProgress = undefined),
      interrupt: (interruption) => this.#interrupt(interruption),
    });
  }

  get options(): DurableOptions {
    return this.#host.options;
  }

  /** Whether the job is suspended, or is being suspended or resumed, so that the run cannot rely on its lease. */
  get isAway(): boolean {
    return this.#suspension !== undefined;
  }

  get isInStepFunction(): boolean {
    return this.#calls.scope !== this.#calls.root;
  }

  /** Whether a request is in flight, which may turn out to have stalled. */
  get isSending(): boolean {
    return this.#isSending;
  }

  /** Whether a suspension would repeat step functions, or is impossible because a call is missing. */
  get needsLease(): boolean {
    return this.#calls.hasRunning || this.#calls.root.order?.isOverdue === true;
  }

  /** Whether the calling code has yet to repeat a call of an earlier run. */
  get isBehind(): boolean {
    return this.#calls.findOrder().missing !== undefined;
  }

  get signals(): SignalQueues {
    return (this.#signals ??= new SignalQueues(this, this.#host.parts));
  }

  /** The source to which `job.emit` attributes a value, or `undefined` if the caller belongs to a failed attempt of a step. */
  get emitter(): Emitter | undefined {
    const emitter = this.#emitterOf(this.#calls.outputScope);
    if (emitter !== undefined || this.#hasDroppedOutput || !this.#calls.hasRunning) return emitter;
    this.#hasDroppedOutput = true;
    const text =
      'job.emit() dropped a value, because its caller has the async context of a failed attempt of a step. If a limiter or a shared connection has passed that context to another step, use the emit function in the argument of that step.';
    this.#host.report(invalidCall('aborted', text));
    return undefined;
  }

  /** The largest share of a limit that the job had used when the handler's latest result was recorded. */
  get usage(): number {
    return this.#calls.usage;
  }

  /** The job's current failure count. */
  get failures(): number {
    return this.#recorder.failures;
  }

  /** Whether the handler's latest result is a failure that makes the job a dead letter if it escapes. */
  get hasFatalFailure(): boolean {
    return this.#failures.isLatestFatal;
  }

  /** Returns the promise for a call. It stays pending if another run continues the job. */
  add(name: string, kind: Operation['kind'], create: () => Operation): Promise<unknown> {
    const state = this.#state;
    if (state.kind === 'ended') {
      const error = state.rejectionsLeft-- > 0 ? state.disposal.errorOf(kind) : undefined;
      return error === undefined ? new Promise(() => undefined) : refuse(error);
    }
    this.#host.output?.noteCall();
    this.#repeatsCatch = false;
    const promise = this.#calls.add(name, create, this.#freshResult);
    if (!this.isAway) this.#activityMs = performance.now();
    if (state.kind === 'idle') [state.sinceMs, state.isEvicted] = [this.#activityMs, false];
    this.wake();
    return promise;
  }

  /** Returns the record of a step function, without counting as a call. */
  async findStep(name: string): Promise<RecordedStep | undefined> {
    if (this.#journal === undefined && this.#state.kind !== 'ended') {
      this.wake();
      await new Promise<void>((resolve) => void this.#readers.push(resolve));
    }
    return this.#journal?.steps.get(stepKey({ name, kind: 'run' }));
  }

  /** Postpones a progress report while the run is replaying or away, and returns whether it did. Only the latest is kept. */
  holdProgress(report: () => void): boolean {
    const isHeld = this.isAway || (this.#isReplaying && !this.isInStepFunction);
    this.#heldProgress = isHeld ? report : undefined;
    if (isHeld) {
      this.#calls.noteSkippedWork();
      this.wake();
    }
    return isHeld;
  }

  /** Returns a promise if the job must be resumed before the handler can settle it. The promise never rejects. */
  reclaim(): Promise<void> | undefined {
    const suspension = this.#suspension;
    if (suspension === undefined) return undefined;
    this.wake();
    return new Promise((resolve) => void suspension.waiters.push(resolve));
  }

  /** Ends the run because the handler has returned or thrown, unless the run is already ending. */
  end(ending: Extract<Ending, { kind: 'returned' | 'threw' }>): void {
    if (this.#ending !== undefined) return;
    if (this.#mayRepeatOutput) this.#host.output?.endEarly();
    if (ending.kind === 'returned') return this.#decide(ending);
    const mismatch = this.#calls.differences.findMismatch(this.#calls.root, 'threw');
    if (mismatch !== undefined) return this.#decide({ kind: 'threw', error: mismatch });
    // A retry must not wait for a removed cleanup step, which `release` does not know.
    if (this.#journal !== undefined) this.#calls.differences.recordSequence(this.#journal);
    this.#failures.release(this.#calls.root, ending.error);
    return this.#decide({ kind: 'threw', error: this.#failures.toJobError(ending.error) });
  }

  /** Ends the run at once, because the consumer has settled the job. With `error`, the pending calls reject. */
  close(error?: unknown): void {
    if (this.#state.kind === 'ended') return;
    this.#host.onClosed();
    this.#dispose(this.#enterEnded(), { errorOf: () => error });
  }

  /** Makes room for other idle runs. The run skips the rest of its idle period, and does not resume its job for a retry. */
  evict(): void {
    const state = this.#state;
    this.#wasEvicted = true;
    if (state.kind === 'idle') state.isEvicted = true;
    else if ('suspension' in state) state.suspension.retryMs = undefined;
    this.wake();
  }

  /** Schedules a turn. */
  wake(): void {
    this.#turns.wake();
  }

  get #suspension(): Suspension | undefined {
    return 'suspension' in this.#state ? this.#state.suspension : undefined;
  }

  /** The run's outcome, once it is decided. */
  get #ending(): Ending | undefined {
    return 'ending' in this.#state ? this.#state.ending : this.#suspension?.ending;
  }

  /** Whether an earlier run got further than this one, and may have stored the output that the handler emits now. */
  get #mayRepeatOutput(): boolean {
    return this.#isReplaying || this.#calls.precedesInterrupted;
  }

  get #isReplaying(): boolean {
    if (this.#ending !== undefined) return false;
    return this.#journal === undefined ? this.#host.hasSteps : this.#calls.isReplaying;
  }

  get #returnLeadMs(): number {
    return this.#host.isLimited() ? LIMITED_RETURN_LEAD_MS : RETURN_LEAD_MS;
  }

  #emitterOf({ state, owner }: Scope): Emitter | undefined {
    if (state !== 'live') return undefined;
    if (owner !== undefined) {
      this.#calls.noteOutput(owner);
      return { step: owner.name };
    }
    return { isReplaying: this.#mayRepeatOutput || this.#repeatsCatch };
  }

  /** Changes the state. Output and settlements need a lease, so they wait for as long as the run is away. */
  #enter<State extends RunState>(state: State): State {
    const left = this.#suspension;
    this.#state = state;
    if (this.isAway) this.#host.output?.pause();
    else {
      if (state.kind !== 'ended') this.#host.output?.resume();
      for (const resolve of left?.waiters ?? []) resolve();
    }
    return state;
  }

  #enterIdle(): Idle {
    return this.#enter({ kind: 'idle', sinceMs: performance.now(), isEvicted: false });
  }

  #enterDraining(ending: Ending): void {
    this.#enter({ kind: 'draining', ending, sinceMs: performance.now() });
  }

  #enterEnded(): Ended {
    const ending = this.#ending;
    return this.#enter({
      kind: 'ended',
      ending,
      disposal: KEEP_PENDING,
      rejectionsLeft: JOB_STEPS_MAX,
    });
  }

  /** Continues with a lease, because the job was resumed or was not suspended after all. */
  #leaveSuspension({ ending }: Suspension): void {
    if (ending === undefined) this.#enterIdle();
    else this.#enterDraining(ending);
  }

  #turn(): void {
    const state = this.#state;
    switch (state.kind) {
      case 'active':
      case 'idle':
      case 'queued':
        return this.#advance();
      case 'suspending':
        // After an outage, only a repeated request shows whether the job is suspended.
        return this.#suspend(state);
      case 'suspended':
        return this.#needsLease(state.suspension) ? this.#resume(state.suspension) : undefined;
      case 'draining':
        return this.#drain(state);
      case 'resuming':
      case 'ended':
        return undefined;
      default:
        return state satisfies never;
    }
  }

  /** Takes a turn while the run has a lease and its outcome is open. */
  #advance(): void {
    const [journal, calls] = [this.#journal, this.#calls];
    if (journal === undefined) return this.#openJournal();
    if (!calls.isEmpty && this.#host.checkLease() === 'lost')
      return this.#interrupt({ kind: 'lost' });
    // The abort may have cut the handler's work short, even if the lease has survived.
    if (!calls.isEmpty && this.#host.wasInterrupted()) return this.#handBack(0);
    calls.match(journal, false);
    if (this.#ending !== undefined) return undefined;
    this.#failures.markSurvived();
    if (this.#heldProgress !== undefined && !this.#isReplaying) this.#heldProgress();
    const survey = calls.survey(journal, false);
    const hasWork = this.#serve(journal, survey);
    this.#send(journal);
    if (hasWork) return undefined;
    if (survey.waiting.length > 0) this.#poll(journal, survey);
    if (survey.running.length === 0 || this.#blocksChild(survey))
      return this.#rest(journal, survey);
    // A stopping consumer waits for running step functions, unless they are all blocked by nested calls.
    const isStuck = this.#host.isStopping() && calls.listFinishing(survey).length === 0;
    return isStuck ? this.#handBack(0) : undefined;
  }

  /** Returns whether all running step functions only wait, and so keep the slot from a child in the job's own topic. */
  #blocksChild(survey: Survey): boolean {
    const isOwn = (call: StepCall): boolean => childOf(call)?.topic === this.#host.parts.topic;
    const hasOwnChild = survey.waiting.some(isOwn) || survey.unsent.some(isOwn);
    return hasOwnChild && this.#calls.listFinishing(survey).length === 0;
  }

  /** Returns whether the lease certainly keeps a child from starting. Only that justifies repeating the step functions. */
  #excludesChild({ waiting }: Survey): boolean {
    const { job, parts } = this.#host;
    if (this.#exclusion === undefined)
      this.#request(async () => (this.#exclusion = await this.#host.findExclusion()));
    if (this.#exclusion !== 'key') return this.#exclusion === 'topic';
    return waiting
      .map(childOf)
      .some((child) => child?.topic === parts.topic && child.key === job.key);
  }

  /** Starts step functions, or passes one result to the handler. Returns whether there is such work, even if it must wait. */
  #serve(journal: StepJournal, survey: Survey): boolean {
    const { startable, waiting, stalled, next, isBusy } = survey;
    if (startable.length > 0) {
      if (!this.#mayStart(startable)) return true;
      for (const call of startable) this.#calls.start(call);
      if (next !== undefined || waiting.length + stalled.length > 0) this.wake();
      return true;
    }
    if (isBusy) return true;
    if (next === undefined && stalled.length === 0) return false;
    if ((next === undefined && this.#awaitsMissing(survey)) || !this.#takeSlot()) return true;
    const ready = next ?? this.#calls.endStall(journal, stalled);
    if (ready !== undefined) {
      this.#calls.deliver(journal, ready);
      [this.#freshResult, this.#activityMs] = [journal.steps.get(ready.key), performance.now()];
      this.#repeatsCatch = this.#freshResult?.phase === 'caught' && findRace(ready) === undefined;
    }
    this.wake();
    return true;
  }

  /**
   * Returns whether the run must keep waiting for the calls that the handler has yet to repeat. It needs no slot for that.
   * It cannot be suspended either, so it takes a slot again if the consumer has too many idle runs.
   */
  #awaitsMissing({ stalled, running }: Survey): boolean {
    const [host, { kind }] = [this.#host, this.#state];
    // A full disk or an outage can delay the result of an added step, which the missing call may follow.
    const untilMs = this.#recorder.hasWork
      ? Infinity
      : this.#calls.differences.findDeadline(stalled);
    if (this.#isDue(untilMs)) return false;
    if (host.isStopping()) this.#handBack(0);
    else if (this.#wasEvicted && kind === 'draining') host.takeSlot();
    else if (this.#wasEvicted) this.#takeSlot();
    else if (running.length === 0 && kind !== 'idle') {
      if (kind !== 'draining') this.#enterIdle();
      host.leaveSlot();
    }
    return true;
  }

  /**
   * Returns whether step functions may start, which requires that their results can be recorded. If not, this confirms the
   * lease, queues for a slot or ends the run. A stopping consumer starts only the nested calls of running step functions.
   */
  #mayStart(calls: readonly StepCall[]): boolean {
    const host = this.#host;
    const lease = host.checkLease();
    const mustYield = this.#ending === undefined && !calls.every(isNested);
    // The signal also aborts during an outage that the lease survives, and a function could then do nothing but fail.
    const isGone = lease === 'lost' || lease === 'settled' || host.wasInterrupted();
    if (isGone || (host.isStopping() && (mustYield || lease !== 'held'))) {
      for (const call of calls)
        if (isGone || lease !== 'held' || !isNested(call)) call.state = 'stopped';
      this.#interrupt(lease === 'lost' ? { kind: 'lost' } : { kind: 'handed-back', delayMs: 0 });
    } else if (lease === 'unconfirmed') this.#request(() => host.confirmLease());
    else if (this.#refusedSinceMs === undefined || !this.#recorder.hasWork)
      return !this.#recorder.hasBarrier && this.#takeSlot();
    return false;
  }

  /** Returns whether the run may work. An idle run must get a slot first, but a draining run needs none. */
  #takeSlot(): boolean {
    let state = this.#state;
    if (state.kind !== 'idle' && state.kind !== 'queued') return true;
    if (this.#host.takeSlot()) {
      this.#enter({ kind: 'active' });
      return true;
    }
    if (state.kind === 'idle') state = this.#enter({ kind: 'queued', sinceMs: performance.now() });
    if (this.#host.isStopping() || this.#isDue(state.sinceMs + SLOT_WAIT_MS)) this.#handBack(0);
    return false;
  }

  /** Gives up the slot of a run that only waits, and suspends its job at the end of the idle period. */
  #rest(journal: StepJournal, survey: Survey): void {
    if (this.#isSending) return;
    const { waiting } = survey;
    const unsent = this.#recorder.unsentTopics;
    if (waiting.length + unsent.size === 0) {
      // The handler is working outside a step, which needs a slot like any other handler.
      this.#takeSlot();
      return;
    }
    // The handler may also be working outside a step. A released job repeats that work at once, but a suspended one would not.
    if (this.#host.isStopping()) return this.#handBack(0);
    let idle = this.#state;
    if (idle.kind !== 'idle') {
      idle = this.#enterIdle();
      this.#host.leaveSlot();
    }
    const idleMs = Math.max(this.#idleMsFor(survey), journal.idleMsMin);
    if (!idle.isEvicted && !this.#isDue(idle.sinceMs + idleMs)) return;
    const retryMs = idle.isEvicted ? undefined : this.#findRetry(waiting);
    // The run would have to resume the job right away, so it keeps its lease.
    if (retryMs !== undefined && retryMs - performance.now() <= this.#returnLeadMs)
      return this.#wakeAt(retryMs + this.#returnLeadMs);
    // If a full or paused topic has refused children, only another child in that topic can wake a suspended job to send them.
    for (const call of waiting) unsent.delete(childOf(call)?.topic ?? '');
    if (unsent.size > 0) return this.#handBack(BLOCKED_DELAY_MS);
    this.#calls.differences.recordSequence(journal);
    const reported = this.#host.flushProgress();
    if (reported !== undefined) this.#request(() => reported);
    else if (this.#recorder.hasWork) this.#send(journal);
    else {
      const suspension = { journal, retryMs, ending: undefined, waiters: [] };
      this.#suspend({ kind: 'suspending', suspension, lastOrder: journal.lastOrder });
    }
  }

  /** Returns the end of the next short backoff. One that has just ended counts too, because the journal learns of it late. */
  #findRetry(waiting: readonly StepCall[]): number | undefined {
    const now = performance.now();
    const times = waiting
      .flatMap(({ retryMs }) => retryMs ?? [])
      .filter((ms) => ms - now > -this.#returnLeadMs && ms - now <= RETURN_MS_MAX);
    const plansRetry = this.#host.options.returnsForRetries && times.length > 0;
    return plansRetry ? Math.min(...times) : undefined;
  }

  /** Returns whether a suspended run must resume its job now. If it must do so later, this schedules a turn. */
  #needsLease({ waiters, ending, retryMs }: Suspension): boolean {
    const hasContinued = this.#calls.hasUnmatched || this.#recorder.hasFunctionUpdate;
    if (hasContinued || waiters.length > 0 || ending !== undefined) return true;
    this.#turns.clearAlarm();
    if (retryMs === undefined || this.#host.isStopping() || this.#host.wasInterrupted())
      return false;
    return this.#isDue(retryMs - this.#returnLeadMs);
  }

  /** Returns the idle period. It is 0 if a child cannot start until this job has given up its lease. */
  #idleMsFor(survey: Survey): number {
    const { running, waiting } = survey;
    if (running.length > 0) return this.#excludesChild(survey) ? 0 : Infinity;
    const { job, parts, options } = this.#host;
    const isLimited = this.#host.isLimited();
    const needsLease = (call: StepCall): boolean => {
      const child = childOf(call);
      const sharesKey = job.key !== undefined && child?.key === job.key;
      return child?.topic === parts.topic && (isLimited || sharesKey);
    };
    if (waiting.some(needsLease)) return 0;
    return isLimited ? Math.min(options.idleMs, LIMITED_IDLE_MS) : options.idleMs;
  }

  #suspend(state: Suspending): void {
    const { suspension, lastOrder } = this.#enter(state);
    const { journal } = suspension;
    this.#request(async () => {
      const isSuspended = await this.#recorder.flush(journal, lastOrder);
      if (this.#state !== state) return;
      if (!isSuspended) return this.#leaveSuspension(suspension);
      this.#enter({ kind: 'suspended', suspension });
      this.#host.journals.keep(journal);
      this.#host.onSuspended(journal, suspension.retryMs !== undefined);
    });
  }

  /** Asks for a new lease on the suspended job. The cluster refuses if the job has been delivered again. */
  #resume(suspension: Suspension): void {
    if (this.#isSending) return;
    const [host, { journal, ending }] = [this.#host, suspension];
    const hasContinued = this.#calls.hasUnmatched || ending !== undefined;
    const quietMs = performance.now() - this.#activityMs;
    const wasIdle = !hasContinued || (host.wasInterrupted() && quietMs > ABORTED_WORK_MS_MAX);
    const neededMs = wasIdle ? 0 : quietMs;
    const state = this.#enter({ kind: 'resuming', suspension });
    this.#request(async () => {
      const isResumed = await host.resume((leaseMs) => journal.resume(host.job, leaseMs));
      if (this.#state !== state) return;
      if (isResumed) return this.#leaveSuspension(suspension);
      // The next run repeats the handler's slow work, and must not be suspended in the middle of it again.
      journal.idleMsMin = Math.min(Math.max(2 * neededMs, journal.idleMsMin), IDLE_MS_MAX);
      return this.#finish({ kind: 'handed-back', delayMs: 0 });
    });
  }

  /** Records the remaining work and then ends the run. If the handler has returned, running step functions are not awaited. */
  #drain({ ending, sinceMs }: Draining): void {
    const [journal, calls] = [this.#journal, this.#calls];
    const hasReturned = ending.kind === 'returned';
    if (journal === undefined)
      return hasReturned && !calls.isEmpty ? this.#openJournal() : this.#finish(ending);
    const isBehind = hasReturned && !calls.differences.mayComplete(journal, calls.root);
    calls.match(journal, !hasReturned);
    if (this.#ending !== ending) return undefined;
    const survey = calls.survey(journal, !hasReturned);
    const offered = hasReturned ? { ...survey, next: undefined, stalled: [] } : survey;
    // `drainMs` does not apply to a run that hands its job back, because a stopping consumer has its own timeout.
    const isTimed = ending.kind === 'threw' || ending.kind === 'lost';
    const isOver = isTimed && this.#isDue(sinceMs + this.#host.options.drainMs);
    const hasWork = ending.kind !== 'lost' && !isOver && this.#serve(journal, offered);
    if (ending.kind === 'handed-back') calls.differences.recordSequence(journal);
    this.#send(journal);
    if (this.#isSending) return undefined;
    if (isBehind)
      return this.#awaitsMissing(offered) ? undefined : void calls.endStall(journal, []);
    if (hasReturned && hasWork) return survey.isBusy ? undefined : this.wake();
    if (hasReturned && this.#recorder.unsentTopics.size > 0) {
      // Another run would repeat the step functions that are still running.
      if (!calls.hasRunning || this.#host.isStopping()) return this.#handBack(BLOCKED_DELAY_MS);
      if (!this.#blocksChild(survey)) return undefined;
      this.#host.leaveSlot();
      return this.#excludesChild(survey) ? this.#handBack(BLOCKED_DELAY_MS) : undefined;
    }
    const isWorking = !hasReturned && (hasWork || calls.listFinishing(survey).length > 0);
    return isWorking && !isOver ? undefined : this.#finish(ending);
  }

  /** Ends the run and releases the job without counting a failure, so that another run continues it. */
  #handBack(delayMs: number): void {
    if (this.#ending === undefined || this.#ending.kind === 'returned')
      this.#interrupt({ kind: 'handed-back', delayMs });
  }

  /**
   * Ends the run without involving the handler. This replaces the outcome of a handler that has returned. Any other
   * outcome stays, except that a lost lease replaces `handed-back`.
   */
  #interrupt(interruption: Interruption): void {
    if (this.#state.kind === 'ended') return undefined;
    const overrides = this.#ending === undefined || this.#ending.kind === 'returned';
    if (!overrides && !(interruption.kind === 'lost' && this.#ending?.kind === 'handed-back'))
      return this.wake();
    if (interruption.kind !== 'outdated') return this.#decide(interruption);
    this.#host.report(interruption.error);
    return this.#handBack(OUTDATED_DELAY_MS);
  }

  /** Sets the run's outcome. A run that is away starts draining only when it has a lease again. */
  #decide(ending: Ending): void {
    const state = this.#state;
    this.#calls.seal();
    if ('suspension' in state) state.suspension.ending = ending;
    else if (state.kind === 'ended') state.ending = ending;
    else this.#enterDraining(ending);
    this.wake();
  }

  /** Ends the run, and lets the consumer settle the job. */
  #finish(ending: Ending): void {
    const host = this.#host;
    if (ending.kind === 'returned') {
      this.#heldProgress?.();
      host.journals.forget(host.job.id);
    } else if (this.#journal !== undefined) host.journals.keep(this.#journal);
    const ended = this.#enterEnded();
    // This can abort `job.signal`, whose reason the pending calls then reject with.
    host.onEnd(ending);
    this.#dispose(ended, chooseDisposal(ending, host));
  }

  /** Settles the pending calls of an ended run, and applies the same rule to its later calls. */
  #dispose(ended: Ended, disposal: Disposal): void {
    ended.disposal = disposal;
    this.#turns.clearAlarm();
    this.#calls.end(disposal);
    for (const resolve of this.#readers.splice(0)) resolve();
  }

  #openJournal(): void {
    const { journals, job, hasSteps } = this.#host;
    this.#calls.postpone();
    this.#request(async () => {
      this.#journal = await journals.open(job, hasSteps);
      this.#calls.begin(this.#journal);
      for (const resolve of this.#readers.splice(0)) resolve();
    });
  }

  /** Sends the queued updates, or schedules a turn for the children that a topic has refused. */
  #send(journal: StepJournal): void {
    const recorder = this.#recorder;
    if (recorder.hasWork) this.#request(() => recorder.flush(journal));
    else this.#wakeAt(recorder.retryMs);
  }

  /** Asks the cluster whether a wait has ended. */
  #poll(journal: StepJournal, { running }: Survey): void {
    if (this.#isPolling || this.#isSending) return;
    if (running.length > 0 && !this.#isDue(this.#respondedMs + QUIET_MS)) return;
    this.#isPolling = true;
    void journal
      .poll()
      .catch((error: unknown) => (this.isAway ? undefined : this.#onRequestError(error)))
      .finally(() => {
        this.#isPolling = false;
        this.wake();
      });
  }

  /** Sends a request, unless another is in flight. The turn after its response decides what to send next. */
  #request(request: () => Promise<unknown>): void {
    if (this.#isSending) return;
    this.#isSending = true;
    const watch = new StallWatch();
    void request()
      .then(
        () => (this.#refusedSinceMs = undefined),
        (error: unknown) => this.#onRequestError(error),
      )
      .finally(() => {
        this.#isSending = false;
        this.#respondedMs = performance.now();
        this.#host.onResponse(watch.stop());
        this.wake();
      });
  }

  /** Handles a failed request without involving the handler, whose `catch` block would take a branch that is not recorded. */
  async #onRequestError(cause: unknown): Promise<void> {
    const host = this.#host;
    const error = await explainOutdated(host.parts.api, DURABLE_STEPS, cause);
    const { code = '', retryable = false } = error instanceof RrmqError ? error : {};
    if (code === 'disk-full' && (await this.#outlastFullDisk(error))) return undefined;
    const isOutage = (retryable && code !== 'member-outdated') || code === 'disk-full';
    // The request has already been retried until the client's timeout. The next turn still repeats it, so that no result is lost.
    const repeats = isOutage && !host.isStopping() && (this.isAway || host.checkLease() !== 'lost');
    const state = this.#state;
    if (state.kind === 'ended') return undefined;
    if (state.kind === 'resuming') {
      if (repeats) return void this.#enter({ ...state, kind: 'suspended' });
      // The job stays suspended until one of its waits ends.
      if (isOutage) host.report(error);
      return this.#finish({ kind: 'handed-back', delayMs: 0 });
    }
    if (repeats) return undefined;
    if (state.kind === 'suspending') this.#leaveSuspension(state.suspension);
    const isGone = isLeaseCode(code) || code === 'unknown-message';
    // A request is atomic, so the results that were refused together with a child are sent again without it.
    this.#recorder.discard(!isOutage && !isGone);
    if (error instanceof RrmqError && isLeaseCode(code)) host.onLeaseLost(error);
    else if (isGone) await host.confirmLease();
    if (isGone || isOutage)
      return host.checkLease() === 'lost' ? this.#interrupt({ kind: 'lost' }) : this.#handBack(0);
    if (error instanceof RrmqError && code === 'member-outdated')
      return this.#interrupt({ kind: 'outdated', error });
    // A retry would run into the same limit, and repeat the functions whose results did not fit.
    const isFinal =
      error instanceof RrmqError && (code === 'too-many-steps' || code === 'results-too-large');
    return this.#interrupt({ kind: 'threw', error: isFinal ? new Reject(error.reason) : error });
  }

  /** Pauses before the next turn repeats a refused request. Returns `false` if a stopping consumer has waited long enough. */
  async #outlastFullDisk(error: unknown): Promise<boolean> {
    const host = this.#host;
    if (this.#state.kind === 'suspending') this.#leaveSuspension(this.#state.suspension);
    else if (this.#refusedSinceMs === undefined) host.report(error);
    this.#refusedSinceMs ??= performance.now();
    const isLate = performance.now() - this.#refusedSinceMs >= host.options.drainMs;
    if (host.isStopping() && isLate) return false;
    await host.pause(DISK_FULL_PAUSE_MS);
    if (this.#state.kind === 'resuming') this.#enter({ ...this.#state, kind: 'suspended' });
    return true;
  }

  /** Returns whether the time `atMs` has come. If not, this schedules a turn for that time. */
  #isDue(atMs: number): boolean {
    const isDue = performance.now() >= atMs;
    if (!isDue) this.#wakeAt(atMs);
    return isDue;
  }

  #wakeAt(atMs: number): void {
    if (this.#state.kind !== 'ended') this.#turns.wakeAt(atMs);
  }
}

/** Decides what happens to the pending and later calls of a run that has ended. */
function chooseDisposal({ kind }: Ending, { job }: ExecutionHost): Disposal {
  if (kind === 'handed-back') return KEEP_PENDING;
  if (kind !== 'returned')
    return { errorOf: (): unknown => job.signal.reason, keepsOutcomes: kind === 'threw' };
  // A wait that lost a race stays pending, like any promise. A step that has not started rejects, to free its limiter.
  const text = 'The handler has returned, so it cannot run further steps.';
  return {
    errorOf: (callKind) => (callKind === 'run' ? invalidCall('aborted', text) : undefined),
    keepsOutcomes: true,
    awaitsFunctions: true,
  };
}
