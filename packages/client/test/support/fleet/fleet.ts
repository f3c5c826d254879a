/** Gives a batch to several real workers in the worker simulator, and watches only their handlers. */
import type { Delivery, RrmqClient } from '@rrmq/client';
import { SimulatedCluster } from '../../e2e/simulator/cluster.ts';
import { Process, Simulation } from '../../e2e/simulator/simulation.ts';

export interface Workload {
  readonly seed?: number;
  /** The concurrency of each worker. */
  readonly workers: readonly number[];
  /** The durations of the jobs that the workers finish before the batch. */
  readonly warmUp?: { readonly jobs: number; readonly jobMs: Range };
  /** How long the workers are idle before the batch. */
  readonly restMs?: number;
  readonly jobs: number;
  readonly jobMs: Range;
  /** Whether a job of the batch blocks its process, as CPU-bound work does. */
  readonly isBlocking?: boolean;
  /** The time that the network adds to each of the workers' round trips. */
  readonly roundTripMs?: number;
  /** The topic's limit on concurrent jobs. */
  readonly limit?: number;
  /** When to pause the topic, counted from the publish. */
  readonly pauseAtMs?: number;
}

type Range = readonly [min: number, max: number];

export interface Outcome {
  /** The longest time for which a job had not started although one worker had a free slot. */
  readonly idleMs: number;
  readonly totalMs: number;
  /** The number of jobs that each worker ran. */
  readonly shares: readonly number[];
  readonly deliveries: number;
  readonly runningMax: number;
  readonly startedWhilePaused: number;
}

interface Job {
  readonly ms: number;
  readonly isWarmUp: boolean;
}

interface Run {
  readonly worker: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly deliveries: number;
}

const PAUSE_MS = 2000;

export function runFleet(workload: Workload): Promise<Outcome> {
  const { seed = 1, workers, warmUp, restMs = 1000, limit = null, pauseAtMs } = workload;
  const simulation = new Simulation(seed);
  return simulation.run(async () => {
    const cluster = await SimulatedCluster.start(simulation);
    const operator = cluster.connect(simulation.main, {}).client;
    await operator.topics.put('jobs', { concurrency: limit });
    const runs: Run[] = [];
    let unfinished = 0;
    const publish = async (length: number, [min, max]: Range, isWarmUp: boolean): Promise<void> => {
      const create = () => ({ body: { ms: simulation.random.between(min, max), isWarmUp } });
      unfinished = length;
      await operator.topic<Job>('jobs').publishMany(Array.from({ length }, create));
    };
    const finish = async (): Promise<void> => {
      const isDone = (): boolean => unfinished === 0;
      while (!isDone()) await simulation.main.sleep(10);
    };
    for (const worker of workers.keys())
      startWorker(cluster, workload, worker, { runs, onCompleted: () => unfinished-- });
    await simulation.main.sleep(500);
    if (warmUp !== undefined) await publish(warmUp.jobs, warmUp.jobMs, true).then(finish);
    await simulation.main.sleep(restMs);
    await publish(workload.jobs, workload.jobMs, false);
    const publishedMs = simulation.nowMs;
    const startedWhilePaused =
      pauseAtMs === undefined ? 0 : await pause(simulation, operator, pauseAtMs, runs);
    await finish();
    cluster.node.close();
    return { ...summarize(workers, runs, publishedMs), startedWhilePaused };
  });
}

function startWorker(
  cluster: SimulatedCluster,
  { workers, roundTripMs = 0, isBlocking = false }: Workload,
  worker: number,
  { runs, onCompleted }: { readonly runs: Run[]; readonly onCompleted: () => void },
): void {
  const process = new Process(cluster.simulation);
  const { client, transport } = cluster.connect(process, {});
  transport.distanceMs = roundTripMs / 2;
  const handle = async ({ body: { ms, isWarmUp }, deliveries }: Delivery<Job>): Promise<void> => {
    const startMs = cluster.simulation.nowMs;
    if (!isWarmUp) runs.push({ worker, startMs, endMs: startMs + ms, deliveries });
    if (!isWarmUp && isBlocking) process.freeze(ms);
    if (ms > 0) await process.sleep(ms);
  };
  const options = { concurrency: workers[worker], onCompleted, onReceiveError: () => undefined };
  process.after(0, () => void client.topic<Job>('jobs').consume(handle, options));
}

/** Pauses the topic for a while, and returns the number of jobs that started in that time. */
async function pause(
  { main }: Simulation,
  { topics }: RrmqClient,
  afterMs: number,
  runs: readonly Run[],
): Promise<number> {
  await main.sleep(afterMs);
  await topics.pause('jobs');
  const before = runs.length;
  await main.sleep(PAUSE_MS);
  const started = runs.length - before;
  await topics.resume('jobs');
  return started;
}

const countRunning = (runs: readonly Run[], atMs: number): number =>
  runs.filter(({ startMs, endMs }) => startMs <= atMs && atMs < endMs).length;

function summarize(
  workers: readonly number[],
  runs: readonly Run[],
  publishedMs: number,
): Omit<Outcome, 'startedWhilePaused'> {
  const lastStartMs = runs.at(-1)?.startMs ?? publishedMs;
  const shares: number[] = [];
  let idleMs = 0;
  for (const [worker, concurrency] of workers.entries()) {
    const own = runs.filter((run) => run.worker === worker);
    const ends = own.map(({ endMs }) => endMs).toSorted((a, b) => a - b);
    const freed = [...Array.from({ length: concurrency }, () => publishedMs), ...ends];
    // The nth free slot gets the worker's nth job, or else stays free until no job is waiting.
    for (const [index, freedMs] of freed.entries())
      idleMs = Math.max(idleMs, (own[index]?.startMs ?? lastStartMs) - freedMs);
    shares.push(own.length);
  }
  return {
    idleMs,
    totalMs: Math.max(...runs.map(({ endMs }) => endMs)) - publishedMs,
    shares,
    deliveries: runs.reduce((sum, { deliveries }) => sum + deliveries, 0),
    runningMax: Math.max(...runs.map(({ startMs }) => countRunning(runs, startMs))),
  };
}
