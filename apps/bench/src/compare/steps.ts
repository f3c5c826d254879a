import { createRequire } from 'node:module';
import type * as Dbos from '@dbos-inc/dbos-sdk';
import { Cluster } from '../cluster/cluster.ts';
import { median, type Row, times } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { makeOrders, type Order } from '../load/orders.ts';
import { loadConnect } from '../load/queue-client.ts';
import type { Run } from '../run.ts';
import { stopwatch, WAIT_MS_MAX } from '../waiting.ts';
import { startPostgres } from './postgres.ts';

export const STEPS_FLAGS = {
  nodes: NODES_FLAG,
  from: flag.path('Path to a built checkout of another RRMQ commit to include in the comparison'),
  jobs: flag.counts('Numbers of concurrent ten-step jobs', 1000).or([1, 50]),
  lengths: flag.counts('Numbers of sequential steps in a long job', 1000).or([100, 1000]),
  rounds: flag.count('Number of rounds, after one round of warm-up', 100).or(3),
  seconds: flag.duration('Duration of each throughput measurement, in seconds', 600).or(1.5),
  warmUpSeconds: flag.duration('Warm-up of each system, in seconds', 60).or(12),
};
type Options = OptionsOf<typeof STEPS_FLAGS>;

const TOPIC = 'steps';
const STEPS_PER_JOB = 10;
const WARM_UP_JOBS = 10;

/** Starts a job with this many steps and waits until its completion is stored. */
type RunJob = (steps: number) => Promise<unknown>;

/** Runs sequential steps, each of which returns an order of about 0.7 KB. */
type Workflow = (
  steps: number,
  step: (name: string, work: () => Promise<Order | undefined>) => Promise<unknown>,
) => Promise<void>;

export async function runSteps(run: Run, options: Options): Promise<void> {
  const orders = makeOrders(1000, 1);
  let made = 0;
  const workflow: Workflow = async (steps, step) => {
    for (let n = 0; n < steps; n++)
      await step(`step-${n}`, async () => orders[made++ % orders.length]);
  };
  const dbos = await startDbos(run, workflow);
  const rrmq = await startRrmq(run, workflow, { ...options, from: undefined });
  const before = options.from === undefined ? undefined : await startRrmq(run, workflow, options);
  const systems = before === undefined ? [rrmq, dbos] : [rrmq, dbos, before];
  for (const runJob of systems) await measureRate(runJob, WARM_UP_JOBS, options.warmUpSeconds);
  /** Alternates between the systems and their order, so that a change in the machine's load affects all of them. */
  const compare = async (measure: (runJob: RunJob) => Promise<number>) => {
    const rounds: Map<RunJob, number>[] = [];
    for (let round = 0; round <= options.rounds; round++) {
      const figures = new Map<RunJob, number>();
      for (const runJob of round % 2 === 0 ? systems : systems.toReversed())
        figures.set(runJob, await measure(runJob));
      if (round > 0) rounds.push(figures);
    }
    return {
      figure: (runJob: RunJob) => median(rounds.map((each) => each.get(runJob) ?? NaN)),
      ratio: (runJob: RunJob) =>
        median(rounds.map((each) => (each.get(rrmq) ?? NaN) / (each.get(runJob) ?? NaN))),
    };
  };

  const rates: Row[] = [];
  for (const jobs of options.jobs) {
    run.progress(`Measuring ${jobs} concurrent jobs`);
    const { figure, ratio } = await compare((runJob) => measureRate(runJob, jobs, options.seconds));
    rates.push({
      jobs,
      'RRMQ steps/s': figure(rrmq),
      'DBOS steps/s': figure(dbos),
      '× DBOS': ratio(dbos),
      ...(before && { 'steps/s before': figure(before), '× before': ratio(before) }),
    });
  }
  run.table(rates);

  const durations: Row[] = [];
  let firstMs: number | undefined;
  for (const steps of options.lengths) {
    run.progress(`Measuring a job with ${steps} steps`);
    const { figure } = await compare(async (runJob) => {
      const elapsedMs = stopwatch();
      await runJob(steps);
      return elapsedMs();
    });
    const ours = figure(rrmq);
    firstMs ??= ours;
    durations.push({
      steps,
      'RRMQ ms': ours,
      '× first row': ours / firstMs,
      'DBOS ms': figure(dbos),
      ...(before && { 'ms before': figure(before) }),
    });
  }
  run.table(durations);
}

async function measureRate(runJob: RunJob, jobs: number, seconds: number): Promise<number> {
  const elapsedMs = stopwatch();
  let steps = 0;
  const repeat = async () => {
    while (elapsedMs() < seconds * 1000) {
      await runJob(STEPS_PER_JOB);
      steps += STEPS_PER_JOB;
    }
  };
  await Promise.all(times(jobs, repeat));
  return (steps * 1000) / elapsedMs();
}

async function startRrmq(
  run: Run,
  workflow: Workflow,
  { nodes, jobs, from }: Options,
): Promise<RunJob> {
  const cluster = await Cluster.start(run, { nodes, from }, [TOPIC]);
  const client = (await loadConnect(from))(cluster.urls);
  run.defer(() => client.close());
  await client.topics.put(TOPIC, { maxFailures: 1, retention: { completedMs: 3_600_000 } });
  const topic = client.topic<number>(TOPIC);
  topic.consume((job) => workflow(job.body, (name, work) => job.step(name, work)), {
    concurrency: Math.max(...jobs),
  });
  return (steps) => topic.publishAndWait(steps, { timeoutMs: WAIT_MS_MAX });
}

/** Starts DBOS. Its workflows are called directly, because its queues would add a polling delay. */
async function startDbos(run: Run, workflow: Workflow): Promise<RunJob> {
  // These variables could point DBOS at another database or turn on its cloud services.
  for (const name of Object.keys(process.env))
    if (name.startsWith('DBOS')) delete process.env[name];
  // DBOS cannot be bundled.
  const { DBOS } = createRequire(import.meta.url)('@dbos-inc/dbos-sdk') as typeof Dbos;
  const postgres = await startPostgres(run);
  run.print(`DBOS runs on one PostgreSQL ${postgres.version} server, which syncs every commit.`);
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl: postgres.url,
    runAdminServer: false,
    enableOTLP: false,
    tracingEnabled: false,
    logLevel: 'error',
  });
  const runJob = DBOS.registerWorkflow(
    (steps: number) => workflow(steps, (name, work) => DBOS.runStep(work, { name })),
    { name: TOPIC },
  );
  await DBOS.launch();
  run.defer(() => DBOS.shutdown());
  return runJob;
}
