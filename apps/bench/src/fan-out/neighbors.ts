// Measures how long small jobs take while the children of another tenant are cancelled, redriven or cleaned up.
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type RrmqClient } from '@rrmq/client';
import { Cluster } from '../cluster/cluster.ts';
import { mean, median, percentile, type Row, times } from '../figures.ts';
import { flag, namesOf, type OptionsOf } from '../flags.ts';
import { untilQuiet } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { poll, stopwatch, within } from '../waiting.ts';

const OPERATIONS = {
  cancel: 'Cancel the parent',
  redrive: 'Redrive the parent',
  cleanup: 'Complete the parent',
} as const;
type Operation = keyof typeof OPERATIONS;

export const NEIGHBORS_FLAGS = {
  children: flag.count('Number of children', 100_000).or(100_000),
  operations: flag.names('Operations to measure', namesOf(OPERATIONS)).or(namesOf(OPERATIONS)),
  nodes: flag.count('Number of nodes', 5).or(1),
  samples: flag
    .count('Number of small jobs of each kind before and after the operation', 100_000)
    .or(500),
  quietSeconds: flag
    .count('Maximum wait for an idle machine before each measurement, in seconds', 600, 0)
    .or(10),
};
type NeighborsOptions = OptionsOf<typeof NEIGHBORS_FLAGS>;

const TOPICS = { parents: 'extracts', children: 'cells', orders: 'orders', steps: 'payments' };
const [WIDE_TENANT, SMALL_TENANT] = ['acme', 'globex'];
const CONCURRENCY = 300;
/** Time limit for preparing the children, and for the operation. */
const PHASE_MS_MAX = 900_000;
/** The pause after each small job. */
const PAUSE_MS = 5;
/** An operation has ended once the log has not grown for this long. It is checked after this many rounds of small jobs. */
const [STILL_MS, ROUNDS_PER_CHECK] = [50, 10];

/** Runs one small job, and resolves once its last handler has started. */
type SmallJobs = Readonly<Record<string, () => Promise<unknown>>>;
type Durations = Map<string, number[]>;

export async function runNeighbors(run: Run, options: NeighborsOptions): Promise<void> {
  const rows: Row[] = [];
  for (const operation of new Set(options.operations)) {
    run.progress(`${OPERATIONS[operation]} of ${options.children} children`);
    rows.push(...(await run.withChildRun((child) => measure(child, operation, options))));
  }
  run.table(rows);
}

async function measure(run: Run, operation: Operation, options: NeighborsOptions): Promise<Row[]> {
  const { nodes, children, samples } = options;
  const cluster = await Cluster.start(run, { nodes }, [
    TOPICS.parents,
    TOPICS.orders,
    TOPICS.steps,
  ]);
  await cluster.createTopics([TOPICS.children], { keys: { concurrency: CONCURRENCY } });
  const client = connect((await cluster.leader()).url, { timeoutMs: PHASE_MS_MAX });
  run.defer(() => client.close());
  const { smallJobs, countChildRuns } = startWorkers(client, operation);
  const start = await within(PHASE_MS_MAX, 'the children', prepare(client, operation, children));
  await cluster.untilFlushed();
  await untilQuiet(options.quietSeconds * 1000);
  await sample(smallJobs, samples, new Map());
  const usual = await sample(smallJobs, samples, new Map());
  const runsBefore = countChildRuns();
  const elapsedMs = stopwatch();
  const during = await within(
    PHASE_MS_MAX,
    'the operation',
    sampleDuring(client, smallJobs, start),
  );
  const seconds = elapsedMs() / 1000;
  await sample(smallJobs, samples, usual);
  const { ready, dead } = (await client.topics.get(TOPICS.children)).stats;
  const expected = operation === 'redrive' ? children : 0;
  if (ready !== expected || dead > 0 || countChildRuns() > runsBefore)
    throw new Error(
      `After the operation, ${ready} children are ready and ${dead} are dead, and ${countChildRuns() - runsBefore} have run.`,
    );
  return Array.from(during, ([name, durations]) => {
    const baseline = usual.get(name) ?? [];
    return {
      [`${children.toLocaleString('en-US')} children`]: OPERATIONS[operation],
      seconds,
      'small job': name,
      jobs: durations.length,
      'usual ms': mean(baseline),
      ms: mean(durations),
      ratio: mean(durations) / mean(baseline),
      'p50 ratio': median(durations) / median(baseline),
      'p99 ratio': percentile(durations, 99) / percentile(baseline, 99),
      'max ms': percentile(durations, 100),
    };
  });
}

/** Starts the workers of the children's topic and of the small jobs. The children fail if they are to be redriven. */
function startWorkers(client: RrmqClient, operation: Operation) {
  let childRuns = 0;
  let onStart = (): void => undefined;
  const cells = client.topic(TOPICS.children);
  const orders = client.topic(TOPICS.orders);
  cells.consume(
    async (job) => {
      if (job.key === SMALL_TENANT) return onStart();
      childRuns += 1;
      if (operation === 'redrive') await job.reject('The benchmark redrives this job.');
    },
    { concurrency: CONCURRENCY },
  );
  client.topic(TOPICS.steps).consume(({ body }) => (body === 'last' ? onStart() : undefined));
  orders.consume(async (job) => {
    await job.sleep('wait', 0);
    await job.call('pay', TOPICS.steps, 'child');
    onStart();
  });
  const untilStarted = (publish: () => Promise<unknown>) => () =>
    Promise.all([new Promise<void>((resolve) => (onStart = resolve)), publish()]);
  const flow = [
    { name: 'first', topic: TOPICS.steps, body: 'first' },
    { name: 'last', topic: TOPICS.steps, body: 'last', after: ['first'] },
  ];
  const smallJobs: SmallJobs = {
    'same topic': untilStarted(() => cells.publish('small', { key: SMALL_TENANT })),
    'other topic': untilStarted(() => client.topic(TOPICS.steps).publish('last')),
    flow: untilStarted(() => client.flows.publish(flow)),
    durable: untilStarted(() => orders.publish('order')),
  };
  return { smallJobs, countChildRuns: () => childRuns };
}

/** Brings a parent and its children into the state before an operation, and returns the function that starts it. */
async function prepare(
  client: RrmqClient,
  operation: Operation,
  children: number,
): Promise<() => Promise<unknown>> {
  const parents = client.topic(TOPICS.parents);
  const pause = () => client.topics.pause(TOPICS.children, { key: WIDE_TENANT });
  const waitFor = (topic: string, state: 'ready' | 'dead', count: number) =>
    poll(
      `${count} ${state} jobs in ${topic}`,
      async () => (await client.topics.get(topic)).stats[state] === count,
      { timeoutMs: PHASE_MS_MAX, everyMs: 200 },
    );
  let complete: (() => void) | undefined;
  parents.consume(
    async (job) => {
      const bodies = times(children, (page) => ({ page }));
      await job.callMany('cell', TOPICS.children, bodies, { key: WIDE_TENANT });
      await new Promise<void>((resolve) => (complete = resolve));
    },
    { onError: () => undefined },
  );
  // The pause keeps the children waiting, as a rate limit or slow handlers would.
  if (operation === 'cancel') await pause();
  const { id } = await parents.publish('document');
  if (operation === 'cleanup') {
    const finish = await poll('the results', () => complete, { timeoutMs: PHASE_MS_MAX });
    return async () => {
      finish();
      await poll(
        'the parent',
        async () => (await client.topics.get(TOPICS.parents)).stats.leased === 0,
      );
    };
  }
  if (operation === 'cancel') {
    await waitFor(TOPICS.children, 'ready', children);
    return () => parents.cancel(id);
  }
  await waitFor(TOPICS.children, 'dead', children);
  await waitFor(TOPICS.parents, 'dead', 1);
  await pause();
  return () => parents.deadLetters.redrive();
}

/** Runs each kind of small job `rounds` times, one job at a time, and adds the durations to `durations`. */
async function sample(jobs: SmallJobs, rounds: number, durations: Durations): Promise<Durations> {
  for (let round = 0; round < rounds; round++) {
    for (const [name, runJob] of Object.entries(jobs)) {
      const elapsedMs = stopwatch();
      await runJob();
      const earlier = durations.get(name) ?? [];
      earlier.push(elapsedMs());
      durations.set(name, earlier);
      await delay(PAUSE_MS);
    }
  }
  return durations;
}

/** Runs small jobs from the start of an operation until its request has ended and the cluster has no work left. */
async function sampleDuring(
  client: RrmqClient,
  jobs: SmallJobs,
  start: () => Promise<unknown>,
): Promise<Durations> {
  const durations: Durations = new Map();
  const request = { hasEnded: false };
  const ended = start().finally(() => (request.hasEnded = true));
  const readIndex = async () => (await client.cluster.status()).indexes.applied;
  const sampleAll = async (): Promise<void> => {
    for (;;) {
      await sample(jobs, ROUNDS_PER_CHECK, durations);
      if (!request.hasEnded) continue;
      const before = await readIndex();
      await delay(STILL_MS);
      // The last small job can still cause a few entries.
      if ((await readIndex()) - before <= 2) return;
    }
  };
  await Promise.all([ended, sampleAll()]);
  return durations;
}
