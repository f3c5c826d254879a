import { randomUUID } from 'node:crypto';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { median, Samples } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import type { Run } from '../run.ts';
import type { WorkerSettings } from './fleet-worker.ts';
import { type CreateQueue, startBullmq, startRrmq } from './servers.ts';
import { Workers } from './workers.ts';
import { warmUp, type Workload, WORKLOADS } from './workloads.ts';

const TITLES = {
  javascript: 'JavaScript',
  python: 'Python',
  'python-asyncio': 'asyncio',
  bullmq: 'BullMQ',
} satisfies Record<WorkerSettings['library'], string>;

export const FLEET_FLAGS = {
  work: flag
    .names('Workloads (see docs/internals/benchmarks.md)', namesOf(WORKLOADS))
    .or(namesOf(WORKLOADS)),
  systems: flag.names('Workers to measure', namesOf(TITLES)).or(['javascript', 'python', 'bullmq']),
  rounds: flag.count('Number of rounds, each of which measures every system', 100).or(1),
  nodes: NODES_FLAG,
  from: flag.path('Path to a built checkout of another RRMQ commit to include in the comparison'),
  python: flag.path(
    'Python interpreter that has the dependencies of packages/python installed (default: python3)',
  ),
};
type FleetOptions = OptionsOf<typeof FLEET_FLAGS>;

/** A worker library and its running servers. */
interface Column extends Pick<WorkerSettings, 'library' | 'from'> {
  readonly title: string;
  readonly createQueue: CreateQueue;
}

/** Measures how well each system spreads jobs across worker processes. */
export async function runFleet(run: Run, options: FleetOptions): Promise<void> {
  const columns = await startColumns(run, options);
  const rows = [];
  for (const work of new Set(options.work)) {
    const workload = WORKLOADS[work];
    const results = new Samples();
    for (let round = 1; round <= options.rounds; round++) {
      for (const column of orderRound(columns, round - 1)) {
        run.progress(`Round ${round}: ${column.title}, ${work}`);
        const result = await run.withChildRun((child) => measure(child, workload, column, options));
        results.add(column.title, result);
      }
    }
    const cells = columns.map(({ title }) => [title, median(results.of(title))] as const);
    const { unit, ideal } = workload;
    rows.push({ workload: work, unit, ...Object.fromEntries(cells), ideal });
  }
  run.table(rows);
}

async function startColumns(run: Run, options: FleetOptions): Promise<Column[]> {
  const sdks = [...new Set(options.systems)].filter((library) => library !== 'bullmq');
  const columns: Column[] = [];
  const addBuild = async (suffix: string, from?: string) => {
    if (sdks.length === 0) return;
    const createQueue = await startRrmq(run, options.nodes, from);
    for (const library of sdks)
      columns.push({ title: TITLES[library] + suffix, library, from, createQueue });
  };
  await addBuild('');
  if (options.from !== undefined) await addBuild(' before', options.from);
  if (options.systems.includes('bullmq')) {
    const createQueue = await startBullmq(run);
    columns.push({ title: TITLES.bullmq, library: 'bullmq', from: undefined, createQueue });
  }
  return columns;
}

/** Runs a workload once, with a new queue and new workers. */
async function measure(
  run: Run,
  workload: Workload,
  { library, from, createQueue }: Column,
  { python = 'python3' }: FleetOptions,
): Promise<number> {
  const { concurrency, limit, roundTripMs } = workload;
  const topic = `fleet-${randomUUID()}`;
  const queue = await createQueue(run, topic, limit);
  const urls = roundTripMs ? await startProxies(run, queue.urls, roundTripMs) : queue.urls;
  const settings = { library, urls, topic, concurrency, from };
  const workers = await Workers.start(run, workload.workers, settings, python);
  await warmUp(workload, queue, workers);
  return workload.measure(queue, workers);
}

/** Returns URLs that lead to the same servers with a network delay. */
async function startProxies(
  run: Run,
  urls: readonly string[],
  roundTripMs: number,
): Promise<string[]> {
  const proxies = await TestProxy.startAll(urls, []);
  for (const proxy of proxies) {
    proxy.latencyMs = roundTripMs / 2;
    run.defer(() => proxy[Symbol.dispose]());
  }
  return proxies.map(({ url }) => url);
}
