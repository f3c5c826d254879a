// Measures what the background check of the data costs a cluster that stores many jobs.
import { Cluster, parseEvents } from './cluster/cluster.ts';
import { flag, NODES_FLAG, type OptionsOf } from './flags.ts';
import {
  assertNoErrors,
  contender,
  medianOf,
  rateOf,
  ratioOf,
  runRounds,
  serversUsOf,
} from './load/measurement.ts';
import { REAL_JOB } from './load/queue-client.ts';
import { Worker } from './load/worker.ts';
import type { Run } from './run.ts';
import { poll, stopwatch } from './waiting.ts';

export const DATA_CHECK_FLAGS = {
  retained: flag.count('Number of completed jobs to retain', 10_000_000).or(1_000_000),
  rounds: flag.count('Number of rounds, each with and without a check', 100).or(5),
  // Together, these must end before the check that every node begins a minute after its start.
  seconds: flag.duration('Duration of each measurement, in seconds', 20).or(5),
  warmUpSeconds: flag.duration('Duration of each warm-up, in seconds', 20).or(10),
  nodes: NODES_FLAG,
};

const [REAL, ARCHIVE] = ['real', 'archive'];
const JOB = { ...REAL_JOB, client: 'rrmq', messages: 'orders' } as const;
/** Time limit for retaining the jobs and for one check, which normally take a few minutes. */
const WAIT_SECONDS_MAX = 3600;
const ALWAYS_CHECKING = ['--check-interval-ms', '100'];

export async function runDataCheck(
  run: Run,
  options: OptionsOf<typeof DATA_CHECK_FLAGS>,
): Promise<void> {
  const { nodes, retained } = options;
  let flags: readonly string[] = [];
  const worker = new Worker(run);
  const cluster = await Cluster.start(run, { nodes, flags: () => flags }, [REAL, ARCHIVE]);
  run.progress(`Completing ${retained} jobs`);
  assertNoErrors(
    await worker.measureClient(await cluster.members(), {
      ...JOB,
      work: 'steady',
      topic: ARCHIVE,
      retained,
      concurrency: JOB.keys,
      seconds: WAIT_SECONDS_MAX,
      messagesMax: retained,
    }),
  );

  const measure = async (seconds: number) => {
    const job = { ...JOB, topic: REAL, seconds, messagesMax: Infinity };
    return assertNoErrors(await worker.measureClient(await cluster.members(), job));
  };
  const realJobsWith = (title: string, nodeFlags: readonly string[]) =>
    contender(title, async (seconds) => {
      flags = nodeFlags;
      await cluster.stop();
      await cluster.start();
      await measure(options.warmUpSeconds);
      return measure(seconds);
    });
  const baseline = realJobsWith('not checking', []);
  const checking = realJobsWith('checking', ALWAYS_CHECKING);
  await runRounds(run, [[baseline, checking]], options);
  run.table(
    [baseline, checking].map((each) => ({
      nodes: each.title,
      ratio: ratioOf(each, baseline),
      'real jobs/s': medianOf(each.measurements, rateOf),
      'CPU µs/msg': medianOf(each.measurements, serversUsOf),
    })),
  );
  flags = ALWAYS_CHECKING;
  await measureRestart(run, cluster);
}

/** Kills all nodes, and compares the time until they serve again with the time of a whole check. */
async function measureRestart(run: Run, cluster: Cluster): Promise<void> {
  const countNodes = (wanted: string, sinceMs: number): number =>
    cluster.nodes.filter((node) =>
      parseEvents(node.readLog(), sinceMs).some(({ event }) => event === wanted),
    ).length;
  await cluster.kill();
  const killedAtMs = Date.now();
  const elapsedMs = stopwatch();
  await cluster.start();
  const leaderMs = elapsedMs();
  const isChecked = (): boolean => {
    if (countNodes('data-damaged', 0) > 0) throw new Error('A node has reported damage.');
    return countNodes('data-checked', killedAtMs) === cluster.nodes.length;
  };
  await poll('a complete check on every node', isChecked, {
    everyMs: 500,
    timeoutMs: WAIT_SECONDS_MAX * 1000,
  });
  run.table([
    { 'after kill -9': 'a leader is elected', seconds: leaderMs / 1000 },
    { 'after kill -9': 'the check is complete', seconds: elapsedMs() / 1000 },
  ]);
}
