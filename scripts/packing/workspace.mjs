import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * @typedef {object} Manifest
 * @property {string} name
 * @property {string} version
 * @property {boolean} [private]
 * @property {string} [packageManager]
 * @property {string[]} [files]
 * @property {Record<string, string>} [dependencies]
 * @property {Record<string, string>} [devDependencies]
 * @property {Record<string, string>} [peerDependencies]
 * @property {Record<string, object>} [peerDependenciesMeta]
 * @property {{ access?: string, exports?: object }} [publishConfig]
 */

/**
 * @typedef {object} Package
 * @property {string} folder From the root of the repository, which is `.`.
 * @property {Manifest} manifest
 */

export const root = fileURLToPath(new URL('../../', import.meta.url));

/** The folder that receives the files of a release. */
export const RELEASE_FOLDER = join(root, 'out/release');

/**
 * @param {string} folder
 * @returns {Package}
 */
export function readPackage(folder) {
  const text = readFileSync(join(root, folder, 'package.json'), 'utf8');
  return { folder, manifest: /** @type {Manifest} */ (JSON.parse(text)) };
}

/** Returns all packages, with the root package last. */
export function readPackages() {
  const folders = ['packages', 'apps'].flatMap((parent) =>
    readdirSync(join(root, parent)).map((name) => `${parent}/${name}`),
  );
  return [...folders, 'examples', '.']
    .filter((folder) => existsSync(join(root, folder, 'package.json')))
    .map((folder) => readPackage(folder));
}

/**
 * Returns the version or range that the catalog pins for a dependency.
 * @param {string} name
 */
export function catalogRange(name) {
  const text = readFileSync(join(root, 'pnpm-workspace.yaml'), 'utf8');
  const rows = [...text.matchAll(/^ {2}'?([^\s']+)'?: (\S+)$/gm)];
  const range = rows.find(([, each]) => each === name)?.[2];
  if (range === undefined) throw new Error(`${name} is not in the catalog of pnpm-workspace.yaml`);
  return range;
}
