import { performance } from '../platform/timers.ts';
import type { ExecutionHost } from './execution-host.ts';
import type { RunContext } from './run-context.ts';
import type { RunLifecycle } from './run-lifecycle.ts';
import type { Idle } from './run-state.ts';
import type { StepCalls, Survey } from './step-calls.ts';
import type { StepRecorder } from './step-recorder.ts';
import type { TurnScheduler } from './turn-scheduler.ts';

/** How long a run waits for a slot before it leaves its job to other workers. */
const SLOT_WAIT_MS = 5000;

/** For how many idle periods a run waits for a topic to take another of its children. */
const PUBLISHING_PERIODS = 30;

/** A job with a key waits less, because a descendant may need that key before it can make room. */
const KEYED_PUBLISHING_PERIODS = 5;

/** Takes and gives up the concurrency slot of a run, and tracks how long the run has been idle. */
export class RunSlot {
  readonly #host: ExecutionHost;
  readonly #calls: StepCalls;
  readonly #turns: TurnScheduler;
  readonly #lifecycle: RunLifecycle;
  readonly #recorder: StepRecorder;
  #wasEvicted = false;
  #keepsOwn = false;
  #activityMs = 0;

  constructor(run: RunContext) {
    this.#host = run.host;
    this.#calls = run.calls;
    this.#turns = run.turns;
    this.#lifecycle = run.lifecycle;
    this.#recorder = run.recorder;
  }

  /** When the handler last made a call or received a result while the run had a lease. */
  get activityMs(): number {
    return this.#activityMs;
  }

  /** Whether the consumer has had too many idle runs to keep this one without a slot. */
  get wasEvicted(): boolean {
    return this.#wasEvicted;
  }

  noteActivity(): void {
    this.#activityMs = performance.now();
  }

  /** Notes a call of the handler, which starts a new idle period. */
  noteCall(): void {
    const state = this.#lifecycle.state;
    if (!this.#lifecycle.isAway) this.noteActivity();
    if (state.kind !== 'idle') return;
    state.sinceMs = this.#activityMs;
    state.isEvicted = false;
  }

  /**
   * Returns whether the run may work. An idle run must get a slot first, but a draining run needs
   * none.
   */
  take(): boolean {
    let state = this.#lifecycle.state;
    if (state.kind !== 'idle' && state.kind !== 'queued') return true;
    if (this.#host.takeSlot()) {
      this.#lifecycle.enter({ kind: 'active' });
      return true;
    }
    if (state.kind === 'idle')
      state = this.#lifecycle.enter({ kind: 'queued', sinceMs: performance.now() });
    // Another run would repeat the step functions that are running.
    if (this.#calls.hasRunning) return false;
    if (this.#host.isStopping() || this.#turns.isDue(state.sinceMs + SLOT_WAIT_MS))
      this.#lifecycle.handBack(0);
    return false;
  }

  /** Gives up the slot, unless the run is already idle. With `keepsOwn`, that is only the shared slot. */
  leave(keepsOwn = false): Idle {
    const state = this.#lifecycle.state;
    if (state.kind === 'idle' && keepsOwn === this.#keepsOwn) return state;
    const idle = this.#lifecycle.enterIdle();
    this.#keepsOwn = keepsOwn;
    this.#host.leaveSlot(keepsOwn);
    return idle;
  }

  /**
   * Returns until when the run keeps its lease to publish children as their topic gets room, or 0.
   * Each new run would serialize all of them again, but a lease under a limit holds up other jobs.
   */
  findPublishingEnd(): number {
    const host = this.#host;
    if (this.#wasEvicted || host.isLimited()) return 0;
    const periods = host.job.key === undefined ? PUBLISHING_PERIODS : KEYED_PUBLISHING_PERIODS;
    const sinceMs = Math.max(this.#activityMs, this.#recorder.admittedMs);
    return Math.min(sinceMs + periods * host.options.idleMs, host.findLeaseLimit());
  }

  /**
   * Gives up the slot of a run that waits for a missing call. Such a run cannot be suspended, so it
   * takes a slot again if the consumer has too many idle runs.
   */
  stall({ running }: Survey): void {
    const isDraining = this.#lifecycle.state.kind === 'draining';
    if (this.#wasEvicted) {
      if (isDraining) this.#host.takeSlot();
      else this.take();
    } else if (running.length === 0) {
      if (isDraining) this.#host.leaveSlot();
      else this.leave();
    }
  }

  /**
   * Makes room for other idle runs. The run skips the rest of its idle period, and does not resume
   * its job for a retry.
   */
  evict(): void {
    const state = this.#lifecycle.state;
    this.#wasEvicted = true;
    if (state.kind === 'idle') state.isEvicted = true;
    else if ('suspension' in state) state.suspension.retryMs = undefined;
    this.#turns.wake();
  }
}
