import { type Case, type Environment, runBatch } from './batch.ts';
import { type Script, scriptOf } from './oracle.ts';
import { type Plan, describePlan, pointsOf } from './plan.ts';
import { printProgram } from './printer.ts';
import { simplify } from './shrinker.ts';
import type { Trial } from './trial.ts';

/** The largest batch. A larger one would slow each tick down to where the SDK's own timeouts matter. */
export const BATCH_MAX = 400;

/** No further round of simplifying a failing program starts after this time. */
const SHRINK_MS_MAX = 30_000;

/** Returns a case for each point at which a plan can interrupt a script. */
export const sweep = (script: Script, plan: Plan): Case[] =>
  pointsOf(script, plan).map((point) => ({ script, point }));

export async function runCases(
  environment: Environment,
  plan: Plan,
  cases: readonly Case[],
): Promise<Trial[]> {
  const trials: Trial[] = [];
  for (let start = 0; start < cases.length; start += BATCH_MAX)
    trials.push(...(await runBatch(environment, plan, cases.slice(start, start + BATCH_MAX))));
  return trials;
}

const sizeOf = ({ script }: Trial): number => JSON.stringify(script.program).length;

/** Returns the smallest trial that fails in the same way as `failed`. */
export async function shrink(environment: Environment, plan: Plan, failed: Trial): Promise<Trial> {
  const giveUpAtMs = performance.now() + SHRINK_MS_MAX;
  let smallest = failed;
  while (performance.now() < giveUpAtMs) {
    const scripts = await Promise.all(simplify(smallest.script.program).map(scriptOf));
    const trials = await runCases(
      environment,
      plan,
      scripts.flatMap((script) => sweep(script, plan)),
    );
    const [smaller] = trials
      .filter(({ failure }) => failure?.kind === failed.failure?.kind)
      .toSorted((a, b) => sizeOf(a) - sizeOf(b));
    if (smaller === undefined) break;
    smallest = smaller;
  }
  return smallest;
}

export const summarizeFailure = (plan: Plan, { script, point, failure }: Trial): string =>
  `Seed ${script.program.seed} (${describePlan(plan)}; point ${point}) ${failure?.kind}. ${failure?.text}`;

/** Describes a failed trial with its program, the script's events, and what the handlers did. */
export function describeFailure(plan: Plan, trial: Trial): string {
  const events = trial.script.activities
    .filter(({ kind }) => kind !== 'work')
    .map(
      ({ name, startTick, endTick, twist }) =>
        `${name}: ticks ${startTick} to ${endTick} ${twist ?? ''}`,
    );
  return [
    summarizeFailure(plan, trial),
    printProgram(trial.script.program),
    events.join('\n'),
    trial.log.join('\n'),
  ].join('\n\n');
}
