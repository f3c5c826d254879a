// Builds the `rrmq` package into `dist` when npm packs the repository, as `npm install <git URL>` and `npm pack` do.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { installDependencies, turbo } from './packing/commands.mjs';
import { IN_RRMQ, assemble } from './packing/tarballs.mjs';
import { readPackage, root } from './packing/workspace.mjs';

// Every install in a clone also runs `prepare`. npm sets this variable only when it is packing.
const { npm_package_resolved: packed, ...env } = process.env;

if (packed !== undefined) {
  await import('./check-node.mjs');
  // The user's install options, such as the prefix and omitted dependencies, must not affect this build.
  for (const name of ['npm_config_global', 'npm_config_location', 'npm_config_omit', 'NODE_ENV']) {
    delete env[name];
  }
  /**
   * npm prints the tarball's name on standard output, so keep build output off that stream.
   * @type {import('node:child_process').SpawnSyncOptions}
   */
  const options = { env, stdio: ['ignore', 2, 2] };
  installDependencies(options);
  turbo(['build', 'types', ...IN_RRMQ.map((name) => `--filter=${name}`)], options);
  for (const name of ['dist', 'manual']) rmSync(join(root, name), { recursive: true, force: true });
  assemble(readPackage('.'), root);
}
