import { writeFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';

/** Gives any version of Node.js the large pool, and reports what a small buffer keeps alive. */
const PROBE = `
Buffer.poolSize = 65536;
process.on('SIGUSR2', () => {
  const buffers = Array.from({ length: 1000 }, () => Buffer.allocUnsafe(100));
  const keptBytes = buffers.at(-1).buffer.byteLength;
  require('node:fs').writeSync(1, JSON.stringify({ event: 'probed', keptBytes }) + '\\n');
});`;

it('keeps at most 8 KiB alive for a small buffer of a node', async () => {
  await using cluster = await TestCluster.plan(1, ['--disposable']);
  const probe = cluster.folder.file('probe.cjs');
  writeFileSync(probe, PROBE);
  cluster.env = { NODE_OPTIONS: `--require ${JSON.stringify(probe)}` };
  await cluster.startAll();
  cluster.node(0).signal('SIGUSR2');
  // Newer versions of Node.js add some padding to align the pool.
  expect((await cluster.node(0).logged('probed'))['keptBytes']).toBeLessThan(8192 + 128);
});
