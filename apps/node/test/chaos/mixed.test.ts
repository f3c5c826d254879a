import { describe, expect, it } from '@jest/globals';
import { Workload } from './support/mixed/workload.ts';

/** `pnpm test:long mixed --minutes 30 --seed 7` runs the long version. */
const SEED = Number(process.env['RRMQ_CHAOS_SEED'] ?? '1');
const DURATION_MS = Number(process.env['RRMQ_CHAOS_MINUTES'] ?? '0') * 60_000;

/** The last era starts before the end of the duration, and can take minutes on an overloaded machine. */
const OVERTIME_MS = 15 * 60_000;

describe('every /v1 feature on the same topics, with kills and restores', () => {
  it(
    `keeps every guarantee and exercises every endpoint (seed ${SEED})`,
    async () => {
      await using workload = new Workload(SEED);
      const report = () =>
        process.stdout.write(`Mixed workload, seed ${SEED}: ${workload.summary}\n`);
      await workload.run(DURATION_MS, report);
      report();

      const { violations, signal } = workload.history;
      const unexercised = signal.aborted ? [] : workload.unexercised;
      expect({ violations, unexercised }).toEqual({ violations: [], unexercised: [] });
    },
    DURATION_MS + OVERTIME_MS,
  );
});
