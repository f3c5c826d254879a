import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Cluster } from '../cluster/cluster.ts';
import { median, Samples } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf, parseCount } from '../flags.ts';
import { makeOrders } from '../load/orders.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { TOPICS } from './system.ts';

const RRMQ = ['rrmq-threads', 'rrmq-asyncio'] as const;
const PEERS = { bullmq: 'BullMQ', celery: 'Celery' };

interface Workload {
  readonly unit: string;
  readonly peers: readonly (keyof typeof PEERS)[];
  readonly countJobs: (jobs: number, isRrmq: boolean) => number;
}

/** The workloads of `python/workloads.py`. */
const WORKLOADS = {
  backlog: {
    unit: 'jobs/s',
    peers: ['bullmq', 'celery'],
    // RRMQ prefetches up to 1,000 jobs, so a small backlog would measure little more than its buffer.
    countJobs: (jobs, isRrmq) => (isRrmq ? jobs * 10 : jobs),
  },
  publish: { unit: 'jobs/CPU s', peers: ['celery'], countJobs: (jobs) => jobs },
  // The jobs arrive over six seconds.
  trickle: { unit: 'jobs/CPU s', peers: ['celery'], countJobs: () => 60 },
} satisfies Record<string, Workload>;

export const PYTHON_FLAGS = {
  python: flag.path(
    'Python interpreter that has packages/python and apps/bench/python/requirements.txt installed (default: python3)',
  ),
  work: flag.names('Workloads to measure', namesOf(WORKLOADS)).or(namesOf(WORKLOADS)),
  jobs: flag
    .custom(
      "Number of jobs to publish or drain. RRMQ's backlog is ten times as large",
      '<n>',
      (text) => parseCount(text, 20_000, 10),
    )
    .or(2000),
  concurrency: flag.counts('Concurrency settings for the backlog', 100).or([1, 20]),
  rounds: flag.count('Number of rounds', 100).or(2),
  nodes: NODES_FLAG,
};

/** Time limit for one library in one round. */
const ROUND_MS_MAX = 300_000;

/** Compares Python producers and workers, with orders as jobs and a handler that only counts. */
export async function runPython(run: Run, options: OptionsOf<typeof PYTHON_FLAGS>): Promise<void> {
  const redis = await (await import('./redis.ts')).startRedis(run);
  const redisUrl = `redis://127.0.0.1:${(await redis.members(TOPICS.jobs))[0]?.port}`;
  const cluster = await Cluster.start(run, options);
  run.print(
    `RRMQ runs as a ${options.nodes}-node cluster. BullMQ and Celery use one Redis ${redis.version} server that syncs every write.`,
  );

  async function compare(work: keyof typeof WORKLOADS, concurrency: number): Promise<void> {
    const { unit, peers, countJobs }: Workload = WORKLOADS[work];
    const title = work === 'backlog' ? `concurrency ${concurrency}` : work;
    const libraries = [...RRMQ, ...peers];
    const rates = new Samples();
    const versions = new Map<string, string>();
    for (let round = 1; round <= options.rounds; round++) {
      for (const library of libraries) {
        run.progress(`Round ${round}: ${library}, ${title}`);
        const topic = `${work}-${library}-${concurrency}-${round}`;
        const isRrmq = !(library in PEERS);
        if (isRrmq) await cluster.createTopics([topic]);
        const { rate, version } = await measure(run, options.python ?? 'python3', [
          work,
          library,
          isRrmq ? cluster.urls.join() : redisUrl,
          topic,
          String(concurrency),
          writeOrders(run, countJobs(options.jobs, isRrmq)),
        ]);
        rates.add(library, rate);
        versions.set(library, version);
      }
    }
    const computeRatio = (library: string, peer: string): number =>
      median(rates.of(library).map((rate, round) => rate / (rates.of(peer)[round] ?? NaN)));
    run.table(
      libraries.map((library) => ({
        [title]: `${library} ${versions.get(library)}`,
        [unit]: median(rates.of(library)),
        ...Object.fromEntries(
          peers.map((peer) => [`× ${PEERS[peer]}`, computeRatio(library, peer)]),
        ),
      })),
    );
  }

  for (const work of new Set(options.work)) {
    for (const concurrency of work === 'backlog' ? options.concurrency : [1]) {
      await compare(work, concurrency);
    }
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
