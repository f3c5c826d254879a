// Builds the package `rrmq` into `dist` when npm packs the repository: for `npm install <git URL>` and `npm pack`.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { run } from './packing/commands.mjs';
import { assemble } from './packing/tarballs.mjs';
import { readPackage, root } from './packing/workspace.mjs';

// Every install in a clone runs `prepare` too. Only npm that packs says what it has resolved.
const { npm_package_resolved: packed, ...env } = process.env;

if (packed !== undefined) {
  const rrmq = readPackage('.');
  // Where the user's install goes and what it leaves out is not meant for the build.
  for (const name of ['npm_config_global', 'npm_config_location', 'npm_config_omit', 'NODE_ENV']) {
    delete env[name];
  }
  const pnpm = ['-y', '--prefer-offline', String(rrmq.manifest.packageManager)];
  for (const script of ['install:locked', 'build:rrmq']) {
    // Standard output is npm's, for the name of the packed file.
    run('npx', [...pnpm, 'run', script], { env, stdio: ['ignore', 2, 2] });
  }
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  assemble(rrmq, root);
}
