// The quick checks of `npm test`. `outbox.test.ts` covers failures, ordering and connection poolers.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { CREATE_TABLE_SQL, enqueue, startRelay } from '@rrmq/outbox';
import { startConnected } from '@rrmq/test-support/embedded';
import { hasPostgres, startPostgres } from '@rrmq/test-support/postgres';
import { until } from '@rrmq/test-support/until';
import { Client } from 'pg';

const COMMAND = fileURLToPath(new URL('../../bin/rrmq-outbox.js', import.meta.url));

describe('without a database', () => {
  it('rejects an invalid job before it sends a query', async () => {
    const unconnected = new Client();
    await expect(enqueue(unconnected, 'jobs', 1, { priority: 10 })).rejects.toThrow('priority');
    await expect(enqueue(unconnected, '', 1)).rejects.toThrow('topic name');
    await expect(enqueue(unconnected, 'jobs', 'welcome', { userId: 7 } as object)).rejects.toThrow(
      "enqueue(transaction, topic, data, { name: 'welcome' })",
    );
  });

  it('prints the SQL for the table', () => {
    const printed = execFileSync(process.execPath, [COMMAND, '--print-sql'], { encoding: 'utf8' });
    expect(printed.trim()).toBe(CREATE_TABLE_SQL.trim());
  });
});

(hasPostgres ? describe : describe.skip)('with PostgreSQL', () => {
  it('publishes a committed job, but not one that was rolled back', async () => {
    await using postgres = await startPostgres();
    await using embedded = await startConnected();
    const { client } = embedded;
    await client.topics.ensure('jobs');
    await postgres.pool.query(CREATE_TABLE_SQL);
    const session = await postgres.pool.connect();
    for (const end of ['ROLLBACK', 'COMMIT']) {
      await session.query('BEGIN');
      await enqueue(session, 'jobs', [end, undefined]);
      await session.query(end);
    }
    session.release();

    const relay = await startRelay({ client, database: postgres.pool });
    const first = await until('the job is published', async () =>
      (await client.topic('jobs').receive({ max: 10, waitMs: 100 })).at(0),
    );
    await relay.stop();
    expect([first.body, (await client.topics.get('jobs')).stats.published]).toEqual([
      ['COMMIT', null],
      1,
    ]);
  });

  it('publishes a job whose cost exceeds the limit of its topic', async () => {
    await using postgres = await startPostgres();
    await using embedded = await startConnected();
    const { client } = embedded;
    const rate = { limit: 100, periodMs: 60_000, unit: 'tokens', defaultCost: 1 };
    await client.topics.ensure('jobs', { rate });
    await postgres.pool.query(CREATE_TABLE_SQL);
    const session = await postgres.pool.connect();
    await session.query('BEGIN');
    await enqueue(session, 'jobs', 'large', { cost: { tokens: 101 } });
    await session.query('COMMIT');
    session.release();

    const relay = await startRelay({ client, database: postgres.pool });
    const job = await until('the job is published', async () =>
      (await client.topic('jobs').receive({ waitMs: 100 })).at(0),
    );
    await relay.stop();
    expect(job.cost).toEqual({ tokens: 101 });
  });
});
