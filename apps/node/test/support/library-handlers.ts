/** Runs the handlers in `e2e/libraries`, which use popular libraries, with the SDKs of several releases. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startPostgres } from '@rrmq/test-support/postgres';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { environmentForPnpm } from '@rrmq/test-support/release';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';

/** For each handler, what happened to its job on a topic without retention and on a topic that stores results. */
export type Outcomes = Record<string, { state: string; runs: number; effects: number }[]>;

/** Longer than the handlers need on an overloaded machine. */
const RUN_MS_MAX = 240_000;

/** Installs the libraries in a temporary folder, and returns the outcomes for each directory in `releases`. */
export async function runLibraryHandlers(releases: readonly string[]): Promise<Outcomes[]> {
  using folder = new TempFolder();
  cpSync(join(THIS_RELEASE, 'apps/node/test/e2e/libraries'), folder.path, { recursive: true });
  const options = { cwd: folder.path, env: environmentForPnpm(), timeout: RUN_MS_MAX };
  const manifest = readFileSync(join(THIS_RELEASE, 'package.json'), 'utf8');
  const { packageManager } = JSON.parse(manifest) as { packageManager: string };
  const install = ['install', '--frozen-lockfile', '--prefer-offline', '--ignore-scripts'];
  await promisify(execFile)('npx', ['-y', '--prefer-offline', packageManager, ...install], options);

  await using postgres = await startPostgres();
  await using cluster = await TestCluster.start(1);
  const outcomes: Outcomes[] = [];
  for (const release of releases) {
    const args = ['main.mjs', release, cluster.url(0), postgres.pool.options.host ?? ''];
    const { stdout } = await promisify(execFile)(process.execPath, args, { ...options, env: {} });
    outcomes.push(JSON.parse(stdout) as Outcomes);
  }
  return outcomes;
}
