import { ListQueuesCommand, SQSClient } from '@aws-sdk/client-sqs';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const FLAG = '--require-tokens';
const ADMIN = { RRMQ_ADMIN_TOKEN: 't'.repeat(32) };
const SECRETS = { ...ADMIN, RRMQ_CLUSTER_SECRET: 's'.repeat(32) };

const anonymousStatus = async (url: string): Promise<number> =>
  (await fetch(`${url}/v1/topics`)).status;

describe('--require-tokens', () => {
  it.each([
    [[], 401],
    [[FLAG], 401],
    [[`${FLAG}=false`], 200],
    [[FLAG, 'false'], 200],
    [['--no-require-tokens'], 200],
  ])(
    'answers an anonymous client of a node with an admin token and %j with %d',
    async (flags, status) => {
      await using cluster = await TestCluster.plan(1);
      cluster.env = { ...ADMIN, RRMQ_REQUIRE_TOKEN: 'false' };
      // The node index 0 follows the flag, and must not become its value.
      const node = cluster.spawnWith(0, [cluster.configFile, ...flags, '0']);
      await node.logged('listening');
      expect(await anonymousStatus(cluster.url(0))).toBe(status);
      expect((await fetch(`${cluster.url(0)}/v1/tokens`)).status).toBe(401);
      expect(node.log.some(({ event }) => event === 'open-access')).toBe(status === 200);
    },
  );

  it.each([[[FLAG, '--no-require-tokens']], [[`${FLAG}=flase`]], [[`${FLAG}=`]]])(
    'rejects %j',
    async (flags) => {
      await using cluster = await TestCluster.plan(1);
      cluster.env = ADMIN;
      expect((await cluster.spawn(0, flags).exited).code).toBe(2);
    },
  );

  it('lets new nodes find each other and form a cluster', async () => {
    await using cluster = await TestCluster.plan(3);
    cluster.env = SECRETS;
    const addresses = cluster.indexes.map(
      (index) => `127.0.0.1:${cluster.ports.slice(2 * index, 2 * index + 2).join(':')}`,
    );
    for (const [index, address] of addresses.entries()) {
      const where = ['--advertise', address, '--data-dir', cluster.dataDirectory(index)];
      cluster.spawnWith(index, ['--peers', addresses.join(), ...where, ...STEADY_LEADER, FLAG]);
    }
    await Promise.all(cluster.indexes.map((index) => cluster.node(index).logged('listening')));
    await cluster.leader();
    expect(await Promise.all(cluster.urls.map(anonymousStatus))).toEqual([401, 401, 401]);
  });

  it('also covers the requests that a follower forwards to an open leader', async () => {
    await using cluster = await TestCluster.plan(3, STEADY_LEADER);
    cluster.env = { ...SECRETS, RRMQ_REQUIRE_TOKENS: 'false' };
    await cluster.startAll();
    const { index: leader } = await cluster.leader();
    const follower = (leader + 1) % 3;
    await cluster.node(follower).kill();
    await cluster.spawn(follower, [FLAG]).logged('listening');
    const [open, closed] = [cluster.url(leader), cluster.url(follower)];
    await until('the follower is ready', async () => (await fetch(`${closed}/readyz`)).ok);
    expect([await anonymousStatus(open), await anonymousStatus(closed)]).toEqual([200, 401]);

    await using admin = connect(open, { token: ADMIN.RRMQ_ADMIN_TOKEN });
    const key = await admin.tokens.create({ name: 'app', scopes: ['read:*'], accessKey: true });
    const listQueues = (endpoint: string, secretAccessKey = '') => {
      const credentials = { accessKeyId: key.id, secretAccessKey };
      const sqs = new SQSClient({ endpoint, region: 'eu-west-1', credentials });
      return sqs.send(new ListQueuesCommand()).finally(() => sqs.destroy());
    };
    const accepted = { $metadata: { httpStatusCode: 200 } };
    expect(await listQueues(open, 'wrong')).toMatchObject(accepted);
    expect(await listQueues(closed, key.secretAccessKey)).toMatchObject(accepted);
    await expect(listQueues(closed, 'wrong')).rejects.toMatchObject({
      Code: 'SignatureDoesNotMatch',
    });
    expect((await fetch(`${closed}/?Action=ListQueues`)).status).toBe(403);
  });
});
