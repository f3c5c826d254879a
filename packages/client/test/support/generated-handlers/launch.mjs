/// <reference types="node" />
/**
 * Runs generated durable handlers in the worker simulator. `--help` lists the options. The campaign runs as a bundle of
 * the sources, so it needs no build, and later edits do not affect it.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const folder = mkdtempSync(join(tmpdir(), 'rrmq-handlers-'));
process.on('exit', () => rmSync(folder, { recursive: true })).on('SIGINT', () => process.exit(1));
const outfile = join(folder, 'campaign.cjs');
await build({
  entryPoints: [fileURLToPath(new URL('main.ts', import.meta.url))],
  outfile,
  bundle: true,
  platform: 'node',
  target: 'node20',
  conditions: ['@rrmq/source'],
  external: ['lmdb'],
  logLevel: 'error',
});
const args = [...process.execArgv, outfile, ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1;
