import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Cluster } from '../cluster/cluster.ts';
import { FAN_OUT_FLAGS } from '../fan-out/fan-out.ts';
import { PYTHON_ENV } from '../fan-out/programs.ts';
import { formatCell, median, type Row, Samples } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import { makeOrders } from '../load/orders.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { startRedis } from './redis.ts';
import { TOPICS } from './system.ts';

const PEERS = ['celery', 'dramatiq'] as const;
const HANDLERS = ['rrmq-threads', 'rrmq-asyncio'] as const;
const LIBRARIES = [...HANDLERS, 'rrmq-tasks', ...PEERS] as const;
/** These run in a worker command, as in production. */
const COMMANDS = ['rrmq-command', 'rrmq-async-tasks', 'rrmq-django', 'rrmq-async-django'] as const;

/** The workloads of `python/workloads.py`, with their libraries. */
const WORKLOADS = {
  publish: LIBRARIES,
  trickle: LIBRARIES,
  drain: [...HANDLERS, 'rrmq-tasks', ...COMMANDS, ...PEERS],
} as const;
type Workload = keyof typeof WORKLOADS;

/** Number of jobs in the workload `trickle`, which arrive over six seconds. */
const TRICKLE_JOBS = 60;

export const PYTHON_FLAGS = {
  python: FAN_OUT_FLAGS.python,
  work: flag.names('Workloads to measure', namesOf(WORKLOADS)).or(namesOf(WORKLOADS)),
  jobs: flag.count('Number of jobs in the workload publish', 20_000, 10).or(2000),
  backlogs: flag.counts('Numbers of jobs in the workload drain', 100_000).or([2000, 10_000]),
  rounds: flag.count('Number of rounds', 100).or(2),
  nodes: NODES_FLAG,
};
type Options = OptionsOf<typeof PYTHON_FLAGS>;

/** Time limit for one library in one round. */
const ROUND_MS_MAX = 300_000;

/** Compares Python producers and workers, with orders as jobs and a handler that only counts. */
export async function runPython(run: Run, options: Options): Promise<void> {
  const redis = await startRedis(run);
  const redisUrl = `redis://127.0.0.1:${(await redis.members(TOPICS.jobs))[0]?.port}`;
  const cluster = await Cluster.start(run, options);
  run.print(
    `RRMQ runs as a ${options.nodes}-node cluster. Celery and Dramatiq use one Redis ${redis.version} server that syncs every write.`,
  );
  const sizes = { publish: [options.jobs], trickle: [TRICKLE_JOBS], drain: options.backlogs };
  for (const work of new Set(options.work)) {
    for (const jobs of new Set(sizes[work]))
      run.table(await compareLibraries(run, { cluster, redisUrl }, work, { ...options, jobs }));
  }
}

async function compareLibraries(
  run: Run,
  { cluster, redisUrl }: { readonly cluster: Cluster; readonly redisUrl: string },
  work: Workload,
  { jobs, rounds, python = 'python3' }: Options,
): Promise<Row[]> {
  const libraries: readonly string[] = WORKLOADS[work];
  const orders = writeOrders(run, jobs);
  const rates = new Samples();
  const titles = new Map<string, string>();
  for (let round = 1; round <= rounds; round++) {
    for (const library of orderRound(libraries, round - 1)) {
      run.progress(`Round ${round}: ${library}, ${work}`);
      const topic = `${work}-${jobs}-${library}-${round}`;
      // A task creates its own topic, which then has the default settings of tasks.
      if (HANDLERS.some((each) => each === library)) await cluster.createTopics([topic]);
      const url = PEERS.some((each) => each === library) ? redisUrl : cluster.urls.join();
      const { rate, title } = await measure(run, python, [work, library, url, topic, orders]);
      rates.add(library, rate);
      titles.set(library, title);
    }
  }
  const computeRatio = (library: string, peer: string): number =>
    median(rates.of(library).map((rate, round) => rate / (rates.of(peer)[round] ?? NaN)));
  return libraries.map((library) => ({
    [`${work}, ${formatCell(jobs)} jobs`]: titles.get(library),
    'jobs/CPU s': median(rates.of(library)),
    '× Celery': computeRatio(library, 'celery'),
    '× Dramatiq': computeRatio(library, 'dramatiq'),
  }));
}

function writeOrders(run: Run, count: number): string {
  const file = join(run.directory, 'orders.json');
  writeFileSync(file, JSON.stringify(makeOrders(count, 1)));
  return file;
}

interface Measured {
  readonly rate: number;
  readonly title: string;
}

async function measure(run: Run, python: string, settings: readonly string[]): Promise<Measured> {
  const script = join(PACKAGE_DIRECTORY, 'python/workloads.py');
  const env = { ...PYTHON_ENV, BENCH_SETTINGS: JSON.stringify(settings) };
  // Django logs two lines for each task.
  const options = { env, timeout: ROUND_MS_MAX, maxBuffer: Infinity };
  const running = promisify(execFile)(python, [script], options);
  run.defer(() => running.child.kill());
  const { stdout } = await running;
  // Celery prints a line when it stops.
  return JSON.parse(/^\{.*/m.exec(stdout)?.[0] ?? '') as Measured;
}
