// Runs each row of the migration guides on real BullMQ or pg-boss and on RRMQ, and expects the same outcome from both.
import { createRequire } from 'node:module';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect, type RrmqClient } from '@rrmq/client';
import { hasPostgres, startPostgres } from '@rrmq/test-support/postgres';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import type PgBoss from 'pg-boss';
import { DIFFERENCES } from './migrating/bullmq-differences.ts';
import { FAILURES } from './migrating/bullmq-failures.ts';
import { JOBS } from './migrating/bullmq-jobs.ts';
import { SCHEDULES_AND_FLOWS } from './migrating/bullmq-schedules-and-flows.ts';
import { UNIQUE_JOBS } from './migrating/bullmq-unique-jobs.ts';
import { WORKERS } from './migrating/bullmq-workers.ts';
import { namesIn, readGuide } from './migrating/guide.ts';
import { PG_BOSS } from './migrating/pg-boss.ts';
import { hasRedis, startRedis } from './migrating/redis.ts';
import { BullSide, BossSide, RrmqSide, type Scenarios } from './migrating/sides.ts';

const Boss = createRequire(import.meta.url)('pg-boss') as typeof PgBoss;
const BULLMQ = { ...JOBS, ...UNIQUE_JOBS, ...FAILURES, ...WORKERS, ...SCHEDULES_AND_FLOWS };

function toQueueName(library: string, task: string): string {
  return `${library} ${task}`.toLowerCase().replaceAll(/\W+/g, '-');
}

describe.each([
  ['BullMQ', BULLMQ],
  ['pg-boss', PG_BOSS],
])('the tables for %s', (library, scenarios) => {
  const { rows } = readGuide(library);

  it('have exactly one scenario for each row', () => {
    expect(rows.map(({ task }) => task).toSorted()).toEqual(Object.keys(scenarios).toSorted());
  });

  it('name only the methods and options that their scenarios use', () => {
    const unused = rows.flatMap((row) =>
      (['peer', 'rrmq'] as const).flatMap((side) => {
        const used = String(scenarios[row.task]?.[side]).split(/\W+/);
        const names = namesIn(row[side]).filter((name) => !used.includes(name));
        return names.map((name) => `${row.task}: ${name}`);
      }),
    );
    expect(unused).toEqual([]);
  });
});

(hasRedis && hasPostgres ? describe : describe.skip)('the same jobs run', () => {
  const cleanups: (() => PromiseLike<unknown>)[] = [];
  let redisPort: number;
  let boss: PgBoss;
  let url: string;
  let client: RrmqClient;

  function keep<Server extends AsyncDisposable>(server: Server): Server {
    cleanups.unshift(() => server[Symbol.asyncDispose]());
    return server;
  }

  beforeAll(async () => {
    redisPort = keep(await startRedis()).port;
    url = keep(await TestCluster.start(1)).url(0);
    client = keep(connect(url, { timeoutMs: 60_000 }));
    const connectionString = keep(await startPostgres()).url;
    boss = new Boss({
      connectionString,
      pollingIntervalSeconds: 0.5,
      cronMonitorIntervalSeconds: 1,
      cronWorkerIntervalSeconds: 1,
    });
    await boss.start();
    cleanups.unshift(() => boss.stop({ graceful: false }));
    // Creating a queue attaches a partition, which can deadlock with concurrent calls.
    for (const task of Object.keys(PG_BOSS))
      for (const suffix of ['', '-other'])
        await boss.createQueue(toQueueName('pg-boss', task) + suffix);
  });

  afterAll(async () => {
    for (const cleanup of cleanups) await cleanup();
  });

  function compare<Peer extends AsyncDisposable>(
    library: string,
    scenarios: Scenarios<Peer>,
    open: (name: string) => Peer,
  ): void {
    const guide = readGuide(library);
    it.concurrent.each(Object.entries(scenarios))(`${library}: %s`, async (task, scenario) => {
      const name = toQueueName(library, task);
      await using peerSide = open(name);
      await using rrmqSide = await RrmqSide.open(name, { client, url }, guide);
      const [peer, rrmq] = await Promise.all([scenario.peer(peerSide), scenario.rrmq(rrmqSide)]);
      expect({ peer, rrmq }).toEqual({ peer: scenario.expected, rrmq: scenario.expected });
    });
  }

  compare('pg-boss', PG_BOSS, (name) => new BossSide(name, boss));
  compare('BullMQ', BULLMQ, (name) => new BullSide(name, redisPort));

  it.concurrent.each(Object.entries(DIFFERENCES))('except that %s', async (title, difference) => {
    const name = toQueueName('difference', title);
    await using peerSide = new BullSide(name, redisPort);
    await using rrmqSide = await RrmqSide.open(name, { client, url }, readGuide('BullMQ'));
    const [peer, rrmq] = await Promise.all([difference.peer(peerSide), difference.rrmq(rrmqSide)]);
    expect({ peer, rrmq }).toEqual(difference.expected);
  });
});
