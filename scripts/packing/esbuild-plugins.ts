/** The esbuild plugins that build the SDK and the CLI. See docs/decisions/0033-sdk.md. */
import { relative, resolve } from 'node:path';
import { compileFunction } from 'node:vm';
import type { Options } from 'tsup';

export type Plugin = NonNullable<Options['esbuildPlugins']>[number];
type PluginBuild = Parameters<Plugin['setup']>[0];

/** Bundles a file with its own copy of everything that it imports, as the body of a CommonJS module. */
async function bundleAlone(build: PluginBuild, path: string, plugins: Plugin[]): Promise<string> {
  const { outputFiles } = await build.esbuild.build({
    entryPoints: [path],
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    conditions: ['@rrmq/source'],
    minify: true,
    plugins,
  });
  return outputFiles.map(({ text }) => text).join('');
}

async function listExports(build: PluginBuild, path: string): Promise<string[]> {
  const options = { entryPoints: [path], format: 'esm' as const, write: false };
  const { metafile } = await build.esbuild.build({ ...options, metafile: true });
  return Object.values(metafile.outputs).flatMap(({ exports }) => exports);
}

function evaluate(code: string): Readonly<Record<string, unknown>> {
  const module = { exports: {} };
  const require = (name: string): unknown => process.getBuiltinModule(name);
  Reflect.apply(compileFunction(code, ['module', 'require']), undefined, [module, require]);
  return module.exports;
}

/** Runs each `x.computed.ts` during the build, and replaces it with the values that it exports, which must be JSON. */
export const computedFiles: Plugin = {
  name: 'computed files',
  setup(build) {
    build.onLoad({ filter: /\.computed\.ts$/ }, async ({ path }) => {
      const values = evaluate(await bundleAlone(build, path, []));
      const lines = Object.entries(values).map(([name, value]) => {
        // Each top-level entry gets its own line, to keep the lines of a minified bundle short.
        const json = JSON.stringify(value, null, 1).replaceAll(/\n {2,}/g, '');
        // A literal compresses better, and `JSON.parse` runs faster.
        const parsed = `/* @__PURE__ */ JSON.parse(${JSON.stringify(json)})`;
        return `export const ${name} = ${build.initialOptions.platform === 'browser' ? json : parsed};`;
      });
      return { contents: lines.join('\n') };
    });
  },
};

/** Returns a CommonJS module whose getters evaluate `expression` when the first of them is read. */
const defer = (names: readonly string[], expression: string): string => `
  let loaded;
  const load = () => (loaded ??= ${expression});
  for (const name of ${JSON.stringify(names)}) {
    Object.defineProperty(exports, name, { enumerable: true, get: () => load()[name] });
  }`;

/** The modules of Node.js that are slow to load and that not every program needs. */
const SLOW_BUILTINS =
  /^node:(?:child_process|crypto|dns|https?|readline\/promises|stream\/promises|tls|worker_threads)$/;

interface LateOptions {
  /** The plugins that build a late file. */
  readonly plugins: Plugin[];
  /** The files that those plugins mark as external, so that a late file shares them with the main bundle. */
  readonly shared?: readonly string[];
}

/**
 * Loads each `x.late.ts`, and each slow module of Node.js, when one of its exports is first used. A late file gets its
 * own copy of everything that it imports. It stays in the same file, because a separate file might be missing from a
 * bundled application.
 */
export const lateFiles = ({ plugins, shared = [] }: LateOptions): Plugin => ({
  name: 'late files',
  setup(build) {
    build.onResolve({ filter: /\.late\.ts$/ }, ({ path, resolveDir }) => ({
      path: relative('.', resolve(resolveDir, path)),
      namespace: 'late',
    }));
    build.onLoad({ filter: /./, namespace: 'late' }, async ({ path }) => {
      const modules = shared.map((file) => `'${file}': require('${file}')`).join();
      const run = `
        function run(module, require) {
          ${await bundleAlone(build, path, plugins)}
          return module.exports;
        }
        const shared = { ${modules} };`;
      const expression = 'run({}, (name) => shared[name] ?? process.getBuiltinModule(name))';
      const contents = run + defer(await listExports(build, path), expression);
      return { contents, resolveDir: resolve('.') };
    });
    build.onResolve({ filter: SLOW_BUILTINS }, ({ path }) => ({ path, namespace: 'late-builtin' }));
    build.onLoad({ filter: /./, namespace: 'late-builtin' }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path) ?? {});
      return { contents: defer(names, `process.getBuiltinModule('${path}')`) };
    });
  },
});

/**
 * Replaces each `x.source.ts` with a function that returns `x.ts` and its imports as the text of one CommonJS module.
 * A worker thread can run that text wherever an application's bundler has moved the SDK.
 */
export const sourceFiles: Plugin = {
  name: 'source files',
  setup(build) {
    build.onLoad({ filter: /\.source\.ts$/ }, async ({ path }) => {
      const program = path.replace(/\.source\.ts$/, '.ts');
      const source = await bundleAlone(build, program, [lateFiles({ plugins: [] })]);
      return { contents: `export const readSource = () => ${JSON.stringify(source)};` };
    });
  },
};

/** Runs a bundled package only when one of the exports in `names` is first used. */
export const latePackage = (name: string, names: readonly string[]): Plugin => ({
  name: `late ${name}`,
  setup(build) {
    const namespace = `late-${name}`;
    build.onResolve({ filter: new RegExp(`^${name}$`), namespace: 'file' }, ({ resolveDir }) => ({
      path: name,
      namespace,
      pluginData: resolveDir,
    }));
    build.onLoad({ filter: /./, namespace }, ({ pluginData }) => ({
      contents: defer(names, `require('${name}')`),
      resolveDir: String(pluginData),
    }));
  },
});
