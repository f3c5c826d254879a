/** Counts the traffic of a worker that drains a backlog in the worker simulator. */
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { Drained, Traffic, Workload } from '../support/backlog/drain.ts';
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

it('a worker with a concurrency of 1 keeps the order when it releases prefetched jobs', async () => {
  const workloads: Workload[] = [
    { jobs: 300, concurrency: 1, burst: 23, disruption: 'stall' },
    { jobs: 200, concurrency: 1, disruption: 'pause' },
  ];
  const main = new URL('../support/backlog/main.ts', import.meta.url);
  const results = await runSimulation<Drained[]>(main, JSON.stringify(workloads));
  expect(results.map(({ swaps }) => swaps)).toEqual([0, 0]);
  for (const [index, { jobs }] of workloads.entries())
    expect(results[index]?.deliveries).toBeGreaterThan(jobs);
});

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
