import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { S3Server, hasSeaweed } from '@rrmq/test-support/s3-server';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import { holdRequest, listBackups, publishLargeJobs } from '../support/backup-site.ts';
import { rrmq } from '../support/rrmq.ts';

/** Saves a backup of 20 jobs to `file`, and then loses the server's disk. */
async function backUpAndLose(cluster: TestCluster, file: string, env = {}): Promise<void> {
  await publishLargeJobs(cluster.urls);
  expect(await rrmq(cluster.urls, ['backup', 'save', file], env)).toMatchObject({ code: 0 });
  await cluster.node(0).kill();
  rmSync(cluster.dataDirectory(0), { recursive: true });
}

async function countLargeJobs({ urls }: TestCluster): Promise<number> {
  await using client = connect(urls);
  return (await client.topics.get('large')).stats.ready;
}

describe('--restore-from', () => {
  it('brings back a server that loses its disk under running workers', async () => {
    await using cluster = await TestCluster.plan(1);
    const peers = `127.0.0.1:${cluster.ports.join(':')}`;
    const start = async (...flags: string[]) => {
      const node = cluster.spawnWith(0, ['--peers', peers, '--data-dir', 'data', ...flags]);
      await node.logged('listening');
      return node;
    };
    const first = await start('--backup-to', 'saved', '--backup-interval-ms', '300');
    await using client = connect(cluster.urls);
    for (const name of ['mails', 'orders']) await client.topics.create(name);
    const ran: string[] = [];
    await using _ = client.topic('orders').consume(
      async (job) => {
        await job.step('charge', () => ran.push('charge'));
        await job.waitForSignal('approved');
        await job.step('ship', () => ran.push('ship'));
      },
      { onError: () => undefined },
    );
    const order = await client.topic('orders').publish('order');
    const publishMails = () =>
      Promise.all([1, 2, 3].map(async (body) => (await client.topic('mails').publish(body)).id));
    const saved = await publishMails();
    await until(
      'the job waits',
      async () => (await client.topics.get('orders')).stats.waitingMessages || undefined,
    );
    const waitingAt = new Date().toISOString();
    await first.logged('backup-saved');
    const { file } = await until('a later backup', async () =>
      (await listBackups(cluster.folder.file('saved'))).find((each) => each.createdAt > waitingAt),
    );
    const lost = await publishMails();
    await first.kill();
    rmSync(cluster.folder.file('data'), { recursive: true });

    // An application that declares its topic would make a later restore fail.
    const declaring = client.topics.ensure('mails');
    const second = await start('--backup-to', 'saved', '--restore-from', file);
    await declaring;
    expect((await second.logged('restored')).msg).toMatch(/rrmq token ls.*rrmq backup resume/);
    await client.topic('orders').signal(order.id, 'approved');
    expect(await client.backup.resume()).toMatchObject({ topics: 2 });
    await until('the job resumes', () => ran.includes('ship'));
    expect(ran).toEqual(['charge', 'ship']);
    const later = await publishMails();
    expect(new Set([...saved, ...lost, ...later]).size).toBe(9);

    await second.logged('backup-saved');
    await second.kill();
    await (await start('--restore-from', file)).logged('restore-ignored');
    const mails = await client.topic('mails').receive({ max: 10 });
    expect(mails.map(({ id }) => id)).toEqual([...saved, ...later]);
  });

  it('never leaves an empty, open server after a missing or damaged backup', async () => {
    await using cluster = await TestCluster.start(1);
    await backUpAndLose(cluster, cluster.folder.file('good'));
    const bytes = readFileSync(cluster.folder.file('good'));
    writeFileSync(cluster.folder.file('cut'), bytes.subarray(0, -1));
    writeFileSync(cluster.folder.file('changed'), bytes.fill(0, 1e6, 1e6 + 9));
    for (const [flags, text] of [
      [['--restore-from', 'missing'], 'ENOENT'],
      [[], 'ENOENT'],
      [['--restore-from', 'cut'], 'truncated'],
      [['--restore-from', 'changed'], 'checksum'],
      [[], 'checksum'],
    ] as const) {
      const node = cluster.spawn(0, flags);
      expect(await node.exited).toMatchObject({ code: 2 });
      expect(node.stderr).toContain(text);
    }
    const record = join(cluster.dataDirectory(0), 'pending-restore.json');
    const pending = readFileSync(record);
    await cluster.spawn(0, ['--restore-from', 'good']).logged('listening');
    expect(await countLargeJobs(cluster)).toBe(20);

    // A crash can come between the end of the restore and the removal of its record.
    await cluster.node(0).kill();
    writeFileSync(record, pending);
    await cluster.startAll();
    expect(await countLargeJobs(cluster)).toBe(20);
  });

  it('keeps systemd waiting', async () => {
    await using cluster = await TestCluster.start(1);
    const { folder } = cluster;
    await backUpAndLose(cluster, folder.file('good'));
    writeFileSync(folder.file('systemd-notify'), '#!/bin/sh\necho "$1" >&2\n', { mode: 0o755 });
    cluster.env = { NOTIFY_SOCKET: 'unused', PATH: `${folder.path}:${process.env['PATH']}` };
    const node = cluster.spawn(0, ['--restore-from', 'good']);
    await until('the notification', () => node.stderr.includes('READY=1'));
    expect(node.stderr).toMatch(/^STATUS=Restoring a backup\nEXTEND_TIMEOUT_USEC=/);
    expect(await (await fetch(`${cluster.url(0)}/readyz`)).json()).toEqual({ ready: true });
  });
});

(hasSeaweed() ? describe : describe.skip)('--restore-from with S3', () => {
  it('serves only health checks, and starts again after the server or the store is killed', async () => {
    await using s3 = await S3Server.start();
    using proxy = await new TestProxy(s3.url).listen();
    await using cluster = await TestCluster.start(1);
    const file = 's3://backups/lost/a.backup';
    await backUpAndLose(cluster, file, s3.env());
    cluster.env = s3.env('writer', proxy.url);
    const readStatus = async (request: string) => {
      const [method = '', path] = request.split(' ');
      return (await fetch(`${cluster.url(0)}${path}`, { method })).status;
    };
    const startUntilHalfway = async (...flags: string[]) => {
      const held = holdRequest(proxy, /^GET .*a\.backup/);
      const node = cluster.spawn(0, [...flags, '--backup-to', 's3://backups/lost']);
      const { forward, response } = await held;
      const bytes = await buffer(await forward());
      response.writeHead(200, { 'content-length': bytes.length });
      await new Promise((resolve) => void response.write(bytes.subarray(0, -500_000), resolve));
      expect(await readStatus('GET /livez')).toBe(200);
      const refused = ['GET /readyz', 'GET /topic', 'PUT /v1/topics/a', 'GET /v1/backup', 'POST /'];
      for (const request of refused) expect(await readStatus(request)).toBe(503);
      return { node, response };
    };
    await (await startUntilHalfway('--restore-from', file)).node.kill();
    const stopped = (await startUntilHalfway()).node;
    stopped.signal('SIGTERM');
    expect(await stopped.exited).toMatchObject({ code: 0 });

    const { node, response } = await startUntilHalfway();
    expect(await listBackups('s3://backups/lost', s3.env())).toHaveLength(1);
    await s3.kill();
    response.destroy();
    await node.logged('restore-interrupted');
    expect(await readStatus('PUT /v1/topics/a')).toBe(503);
    await s3.restart();
    await node.logged('backup-saved');
    expect(await countLargeJobs(cluster)).toBe(20);
  });
});
