/** Plays the races of the seeds from the first argument to the second, and prints their outcomes. */
import { replaceGlobals } from '../../e2e/simulator/globals.ts';
import type { Comparison } from './races.ts';

async function main(firstSeed: number, lastSeed: number): Promise<void> {
  replaceGlobals();
  const { compareRaces } = await import('./races.ts');
  const comparisons: Comparison[] = [];
  for (let seed = firstSeed; seed <= lastSeed; seed++) comparisons.push(await compareRaces(seed));
  process.stdout.write(JSON.stringify(comparisons));
}

void main(Number(process.argv[2]), Number(process.argv[3]));
