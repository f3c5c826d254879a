/** Counts the traffic of a worker that drains a backlog in the worker simulator. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { buildSync } from 'esbuild';
import type { Traffic, Workload } from '../support/backlog/drain.ts';

const CASES: readonly { title: string; workload: Workload; max: Traffic }[] = [
  {
    title: 'gets each job once, in large batches, if its handlers are fast',
    workload: { jobs: 3000, concurrency: 20 },
    max: { deliveries: 3000, receives: 12 },
  },
  {
    title: 'returns to large batches after one stall',
    workload: { jobs: 3000, concurrency: 1, burst: 5, stallsMax: 1 },
    max: { deliveries: 3100, receives: 50 },
  },
  {
    title: 'prefetches less if it stalls again and again',
    workload: { jobs: 2000, concurrency: 20, burst: 150 },
    max: { deliveries: 4000, receives: 200 },
  },
  {
    title: 'prefetches less if its durable jobs stall again and again',
    workload: { jobs: 1000, concurrency: 20, burst: 150, isDurable: true },
    max: { deliveries: 2000, receives: 150 },
  },
];

describe('a worker that drains a backlog', () => {
  let results: Traffic[];

  beforeAll(() => {
    // The simulator replaces the global timers, so it needs its own process.
    const { outputFiles } = buildSync({
      entryPoints: [fileURLToPath(new URL('../support/backlog/main.ts', import.meta.url))],
      write: false,
      bundle: true,
      platform: 'node',
      target: 'node20',
      conditions: ['@rrmq/source'],
      external: ['lmdb'],
    });
    const args = ['--input-type=commonjs', '-', JSON.stringify(CASES.map((each) => each.workload))];
    const input = outputFiles[0]?.text;
    results = JSON.parse(
      execFileSync(process.execPath, args, { input, encoding: 'utf8' }),
    ) as Traffic[];
  });

  it.each(CASES.map((each, index) => ({ ...each, index })))('$title', ({ max, index }) => {
    expect(results[index]?.deliveries).toBeLessThanOrEqual(max.deliveries);
    expect(results[index]?.receives).toBeLessThanOrEqual(max.receives);
  });
});
