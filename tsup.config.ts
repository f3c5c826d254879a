import { cpSync, existsSync, readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { defineConfig, type Options } from 'tsup';
import { computedFiles, sourceFiles } from './scripts/packing/esbuild-plugins.ts';
import { licenseNotices } from './scripts/packing/license-notices.ts';

type PluginBuild = Parameters<NonNullable<Options['esbuildPlugins']>[number]['setup']>[0];

// Run in a package's folder: `tsup --config ../../tsup.config.ts`.
const common = {
  format: ['esm'],
  platform: 'node',
  target: 'node20',
  dts: false, // `tsc` writes the declarations (the `types` task), because tsup is slower and needs an older TypeScript.
  clean: true,
  silent: true,
  esbuildPlugins: [licenseNotices],
} satisfies Options;

const entries = [
  'src/index.ts',
  'src/command.ts',
  'src/internal/index.ts',
  'src/testing/index.ts',
  'src/features/index.ts',
  'src/openapi/index.ts',
  'src/system/index.ts',
  'src/crc32/index.ts',
];

/** Builds a library, leaving its dependencies as imports. */
const library: Options = {
  ...common,
  entry: Object.fromEntries(
    entries
      .filter((file) => existsSync(file))
      .map((file) => [file.replace('src/', '').replace('.ts', ''), file]),
  ),
  sourcemap: true,
};

/** Builds a library a second time as CommonJS, because Jest cannot `require` an ES module. */
const commonJs: Options = {
  ...common,
  entry: ['src/index.ts'],
  format: ['cjs'],
  outDir: 'dist/cjs',
  outExtension: () => ({ js: '.js' }),
  // This manifest also makes TypeScript read the folder's declarations as CommonJS.
  onSuccess: () => writeFile('dist/cjs/package.json', '{ "type": "commonjs" }\n'),
};

/** Prefers ES modules, from which esbuild can drop unused code, such as most commands of the AWS SDK. */
export const modulesFirst = {
  conditions: ['@rrmq/source', 'module'],
  mainFields: ['module', 'main'],
};

/** Builds a program as one file that bundles all dependencies except those with native binaries. */
const program: Options = {
  ...common,
  entry: ['src/main.ts'],
  noExternal: [/^(?!(?:esbuild|lmdb)$)/],
  splitting: true,
  esbuildPlugins: [sourceFiles, licenseNotices],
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
 * Builds the server as a small loader and one CommonJS bundle, because V8's code cache needs a script rather than an ES
 * module. See `compiled-program.ts`.
 */
const compiledProgram: Options = {
  ...common,
  format: ['cjs'],
  noExternal: [/^(?!esbuild$)/],
  removeNodeProtocol: false,
  esbuildOptions(options) {
    Object.assign(options, modulesFirst);
    options.legalComments = 'linked';
    options.minifyWhitespace = true; // Shrinks the bundle by a third while keeping names for stack traces.
    options.lineLimit = 120;
    // A script that runs from a code cache cannot use `import()`, so esbuild turns it into `require()`.
    options.supported = { 'dynamic-import': false };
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
  esbuildPlugins: [{ name: 'locate LMDB', setup: locateLmdb }, licenseNotices],
  onSuccess: async () =>
    cpSync('node_modules/@rrmq/dashboard/dist', 'dist/ui', { recursive: true }),
};

/** Builds the dashboard as one script and one style sheet, so an open page keeps working if its node dies. */
const page: Options = {
  ...common,
  entry: ['src/main.tsx'],
  platform: 'browser',
  target: 'es2022',
  noExternal: [/./],
  splitting: false,
  minify: true,
  esbuildPlugins: [computedFiles, licenseNotices],
  esbuildOptions(options) {
    options.conditions = ['@rrmq/source']; // Lets esbuild drop the contract's unused files, and zod with them.
  },
  onSuccess: async () => cpSync('src/index.html', 'dist/index.html'),
};

/** Makes LMDB's bundled JavaScript find its native binary, which stays in the installed package. */
function locateLmdb(build: PluginBuild): void {
  build.onLoad({ filter: /[\\/]lmdb[\\/][\w-]+\.js$/ }, async ({ path }) => {
    const text = await readFile(path, 'utf8');
    return { contents: text.replaceAll('import.meta.url', "__urlOf(__require.resolve('lmdb'))") };
  });
}

function optionsOf(): Options | Options[] {
  if (readFileSync('package.json', 'utf8').includes('./dist/cjs/'))
    return [{ ...library, clean: ['!cjs/**'] }, commonJs];
  if (existsSync('src/index.html')) return page;
  if (existsSync('src/compiled-program.ts')) return compiledProgram;
  return existsSync('src/main.ts') ? program : library;
}

export default defineConfig(optionsOf());
