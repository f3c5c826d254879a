// Works out how each file changes when the version does.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readPackages, root } from '../packing/workspace.mjs';
import { git, toImageName } from './repository.mjs';

/** @import { Release } from '../packing/tarballs.mjs' */

/**
 * Until the first publication, the manual must not tell readers to install our names from a registry, where anyone could
 * claim them. Those pages show other instructions, and keep the final ones in a comment.
 */
const FIRST_RELEASE_TEXT = /^<!-- before-release -->\n[^]*?^<!-- after-release\n([^]*?)^-->\n/gm;

/**
 * @param {string} file
 * @returns {string}
 */
const read = (file) => readFileSync(join(root, file), 'utf8');

/**
 * Returns the changelog with its unreleased entries moved under the given version. Their heading may
 * already name a version, as in `## 1.1.0 - Unreleased`.
 * @param {string} changelog
 * @param {string} version
 * @returns {string}
 */
function releaseChangelog(changelog, version) {
  const heading = /^## (?:\S+ - )?Unreleased\n(?=\s*(?!## )\S)/m;
  if (!heading.test(changelog)) throw new Error('CHANGELOG.md has nothing under "## Unreleased".');
  const today = new Date().toISOString().slice(0, 10);
  return changelog.replace(heading, `## Unreleased\n\n## ${version} - ${today}\n`);
}

/**
 * Updates the installation instructions in a page.
 * @param {string} page
 * @param {string} current The version before the release.
 * @param {Release} release
 * @returns {string}
 */
function releasePage(page, current, { version, repository }) {
  const image = toImageName(repository);
  return page
    .replaceAll(FIRST_RELEASE_TEXT, (_, /** @type {string} */ text) =>
      text.replaceAll('{image}', image).replaceAll('{version}', version),
    )
    .replaceAll(`${image}:${current}\``, `${image}:${version}\``)
    .replaceAll(`-${current}.tgz`, `-${version}.tgz`);
}

/**
 * PEP 440 allows only a few prerelease labels, so any other label becomes a development release.
 * @param {string} version
 * @returns {string}
 */
const toPythonVersion = (version) => version.replace(/-(?!(?:alpha|beta|rc)\.)[a-z]+\./, '.dev');

/**
 * Returns the new contents of each file that a release changes.
 * @param {string} current The version before the release.
 * @param {Release} release
 * @returns {Map<string, string>}
 */
export function planChanges(current, release) {
  const { version } = release;
  const changes = new Map([['CHANGELOG.md', releaseChangelog(read('CHANGELOG.md'), version)]]);
  for (const { folder } of readPackages()) {
    const file = join(folder, 'package.json');
    changes.set(file, read(file).replace(/^( {2}"version": )"[^"]*"/m, `$1"${version}"`));
  }
  // The SDK's `server` extra pins the server to the same version.
  const pythonVersion = /(?<=^version = "|"rrmq-server==)[^"]+/gm;
  for (const file of ['packages/python/pyproject.toml', 'packages/python/server/pyproject.toml']) {
    changes.set(file, read(file).replaceAll(pythonVersion, toPythonVersion(version)));
  }
  for (const file of git('ls-files', '*.md', ':!CHANGELOG.md').split('\n').filter(Boolean)) {
    const page = releasePage(read(file), current, release);
    if (page !== read(file)) changes.set(file, page);
  }
  return changes;
}
