import { performance } from '../platform/timers.ts';
import type { ExecutionHost } from './execution-host.ts';
import type { RunLifecycle } from './run-lifecycle.ts';
import { StallWatch } from './stall-watch.ts';
import type { StepCalls, Survey } from './step-calls.ts';
import type { StepJournal } from './step-journal.ts';
import type { StepRecorder } from './step-recorder.ts';
import type { TurnScheduler } from './turn-scheduler.ts';

/**
 * The pause before a request that the cluster has refused because its disk is full is sent again.
 */
const DISK_FULL_PAUSE_MS = 500;

/**
 * How long after its last response a run with running step functions starts to poll. Each response
 * includes any changes.
 */
const QUIET_MS = 100;

/** What the link needs from its run. */
interface Run {
  readonly host: ExecutionHost;
  readonly calls: StepCalls;
  readonly turns: TurnScheduler;
  readonly lifecycle: RunLifecycle;
  readonly recorder: StepRecorder;
}

/** Sends the requests of a run, one at a time, and keeps its journal up to date. */
export class RunLink {
  readonly #host: ExecutionHost;
  readonly #calls: StepCalls;
  readonly #turns: TurnScheduler;
  readonly #lifecycle: RunLifecycle;
  readonly #recorder: StepRecorder;
  readonly #onError: (error: unknown) => Promise<void>;
  #journal: StepJournal | undefined;
  /** Called when the journal is open and lacks no queued barrier, or when the run has ended. */
  readonly #readers: (() => void)[] = [];
  /** Whether a request other than a poll is in flight. */
  #isSending = false;
  /** The time at which the latest of those requests ended. */
  #respondedMs = 0;
  #isPolling = false;
  /** Since when the cluster has refused those requests because its disk is full. */
  #refusedSinceMs: number | undefined;

  constructor(run: Run, onError: (error: unknown) => Promise<void>) {
    this.#host = run.host;
    this.#calls = run.calls;
    this.#turns = run.turns;
    this.#lifecycle = run.lifecycle;
    this.#recorder = run.recorder;
    this.#onError = onError;
  }

  /** The journal, which the first turn opens. */
  get journal(): StepJournal | undefined {
    return this.#journal;
  }

  get isSending(): boolean {
    return this.#isSending;
  }

  get isDiskFull(): boolean {
    return this.#refusedSinceMs !== undefined;
  }

  openJournal(): void {
    const { journals, job, hasSteps } = this.#host;
    this.#calls.postpone();
    this.start(async () => {
      this.#journal = await journals.open(job, hasSteps);
      this.#calls.begin(this.#journal);
      this.wakeReaders();
    });
  }

  /** Resolves when the journal is open and has the queued barriers, or when the run has ended. */
  waitForJournal(): Promise<void> {
    this.#turns.wake();
    return new Promise((resolve) => void this.#readers.push(resolve));
  }

  wakeReaders(): void {
    for (const resolve of this.#readers.splice(0)) resolve();
  }

  /** Sends the queued updates, or schedules a turn for the children that a topic has refused. */
  send(journal: StepJournal): void {
    const recorder = this.#recorder;
    if (recorder.hasWork) this.start(() => recorder.flush(journal));
    else this.#turns.wakeAt(recorder.retryMs);
  }

  /** Asks the cluster whether a wait has ended. */
  poll(journal: StepJournal, { running }: Survey): void {
    if (this.#isPolling || this.#isSending) return;
    if (running.length > 0 && !this.#turns.isDue(this.#respondedMs + QUIET_MS)) return;
    this.#isPolling = true;
    void journal
      .poll()
      .catch((error: unknown) => (this.#lifecycle.isAway ? undefined : this.#onError(error)))
      .finally(() => {
        this.#isPolling = false;
        this.#turns.wake();
      });
  }

  /**
   * Sends a request, unless another is in flight. The turn after its response decides what to send
   * next.
   */
  start(request: () => Promise<unknown>): void {
    if (this.#isSending) return;
    this.#isSending = true;
    const watch = new StallWatch();
    void request()
      .then(
        () => (this.#refusedSinceMs = undefined),
        (error: unknown) => this.#onError(error),
      )
      .finally(() => {
        this.#isSending = false;
        this.#respondedMs = performance.now();
        this.#host.onResponse(watch.stop());
        if (this.#journal !== undefined && !this.#recorder.hasBarrier) this.wakeReaders();
        this.#turns.wake();
      });
  }

  /**
   * Pauses before the next turn repeats a refused request. Returns `false` if a stopping consumer
   * has waited long enough.
   */
  async outlastRefusal(error: unknown): Promise<boolean> {
    const host = this.#host;
    if (this.#lifecycle.state.kind === 'suspending')
      this.#lifecycle.leaveSuspension(this.#lifecycle.state.suspension);
    else if (this.#refusedSinceMs === undefined) host.report(error);
    this.#refusedSinceMs ??= performance.now();
    const isLate = performance.now() - this.#refusedSinceMs >= host.options.drainMs;
    if (host.isStopping() && isLate) return false;
    await host.pause(DISK_FULL_PAUSE_MS);
    if (this.#lifecycle.state.kind === 'resuming')
      this.#lifecycle.enter({ ...this.#lifecycle.state, kind: 'suspended' });
    return true;
  }
}
