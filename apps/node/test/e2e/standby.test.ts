import { readFileSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, type RrmqError, connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { Authority } from '../support/authority.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { rrmq } from '../support/rrmq.ts';

const CONFIRM = ['--confirm', 'I accept that acknowledged messages may be lost'];

async function lagMs(client: RrmqClient): Promise<number | undefined> {
  const { members } = await client.cluster.status();
  return members.find(({ role }) => role === 'learner')?.lagMs;
}

const caughtUp = (client: RrmqClient): Promise<true> =>
  until('the standby has caught up', async () => (await lagMs(client)) === 0);

async function bodiesOf(client: RrmqClient): Promise<unknown[]> {
  const bodies = [];
  for await (const { body } of client.topic('t').peek()) bodies.push(body);
  return bodies;
}

/** Repeats a call until it has time to report that the only running node belongs to a replaced cluster. */
async function expectRefusal(call: () => Promise<unknown>): Promise<void> {
  const result = await until('the call is refused', () =>
    call().then(
      () => 'accepted',
      (error: RrmqError) => (error.code === 'no-leader' ? error.message : undefined),
    ),
  );
  expect(result).toContain('the client has seen epoch 2');
}

/** Returns the names and contents of a directory's log segments. */
const segmentsOf = (directory: string): string[] =>
  readdirSync(directory)
    .filter((name) => name.endsWith('.log'))
    .map((name) => `${name} ${readFileSync(join(directory, name)).toString('base64', 0, 65_536)}`);

/** Opens the address of a node at another site. Peers reach it through a slow proxy, and clients connect directly. */
async function openDistantAddress(latencyMs: number) {
  const [port, peerPort] = await freePorts(2);
  const proxy = await new TestProxy(`http://127.0.0.1:${peerPort}`).listen();
  proxy.latencyMs = latencyMs;
  const advertised = `127.0.0.1:${port}:${proxy.port}`;
  const flags = ['--advertise', advertised, '--listen', `127.0.0.1:${port}:${peerPort}`];
  return { port, advertised, flags, [Symbol.dispose]: () => proxy[Symbol.dispose]() };
}

(Authority.isPossible ? describe : describe.skip)('a distant standby', () => {
  it('follows over TLS with a cluster secret and 100 ms of delay in each direction', async () => {
    using folder = new TempFolder();
    using authority = new Authority();
    using here = await openDistantAddress(100);
    using there = await openDistantAddress(100);
    const env = { RRMQ_CLUSTER_SECRET: 's'.repeat(32), RRMQ_ADMIN_TOKEN: 't'.repeat(32) };
    const url = `https://127.0.0.1:${here.port}`;
    await using voter = new JoinedNode(folder, 'voter');
    await using standby = new JoinedNode(folder, 'standby');
    const founding = ['--peers', here.advertised, ...here.flags, ...authority.flags];
    await voter.spawn(founding, env).logged('listening');
    standby.spawn(['--join', url, '--as', 'learner', ...there.flags, ...authority.flags], env);

    await using client = connect(url, {
      ca: readFileSync(authority.caFile),
      token: env.RRMQ_ADMIN_TOKEN,
    });
    await client.topics.create('t');
    await caughtUp(client);
    await client.topic('t').publish('a');
    await caughtUp(client);
    const reports = await client.cluster.reports();
    expect(reports[0]?.report?.learnerLags).toEqual([{ id: 2, lagMs: 0 }]);
  });
});

describe('a standby', () => {
  it('has no lag in the API or the metrics while the leader has not reached it', async () => {
    await using cluster = await TestCluster.start(1);
    await using client = connect(cluster.urls);
    const [port = 0] = await freePorts(1);
    await client.cluster.addMember({ address: { ip: '127.0.0.1', port }, as: 'learner' });
    expect(await lagMs(client)).toBeUndefined();
    const metrics = await (await fetch(`${cluster.url(0)}/metrics`)).text();
    expect(metrics).toContain('rrmq_raft_peer_lag_entries{peer="2"}');
    expect(metrics).not.toContain('rrmq_raft_peer_lag_seconds{');
    const { stdout } = await rrmq(cluster.urls, ['cluster', 'status']);
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line) => line.split('\t')[7]),
    ).toEqual(['0.0', '-']);
  });

  it('takes over, and its clients refuse the old cluster but accept a recreated one', async () => {
    await using old = await TestCluster.start(1);
    await using standby = new JoinedNode(old.folder, 'standby');
    await standby.join(old.url(0), ['--as', 'learner']);
    await using client = connect([old.url(0), standby.url]);
    await client.topics.create('t');
    await client.topic('t').publish('kept');
    await caughtUp(client);
    await standby.program.kill();
    await client.topic('t').publish('lost');
    expect(await lagMs(client)).toBeGreaterThan(0);
    await old.node(0).kill();

    const before = segmentsOf(standby.directory);
    await using asked = new Program(['force-new-cluster', standby.directory], { cwd: '.' });
    expect((await asked.exited).code).toBe(ExitCode.usage);
    const [, lastAt = ''] = /last entry is \d+, written at (\S+)/.exec(asked.stderr) ?? [];
    expect(before).not.toEqual([]);
    expect(segmentsOf(standby.directory)).toEqual(before);
    await using forced = new Program(['force-new-cluster', standby.directory, ...CONFIRM], {
      cwd: '.',
    });
    expect((await forced.exited).code).toBe(ExitCode.done);
    expect(forced.stdout).toContain(`last entry  ${lastAt} (`);
    await standby.start(['--join', old.url(0), '--as', 'learner']);
    const { value: last } = await client.topic('t').peek().next();
    expect(last).toMatchObject({ body: 'kept', publishedAt: lastAt });

    await old.startAll();
    await standby.program.kill();
    const options = { timeoutMs: 300 };
    await expectRefusal(() => client.topic('t').publish('refused', options));
    await expectRefusal(() => client.pop('t', options));
    await using unaware = connect(old.urls);
    expect(await bodiesOf(unaware)).toEqual(['kept', 'lost']);

    await old.node(0).kill();
    rmSync(old.dataDirectory(0), { recursive: true });
    await old.startAll();
    await client.topics.create('t');
    await client.topic('t').publish('recreated');
    expect(await bodiesOf(client)).toEqual(['recreated']);
  });
});
