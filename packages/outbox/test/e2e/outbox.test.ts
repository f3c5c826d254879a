import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect, defineTopic } from '@rrmq/client';
import { type RelayOptions, type Transaction, enqueue, startRelay } from '@rrmq/outbox';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect } from 'kysely';
import type { Pool } from 'pg';
import { z } from 'zod';
import { startConnected } from '../../../../apps/node/test/support/embedded.ts';
import { hasPostgres, startPostgres } from '../../../../apps/node/test/support/postgres.ts';
import { TestCluster } from '../../../../apps/node/test/support/test-cluster.ts';
import { until } from '../../../../apps/node/test/support/until.ts';

const COMMAND = fileURLToPath(new URL('../../bin/rrmq-outbox.js', import.meta.url));
const HOUR_MS = 3_600_000;

type Work = (tx: Transaction) => Promise<unknown>;

let postgres: Awaited<ReturnType<typeof startPostgres>>;
let embedded: Awaited<ReturnType<typeof startConnected>>;
let pool: Pool;
let client: RrmqClient;
let errors: string[] = [];
let topic = '';
let topics = 0;

const relay = (options: Partial<RelayOptions> = {}) =>
  startRelay({
    client,
    database: pool,
    pollMs: 20,
    onError: ({ message }) => errors.push(message),
    ...options,
  });

const untilRow = (sql: string) =>
  until(sql, async () => (await pool.query<Record<string, string>>(sql)).rows[0]);
const untilLeft = (count: number) => untilRow(`SELECT FROM rrmq_outbox HAVING count(*) = ${count}`);
const untilError = (text: string) => until(text, () => errors.find((each) => each.includes(text)));
const ACTIVE_RELAY = `FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'advisory'`;

async function listBodies(name = topic, from = client): Promise<unknown[]> {
  const bodies: unknown[] = [];
  for await (const { body } of from.topic(name).peek({ state: 'all' })) bodies.push(body);
  return bodies;
}

async function transact(work: Work): Promise<void> {
  const tx = await pool.connect();
  try {
    await tx.query('BEGIN');
    await work(tx);
    await tx.query('COMMIT');
  } catch (error) {
    await tx.query('ROLLBACK');
    throw error;
  } finally {
    tx.release();
  }
}

async function failAfterEnqueue(tx: Transaction): Promise<never> {
  await enqueue(tx, topic, 'rolled back');
  throw new Error('Roll back.');
}

/** Runs a relay that publishes the rows, and whose connection dies when it tries to delete them. */
async function publishWithoutDeleting(): Promise<void> {
  await pool.query(`CREATE OR REPLACE FUNCTION die() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); END';
    CREATE TRIGGER die BEFORE DELETE ON rrmq_outbox EXECUTE FUNCTION die()`);
  const dying = await relay();
  await untilError('reconnect');
  await dying.stop();
  await pool.query('DROP TRIGGER die ON rrmq_outbox');
}

(hasPostgres ? describe : describe.skip)('the outbox', () => {
  beforeAll(async () => {
    [postgres, embedded] = await Promise.all([startPostgres(), startConnected()]);
    [{ pool }, { client }] = [postgres, embedded];
    // Several relays race to create the table.
    await Promise.all([1, 2, 3].map(async () => (await relay()).stop()));
  });

  beforeEach(async () => {
    topics += 1;
    [topic, errors] = [`jobs-${topics}`, []];
    await client.topics.create(topic);
    await pool.query('DELETE FROM rrmq_outbox');
  });

  afterAll(async () => {
    await postgres[Symbol.asyncDispose]();
    await embedded[Symbol.asyncDispose]();
  });

  it.each<[string, (work: Work) => Promise<unknown>]>([
    ['pg', transact],
    ['Drizzle', (work) => drizzle(pool).transaction(work)],
    [
      'Kysely',
      (work) => new Kysely({ dialect: new PostgresDialect({ pool }) }).transaction().execute(work),
    ],
  ])('publishes only the committed jobs of %s', async (_name, run) => {
    await using _ = await relay();
    const text = "it's $1 $& \\ \u0000 é 🙂";
    await expect(run(failAfterEnqueue)).rejects.toThrow('Roll back.');
    await run((tx) => enqueue(tx, topic, { text }, { key: "o'$2" }));
    await run((tx) => enqueue(tx, topic, null));
    await untilLeft(0);
    expect([await listBodies(), errors]).toEqual([[{ text }, null], []]);
  });

  it("keeps a binary body and all options, and applies the application's dedupId", async () => {
    const options = {
      key: 'k',
      priority: 7,
      attributes: { a: 'b' },
      contentType: 'image/png',
      maxFailures: 2,
      backoff: { initialMs: 5 },
      typedAttributes: { n: { type: 'Number', value: '1' } },
    };
    const times = { deliverAt: new Date(Date.now() + HOUR_MS), ttlMs: 2 * HOUR_MS };
    const body = Buffer.alloc(50_000, 255);
    await enqueue(pool, topic, body, { ...options, ...times, dedupId: 'mine' });
    expect(await enqueue(pool, topic, 2, { dedupId: 'mine' })).toEqual({ dedupId: 'mine' });
    await using _ = await relay();
    await untilLeft(0);
    expect(await listBodies()).toEqual([body]);
    expect(await client.topic(topic).message('dedup:mine')).toMatchObject({
      ...options,
      state: 'delayed',
      expiresAt: expect.any(String),
    });
  });

  it('refuses an invalid job and leaves the transaction usable', async () => {
    const typed = defineTopic(topic, { schema: z.number() });
    await transact(async (tx) => {
      // @ts-expect-error The body must be a number.
      await expect(enqueue(tx, typed, 'one')).rejects.toThrow('schema');
      // @ts-expect-error The option is called delayMs.
      await expect(enqueue(tx, typed, 1, { delay: 1 })).rejects.toThrow('delayMs');
      await expect(enqueue(tx, typed, 1, { priority: 10 })).rejects.toThrow('priority');
      await expect(enqueue(tx, topic, new Map())).rejects.toThrow('Map');
      await expect(enqueue(tx, '', 1)).rejects.toThrow('topic name');
      await enqueue(tx, typed, 1);
    });
    await untilLeft(1);
  });

  it('publishes a row that commits after a row with a higher ID', async () => {
    await using _ = await relay();
    await transact(async (tx) => {
      await enqueue(tx, topic, 'slow', { key: 'k' });
      await enqueue(pool, topic, 'fast', { key: 'k' });
      await untilLeft(0);
    });
    await untilLeft(0);
    expect(await listBodies()).toEqual(['fast', 'slow']);
  });

  it('holds back only the key of a refused row, even behind more than one batch', async () => {
    await client.topics.update(topic, { limits: { maxMessageBytes: 1024 } });
    const held = ['x'.repeat(2000), ...Array.from({ length: 510 }, (_, n) => n)];
    for (const body of held) await enqueue(pool, topic, body, { key: 'a' });
    await pool.query(`INSERT INTO rrmq_outbox (topic, message) VALUES ($1, 'not JSON')`, [topic]);
    await enqueue(pool, topic, 'other', { key: 'b' });
    await enqueue(pool, topic, 'unkeyed');
    await using _ = await relay();
    await untilLeft(held.length + 1);
    expect(await listBodies()).toEqual(['other', 'unkeyed']);
    await client.topics.update(topic, { limits: { maxMessageBytes: 4096 } });
    await untilLeft(1);
    expect(await listBodies()).toEqual(['other', 'unkeyed', ...held]);
  });

  it('keeps the rows of a paused or missing topic while it publishes to other topics', async () => {
    await client.topics.create('paused');
    await client.topics.pause('paused');
    await enqueue(pool, 'paused', 1, { key: 'k' });
    await enqueue(pool, 'missing', 1, { key: 'k' });
    await using _ = await relay();
    await untilError('"missing"');
    for (const name of ['paused', 'missing', topic]) await enqueue(pool, name, 2, { key: 'k' });
    await untilLeft(4);
    expect(await listBodies()).toEqual([2]);
    await untilError('"paused"');
    await client.topics.resume('paused');
    await client.topics.create('missing');
    await untilLeft(0);
    for (const name of ['paused', 'missing']) expect(await listBodies(name)).toEqual([1, 2]);
  });

  it('is woken by each commit', async () => {
    await using _ = await relay({ pollMs: 10_000 });
    let published = 0;
    // Polling alone could publish only a few of these jobs before `until` gives up.
    await until('20 jobs in a row are published', async () => {
      await enqueue(pool, topic, ++published);
      await untilLeft(0);
      return published === 20 || undefined;
    });
    expect(await listBodies()).toHaveLength(20);
  });

  it('publishes what was committed while its connection was lost', async () => {
    await using _ = await relay();
    await untilRow(
      `SELECT pg_terminate_backend(pid) FROM (SELECT pid ${ACTIVE_RELAY} LIMIT 1) active`,
    );
    await enqueue(pool, topic, 1);
    await untilError('reconnect');
    await untilLeft(0);
    expect(await listBodies()).toEqual([1]);
  });

  it.each([
    { dedupMs: 2 * HOUR_MS, retains: false, whenUncertain: 'hold', left: 0, again: [] },
    { dedupMs: 300_000, retains: true, whenUncertain: 'publish', left: 0, again: [] },
    { dedupMs: 300_000, retains: false, whenUncertain: 'hold', left: 1, again: [] },
    { dedupMs: 300_000, retains: false, whenUncertain: 'publish', left: 0, again: ['done'] },
  ] as const)(
    'resumes an hour after it died between publishing and deleting: %j',
    async ({ dedupMs, retains, whenUncertain, left, again }) => {
      await client.topics.put(topic, {
        dedupMs,
        ...(retains && { retention: { completedMs: 2 * HOUR_MS } }),
      });
      await enqueue(pool, topic, 'done');
      await enqueue(pool, topic, 'unfinished', { dedupId: 'mine' });
      await publishWithoutDeleting();
      const [job] = await client.topic(topic).receive({ max: 1 });
      await job?.ack();
      await embedded.queue.advance(HOUR_MS, { waitForConsumers: false });
      await pool.query(`UPDATE rrmq_outbox SET sent_at = sent_at - interval '1 hour'`);
      await using _ = await relay({ whenUncertain });
      await untilLeft(left);
      expect(await listBodies()).toEqual(['unfinished', ...again]);
      expect(errors.some((each) => each.includes('may have published'))).toBe(
        left + again.length > 0,
      );
    },
  );

  it('recovers with a token that may only publish', async () => {
    const { token } = await client.tokens.create({ name: 'relay', scopes: [`publish:${topic}`] });
    await using scoped = connect(embedded.queue.url, { token });
    await enqueue(pool, topic, 1);
    await publishWithoutDeleting();
    await using _ = await relay({ client: scoped });
    await untilLeft(0);
    expect(await listBodies()).toEqual([1]);
  });

  it('publishes each committed job once and in order while relays and leaders are killed', async () => {
    await using cluster = await TestCluster.start(3);
    await using remote = connect(cluster.urls);
    await cluster.leader();
    await remote.topics.create(topic);
    const spawnRelay = (name: number) => {
      const args = [
        '--url',
        cluster.urls.join(),
        '--database-url',
        `${postgres.url}&application_name=${name}`,
        '--poll-ms',
        '20',
      ];
      const child = spawn(process.execPath, [COMMAND, ...args], { stdio: 'ignore' });
      return { child, exited: once(child, 'exit') };
    };
    const relays = [0, 1, 2, 3].map(spawnRelay);
    const findActive = async () =>
      relays[
        Number(
          (
            await untilRow(
              `SELECT application_name ${ACTIVE_RELAY} AND application_name ~ '^\\d' AND application_name::text <> ALL ('{${relays.flatMap(({ child }, n) => (child.killed ? n : [])).join()}}')`,
            )
          )['application_name'],
        )
      ];
    const committed: string[] = [];
    const stopping = new AbortController();
    const write = async (key: string): Promise<void> => {
      for (let n = 0; !stopping.signal.aborted; n++) {
        await transact((tx) => enqueue(tx, topic, `${key}${n}`, { key }));
        committed.push(`${key}${n}`);
        await expect(transact(failAfterEnqueue)).rejects.toThrow('Roll back.');
      }
    };
    try {
      await findActive();
      const writers = ['a', 'b', 'c'].map(write);
      for (let round = 0; round < 3; round++) {
        const [active, { index }] = [await findActive(), await cluster.leader()];
        await untilRow('SELECT FROM rrmq_outbox WHERE sent_at IS NOT NULL');
        active?.child.kill('SIGKILL');
        await findActive();
        await cluster.node(index).kill();
        await cluster.startAll([index]);
      }
      stopping.abort();
      await Promise.all(writers);
      await untilLeft(0);
      const last = await findActive();
      last?.child.kill('SIGTERM');
      expect(await last?.exited).toEqual([0, null]);
    } finally {
      stopping.abort();
      for (const { child } of relays) child.kill('SIGKILL');
    }
    // The sort is stable, so it keeps the order within each key.
    const byKey = (a: unknown, b: unknown): number =>
      String(a).charCodeAt(0) - String(b).charCodeAt(0);
    expect((await listBodies(topic, remote)).toSorted(byKey)).toEqual(committed.toSorted(byKey));
  });
});
