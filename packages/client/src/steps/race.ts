import { invalidCall } from '../common/error.ts';
import type { Execution } from './execution.ts';

/** The key and the value of the branch that has won a race. */
export type RaceResult<Branches> = {
  [Key in keyof Branches]: { readonly key: Key; readonly value: Awaited<Branches[Key]> };
}[keyof Branches];

/** Implements `job.race`. A later run may see another branch settle first, but it gets the recorded key from the step. */
export async function race(run: Execution, name: string, given: object): Promise<unknown> {
  // A misuse ends the run, so that no `catch` block can mistake it for the failure of a branch.
  const refuse = (code: 'invalid-parameter' | 'step-conflict', text: string): Promise<unknown> =>
    run.add(name, 'run', () => {
      throw invalidCall(code, text);
    });
  const entries = Object.entries<unknown>({ ...given });
  if (entries.length === 0 || entries.some(([, branch]) => typeof branch === 'function'))
    return refuse('invalid-parameter', 'job.race() expects a name and an object of promises.');
  const branches = new Map(entries.map(([key, branch]) => [key, Promise.resolve(branch)]));
  const first = Promise.race(
    Array.from(branches, ([key, branch]) => Promise.allSettled([branch]).then(() => key)),
  );
  const step = await run.findStep(name);
  const recorded = step?.json;
  if (recorded !== undefined && !branches.has(JSON.parse(recorded) as string))
    return refuse(
      'step-conflict',
      `The job recorded ${recorded} as the winner of the race ${JSON.stringify(name)}, but the race has no such branch. Restore that branch until the older jobs have finished.`,
    );
  // A recorded winner is known at once, even if its failed step has yet to run again.
  let key: unknown = recorded ?? (await first);
  // This job passed the race while it was a native one. Strict steps would refuse the new step, but they keep the winner too.
  if (step !== undefined || !run.refusesNewSteps) {
    const work = (): Promise<string> => first;
    key = await run.add(name, 'run', () => ({
      kind: 'run',
      work,
      policy: undefined,
      isRace: true,
    }));
  }
  return { key, value: await branches.get(String(key)) };
}
