import { rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { describeStores } from '@rrmq/test-support/describe-stores';
import { S3Server, breakDownloads } from '@rrmq/test-support/s3-server';
import { S3_STORES } from '@rrmq/test-support/s3-stores';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import { holdRequest, listBackups, publishLargeJobs, verifyAll } from '../support/backup-site.ts';
import { rrmq } from '../support/rrmq.ts';

describeStores('a server with an S3 store', S3_STORES, (store) => {
  let s3: S3Server;
  beforeAll(async () => void (s3 = await S3Server.start(store)));
  afterAll(() => s3[Symbol.asyncDispose]());

  it('rotates its backups without a warning, and stops while the store completes one', async () => {
    const location = 's3://backups/rotated';
    using proxy = await new TestProxy(s3.url).listen();
    await using cluster = await TestCluster.plan(1);
    cluster.env = s3.env('writer', proxy.url);
    const rotation = ['--backup-keep', '2', '--backup-keep-days', '0'];
    const flags = ['--backup-to', location, '--backup-interval-ms', '300', ...rotation];
    const node = cluster.spawn(0, flags);
    const listEvents = () =>
      node.log.map(({ event }) => String(event)).filter((event) => event.startsWith('backup-'));
    await until('three backups', () => listEvents().length >= 3);
    await holdRequest(proxy, /^POST .*uploadId/);
    expect(new Set(listEvents())).toEqual(new Set(['backup-saved']));
    node.signal('SIGTERM');
    await until('the server exits', () => Promise.race([node.exited, Promise.resolve(false)]));
    expect(await node.exited).toMatchObject({ code: 0 });
    expect(await listBackups(location, s3.env())).toHaveLength(2);
  });

  // The AWS SDK loads its sources of credentials with `import()`, which the bundle must support.
  it('saves and lists backups with a profile', async () => {
    const location = 's3://backups/profile';
    await using cluster = await TestCluster.plan(1);
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, ...variables } = s3.env();
    const file = cluster.folder.file('profiles');
    writeFileSync(file, `[jobs]\naws_access_key_id=${id}\naws_secret_access_key=${secret}\n`);
    const env = { ...variables, AWS_PROFILE: 'jobs', AWS_SHARED_CREDENTIALS_FILE: file };
    cluster.env = env;
    const node = cluster.spawn(0, ['--backup-to', location]);
    await until('a backup is saved', () => node.log.some(({ event }) => event === 'backup-saved'));
    expect(await listBackups(location, env)).toHaveLength(1);
  });

  it('verifies and restores a backup over connections that keep breaking', async () => {
    const file = 's3://backups/breaking/a.backup';
    await using cluster = await TestCluster.start(1);
    await publishLargeJobs(cluster.urls);
    expect(await rrmq(cluster.urls, ['backup', 'save', file], s3.env())).toMatchObject({ code: 0 });
    using proxy = await new TestProxy(s3.url).listen();
    breakDownloads(proxy, 3_000_000);
    const env = s3.env('writer', proxy.url);
    cluster.env = env;
    const startEmpty = async (...flags: string[]) => {
      await cluster.node(0).kill();
      rmSync(cluster.dataDirectory(0), { recursive: true });
      return cluster.spawn(0, flags);
    };

    await verifyAll(await listBackups('s3://backups/breaking', env), env);

    await (await startEmpty()).logged('listening');
    const restored = await rrmq(cluster.urls, ['backup', 'restore', file, '-o', 'json'], env);
    expect(JSON.parse(restored.stdout)).toEqual({
      topics: 1,
      messages: 20,
      paused: { topics: 1, schedules: 0 },
    });

    const node = await startEmpty('--restore-from', file);
    await node.logged('restored');
    expect(node.log.map(({ event }) => event)).not.toContain('restore-interrupted');
    await using client = connect(cluster.urls);
    expect((await client.topics.get('large')).stats.ready).toBe(20);
  });
});
