// Measures the delay of streamed job output, and the memory that stalled readers cost.
import { connect } from '@rrmq/client';
import { Cluster } from '../cluster/cluster.ts';
import { times } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { perSecond } from '../load/load-loop.ts';
import { latencyCells } from '../load/measurement.ts';
import { Worker } from '../load/worker.ts';
import type { Run } from '../run.ts';
import { WAIT_MS_MAX, within } from '../waiting.ts';
import { runStalledReaders } from './stalled-readers.ts';
import { STREAMS } from './token-streams.ts';

const CASES = ['tokens', 'stalled'] as const;
const P50_TARGET_MS = 50;

export const OUTPUT_FLAGS = {
  cases: flag.names('What to measure', CASES).or(CASES),
  jobs: flag.count('Number of jobs that emit tokens, each to one reader', 1000).or(200),
  rate: flag.count('Tokens per second that each job emits', 1000).or(50),
  seconds: flag.duration('Duration of the measurement, in seconds', 600).or(20),
  warmUpSeconds: flag.duration('Duration of the warm-up, in seconds', 600).or(10),
  stalled: flag.counts('Numbers of stalled readers', 5000).or([10, 100, 400]),
  stallSeconds: flag.duration('How long the readers stall, in seconds', 600).or(10),
  outputMib: flag.count('Size of the output that a stalled reader requests, in MiB', 7).or(7),
  valueBytes: flag.count('Size of each value in that output, in bytes', 1_000_000).or(1000),
  nodes: NODES_FLAG,
};
type Options = OptionsOf<typeof OUTPUT_FLAGS>;

export async function runOutput(run: Run, options: Options): Promise<void> {
  for (const name of options.cases) {
    await run.withChildRun(async (child) => {
      const cluster = await Cluster.start(child, options);
      if (name === 'stalled') await runStalledReaders(run, cluster, options);
      else report(run, await streamTokens(child, cluster, options), options);
    });
  }
}

async function streamTokens(run: Run, cluster: Cluster, options: Options) {
  const { jobs, rate, seconds, warmUpSeconds } = options;
  run.progress(`Streaming the tokens of ${jobs} jobs`);
  await cluster.createTopics([STREAMS], { maxFailures: 1, retention: { completedMs: 3_600_000 } });
  await using client = connect(cluster.urls);
  const receipts = await Promise.all(times(jobs, (index) => client.topic(STREAMS).publish(index)));
  const warmUpTokens = Math.ceil(rate * warmUpSeconds);
  const tokens = warmUpTokens + Math.ceil(rate * seconds);
  const ids = receipts.map(({ id }) => id);
  const load = { urls: cluster.urls, ids, jobs, rate, tokens, warmUpTokens };
  const [worker, readers] = [new Worker(run), new Worker(run)];
  const reading = readers.measure(
    [worker, readers, ...(await cluster.members())],
    'readTokens',
    load,
  );
  const [measured] = await Promise.all([
    within((1000 * tokens) / rate + WAIT_MS_MAX, 'the last token', reading),
    worker.call('startTokenWorker', load),
  ]);
  return measured;
}

function report(
  run: Run,
  measured: Awaited<ReturnType<typeof streamTokens>>,
  { jobs, rate }: Options,
): void {
  const { load, processes, othersCpuPercent } = measured;
  run.print('Every token arrived once and in order.');
  run.table([
    {
      jobs,
      tokens: load.requests,
      'offered/s': jobs * rate,
      'received/s': perSecond(load),
      ...latencyCells([measured]),
      target: `p50 < ${P50_TARGET_MS}`,
      'other CPU %': othersCpuPercent,
    },
  ]);
  run.table(
    processes.map(({ cpuMs, cpuPercent }, index) => ({
      process: ['worker', 'readers', 'leader'][index] ?? 'follower',
      'CPU ms': cpuMs,
      'CPU %': cpuPercent,
      'µs/token': (1000 * cpuMs) / load.requests,
    })),
  );
}
