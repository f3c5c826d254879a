// The rows of the fleet benchmark. See "fleet" in docs/internals/benchmarks.md.
import { setTimeout as delay } from 'node:timers/promises';
import { median } from '../figures.ts';
import { createRandom } from '../load/orders.ts';
import { poll } from '../waiting.ts';
import type { FleetQueue } from './servers.ts';
import type { Workers } from './workers.ts';

interface Fleet {
  readonly workers: number;
  readonly concurrency: number;
  /** The network delay between the workers and the servers. */
  readonly roundTripMs?: number;
  /** The queue's limit on running jobs. */
  readonly limit?: number;
}

export interface Workload extends Fleet {
  readonly unit: string;
  /** The result if every job started on the first free slot without any overhead. */
  readonly ideal: number;
  readonly measure: (queue: FleetQueue, workers: Workers) => Promise<number>;
}

const FOUR = { workers: 4, concurrency: 1 };
const DISTANT = { workers: 1, concurrency: 10, roundTripMs: 80 };

/** The size of a backlog, which outlasts its measurement. */
const BACKLOG_JOBS = 2000;
/** The number of jobs after which the workers have adapted to a backlog. */
const SETTLING_JOBS = 120;
const URGENT_JOBS = 25;
const SEED = 1;
/** How long the workers are idle before a measurement, and before a pause counts as complete. */
const REST_MS = 2000;
const WARM_UP = { workMs: 2, jobsPerWorker: 100, jobsPerWorkerMin: 20 };

export const WORKLOADS = {
  batch: defineBatch({ workers: 20, concurrency: 1 }, { jobs: 20, workMs: 5000 }),
  blocking: defineBatch(FOUR, { jobs: 4, workMs: 3000, blocks: true }),
  'blocking-concurrent': defineBatch(
    { workers: 4, concurrency: 20 },
    { jobs: 20, workMs: 200, blocks: true },
  ),
  urgent: defineUrgent(FOUR, 50),
  pause: definePause(FOUR, 20),
  distant: defineBatch(DISTANT, { jobs: 400, workMs: 50 }),
  'distant-limited': defineBatch({ ...DISTANT, limit: 1000 }, { jobs: 400, workMs: 50 }),
} satisfies Record<string, Workload>;

/** Lets every worker run quick jobs, which teaches it to prefetch, and then leaves it idle. */
export async function warmUp(fleet: Fleet, queue: FleetQueue, workers: Workers): Promise<void> {
  const count = fleet.workers * WARM_UP.jobsPerWorker;
  let published = 0;
  await poll('every worker to run quick jobs', async () => {
    await queue.publish(count, { label: 'warm-up', workMs: WARM_UP.workMs, blocks: false });
    published += count;
    await workers.untilFinished('warm-up', published);
    return workers.fewestJobs >= WARM_UP.jobsPerWorkerMin;
  });
  await delay(REST_MS);
}

interface Batch {
  readonly jobs: number;
  readonly workMs: number;
  readonly blocks?: boolean;
}

/** Measures the time from the publish of a batch until its last handler returns. */
function defineBatch(fleet: Fleet, { jobs, workMs, blocks = false }: Batch): Workload {
  const slots = fleet.workers * (blocks ? 1 : fleet.concurrency);
  const idealMs = Math.ceil(jobs / slots) * workMs;
  const measure: Workload['measure'] = async (queue, workers) => {
    const publishedMs = Date.now();
    await queue.publish(jobs, { label: 'normal', workMs, blocks });
    const finished = await workers.untilFinished('normal', jobs);
    return (Math.max(...finished.map(({ endedMs }) => endedMs)) - publishedMs) / idealMs;
  };
  return { ...fleet, unit: 'time ÷ ideal', ideal: 1, measure };
}

/** Measures the time from the publish of an urgent job until it starts, beside a backlog. */
function defineUrgent(fleet: Fleet, workMs: number): Workload {
  const measure: Workload['measure'] = async (queue, workers) => {
    await startBacklog(queue, workers, workMs);
    const random = createRandom(SEED);
    const waitsMs: number[] = [];
    for (let count = 1; count <= URGENT_JOBS; count++) {
      // A random delay makes the publish independent of the moments at which handlers return.
      await delay(random.upTo(workMs));
      const publishedMs = Date.now();
      await queue.publish(1, { label: 'urgent', workMs, blocks: false });
      const finished = await workers.untilFinished('urgent', count);
      waitsMs.push(Math.max(...finished.map(({ startedMs }) => startedMs)) - publishedMs);
    }
    return median(waitsMs);
  };
  // This is the median time until the first of several independent slots is free.
  const ideal = workMs * (1 - 0.5 ** (1 / (fleet.workers * fleet.concurrency)));
  return { ...fleet, unit: 'median wait, ms', ideal, measure };
}

/** Counts the jobs of a backlog that start after a pause has been confirmed. */
function definePause(fleet: Fleet, workMs: number): Workload {
  const measure: Workload['measure'] = async (queue, workers) => {
    await startBacklog(queue, workers, workMs);
    await queue.pause();
    const pausedMs = Date.now();
    await poll('the workers to stop', () =>
      workers.finished('normal').every(({ endedMs }) => endedMs < Date.now() - REST_MS),
    );
    return workers.finished('normal').filter(({ startedMs }) => startedMs > pausedMs).length;
  };
  return { ...fleet, unit: 'jobs started', ideal: 0, measure };
}

async function startBacklog(queue: FleetQueue, workers: Workers, workMs: number): Promise<void> {
  await queue.publish(BACKLOG_JOBS, { label: 'normal', workMs, blocks: false });
  await workers.untilFinished('normal', SETTLING_JOBS);
}
