import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { freePorts } from '@rrmq/test-support/free-ports';
import type { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { accountFor } from '../support/accounting.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { Load } from '../support/load.ts';
import { rrmq } from '../support/rrmq.ts';
import { settledWith } from '../support/settled-cluster.ts';

describe('nodes that join a running cluster', () => {
  it('M15 grow from 3 to 5, survive two kills, and shrink to 3 by removing the leader, without losing acked messages', async () => {
    await using cluster = await TestCluster.start(3);
    await using load = await Load.start(cluster.urls, ['a', 'b']);
    const { client } = load;
    await using fourth = new JoinedNode(cluster.folder, 'fourth');
    await using fifth = new JoinedNode(cluster.folder, 'fifth');
    await Promise.all([fourth.join(cluster.url(0)), fifth.join(cluster.url(1))]);
    expect([fourth.id, fifth.id].toSorted((a, b) => a - b)).toEqual([4, 5]);
    const whole = await settledWith(client, [1, 2, 3, 4, 5]);
    const joined = [fourth, fifth].find(({ id }) => id !== whole.leader);

    const leader = cluster.indexes.find((index) => index + 1 === whole.leader) ?? 0;
    await Promise.all([cluster.node(leader).kill(), joined?.program.kill()]);
    await load.ackedMore(40);
    await Promise.all([cluster.startAll([leader]), joined?.start()]);
    const again = await settledWith(client, [1, 2, 3, 4, 5]);

    const programOf = (id: number): Program =>
      [fourth, fifth].find((node) => node.id === id)?.program ?? cluster.node(id - 1);
    const urlOf = (id: number): string =>
      [fourth, fifth].find((node) => node.id === id)?.url ?? cluster.url(id - 1);
    const last = again.leader ?? 0;
    const leaving = [last, last === 1 ? 2 : 1];
    const removed = await rrmq(
      [...cluster.urls, fourth.url, fifth.url],
      ['cluster', 'remove', ...leaving.map(String)],
    );
    expect(removed).toMatchObject({ code: 0 });
    const staying = [1, 2, 3, 4, 5].filter((id) => !leaving.includes(id));
    for (const id of leaving) await expectToldOfRemoval(programOf(id), urlOf(id));
    await load.ackedMore(40);
    await load.stop();
    await settledWith(client, staying);
    const accounts = await accountFor(client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });

  it('a node added by address takes that membership when it joins, and restarts from its data directory', async () => {
    await using cluster = await TestCluster.start(1);
    const [port = 0, internal = 0] = await freePorts(2);
    const added = await rrmq(cluster.urls, ['cluster', 'add', `127.0.0.1:${port}:${internal}`]);
    expect(added).toMatchObject({ code: 0, stdout: '2\n' });
    await using node = new JoinedNode(cluster.folder, 'added');
    const ports = ['--port', String(port), '--internal-port', String(internal)];
    await node.start(['--join', cluster.url(0), ...ports]);
    expect(node.id).toBe(2);
    await node.program.kill();
    await node.start();
    expect(node.id).toBe(2);
  });

  it('four nodes joining concurrently choose distinct ports and skip those of a stopped member', async () => {
    await using cluster = await TestCluster.start(1);
    await using down = new JoinedNode(cluster.folder, 'down');
    await down.start(['--join', cluster.url(0), '--as', 'learner']);
    await down.program.kill();
    await using one = new JoinedNode(cluster.folder, 'one');
    await using two = new JoinedNode(cluster.folder, 'two');
    await using three = new JoinedNode(cluster.folder, 'three');
    await using four = new JoinedNode(cluster.folder, 'four');
    const joining = [one, two, three, four];
    await Promise.all(
      joining.map((node) => node.start(['--join', cluster.url(0), '--as', 'learner'])),
    );
    expect(joining.map(({ id }) => id).toSorted((a, b) => a - b)).toEqual([3, 4, 5, 6]);
    expect(new Set([...joining, down].map(({ url }) => url)).size).toBe(5);
  });
});

describe('a failed join', () => {
  it.each([
    ['no URL', 'nonsense', ExitCode.usage, '"nonsense" for --join: expected the URL of a node'],
    ['a path', 'http://127.0.0.1:1/v1', ExitCode.usage, 'expected the URL of a node'],
    [
      'nobody there',
      'http://127.0.0.1:1',
      ExitCode.notJoined,
      'Cannot reach the cluster at http://127.0.0.1:1',
    ],
  ])('exits with a clear error (%s)', async (_, url, code, words) => {
    using folder = new TempFolder();
    await using node = new JoinedNode(folder, 'data');
    const program = node.spawn(['--join', url]);
    expect((await program.exited).code).toBe(code);
    expect(program.stderr).toContain(words);
  });

  it('exits with a usage error when there is no URL and no saved membership', async () => {
    using folder = new TempFolder();
    await using node = new JoinedNode(folder, 'data');
    const program = node.spawn();
    expect((await program.exited).code).toBe(ExitCode.usage);
    expect(program.stderr).toContain('does not contain a node that has joined a cluster');
    expect(program.stderr).toContain('RRMQ_PEERS=localhost');
  });

  it('exits with a clear error when the server is not an RRMQ node', async () => {
    using folder = new TempFolder();
    const stranger = createServer((_, response) => response.writeHead(404).end('<h1>hello'));
    const [port = 0] = await freePorts(1);
    stranger.listen(port, '127.0.0.1');
    await once(stranger, 'listening');
    await using node = new JoinedNode(folder, 'data');
    const program = node.spawn(['--join', `http://127.0.0.1:${port}`]);
    expect((await program.exited).code).toBe(ExitCode.notJoined);
    expect(program.stderr).toContain('did not come from the RRMQ API');
    stranger.close();
    stranger.closeAllConnections();
  });
});

/** Expects a removed node to log its removal and report that it is not ready. */
async function expectToldOfRemoval(program: Program, url: string): Promise<void> {
  const line = await until('the word that this node was removed', () =>
    program.log.find(({ msg }) => msg.includes('This node was removed from the cluster')),
  );
  expect(line.level).toBe('error');
  const answer = await until('the node to miss its leader', async () => {
    const response = await fetch(`${url}/readyz`);
    return response.ok ? undefined : response;
  });
  expect(answer.status).toBe(503);
  expect(await answer.text()).toContain('removed');
}
