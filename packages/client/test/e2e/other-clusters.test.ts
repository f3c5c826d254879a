/** Lets the addresses that one real cluster advertises lead to another, as shared names do. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { type RrmqClient, connect, connectWith } from '../../src/client.ts';
import { parseOptions } from '../../src/common/options.ts';
import type { CallScope } from '../../src/transport/call-scope.ts';
import { type RawRequest, Transport } from '../../src/transport/transport.ts';
import { V1Node, json, viewOf } from '../support/v1-node.ts';

const TOKEN = 'a'.repeat(32);
const OPTIONS = { timeoutMs: 60_000, token: TOKEN };

let own: TestCluster;
let other: TestCluster;
let admins: RrmqClient[];
let topics = 0;

async function startCluster(size: number): Promise<TestCluster> {
  const cluster = await TestCluster.plan(size, STEADY_LEADER);
  cluster.env = { RRMQ_ADMIN_TOKEN: TOKEN };
  await cluster.startAll();
  await cluster.leader();
  return cluster;
}

beforeAll(async () => {
  [own, other] = await Promise.all([startCluster(2), startCluster(1)]);
  admins = [own, other].map(({ urls }) => connect(urls, OPTIONS));
});

afterAll(async () => {
  for (const each of [...admins, own, other]) await each[Symbol.asyncDispose]();
});

class Network extends Transport {
  /** The addresses that lead to the other cluster. */
  readonly diverted = new Set<string>();
  readonly answered: (RawRequest & { url: string })[] = [];

  override async exchange(
    url: string,
    request: RawRequest,
    scope: CallScope,
  ): ReturnType<Transport['exchange']> {
    const reply = await super.exchange(this.diverted.has(url) ? other.url(0) : url, request, scope);
    if (reply instanceof Error) return reply;
    this.answered.push({ ...request, url });
    return { ...reply, url };
  }
}

/** Creates a topic in both clusters, and a client that is given only a follower. */
async function start() {
  const name = `topic-${topics++}`;
  for (const admin of admins) await admin.topics.create(name);
  const { index } = await own.leader();
  const leader = own.url(index);
  const follower = own.url(1 - index);
  const network = new Network({ ...parseOptions(OPTIONS), logins: new Map() });
  const client = connectWith({ transport: network }, follower, OPTIONS);
  const topic = client.topic(name);
  return {
    client,
    topic,
    network,
    leader,
    follower,
    countJobs: () =>
      Promise.all(admins.map(async (each) => (await each.topics.get(name)).stats.published)),
    reachLeader: () =>
      until('a direct request', async () => {
        await client.topics.put(name, {});
        return network.answered.some((each) => each.name === 'putTopic' && each.url === leader);
      }),
    [Symbol.asyncDispose]: () => client.close(),
  };
}

describe('a client', () => {
  it.each(['a redirect', 'the member list', 'the cluster status'])(
    'ignores another cluster in %s',
    async (source) => {
      await using setup = await start();
      const { client, topic, network, leader } = setup;
      network.diverted.add(leader);
      if (source === 'the member list') topic.consume(() => undefined);
      else if (source === 'a redirect') await topic.publish(0, { dedupId: 'first' });
      else await client.cluster.status();
      await until('a probe', () => network.answered.find(({ url }) => url === leader));
      await topic.publish(0, { dedupId: 'first' });
      await topic.publish(1);
      expect(await setup.countJobs()).toEqual([2, 0]);
      const leaks = network.answered.filter(
        (each) => each.url === leader && 'authorization' in each.headers,
      );
      expect(leaks).toEqual([]);
    },
  );

  it('leaves an address that starts to lead to another cluster', async () => {
    await using setup = await start();
    await setup.reachLeader();
    setup.network.diverted.add(setup.leader);
    await setup.topic.publish(0);
    expect(await setup.countJobs()).toEqual([1, 0]);
  });

  it('follows its own URL to a new founding', async () => {
    await using setup = await start();
    await setup.reachLeader();
    setup.network.diverted.add(setup.leader).add(setup.follower);
    await setup.topic.publish(0);
    expect(await setup.countJobs()).toEqual([0, 1]);
  });
});

it('rrmq status does not show a node of another cluster as a member', async () => {
  await using node = await V1Node.start();
  node.script = ({ call }, response) =>
    json(response, call === 'GET /v1/cluster' ? 200 : 404, viewOf([node.url, other.url(0)], 1, 1));
  const args = [`${THIS_RELEASE}apps/cli/bin/rrmq.js`, '--url', node.url, 'status', '-o', 'json'];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(JSON.parse(stdout)).toMatchObject([
    { reachable: true },
    { role: null, error: expect.stringContaining('does not lead to the same cluster') },
  ]);
});
