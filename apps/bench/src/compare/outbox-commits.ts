import type { RrmqClient } from '@rrmq/client';
import type { PoolClient } from 'pg';
import { makeOrders } from '../load/orders.ts';
import type { Run } from '../run.ts';
import { poll, stopwatch } from '../waiting.ts';

/** The variants take turns this many times, so that a change in the machine's load affects all of them. */
const ROUNDS = 5;

interface Setup {
  readonly client: RrmqClient;
  readonly url: string;
  readonly topic: string;
}

type Write = (tx: PoolClient) => Promise<unknown>;

/** Compares the commit rate of transactions that add a job with that of transactions that insert one more plain row. */
export async function compareCommitRates(
  run: Run,
  { client, url, topic }: Setup,
  { clients, seconds }: { readonly clients: number; readonly seconds: number },
): Promise<void> {
  const { enqueue, startRelay } = await import('@rrmq/outbox');
  const pg = await import('pg');
  const pool = new pg.Pool({ connectionString: url, max: clients + 1 });
  run.defer(() => pool.end());
  for (const table of ['orders', 'events'])
    await pool.query(
      `CREATE TABLE ${table} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, body text)`,
    );
  const [order] = makeOrders(1, 1);
  const insert = (tx: PoolClient, table: string) =>
    tx.query(`INSERT INTO ${table} (body) VALUES ($1)`, [JSON.stringify(order)]);
  const addJob: Write = (tx) => enqueue(tx, topic, order);

  async function measureRate(write: Write): Promise<number> {
    const sessions = await Promise.all(Array.from({ length: clients }, () => pool.connect()));
    const elapsedMs = stopwatch();
    let commits = 0;
    const commitAll = async (tx: PoolClient): Promise<void> => {
      for (; elapsedMs() < (seconds * 1000) / ROUNDS; commits++) {
        await tx.query('BEGIN');
        await insert(tx, 'orders');
        await write(tx);
        await tx.query('COMMIT');
      }
      tx.release();
    };
    await Promise.all(sessions.map(commitAll));
    return (commits * 1000) / elapsedMs();
  }

  const variants: Record<string, () => Promise<number>> = {
    'a plain insert': () => measureRate((tx) => insert(tx, 'events')),
    'enqueue()': () => measureRate(addJob).finally(() => pool.query('TRUNCATE rrmq_outbox')),
    async 'enqueue(), with the relay and the cluster on this machine'() {
      await using relay = await startRelay({ client, database: url });
      const rate = await measureRate(addJob);
      await poll('the last job', async () => (await relay.status()).oldestAgeMs === 0);
      return rate;
    },
  };
  const rates = new Map<string, number>();
  // Round 0 is the warm-up.
  for (let round = 0; round <= ROUNDS; round++) {
    run.progress(`Measuring commit rates, round ${round} of ${ROUNDS}`);
    for (const [name, measure] of Object.entries(variants)) {
      const rate = await measure();
      if (round > 0) rates.set(name, (rates.get(name) ?? 0) + rate / ROUNDS);
    }
  }
  const [plainRate = NaN] = rates.values();
  run.print(`Transactions with one insert and one more statement, from ${clients} clients:`);
  run.table(
    [...rates].map(([statement, rate]) => ({
      statement,
      'commits/s': rate,
      ratio: (rate / plainRate).toFixed(2),
    })),
  );
}
