/** Counts the traffic of a worker that drains a backlog in the worker simulator. */
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { Traffic, Workload } from '../support/backlog/drain.ts';
import { runSimulation } from './simulator/bundle.ts';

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

  beforeAll(async () => {
    const main = new URL('../support/backlog/main.ts', import.meta.url);
    results = await runSimulation(main, JSON.stringify(CASES.map((each) => each.workload)));
  });

  it.each(CASES.map((each, index) => ({ ...each, index })))('$title', ({ max, index }) => {
    expect(results[index]?.deliveries).toBeLessThanOrEqual(max.deliveries);
    expect(results[index]?.receives).toBeLessThanOrEqual(max.receives);
  });
});
