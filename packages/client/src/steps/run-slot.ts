import { performance } from '../platform/timers.ts';
import type { ExecutionHost } from './execution-host.ts';
import type { RunContext } from './run-context.ts';
import type { RunLifecycle } from './run-lifecycle.ts';
import type { Idle } from './run-state.ts';
import type { Survey } from './step-calls.ts';
import type { TurnScheduler } from './turn-scheduler.ts';

/** How long a run waits for a slot before it leaves its job to other workers. */
const SLOT_WAIT_MS = 5000;

/** Takes and gives up the concurrency slot of a run, and tracks how long the run has been idle. */
export class RunSlot {
  readonly #host: ExecutionHost;
  readonly #turns: TurnScheduler;
  readonly #lifecycle: RunLifecycle;
  #wasEvicted = false;
  #activityMs = 0;

  constructor(run: RunContext) {
    this.#host = run.host;
    this.#turns = run.turns;
    this.#lifecycle = run.lifecycle;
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
    if (this.#host.isStopping() || this.#turns.isDue(state.sinceMs + SLOT_WAIT_MS))
      this.#lifecycle.handBack(0);
    return false;
  }

  /** Gives up the slot, unless the run is already idle. */
  leave(): Idle {
    const state = this.#lifecycle.state;
    if (state.kind === 'idle') return state;
    const idle = this.#lifecycle.enterIdle();
    this.#host.leaveSlot();
    return idle;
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
