/// <reference types="node" />
/**
 * Runs the program `<name>-main.ts` of this folder, whose name is the first argument. The program runs as a bundle of
 * the sources, so it needs no build.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

/**
 * Keeps each file's own `import.meta.url`, with which the tests find the recordings and the sources.
 * @type {import('esbuild').Plugin}
 */
const keepUrls = {
  name: 'keep-urls',
  setup(hooks) {
    hooks.onLoad({ filter: /test.support.*\.ts$/ }, ({ path }) => {
      const url = JSON.stringify(pathToFileURL(path));
      const contents = readFileSync(path, 'utf8').replaceAll('import.meta.url', url);
      return { contents, loader: 'ts' };
    });
  },
};

const [name, ...flags] = process.argv.slice(2);
// The bundle must be inside the package to find the modules that it does not include.
const folder = mkdtempSync(fileURLToPath(new URL('../../../node_modules/.run-', import.meta.url)));
process.on('exit', () => rmSync(folder, { recursive: true })).on('SIGINT', () => process.exit(1));
const outfile = join(folder, 'program.mjs');
await build({
  entryPoints: [fileURLToPath(new URL(`${name}-main.ts`, import.meta.url))],
  outfile,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node20',
  conditions: ['@rrmq/source'],
  external: ['lmdb', 'esbuild', '@swc/core'],
  plugins: [keepUrls],
  logLevel: 'error',
});
// A replay creates many short-lived objects, so a large young generation saves CPU time.
const heap = ['--min-semi-space-size=32', '--max-semi-space-size=64', '--single-threaded-gc'];
const args = [...process.execArgv, ...heap, outfile, ...flags];
process.exitCode = spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1;
