/** Runs a sample of the generated handlers in both Python engines, with real workers and a real queue. */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startConnected } from '@rrmq/test-support/embedded';
import { BATCH_SIZE, runBatch } from '../support/generated-handlers/python-sample.ts';

const FIRST_SEED = Number(process.env['RRMQ_PYTHON_SEED'] ?? 1);

/** The number of programs for each engine, which is rounded up to whole batches. */
const HANDLERS = Number(process.env['RRMQ_PYTHON_HANDLERS'] ?? BATCH_SIZE);

const seeds = Array.from({ length: Math.ceil(HANDLERS / BATCH_SIZE) }, (_, at) => FIRST_SEED + at);

const isEnabled = process.env['RRMQ_TEST_PYTHON'] === '1';

(isEnabled ? describe : describe.skip)('generated handlers in Python', () => {
  let connected: Awaited<ReturnType<typeof startConnected>>;

  beforeAll(async () => {
    connected = await startConnected();
  });

  afterAll(async () => connected[Symbol.asyncDispose]());

  it.each(seeds)('break no rule in either engine with seed %d', async (seed) => {
    const { client, queue } = connected;
    // A batch mostly waits, so both engines run at once.
    const outcomes = await Promise.all(
      (['asyncio', 'threads'] as const).map((engine) => runBatch(client, queue.url, engine, seed)),
    );
    expect(outcomes.flatMap(({ failures }) => failures).join('\n\n')).toBe('');
    for (const { restarts, runs } of outcomes) {
      expect(restarts).toBeGreaterThan(0);
      expect(runs).toBeGreaterThan(BATCH_SIZE);
    }
  });
});
