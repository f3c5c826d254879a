/**
 * Creates a release from the current build. It sets one version everywhere, updates the changelog, packs the tarballs,
 * commits and tags. On an existing release commit it only packs, which is what the release workflow needs. It never
 * pushes or publishes.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { exitOnError, run } from '../packing/commands.mjs';
import { packAll } from '../packing/tarballs.mjs';
import { RELEASE_FOLDER, readPackage, root } from '../packing/workspace.mjs';
import { findRepository, git } from './repository.mjs';
import { planChanges } from './versions.mjs';

/** @import { Release } from '../packing/tarballs.mjs' */

const USAGE = 'Usage: pnpm release <version> [--dry-run] [--repository <URL>]';
const VERSION = /^(?:(?:0|[1-9]\d*)\.){2}(?:0|[1-9]\d*)(?:-[a-z]+\.(?:0|[1-9]\d*))?$/;

/** @returns {string} */
const readChangelog = () => readFileSync(join(root, 'CHANGELOG.md'), 'utf8');

/**
 * Returns whether the changelog has a section for a version, with the date of its release.
 * @param {string} version
 * @returns {boolean}
 */
const isReleased = (version) =>
  new RegExp(`^## ${version.replaceAll('.', '\\.')} - \\d`, 'm').test(readChangelog());

/**
 * Orders versions as SemVer does: a prerelease comes before its release.
 * @param {string} version
 * @param {string} other
 * @returns {boolean}
 */
function isBefore(version, other) {
  const key = (/** @type {string} */ each) => (each.includes('-') ? each : `${each}-zzzz`);
  return key(version).localeCompare(key(other), 'en', { numeric: true }) < 0;
}

/**
 * Throws if the newest cluster version is still open. Without its recorded logs, no test would
 * notice if a later release changed the effect of this release's log entries.
 * @returns {void}
 */
function ensureClusterVersionFrozen() {
  const table = readFileSync(join(root, 'packages/contract/src/features/features.ts'), 'utf8');
  const newest = /^export const VERSION_MAX\b.* = (\d+);$/m.exec(table)?.[1];
  if (existsSync(join(root, `packages/queue/test/recorded-logs/version-${newest}.json.br`))) return;
  throw new Error(
    `Cluster version ${newest} is still open. Record its logs first, as "Recorded logs" in docs/internals/testing.md describes.`,
  );
}

/**
 * Checks that a version can be released, and returns the changed files. The release commit itself needs no changes.
 * @param {Release} release
 * @returns {Map<string, string>}
 */
function planRelease(release) {
  const { version } = release;
  const current = readPackage('.').manifest.version;
  // The manifests may already have the number of the release that is being built.
  const isCandidate = version.startsWith(`${current}-`) && !isReleased(current);
  if (isBefore(version, current) && !isCandidate) {
    throw new Error(`${version} is older than the current version ${current}.`);
  }
  const tag = `v${version}`;
  if (git('tag', '--list', tag, '--points-at', 'HEAD') !== '') {
    if (version === current && isReleased(version)) return new Map();
    throw new Error(
      `The tag ${tag} is not on a release commit. Delete the tag, and run "pnpm release ${version}".`,
    );
  }
  if (git('tag', '--list', tag) !== '' || isReleased(version)) {
    throw new Error(`${version} is already released. To pack it again, check out ${tag}.`);
  }
  return planChanges(current, release);
}

/**
 * @param {ReadonlyMap<string, string>} changes
 * @returns {void}
 */
function writeChanges(changes) {
  for (const [file, text] of changes) writeFileSync(join(root, file), text);
  // A version of another length changes the widths of Markdown tables.
  run(process.execPath, ['node_modules/oxfmt/bin/oxfmt', ...changes.keys()]);
}

exitOnError(() => {
  const { values, positionals } = parseArgs({
    options: { 'dry-run': { type: 'boolean' }, repository: { type: 'string' } },
    allowPositionals: true,
  });
  const [version = ''] = positionals;
  if (positionals.length !== 1 || !VERSION.test(version)) {
    throw new Error(`Specify one version, such as 1.2.3 or 1.2.3-rc.1.\n${USAGE}`);
  }
  const isDry = values['dry-run'] === true;
  const release = { version, repository: findRepository(values.repository) };
  if (!isDry && git('status', '--porcelain') !== '') {
    throw new Error('The working tree has uncommitted changes. Commit or stash them first.');
  }
  if (!isDry) ensureClusterVersionFrozen();
  const changes = planRelease(release);

  // Pack first, so that a failure leaves the repository unchanged.
  rmSync(RELEASE_FOLDER, { recursive: true, force: true });
  mkdirSync(RELEASE_FOLDER, { recursive: true });
  const files = packAll(RELEASE_FOLDER, { ...release, changes });
  writeFileSync(
    join(RELEASE_FOLDER, 'CHANGELOG.md'),
    changes.get('CHANGELOG.md') ?? readChangelog(),
  );
  console.log(
    `Wrote ${files.length} tarballs and the changelog to ${relative(root, RELEASE_FOLDER)}.`,
  );
  if (isDry || changes.size === 0) return;

  const isFirst = git('tag', '--list', 'v*') === '';
  writeChanges(changes);
  git('commit', '--all', '--message', `Release ${version}`);
  git('tag', '--annotate', `v${version}`, '--message', `Release ${version}`);
  console.log('Committed and tagged.');
  if (isFirst) {
    console.log(
      'Before you push, complete "The first publication" in docs/internals/releasing.md.',
    );
  }
  console.log(`To start the release workflow, run: git push origin HEAD v${version}`);
});
