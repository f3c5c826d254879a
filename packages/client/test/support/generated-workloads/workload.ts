/** Generates an application and what happens to it. Even seeds are healthy, and odd seeds have one outage. */
import type { SimRandom } from '@rrmq/raft/testing';

/** The problem that each outage must cause. */
export const OUTAGES = {
  'all-fail': 'jobs-failing',
  'all-time-out': 'jobs-failing',
  'name-fails': 'jobs-failing',
  'worker-dies': 'no-worker',
  'worker-crashes': 'workers-crashing',
  'handler-hangs': 'job-stuck',
  'tenant-fails': 'jobs-dying',
  'one-worker-fails': 'jobs-dying',
  'share-fails': 'jobs-dying',
  'tenant-expires': 'jobs-dying',
  'slow-growth': 'backlog-growing',
} as const;

type Outage = keyof typeof OUTAGES;

/** The pause between publishes, the jobs per publish, and the number of publishes in a healthy period. */
const PACES = {
  nightly: (random: SimRandom) => ({ pauseMs: 86_400_000, size: 1, rounds: random.between(1, 2) }),
  'nightly-batch': (random: SimRandom) => ({
    pauseMs: 86_400_000,
    size: random.between(10, 100),
    rounds: 1,
  }),
  slow: (random: SimRandom) => ({ pauseMs: random.between(8000, 20_000), size: 1, rounds: 5 }),
  steady: (random: SimRandom) => ({ pauseMs: random.between(2000, 4000), size: 1, rounds: 12 }),
  busy: (random: SimRandom) => ({ pauseMs: 2000, size: random.between(5, 15), rounds: 6 }),
};

export type Workload = ReturnType<typeof generateWorkload>;

export function generateWorkload(random: SimRandom, seed: number) {
  // The outages take turns, so that a short run has all of them.
  const outages = Object.keys(OUTAGES) as Outage[];
  const outage = seed % 2 === 1 ? outages[(seed >> 1) % outages.length] : undefined;
  const isPartial = outage !== undefined && OUTAGES[outage] === 'jobs-dying';
  const isGrowing = outage === 'slow-growth';
  const anyPace = random.pick(['nightly', 'nightly-batch', 'slow', 'steady', 'busy'] as const);
  const usualPace = isPartial ? random.pick(['steady', 'busy'] as const) : anyPace;
  const pace = isGrowing ? 'steady' : usualPace;
  // A hang is an outage only if the jobs are usually short, and a crash shows only when a lease expires.
  const needsExpiry = outage === 'worker-crashes' || outage === 'handler-hangs';
  const isLong = pace !== 'busy' && !needsExpiry && !isGrowing && random.chance(0.2);
  const leaseMs = random.pick(needsExpiry ? [10_000, 30_000] : [10_000, 30_000, 1_800_000]);
  const maxFailures = isPartial || isGrowing ? 1 : random.pick([1, 3, 5]);
  return {
    outage,
    pace,
    ...PACES[pace](random),
    handler: random.pick(['plain', 'plain', 'steps', 'step-policy']),
    /** What a durable handler waits for after its charge. */
    sleepMs: random.pick([0, 5000, 3 * 86_400_000]),
    runMs: isLong ? random.between(55_000, 65_000) : random.between(1, 300),
    jobTimeoutMs:
      isLong || (outage !== 'handler-hangs' && random.chance(0.3)) ? 1_800_000 : undefined,
    reportsProgress: isLong && random.chance(0.5),
    concurrency: isLong || outage === 'all-time-out' ? 100 : random.pick(isGrowing ? [1] : [5, 20]),
    /** Whether each tenant has a key, with a concurrency limit that it never reaches. */
    hasKeys: isPartial || isGrowing,
    /** The share of jobs that the outage `share-fails` affects. */
    failingShare: random.between(20, 80) / 100,
    alerts: {
      maxDeadShare: random.pick([0.1, 0.1, 0.02]),
      maxFailedShare: random.pick([0.667, 0.667, 0.5]),
      maxWaitMs: isGrowing ? 45_000 : 600_000,
    },
    names: outage === 'name-fails' || random.chance(0.5) ? ['checkout', 'renewal', 'refund'] : [],
    /** The shares of jobs that are rejected, and of attempts that fail by chance. */
    declined: random.pick([0, 0.05]),
    flaky: maxFailures === 1 ? 0 : random.pick([0, 0.05]),
    leaseMs,
    maxFailures,
    backoffMs: random.pick([1000, 10_000]),
    hasRetention: random.chance(0.5),
    deadLetters: random.pick(['kept', 'dropped', 'moved', 'drained']),
    /** Each happens once, at a random time. */
    events: (['failover', 'restart', 'deploy', 'crash'] as const).filter(
      (event) => random.chance(0.35) && (event !== 'crash' || leaseMs < 60_000),
    ),
  };
}
