import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

const page = readFileSync(new URL('../../../docs/reference/cli.md', import.meta.url), 'utf8');
const snippets = [...page.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, code = '']) => code);

let real: RealNodes;
let folder: string;

beforeAll(async () => {
  real = await RealNodes.start();
  folder = mkdtempSync(join(tmpdir(), 'rrmq-reference-'));
  const program = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));
  const file = join(folder, 'rrmq');
  writeFileSync(file, `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`);
  chmodSync(file, 0o755);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

/** Runs a snippet in a shell that stops at the first failing command. */
async function run(script: string): Promise<{ code: unknown; err: string }> {
  const env = {
    PATH: `${folder}${delimiter}${process.env['PATH'] ?? ''}`,
    RRMQ_URL: real.url,
  };
  const shell = spawn('bash', ['--norc', '-euo', 'pipefail', '-c', script], {
    cwd: folder,
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let err = '';
  shell.stderr.on('data', (chunk) => (err += String(chunk)));
  const [code] = (await once(shell, 'close')) as [unknown];
  return { code, err };
}

describe('the CLI reference', () => {
  it('has snippets', () => expect(snippets.length).toBeGreaterThan(0));

  // The snippets run in order against one cluster, because later ones depend on earlier ones.
  it.each(snippets.map((code) => [code.slice(0, code.indexOf('\n')), code]))(
    'has a snippet that runs: %s …',
    async (_first, code) => {
      const ran = await run(code);
      // Failing handlers also write to standard error, so only look at the CLI's own errors.
      const errors = ran.err.split('\n').filter((line) => line.startsWith('error:'));
      expect({ code: ran.code, errors }).toEqual({ code: 0, errors: [] });
    },
  );
});
