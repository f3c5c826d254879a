/** Runs a program of the worker simulator. It needs its own process, because it replaces the global clock. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';

/** Bundles the program from its sources, runs it, and returns the JSON that it prints. */
export async function runSimulation<Result>(main: URL, ...args: string[]): Promise<Result> {
  const folder = await mkdtemp(join(tmpdir(), 'rrmq-simulation-'));
  try {
    const outfile = join(folder, 'main.cjs');
    await build({
      entryPoints: [fileURLToPath(main)],
      outfile,
      bundle: true,
      platform: 'node',
      target: 'node20',
      conditions: ['@rrmq/source'],
      external: ['lmdb'],
      logLevel: 'error',
    });
    const { stdout } = await promisify(execFile)(process.execPath, [outfile, ...args]);
    return JSON.parse(stdout) as Result;
  } finally {
    await rm(folder, { recursive: true });
  }
}
