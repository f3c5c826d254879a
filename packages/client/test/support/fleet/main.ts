/** Runs the workloads in the first argument, and prints their outcomes. Both are JSON arrays. */
import { replaceGlobals } from '../../e2e/simulator/globals.ts';
import type { Outcome, Workload } from './fleet.ts';

async function main(workloads: readonly Workload[]): Promise<void> {
  replaceGlobals();
  const { runFleet } = await import('./fleet.ts');
  const outcomes: Outcome[] = [];
  for (const workload of workloads) outcomes.push(await runFleet(workload));
  process.stdout.write(JSON.stringify(outcomes));
}

void main(JSON.parse(process.argv[2] ?? '[]') as Workload[]);
