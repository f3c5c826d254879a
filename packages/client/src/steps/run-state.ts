import type { Ending } from './execution-host.ts';
import type { Disposal } from './step-calls.ts';
import type { StepJournal } from './step-journal.ts';

/**
 * The state of one run of a handler. Times are from `performance.now()`.
 *
 * ```
 * active ⇄ idle ⇄ suspending → suspended ⇄ resuming → idle
 *    ↑      ⇅
 *    └── queued        (any state with a lease) → draining → ended
 * ```
 *
 * A run ends without draining if it cannot get its suspended job back, or if the consumer settles the job.
 */
export type RunState =
  /** The run has a lease and a concurrency slot. */
  | { readonly kind: 'active' }
  | Idle
  /** The run has work again, and waits for a slot. */
  | { readonly kind: 'queued'; readonly sinceMs: number }
  | Suspending
  /** The run has no lease. The SDK cannot know what a handler awaits, so the handler may still continue. */
  | { readonly kind: 'suspended'; readonly suspension: Suspension }
  /** The run is asking the cluster for a new lease. */
  | { readonly kind: 'resuming'; readonly suspension: Suspension }
  | Draining
  | Ended;

/** The handler waits for the cluster and no step function can finish, so the run has given up its slot. */
export interface Idle {
  readonly kind: 'idle';
  /** The start of the idle period. Each durable call starts a new one. */
  sinceMs: number;
  /** Whether the consumer has too many idle runs, so that this one must suspend its job without further delay. */
  isEvicted: boolean;
}

/** The run is asking the cluster to suspend the job. */
export interface Suspending {
  readonly kind: 'suspending';
  readonly suspension: Suspension;
  /**
   * The order of the latest result that the run knew when it decided to suspend the job. A poll can bring a later result
   * before the request is sent. The cluster must then refuse the request, because the handler has not received that result.
   */
  readonly lastOrder: number;
}

/** What a run keeps from its request to suspend the job until it has a lease again. */
export interface Suspension {
  readonly journal: StepJournal;
  /** The end of a step's backoff, if the run plans to resume the job in time to retry that step itself. */
  retryMs: number | undefined;
  /** Set if the run's outcome was decided in the meantime. The run needs a lease to report it. */
  ending: Ending | undefined;
  /** Wakes the calls that need a lease, such as `job.ack()`. */
  readonly waiters: (() => void)[];
}

/** The run's outcome is decided. The step functions that are still running may finish and be recorded. */
export interface Draining {
  readonly kind: 'draining';
  readonly ending: Ending;
  readonly sinceMs: number;
}

/** The run is over, although the handler's code may still be running and making calls. */
export interface Ended {
  readonly kind: 'ended';
  /** Not set if the run ended before the handler returned, threw or was interrupted. */
  ending: Ending | undefined;
  disposal: Disposal;
  /** Number of further calls that may be rejected. The rest stay pending, which stops a loop that catches every error. */
  rejectionsLeft: number;
}
