import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { freePorts } from '@rrmq/test-support/free-ports';
import type { Program } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { ExitCode } from '../../src/process/node-failure.ts';
import { Authority } from '../support/authority.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { rrmq } from '../support/rrmq.ts';

describe('a node that is waiting to join', () => {
  it('exits immediately on SIGINT or SIGTERM, and can retry later', async () => {
    await using cluster = await TestCluster.plan(3);
    await cluster.startAll([0]);
    await using node = new JoinedNode(cluster.folder, 'joined');
    await using other = new JoinedNode(cluster.folder, 'other');
    const programs = [
      ['SIGINT', node.spawn(await flagsOf(cluster.url(0)))],
      ['SIGTERM', other.spawn(await flagsOf(cluster.url(0)))],
    ] as const;
    await Promise.all(programs.map(async ([, program]) => program.logged('joining')));
    for (const [signal, program] of programs) {
      const askedAtMs = performance.now();
      program.signal(signal);
      expect(await program.exited).toEqual({ code: ExitCode.done, signal: null });
      // A running node would be allowed up to 4 seconds to shut down.
      expect(performance.now() - askedAtMs).toBeLessThan(2_000);
      expect(program.log.at(-1)).toMatchObject({
        event: 'stopped',
        msg: 'Stopped before serving clients',
      });
      expect(program.stderr).toBe('');
    }
    await cluster.startAll([1, 2]);
    await node.start(['--join', cluster.url(0), '--as', 'learner']);
    expect(node.id).toBe(4);
    await node.program.logged('joining-again');
  });
});

describe('--join with an existing data directory', () => {
  it('restarts a joined node and logs that the join flags are ignored', async () => {
    await using cluster = await TestCluster.start(1);
    await using node = new JoinedNode(cluster.folder, 'joined');
    await node.join(cluster.url(0), ['--as', 'learner']);
    const again = ['--join', cluster.url(0), '--port', '1'];
    await using second = new JoinedNode(cluster.folder, 'joined');
    const busy = await endOf(second.spawn(again));
    expect(busy.code).toBe(ExitCode.portTaken);
    expect(busy.stderr).toContain('to add another node, use a different --data-dir and --port');

    await node.program.kill();
    await node.start(again);
    expect(node.id).toBe(2);
    const line = await node.program.logged('joined-before');
    expect(line).toMatchObject({ level: 'info', id: 2 });
    expect(line.msg).toContain('already belongs to node 2');
    expect(line.msg).toContain('--join, --port have no effect');
  });

  it('explains how to rejoin if the node was removed', async () => {
    await using cluster = await TestCluster.start(1);
    await using node = new JoinedNode(cluster.folder, 'joined');
    await node.join(cluster.url(0), ['--as', 'learner']);
    await node.program.kill();
    expect(await rrmq(cluster.urls, ['cluster', 'remove', '2'])).toMatchObject({ code: 0 });
    await node.start(['--join', cluster.url(0)]);
    const line = await node.program.logged('refused-by-peer');
    expect(line).toMatchObject({ level: 'error', refusal: { code: 'removed' } });
    expect(line.msg).toContain('start the node with an empty --data-dir and --join <url>');
  });

  it('rejects the data of a config file node before contacting the cluster', async () => {
    await using cluster = await TestCluster.start(1);
    await using other = await TestCluster.start(1);
    await other.node(0).kill();
    await using node = new JoinedNode(other.folder, 'data-0');
    const { code, stderr } = await endOf(node.spawn(await flagsOf(cluster.url(0))));
    expect(code).toBe(ExitCode.dataDirectory);
    expect(stderr).toContain('belongs to a node that was not started with --join');
    const listed = await rrmq(cluster.urls, ['cluster', 'status']);
    expect(listed.stdout).not.toMatch(/^ *2 /m);
  });
});

describe('a misconfigured join', () => {
  /** No test successfully joins this cluster. */
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await TestCluster.start(1);
  });

  afterAll(() => cluster[Symbol.asyncDispose]());

  it.each([
    ['--ip', ['--ip', '192.0.2.1'], "Set --ip to one of this machine's addresses"],
    ['--port', [], 'choose different ports with --port and --internal-port'],
  ])('gives a hint about %s instead of the config file', async (about, flags, words) => {
    await using node = new JoinedNode(cluster.folder, `about${about}`);
    const [taken = 0] = cluster.ports;
    const all = ['--join', cluster.url(0), '--port', String(taken), ...flags];
    const { stderr, stdout } = await endOf(node.spawn(all));
    expect(stderr).toContain(words);
    expect(stdout).not.toContain('stack');
  });

  it('through a peer port suggests the client port', async () => {
    await using node = new JoinedNode(cluster.folder, 'port-for-peers');
    const internal = `http://127.0.0.1:${cluster.ports[1]}`;
    const { code, stderr } = await endOf(node.spawn(await flagsOf(internal)));
    expect(code).toBe(ExitCode.notJoined);
    expect(stderr).toContain('client port, not its peer port');
  });

  it('with a wildcard address warns once', async () => {
    await using node = new JoinedNode(cluster.folder, 'any-address');
    const [taken = 0] = cluster.ports;
    const flags = ['--join', cluster.url(0), '--ip', '0.0.0.0', '--port', String(taken)];
    const { code, stderr } = await endOf(node.spawn(flags));
    expect(code).toBe(ExitCode.portTaken);
    expect(stderr.match(/--ip contains the wildcard address 0\.0\.0\.0/g)).toHaveLength(1);
  });
});

(Authority.isPossible ? describe : describe.skip)('a join over TLS', () => {
  it('with no CA or the wrong CA exits immediately and mentions --tls-ca', async () => {
    using authority = new Authority();
    using other = new Authority();
    await using cluster = await TestCluster.plan(1, authority.flags);
    await cluster.startAll();
    const url = cluster.url(0).replace('http:', 'https:');
    for (const flags of [[], other.flags]) {
      await using node = new JoinedNode(cluster.folder, 'joined');
      const { code, stderr } = await endOf(node.spawn([...(await flagsOf(url)), ...flags]));
      expect(code).toBe(ExitCode.usage);
      expect(stderr).toContain(`the certificate of ${url} is not trusted`);
      expect(stderr).toContain('--tls-ca');
    }
    expect(readFileSync(join(cluster.folder.path, 'joined', 'joined.json'), 'utf8')).toContain(
      '"membership": null',
    );
  });
});

async function flagsOf(url: string): Promise<string[]> {
  const [port, internal] = await freePorts(2);
  return ['--join', url, '--port', String(port), '--internal-port', String(internal)];
}

async function endOf(program: Program) {
  const { code } = await program.exited;
  return { code, stderr: program.stderr, stdout: program.stdout };
}
