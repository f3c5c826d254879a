/** Provides builds of earlier commits to the tests of upgrades. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe } from '@jest/globals';
import { buildRelease, hasCommit } from '@rrmq/test-support/release';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import type { Sdk } from './load.ts';

/** The commit of the latest release, 0.2.0, and its cluster version. */
export const RELEASE = { commit: 'fd569d4aa', version: 28 };

/** Returns the directory of an existing build of a commit, which saves a minute of build time. */
const findBuild = (commit: string): string | undefined => process.env[`RRMQ_RELEASE_${commit}`];

export const CAN_UPGRADE =
  findBuild(RELEASE.commit) !== undefined || process.env['RRMQ_TEST_UPGRADE'] === '1';
if (!CAN_UPGRADE) process.stderr.write('Upgrades are not tested without RRMQ_TEST_UPGRADE=1.\n');
export const describeUpgrade: typeof describe.skip = CAN_UPGRADE ? describe : describe.skip;

const buildFolders: TempFolder[] = [];

/** Resolves to the directory of a build of a commit. Call `removeBuilds` after the last test. */
export async function provideBuild(commit: string): Promise<string> {
  const existing = findBuild(commit);
  if (existing !== undefined) return existing;
  if (!hasCommit(commit))
    throw new Error(`This clone lacks commit ${commit}. Fetch the full history.`);
  const folder = new TempFolder();
  buildFolders.push(folder);
  await buildRelease(commit, folder.path);
  return folder.path;
}

export function removeBuilds(): void {
  for (const folder of buildFolders) folder[Symbol.dispose]();
}

/** Loads the JavaScript SDK of the build in the directory `release`. */
export const loadSdk = (release: string): Sdk =>
  createRequire(import.meta.url)(join(release, 'packages/client/dist/index.cjs')) as Sdk;

export async function readinessOf(url: string): Promise<{ ready: boolean; reason?: string }> {
  const response = await fetch(`${url}/readyz?for=rollout`).catch(() => undefined);
  return ((await response?.json()) ?? { ready: false }) as { ready: boolean };
}

/** Waits until a rolling upgrade may continue with the next node. */
export const untilReady = (url: string) =>
  until(`${url} is ready`, async () => (await readinessOf(url)).ready);
