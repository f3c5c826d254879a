import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RequestReport, type Retry, type RrmqClient, connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';

const web = (await import(new URL('../../dist/web.js', import.meta.url).href)) as {
  connect: typeof connect;
};

const ADMIN_TOKEN = 'a'.repeat(32);
const HOUR_MS = 3_600_000;

let cluster: TestCluster;
let admin: RrmqClient;
let topics = 0;

beforeAll(async () => {
  // The leader must not change on a busy machine.
  cluster = await TestCluster.plan(3, ['--election-timeout-ms', '2000']);
  const tokenFile = `${cluster.configFile}.token`;
  writeFileSync(tokenFile, ADMIN_TOKEN, { mode: 0o600 });
  for (const index of cluster.indexes) cluster.spawn(index, ['--admin-token-file', tokenFile]);
  await cluster.leader();
  admin = connect(cluster.urls, { timeoutMs: 60_000, adminToken: ADMIN_TOKEN });
});

afterAll(async () => {
  await admin.close();
  await cluster[Symbol.asyncDispose]();
});

/** Creates a topic whose leases outlast the test, and a client that reaches the nodes through its own gateways. */
async function start(open: typeof connect) {
  const name = `topic-${topics++}`;
  await admin.topics.create(name, { leaseMs: HOUR_MS });
  const gateways = await TestProxy.startAll(cluster.urls, await freePorts(3));
  const leader = gateways[(await cluster.leader()).index];
  if (leader === undefined) throw new Error('The leader has no gateway.');
  const requests: RequestReport[] = [];
  const retries: Retry[] = [];
  const client = open(
    gateways.map(({ url }) => url),
    {
      timeoutMs: 60_000,
      adminToken: ADMIN_TOKEN,
      onRequest: (request) => requests.push(request),
      onRetry: (retry) => retries.push(retry),
    },
  );
  await client.topics.get(name);
  const dispose = async (): Promise<void> => {
    await client.close();
    for (const gateway of gateways) gateway[Symbol.dispose]();
  };
  const topic = client.topic<number>(name);
  return {
    name,
    client,
    topic,
    gateways,
    leader,
    requests,
    retries,
    [Symbol.asyncDispose]: dispose,
  };
}

describe.each([
  ['Node.js', connect],
  ['web', web.connect],
])('the %s build', (_, open) => {
  it.concurrent.each(['refused', 'reset', 'silent'] as const)(
    'uses a follower while connections to the leader are %s, and then returns',
    async (outage) => {
      await using setup = await start(open);
      const { topic, leader, requests } = setup;
      leader.cut(outage);
      await topic.publish(1);
      expect(await topic.receive({ max: 10 })).toMatchObject([{ body: 1 }]);
      await leader.heal();
      await until('a publish goes to the leader', async () => {
        requests.length = 0;
        await topic.publish(2);
        return requests.find(
          ({ call, url, status }) =>
            call === 'publishMessages' && url === leader.url && status === 201,
        );
      });
    },
  );

  it.concurrent('does not try one forgotten connection after another', async () => {
    await using setup = await start(open);
    const { client, topic, gateways, retries } = setup;
    const burst = Array.from({ length: 16 }, () => [
      topic.receive({ waitMs: 200 }),
      client.workers(),
    ]);
    await Promise.all(burst.flat());
    for (const gateway of gateways) gateway.forget();
    retries.length = 0;
    await topic.publish(1);
    await client.workers();
    expect(retries.length).toBeLessThan(8);
  });

  it.concurrent('gets a message that the leader has sent into a forgotten connection', async () => {
    await using setup = await start(open);
    const { name, topic, gateways } = setup;
    const received = topic.receive({ waitMs: 55_000 });
    await until(
      'the leader has seen the poll',
      async () => (await admin.workers({ topic: name }))[0],
    );
    for (const gateway of gateways) gateway.forget();
    await admin.topic(name).publish(1);
    expect(await received).toMatchObject([{ body: 1, failures: 0 }]);
  });

  it.concurrent('adapts to a link that is slower than the response timeout', async () => {
    await using setup = await start(open);
    const { name, topic, gateways, retries } = setup;
    for (const gateway of gateways) gateway.delayMs = 1600;
    await topic.publish(1);
    expect(retries.length).toBeLessThan(8);
    expect((await admin.topics.get(name)).stats.published).toBe(1);
  });
});

it('a backup starts although connections to the leader are silent', async () => {
  await using setup = await start(connect);
  setup.leader.cut('silent');
  let bytes = 0;
  for await (const chunk of setup.client.backup.save()) bytes += chunk.length;
  expect(bytes).toBeGreaterThan(0);
});
