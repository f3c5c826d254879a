import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { getStatus } from '@rrmq/test-support/root-api-calls';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';
import { TestNames, canNameNodes } from '../support/test-names.ts';

/** A second loopback address that accepts connections but never responds. */
const SILENT_IP = '127.0.0.2';

(canNameNodes() ? describe : describe.skip)(
  'members whose host names are unreachable from outside the cluster',
  () => {
    it("rrmq works through a follower's published port", async () => {
      using folder = new TempFolder();
      using inside = new TestNames();
      using outside = new TestNames();
      const ports = await freePorts(2);
      const addresses = ports.map((port, index) => ({ ip: `node-${index}.test`, port }));
      for (const { ip } of addresses) inside.set(ip, '127.0.0.1');
      writeFileSync(folder.file('config.json'), JSON.stringify({ addresses }));
      const start = (index: number): Program =>
        new Program(['config.json', `${index}`, '--log-format', 'json', ...STEADY_LEADER], {
          cwd: folder.path,
          env: { ...inside.env },
        });
      await using first = start(0);
      await using second = start(1);
      await Promise.all([first.logged('listening'), second.logged('listening')]);
      const urls = ports.map((port) => `http://127.0.0.1:${port}`);
      const follower = await until('a leader', async () => {
        const roles = await Promise.all(
          urls.map(async (url) => (await getStatus(url)).body['role']),
        );
        return roles.includes('Leader') ? urls[1 - roles.indexOf('Leader')] : undefined;
      });
      const run = async (at: string[], ...args: string[]): Promise<unknown> => {
        const { code, stdout, stderr } = await rrmq(at, [...args, '-o', 'json'], outside.env);
        expect([args, code, code === 0 ? '' : stderr]).toEqual([args, 0, '']);
        return stdout === '' ? undefined : JSON.parse(stdout);
      };

      // No name resolves.
      await run([follower], 'topic', 'create', 't');
      expect(await run([follower], 'status')).toMatchObject([
        { role: 'Follower', reachable: true },
        { role: 'Leader', reachable: false },
      ]);

      // Each name resolves to an address that does not respond.
      const silent = ports.map((port) =>
        createServer((socket) => socket.on('error', () => undefined).resume()).listen(
          port,
          SILENT_IP,
        ),
      );
      try {
        await Promise.all(silent.map((server) => once(server, 'listening')));
        for (const { ip } of addresses) outside.set(ip, SILENT_IP);
        await run([follower], 'publish', 't', 'tea');
        expect(await run([follower], 'topic', 'show', 't')).toMatchObject({ stats: { ready: 1 } });
      } finally {
        for (const server of silent) server.close();
      }
    });
  },
);

describe("a consumer that was given only the leader's URL", () => {
  it('switches to the new leader when the old one stalls during a long poll', async () => {
    await using cluster = await TestCluster.start(3);
    await using producer = connect(cluster.urls, { timeoutMs: 30_000 });
    await producer.topics.create('t');
    const { index } = await cluster.leader();
    await using client = connect(cluster.url(index));
    const handled: unknown[] = [];
    client.topic('t').consume(({ body }) => void handled.push(body));
    await producer.topic('t').publish('before');
    const acked = (count: number) =>
      until(`${count} acks`, async () => (await producer.topics.get('t')).stats.acked === count);
    await acked(1);

    cluster.node(index).signal('SIGSTOP');
    await producer.topic('t').publish('after');
    await acked(2);
    expect(handled).toEqual(['before', 'after']);
  });
});
