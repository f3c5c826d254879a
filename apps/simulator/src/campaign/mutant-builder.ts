import { spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type Plugin, build } from 'esbuild';
import type { Mutant, Patch } from '../mutants/mutant.ts';
import { applyPatch } from './source-patch.ts';

/** Defines `require()` in the ESM bundle, because CommonJS dependencies call `require()` to load Node.js built-ins. */
const REQUIRE =
  "import { createRequire as __createRequire } from 'node:module';\nconst require = __createRequire(import.meta.url);";

/** Lint config for the bundles. They include third-party code, so only undefined names are checked. */
const LINT = {
  categories: { correctness: 'off' },
  env: { node: true, es2024: true },
  // The cron library checks this global to detect Deno.
  globals: { Deno: 'readonly' },
  rules: { 'no-undef': 'error' },
};

/**
 * Bundles the simulator from source with a mutant (a deliberate bug) applied. Disposing of the builder deletes the
 * bundles.
 */
export class MutantBuilder implements AsyncDisposable {
  readonly #root: string;
  readonly #folder: string;

  /** @param root Path of the repository root. */
  constructor(root: string) {
    this.#root = root;
    // Build inside `dist` so that the bundles can resolve external packages.
    this.#folder = mkdtempSync(join(root, 'apps/simulator/dist/mutants-'));
  }

  /** Builds a mutant and returns the path of the bundle. Throws unless each patch matches the source exactly once. */
  async build({ name, patches }: Mutant): Promise<string> {
    const outfile = join(this.#folder, `${name}.mjs`);
    const unused = new Set(patches);
    await build({
      entryPoints: [join(this.#root, 'apps/simulator/src/main.ts')],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      target: 'node20',
      logLevel: 'silent',
      conditions: ['@rrmq/source'],
      external: ['esbuild'],
      banner: { js: REQUIRE },
      plugins: [patchPlugin(join(this.#root, 'packages'), unused)],
    });
    const [patch] = unused;
    if (patch !== undefined)
      throw new Error(
        `Mutant "${name}" patches ${patch.file}, which the simulator does not import. Update the patch in apps/simulator/src/mutants.`,
      );
    return outfile;
  }

  /** Throws if a mutant does not build or uses an undefined name. Such a mutant would fail tests for the wrong reason. */
  async check(mutants: readonly Mutant[]): Promise<void> {
    const programs: string[] = [];
    for (const combined of combine(mutants)) programs.push(await this.build(combined));
    const config = join(this.#folder, 'lint.json');
    await writeFile(config, JSON.stringify(LINT));
    const linter = join(this.#root, 'node_modules/oxlint/bin/oxlint');
    const args = [linter, '--config', config, '--format', 'unix', ...programs];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    const found = [...stdout.matchAll(/^(.*?)\.mjs:\d+:\d+: '(.*)' is not defined/gm)];
    if (status !== 0 && found.length === 0) throw new Error(`oxlint failed: ${stdout}${stderr}`);
    const names = found.map(([, path = '', name = '']) => `${name} in ${basename(path)}`);
    if (names.length > 0)
      throw new Error(
        `Mutant patches use undefined names: ${names.join(', ')}. Update them in apps/simulator/src/mutants.`,
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#folder, { recursive: true });
  }
}

/** Creates an esbuild plugin that patches files as they load and removes each applied patch from `unused`. */
function patchPlugin(packages: string, unused: Set<Patch>): Plugin {
  // Match only the patched files, so that esbuild loads the rest without calling the plugin.
  const filter = new RegExp([...unused].map(({ file }) => basename(file)).join('|'));
  return {
    name: 'mutant',
    setup(hooks) {
      hooks.onLoad({ filter }, async ({ path }) => {
        const patches = [...unused].filter(({ file }) => join(packages, file) === path);
        for (const patch of patches) unused.delete(patch);
        return { contents: patches.reduce(applyPatch, await readFile(path, 'utf8')), loader: 'ts' };
      });
    },
  };
}

/** Merges mutants that patch different files, so that checking all of them takes only a few builds. */
function combine(mutants: readonly Mutant[]): Mutant[] {
  const groups: [Mutant, ...Mutant[]][] = [];
  for (const mutant of mutants) {
    const files = new Set(filesOf(mutant));
    const group = groups.find((others) => !others.flatMap(filesOf).some((file) => files.has(file)));
    if (group === undefined) groups.push([mutant]);
    else group.push(mutant);
  }
  return groups.map(([first, ...others]) => ({
    name: others.length === 0 ? first.name : `${first.name}-and-${others.length}-more`,
    what: first.what,
    patches: [...first.patches, ...others.flatMap(({ patches }) => patches)],
  }));
}

const filesOf = ({ patches }: Mutant): string[] => patches.map(({ file }) => file);
