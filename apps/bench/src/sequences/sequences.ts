// Measures whether the cost of a durable job grows in proportion to its number of sequential waits.
import { connect } from '@rrmq/client';
import { Cluster } from '../cluster/cluster.ts';
import { CPU_PROF_FLAG, showProfile } from '../cluster/profile.ts';
import { median, type Row, sum, times } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf, parseCount } from '../flags.ts';
import { Worker } from '../load/worker.ts';
import { watchUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { stopwatch } from '../waiting.ts';
import { CHILDREN, PARENTS, type Sequence } from './sequence-worker.ts';

const KINDS = ['children', 'sleeps'] as const;

/** A long job has this many times as many steps as a short one. */
const FACTOR = 10;
const RATIO_TARGET = 12;
/** Allows for a build whose cost is quadratic. */
const JOB_MS_MAX = 1_200_000;

export const SEQUENCES_FLAGS = {
  kinds: flag.names('What the jobs wait for', KINDS).or(KINDS),
  length: flag
    .count('Number of steps in a short job (a long job has ten times as many)', 200)
    .or(100),
  workers: flag.counts('Numbers of worker processes', 16).or([1, 3]),
  sleepMs: flag.count('Duration of each sleep, in milliseconds', 1000).or(1),
  idleMs: flag.custom(
    "The consumers' idle period, in milliseconds (default: that of the SDK)",
    '<n>',
    (text) => parseCount(text, 60_000, 0),
  ),
  rounds: flag.count('Number of rounds, after one round of warm-up', 100).or(3),
  nodes: NODES_FLAG,
  cpuProf: CPU_PROF_FLAG,
};
type Options = OptionsOf<typeof SEQUENCES_FLAGS>;

/** The cost of one job. */
interface Cost {
  readonly workersCpuMs: number;
  readonly nodesCpuMs: number;
  readonly bytes: number;
  readonly elapsedMs: number;
}

/** Runs `jobs` equal jobs, one after another, and returns their mean cost. */
type Measure = (sequence: Sequence, jobs: number) => Promise<Cost>;

interface Round {
  readonly short: Cost;
  readonly long: Cost;
  /** The cost of a long job that uses `publishAndWait` in place of children. */
  readonly plain: Cost | undefined;
}

const cpuMsOf = ({ workersCpuMs, nodesCpuMs }: Cost): number => workersCpuMs + nodesCpuMs;

export async function runSequences(run: Run, options: Options): Promise<void> {
  const { nodes, cpuProf, kinds, length } = options;
  const cluster = await Cluster.start(run, { nodes, cpuProf });
  await cluster.createTopics([PARENTS, CHILDREN], {
    maxFailures: 1,
    retention: { completedMs: 3_600_000 },
  });
  const [growth, comparison]: [Row[], Row[]] = [[], []];
  for (const workers of options.workers) {
    await run.withChildRun(async (child) => {
      const measure = await startWorkers(child, cluster, workers, options);
      for (const kind of kinds) {
        run.progress(`Measuring ${kind} with a worker count of ${workers}`);
        const rounds = await measureRounds(measure, kind, options);
        growth.push({ sequence: kind, workers, ...describeGrowth(rounds, FACTOR * length) });
        if (kind === 'children')
          comparison.push({ workers, ...compareWithPlain(rounds, FACTOR * length) });
      }
    });
  }
  run.print(`Cost of a job with ${FACTOR * length} steps, relative to a job with ${length}:`);
  run.table(growth);
  if (comparison.length > 0) run.print('Cost of a child in sequence, relative to publishAndWait:');
  run.table(comparison);
  if (cpuProf !== undefined) await showProfile(run, cluster, cpuProf);
}

async function startWorkers(
  run: Run,
  cluster: Cluster,
  count: number,
  { sleepMs, idleMs }: Options,
): Promise<Measure> {
  const { urls } = cluster;
  const workers = times(count, () => new Worker(run));
  for (const worker of workers) await worker.call('startSequenceWorker', { urls, sleepMs, idleMs });
  const client = connect(urls);
  run.defer(() => client.close());
  const parents = client.topic<Sequence, number>(PARENTS);
  const countBytes = async () =>
    sum(await Promise.all(workers.map((worker) => worker.call('countSequenceBytes', undefined))));
  return async (sequence, jobs) => {
    const bytesBefore = await countBytes();
    const readUsage = watchUsage([...workers.map(({ pid }) => pid), ...cluster.pids()]);
    const elapsedMs = stopwatch();
    for (let job = 0; job < jobs; job++) {
      const correct = await parents.publishAndWait(sequence, { timeoutMs: JOB_MS_MAX });
      if (correct !== sequence.length)
        throw new Error(`A job got ${correct} correct results instead of ${sequence.length}.`);
    }
    const cpuMs = readUsage().processes.map((each) => each.cpuMs / jobs);
    return {
      elapsedMs: elapsedMs() / jobs,
      workersCpuMs: sum(cpuMs.slice(0, count)),
      nodesCpuMs: sum(cpuMs.slice(count)),
      bytes: ((await countBytes()) - bytesBefore) / jobs,
    };
  };
}

/** Measures ten short jobs against one long job, so that both measurements are equally precise. */
async function measureRounds(
  measure: Measure,
  kind: (typeof KINDS)[number],
  options: Options,
): Promise<Round[]> {
  const length = FACTOR * options.length;
  const rounds: Round[] = [];
  for (let round = 0; round <= options.rounds; round++) {
    rounds.push({
      short: await measure({ kind, length: options.length }, FACTOR),
      long: await measure({ kind, length }, 1),
      plain: kind === 'children' ? await measure({ kind: 'publishAndWait', length }, 1) : undefined,
    });
  }
  return rounds.slice(1);
}

function describeGrowth(rounds: readonly Round[], steps: number): Row {
  const ratioOf = (metric: (cost: Cost) => number) =>
    median(rounds.map(({ short, long }) => metric(long) / metric(short)));
  return {
    'CPU ratio': ratioOf(cpuMsOf),
    'in workers': ratioOf(({ workersCpuMs }) => workersCpuMs),
    'in nodes': ratioOf(({ nodesCpuMs }) => nodesCpuMs),
    'bytes ratio': ratioOf(({ bytes }) => bytes),
    target: `≤ ${RATIO_TARGET}`,
    'CPU ms/step': median(rounds.map(({ long }) => cpuMsOf(long) / steps)),
    'bytes/step': median(rounds.map(({ long }) => long.bytes / steps)),
  };
}

function compareWithPlain(rounds: readonly Round[], steps: number): Row {
  const pairs = rounds.flatMap(({ long, plain }) => (plain === undefined ? [] : { long, plain }));
  const ratioOf = (metric: (cost: Cost) => number) =>
    median(pairs.map(({ long, plain }) => metric(long) / metric(plain)));
  return {
    'time ratio': ratioOf(({ elapsedMs }) => elapsedMs),
    'CPU ratio': ratioOf(cpuMsOf),
    'bytes ratio': ratioOf(({ bytes }) => bytes),
    'child ms': median(pairs.map(({ long }) => long.elapsedMs / steps)),
    'publishAndWait ms': median(pairs.map(({ plain }) => plain.elapsedMs / steps)),
  };
}
