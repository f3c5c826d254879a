import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  CreateQueueCommand,
  ReceiveMessageCommand,
  SQSClient,
  SendMessageCommand,
} from '@aws-sdk/client-sqs';
import { describe, expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { repository } from '../support/user-project.ts';

process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

async function startCluster(size: number, secret: string): Promise<TestCluster> {
  const flags = ['--cluster-secret-file', 'secret', '--admin-token-file', 'token'];
  const cluster = await TestCluster.plan(size, [...STEADY_LEADER, ...flags]);
  writeFileSync(cluster.folder.file('secret'), secret.repeat(32), { mode: 0o600 });
  writeFileSync(cluster.folder.file('token'), 't'.repeat(32), { mode: 0o600 });
  await cluster.startAll();
  await cluster.leader();
  return cluster;
}

async function rrmq(cluster: TestCluster, ...args: string[]): Promise<string> {
  const cli = [
    join(repository, 'apps/cli/bin/rrmq.js'),
    '--url',
    cluster.url(0),
    '--token-file',
    'token',
  ];
  const options = { cwd: cluster.folder.path };
  return (await promisify(execFile)(process.execPath, [...cli, ...args], options)).stdout;
}

describe('access keys', () => {
  it('work at every node, and a backup does not make them work without the cluster secret', async () => {
    await using cluster = await startCluster(3, 'a');
    const scopes = ['manage:jobs', 'publish:jobs', 'receive:jobs'];
    const printed = await rrmq(cluster, 'token', 'create', 'app', ...scopes, '--access-key');
    const [, accessKeyId = '', secretAccessKey = ''] =
      /^AWS_ACCESS_KEY_ID=(\w+)\nAWS_SECRET_ACCESS_KEY=(\w+)\n$/.exec(printed) ?? [];
    const clientOf = (endpoint: string, secret = secretAccessKey): SQSClient =>
      new SQSClient({
        endpoint,
        region: 'eu-west-1',
        credentials: { accessKeyId, secretAccessKey: secret },
      });
    const create = new CreateQueueCommand({ QueueName: 'jobs' });
    const mismatch = { Code: 'SignatureDoesNotMatch' };

    for (const url of cluster.urls) {
      const sqs = clientOf(url);
      const { QueueUrl } = await sqs.send(create);
      const received = sqs.send(new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }));
      await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: url }));
      expect((await received).Messages).toMatchObject([{ Body: url }]);
      await expect(sqs.send(new CreateQueueCommand({ QueueName: 'other' }))).rejects.toMatchObject({
        Code: 'AccessDenied',
      });
      await expect(clientOf(url, 'wrong').send(create)).rejects.toMatchObject(mismatch);
    }

    const backup = cluster.folder.file('backup');
    await rrmq(cluster, 'backup', 'save', backup);
    expect(readFileSync(backup).includes(secretAccessKey)).toBe(false);
    await using restored = await startCluster(1, 'b');
    await rrmq(restored, 'backup', 'restore', backup);
    await expect(clientOf(restored.url(0)).send(create)).rejects.toMatchObject(mismatch);
    writeFileSync(restored.folder.file('secret'), 'a'.repeat(32));
    restored.node(0).signal('SIGHUP');
    await restored.node(0).logged('secrets-renewed');
    expect((await clientOf(restored.url(0)).send(create)).QueueUrl).toContain('/jobs');
  });
});
