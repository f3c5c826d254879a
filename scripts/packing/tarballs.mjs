/// <reference lib="es2023" />
/**
 * Creates tarballs that never make npm download another RRMQ package. Until we publish those names, a third party could
 * claim them. Each tarball bundles its workspace dependencies in `dist/node_modules`, where Node.js and TypeScript
 * resolve them but npm ignores them.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix, resolve } from 'node:path';
import { resolveLinks } from '../release/repository.mjs';
import { writeAssistantManual } from './assistant-manual.mjs';
import { run } from './commands.mjs';
import { catalogRange, readPackages, root } from './workspace.mjs';

/** @import { Package } from './workspace.mjs' */

/**
 * @typedef {object} Release
 * @property {string} version
 * @property {string} repository Its web address. npm compares it with the repository that a provenance statement names.
 * @property {ReadonlyMap<string, string>} [changes] The new contents of the files that the release commit will change.
 */

/**
 * @typedef {'import' | 'require'} Format
 * @typedef {'default' | 'types'} Use
 * @typedef {Record<'.' | './embedded', Record<Format, Record<Use, string>>>} Exports
 */

/** The packages that the root `rrmq` package bundles. */
export const IN_RRMQ = [
  'rrmq-node',
  '@rrmq/cli',
  '@rrmq/client',
  '@rrmq/contract',
  '@rrmq/nestjs',
  '@rrmq/outbox',
];

/** The entry points of the root `rrmq` package besides the SDK, and the package and export behind each. */
const RRMQ_ENTRIES = /** @type {const} */ ([
  ['embedded', 'rrmq-node', './embedded'],
  ['nestjs', '@rrmq/nestjs', '.'],
  ['outbox', '@rrmq/outbox', '.'],
]);

/** These are never bundled into a library, because `instanceof` fails on objects from a second copy. */
const PEERS = ['@rrmq/raft', '@rrmq/queue', '@rrmq/http-server', '@rrmq/client'];

const WORKSHOP_FIELDS = ['private', 'scripts', 'devDependencies', 'packageManager'];

const packages = readPackages();

/** @param {string} name */
const isOurs = (name) => packages.some(({ manifest }) => manifest.name === name);

/** @param {Package} each */
const dependenciesOf = ({ manifest }) => Object.keys(manifest.dependencies ?? {});

/**
 * Returns the workspace packages that a package bundles.
 * @param {Package} outer
 */
function carriedBy(outer) {
  const names =
    outer.folder === '.' ? IN_RRMQ : dependenciesOf(outer).filter((name) => !PEERS.includes(name));
  return packages.filter(({ manifest }) => names.includes(manifest.name));
}

/**
 * Returns the manifest to publish, without its dependencies.
 * @param {Package} each
 * @param {Release} [release]
 */
function publicFields({ manifest }, release) {
  const { publishConfig, dependencies: _, ...fields } = manifest;
  return {
    ...Object.fromEntries(Object.entries(fields).filter(([key]) => !WORKSHOP_FIELDS.includes(key))),
    version: release?.version ?? manifest.version,
    ...(publishConfig?.exports === undefined ? {} : { exports: publishConfig.exports }),
  };
}

/**
 * @param {Package} each
 * @param {Release} [release]
 */
function manifestOf(each, release) {
  const fields = publicFields(each, release);
  const foreign = [each, ...carriedBy(each)]
    .flatMap(dependenciesOf)
    .filter((name) => !isOurs(name));
  const peers = dependenciesOf(each).filter((name) => PEERS.includes(name));
  const forPeers = (
    /** @type {'peerDependencies' | 'peerDependenciesMeta'} */ field,
    /** @type {unknown} */ value,
  ) =>
    peers.length === 0
      ? {}
      : {
          [field]: {
            ...each.manifest[field],
            ...Object.fromEntries(peers.map((name) => [name, value])),
          },
        };
  const manifest = {
    ...fields,
    dependencies: Object.fromEntries(foreign.toSorted().map((name) => [name, catalogRange(name)])),
    ...forPeers('peerDependencies', fields.version),
  };
  // npm does not download optional peer dependencies. In a release they are required, because we publish them too.
  if (release === undefined)
    return { ...manifest, ...forPeers('peerDependenciesMeta', { optional: true }) };
  const directory = each.folder === '.' ? undefined : each.folder;
  return {
    ...manifest,
    homepage: `${release.repository}#readme`,
    bugs: `${release.repository}/issues`,
    repository: { type: 'git', url: `git+${release.repository}.git`, directory },
    publishConfig: { access: 'public' },
  };
}

/**
 * @param {string} folder
 * @param {object} manifest
 */
function writeManifest(folder, manifest) {
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
}

/**
 * @param {Package} each
 * @param {string} target
 */
function copyBuilt({ folder, manifest }, target) {
  if (!existsSync(join(root, folder, 'dist'))) throw new Error('Run `pnpm build` first.');
  for (const name of manifest.files ?? []) {
    cpSync(join(root, folder, name), join(target, name), {
      recursive: true,
      // The V8 code cache is valid only for this machine's Node.js version and CPU.
      filter: (file) => !file.includes('.compiled'),
    });
  }
}

/**
 * Copies a built package into a `node_modules` folder, with a manifest that lists no dependencies.
 * @param {Package} each
 * @param {string} modules
 * @param {Release} [release]
 * @returns {void}
 */
export function bundlePackage(each, modules, release) {
  const folder = join(modules, each.manifest.name);
  copyBuilt(each, folder);
  writeManifest(folder, publicFields(each, release));
}

/**
 * Copies the built files that a package's `files` field lists into a folder.
 * @param {Package} each
 * @param {string} target
 * @param {Release} [release]
 */
export function assemble(each, target, release) {
  for (const inner of carriedBy(each))
    bundlePackage(inner, join(target, 'dist/node_modules'), release);
  if (each.folder !== '.') return copyBuilt(each, target);
  writeAssistantManual(target, release?.changes);
  // The SDK is imported by name, so that its own export conditions, such as `browser`, apply.
  writeEntry(join(target, 'dist/index'), () => '@rrmq/client');
  // Yarn's Plug'n'Play resolves only the names of declared dependencies, so the others use paths.
  for (const [entry, name, subpath] of RRMQ_ENTRIES) {
    const folder = `./node_modules/${name}`;
    const manifest = readFileSync(join(target, 'dist', folder, 'package.json'), 'utf8');
    const { exports } = /** @type {{ exports: Exports }} */ (JSON.parse(manifest));
    writeEntry(join(target, 'dist', entry), (format, use) => {
      // TypeScript finds a declaration file by the name of its script.
      const file = exports[subpath][format][use].replace(/\.d\.(c?)ts$/, '.$1js');
      return `./${posix.join(folder, file)}`;
    });
  }
}

/**
 * Writes an entry point that re-exports a bundled module, because Node.js does not allow an export
 * target inside `node_modules`.
 * @param {string} file The path without an extension.
 * @param {(format: Format, use: Use) => string} findSource
 */
function writeEntry(file, findSource) {
  writeFileSync(`${file}.js`, `export * from '${findSource('import', 'default')}';\n`);
  writeFileSync(`${file}.d.ts`, `export * from '${findSource('import', 'types')}';\n`);
  writeFileSync(
    `${file}.cjs`,
    `module.exports = require('${findSource('require', 'default')}');\n`,
  );
  writeFileSync(`${file}.d.cts`, `export * from '${findSource('require', 'types')}';\n`);
}

/**
 * @param {Package} each
 * @param {Release} [release]
 * @returns {string}
 */
function readReadme({ folder }, release) {
  const file = posix.join(folder, 'README.md');
  const text = release?.changes?.get(file) ?? readFileSync(join(root, file), 'utf8');
  return release === undefined ? text : resolveLinks(text, folder, release);
}

/**
 * Returns the packages that a release publishes, in dependency order.
 * @returns {Package[]}
 */
export function listPublicPackages() {
  const rank = (/** @type {Package} */ { manifest }) =>
    PEERS.includes(manifest.name) ? PEERS.indexOf(manifest.name) : PEERS.length;
  return packages
    .filter(({ manifest }) => manifest.publishConfig?.access === 'public')
    .toSorted((a, b) => rank(a) - rank(b));
}

/**
 * Packs every public package and returns the tarballs in dependency order.
 * @param {string} destination
 * @param {Release} [release]
 * @param {readonly string[]} [only] Restricts the tarballs to these packages.
 */
export function packAll(destination, release, only) {
  const published = listPublicPackages().filter(
    ({ manifest }) => only?.includes(manifest.name) ?? true,
  );
  const stage = mkdtempSync(join(tmpdir(), 'rrmq-pack-'));
  try {
    const folders = published.map((each, index) => {
      const folder = join(stage, String(index));
      assemble(each, folder, release);
      writeManifest(folder, manifestOf(each, release));
      cpSync(join(root, 'LICENSE'), join(folder, 'LICENSE'));
      // The manual has users copy these files from the installed package.
      for (const name of each.manifest.files?.filter((path) => path.startsWith('deploy/')) ?? []) {
        cpSync(join(root, name), join(folder, name), { recursive: true });
      }
      writeFileSync(join(folder, 'README.md'), readReadme(each, release));
      return folder;
    });
    const out = resolve(destination);
    mkdirSync(out, { recursive: true });
    const args = ['pack', '--loglevel=error', '--pack-destination', out, ...folders];
    return run('npm', args, { cwd: stage })
      .split(/\r?\n/)
      .map((name) => join(out, name));
  } finally {
    rmSync(stage, { recursive: true });
  }
}
