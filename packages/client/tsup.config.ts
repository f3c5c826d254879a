/**
 * Builds the SDK three times: as an ES module and as CommonJS for Node.js, and as one ES module for browsers and edge
 * runtimes. See docs/decisions/0033-sdk.md.
 */
import { existsSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { defineConfig, type Options } from 'tsup';
import {
  type Plugin,
  computedFiles,
  lateFiles,
  latePackage,
  sourceFiles,
} from '../../scripts/packing/esbuild-plugins.ts';
import { licenseNotices } from '../../scripts/packing/license-notices.ts';

/** Uses `x.web.ts` wherever the source imports an `x.ts` that has such a counterpart. */
const webFiles: Plugin = {
  name: 'web files',
  setup(build) {
    build.onResolve({ filter: /^\..*\.ts$/ }, ({ path, resolveDir }) => {
      const web = resolve(resolveDir, path.replace(/\.ts$/, '.web.ts'));
      return existsSync(web) ? { path: web } : undefined;
    });
  },
};

/** got must share this file with the SDK, because a copy would capture the timers after a test has faked them. */
const TIMERS = './src/platform/timers.ts';

/** Makes got use the SDK's timers, so that fake timers neither stall its requests nor fire its timeouts. */
const realTimers: Plugin = {
  name: 'real timers',
  setup(build) {
    build.onResolve({ filter: /\/timers\.ts$/ }, () => ({ path: TIMERS, external: true }));
    build.onLoad({ filter: /[\\/]got[\\/]dist[\\/].*\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8').replaceAll(
        'process.nextTick(',
        'void Promise.resolve().then(',
      );
      return { contents: `import { clearTimeout, setTimeout } from '${TIMERS}'; ${text}` };
    });
  },
};

/** Only got's cache uses this package, which throws on load if an application compiles it for a target before ES2018. */
const lateGetStream = latePackage('get-stream', ['getStreamAsBuffer']);

/** Writes the types for `require`. They refer to the ES module's types, and redeclare each exported value. */
async function writeCommonJsTypes(entry: string): Promise<void> {
  const names = Object.keys(createRequire(import.meta.url)(resolve(`dist/${entry}.cjs`)) as object);
  const from = "from './index.js' with { 'resolution-mode': 'import' };";
  const lines = names.flatMap((name) => [
    `export declare const ${name}: typeof sdk.${name};`,
    ...(/^[A-Z]/.test(name) ? [`export type ${name} = sdk.${name};`] : []),
  ]);
  const text = [`import type * as sdk ${from}`, `export type * ${from}`, ...lines, ''].join('\n');
  await writeFile(`dist/${entry}.d.cts`, text);
}

const common = {
  dts: false,
  silent: true,
  splitting: false,
  removeNodeProtocol: false,
  esbuildOptions(options) {
    options.conditions = ['@rrmq/source'];
  },
} satisfies Options;

const node = {
  ...common,
  entry: { index: 'src/index.ts', 'internal/index': 'src/internal/index.ts' },
  platform: 'node',
  target: 'node20',
  noExternal: [/^(?!node:)/],
  esbuildPlugins: [
    computedFiles,
    sourceFiles,
    lateFiles({ plugins: [lateGetStream, realTimers, licenseNotices], shared: [TIMERS] }),
    licenseNotices,
  ],
} satisfies Options;

export default defineConfig([
  { ...node, format: ['esm'], sourcemap: true },
  // Jest cannot `require` an ES module.
  {
    ...node,
    format: ['cjs'],
    async onSuccess() {
      for (const entry of Object.keys(node.entry)) await writeCommonJsTypes(entry);
    },
  },
  {
    ...common,
    entry: { web: 'src/index.ts' },
    format: ['esm'],
    platform: 'browser',
    target: 'es2022',
    noExternal: [/./],
    minify: true,
    sourcemap: true,
    esbuildPlugins: [webFiles, computedFiles, licenseNotices],
  },
]);
