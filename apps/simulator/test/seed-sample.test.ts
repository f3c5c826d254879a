import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { Worker } from '../src/campaign/worker.ts';
import { workflowSeed } from '../src/seeds.ts';

const worker = new Worker(join(import.meta.dirname, '../dist/main.js'));
afterAll(() => worker[Symbol.dispose]());

/** Every change must pass these seeds. `simulator.test.ts` runs many more. */
const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, ...[301, 302, 303, 304, 305].map(workflowSeed)];

describe('simulated clusters', () => {
  it.each(SEEDS)('pass all checks for seed %i', async (seed) => {
    const result = await worker.run({ seed, length: 'short' });
    expect(result.ok ? undefined : result.error).toBeUndefined();
  });
});
