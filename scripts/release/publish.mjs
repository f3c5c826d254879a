/**
 * Publishes the tarballs that `pnpm release` has written, and skips those that are already published. npm authenticates
 * with the maintainer's login, or with trusted publishing in the release workflow.
 *
 * Usage: `node scripts/release/publish.mjs [--otp <code>] [--registry <URL>]`. In a terminal, npm asks for a one-time
 * password when it needs one.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { attempt, exitOnError, run } from '../packing/commands.mjs';
import { listPublicPackages } from '../packing/tarballs.mjs';
import { RELEASE_FOLDER, readPackage } from '../packing/workspace.mjs';
import { git } from './repository.mjs';

/** @typedef {{ name: string, version: string, repository?: { url?: string } }} Manifest */
/** @typedef {Manifest & { file: string }} Tarball */

const AGAIN = 'run this command again. It skips the packages that are already published.';

/**
 * Returns the tarballs in the order of publication. npm may refuse a name without a scope, and says so only during the
 * upload, so those packages go first. They do not depend on the others.
 * @param {string} version
 * @returns {Tarball[]}
 */
function listTarballs(version) {
  const names = listPublicPackages().map(({ manifest }) => manifest.name);
  const unscoped = names.filter((name) => !name.startsWith('@')).toSorted();
  return Array.from(new Set([...unscoped, ...names]), (name) => {
    const file = `${name.replace('@rrmq/', 'rrmq-')}-${version}.tgz`;
    if (!existsSync(join(RELEASE_FOLDER, file))) {
      throw new Error(`${file} does not exist. Run "pnpm release ${version}" first.`);
    }
    const text = run('tar', ['-xzOf', file, 'package/package.json'], { cwd: RELEASE_FOLDER });
    return { .../** @type {Manifest} */ (JSON.parse(text)), file: join(RELEASE_FOLDER, file) };
  });
}

/**
 * Checks whether the registry has this version, and throws if another project has published it.
 * @param {Tarball} tarball
 * @param {readonly string[]} flags
 * @returns {boolean}
 */
function isPublished({ name, version, repository }, flags) {
  const view = ['view', `${name}@${version}`, '--json', '--prefer-online', ...flags];
  const { status, stdout, stderr } = attempt('npm', view, { stdio: 'pipe' });
  if (status !== 0) {
    if (String(stdout).includes('"E404"')) return false;
    throw new Error(
      `${String(stderr)}Could not look up ${name}. Fix the error above, and ${AGAIN}`,
    );
  }
  // Some versions of npm wrap the result in an array.
  const [found] = [/** @type {Manifest | Manifest[]} */ (JSON.parse(String(stdout)))].flat();
  if (found?.repository?.url?.toLowerCase() === repository?.url?.toLowerCase()) return true;
  throw new Error(
    `${name}@${version} already exists, but does not come from this repository. ${adviseOnName(name)}`,
  );
}

/**
 * @param {string} name
 * @returns {string}
 */
const adviseOnName = (name) =>
  `Do not push the tag, because its manual tells readers to install ${name}. Follow "If a name is refused" in CONTRIBUTING.md.`;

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
    return `Check that "npm login" has succeeded for an account that may publish ${name}. The release workflow can publish only a package that exists and has it as a trusted publisher. Then ${AGAIN}`;
  }
  return `Fix the error above, and ${AGAIN}`;
}

/**
 * @param {Tarball} tarball
 * @param {readonly string[]} flags
 * @returns {void}
 */
function publish({ name, version, file }, flags) {
  const tag = version.includes('-') ? 'next' : 'latest';
  const args = ['publish', file, `--tag=${tag}`, '--loglevel=warn', ...flags];
  // npm prompts for a one-time password only if its input and output are a terminal.
  const { status, stderr } = attempt('npm', args, { stdio: ['inherit', 'inherit', 'pipe'] });
  const errors = String(stderr ?? '');
  process.stderr.write(errors);
  if (status !== 0)
    throw new Error(`Could not publish ${name}@${version}. ${advise(name, errors)}`);
}

exitOnError(() => {
  const { values } = parseArgs({
    options: { otp: { type: 'string' }, registry: { type: 'string' } },
  });
  const { version } = readPackage('.').manifest;
  if (git('tag', '--list', `v${version}`, '--points-at', 'HEAD') === '') {
    throw new Error('This commit is not a release. Run "pnpm release", or check out its tag.');
  }
  const tarballs = listTarballs(version);
  const registry = values.registry ?? run('npm', ['config', 'get', 'registry']);
  const flags = [`--registry=${registry}`, `--@rrmq:registry=${registry}`];
  const otp = values.otp === undefined ? [] : [`--otp=${values.otp}`];
  for (const tarball of tarballs) {
    if (isPublished(tarball, flags))
      console.log(`${tarball.name}@${version} is already published.`);
    else publish(tarball, [...flags, ...otp]);
  }
});
