import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect, it } from '@jest/globals';
import { freePorts } from '@rrmq/test-support/free-ports';
import { RealNodes } from './support/real-nodes.ts';

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

it('the webhooks guide runs and prints what it shows', async () => {
  await using real = await RealNodes.start();
  const guide = readFileSync(pathOf('../../../docs/guides/webhooks.md'), 'utf8');
  const page = guide.replaceAll('3000', String((await freePorts(1))[0]));
  const blocks = Array.from(page.matchAll(/^```\w+\n(.*?)^```$/gms), ([, code]) => code);
  const [receiver = '', script = '', shown] = blocks;
  const folder = mkdtempSync(join(tmpdir(), 'rrmq-webhooks-'));
  symlinkSync(pathOf('../node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'receiver.mjs'), receiver);
  const launcher = `#!/bin/sh\nexec node "${pathOf('../bin/rrmq.js')}" "$@"\n`;
  writeFileSync(join(folder, 'rrmq'), launcher, { mode: 0o755 });
  // The trap ends the background processes even if a command fails.
  const guarded = `trap 'kill $(jobs -p) || true; wait' EXIT\n${script}`;
  const shell = spawn('bash', ['--norc', '-euo', 'pipefail', '-c', guarded], {
    cwd: folder,
    env: { PATH: `${folder}${delimiter}${process.env['PATH'] ?? ''}`, RRMQ_URL: real.url },
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: 60_000,
  });
  const [out, exit] = await Promise.all([text(shell.stdout), once(shell, 'exit')]);
  rmSync(folder, { recursive: true });
  expect([blocks.length, out, exit[0]]).toEqual([3, `hooks\n${shown}`, 0]);
});
