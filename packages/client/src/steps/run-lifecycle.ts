import { JOB_STEPS_MAX } from '@rrmq/contract';
import { OUTDATED_DELAY_MS } from '../handlers/handler-errors.ts';
import { performance } from '../platform/timers.ts';
import type { Ending, ExecutionHost, Interruption } from './execution-host.ts';
import type { Ended, Idle, RunState, Suspension } from './run-state.ts';
import type { Disposal, StepCalls } from './step-calls.ts';
import type { TurnScheduler } from './turn-scheduler.ts';

export const KEEP_PENDING: Disposal = { errorOf: () => undefined };

/** Holds the state and the outcome of a run, and decides which of several outcomes applies. */
export class RunLifecycle {
  readonly #host: ExecutionHost;
  readonly #calls: StepCalls;
  readonly #turns: TurnScheduler;
  #state: RunState = { kind: 'active' };

  constructor(host: ExecutionHost, calls: StepCalls, turns: TurnScheduler) {
    this.#host = host;
    this.#calls = calls;
    this.#turns = turns;
  }

  get state(): RunState {
    return this.#state;
  }

  /**
   * Whether the job is suspended, or is being suspended or resumed, so that the run cannot rely on
   * its lease.
   */
  get isAway(): boolean {
    return this.suspension !== undefined;
  }

  get suspension(): Suspension | undefined {
    return 'suspension' in this.#state ? this.#state.suspension : undefined;
  }

  /** The run's outcome, once it is decided. */
  get ending(): Ending | undefined {
    return 'ending' in this.#state ? this.#state.ending : this.suspension?.ending;
  }

  /**
   * Changes the state. Output and settlements need a lease, so they wait for as long as the run is
   * away.
   */
  enter<State extends RunState>(state: State): State {
    const left = this.suspension;
    this.#state = state;
    if (this.isAway) this.#host.output?.pause();
    else {
      if (state.kind !== 'ended') this.#host.output?.resume();
      for (const resolve of left?.waiters ?? []) resolve();
    }
    return state;
  }

  enterIdle(): Idle {
    return this.enter({ kind: 'idle', sinceMs: performance.now(), isEvicted: false });
  }

  enterEnded(): Ended {
    const ending = this.ending;
    return this.enter({
      kind: 'ended',
      ending,
      disposal: KEEP_PENDING,
      rejectionsLeft: JOB_STEPS_MAX,
    });
  }

  /** Continues with a lease, because the job was resumed or was not suspended after all. */
  leaveSuspension({ ending }: Suspension): void {
    if (ending === undefined) this.enterIdle();
    else this.#enterDraining(ending);
  }

  /**
   * Ends the run and releases the job without counting a failure, so that another run continues it.
   */
  handBack(delayMs: number): void {
    if (this.#isReplaceable) this.interrupt({ kind: 'handed-back', delayMs });
  }

  /**
   * Ends the run without involving the handler. This replaces the outcome of a handler that has
   * returned. Any other outcome stays, except that a lost lease replaces `handed-back`.
   */
  interrupt(interruption: Interruption): void {
    if (this.#state.kind === 'ended') return undefined;
    const losesLease = interruption.kind === 'lost' && this.ending?.kind === 'handed-back';
    if (!this.#isReplaceable && !losesLease) return this.#turns.wake();
    if (interruption.kind !== 'outdated') return this.decide(interruption);
    this.#host.report(interruption.error);
    return this.handBack(OUTDATED_DELAY_MS);
  }

  /** Sets the run's outcome. A run that is away starts draining only when it has a lease again. */
  decide(ending: Ending): void {
    const state = this.#state;
    this.#calls.seal();
    if ('suspension' in state) state.suspension.ending = ending;
    else if (state.kind === 'ended') state.ending = ending;
    else this.#enterDraining(ending);
    this.#turns.wake();
  }

  /** Whether any interruption may still become the run's outcome. */
  get #isReplaceable(): boolean {
    return this.ending === undefined || this.ending.kind === 'returned';
  }

  #enterDraining(ending: Ending): void {
    this.enter({ kind: 'draining', ending, sinceMs: performance.now() });
  }
}
