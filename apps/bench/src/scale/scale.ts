// Compares real jobs on an empty cluster with real jobs on a cluster that stores millions of other jobs.
import { connect } from '@rrmq/client';
import { Cluster } from '../cluster/cluster.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import {
  assertNoErrors,
  contender,
  medianOf,
  rateOf,
  ratioOf,
  runRounds,
  serversUsOf,
} from '../load/measurement.ts';
import { REAL_JOB } from '../load/queue-client.ts';
import { Worker } from '../load/worker.ts';
import { privateMib, readUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { stopwatch } from '../waiting.ts';
import { APPROVALS } from './fill.ts';

export const SCALE_FLAGS = {
  retained: flag.count('Number of completed jobs to retain', 10_000_000).or(2_000_000),
  waiting: flag.count('Number of durable jobs that wait for a signal', 10_000_000).or(1_000_000),
  rounds: flag.count('Number of rounds, each of which measures both clusters', 100).or(5),
  seconds: flag.duration('Duration of each measurement, in seconds', 600).or(3),
  warmUpSeconds: flag.duration('Duration of each warm-up, in seconds', 60).or(20),
  nodes: NODES_FLAG,
};
type Options = OptionsOf<typeof SCALE_FLAGS>;

const [REAL, ARCHIVE] = ['real', 'archive'];
const JOB = { ...REAL_JOB, client: 'rrmq', messages: 'orders' } as const;
/** Time limit for retaining the jobs, which normally takes a few minutes. */
const FILL_SECONDS_MAX = 3600;
const SAMPLE_MS = 200;

export async function runScale(run: Run, options: Options): Promise<void> {
  const { nodes } = options;
  const worker = new Worker(run);
  const filled = await Cluster.start(run, { nodes }, [REAL, ARCHIVE, APPROVALS]);
  const filledPeakMib = watchMemory(run, filled);
  await fill(run, filled, worker, options);
  const empty = await Cluster.start(run, { nodes }, [REAL]);
  const emptyPeakMib = watchMemory(run, empty);

  const realJobsOn = (title: string, cluster: Cluster) =>
    contender(title, async (seconds) => {
      const job = { ...JOB, topic: REAL, seconds, messagesMax: Infinity };
      return assertNoErrors(await worker.measureClient(await cluster.members(), job));
    });
  const [baseline, loaded] = [realJobsOn('empty', empty), realJobsOn('filled', filled)];
  await runRounds(run, [[baseline, loaded]], { rounds: 1, seconds: options.warmUpSeconds });
  await runRounds(run, [[baseline, loaded]], options);
  run.table(
    [baseline, loaded].map((each) => ({
      cluster: each.title,
      ratio: ratioOf(each, baseline),
      'real jobs/s': medianOf(each.measurements, rateOf),
      'CPU µs/msg': medianOf(each.measurements, serversUsOf),
      'peak private MiB': each === loaded ? filledPeakMib() : emptyPeakMib(),
    })),
  );
}

async function fill(run: Run, cluster: Cluster, worker: Worker, options: Options): Promise<void> {
  run.progress(`Completing ${options.retained} jobs`);
  const retaining = await worker.measureClient(await cluster.members(), {
    ...JOB,
    work: 'steady',
    topic: ARCHIVE,
    retained: options.retained,
    concurrency: JOB.keys,
    seconds: FILL_SECONDS_MAX,
    messagesMax: options.retained,
  });
  assertNoErrors(retaining);
  run.progress(`Suspending ${options.waiting} jobs`);
  const elapsedMs = stopwatch();
  await run.withChildRun((child) =>
    new Worker(child).call('suspendJobs', { urls: cluster.urls, count: options.waiting }),
  );
  const suspendingSeconds = elapsedMs() / 1000;
  await using client = connect(cluster.urls);
  const [archive, approvals] = [
    await client.topics.get(ARCHIVE),
    await client.topics.get(APPROVALS),
  ];
  if (archive.stats.completed !== options.retained)
    run.fail(`The cluster retains ${archive.stats.completed} of ${options.retained} jobs.`);
  if (approvals.stats.waitingMessages !== options.waiting)
    run.fail(`Only ${approvals.stats.waitingMessages} of ${options.waiting} jobs are waiting.`);
  run.table([
    {
      stored: 'retained jobs',
      count: archive.stats.completed,
      'seconds to fill': retaining.load.seconds,
    },
    {
      stored: 'waiting durable jobs',
      count: approvals.stats.waitingMessages,
      'seconds to fill': suspendingSeconds,
    },
  ]);
}

/** Starts sampling, and returns a function that reports the highest private memory of any node so far. */
function watchMemory(run: Run, cluster: Cluster): () => number {
  let peakMib = 0;
  const sample = (): number =>
    (peakMib = Math.max(peakMib, ...cluster.pids().map((pid) => privateMib(readUsage(pid)))));
  const timer = setInterval(sample, SAMPLE_MS);
  run.defer(() => clearInterval(timer));
  return sample;
}
