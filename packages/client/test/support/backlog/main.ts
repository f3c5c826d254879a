/** Drains the workloads in the first argument, and prints their traffic. Both are JSON arrays. */
import { replaceGlobals } from '../../e2e/simulator/globals.ts';
import type { Traffic, Workload } from './drain.ts';

async function main(workloads: readonly Workload[]): Promise<void> {
  replaceGlobals();
  const { drain } = await import('./drain.ts');
  const results: Traffic[] = [];
  for (const workload of workloads) results.push(await drain(workload));
  process.stdout.write(JSON.stringify(results));
}

void main(JSON.parse(process.argv[2] ?? '[]') as Workload[]);
