import { readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';

async function expectKinds({ urls }: TestCluster, ...kinds: string[]): Promise<void> {
  await using client = connect(urls);
  const list = async () => (await client.problems()).problems.map(({ kind }) => kind);
  await until(
    `the problems [${kinds.join(', ')}]`,
    async () => (await list()).join() === kinds.join(),
  );
}

/** Restarts the server, and waits until it has listed its location and saved a backup there. */
async function restart(cluster: TestCluster, location: string, ...flags: string[]) {
  await cluster.node(0).kill();
  const backups = ['--backup-to', location, '--backup-interval-ms', '1000'];
  await cluster.spawn(0, [...backups, ...flags]).logged('backup-saved');
}

/** Returns a server whose disk is lost, and a backup of its data in the location `saved`. */
async function loseServer() {
  const cluster = await TestCluster.start(1);
  await using client = connect(cluster.urls);
  await client.topics.create('orders');
  await restart(cluster, 'saved');
  await expectKinds(cluster);
  await cluster.node(0).kill();
  rmSync(cluster.dataDirectory(0), { recursive: true });
  const saved = cluster.folder.file('saved');
  const name = readdirSync(saved).find((each) => each.endsWith('.backup')) ?? '';
  return Object.assign(cluster, { file: join(saved, name) });
}

describe('a server that has lost its disk', () => {
  it('lists a problem at each step, until the restore is complete', async () => {
    await using cluster = await loseServer();
    const flag = ['--restore-from', cluster.file];
    await restart(cluster, 'saved');
    await expectKinds(cluster, 'started-empty');
    await restart(cluster, 'saved', ...flag);
    await expectKinds(cluster, 'started-empty', 'restore-from-set');

    // This operator removes only the log and the store, and leaves the record of the empty start.
    await cluster.node(0).kill();
    for (const name of readdirSync(cluster.dataDirectory(0)))
      if (!name.endsWith('.json')) rmSync(join(cluster.dataDirectory(0), name));
    await restart(cluster, 'saved', ...flag);
    await expectKinds(cluster, 'restore-unfinished');
    expect(await rrmq(cluster.urls, ['backup', 'resume'])).toMatchObject({ code: 0 });
    await expectKinds(cluster, 'restore-from-set');
    await restart(cluster, 'saved');
    await expectKinds(cluster);
  });

  it('is quiet after a restore with the CLI, but not after a failed one', async () => {
    await using cluster = await loseServer();
    await restart(cluster, 'saved');
    const whole = readFileSync(cluster.file);
    const cut = cluster.folder.file('cut.backup');
    writeFileSync(cut, whole.subarray(0, -10));
    const headers = { 'content-type': 'application/vnd.rrmq.backup' };
    const body = readFileSync(cut);
    const refused = await fetch(`${cluster.urls[0]}/v1/backup`, { method: 'POST', headers, body });
    expect(await refused.json()).toMatchObject({ code: 'backup-malformed' });
    await restart(cluster, 'saved');
    await expectKinds(cluster, 'started-empty');

    expect(await rrmq(cluster.urls, ['backup', 'restore', cluster.file])).toMatchObject({
      code: 0,
    });
    expect(await rrmq(cluster.urls, ['backup', 'resume'])).toMatchObject({ code: 0 });
    await expectKinds(cluster);
    await restart(cluster, 'saved');
    await expectKinds(cluster);
  });

  it('is quiet in another location, even after a takeover has begun a new history', async () => {
    await using cluster = await loseServer();
    await restart(cluster, 'saved');
    await restart(cluster, 'fresh');
    await expectKinds(cluster);
    await cluster.node(0).kill();
    const confirm = ['--confirm', 'I accept that acknowledged messages may be lost'];
    const takeover = cluster.spawnWith(0, [
      'force-new-cluster',
      cluster.dataDirectory(0),
      ...confirm,
    ]);
    expect(await takeover.exited).toMatchObject({ code: 0 });
    await restart(cluster, 'fresh');
    await expectKinds(cluster);
  });

  it('is quiet if an earlier build created its data', async () => {
    await using cluster = await loseServer();
    await restart(cluster, 'fresh');
    rmSync(join(cluster.dataDirectory(0), 'empty-start.json'));
    await restart(cluster, 'saved');
    await expectKinds(cluster);
  });

  it('is quiet in a local cluster, whose data is disposable', async () => {
    await using cluster = await loseServer();
    await restart(cluster, 'saved', '--disposable');
    await expectKinds(cluster);
  });
});

it('lists a --restore-from on any node of a cluster', async () => {
  await using cluster = await TestCluster.start(3);
  const follower = ((await cluster.leader()).index + 1) % 3;
  await cluster.node(follower).kill();
  await cluster.spawn(follower, ['--restore-from', 'a.backup']).logged('listening');
  await expectKinds(cluster, 'restore-from-set');
});

it('keeps saving in a quoted directory, and lists its real path', async () => {
  await using cluster = await TestCluster.start(1);
  await restart(cluster, '"saved"');
  await expectKinds(cluster, 'backup-misplaced');
  await using client = connect(cluster.urls);
  expect((await client.problems()).problems[0]?.summary).toContain(cluster.folder.file('"saved"'));
});
