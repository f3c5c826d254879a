/** Prints the verdicts of a range of seeds as JSON. The arguments are the first seed and the number of seeds. */
import { replaceGlobals } from '../../e2e/simulator/globals.ts';

async function main(): Promise<void> {
  replaceGlobals();
  const { simulate } = await import('./run.ts');
  const [first = 0, count = 0] = process.argv.slice(2).map(Number);
  const verdicts = [];
  for (let seed = first; seed < first + count; seed += 1) verdicts.push(await simulate(seed));
  process.stdout.write(JSON.stringify(verdicts), () => process.exit());
}

void main();
