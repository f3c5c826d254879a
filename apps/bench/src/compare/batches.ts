import type { Topic } from '@rrmq/client';
import { Pool } from 'pg';
import { Cluster } from '../cluster/cluster.ts';
import { median, type Row, times } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { makeOrders } from '../load/orders.ts';
import { loadConnect } from '../load/queue-client.ts';
import type { Run } from '../run.ts';
import { stopwatch, WAIT_MS_MAX, within } from '../waiting.ts';
import { connectRedis, Queue, Worker } from './bullmq.ts';
import { startPostgres } from './postgres.ts';
import { startRedis } from './redis.ts';

export const BATCHES_FLAGS = {
  nodes: NODES_FLAG,
  work: flag.names('Workloads', ['empty', 'postgres']).or(['empty', 'postgres']),
  size: flag.count('Number of jobs in a batch', 1000).or(500),
  batches: flag.count('Number of batches in a backlog for empty handlers', 10_000).or(200),
  rowBatches: flag.count('Number of batches in a backlog of rows', 10_000).or(40),
  rounds: flag.count('Number of rounds', 100).or(6),
  warmUpRounds: flag.count('Number of rounds of warm-up', 100, 0).or(2),
};
type Options = OptionsOf<typeof BATCHES_FLAGS>;

const TOPIC = 'batches';
const MAX_WAIT_MS = 1000;
const PUBLISH_SIZE = 1000;

/** BullMQ's jobs share this many connections, so that PostgreSQL can commit their inserts together. */
const CONNECTIONS = 50;

const TABLE = `CREATE TABLE readings (
  job_id text PRIMARY KEY, sensor text NOT NULL, value integer NOT NULL CHECK (value >= 0))`;
const INSERT_ONE = 'INSERT INTO readings VALUES ($1, $2, $3) ON CONFLICT DO NOTHING';
const INSERT_MANY = `INSERT INTO readings
  SELECT * FROM unnest($1::text[], $2::text[], $3::integer[]) ON CONFLICT DO NOTHING`;

interface Reading {
  readonly sensor: string;
  readonly value: number;
}

/** A way to empty a backlog. */
interface Contender<Body> {
  readonly name: string;
  fill(bodies: readonly Body[]): Promise<unknown>;
  /** Starts a worker that reports each handler call. Returns a function that waits for its last ack. */
  start(handled: (jobs: number) => void): () => Promise<void>;
}

export async function runBatches(run: Run, options: Options): Promise<void> {
  const cluster = await Cluster.start(run, { nodes: options.nodes }, [TOPIC]);
  const client = (await loadConnect(undefined))(cluster.urls);
  run.defer(() => client.close());
  if (options.work.includes('empty')) await compareEmpty(run, client.topic(TOPIC), options);
  if (options.work.includes('postgres')) await compareRows(run, client.topic(TOPIC), options);
}

async function compareEmpty(run: Run, topic: Topic, options: Options): Promise<void> {
  const { size } = options;
  const orders = makeOrders(2000, 1);
  const bodies = times(options.batches * size, (index) => orders[index % orders.length]);
  const single: Contender<unknown> = {
    name: `consume, concurrency ${size}`,
    fill: (all) => publishAll(topic, all),
    start(handled) {
      const consumer = topic.consume(async () => handled(1), { concurrency: size });
      return () => consumer.stop();
    },
  };
  run.print('Empty handlers. The target of consumeBatch is a ratio of at least 0.8.');
  run.table(await compare(run, [batched(topic, size), single], bodies, options));
}

async function compareRows(run: Run, topic: Topic<Reading>, options: Options): Promise<void> {
  const postgres = await startPostgres(run);
  const db = new Pool({ connectionString: postgres.url, max: CONNECTIONS });
  run.defer(() => db.end());
  await db.query(TABLE);
  const redis = await startRedis(run);
  const connection = connectRedis((await redis.members(TOPIC))[0]?.port ?? 0);
  const queue = new Queue<Reading>(TOPIC, {
    connection,
    defaultJobOptions: { removeOnComplete: true },
  });
  run.defer(() => queue.close().then(() => connection.quit()));

  const rrmq = batched(topic, options.size, (jobs) =>
    db.query(INSERT_MANY, [
      jobs.map(({ id }) => id),
      jobs.map(({ body }) => body.sensor),
      jobs.map(({ body }) => body.value),
    ]),
  );
  const bullmq: Contender<Reading> = {
    name: `BullMQ, concurrency ${options.size}`,
    async fill(bodies) {
      for (const part of split(bodies))
        await queue.addBulk(part.map((data) => ({ name: TOPIC, data })));
    },
    start(handled) {
      const worker = new Worker<Reading>(
        TOPIC,
        async ({ id, data }) => {
          await db.query(INSERT_ONE, [id, data.sensor, data.value]);
          handled(1);
        },
        { connection, concurrency: options.size },
      );
      return () => worker.close();
    },
  };
  const bodies = times(options.rowBatches * options.size, (value) => ({
    sensor: `sensor-${value % 100}`,
    value,
  }));
  const checkRows = async (): Promise<void> => {
    const { rowCount } = await db.query('SELECT FROM readings');
    if (rowCount !== bodies.length)
      throw new Error(`The table has ${rowCount} rows instead of ${bodies.length}.`);
    await db.query('TRUNCATE readings');
  };
  run.print(`One row per job, in PostgreSQL ${postgres.version}, which syncs every commit.`);
  run.table(await compare(run, [rrmq, bullmq], bodies, { ...options, check: checkRows }));
}

function batched<Body>(
  topic: Topic<Body>,
  maxSize: number,
  work?: (jobs: readonly { id: string; body: Body }[]) => Promise<unknown>,
): Contender<Body> {
  return {
    name: `consumeBatch, maxSize ${maxSize}`,
    fill: (bodies) => publishAll(topic, bodies),
    start(handled) {
      const consumer = topic.consumeBatch(
        async (jobs) => {
          await work?.(jobs);
          handled(jobs.length);
        },
        { maxSize, maxWaitMs: MAX_WAIT_MS },
      );
      return () => consumer.stop();
    },
  };
}

/** Alternates between two contenders and their order. The ratios compare each with the second one. */
async function compare<Body>(
  run: Run,
  contenders: readonly [Contender<Body>, Contender<Body>],
  bodies: readonly Body[],
  { rounds, warmUpRounds, check }: Options & { readonly check?: () => Promise<void> },
): Promise<Row[]> {
  const results: Map<Contender<Body>, Drained>[] = [];
  for (let round = 0; round < warmUpRounds + rounds; round++) {
    run.progress(`Round ${round + 1} of ${warmUpRounds + rounds}`);
    const figures = new Map<Contender<Body>, Drained>();
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      figures.set(contender, await drain(contender, bodies));
      await check?.();
    }
    if (round >= warmUpRounds) results.push(figures);
  }
  const list = (contender: Contender<Body>, figure: keyof Drained): number[] =>
    results.map((each) => each.get(contender)?.[figure] ?? NaN);
  const reference = list(contenders[1], 'perSecond');
  return contenders.map((contender) => ({
    worker: contender.name,
    'jobs/s': median(list(contender, 'perSecond')),
    'jobs per call': Math.min(...list(contender, 'perCall')),
    ratio: median(list(contender, 'perSecond').map((rate, at) => rate / (reference[at] ?? NaN))),
  }));
}

interface Drained {
  readonly perSecond: number;
  readonly perCall: number;
}

/** Publishes a backlog, and times a new worker from its start until its last ack is confirmed. */
async function drain<Body>(contender: Contender<Body>, bodies: readonly Body[]): Promise<Drained> {
  await contender.fill(bodies);
  const elapsedMs = stopwatch();
  let [jobs, calls] = [0, 0];
  let stop: (() => Promise<void>) | undefined;
  const handled = new Promise<void>((resolve) => {
    stop = contender.start((count) => {
      calls++;
      if ((jobs += count) >= bodies.length) resolve();
    });
  });
  await within(WAIT_MS_MAX, `the backlog of ${contender.name}`, handled).finally(stop);
  return { perSecond: (jobs * 1000) / elapsedMs(), perCall: jobs / calls };
}

async function publishAll<Body>(topic: Topic<Body>, bodies: readonly Body[]): Promise<void> {
  for (const part of split(bodies)) await topic.publishMany(part.map((body) => ({ body })));
}

const split = <Body>(bodies: readonly Body[]): Body[][] =>
  times(Math.ceil(bodies.length / PUBLISH_SIZE), (index) =>
    bodies.slice(index * PUBLISH_SIZE, (index + 1) * PUBLISH_SIZE),
  );
