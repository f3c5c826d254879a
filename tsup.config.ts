import { existsSync } from 'node:fs';
import { cp, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { defineConfig, type Options } from 'tsup';

type PluginBuild = Parameters<NonNullable<Options['esbuildPlugins']>[number]['setup']>[0];

// Run in a package's folder: `tsup --config ../../tsup.config.ts`.
const common = {
  format: ['esm'],
  platform: 'node',
  target: 'node20',
  dts: false, // `tsc` writes the declarations (task `types`): tsup's own step is slow and needs an older TypeScript
  clean: true,
  silent: true,
} satisfies Options;

const entries = ['src/index.ts', 'src/testing/index.ts', 'src/openapi/index.ts'];

/** A library: its dependencies stay imports. Few have more than the first entry. */
const library: Options = {
  ...common,
  entry: Object.fromEntries(
    entries
      .filter((file) => existsSync(file))
      .map((file) => [file.replace('src/', '').replace('.ts', ''), file]),
  ),
  sourcemap: true,
};

/**
 * A program: one file with every dependency inside, so that its package has none to install, but for those that bring
 * a binary of their own.
 */
const program: Options = {
  ...common,
  entry: ['src/main.ts'],
  noExternal: [/^(?!(?:esbuild|lmdb)$)/],
  splitting: true,
  esbuildOptions(options) {
    options.conditions = ['@rrmq/source'];
    options.legalComments = 'linked';
  },
  banner: {
    // CommonJS dependencies (express) call require() for Node's own modules.
    js: "import { createRequire as __createRequire } from 'node:module';\nconst require = __createRequire(import.meta.url);",
  },
};

/**
 * The node: a small file that loads the other, which is one CommonJS file, as V8 can keep only scripts compiled; see
 * `compiled-program.ts`.
 */
const compiledProgram: Options = {
  ...common,
  entry: ['src/main.ts', 'src/program.ts'],
  format: ['cjs'],
  noExternal: [/^(?!esbuild$)/],
  removeNodeProtocol: false, // `loadLate` sees them with it
  esbuildOptions(options) {
    options.conditions = ['@rrmq/source'];
    options.legalComments = 'linked';
    options.minifyWhitespace = true; // a third less to read at each start; names stay for who reads a stack
    options.lineLimit = 120;
    options.define = {
      'import.meta.url': '__fileUrl',
    };
  },
  banner: {
    js: [
      "'use strict';",
      "const __urlOf = (path) => require('node:url').pathToFileURL(path).href;",
      'const [__fileUrl, __require] = [__urlOf(__filename), require];',
    ].join('\n'),
  },
  esbuildPlugins: [
    { name: 'lean dependencies', setup: makeLean },
    { name: 'late modules of Node.js', setup: loadLate },
  ],
  onSuccess: () => cp('node_modules/@rrmq/dashboard/dist', 'dist/ui', { recursive: true }),
};

/** The dashboard: one script and one style sheet, so that the page needs nothing more of a node that dies. */
const page: Options = {
  ...common,
  entry: ['src/main.tsx'],
  platform: 'browser',
  target: 'es2022',
  noExternal: [/./],
  splitting: false,
  minify: true,
  onSuccess: () => cp('src/index.html', 'dist/index.html'),
};

/** What the node needs of its dependencies, and as its own files, which are compiled only once. */
function makeLean(build: PluginBuild): void {
  // Express finds the path of a call, and no more: without what reads bodies and queries, sends files, and knows the types
  // of a thousand of them, it takes a fraction of the time to load.
  const unused = /[\\/](?:body-parser|mime-db|qs[\\/]lib|send|serve-static)[\\/]index\.js$/;
  build.onLoad({ filter: unused }, () => ({ contents: 'module.exports = {};' }));
  // It would look up in which line of the program it is asked for.
  build.onLoad({ filter: /[\\/]depd[\\/]index\.js$/ }, () => ({
    contents: `module.exports = () => Object.assign(() => {}, { function: (call) => call, property: () => {} });`,
  }));
  // LMDB would encode values with it, and gets bytes.
  build.onLoad({ filter: /[\\/]msgpackr[\\/]node-index\.js$/ }, () => ({
    contents: 'export const Encoder = undefined;',
  }));
  // LMDB's own binary stays in its package, and is looked for from here.
  build.onLoad({ filter: /[\\/]lmdb[\\/][\w-]+\.js$/ }, async ({ path }) => {
    const text = await readFile(path, 'utf8');
    return { contents: text.replaceAll('import.meta.url', "__urlOf(__require.resolve('lmdb'))") };
  });
}

/** Modules of Node.js that most starts do without are loaded when something of them is used. */
function loadLate(build: PluginBuild): void {
  build.onResolve({ filter: /^(?:node:)?(?:assert|child_process|dns|https|tls)$/ }, ({ path }) => ({
    path: path.replace('node:', ''),
    namespace: 'late',
  }));
  build.onLoad({ filter: /./, namespace: 'late' }, ({ path }) => {
    const names = Object.keys(createRequire(import.meta.url)(path) as object);
    return {
      contents: `
        const load = () => __require('${path}');
        module.exports = (...args) => load()(...args);
        for (const name of ${JSON.stringify(names)}) {
          Object.defineProperty(module.exports, name, { enumerable: true, get: () => load()[name] });
        }`,
    };
  });
}

function optionsOf(): Options {
  if (existsSync('src/index.html')) return page;
  if (existsSync('src/compiled-program.ts')) return compiledProgram;
  return existsSync('src/main.ts') ? program : library;
}

export default defineConfig(optionsOf());
