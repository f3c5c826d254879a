import type { Activity, Script } from './oracle.ts';
import { isOuterStep } from './program.ts';

/**
 * How a set of workers treats a waiting job. `keeps` never suspends it, and `suspends` does so at every wait.
 * `alternates` does the same with two workers, either of which may receive the job next.
 */
export type Fleet = 'keeps' | 'suspends' | 'alternates';

/**
 * What happens to the first workers in the tick that is under test.
 *
 * - `crash-before`: They crash, and the event happens while no worker is running.
 * - `crash-during`: They crash while they react to the event.
 * - `crash-after`: They crash when they have reacted to the event.
 * - `stop`: They begin to stop, and the event happens.
 * - `abort`: They stop without waiting for their handlers, and the event happens.
 */
export type Interruption =
  | 'none'
  | 'crash-before'
  | 'crash-during'
  | 'crash-after'
  | 'stop'
  | 'abort';

export interface Plan {
  readonly before: Fleet;
  readonly interruption: Interruption;
  readonly after: Fleet;
}

/** Every interruption occurs with workers that keep their jobs and with workers that suspend them. */
export const PLANS: readonly Plan[] = [
  { before: 'keeps', interruption: 'none', after: 'keeps' },
  { before: 'suspends', interruption: 'none', after: 'suspends' },
  { before: 'alternates', interruption: 'none', after: 'alternates' },
  { before: 'keeps', interruption: 'crash-before', after: 'keeps' },
  { before: 'keeps', interruption: 'crash-during', after: 'keeps' },
  { before: 'keeps', interruption: 'crash-after', after: 'suspends' },
  { before: 'keeps', interruption: 'stop', after: 'keeps' },
  { before: 'keeps', interruption: 'abort', after: 'alternates' },
  { before: 'suspends', interruption: 'crash-before', after: 'suspends' },
  { before: 'suspends', interruption: 'crash-during', after: 'keeps' },
  { before: 'suspends', interruption: 'crash-after', after: 'keeps' },
  { before: 'alternates', interruption: 'stop', after: 'suspends' },
  { before: 'suspends', interruption: 'abort', after: 'keeps' },
];

export const describePlan = ({ before, interruption, after }: Plan): string =>
  interruption === 'none' ? before : `${before}, ${interruption}, ${after}`;

/** Returns the activities that are unfinished at the end of a tick. */
export const openAfter = ({ activities }: Script, tick: number): Activity[] =>
  activities.filter(({ startTick, endTick }) => startTick <= tick && tick < endTick);

export const isOrdinary = ({ kind }: Activity): boolean => kind === 'io' || kind === 'timer';

/** Returns whether a job with these unfinished activities is waiting and runs no step function. */
export const isIdle = (open: readonly Activity[]): boolean =>
  open.every(({ kind }) => kind !== 'function') && !open.every(isOrdinary);

/** Returns the ticks in which a plan can interrupt a script. */
export function pointsOf(script: Script, plan: Plan): number[] {
  if (plan.interruption === 'none') return [0];
  const ticks = Array.from({ length: script.lastTick + 1 }, (_, tick) => tick);
  return ticks.filter(
    (tick) =>
      isTestable(script, plan, tick) &&
      !losesWork(script, plan, tick) &&
      !forgetsTimer(script, tick),
  );
}

function isTestable(script: Script, { interruption }: Plan, tick: number): boolean {
  if (interruption === 'crash-during') return !mayRetryFailures(script, tick);
  if (interruption === 'crash-after') return tick < script.lastTick;
  // A stopping worker starts no function until its running ones end, so a longer stop would change the script's times.
  const outlasts = ({ kind, endTick }: Activity): boolean => kind === 'function' && endTick > tick;
  return tick > 0 && !(interruption === 'stop' && openAfter(script, tick - 1).some(outlasts));
}

/**
 * Returns whether the handler or a step function throws in this tick, after a step without a policy has failed. By
 * design, such a step runs again in the next attempt. A crash starts that attempt, but the oracle has only one.
 */
function mayRetryFailures(script: Script, tick: number): boolean {
  const throws = [...script.observations].some(
    ([name, fact]) => isOuterStep(name) && fact.tick === tick && fact.value.startsWith('threw'),
  );
  const escapes = tick === script.lastTick && script.outcome.startsWith('threw');
  return (throws || escapes) && [...script.plainFailures.values()].some((each) => each < tick);
}

/**
 * Returns whether a timer has won a race before the other branch made a durable call, and the function that followed is
 * still running. Nothing records the winner until that function ends, which is why the guide recommends `job.sleep`.
 */
function forgetsTimer(script: Script, tick: number): boolean {
  const { activities } = script;
  return activities.some(
    ({ kind, twist, endTick: firedTick }) =>
      kind === 'timer' &&
      twist === undefined &&
      firedTick <= tick &&
      openAfter(script, firedTick - 1).every(isOrdinary) &&
      activities.some(
        (each) => each.kind === 'function' && each.startTick === firedTick && each.endTick >= tick,
      ),
  );
}

/** Returns whether this is the documented limit: a worker exits during work outside a step, and its job is suspended. */
function losesWork(script: Script, { before, interruption }: Plan, tick: number): boolean {
  if (before === 'keeps') return false;
  // A handler that is resuming repeats all of its earlier work.
  if (interruption === 'crash-during')
    return script.activities.some((each) => isOrdinary(each) && each.startTick <= tick);
  const open = openAfter(script, interruption === 'crash-after' ? tick : tick - 1);
  return isIdle(open) && open.some(isOrdinary);
}
