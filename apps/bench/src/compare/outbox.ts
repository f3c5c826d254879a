import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@rrmq/client';
import type { Pool, PoolClient } from 'pg';
import { Cluster } from '../cluster/cluster.ts';
import { distributionOf, type Row } from '../figures.ts';
import { flag, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { makeOrders, type Order } from '../load/orders.ts';
import { type Run, versionOf } from '../run.ts';
import { poll, stopwatch } from '../waiting.ts';
import { compareCommitRates } from './outbox-commits.ts';
import { startPostgres } from './postgres.ts';

export const OUTBOX_FLAGS = {
  nodes: NODES_FLAG,
  rate: flag.count('Transactions per second', 1000).or(100),
  clients: flag.count('Concurrent transactions in the comparison of commit rates', 64).or(32),
  seconds: flag.duration('Duration of each measurement, in seconds', 600).or(10),
  warmUpSeconds: flag.duration('Warm-up before each measurement, in seconds', 60).or(3),
};
type Options = OptionsOf<typeof OUTBOX_FLAGS>;

const TOPIC = 'orders';
/** The interval of a hand-written fetch loop, which shows what pg-boss can do at the cost of more queries. */
const FAST_POLL_MS = 10;

interface Job {
  readonly index: number;
  readonly order: Order;
}

interface Contender {
  add(tx: PoolClient, job: Job): Promise<unknown>;
  /** Starts a worker and returns a function that stops it. */
  work(handle: (job: Job) => void): Promise<() => Promise<unknown>>;
}

/** Measures the time from sending `COMMIT` to the start of the handler. Both systems use the same PostgreSQL server. */
export async function runOutbox(run: Run, options: Options): Promise<void> {
  const { enqueue, startRelay } = await import('@rrmq/outbox');
  const { connectPgBoss, POLL_MS } = await import('./pg-boss.ts');
  const pg = await import('pg');
  const postgres = await startPostgres(run);
  const cluster = await Cluster.start(run, { nodes: options.nodes }, [TOPIC]);
  await using client = connect(cluster.urls);
  const pool = new pg.Pool({ connectionString: postgres.url });
  run.defer(() => pool.end());
  const boss = await connectPgBoss(postgres.port, { migrate: true });
  run.defer(() => boss.stop({ graceful: false }));
  await boss.createQueue(TOPIC);
  const send: Contender['add'] = (tx, job) =>
    boss.send(TOPIC, job, { db: { executeSql: (text, values) => tx.query(text, values) } });

  const contenders: Record<string, Contender> = {
    'RRMQ outbox': {
      add: (tx, job) => enqueue(tx, TOPIC, job),
      async work(handle) {
        const relay = await startRelay({ client, database: postgres.url });
        const consumer = client
          .topic<Job>(TOPIC)
          .consume(({ body }) => handle(body), { concurrency: 20 });
        return () => Promise.all([relay.stop(), consumer.stop()]);
      },
    },
    [`pg-boss, fetch() every ${FAST_POLL_MS} ms`]: {
      add: send,
      async work(handle) {
        const stopping = new AbortController();
        const fetchAll = async () => {
          const jobs = await boss.fetch<Job>(TOPIC, { batchSize: 1000 });
          for (const { data } of jobs) handle(data);
          if (jobs.length > 0)
            await boss.complete(
              TOPIC,
              jobs.map(({ id }) => id),
            );
          return stopping.signal.aborted;
        };
        const done = poll('the last job', fetchAll, { everyMs: FAST_POLL_MS, timeoutMs: Infinity });
        return () => {
          stopping.abort();
          return done;
        };
      },
    },
    [`pg-boss, work() at its minimum of ${POLL_MS} ms`]: {
      add: send,
      async work(handle) {
        const polling = { batchSize: 1000, pollingIntervalSeconds: POLL_MS / 1000 };
        await boss.work<Job>(TOPIC, polling, async (jobs) => {
          for (const { data } of jobs) handle(data);
        });
        return () => boss.offWork(TOPIC);
      },
    },
  };
  run.print(
    `Milliseconds from COMMIT to the handler, with pg-boss ${versionOf('pg-boss')} and PostgreSQL ${postgres.version}:`,
  );
  const rows: Row[] = [];
  for (const [system, contender] of Object.entries(contenders)) {
    run.progress(`Measuring ${system}`);
    rows.push({ system, ...(await measure(pool, contender, options)) });
  }
  run.table(rows);
  await compareCommitRates(run, { client, url: postgres.url, topic: TOPIC }, options);
}

async function measure(pool: Pool, contender: Contender, options: Options): Promise<Row> {
  const { rate, seconds, warmUpSeconds } = options;
  const skipped = Math.ceil(rate * warmUpSeconds);
  const orders = makeOrders(skipped + Math.ceil(rate * seconds), 1);
  const committedMs: number[] = [];
  const delaysMs = new Map<number, number>();
  const stop = await contender.work(({ index }) =>
    delaysMs.set(index, performance.now() - (committedMs[index] ?? NaN)),
  );
  const tx = await pool.connect();
  const elapsedMs = stopwatch();
  for (const [index, order] of orders.entries()) {
    await delay(Math.max(0, (index * 1000) / rate - elapsedMs()));
    await tx.query('BEGIN');
    await contender.add(tx, { index, order });
    committedMs.push(performance.now());
    await tx.query('COMMIT');
  }
  const achieved = (orders.length * 1000) / elapsedMs();
  tx.release();
  await poll('the last job', () => delaysMs.size === orders.length);
  await stop();
  const measured = [...delaysMs].flatMap(([index, ms]) => (index < skipped ? [] : ms));
  return { 'commits/s': achieved, ...distributionOf(measured) };
}
