/**
 * Publishes the tarballs that `pnpm release` has written, and skips those that are already published. The release
 * workflow runs it as a trusted publisher, which cannot create a package. With `--placeholders`, a maintainer instead
 * publishes an empty version of each package that does not exist yet.
 *
 * Usage: `node scripts/release/publish.mjs [--placeholders [--repository <URL>]] [--otp <code>] [--registry <URL>]`.
 * In a terminal, npm asks for a one-time password when it needs one.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { attempt, exitOnError, run } from '../packing/commands.mjs';
import { listPublicPackages } from '../packing/tarballs.mjs';
import { RELEASE_FOLDER, readPackage, root } from '../packing/workspace.mjs';
import { findRepository, git } from './repository.mjs';

/** @typedef {{ name: string, version: string, repository?: { url?: string } }} Manifest */
/** @typedef {Manifest & { path: string }} Upload The path is a tarball or a folder. */

const AGAIN = 'run this command again. It skips the packages that are already published.';
const PLACEHOLDER_VERSION = '0.0.0';

/**
 * Returns the packages in the order of publication. npm may refuse a name without a scope, and says so only during the
 * upload, so those packages go first. They do not depend on the others.
 * @returns {string[]}
 */
function listNames() {
  const names = listPublicPackages().map(({ manifest }) => manifest.name);
  return [...new Set([...names.filter((name) => !name.startsWith('@')).toSorted(), ...names])];
}

/** @returns {Upload[]} */
function listTarballs() {
  const { version } = readPackage('.').manifest;
  if (git('tag', '--list', `v${version}`, '--points-at', 'HEAD') === '') {
    throw new Error('This commit is not a release. Run "pnpm release", or check out its tag.');
  }
  return listNames().map((name) => {
    const file = `${name.replace('@rrmq/', 'rrmq-')}-${version}.tgz`;
    if (!existsSync(join(RELEASE_FOLDER, file))) {
      throw new Error(`${file} does not exist. Run "pnpm release ${version}" first.`);
    }
    const text = run('tar', ['-xzOf', file, 'package/package.json'], { cwd: RELEASE_FOLDER });
    return { .../** @type {Manifest} */ (JSON.parse(text)), path: join(RELEASE_FOLDER, file) };
  });
}

/**
 * Writes an empty package for each name.
 * @param {string} repository
 * @returns {Upload[]}
 */
function writePlaceholders(repository) {
  return listNames().map((name) => {
    const manifest = {
      name,
      version: PLACEHOLDER_VERSION,
      description: 'An empty version that creates this RRMQ package. Install a later version.',
      license: 'Apache-2.0',
      repository: { type: 'git', url: `git+${repository}.git` },
      publishConfig: { access: 'public' },
    };
    const path = join(root, 'out/placeholders', name);
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, 'package.json'), JSON.stringify(manifest));
    return { ...manifest, path };
  });
}

/**
 * Returns the published version that a version or a tag selects, and throws if another project has published it.
 * @param {Manifest} manifest
 * @param {string} selector
 * @param {readonly string[]} flags
 * @returns {string | undefined}
 */
function findPublished({ name, repository }, selector, flags) {
  const view = ['view', `${name}@${selector}`, '--json', '--prefer-online', ...flags];
  const { status, stdout, stderr } = attempt('npm', view, { stdio: 'pipe' });
  if (status !== 0) {
    if (String(stdout).includes('"E404"')) return undefined;
    throw new Error(
      `${String(stderr)}Could not look up ${name}. Fix the error above, and ${AGAIN}`,
    );
  }
  // Some versions of npm wrap the result in an array.
  const [found] = [/** @type {Manifest | Manifest[]} */ (JSON.parse(String(stdout)))].flat();
  if (found?.repository?.url?.toLowerCase() === repository?.url?.toLowerCase())
    return found?.version;
  throw new Error(
    `${name}@${selector} already exists, but does not come from this repository. ${adviseOnName(name)}`,
  );
}

/**
 * @param {string} name
 * @returns {string}
 */
const adviseOnName = (name) =>
  `Do not push a release, because its manual tells readers to install ${name}. Follow "If a name is refused" in docs/internals/releasing.md.`;

/**
 * Says what to do about an error of `npm publish`.
 * @param {string} name
 * @param {string} error
 * @returns {string}
 */
function advise(name, error) {
  if (/too similar/i.test(error)) return `npm refused the name ${name}. ${adviseOnName(name)}`;
  if (/publish over/i.test(error)) {
    return `npm has received this version before, and hides it until it has been scanned. Wait 15 minutes, and ${AGAIN}`;
  }
  if (error.includes('EOTP')) {
    return `npm needs a new one-time password. Use a terminal or pass --otp, and ${AGAIN}`;
  }
  if (/ENEEDAUTH|E40[134]/.test(error)) {
    return `Check that "npm login" has succeeded for an account that may publish ${name}. The release workflow can publish only a package that exists and has it as a trusted publisher, and a new trusted publisher expires unless it is used within 48 hours. See "The first publication" in docs/internals/releasing.md. Then ${AGAIN}`;
  }
  return `Fix the error above, and ${AGAIN}`;
}

/**
 * A prerelease gets the tag `latest` only if users would otherwise install the placeholder.
 * @param {Manifest} manifest
 * @param {readonly string[]} flags
 * @returns {string}
 */
const chooseTag = (manifest, flags) =>
  manifest.version.includes('-') && findPublished(manifest, 'latest', flags) !== PLACEHOLDER_VERSION
    ? 'next'
    : 'latest';

/**
 * @param {Upload} upload
 * @param {readonly string[]} flags
 * @returns {void}
 */
function publish({ name, version, path }, flags) {
  const args = ['publish', path, '--loglevel=warn', ...flags];
  // npm prompts for a one-time password only if its input and output are a terminal.
  const { status, stderr } = attempt('npm', args, { stdio: ['inherit', 'inherit', 'pipe'] });
  const errors = String(stderr ?? '');
  process.stderr.write(errors);
  if (status !== 0)
    throw new Error(`Could not publish ${name}@${version}. ${advise(name, errors)}`);
}

exitOnError(() => {
  const { values } = parseArgs({
    options: {
      placeholders: { type: 'boolean', default: false },
      repository: { type: 'string' },
      otp: { type: 'string' },
      registry: { type: 'string' },
    },
  });
  const uploads = values.placeholders
    ? writePlaceholders(findRepository(values.repository))
    : listTarballs();
  const registry = values.registry ?? run('npm', ['config', 'get', 'registry']);
  const flags = [`--registry=${registry}`, `--@rrmq:registry=${registry}`];
  const otp = values.otp === undefined ? [] : [`--otp=${values.otp}`];
  for (const upload of uploads) {
    const found = findPublished(upload, values.placeholders ? 'latest' : upload.version, flags);
    if (found === undefined)
      publish(upload, [`--tag=${chooseTag(upload, flags)}`, ...flags, ...otp]);
    else console.log(`${upload.name}@${found} is already published.`);
  }
});
