// Builds the state machine of any checkout or commit in about a second, without installing its dependencies.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as Queue from '@rrmq/queue';
import { type Plugin, build } from 'esbuild';

/** The part of `@rrmq/queue` that a replay needs. Every release exports these names. */
export type QueueBuild = Pick<typeof Queue, 'QueueMachine' | 'MemoryStoreHost' | 'decodeCommand'>;

/** The root of this checkout. */
export const ROOT: string = fileURLToPath(new URL('../../../../..', import.meta.url));

const ENTRY = `
export { QueueMachine, MemoryStoreHost, decodeCommand } from '@rrmq/queue';
export { FEATURES } from '@rrmq/contract/features';`;

/** The queue and the workspace packages that it imports. */
const PACKAGES = ['packages/queue', 'packages/raft', 'packages/contract'];

interface Manifest {
  readonly exports: Readonly<Record<string, { readonly '@rrmq/source': string } | undefined>>;
}

/** Resolves workspace packages to the sources below `root`, and substitutes the `patched` files. */
const sourcesPlugin = (root: string, patched: ReadonlyMap<string, string>): Plugin => ({
  name: 'sources',
  setup(hooks) {
    hooks.onResolve({ filter: /^lmdb$/ }, () => ({ external: true, sideEffects: false }));
    hooks.onResolve({ filter: /^@rrmq\// }, ({ path }) => {
      const [, name = '', ...rest] = path.split('/');
      const folder = join(root, 'packages', name);
      const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
      const source = manifest.exports[['.', ...rest].join('/')]?.['@rrmq/source'];
      return source === undefined ? undefined : { path: join(folder, source) };
    });
    if (patched.size === 0) return;
    hooks.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const contents = patched.get(path);
      return contents === undefined ? undefined : { contents, loader: 'ts' };
    });
  },
});

/** Returns the code of a checkout's state machine. Third-party libraries always come from this checkout. */
export async function bundleQueue(
  root: string,
  patched: ReadonlyMap<string, string> = new Map(),
): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents: ENTRY, resolveDir: root },
    write: false,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    tsconfigRaw: {},
    nodePaths: [join(ROOT, 'packages/queue/node_modules'), join(ROOT, 'node_modules')],
    plugins: [sourcesPlugin(root, patched)],
    logLevel: 'silent',
  });
  return outputFiles.map(({ text }) => text).join('');
}

async function withFolder<T>(parent: string, use: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(parent, '.rrmq-build-'));
  try {
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Loads the code that `bundleQueue` has returned. */
export const loadBundle = async (code: string): Promise<QueueBuild> =>
  withFolder(join(ROOT, 'packages/queue/node_modules'), async (folder) => {
    const file = join(folder, 'queue.mjs');
    writeFileSync(file, code);
    return (await import(pathToFileURL(file).href)) as QueueBuild;
  });

/** Builds and loads the state machine of a checkout's folder, or of a commit of this repository. */
export async function buildQueue(source: string): Promise<QueueBuild> {
  if (statSync(join(source, 'packages/queue'), { throwIfNoEntry: false }) !== undefined)
    return loadBundle(await bundleQueue(resolve(source)));
  return withFolder(tmpdir(), async (folder) => {
    const archive = join(folder, 'sources.tar');
    const paths = PACKAGES.flatMap((each) => [`${each}/src`, `${each}/package.json`]);
    execFileSync('git', ['archive', '--output', archive, source, ...paths], { cwd: ROOT });
    execFileSync('tar', ['-xf', archive], { cwd: folder });
    return loadBundle(await bundleQueue(folder));
  });
}
