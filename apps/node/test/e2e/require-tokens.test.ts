import { rmSync } from 'node:fs';
import { ListQueuesCommand, SQSClient } from '@aws-sdk/client-sqs';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';

process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const FLAG = '--require-tokens';
const ADMIN = { RRMQ_ADMIN_TOKEN: 't'.repeat(32) };
const SECRETS = { ...ADMIN, RRMQ_CLUSTER_SECRET: 's'.repeat(32) };

const anonymousStatus = async (url: string): Promise<number> =>
  (await fetch(`${url}/v1/topics`)).status;

describe('--require-tokens', () => {
  it('keeps a server closed after it loses its data, and its backups keep the stored rule', async () => {
    await using cluster = await TestCluster.plan(1);
    const backup = cluster.folder.file('saved.backup');
    const run = (...args: string[]) => rrmq(cluster.urls, args, ADMIN);
    const loseData = async (): Promise<void> => {
      await cluster.node(0).kill();
      rmSync(cluster.dataDirectory(0), { recursive: true });
      await cluster.startAll();
    };
    cluster.env = { ...ADMIN, RRMQ_REQUIRE_TOKENS: 'true' };
    await cluster.startAll();
    const off = await run('token', 'require', 'off');
    expect(off).toMatchObject({ code: 0, stdout: '' });
    expect(off.stderr).toContain('Tokens are still required, because --require-tokens overrides');
    expect(await run('token', 'require', 'on')).toMatchObject({ code: 0, stderr: '' });
    expect(await run('backup', 'save', backup)).toMatchObject({ code: 0 });

    await loseData();
    expect(await anonymousStatus(cluster.url(0))).toBe(401);
    const restored = await run('backup', 'restore', backup, '--paused');
    expect(restored).toMatchObject({ code: 0 });
    expect(restored.stderr).not.toContain('token require off');
    expect(await run('backup', 'resume')).toMatchObject({ code: 0 });

    await cluster.node(0).kill();
    cluster.env = ADMIN;
    await cluster.startAll();
    expect(await anonymousStatus(cluster.url(0))).toBe(401);
    expect(await run('token', 'require', 'off')).toMatchObject({ code: 0, stderr: '' });
    expect(await anonymousStatus(cluster.url(0))).toBe(200);
  });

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

  it('also covers the requests that a follower forwards to a leader without the flag', async () => {
    await using cluster = await TestCluster.plan(3, STEADY_LEADER);
    cluster.env = SECRETS;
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
