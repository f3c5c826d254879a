/** Counts the requests of real workers on a lightly used topic. All times are simulated, so they are exact. */
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { observeAll } from '../support/light-traffic/situations.ts';
import { runSimulation } from './simulator/bundle.ts';

let seen: Awaited<ReturnType<typeof observeAll>>;

beforeAll(async () => {
  seen = await runSimulation(new URL('../support/light-traffic/main.ts', import.meta.url));
});

describe('a lone job', () => {
  it.each([
    ['an instant handler', 'instantJobs', 1],
    ['a slow handler that fills the last slot', 'slowJobs', 1],
    ['a slow handler beside free slots', 'slowJobsWithFreeSlots', 2],
  ] as const)('with %s (%s) takes %i of the worker’s requests', (_, situation, requestsPerJob) => {
    expect(seen[situation]).toMatchObject({ acked: 20, requests: 20 * requestsPerJob });
    // The next job arrives 200 ms after the ack.
    expect(seen[situation].slowestMs).toBeLessThan(20);
  });
});

it('a request that carries several acks is not held, so that the next batch has time to grow', () => {
  expect(seen.batches.acked).toBe(60);
  expect(seen.batches.requests).toBeGreaterThanOrEqual(2 * 20);
});

it('a proxy that mishandles interim responses causes ever rarer timeouts, and no lost job', () => {
  expect(seen.mishandledInterims).toEqual({ acked: 100, retries: 2 });
});

describe('an idle worker', () => {
  it('sends two requests in two minutes, and then gets a job at once', () => {
    expect(seen.idle).toEqual({ requests: ['receive', 'receive'], deliveries: [1], retries: 0 });
  });

  it('gets no job once it has been frozen for two seconds', () => {
    expect(seen.frozenWorker).toEqual({ first: [], second: [1] });
  });

  it('gets no job after it has paused', () => {
    expect(seen.pausedWorker).toEqual({ first: [], second: [1] });
  });

  it('notices a silent node within three seconds, and retries although its request is old', () => {
    expect(seen.frozenNode.noticedAfterMs).toBeLessThan(3000);
    expect(seen.frozenNode.deliveries).toEqual([1]);
  });

  it('stops and pauses without waiting for its held request', () => {
    expect(Math.max(seen.stopMs, seen.pauseMs)).toBeLessThan(50);
  });

  it('returns to short polls when its topic gets a limit', () => {
    expect(seen.requestsAfterLimit).toBeGreaterThanOrEqual(4);
  });
});
