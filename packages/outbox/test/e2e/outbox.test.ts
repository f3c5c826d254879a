import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect, defineTopic } from '@rrmq/client';
import {
  CREATE_TABLE_SQL,
  type RelayOptions,
  type Transaction,
  enqueue,
  startRelay,
} from '@rrmq/outbox';
import { startConnected } from '@rrmq/test-support/embedded';
import { hasPostgres, startPostgres } from '@rrmq/test-support/postgres';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect } from 'kysely';
import { Client, Pool, type PoolClient, type PoolConfig } from 'pg';
import { z } from 'zod';
import { hasPgBouncer, startPgBouncer } from './pgbouncer.ts';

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
const RELAYS = `FROM pg_stat_activity WHERE application_name = 'rrmq-outbox'`;
const untilBodies = (count: number, name = topic) =>
  until(`${count} jobs are published`, async () => {
    const bodies = await listBodies(name);
    return bodies.length >= count ? bodies : undefined;
  });

/** Replaces the indexes with those of the first release. */
const DOWNGRADE = `DROP INDEX rrmq_outbox_due, rrmq_outbox_leased; CREATE INDEX rrmq_outbox_order ON rrmq_outbox (topic, id)`;

/** Adds rows whose body is their position. `key` and `retryAt` are SQL expressions of that position, `n`. */
const fill = (count: number, key: string, retryAt = 'NULL') =>
  pool.query(`INSERT INTO rrmq_outbox (topic, key, message, retry_at, failures)
    SELECT '${topic}', to_json(${key}), json_strip_nulls(json_build_object('body', n, 'key', ${key})), ${retryAt}, (${retryAt} IS NOT NULL)::int
    FROM generate_series(1, ${count}) n`);

/** Runs statements in a transaction that stays open until it is disposed of, and then rolls back. */
async function hold(sql: string): Promise<AsyncDisposable> {
  const session = await pool.connect();
  await session.query(`BEGIN; ${sql}`);
  return {
    [Symbol.asyncDispose]: async () => {
      await session.query('ROLLBACK');
      session.release();
    },
  };
}

function openPool(options: PoolConfig = {}): Pool & AsyncDisposable {
  const own = new Pool({ connectionString: postgres.url, ...options });
  return Object.assign(own, { [Symbol.asyncDispose]: () => own.end() });
}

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
  // This ends the leases, which would otherwise take ten seconds.
  await pool.query('DROP TRIGGER die ON rrmq_outbox; UPDATE rrmq_outbox SET retry_at = now()');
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
    await pool.query(
      `DROP SCHEMA IF EXISTS "My App" CASCADE; DROP TABLE IF EXISTS rrmq_outbox; ${CREATE_TABLE_SQL}`,
    );
  });

  afterAll(async () => {
    await postgres[Symbol.asyncDispose]();
    await embedded[Symbol.asyncDispose]();
  });

  it('keeps the digits of a 64-bit integer', async () => {
    const body = { id: 1234567890123456789n };
    await enqueue(pool, topic, body);
    await using _ = await relay();
    expect(await untilBodies(1)).toEqual([body]);
  });

  it('refuses an unknown option of the relay', async () => {
    await expect(relay({ pollInterval: 20 } as object)).rejects.toThrow('no option "pollInterval"');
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

  it('lets the last replacement of a unique job win, which needs its own ID', async () => {
    const options = { dedupUntil: 'started', onDuplicate: 'replace', delayMs: -0.5 } as const;
    await expect(enqueue(pool, topic, 0, options)).rejects.toThrow('dedupId');
    for (const body of [1, 2, 3]) await enqueue(pool, topic, body, { ...options, dedupId: 'a' });
    await using _ = await relay();
    await untilLeft(0);
    expect(await listBodies()).toEqual([3]);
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
    await client.topics.pause('paused', { both: true });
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

  it('publishes each commit promptly, whatever pollMs is', async () => {
    await using _ = await relay({ pollMs: 10_000 });
    let published = 0;
    // One poll in each pollMs could publish only a few of these jobs before `until` gives up.
    await until('20 jobs in a row are published', async () => {
      await enqueue(pool, topic, ++published);
      await untilLeft(0);
      return published === 20;
    });
    expect(await listBodies()).toHaveLength(20);
  });

  it('publishes what was committed while its connection was lost', async () => {
    await using _ = await relay();
    await untilRow(`SELECT pg_terminate_backend(pid) ${RELAYS}`);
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

  it('does not bring back a job that was canceled after the relay died', async () => {
    await client.topics.put(topic, { dedupMs: HOUR_MS });
    const { dedupId } = await enqueue(pool, topic, 'canceled');
    await publishWithoutDeleting();
    await client.topic(topic).cancel({ dedupId });
    await using _ = await relay();
    await untilLeft(0);
    expect(await listBodies()).toEqual([]);
  });

  it.each([undefined, 'mine'])(
    'deletes a row whose job has died since the relay did: %s',
    async (dedupId) => {
      await enqueue(pool, topic, 'dead', dedupId === undefined ? {} : { dedupId });
      await publishWithoutDeleting();
      await (await client.topic(topic).receive())[0]?.reject();
      await using _ = await relay();
      await untilLeft(0);
      expect([await listBodies(), errors.join()]).toEqual([
        ['dead'],
        expect.not.stringContaining('dead letter'),
      ]);
    },
  );

  it('keeps a row whose ID another dead letter has, and the later rows of its key', async () => {
    const { id } = await client.topic(topic).publish('wrong', { dedupId: 'mine' });
    await (await client.topic(topic).receive())[0]?.reject();
    await enqueue(pool, topic, 'right', { dedupId: 'mine', key: 'k' });
    await enqueue(pool, topic, 'later', { key: 'k' });
    await enqueue(pool, topic, 'other');
    await using _ = await relay();
    await untilError(`dead letter "${id}"`);
    await untilLeft(2);
    expect(await listBodies()).toEqual(['wrong', 'other']);
    await client.topic(topic).cancel(id);
    expect(await untilBodies(3)).toEqual(['other', 'right', 'later']);
  });

  it('recovers with a token that may only publish', async () => {
    const { token } = await client.tokens.create({ name: 'relay', scopes: [`publish:${topic}`] });
    await using scoped = connect(embedded.queue.url, { token });
    await enqueue(pool, topic, 1);
    await publishWithoutDeleting();
    await using _ = await relay({ client: scoped });
    await untilLeft(0);
    expect(await listBodies()).toEqual([1]);
  });

  it('recognizes its own job in a dead-letter topic with a token that may only publish', async () => {
    await client.topics.create(`${topic}-failed`);
    await client.topics.put(topic, { deadLetterTo: { topic: `${topic}-failed` } });
    const { token } = await client.tokens.create({ name: topic, scopes: [`publish:${topic}`] });
    await using scoped = connect(embedded.queue.url, { token });
    await enqueue(pool, topic, 'dead', { dedupId: 'mine', key: 'k' });
    await publishWithoutDeleting();
    await (await client.topic(topic).receive())[0]?.reject();
    await enqueue(pool, topic, 'later', { key: 'k' });
    await using _ = await relay({ client: scoped });
    await untilLeft(0);
    expect(await listBodies()).toEqual(['later']);
  });

  it('holds back only the key of a locked row, and resumes the key when the row is deleted', async () => {
    for (const body of ['a1', 'a2', 'b1'])
      await enqueue(pool, topic, body, { key: body.charAt(0) });
    await enqueue(pool, topic, 'unkeyed');
    const operator = await pool.connect();
    await operator.query('BEGIN; DELETE FROM rrmq_outbox WHERE id = 1');
    await using _ = await relay();
    await enqueue(pool, topic, 'a3', { key: 'a' });
    await untilLeft(3);
    await operator.query('COMMIT');
    operator.release();
    expect(await untilBodies(4)).toEqual(['b1', 'unkeyed', 'a2', 'a3']);
  });

  it('publishes the rows that a paused subscriber does not block', async () => {
    const subscriber = `${topic}-subscriber`;
    await client.topics.create(subscriber);
    await client.topics.subscribe(subscriber, topic, { filter: { type: ['paid'] } });
    await client.topics.pause(subscriber, { both: true });
    for (let n = 0; n < 20; n++)
      await enqueue(pool, topic, n, { key: `${n}`, attributes: { type: 'paid' } });
    await enqueue(pool, topic, 'follower', { key: '0' });
    await enqueue(pool, topic, 'other', { key: 'other' });
    await using _ = await relay();
    expect(await untilBodies(1)).toEqual(['other']);
    await client.topics.resume(subscriber);
    await untilLeft(0);
    const bodies = await listBodies();
    expect(bodies).toHaveLength(22);
    expect(bodies.indexOf('follower')).toBeGreaterThan(bodies.indexOf(0));
  });

  it('publishes a good row before it has tried thousands of refused rows ahead of it', async () => {
    await pool.query(
      `INSERT INTO rrmq_outbox (topic, message) SELECT $1, 'not JSON' FROM generate_series(1, 20000)`,
      [topic],
    );
    await enqueue(pool, topic, 'good');
    const started = await relay({ pollMs: 1000 });
    await untilBodies(1);
    await started.stop();
    expect((await pool.query('SELECT FROM rrmq_outbox WHERE failures = 0 LIMIT 1')).rowCount).toBe(
      1,
    );
  });

  it.each([
    { rows: 'refused', key: 'n::text', retryAt: `now() + interval '1 hour'`, lock: '' },
    {
      rows: 'waiting',
      key: `'a'::text`,
      retryAt: `CASE n WHEN 1 THEN now() + interval '1 hour' END`,
      lock: '',
    },
    { rows: 'locked', key: 'NULL::text', retryAt: 'NULL', lock: 'DELETE FROM rrmq_outbox' },
  ])('does not read $rows rows again for each job', async ({ key, retryAt, lock }) => {
    const [stuck, jobs] = [5000, 20];
    // The statistics usually describe a table that is almost empty.
    await enqueue(pool, topic, 0);
    await pool.query('ANALYZE rrmq_outbox; DELETE FROM rrmq_outbox');
    await fill(stuck, key, retryAt);
    // A session reports its statistics when it ends.
    const countReads = async (): Promise<number> => {
      await untilRow(`SELECT ${RELAYS} HAVING count(*) = 0`);
      const row = await untilRow(
        `SELECT seq_tup_read + idx_tup_fetch AS reads FROM pg_stat_user_tables WHERE relname = 'rrmq_outbox'`,
      );
      return Number(row['reads']);
    };
    await using _ = await hold(lock);
    if (lock === '') {
      const first = await relay();
      await using watcher = openPool({ application_name: 'rrmq-outbox' });
      await until(
        'the rows are set aside',
        async () =>
          (
            await watcher.query(
              'SELECT FROM rrmq_outbox WHERE retry_at IS NULL HAVING count(*) = 0',
            )
          ).rowCount || undefined,
      );
      await first.stop();
    }
    const before = await countReads();
    const second = await relay({ pollMs: 10_000 });
    for (let n = 1; n <= jobs; n++) {
      await enqueue(pool, topic, n);
      await untilBodies(n);
    }
    await second.stop();
    expect((await countReads()) - before).toBeLessThan((stuck * jobs) / 2);
  });

  it('reports the age of the oldest unpublished row', async () => {
    await using started = await relay({ stallMs: 100 });
    expect(await started.status()).toEqual({ oldestAgeMs: 0 });
    await pool.query(
      `INSERT INTO rrmq_outbox (topic, message, created_at) VALUES ('absent', '{"body":1}', now() - interval '1 hour')`,
    );
    expect(await untilError('still unpublished')).toMatch(
      /^Outbox row 1 for topic "absent" is still unpublished after 36\d\d s/,
    );
    const { stdout } = await promisify(execFile)(process.execPath, [
      COMMAND,
      '--status',
      '--database-url',
      postgres.url,
    ]);
    for (const status of [await started.status(), JSON.parse(stdout) as { oldestAgeMs: number }])
      expect(status.oldestAgeMs / HOUR_MS).toBeCloseTo(1, 1);
  });

  describe('with a table in another schema', () => {
    const setPath = (connection: Pick<PoolClient, 'query'>) =>
      void connection.query('SET search_path = "My App"');
    const options = '-c search_path="My\\ App"';

    beforeEach(async () => {
      await pool.query(
        `CREATE SCHEMA "My App"; SET LOCAL search_path = "My App"; ${CREATE_TABLE_SQL}`,
      );
    });

    it.each<[string, () => Pool & AsyncDisposable]>([
      ['a startup option', () => openPool({ options })],
      ['onConnect', () => openPool({ onConnect: setPath })],
      ['a connect listener', () => openPool().on('connect', setPath)],
      [
        'a connect listener of a pool without a free connection',
        () => openPool({ max: 1 }).on('connect', setPath),
      ],
    ])('follows a search_path that is set by %s', async (_name, open) => {
      await using own = open();
      const busy = await own.connect();
      await using _ = await relay({ database: own });
      await enqueue(busy, topic, 1);
      busy.release();
      expect(await untilBodies(1)).toEqual([1]);
    });

    it('asks for the schema option instead of creating a second table', async () => {
      await pool.query('DROP TABLE rrmq_outbox');
      await expect(relay()).rejects.toThrow('is in the schema "My App"');
      await using own = openPool({ options });
      await using _ = await relay({ schema: 'My App' });
      await enqueue(own, topic, 1);
      expect(await untilBodies(1)).toEqual([1]);
    });

    it('reports that it watches an unused table', async () => {
      await using own = openPool({ options });
      await enqueue(own, topic, 1);
      await using _ = await relay({ stallMs: 20 });
      expect(await untilError('watches the empty table')).toContain('"My App"');
    });
  });

  it.each<[string, () => object]>([
    ['a pg.Client', () => new Client()],
    ['Drizzle', () => drizzle(pool)],
    ['Kysely', () => new Kysely({ dialect: new PostgresDialect({ pool }) })],
    ['a Kysely dialect', () => new PostgresDialect({ pool })],
    ['a function, such as Knex or Postgres.js', () => () => undefined],
    ['a URL', () => new URL(postgres.url)],
    ['a promise', () => Promise.resolve(pool)],
    ['the options of Knex', () => ({ client: 'pg', connection: postgres.url })],
    ['the options of TypeORM', () => ({ type: 'postgres', host: '/nonexistent', username: 'app' })],
  ])('refuses %s as its database', async (_name, create) => {
    await expect(relay({ database: create() })).rejects.toThrow(
      'database must be a connection string',
    );
  });

  describe('with a table of the first release', () => {
    const INDEXED = `SELECT WHERE to_regclass('rrmq_outbox_due') IS NOT NULL`;

    beforeEach(async () => {
      await pool.query(DOWNGRADE);
      await fill(600, `'a'::text`, 'CASE n WHEN 1 THEN now() END');
    });

    const expectAllInOrder = async (): Promise<void> => {
      await untilLeft(0);
      expect(await listBodies()).toEqual(Array.from({ length: 600 }, (_, n) => n + 1));
    };

    it('publishes during an open transaction, and adds the indexes after it', async () => {
      const open = await hold(`INSERT INTO rrmq_outbox (topic, message) VALUES ('', '')`);
      await using _ = await relay({ stallMs: 500 });
      await expectAllInOrder().finally(() => open[Symbol.asyncDispose]());
      await untilRow(INDEXED);
    });

    it('publishes with a role that may not add the indexes', async () => {
      await pool.query(
        'CREATE ROLE relay LOGIN; GRANT SELECT, UPDATE, DELETE ON rrmq_outbox TO relay',
      );
      await using _ = await relay({ database: postgres.url.replace('postgres@', 'relay@') });
      await expectAllInOrder();
      expect(errors).toEqual([expect.stringContaining('--print-sql')]);
      await pool.query(CREATE_TABLE_SQL);
      await untilRow(INDEXED);
    });
  });

  (hasPgBouncer ? describe : describe.skip)('behind PgBouncer in transaction mode', () => {
    it('shares one server connection with the application, and leaves its session unchanged', async () => {
      await using bouncer = await startPgBouncer(postgres.url, 1);
      await bouncer.pool.query(`SET default_transaction_isolation = 'serializable'`);
      const readSession = async () =>
        (
          await bouncer.pool.query<object>(`SELECT name, setting FROM pg_settings
            UNION ALL SELECT 'lock', objid::text FROM pg_locks WHERE locktype = 'advisory'
            UNION ALL SELECT 'channel', pg_listening_channels()
            UNION ALL SELECT 'statement', name FROM pg_prepared_statements`)
        ).rows;
      const before = await readSession();
      await using _ = await relay({ database: bouncer.url });
      await enqueue(bouncer.pool, topic, 1);
      await untilLeft(0);
      expect([await listBodies(), errors, await readSession()]).toEqual([[1], [], before]);
    });

    it('publishes each job once and in order through a backlog, dead relays, a leader kill and a SIGTERM', async () => {
      await using bouncer = await startPgBouncer(postgres.url, 3);
      await using cluster = await TestCluster.start(3);
      await using remote = connect(cluster.urls);
      await cluster.leader();
      await remote.topics.create(topic);
      const committed: string[] = [];
      const add = async (key: string): Promise<void> => {
        const body = `${key}:${committed.length}`;
        await enqueue(bouncer.pool, topic, body, { key });
        committed.push(body);
      };
      for (let n = 0; n < 600; n++) await add(`backlog${n % 3}`);

      const relays: { child: ReturnType<typeof spawn>; exited: Promise<unknown> }[] = [];
      const spawnRelay = async () => {
        const args = [
          '--url',
          cluster.urls.join(),
          '--database-url',
          bouncer.url,
          '--poll-ms',
          '20',
        ];
        const child = spawn(process.execPath, [COMMAND, ...args], {
          stdio: ['ignore', 'ignore', 'pipe'],
        });
        const started = { child, exited: once(child, 'exit') };
        relays.push(started);
        await once(child.stderr, 'data');
        return started;
      };
      let round = 0;
      const stopping = new AbortController();
      const write = async (name: string): Promise<void> => {
        while (!stopping.signal.aborted) {
          await add(`${name}${round}`);
          await expect(transact(failAfterEnqueue)).rejects.toThrow('Roll back.');
          await delay(5);
        }
      };
      /** Starts the only working relay, and freezes it while it holds a lease. Later jobs get new keys. */
      const freezeRelay = async () => {
        const frozen = await spawnRelay();
        await until('the relay freezes during a lease', async () => {
          frozen.child.kill('SIGSTOP');
          const { rowCount } = await pool.query(
            `SELECT FROM rrmq_outbox WHERE retry_at > now() AND key LIKE '"_${round}"'`,
          );
          return rowCount ? true : void frozen.child.kill('SIGCONT');
        });
        round += 1;
        return frozen;
      };
      try {
        const writers = ['a', 'b'].map(write);
        (await freezeRelay()).child.kill('SIGKILL');
        const frozen = await freezeRelay();
        const [first, second] = await Promise.all([spawnRelay(), spawnRelay()]);
        await cluster.node((await cluster.leader()).index).kill();
        await cluster.leader();
        round += 1;
        await until('the relays publish again', async () =>
          (await listBodies(topic, remote)).find((body) => String(body).startsWith(`a${round}:`)),
        );
        first.child.kill('SIGTERM');
        expect(await first.exited).toEqual([0, null]);
        stopping.abort();
        await Promise.all(writers);
        await untilLeft(0);
        frozen.child.kill('SIGCONT');
        for (const { child, exited } of [frozen, second]) {
          child.kill('SIGTERM');
          expect(await exited).toEqual([0, null]);
        }
      } finally {
        stopping.abort();
        for (const { child } of relays) child.kill('SIGKILL');
      }
      // The sort is stable, so it keeps the order within each key.
      const readKey = (body: unknown): string => String(body).replace(/:.*/, '');
      const byKey = (a: unknown, b: unknown): number => readKey(a).localeCompare(readKey(b));
      expect((await listBodies(topic, remote)).toSorted(byKey)).toEqual(committed.toSorted(byKey));
    });
  });
});
