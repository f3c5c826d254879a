import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { Worker } from '../src/campaign/worker.ts';

// `npm test` runs this file. `simulator.test.ts` runs many more seeds.
describe('a short simulation', () => {
  it('injects faults and passes all checks for seed 301', async () => {
    using worker = new Worker(join(import.meta.dirname, '../dist/main.js'));
    const result = await worker.run({ seed: 301, length: 'short' });
    if (!result.ok) throw new Error(result.error);
    expect(result.report.injections).toBeGreaterThan(0);
  });
});
