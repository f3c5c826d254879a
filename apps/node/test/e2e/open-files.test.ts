import { once } from 'node:events';
import { connect as openSocket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';

/** More connections than the node's open-file limit allows. */
const CLIENTS = 400;
const OPEN_FILES_MAX = 256;

/** Enough data to make the log open several new files. */
const MESSAGE = 'x'.repeat(100_000);
const MESSAGES = 60;

(process.platform === 'win32' ? describe.skip : describe)(
  'connections beyond the open-file limit',
  () => {
    it('are partly rejected, and the log keeps working', async () => {
      await using cluster = await TestCluster.plan(1);
      await using node = new Program(
        [cluster.configFile, '0', '--data-dir', cluster.dataDirectory(0), '--log-format', 'json'],
        { cwd: cluster.folder.path, openFilesMax: OPEN_FILES_MAX },
      );
      await node.logged('listening');
      await using client = connect(cluster.urls);
      await client.topics.create('t');

      const idle = Array.from({ length: CLIENTS }, () =>
        openSocket(cluster.ports[0] ?? 0, '127.0.0.1').on('error', () => undefined),
      );
      try {
        await Promise.all(idle.map((socket) => once(socket, 'connect')));
        const told = await node.logged('too-many-connections');
        expect(told.msg).toContain('Raise the open file limit');
        for (let i = 0; i < MESSAGES; i += 1) await client.topic('t').publish(MESSAGE);
        expect(await client.topics.get('t')).toMatchObject({ stats: { ready: MESSAGES } });
        expect(node.isRunning).toBe(true);
      } finally {
        for (const socket of idle) socket.destroy();
      }
    });
  },
);
