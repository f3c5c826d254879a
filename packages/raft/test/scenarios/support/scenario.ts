import { expect, it } from '@jest/globals';

/** Number of seeds per scenario. The environment variable raises it. */
const SEEDS = Number(process.env['RRMQ_SCENARIO_SEEDS'] ?? 10);

/** How often to yield to the event loop. */
const EVENT_LOOP_EVERY = 4096;

let drained = 0;

/** Resolves when all pending promise callbacks have run. */
export function drain(): Promise<void> {
  drained += 1;
  if (drained % EVENT_LOOP_EVERY === 0) return new Promise((resolve) => setImmediate(resolve));
  return new Promise((resolve) => process.nextTick(resolve));
}

/**
 * Defines a scenario, which is a script with a little randomness. It runs with seed 1, and then with the other seeds.
 * The title starts with the scenario ID.
 */
export function scenario(title: string, script: (seed: number) => Promise<void>): void {
  it(`${title} – the script`, async () => script(1));
  it(`${title} – seeds 2 to ${SEEDS}`, async () => {
    const failed: string[] = [];
    for (let seed = 2; seed <= SEEDS && failed.length < 3; seed += 1) {
      try {
        await script(seed);
      } catch (error) {
        failed.push(`seed ${seed}: ${error instanceof Error ? error.stack : String(error)}`);
      }
    }
    expect(failed).toEqual([]);
  });
}
