import { invalidCall } from '../common/error.ts';
import type { Cost } from '../messages/cost.ts';
import type { Emitter } from '../output/output-writer.ts';
import { performance } from '../platform/timers.ts';
import type { ExecutionHost } from './execution-host.ts';
import type { RunContext } from './run-context.ts';
import type { RunDispatcher } from './run-dispatcher.ts';
import type { RunLifecycle } from './run-lifecycle.ts';
import type { RunLink } from './run-link.ts';
import type { Scope } from './step-call.ts';
import type { StepCalls } from './step-calls.ts';
import type { TurnScheduler } from './turn-scheduler.ts';

/** How long a run holds its progress back for a finished sleep, which the handler may never call. */
const SLEEP_HOLD_MS = 1000;

/** Attributes the output of a run and holds its reports back, so that a replay repeats neither. */
export class RunOutput {
  readonly #host: ExecutionHost;
  readonly #calls: StepCalls;
  readonly #turns: TurnScheduler;
  readonly #lifecycle: RunLifecycle;
  readonly #link: RunLink;
  readonly #dispatcher: RunDispatcher;
  readonly #startMs = performance.now();
  /** Sends the latest progress report, if `holdProgress` has postponed it. */
  #heldProgress: (() => void) | undefined;
  /** The cost that an earlier run may have reported, or that waits for a new lease. */
  #heldCost: Cost | undefined;
  #hasDroppedOutput = false;

  constructor(run: RunContext, dispatcher: RunDispatcher) {
    this.#host = run.host;
    this.#calls = run.calls;
    this.#turns = run.turns;
    this.#lifecycle = run.lifecycle;
    this.#link = run.link;
    this.#dispatcher = dispatcher;
  }

  /**
   * The source to which `job.emit` attributes a value, or `undefined` if the caller belongs to a
   * failed attempt of a step.
   */
  get emitter(): Emitter | undefined {
    const emitter = this.#findEmitter(this.#calls.outputScope);
    if (emitter !== undefined || this.#hasDroppedOutput || !this.#calls.hasRunning) return emitter;
    this.#hasDroppedOutput = true;
    const text =
      'job.emit() dropped a value, because its caller has the async context of a failed attempt of a step. If a limiter or a shared connection has passed that context to another step, use the emit function in the argument of that step.';
    this.#host.report(invalidCall('aborted', text));
    return undefined;
  }

  /**
   * Whether an earlier run got further than this one, and may have stored the output that the
   * handler emits now.
   */
  get mayRepeat(): boolean {
    return this.#isReplaying || this.#precedesSleep || this.#calls.precedesInterrupted;
  }

  get #precedesSleep(): boolean {
    return this.#lifecycle.ending === undefined && this.#calls.precedesSleep;
  }

  get #holdsProgress(): boolean {
    return (
      this.#isReplaying ||
      (this.#precedesSleep && !this.#turns.isDue(this.#startMs + SLEEP_HOLD_MS))
    );
  }

  get #isReplaying(): boolean {
    if (this.#lifecycle.ending !== undefined) return false;
    return this.#link.journal === undefined ? this.#host.hasSteps : this.#calls.isReplaying;
  }

  /** Emits a value, unless `scope` belongs to an attempt that has ended. */
  emit(value: unknown, scope: Scope = this.#calls.root): void {
    const emitter = this.#findEmitter(scope);
    if (emitter !== undefined) this.#host.emit(value, emitter);
  }

  /**
   * Postpones a progress report while the run is replaying or away, and returns whether it did.
   * Only the latest is kept.
   */
  holdProgress(report: () => void): boolean {
    const isHeld =
      this.#lifecycle.isAway || (this.#holdsProgress && this.#calls.scope === this.#calls.root);
    this.#heldProgress = isHeld ? report : undefined;
    if (isHeld) {
      this.#calls.noteSkippedWork();
      this.#turns.wake();
    }
    return isHeld;
  }

  /**
   * Sends a cost, unless an earlier run may have reported it. A repeat would be charged again, so
   * the handler's next call decides: if that call is recorded, an earlier run has passed this point.
   */
  reportCost(cost: Cost): void {
    const mayRepeat = this.#host.hasSteps && this.#calls.scope === this.#calls.root;
    if (!mayRepeat && !this.#lifecycle.isAway) return this.#sendCost(cost);
    this.#heldCost = { ...this.#heldCost, ...cost };
    return this.#turns.wake();
  }

  /** Sends the held cost before the lease ends, unless recorded calls are still to come. */
  flushCost(): void {
    if (this.#heldCost === undefined || this.#lifecycle.isAway) return;
    if (this.#link.journal === undefined || !this.#calls.isReplaying) this.#sendCost();
  }

  /** Sends the postponed reports, unless the run is still replaying. */
  sendReports(): void {
    if (this.#heldProgress !== undefined && !this.#holdsProgress) this.#heldProgress();
    if (this.#heldCost !== undefined && !this.#calls.isEmpty) this.flushCost();
  }

  #sendCost(latest?: Cost): void {
    this.#host.sendCost({ ...this.#heldCost, ...latest });
    this.#heldCost = undefined;
  }

  dropReports(): void {
    this.#heldProgress = this.#heldCost = undefined;
  }

  #findEmitter({ state, owner }: Scope): Emitter | undefined {
    if (state !== 'live') return undefined;
    if (owner !== undefined) {
      this.#calls.noteOutput(owner);
      return { step: owner.name };
    }
    return { isReplaying: this.mayRepeat || this.#dispatcher.repeatsCatch };
  }
}
