/**
 * Installs the tarballs in an empty project, and follows the quick start there. It needs only Node.js and npm, and
 * ports 7001 to 7003 must be free. Usage: `node scripts/test-quick-start.mjs [folder of the tarballs]`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { exitOnError, run } from './packing/commands.mjs';
import { readPackage, root } from './packing/workspace.mjs';
import { followPage, readQuickStart } from './release/quick-start.mjs';

exitOnError(async () => {
  const folder = process.argv[2] ?? join(root, 'out');
  const { version } = readPackage('.').manifest;
  const tarballs = ['rrmq', 'rrmq-client'].map((name) => resolve(folder, `${name}-${version}.tgz`));
  const cwd = mkdtempSync(join(tmpdir(), 'rrmq-quick-start-'));
  console.log(`Following the quick start in ${cwd}. The folder is kept if a step fails.`);
  run('npm', ['init', '-y'], { cwd });
  run('npm', ['install', '--no-audit', '--no-fund', ...tarballs], { cwd });
  // After the first publication, the page installs the packages from the registry.
  const page = readQuickStart(root).replaceAll(/^npm .*\n/gm, '');
  await followPage(page, { cwd, env: process.env });
  // Windows keeps the files of a process locked for a moment after it ends.
  rmSync(cwd, { recursive: true, maxRetries: 10 });
  console.log(`The quick start ran on ${process.platform} with Node.js ${process.version}.`);
});
