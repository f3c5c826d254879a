// Runs the code of the outbox guide against a real PostgreSQL server and a real queue.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RrmqClient } from '@rrmq/client';
import type pg from 'pg';
import { startConnected } from '../support/embedded.ts';
import { hasPostgres, startPostgres } from '../support/postgres.ts';

const guide = readFileSync(new URL('../../../../docs/guides/outbox.md', import.meta.url), 'utf8');
const codeIn = (language: string): string =>
  new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(guide)?.[1] ?? '';

interface Outbox {
  enqueue(db: Pick<pg.Pool, 'query'>, topic: string, body: unknown): Promise<void>;
  relay(
    pool: { query(text: string, values?: unknown[]): Promise<unknown> },
    client: RrmqClient,
  ): Promise<number>;
}

(hasPostgres ? describe : describe.skip)('the outbox guide', () => {
  let postgres: Awaited<ReturnType<typeof startPostgres>>;
  let queue: Awaited<ReturnType<typeof startConnected>>;
  let outbox: Outbox;

  beforeAll(async () => {
    [postgres, queue] = await Promise.all([startPostgres(), startConnected()]);
    outbox = (await import(`data:text/javascript,${encodeURIComponent(codeIn('js'))}`)) as Outbox;
    await postgres.pool.query(codeIn('sql'));
    await queue.client.topics.put('orders', { dedupMs: 86_400_000 });
  });

  beforeEach(async () => postgres.pool.query('DELETE FROM outbox'));

  afterAll(async () => {
    await postgres[Symbol.asyncDispose]();
    await queue[Symbol.asyncDispose]();
  });

  async function takeBodies(): Promise<unknown[]> {
    const deliveries = await queue.client.topic('orders').receive({ max: 1000, waitMs: 0 });
    await Promise.all(deliveries.map(async (delivery) => delivery.ack()));
    return deliveries.map(({ body }) => body);
  }

  const rows = async () =>
    (await postgres.pool.query<object>('SELECT topic, last_error FROM outbox')).rows;

  it.each([
    ['COMMIT', [{ note: "it's \u0000 ok" }]],
    ['ROLLBACK', []],
  ])('after a %s, publishes %j', async (end, bodies) => {
    const db = await postgres.pool.connect();
    await db.query('BEGIN');
    await outbox.enqueue(db, 'orders', { note: "it's \u0000 ok" });
    expect(await outbox.relay(postgres.pool, queue.client)).toBe(0);
    await db.query(end);
    db.release();
    await outbox.relay(postgres.pool, queue.client);
    expect(await takeBodies()).toEqual(bodies);
    expect(await rows()).toEqual([]);
  });

  it('publishes a row once if the relay loses its database after publishing', async () => {
    await outbox.enqueue(postgres.pool, 'orders', [1]);
    let queries = 0;
    const failing = {
      async query(text: string) {
        queries += 1;
        if (queries > 1) throw new Error('The connection was lost.');
        return postgres.pool.query(text);
      },
    };
    await expect(outbox.relay(failing, queue.client)).rejects.toThrow('lost');
    expect(await takeBodies()).toEqual([[1]]);
    await postgres.pool.query('UPDATE outbox SET due_at = now()');
    expect(await outbox.relay(postgres.pool, queue.client)).toBe(1);
    expect([await takeBodies(), await rows()]).toEqual([[], []]);
  });

  it('shares rows between relays, and sets aside a row that cannot be published', async () => {
    await outbox.enqueue(postgres.pool, 'missing', 0);
    for (let n = 1; n <= 250; n += 1) await outbox.enqueue(postgres.pool, 'orders', n);
    const counts = await Promise.all(
      [1, 2, 3].map(async () => outbox.relay(postgres.pool, queue.client)),
    );
    expect(counts.reduce((sum, count) => sum + count)).toBe(251);
    const bodies = await takeBodies();
    expect([bodies.length, new Set(bodies).size]).toEqual([250, 250]);
    expect(await rows()).toEqual([
      { topic: 'missing', last_error: expect.stringContaining('does not exist') },
    ]);
  });
});
