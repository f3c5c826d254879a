import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { type SeedRequest, Worker } from '../src/campaign/worker.ts';
import {
  CHAT_PATHS,
  DURABLE_PATHS,
  JOB_PATHS,
  LONG_POLL_PATHS,
  MOVE_PATHS,
  QUOTA_PATHS,
  UNIQUE_PATHS,
  WORKFLOW_PATHS,
} from '../src/coverage.ts';
import type { Report } from '../src/report.ts';
import {
  hasApplyDelay,
  hasChats,
  hasDurableJobs,
  hasJobs,
  hasLongPolls,
  hasMoves,
  hasQuotas,
  hasUniqueJobs,
  workflowSeed,
} from '../src/seeds.ts';
import { readRegressions, replay } from '../src/shrink.ts';

// Run all seeds in a single child process of the built simulator. Jest slows down every promise, and the first seeds in
// a new process take several times longer than later ones.
const worker = new Worker(join(import.meta.dirname, '../dist/main.js'));
afterAll(() => worker[Symbol.dispose]());

async function runShort(request: SeedRequest) {
  const result = await worker.run({ ...request, length: 'short' });
  if (!result.ok) throw new Error(result.error);
  return result;
}

/** `seed-sample.test.ts` runs the first ten seeds. Use `pnpm simulate --seeds 2000` to run more. */
const SEEDS = Array.from({ length: 40 }, (_, n) => n + 11);

describe('simulated clusters', () => {
  it.each(SEEDS)('pass all checks for seed %i', async (seed) => {
    await expect(runShort({ seed })).resolves.toBeDefined();
  });

  it.each([300, 302, 303, 308, 310, ...[300, 309, 311, 313, 314].map(workflowSeed)])(
    'pass all checks for seed %i, whose followers defer their entries',
    async (seed) => {
      expect(hasApplyDelay(seed)).toBe(true);
      await expect(runShort({ seed })).resolves.toBeDefined();
    },
  );

  it('run without injected faults when no family is enabled', async () => {
    const { report } = await runShort({ seed: 1, families: [] });
    expect(report.faults).toEqual({});
    expect(report.injections).toBe(0);
  });
});

/** Fault families and the rare code paths that they must reach. */
const EXPECTED_PATHS: readonly (readonly [readonly string[], readonly string[]])[] = [
  [
    ['full-disks', 'failing-disks'],
    ['disk-full', 'store-full', 'write-failed'],
  ],
  [
    ['slow-disks', 'versions'],
    ['slow-disk', 'leader-applied-before-own-disk', 'unknown-version-refused'],
  ],
  [
    ['corruption', 'wipes'],
    ['corruption-refused', 'flip-without-effect', 'wiped-node-refused', 'node-replaced'],
  ],
  [['snapshots'], ['snapshot-interrupted', 'snapshot-after-interruption']],
  [['installs'], ['acknowledged-while-installing', 'snapshot-before-own-disk']],
  [['membership'], ['leader-ended-in-joint-configuration']],
];

/** Maximum number of seeds needed to reach those paths. The first few seeds are usually enough. */
const COVERAGE_SEEDS = 20;

describe('fault families', () => {
  it.each(EXPECTED_PATHS)('%j reach the code paths that they target', async (families, paths) => {
    const missing = new Set(paths);
    for (let seed = 1; seed <= COVERAGE_SEEDS && missing.size > 0; seed += 1) {
      const { seen } = (await runShort({ seed, families })).report;
      for (const path of paths) if ((seen[path] ?? 0) > 0) missing.delete(path);
    }
    expect([...missing]).toEqual([]);
  });
});

const WORKFLOW_SEEDS = 15;

/** Paths that only longer campaigns reach. */
const TOO_RARE = [
  'changed-while-blocking-its-key',
  'evictions-deferred',
  'follow-up-too-late',
  'plan-void',
  'poll-outlived-leader',
  'poll-unknown',
  'retention-removed',
  'run-late',
  'run-missed',
  'step-deleted-with-topic',
  'step-resumed',
];

describe('workflow seeds', () => {
  it(`pass all checks and reach the workflow code paths within ${WORKFLOW_SEEDS} seeds`, async () => {
    const missing = new Set<string>(WORKFLOW_PATHS.filter((path) => !TOO_RARE.includes(path)));
    for (let number = 1; number <= WORKFLOW_SEEDS; number += 1) {
      const { seen } = (await runShort({ seed: workflowSeed(number) })).report;
      for (const path of missing) if ((seen[path] ?? 0) > 0) missing.delete(path);
    }
    expect([...missing]).toEqual([]);
  });

  it('are deterministic', async () => {
    const hashOf = async () => (await runShort({ seed: workflowSeed(4) })).report.traceHash;
    expect(await hashOf()).toBe(await hashOf());
  });
});

/** The test stops as soon as it has reached every path, which takes far fewer seeds. */
const JOB_SEEDS_MAX = 40;

describe('seeds with job clients', () => {
  it('pass all checks and reach the job code paths', async () => {
    const missing = new Set<string>(JOB_PATHS.filter((path) => !TOO_RARE.includes(path)));
    const seeds = Array.from({ length: 4 * JOB_SEEDS_MAX }, (_, n) => workflowSeed(n + 1));
    for (const seed of seeds.filter(hasJobs)) {
      if (missing.size === 0) break;
      const { seen } = (await runShort({ seed })).report;
      for (const path of missing) if ((seen[path] ?? 0) > 0) missing.delete(path);
    }
    expect([...missing]).toEqual([]);
  });
});

describe.each([
  { name: 'move clients', paths: MOVE_PATHS, hasClients: hasMoves },
  { name: 'durable jobs', paths: DURABLE_PATHS, hasClients: hasDurableJobs },
  { name: 'conversations', paths: CHAT_PATHS, hasClients: hasChats },
  { name: 'unique jobs', paths: UNIQUE_PATHS, hasClients: hasUniqueJobs },
  { name: 'shared rates', paths: QUOTA_PATHS, hasClients: hasQuotas },
  { name: 'long polls', paths: LONG_POLL_PATHS, hasClients: hasLongPolls },
])('seeds with $name', ({ paths, hasClients }) => {
  it('pass all checks and reach their code paths', async () => {
    const missing = new Set<string>(paths.filter((path) => !TOO_RARE.includes(path)));
    const seeds = Array.from({ length: 320 }, (_, n) => workflowSeed(n + 1));
    for (const seed of seeds.filter(hasClients)) {
      if (missing.size === 0) break;
      const { seen } = (await runShort({ seed })).report;
      for (const path of missing) if ((seen[path] ?? 0) > 0) missing.delete(path);
    }
    expect([...missing]).toEqual([]);
  });
});

/** A seed with several fault families. */
const MIXED = 11;

async function faultsOf(without: ReadonlySet<number>): Promise<{ drawn: string[]; done: Report }> {
  const { report, timeline } = await runShort({ seed: MIXED, without, withTimeline: true });
  const drawn = timeline
    .filter(({ who }) => who.startsWith('fault'))
    .map(({ atMs, who, what }) => `${atMs} ${who} ${what.replace(' (skipped)', '')}`);
  return { done: report, drawn };
}

describe('skipping faults', () => {
  it('does not change the order or timing of later faults', async () => {
    const all = await faultsOf(new Set());
    const skipped = new Set([...all.drawn.keys()].filter((number) => number % 3 !== 1));
    const some = await faultsOf(skipped);
    expect(all.drawn.length).toBeGreaterThan(15);
    expect(all.done.injections).toBe(all.drawn.length);
    expect(some.drawn).toEqual(all.drawn);
    expect(totalOf(some.done.faults)).toBe(all.drawn.length - skipped.size);
  });

  it('by number can disable every fault in a seed', async () => {
    const { done } = await faultsOf(new Set(Array.from({ length: 1_000 }).keys()));
    expect(done.injections).toBeGreaterThan(15);
    expect(done.faults).toEqual({});
  });
});

const totalOf = (counts: Readonly<Record<string, number>>): number =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

const cases = readRegressions(join(import.meta.dirname, '../regressions'));

describe('regression cases', () => {
  it(`all pass (${cases.length} cases)`, async () => {
    const failed: string[] = [];
    for (const { found, ...each } of cases) {
      const kind = await replay({ found, ...each }, worker);
      if (kind === 'failed') failed.push(`seed ${each.seed}: ${found}`);
      if (kind === 'stale') {
        const text = `seed ${each.seed} draws different faults than its regression case lists. Replace the case with a scenario test: ${found}`;
        process.stderr.write(`simulator.test: ${text}\n`);
      }
    }
    expect(failed).toEqual([]);
  });

  it('are reported as stale when the seed draws different faults', async () => {
    const stale = { seed: 7, length: 'short', keep: { 0: 'no such fault' }, found: '' } as const;
    expect(await replay(stale, worker)).toBe('stale');
  });
});
