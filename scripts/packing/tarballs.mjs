/// <reference lib="es2023" />
/**
 * Makes packed files that never send npm to a registry for another package of this repository: until a name is published,
 * whoever takes it there would be installed. What a package needs of its neighbours lies in its `dist/node_modules`, where
 * Node.js and TypeScript find it by the usual name and npm does not look.
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { run } from './commands.mjs';
import { catalogRange, readPackages, root } from './workspace.mjs';

/** `docs/SYSTEMD.md` copies them from the installed package. */
const UNITS = 'deploy/systemd';

/** @import { Package } from './workspace.mjs' */

/**
 * @typedef {object} Release
 * @property {string} version
 * @property {string} repositoryUrl npm compares it with the repository that a provenance statement names.
 */

/** What the package `rrmq`, the root, holds. */
const IN_RRMQ = ['rrmq-node', '@rrmq/cli', '@rrmq/client', '@rrmq/contract'];

/** Never copied into a library: their objects pass between packages, and `instanceof` fails on those of a copy. */
const PEERS = ['@rrmq/raft', '@rrmq/queue'];

const WORKSHOP_FIELDS = ['private', 'scripts', 'devDependencies', 'packageManager'];

const packages = readPackages();

/** @param {string} name */
const isOurs = (name) => packages.some(({ manifest }) => manifest.name === name);

/** @param {Package} each */
const dependenciesOf = ({ manifest }) => Object.keys(manifest.dependencies ?? {});

/**
 * The packages that lie inside this one.
 * @param {Package} outer
 */
function carriedBy(outer) {
  const names =
    outer.folder === '.' ? IN_RRMQ : dependenciesOf(outer).filter((name) => !PEERS.includes(name));
  return packages.filter(({ manifest }) => names.includes(manifest.name));
}

/**
 * The manifest as users get it, but for what it depends on.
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
  const forPeers = (/** @type {unknown} */ value) =>
    peers.length === 0 ? undefined : Object.fromEntries(peers.map((name) => [name, value]));
  const manifest = {
    ...fields,
    dependencies: Object.fromEntries(foreign.toSorted().map((name) => [name, catalogRange(name)])),
    peerDependencies: forPeers(fields.version),
  };
  // npm fetches no optional peer. A release publishes its peers itself.
  if (release === undefined)
    return { ...manifest, peerDependenciesMeta: forPeers({ optional: true }) };
  const directory = each.folder === '.' ? undefined : each.folder;
  return {
    ...manifest,
    repository: { type: 'git', url: release.repositoryUrl, directory },
    publishConfig: { access: 'public', provenance: true },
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
  if (!existsSync(join(root, folder, 'dist'))) throw new Error('build first: pnpm build');
  for (const name of manifest.files ?? []) {
    cpSync(join(root, folder, name), join(target, name), {
      recursive: true,
      // What V8 compiled fits the Node.js and the processor of this machine only.
      filter: (file) => !file.includes('.compiled'),
    });
  }
}

/**
 * Writes what the `files` of a package name into a folder, from what is built.
 * @param {Package} each
 * @param {string} target
 * @param {Release} [release]
 */
export function assemble(each, target, release) {
  for (const inner of carriedBy(each)) {
    const folder = join(target, 'dist/node_modules', inner.manifest.name);
    copyBuilt(inner, folder);
    writeManifest(folder, publicFields(inner, release));
  }
  if (each.folder !== '.') return copyBuilt(each, target);
  // The target of an export may not lie in a `node_modules`.
  for (const name of ['index.js', 'index.d.ts']) {
    writeFileSync(join(target, 'dist', name), "export * from '@rrmq/client';\n");
  }
}

/**
 * Packs each public package, and returns the files: none needs one that comes after it.
 * @param {string} destination
 * @param {Release} [release]
 */
export function packAll(destination, release) {
  const rank = (/** @type {Package} */ { manifest }) =>
    PEERS.includes(manifest.name) ? PEERS.indexOf(manifest.name) : PEERS.length;
  const published = packages
    .filter(({ manifest }) => manifest.publishConfig?.access === 'public')
    .toSorted((a, b) => rank(a) - rank(b));
  const stage = mkdtempSync(join(tmpdir(), 'rrmq-pack-'));
  try {
    const folders = published.map((each, index) => {
      const folder = join(stage, String(index));
      assemble(each, folder, release);
      writeManifest(folder, manifestOf(each, release));
      cpSync(join(root, 'LICENSE'), join(folder, 'LICENSE'));
      if (each.folder === '.') cpSync(join(root, UNITS), join(folder, UNITS), { recursive: true });
      const readme = join(root, each.folder, 'README.md');
      if (existsSync(readme)) cpSync(readme, join(folder, 'README.md'));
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
