/**
 * Publishes the tarballs that `pnpm release` has written. It skips versions that are already published, so a failed
 * workflow can run again. It uses `NPM_TOKEN` if that is set, and otherwise relies on npm's trusted publishing.
 * `--registry` selects a registry for a rehearsal, and turns provenance off.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { exitOnError, run } from '../packing/commands.mjs';
import { listPublicPackages } from '../packing/tarballs.mjs';
import { RELEASE_FOLDER } from '../packing/workspace.mjs';

exitOnError(() => {
  const { values } = parseArgs({ options: { registry: { type: 'string' } } });
  const tarballs = listPublicPackages().map(({ manifest: { name, version } }) => {
    const file = join(RELEASE_FOLDER, `${name.replace('@rrmq/', 'rrmq-')}-${version}.tgz`);
    if (!existsSync(file))
      throw new Error(`${file} does not exist. Run "pnpm release ${version}" first.`);
    return { name, version, file };
  });

  const registry = new URL(values.registry ?? run('npm', ['config', 'get', 'registry']));
  const cwd = mkdtempSync(join(tmpdir(), 'rrmq-publish-'));
  try {
    // npm replaces the variable when it reads the file, so the token is never written to disk.
    const token = `//${registry.host}${registry.pathname}:_authToken=\${NPM_TOKEN}\n`;
    writeFileSync(join(cwd, 'npmrc'), process.env['NPM_TOKEN'] ? token : '');
    const flags = [
      '--userconfig=npmrc',
      `--registry=${registry.href}`,
      `--@rrmq:registry=${registry.href}`,
    ];
    for (const { name, version, file } of tarballs) {
      const view = ['view', `${name}@${version}`, 'version', '--prefer-online', ...flags];
      if (spawnSync('npm', view, { cwd, encoding: 'utf8' }).stdout.trim() === version) {
        console.log(`${name}@${version} is already published.`);
        continue;
      }
      const tag = version.includes('-') ? 'next' : 'latest';
      const provenance = `--provenance=${values.registry === undefined}`;
      run('npm', ['publish', file, `--tag=${tag}`, provenance, '--loglevel=warn', ...flags], {
        cwd,
        stdio: 'inherit',
      });
    }
  } finally {
    rmSync(cwd, { recursive: true });
  }
});
