/** Runs every situation of a lightly used topic, and prints the observations as JSON. */
import { replaceGlobals } from '../../e2e/simulator/globals.ts';

async function main(): Promise<void> {
  replaceGlobals();
  const { observeAll } = await import('./situations.ts');
  process.stdout.write(JSON.stringify(await observeAll()));
}

void main();
