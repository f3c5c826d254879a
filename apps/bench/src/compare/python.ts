import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Cluster } from '../cluster/cluster.ts';
import { median, Samples } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import { makeOrders } from '../load/orders.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { startRedis } from './redis.ts';
import { TOPICS } from './system.ts';

const LIBRARIES = ['rrmq-threads', 'rrmq-asyncio', 'rrmq-tasks', 'celery'] as const;

/** The workloads of `python/workloads.py`. */
const WORKLOADS = ['publish', 'trickle'] as const;
/** Number of jobs in the workload `trickle`, which arrive over six seconds. */
const TRICKLE_JOBS = 60;

export const PYTHON_FLAGS = {
  python: flag.path(
    'Python interpreter that has packages/python and apps/bench/python/requirements.txt installed (default: python3)',
  ),
  work: flag.names('Workloads to measure', WORKLOADS).or(WORKLOADS),
  jobs: flag.count('Number of jobs in the workload publish', 20_000, 10).or(2000),
  rounds: flag.count('Number of rounds', 100).or(2),
  nodes: NODES_FLAG,
};

/** Time limit for one library in one round. */
const ROUND_MS_MAX = 300_000;

/** Compares Python producers and workers, with orders as jobs and a handler that only counts. */
export async function runPython(run: Run, options: OptionsOf<typeof PYTHON_FLAGS>): Promise<void> {
  const redis = await startRedis(run);
  const redisUrl = `redis://127.0.0.1:${(await redis.members(TOPICS.jobs))[0]?.port}`;
  const cluster = await Cluster.start(run, options);
  run.print(
    `RRMQ runs as a ${options.nodes}-node cluster. Celery uses one Redis ${redis.version} server that syncs every write.`,
  );

  for (const work of new Set(options.work)) {
    const rates = new Samples();
    const versions = new Map<string, string>();
    for (let round = 1; round <= options.rounds; round++) {
      for (const library of orderRound(LIBRARIES, round - 1)) {
        run.progress(`Round ${round}: ${library}, ${work}`);
        const topic = `${work}-${library}-${round}`;
        const isRrmq = library !== 'celery';
        if (isRrmq) await cluster.createTopics([topic]);
        const { rate, version } = await measure(run, options.python ?? 'python3', [
          work,
          library,
          isRrmq ? cluster.urls.join() : redisUrl,
          topic,
          writeOrders(run, work === 'publish' ? options.jobs : TRICKLE_JOBS),
        ]);
        rates.add(library, rate);
        versions.set(library, version);
      }
    }
    const computeRatio = (library: string): number =>
      median(rates.of(library).map((rate, round) => rate / (rates.of('celery')[round] ?? NaN)));
    run.table(
      LIBRARIES.map((library) => ({
        [work]: `${library} ${versions.get(library)}`,
        'jobs/CPU s': median(rates.of(library)),
        '× Celery': computeRatio(library),
      })),
    );
  }
}

function writeOrders(run: Run, count: number): string {
  const file = join(run.directory, 'orders.json');
  writeFileSync(file, JSON.stringify(makeOrders(count, 1)));
  return file;
}

interface Measured {
  readonly rate: number;
  readonly version: string;
}

async function measure(run: Run, python: string, args: readonly string[]): Promise<Measured> {
  const script = join(PACKAGE_DIRECTORY, 'python/workloads.py');
  const running = promisify(execFile)(python, [script, ...args], { timeout: ROUND_MS_MAX });
  run.defer(() => running.child.kill());
  const { stdout } = await running;
  return JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as Measured;
}
