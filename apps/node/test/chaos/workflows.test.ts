import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { type Topic, connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

/** `pnpm test:long schedules` runs the long version. */
const ROUNDS = Number(process.env['RRMQ_CHAOS_ROUNDS'] ?? '3');
const TIMEOUT_MS = (ROUNDS + 2) * 30_000;

async function killLeader(cluster: TestCluster): Promise<void> {
  const { index } = await cluster.leader();
  await cluster.node(index).kill();
  await cluster.leader(undefined, index);
  await cluster.startAll([index]);
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

describe('kill -9 of the leader when a schedule run is due', () => {
  it(
    `neither skips nor duplicates a run over ${ROUNDS} kills`,
    async () => {
      await using cluster = await TestCluster.start(3);
      await using client = connect(cluster.urls);
      await client.topics.create('ticks');
      const schedule = { topic: 'ticks', everyMs: 1000, catchUp: false, message: { body: 1 } };
      const first = Date.parse((await client.schedules.put('tick', schedule)).nextAt ?? '');
      for (let round = 0; round < ROUNDS; round += 1) {
        await cluster.leader();
        // Kill between 6 ms before and 8 ms after the due time, when the run is pending, in flight or committed.
        const offsetMs = ((round * 4) % 15) - 6;
        await sleep((((first + offsetMs - Date.now()) % 1000) + 1000) % 1000);
        await killLeader(cluster);
      }
      const end = Date.now();
      const nextAt = async () => Date.parse((await client.schedules.get('tick')).nextAt ?? '');
      await until('the last run', async () => (await nextAt()) > end);
      await client.schedules.pause('tick');
      const times = (await all(client.topic('ticks').peek())).map(({ attributes }) =>
        Date.parse(attributes['rrmq-scheduled-at'] ?? ''),
      );
      expect(times).toEqual(times.map((_, n) => first + n * 1000));
      expect(times.at(-1)).toBeGreaterThan(end - 1000);
    },
    TIMEOUT_MS,
  );
});

/** An interval during which a consumer definitely held a lease. */
interface Held {
  readonly key: string;
  readonly from: number;
  readonly to: number;
}

/** Handles messages until `isOver` returns true. Every tenth batch simulates a crash by never being settled. */
async function consume(topic: Topic, id: number, isOver: () => boolean): Promise<Held[]> {
  const held: Held[] = [];
  for (let turn = id; !isOver(); turn += 1) {
    const deliveries = await topic.receive({ max: 8, waitMs: 200, leaseMs: 1000 });
    const from = Date.now();
    const crashes = turn % 10 === 0;
    if (!crashes) await sleep(20);
    for (const { key = '', leaseExpiresAt } of deliveries) {
      // Log time may be a few milliseconds ahead of the local clock.
      const end = new Date(leaseExpiresAt).getTime() - 50;
      held.push({ key, from, to: crashes ? end : Math.min(Date.now(), end) });
    }
    if (!crashes) await Promise.allSettled(deliveries.map((delivery) => delivery.ack()));
  }
  return held;
}

function mostAtOnce(held: readonly Held[]): number {
  const byKey = new Map<string, Held[]>();
  for (const each of held) byKey.set(each.key, [...(byKey.get(each.key) ?? []), each]);
  const atOnce = ({ key, from: time }: Held) =>
    byKey.get(key)?.filter(({ from, to }) => from <= time && time < to).length ?? 0;
  return held.reduce((most, each) => Math.max(most, atOnce(each)), 0);
}

describe('1,000 keys with a concurrency of 3, and 20 consumers that sometimes crash', () => {
  it(
    'never exceed three leases per key, even when leaders are killed',
    async () => {
      await using cluster = await TestCluster.start(3);
      await using client = connect(cluster.urls);
      await client.topics.create('work', { keys: { concurrency: 3 }, maxFailures: 1000 });
      const topic = client.topic('work');
      // Put most messages on a few keys so that consumers contend for them.
      const keyOf = (n: number) => `k${n < 1000 ? n : n % 25}`;
      const count = 1000 + 200 * ROUNDS;
      await topic.publishMany(
        Array.from({ length: count }, (_, n) => ({ body: n, key: keyOf(n) })),
      );
      let isOver = false;
      const consumers = Array.from({ length: 20 }, (_, id) => consume(topic, id, () => isOver));
      const acked = async () => (await client.topics.get('work')).stats.acked;
      for (let round = 0; round < ROUNDS; round += 1) {
        await until('more acks', async () => (await acked()) >= 900 + 200 * round);
        await killLeader(cluster);
      }
      await until('all acks', async () => (await acked()) === count);
      isOver = true;
      expect(mostAtOnce((await Promise.all(consumers)).flat())).toBe(3);
    },
    TIMEOUT_MS,
  );
});
