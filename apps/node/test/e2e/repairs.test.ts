import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program } from '@rrmq/test-support/program';
import { until } from '@rrmq/test-support/until';
import { isOfThisMachine } from '../../src/network/own-address.ts';
import { ExitCode } from '../../src/process/node-failure.ts';
import { planSite } from '../support/peer-site.ts';
import { rrmq } from '../support/rrmq.ts';
import { TestNames, canNameNodes } from '../support/test-names.ts';

const CONFIRM = ['--confirm', 'I accept that acknowledged messages may be lost'];

async function runToEnd(args: readonly string[]): Promise<Program> {
  const program = new Program(args, { cwd: '.' });
  await program.exited;
  return program;
}

describe('a founder with an empty disk', () => {
  it('keeps its ID if it is late, and joins under a new ID if it has run, even after a failed attempt', async () => {
    await using site = await planSite(3);
    const all = [0, 1, 2];
    const secret = site.secret('--cluster-secret-file', 'c');
    const token = site.secret('--admin-token-file', 'a');
    for (const index of [0, 1]) site.start(index, all, ...secret, ...token, '--force-bootstrap');
    const { members } = await site.hasMembers(0, [1, 2, 3]);
    expect(members.map(({ hasRun }) => hasRun)).toEqual([true, true, false]);
    site.start(2, all, ...secret, ...token);
    await site.hasMembers(2, [1, 2, 3]);

    await site.wipe(2);
    const outdated = site.start(2, all, ...site.secret('--cluster-secret-file', 'x'), ...token);
    expect(await outdated.logged('joined')).toMatchObject({ id: 4 });
    await site.wipe(2);
    site.start(2, all, ...secret, ...token);
    await site.hasMembers(2, [1, 2, 5]);
  });
});

(canNameNodes() ? describe : describe.skip)('--expect', () => {
  it('names a silent address, and founds a cluster only with --force-bootstrap', async () => {
    await using site = await planSite(1);
    using names = new TestNames();
    // The node's own IPv6 address is silent too, but must not count.
    const ips = [...['::1'].filter(isOfThisMachine), '127.0.0.1', '127.0.0.2'];
    names.set('all.test', ips.join('\n'));
    const args = [
      '--peers',
      `all.test:${site.cluster.ports.join(':')}`,
      '--expect',
      '1',
      ...site.place(0),
    ];
    const options = { cwd: site.cluster.folder.path, env: { ...names.env } };
    await using waiting = new Program(args, options);
    const reason = /existing cluster \(127\.0\.0\.2: [^;]*\).*--force-bootstrap/;
    await until('the reason to wait', () => reason.test(waiting.stdout));
    await waiting.kill();
    await using forced = new Program([...args, '--force-bootstrap'], options);
    expect(await forced.logged('listening')).toMatchObject({ node: 1 });
  });
});

describe('a restored cluster', () => {
  it('keeps serving beside a standby of the lost cluster, also after a crash', async () => {
    await using site = await planSite(2);
    const { cluster } = site;
    const backup = async (action: string) =>
      expect(
        await rrmq([cluster.url(0)], ['backup', action, cluster.folder.file('backup')]),
      ).toMatchObject({ code: 0 });
    await using client = connect([cluster.url(0)]);
    await site.start(0, [0]).logged('listening');
    await client.topics.create('orders');
    const standby = cluster.spawnWith(1, [
      '--join',
      cluster.url(0),
      '--as',
      'learner',
      ...site.place(1),
    ]);
    await site.hasMembers(1, [1, 'learner']);
    await backup('save');
    standby.signal('SIGSTOP');
    await site.wipe(0);
    await site.start(0, [0]).logged('listening');
    await backup('restore');
    await cluster.node(0).kill();
    const restored = site.start(0, [0]);
    await restored.logged('listening');

    // The standby meets the new cluster as a running process, and again after a restart.
    standby.signal('SIGCONT');
    await standby.logged('welcome-refused');
    await client.topic('orders').publish('first');
    await standby.kill();
    await cluster.spawnWith(1, site.place(1)).logged('welcome-refused');
    await client.topic('orders').publish('second');
    restored.signal('SIGTERM');
    expect(await restored.exited).toMatchObject({ code: 0 });
    expect(existsSync(join(site.directory(0), 'superseded.json'))).toBe(false);
  });
});

describe('a single server', () => {
  it('moves with the command in its error, reuses no ID of its original, and grows', async () => {
    await using site = await planSite(4);
    await using original = connect([site.cluster.url(0)]);
    await using moved = connect([site.cluster.url(1)]);
    await site.start(0, [0]).logged('listening');
    await original.topics.create('orders');
    await original.topic('orders').publish('kept');
    await site.cluster.node(0).kill();
    cpSync(site.directory(0), site.directory(1), {
      recursive: true,
      filter: (path) => !/lock|ballast/.test(path.slice(site.directory(0).length)),
    });
    site.start(0, [0]);

    const refused = site.start(1, [1]);
    expect(await refused.exited).toMatchObject({ code: ExitCode.usage });
    const command = /run: rrmq-node (.*)/.exec(refused.stderr)?.[1]?.split(' ') ?? [];
    const [wildcard, preview] = await Promise.all([
      runToEnd([...command.slice(0, -1), '0.0.0.0', ...CONFIRM]),
      runToEnd(command),
    ]);
    expect(wildcard.stderr).toContain('Invalid value "0.0.0.0" for --advertise');
    expect(preview.stderr).toContain(`moves the server to ${site.address(1)}`);
    expect((await runToEnd([...command, ...CONFIRM])).exit).toMatchObject({ code: 0 });

    site.start(1, [1]);
    for (const index of [2, 3]) site.start(index, [1, 2, 3], '--join-only');
    expect((await site.hasMembers(1, [1, 2, 3])).members[0]?.url).toBe(site.cluster.url(1));
    const { id } = await moved.topic('orders').publish('new');
    expect((await original.topic('orders').publish('old')).id).not.toBe(id);
    expect((await moved.topics.get('orders')).stats.ready).toBe(2);

    // The command would cut a member off from its peers, so the error must not suggest it.
    await site.cluster.node(1).kill();
    const member = await runToEnd([
      '--peers',
      site.address(0),
      ...site.place(1).with(1, site.address(0)),
    ]);
    expect(member.stderr).toContain('A member cannot change its address');
  });
});

describe('a running node that was removed', () => {
  it('rejoins if it was dropped, and stays out if an operator removed it', async () => {
    await using site = await planSite(3);
    const start = (index: number) => site.start(index, [0, 1], '--drop-after-ms', '2000');
    for (const index of [0, 1, 2]) start(index);
    await site.hasMembers(2, [1, 2, 3]);
    const dropped = site.cluster.node(2);
    dropped.signal('SIGSTOP');
    await site.hasMembers(0, [1, 2]);
    dropped.signal('SIGCONT');
    expect(await dropped.exited).toMatchObject({ code: ExitCode.notJoined });
    expect(dropped.stderr).toContain('removed because it was unreachable');

    const retired = start(2);
    await site.hasMembers(2, [1, 2, 4]);
    expect(await rrmq([site.cluster.url(0)], ['cluster', 'remove', '4'])).toMatchObject({
      code: 0,
    });
    expect(await retired.logged('excluded')).toMatchObject({ code: 'removed' });
    retired.signal('SIGTERM');
    expect(await retired.exited).toMatchObject({ code: 0 });
    expect(existsSync(join(site.directory(2), 'refused.json'))).toBe(false);
  });
});
