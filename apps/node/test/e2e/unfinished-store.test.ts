import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { runTool } from '../support/damaged-server.ts';
import { planSite } from '../support/peer-site.ts';
import { v1 } from '../support/v1-calls.ts';

/** Kills the node when it first syncs its new store. */
const PRELOAD = `
  const fs = require('node:fs');
  const { open } = fs;
  fs.open = (path, ...rest) =>
    String(path).endsWith('state-1.mdb') ? process.kill(process.pid, 'SIGKILL') : open(path, ...rest);
  require('node:module').syncBuiltinESMExports();`;

it.each<[string, (headers: Buffer) => Buffer]>([
  ['no bytes', () => Buffer.alloc(0)],
  ['only zeros', (headers) => Buffer.alloc(headers.length)],
  ['one header', (headers) => headers.subarray(0, 4096)],
])('a store with %s is created again, but only until it has been flushed', async (_, cut) => {
  await using site = await planSite(1);
  const { cluster } = site;
  const { env } = cluster;
  const start = () => site.start(0, [0]);
  writeFileSync(cluster.folder.file('kill.cjs'), PRELOAD);
  cluster.env = { ...env, NODE_OPTIONS: '--require ./kill.cjs' };
  const killed = start();
  await until('the kill at the first sync of the store', () => !killed.isRunning);
  expect((await killed.exited).signal).toBe('SIGKILL');
  cluster.env = env;
  const file = join(site.directory(0), 'state-1.mdb');
  const remains = cut(readFileSync(file));
  writeFileSync(file, remains);
  expect(await runTool('verify', site.directory(0))).toMatchObject({ code: ExitCode.done });

  const node = start();
  await node.logged('listening');
  await site.hasMembers(0, [1]);
  expect((await v1(cluster.url(0), 'PUT', 'topics/orders', {})).status).toBe(201);
  node.signal('SIGTERM');
  await node.exited;
  writeFileSync(file, remains);
  expect((await start().exited).code).toBe(ExitCode.corruptLog);
  expect(readFileSync(file).equals(remains)).toBe(true);
});
