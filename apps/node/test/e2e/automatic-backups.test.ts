import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { openS3Folder } from '@rrmq/backups';
import { connect } from '@rrmq/client';
import { describeStores } from '@rrmq/test-support/describe-stores';
import { S3Server } from '@rrmq/test-support/s3-server';
import { S3_STORES } from '@rrmq/test-support/s3-stores';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import { holdRequest, listBackups, publishLargeJobs, verifyAll } from '../support/backup-site.ts';
import { rrmq } from '../support/rrmq.ts';

async function findProblem({ urls }: TestCluster) {
  await using client = connect(urls);
  return (await client.problems()).problems.find(({ kind }) => kind === 'backup-failing');
}

const countSaved = (cluster: TestCluster): number =>
  cluster.indexes
    .flatMap((index) => cluster.node(index).log)
    .filter(({ event }) => event === 'backup-saved').length;

describe('automatic backups in a directory', () => {
  it('survive an empty replacement, and report an outage even after a restart', async () => {
    const flags = ['--backup-to', 'saved', '--backup-keep', '2', '--backup-interval-ms', '300'];
    await using cluster = await TestCluster.start(1, flags);
    const location = cluster.folder.file('saved');
    const saveFourTimes = async () => {
      await until('four backups', () => countSaved(cluster) >= 4);
      cluster.node(0).signal('SIGTERM');
      expect(await cluster.node(0).exited).toMatchObject({ code: 0 });
      return listBackups(location);
    };
    const original = await saveFourTimes();
    expect(original.length).toBeLessThan(4);
    await verifyAll(original);
    rmSync(cluster.dataDirectory(0), { recursive: true });
    await cluster.startAll();
    const all = await saveFourTimes();
    expect(all.slice(0, original.length)).toEqual(original);
    expect(new Set(all.map(({ history }) => history)).size).toBe(2);

    renameSync(location, `${location}-away`);
    writeFileSync(location, 'not a directory');
    await cluster.startAll();
    const problem = await until('a critical problem', async () => {
      const found = await findProblem(cluster);
      return found?.severity === 'critical' ? found : undefined;
    });
    expect(problem).toMatchObject({
      summary: expect.stringContaining('The last good backup is'),
      error: expect.stringContaining(location),
    });
    rmSync(location);
    await until('the end of the problem', async () => !(await findProblem(cluster)));
  });

  it.each(['data-0/backups', 'https://user:hunter2@store.example/a', 's3://id:hunter2@jobs'])(
    'cannot go to %s',
    async (location) => {
      await using cluster = await TestCluster.plan(1);
      const node = cluster.spawn(0, ['--backup-to', location]);
      expect(await node.exited).toMatchObject({ code: 2 });
      expect(node.stderr).toContain('--backup-to');
      expect(node.stdout + node.stderr).not.toContain('hunter2');
    },
  );

  it('need a shared directory in a cluster, where --restore-from has no effect', async () => {
    await using cluster = await TestCluster.plan(3);
    const node = cluster.spawn(0, ['--backup-to', 'saved', '--restore-from', 'a.backup']);
    await node.logged('listening');
    expect((await node.logged('backup-directory-in-cluster')).msg).toContain('must be shared');
    expect((await node.logged('restore-ignored')).msg).toContain('Remove the setting');
    expect(existsSync(cluster.folder.file('saved'))).toBe(false);
  });
});

describeStores('backups in S3', S3_STORES, (store) => {
  const hasReadOnlyKey = store === 'SeaweedFS';
  let s3: S3Server;
  beforeAll(async () => void (s3 = await S3Server.start(store)));
  afterAll(() => s3[Symbol.asyncDispose]());

  it('report a wrong bucket or a read-only key before the next one is due', async () => {
    await using cluster = await TestCluster.plan(1);
    cluster.env = s3.env();
    await cluster.spawn(0, ['--backup-to', 's3://backups/keys']).logged('backup-saved');
    for (const [key, location, error] of [
      ['reader', 's3://backups/keys', /AccessDenied/],
      ['writer', 's3://wrong/keys', /NoSuchBucket|AccessDenied/],
    ] as const) {
      if (key === 'reader' && !hasReadOnlyKey) continue;
      await cluster.node(0).kill();
      cluster.env = s3.env(key);
      const node = cluster.spawn(0, ['--backup-to', location, '--log-level', 'trace']);
      await node.logged('listening');
      const problem = await until('the problem', () => findProblem(cluster));
      expect(problem).toMatchObject({ severity: 'warning', error: expect.stringMatching(error) });
      expect(node.stdout + node.stderr + JSON.stringify(problem)).not.toMatch(/key-id|secret\+/);
    }
    expect(await listBackups('s3://backups/keys', s3.env())).toHaveLength(1);
  });

  it('all verify after kills, shutdowns and leader changes during uploads', async () => {
    const location = 's3://backups/faults';
    using proxy = await new TestProxy(s3.url).listen();
    const flags = [...STEADY_LEADER, '--backup-to', location, '--backup-interval-ms', '1500'];
    await using cluster = await TestCluster.plan(3, flags);
    cluster.env = s3.env('writer', proxy.url);
    await cluster.startAll();
    await publishLargeJobs(cluster.urls);
    await using client = connect(cluster.urls);
    const restartLeader = async (signal: NodeJS.Signals, code: number | null) => {
      const { index } = await cluster.leader();
      cluster.node(index).signal(signal);
      expect(await cluster.node(index).exited).toMatchObject({ code });
      await cluster.startAll([index]);
    };
    const faults = [
      async () =>
        expect(await rrmq(cluster.urls, ['cluster', 'transfer'])).toMatchObject({ code: 0 }),
      () => restartLeader('SIGKILL', null),
      () => restartLeader('SIGTERM', 0),
      () => s3.restart(),
    ];
    for (const fault of faults) {
      const { response } = await holdRequest(proxy, /partNumber=2/);
      await client.topic('large').publish('while the store stalls');
      await fault();
      const saved = countSaved(cluster);
      response.destroy();
      await until('the next backup', () => countSaved(cluster) > saved);
    }
    await holdRequest(proxy, /^POST .*\?uploads/);
    await Promise.all(cluster.indexes.map((index) => cluster.node(index).kill()));

    const backups = await listBackups(location, s3.env());
    await verifyAll(backups, s3.env());
    expect(new Set(backups.map(({ history }) => history)).size).toBe(1);
    const unfinished: string[] = [];
    const { signal } = new AbortController();
    const folder = await openS3Folder(location, { environment: s3.env(), signal });
    await folder.removeUnfinished((name) => unfinished.push(name) === 0);
    expect(unfinished).toEqual([]);
  });

  it('can be saved, listed, verified and restored with the CLI', async () => {
    await using cluster = await TestCluster.start(1);
    await using empty = await TestCluster.start(1);
    await publishLargeJobs(cluster.urls);
    const file = 's3://backups/by hand/first.backup';
    const run = (...args: string[]) => rrmq(cluster.urls, ['backup', ...args], s3.env());
    expect(await run('save', file)).toMatchObject({ code: 0 });
    expect((await run('save', file)).stderr).toContain('already exists');
    expect(await run('save', file, '--force')).toMatchObject({ code: 0 });
    expect((await run('verify', `${file}x`)).stderr).toContain('NoSuchKey');
    const env = s3.env(hasReadOnlyKey ? 'reader' : 'writer');
    const backups = await listBackups('s3://backups/by hand/', env);
    expect(backups).toMatchObject([{ file, history: null }]);
    await verifyAll(backups, env);
    const restored = await rrmq(empty.urls, ['backup', 'restore', file, '-o', 'json'], s3.env());
    expect(JSON.parse(restored.stdout)).toEqual({
      topics: 1,
      messages: 20,
      paused: { topics: 1, schedules: 0 },
    });
  });
});
