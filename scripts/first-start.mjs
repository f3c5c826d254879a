// Warms the V8 code cache after a build, which halves startup time (see apps/node/src/compiled-program.ts). V8 keeps
// one cache per set of flags, so this runs the node with each set, and without any.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const WAIT_MS_MAX = 30_000;

const app = fileURLToPath(new URL('../apps/node/', import.meta.url));
const dist = join(app, 'dist');
const { v8Flags, smallV8Flags } = /** @type {Record<'v8Flags' | 'smallV8Flags', string[]>} */ (
  JSON.parse(readFileSync(join(app, 'package.json'), 'utf8'))
);

/** @returns {Promise<number>} */
async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = /** @type {import('node:net').AddressInfo} */ (server.address());
  server.close();
  await once(server, 'close');
  return address.port;
}

const compiledFiles = () => readdirSync(dist).filter((name) => name.endsWith('.compiled'));

/** @param {readonly string[]} flags */
async function start(flags) {
  const folder = mkdtempSync(join(tmpdir(), 'rrmq-first-start-'));
  writeFileSync(
    join(folder, 'config.json'),
    JSON.stringify({ addresses: [{ ip: '127.0.0.1', port: await freePort() }] }),
  );
  const before = compiledFiles().length;
  const program = join(app, 'bin/rrmq-node.js');
  const node = spawn(process.execPath, [...flags, program, 'config.json', '0'], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(node, 'exit');
  const endMs = performance.now() + WAIT_MS_MAX;
  while (compiledFiles().length === before && node.exitCode === null && performance.now() < endMs) {
    await setTimeout(20);
  }
  node.kill('SIGTERM');
  await exited;
  // Windows keeps the files of a process locked for a moment after it ends.
  rmSync(folder, { recursive: true, maxRetries: 10 });
  if (compiledFiles().length === before) {
    console.log('The code cache was not written. The node will create it on its first start.');
  }
}

for (const name of compiledFiles()) rmSync(join(dist, name));
for (const flags of [v8Flags, smallV8Flags, []]) await start(flags);
