import { excuseRejection } from '../platform/runtime.ts';
import type { Operation } from './operations.ts';
import type { ReplayOrder } from './replay-order.ts';
import type { FunctionOutcome } from './step-function.ts';
import type { StepName } from './step-journal.ts';

/**
 * The life of a durable call in one run.
 *
 * - `called`: The call has not been compared with the journal yet.
 * - `startable`: The function may run as soon as the worker is sure that it can record the result.
 * - `running`: The function is running.
 * - `encoding`: The message of a child, or the update for a signal or a sleep, is being built.
 * - `recording`: An update is on its way to the cluster.
 * - `recorded`: The journal says whether the step is unfinished, has a result, or is due for another attempt.
 * - `validating`: A schema is checking the result.
 * - `stopped`: The call has ended the run, so it will get no result.
 * - `settled`: The promise is settled.
 */
type CallState =
  | 'called'
  | 'startable'
  | 'running'
  | 'encoding'
  | 'recording'
  | 'recorded'
  | 'validating'
  | 'stopped'
  | 'settled';

/** The code that makes durable calls: the handler, or one attempt of a step function. */
export interface Scope {
  /** The step whose function this is. */
  readonly owner: StepCall | undefined;
  /** Created by the first call. */
  order: ReplayOrder | undefined;
  readonly calls: StepCall[];
  /** Number of calls that were made before the current turn and are not settled. */
  openCount: number;
  /** `replaced` means that the attempt has failed and another one has started. */
  state: 'live' | 'finished' | 'replaced';
}

export const createScope = (owner?: StepCall): Scope => ({
  owner,
  order: undefined,
  calls: [],
  openCount: 0,
  state: 'live',
});

export interface StepCall extends StepName {
  readonly key: string;
  readonly operation: Operation;
  readonly scope: Scope;
  readonly order: ReplayOrder;
  /** The position of `order` when the call was made. */
  readonly after: number;
  /** Whether the call was made after a failure in the job's current attempt. */
  readonly isCleanup: boolean;
  /** Whether ordinary work preceded the call while other calls were open, so that it may reveal the winner of a race. */
  readonly mayDecideRace: boolean;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Runs the function or encodes the update, in the async context of the caller. */
  start: () => void;
  state: CallState;
  /** Whether the step was recorded before the call was made. */
  isOld: boolean;
  /** The scope of the function's latest attempt. */
  inner: Scope | undefined;
  /** The outcome of the function's latest attempt in this run. */
  outcome: FunctionOutcome | undefined;
  /** When the backoff after that attempt ends. */
  retryMs: number;
}

/** Returns the members that tell a later run where a call belongs. */
export function encodePlace({ after, scope: { owner } }: StepCall): string {
  return `,"after":${after}${owner === undefined ? '' : `,"within":${JSON.stringify(owner.name)}`}`;
}

/** Returns a rejected promise for a call that can have no effect. Nothing may be left to handle the rejection. */
export function refuse(reason: unknown): Promise<never> {
  if (typeof reason === 'object' && reason !== null) excuseRejection(reason);
  const refused = Promise.reject(reason);
  refused.catch(() => undefined);
  return refused;
}

export const hasPolicy = ({ operation }: StepCall): boolean =>
  operation.kind === 'run' && operation.policy !== undefined;

export const childOf = ({
  operation,
}: StepCall): { topic: string; key: string | undefined } | undefined =>
  operation.kind === 'run' ? undefined : operation.child;

/** Returns whether a running step function has made the call. */
export const isNested = ({ scope }: StepCall): boolean =>
  scope.owner !== undefined && scope.state === 'live';

export const advanceOf = ({ isCleanup }: StepCall): 'cleanup' | 'progress' =>
  isCleanup ? 'cleanup' : 'progress';
