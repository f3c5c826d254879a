/** Checks that no job waits while a worker is idle. All times are simulated, so they are exact. */
import { beforeAll, describe, expect, it } from '@jest/globals';
import { SimRandom } from '@rrmq/raft/testing';
import type { Outcome, Workload } from '../support/fleet/fleet.ts';
import { runSimulation } from './simulator/bundle.ts';

/** The slowest simulated request to a nearby node, including its commit. */
const ROUND_TRIP_MS = 9;

/** A free slot may wait for a request in flight, for its own, and for its job's start report. */
const IDLE_MS_MAX = 3 * ROUND_TRIP_MS;

const QUICK = { jobs: 200, jobMs: [0, 2] } as const;

/** Returns idle workers that have learned to prefetch, and a batch that fits their slots. */
function generate(seed: number): Workload {
  const random = new SimRandom(seed);
  const length = random.between(2, 8);
  const workers = Array.from({ length }, () => random.pick([1, 1, 2, 5, 20]));
  const slots = workers.reduce((sum, each) => sum + each);
  return {
    seed,
    workers,
    warmUp: { jobs: 200, jobMs: [0, random.pick([0, 2, 30])] },
    restMs: random.pick([20, 300, 3000]),
    jobs: random.pick([slots, random.between(2, slots)]),
    jobMs: [100, 1500],
    isBlocking: random.pick([false, true]),
  };
}

const GENERATED = Array.from({ length: 16 }, (_, index) => generate(index + 1));

const DISTANT = { workers: [10], jobs: 200, jobMs: [25, 75], roundTripMs: 80 } as const;

const NAMED = {
  // The earlier jobs end one by one, while each worker's request is already waiting.
  even: {
    workers: [20, 20, 20, 20],
    warmUp: { jobs: 76, jobMs: [50, 200] },
    restMs: 20,
    jobs: 40,
    jobMs: [200, 200],
  },
  surplus: { workers: [1, 1, 1, 1], warmUp: QUICK, jobs: 20, jobMs: [100, 1500] },
  paused: { workers: [1, 1, 1, 1], jobs: 200, jobMs: [20, 20], pauseAtMs: 500 },
  unlimited: DISTANT,
  looseLimit: { ...DISTANT, limit: 100 },
  tightLimit: { ...DISTANT, workers: [20], limit: 10 },
} as const satisfies Record<string, Workload>;

const outcomes = new Map<Workload, Outcome | undefined>();

beforeAll(async () => {
  const workloads = [...GENERATED, ...Object.values(NAMED)];
  const main = new URL('../support/fleet/main.ts', import.meta.url);
  const results = await runSimulation<Outcome[]>(main, JSON.stringify(workloads));
  for (const [index, workload] of workloads.entries()) outcomes.set(workload, results[index]);
});

describe('a fleet of workers', () => {
  it.each(GENERATED)('starts a batch that fits its free slots at once (seed $seed)', (workload) => {
    expect(outcomes.get(workload)?.idleMs).toBeLessThanOrEqual(IDLE_MS_MAX);
    expect(outcomes.get(workload)?.deliveries).toBe(workload.jobs);
  });

  it('shares a batch evenly, including the slots that became free after the requests', () => {
    expect(outcomes.get(NAMED.even)).toMatchObject({ shares: [10, 10, 10, 10], deliveries: 40 });
  });

  it('stays busy if a larger batch of slow jobs follows quick ones', () => {
    expect(outcomes.get(NAMED.surplus)?.idleMs).toBeLessThanOrEqual(IDLE_MS_MAX);
  });

  it('starts at most two jobs per worker after its topic is paused', () => {
    expect(outcomes.get(NAMED.paused)?.startedWhilePaused).toBeLessThanOrEqual(8);
  });
});

describe('a distant worker', () => {
  const tripMs = DISTANT.roundTripMs + ROUND_TRIP_MS;
  const jobsPerSlot = 20;
  const meanJobMs = 50;

  it('waits for the network only until it has measured its first jobs', () => {
    expect(outcomes.get(NAMED.unlimited)?.totalMs).toBeLessThan(
      jobsPerSlot * meanJobMs + 4 * tripMs,
    );
  });

  it.each(['looseLimit', 'tightLimit'] as const)(
    'waits one round trip per job with a %s',
    (name) => {
      const outcome = outcomes.get(NAMED[name]);
      expect(outcome?.totalMs).toBeLessThan((jobsPerSlot + 1) * (meanJobMs + tripMs));
      expect(outcome).toMatchObject({ runningMax: 10, deliveries: DISTANT.jobs });
    },
  );
});
