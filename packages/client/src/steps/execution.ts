import { JOB_STEPS_MAX } from '@rrmq/contract';
import { RrmqError, invalidCall } from '../common/error.ts';
import { Reject } from '../handlers/handler-errors.ts';
import { isLeaseCode } from '../handlers/settle-errors.ts';
import type { Emitter } from '../output/output-writer.ts';
import {
  type Timer,
  clearTimeout,
  performance,
  setImmediate,
  setTimeout,
} from '../platform/timers.ts';
import { explainOutdated } from '../transport/feature-support.ts';
import type { DurableOptions, Ending, ExecutionHost, Interruption } from './execution-host.ts';
import type { Operation } from './operations.ts';
import { SignalQueues } from './signal-queues.ts';
import { type StepCall, childOf, isNested, refuse } from './step-call.ts';
import { type Release, StepCalls, type Survey } from './step-calls.ts';
import { StepFailures } from './step-failures.ts';
import type { StepJournal } from './step-journal.ts';
import { BLOCKED_DELAY_MS, StepRecorder } from './step-recorder.ts';
import { DURABLE_STEPS } from './step-requests.ts';

/** The idle period on a topic with delivery limits, where an idle job's lease keeps other jobs waiting. */
const LIMITED_IDLE_MS = 50;

/** The longest idle period that a job gets because its handler has needed that long. */
const IDLE_MS_MAX = 600_000;

/**
 * A run takes its job back shortly before a backoff of at most this length ends. A new run would wait forever for a
 * limiter that the suspended run holds around the step.
 */
const RETURN_MS_MAX = 60_000;

/**
 * How long before the end of a backoff a run takes its job back, so that no other run receives the job. This is the
 * longest stall that the run survives.
 */
const RETURN_LEAD_MS = 1000;

/** The same time on a topic with delivery limits, where the early lease keeps other jobs waiting. */
const LIMITED_RETURN_LEAD_MS = 200;

/** How long a run waits for a slot before it leaves its job to other workers. */
const SLOT_WAIT_MS = 5000;

/** How long a job is postponed if the cluster version is too low for one of its steps. */
const OUTDATED_DELAY_MS = 5000;

/** While functions are running, their own requests report changes. A poll starts after this long without one. */
const QUIET_MS = 100;

const KEEP_PENDING: Release = { errorOf: () => undefined };

/**
 * The states of a run.
 *
 * ```
 * active ⇄ idle → suspending → suspended → resuming → idle
 *    ↑      ↓
 *    queued          (any state) → draining → ended
 * ```
 *
 * - `active`: The run has a lease and a concurrency slot.
 * - `idle`: A wait is open and no function is running, so the run has given up its slot.
 * - `queued`: The run has work again, and waits for a slot.
 * - `suspended`: The run has no lease. The SDK cannot know what a handler awaits, so the handler may still continue.
 * - `draining`: The outcome is decided. Running functions finish and are recorded.
 */
type RunState =
  | 'active'
  | 'idle'
  | 'queued'
  | 'suspending'
  | 'suspended'
  | 'resuming'
  | 'draining'
  | 'ended';

/**
 * Drives one run of a handler that has durable steps. All decisions are made in `#turn`, which runs after the handler's
 * microtasks and passes it at most one result, so that every run sees the same sequence.
 */
export class Execution {
  readonly #host: ExecutionHost;
  readonly #recorder: StepRecorder;
  readonly #failures: StepFailures;
  readonly #calls: StepCalls;
  #journal: StepJournal | undefined;
  #signals: SignalQueues | undefined;
  #state: RunState = 'active';
  /** The time at which the current state began. In `idle`, a new call restarts it. */
  #sinceMs = 0;
  #ending: Ending | undefined;
  #release = KEEP_PENDING;
  /** Number of calls that may still be rejected. The limit stops a loop that catches every error. */
  #refusalsLeft = JOB_STEPS_MAX;
  #isSending = false;
  #isPolling = false;
  #isScheduled = false;
  /** Whether the code is reacting to a result. */
  #isPrompt = false;
  /** Whether an earlier run has caught the latest result. That run stored the output of its reaction before it said so. */
  #wasCaught = false;
  #respondedMs = 0;
  /** The time at which the code last made a call or received a result, before any suspension. */
  #activityMs = 0;
  /** The end of the backoff for which a suspended run will take its job back. */
  #returnMs = Infinity;
  /**
   * The latest result that the run knew when it decided to suspend its job. A poll can bring a later one before the
   * request is sent, and the cluster must then refuse the suspension, because the handler has not received that result.
   */
  #suspendAt = 0;
  #timer: Timer | undefined;
  #timerMs = Infinity;
  /** Reports the latest progress, if it could not be reported yet. */
  #heldProgress: (() => void) | undefined;
  /** The callers that need the lease of a suspended job. */
  readonly #reclaiming: (() => void)[] = [];

  constructor(host: ExecutionHost) {
    this.#host = host;
    this.#recorder = new StepRecorder(host);
    this.#failures = new StepFailures(host.job, this.#recorder);
    this.#calls = new StepCalls({
      host,
      recorder: this.#recorder,
      failures: this.#failures,
      onChange: () => this.wake(),
      onReplay: () => (this.#heldProgress = undefined),
      interrupt: (interruption) => this.#interrupt(interruption),
    });
  }

  get options(): DurableOptions {
    return this.#host.options;
  }

  /** Whether the lease has ended, or may be ending, because of a suspension. */
  get isAway(): boolean {
    return (
      this.#state === 'suspending' || this.#state === 'suspended' || this.#state === 'resuming'
    );
  }

  get isInStepFunction(): boolean {
    return this.#calls.scope !== this.#calls.root;
  }

  get signals(): SignalQueues {
    return (this.#signals ??= new SignalQueues(this, this.#host.parts));
  }

  /** The source of a value that the calling code emits, or `undefined` if that code belongs to an abandoned attempt. */
  get emitter(): Emitter | undefined {
    const { state, owner } = this.#calls.outputScope;
    if (state !== 'live') return undefined;
    if (owner !== undefined) return { step: owner.name };
    const repeatsReaction = this.#isPrompt && this.#wasCaught;
    return { isReplaying: this.#isReplaying || this.#calls.precedesInterrupted || repeatsReaction };
  }

  /** The job's current failure count. */
  get failures(): number {
    return this.#recorder.failures;
  }

  /** Whether the handler's latest result is a failure that makes the job a dead letter if it escapes. */
  get hasFatalFailure(): boolean {
    return this.#failures.isLatestFatal;
  }

  /** Returns the promise for a durable call. It stays pending if another run continues the job. */
  add(name: string, operation: Operation): Promise<unknown> {
    if (this.#state === 'ended') {
      const error = this.#refusalsLeft-- > 0 ? this.#release.errorOf(operation.kind) : undefined;
      return error === undefined ? new Promise(() => undefined) : refuse(error);
    }
    this.#host.output?.noteCall();
    const promise = this.#calls.add(name, operation, this.#isPrompt);
    if (!this.isAway) this.#activityMs = performance.now();
    if (this.#state === 'idle') this.#sinceMs = this.#activityMs;
    this.wake();
    return promise;
  }

  /** Keeps a progress report for later if an earlier run has made it, or if the job is suspended. Returns whether it did. */
  holdProgress(report: () => void): boolean {
    const isHeld = this.isAway || (this.#isReplaying && !this.isInStepFunction);
    this.#heldProgress = isHeld ? report : undefined;
    if (isHeld) this.wake();
    return isHeld;
  }

  /** Returns a promise if the job must be taken back before the handler can settle it. The promise never rejects. */
  reclaim(): Promise<void> | undefined {
    if (!this.isAway) return undefined;
    this.wake();
    return new Promise((resolve) => void this.#reclaiming.push(resolve));
  }

  /** Ends the run because the handler has returned or thrown, unless the run is already ending. */
  end(ending: Extract<Ending, { kind: 'returned' | 'threw' }>): void {
    if (this.#ending !== undefined) return;
    if (this.#isReplaying || this.#calls.precedesInterrupted) this.#host.output?.endEarly();
    if (ending.kind === 'returned') return this.#decide(ending);
    this.#failures.release(this.#calls.root, ending.error);
    return this.#decide({ kind: 'threw', error: this.#failures.toJobError(ending.error) });
  }

  /** Stops all activity, because the consumer has settled the job. With `error`, the pending calls reject. */
  close(error?: unknown): void {
    if (this.#state === 'ended') return;
    this.#host.onClosed();
    this.#conclude({ errorOf: () => error });
  }

  /** Ends the idle period early. */
  suspendSoon(): void {
    if (this.#state === 'idle') this.#sinceMs = -Infinity;
    this.#returnMs = Infinity;
    this.wake();
  }

  /** Schedules a turn. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#turn();
    });
    // Only the microtasks of the turn run between these two callbacks.
    setImmediate(() => (this.#isPrompt = false));
  }

  get #isReplaying(): boolean {
    if (this.#ending !== undefined) return false;
    return this.#journal === undefined ? this.#host.hasSteps : this.#calls.isReplaying;
  }

  get #returnLeadMs(): number {
    return this.#host.isLimited() ? LIMITED_RETURN_LEAD_MS : RETURN_LEAD_MS;
  }

  #enter(state: RunState): void {
    [this.#state, this.#sinceMs] = [state, performance.now()];
    if (this.isAway) this.#host.output?.pause();
    else if (state !== 'ended') this.#host.output?.resume();
    if (!this.isAway) for (const resolve of this.#reclaiming.splice(0)) resolve();
  }

  #turn(): void {
    switch (this.#state) {
      case 'active':
      case 'idle':
      case 'queued':
        return this.#ending === undefined ? this.#advance() : this.#decide(this.#ending);
      case 'suspended':
        return this.#needsJob() ? this.#resume() : undefined;
      case 'draining':
        return this.#ending && this.#drain(this.#ending);
      case 'suspending':
        // After an outage, only a repeated request shows whether the job is suspended.
        return this.#journal && this.#suspend(this.#journal);
      case 'resuming':
      case 'ended':
        return undefined;
      default:
        return this.#state satisfies never;
    }
  }

  #advance(): void {
    const [journal, calls] = [this.#journal, this.#calls];
    if (journal === undefined) return this.#openJournal();
    if (!calls.isEmpty && this.#host.checkLease() === 'lost')
      return this.#interrupt({ kind: 'lost' });
    calls.match(journal, false);
    if (this.#ending !== undefined) return undefined;
    this.#failures.markSurvived();
    if (this.#heldProgress !== undefined && !this.#isReplaying) this.#heldProgress();
    const survey = calls.survey(journal, false);
    const hasWork = this.#serve(journal, survey);
    this.#send(journal);
    if (hasWork) return undefined;
    if (survey.waiting.length > 0) this.#poll(journal, survey);
    if (survey.running.length === 0) return this.#rest(journal, survey);
    const isStuck = this.#host.isStopping() && calls.listFinishing(survey).length === 0;
    return isStuck ? this.#handBack(0) : undefined;
  }

  /** Starts functions or passes on one result. Returns whether there is any such work, even if it has to wait. */
  #serve(journal: StepJournal, { startable, waiting, held, next, isBusy }: Survey): boolean {
    if (startable.length > 0) {
      if (!this.#mayStart(startable)) return true;
      for (const call of startable) this.#calls.start(call);
      if (next !== undefined || waiting.length + held.length > 0) this.wake();
      return true;
    }
    if (isBusy) return true;
    if (next === undefined && held.length === 0) return false;
    if (!this.#takeSlot()) return true;
    const released = next ?? this.#calls.releaseHeld(journal, held);
    if (typeof released === 'number') this.#wakeAt(released);
    else {
      this.#wasCaught = journal.steps.get(released.key)?.phase === 'caught';
      this.#calls.deliver(journal, released);
      [this.#isPrompt, this.#activityMs] = [true, performance.now()];
      this.wake();
    }
    if (typeof released === 'number' && this.#host.isStopping()) this.#handBack(0);
    return true;
  }

  /** Returns whether functions can start, because their results can be recorded. Otherwise, it works toward that. */
  #mayStart(calls: readonly StepCall[]): boolean {
    const host = this.#host;
    const lease = host.checkLease();
    const mustYield = this.#ending === undefined && !calls.every(isNested);
    if (lease === 'lost') this.#interrupt({ kind: 'lost' });
    else if (lease === 'settled' || (host.isStopping() && (mustYield || lease !== 'held'))) {
      for (const call of calls) if (lease !== 'held' || !isNested(call)) call.state = 'stopped';
      this.#handBack(0);
    } else if (lease === 'unconfirmed') this.#request(() => host.confirmLease());
    else return !this.#recorder.hasBarrier && this.#takeSlot();
    return false;
  }

  #takeSlot(): boolean {
    if (this.#state !== 'idle' && this.#state !== 'queued') return true;
    if (this.#host.takeSlot()) {
      this.#enter('active');
      return true;
    }
    if (this.#state === 'idle') this.#enter('queued');
    if (this.#host.isStopping() || this.#hasLasted(SLOT_WAIT_MS)) this.#handBack(0);
    return false;
  }

  /** Gives up the slot of a run that only waits, and suspends its job at the end of the idle period. */
  #rest(journal: StepJournal, { waiting }: Survey): void {
    if (this.#isSending) return;
    const unsent = this.#recorder.unsentTopics;
    if (waiting.length + unsent.size === 0) {
      // The handler is doing ordinary work, which needs a slot like any other handler.
      this.#takeSlot();
      return;
    }
    // The handler may be working outside a step. Another run repeats that work, but a suspension would lose it.
    if (this.#host.isStopping()) return this.#handBack(0);
    if (this.#state !== 'idle') {
      this.#enter('idle');
      this.#host.leaveSlot();
    }
    if (!this.#hasLasted(Math.max(this.#idleMsFor(waiting), journal.idleMsMin))) return;
    const retryMs = this.#sinceMs === -Infinity ? Infinity : this.#findRetry(waiting);
    if (retryMs - performance.now() <= this.#returnLeadMs)
      return this.#wakeAt(retryMs + this.#returnLeadMs);
    this.#returnMs = retryMs;
    // Only a child that finishes can wake a suspended job to publish the children that did not fit.
    for (const call of waiting) unsent.delete(childOf(call)?.topic ?? '');
    if (unsent.size > 0) return this.#handBack(BLOCKED_DELAY_MS);
    this.#calls.recordSkipped();
    const reported = this.#host.flushProgress();
    if (reported !== undefined) this.#request(() => reported);
    else if (this.#recorder.hasWork) this.#send(journal);
    else this.#suspend(journal);
  }

  /** Returns the end of the next short backoff. Shortly after that time, the run has learned that the step is due. */
  #findRetry(waiting: readonly StepCall[]): number {
    const leftMs = waiting
      .map(({ retryMs }) => retryMs - performance.now())
      .filter((ms) => ms > -this.#returnLeadMs && ms <= RETURN_MS_MAX);
    return this.#host.options.returnsForRetries
      ? performance.now() + Math.min(...leftMs)
      : Infinity;
  }

  /** Returns whether a suspended run must take its job back now. If it must do so later, it schedules a turn. */
  #needsJob(): boolean {
    if (this.#calls.hasUnmatched || this.#reclaiming.length > 0 || this.#ending) return true;
    clearTimeout(this.#timer);
    this.#timerMs = Infinity;
    if (this.#host.isStopping()) return false;
    const dueMs = this.#returnMs - this.#returnLeadMs;
    if (performance.now() < dueMs) this.#wakeAt(dueMs);
    return performance.now() >= dueMs;
  }

  #idleMsFor(waiting: readonly StepCall[]): number {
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

  #suspend(journal: StepJournal): void {
    if (this.#state !== 'suspending') this.#suspendAt = journal.lastOrder;
    this.#enter('suspending');
    this.#request(async () => {
      const isSuspended = await this.#recorder.flush(journal, this.#suspendAt);
      if (this.#state !== 'suspending') return;
      this.#enter(isSuspended ? 'suspended' : 'idle');
      if (!isSuspended) return;
      this.#host.journals.keep(journal);
      this.#host.onSuspended(this.#returnMs < Infinity);
    });
  }

  /** Takes the job back, because the handler has continued after its suspension. */
  #resume(): void {
    const [host, journal] = [this.#host, this.#journal];
    if (journal === undefined || this.#isSending) return;
    const hasContinued = this.#calls.hasUnmatched || this.#ending !== undefined;
    const neededMs = hasContinued ? performance.now() - this.#activityMs : 0;
    this.#enter('resuming');
    this.#request(async () => {
      const isResumed = await host.resume((leaseMs) => journal.resume(host.job, leaseMs));
      if (this.#state !== 'resuming') return;
      if (isResumed) return this.#enter('idle');
      // The next run repeats the same work, and must not be suspended during it again.
      journal.idleMsMin = Math.min(Math.max(2 * neededMs, journal.idleMsMin), IDLE_MS_MAX);
      return this.#finish({ kind: 'handed-back', delayMs: 0 });
    });
  }

  /** Records the remaining work and then ends the run. A job that has completed does not wait for step functions. */
  #drain(ending: Ending): void {
    const [journal, calls] = [this.#journal, this.#calls];
    const hasReturned = ending.kind === 'returned';
    if (journal === undefined)
      return hasReturned && !calls.isEmpty ? this.#openJournal() : this.#finish(ending);
    calls.match(journal, !hasReturned);
    if (this.#ending !== ending) return undefined;
    const survey = calls.survey(journal, !hasReturned);
    const offered = hasReturned ? { ...survey, next: undefined, held: [] } : survey;
    const hasWork = ending.kind !== 'lost' && this.#serve(journal, offered);
    if (ending.kind === 'handed-back') calls.recordSkipped();
    this.#send(journal);
    if (this.#isSending) return undefined;
    if (hasReturned && hasWork) return survey.isBusy ? undefined : this.wake();
    if (hasReturned && this.#recorder.unsentTopics.size > 0)
      return this.#handBack(BLOCKED_DELAY_MS);
    const isWorking = !hasReturned && (hasWork || calls.listFinishing(survey).length > 0);
    // A stopping consumer has its own timeout.
    const limitMs = ending.kind === 'handed-back' ? Infinity : this.#host.options.drainMs;
    return isWorking && !this.#hasLasted(limitMs) ? undefined : this.#finish(ending);
  }

  #handBack(delayMs: number): void {
    this.#interrupt({ kind: 'handed-back', delayMs });
  }

  /** Ends the run without involving the handler, even if it has returned. */
  #interrupt(interruption: Interruption): void {
    if (this.#state === 'ended') return undefined;
    const overrides = this.#ending === undefined || this.#ending.kind === 'returned';
    if (!overrides && !(interruption.kind === 'lost' && this.#ending?.kind === 'handed-back'))
      return this.wake();
    if (interruption.kind !== 'outdated') return this.#decide(interruption);
    this.#host.report(interruption.error);
    return this.#handBack(OUTDATED_DELAY_MS);
  }

  #decide(ending: Ending): void {
    this.#ending = ending;
    this.#calls.seal();
    if (!this.isAway && this.#state !== 'ended') this.#enter('draining');
    this.wake();
  }

  #finish(ending: Ending): void {
    const host = this.#host;
    if (ending.kind === 'returned') {
      this.#heldProgress?.();
      host.journals.forget(host.job.id);
    } else if (this.#journal !== undefined) host.journals.keep(this.#journal);
    this.#enter('ended');
    host.onEnd(ending);
    this.#conclude(chooseRelease(ending, host));
  }

  #conclude(release: Release): void {
    this.#enter('ended');
    this.#release = release;
    clearTimeout(this.#timer);
    this.#calls.end(release);
  }

  #openJournal(): void {
    const { journals, job, hasSteps } = this.#host;
    this.#request(async () => {
      this.#journal = await journals.open(job, hasSteps);
      this.#calls.begin(this.#journal);
    });
  }

  #send(journal: StepJournal): void {
    const recorder = this.#recorder;
    if (recorder.hasWork) this.#request(() => recorder.flush(journal));
    else this.#wakeAt(recorder.retryMs);
  }

  #poll(journal: StepJournal, { running }: Survey): void {
    if (this.#isPolling || this.#isSending) return;
    const dueMs = running.length === 0 ? 0 : this.#respondedMs + QUIET_MS;
    if (performance.now() < dueMs) return this.#wakeAt(dueMs);
    this.#isPolling = true;
    void journal
      .poll()
      .catch((error: unknown) => (this.isAway ? undefined : this.#onRequestError(error)))
      .finally(() => {
        this.#isPolling = false;
        this.wake();
      });
  }

  /** Sends one request at a time. The turn after its response decides what to send next. */
  #request(request: () => Promise<unknown>): void {
    if (this.#isSending) return;
    this.#isSending = true;
    void request()
      .catch((error: unknown) => this.#onRequestError(error))
      .finally(() => {
        [this.#isSending, this.#respondedMs] = [false, performance.now()];
        this.wake();
      });
  }

  /** Handles an error without involving the handler, whose `catch` block would take a branch that is not recorded. */
  async #onRequestError(cause: unknown): Promise<void> {
    const host = this.#host;
    const error = await explainOutdated(host.parts.api, DURABLE_STEPS, cause);
    const { code = '', retryable = false } = error instanceof RrmqError ? error : {};
    const isOutage = retryable && code !== 'member-outdated';
    // Each request has retried for the client's whole timeout. A later turn repeats it, to keep the finished work.
    const repeats = isOutage && !host.isStopping() && (this.isAway || host.checkLease() !== 'lost');
    if (this.#state === 'ended') return undefined;
    if (this.#state === 'resuming')
      return repeats ? this.#enter('suspended') : this.#finish({ kind: 'handed-back', delayMs: 0 });
    if (repeats) return undefined;
    if (this.#state === 'suspending') this.#enter('idle');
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

  /** Returns whether the current state has lasted for `ms`. If not, it schedules a turn for that time. */
  #hasLasted(ms: number): boolean {
    const isOver = performance.now() >= this.#sinceMs + ms;
    if (!isOver) this.#wakeAt(this.#sinceMs + ms);
    return isOver;
  }

  #wakeAt(ms: number): void {
    if (ms >= this.#timerMs || this.#state === 'ended') return;
    clearTimeout(this.#timer);
    this.#timerMs = ms;
    this.#timer = setTimeout(
      () => {
        this.#timerMs = Infinity;
        this.wake();
      },
      Math.ceil(ms - performance.now()),
    );
  }
}

function chooseRelease({ kind }: Ending, { job }: ExecutionHost): Release {
  if (kind === 'handed-back') return KEEP_PENDING;
  if (kind !== 'returned')
    return { errorOf: (): unknown => job.signal.reason, keepsOutcomes: kind === 'threw' };
  // The losers of a race keep waiting, as they would without RRMQ, but their functions must not keep a limiter busy.
  const text = 'The handler has returned, so it cannot run further steps.';
  return {
    errorOf: (callKind) => (callKind === 'run' ? invalidCall('aborted', text) : undefined),
    keepsOutcomes: true,
    awaitsFunctions: true,
  };
}
