/**
 * Builds the SDK three times: as an ES module and as CommonJS for Node.js, and as one ES module for browsers and edge
 * runtimes. See docs/decisions/0033-sdk.md.
 */
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { defineConfig, type Options } from 'tsup';
import {
  endpoints,
  listSettingFeatures,
  problemCodes,
  problemSchema,
  v1Endpoints,
} from '../contract/src/index.ts';

type Plugin = NonNullable<Options['esbuildPlugins']>[number];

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

/**
 * Turns the `require` calls of got's CommonJS dependencies into imports. Those calls fail in an ES module, including
 * any ES module that an application bundles the SDK into.
 */
const importedBuiltins: Plugin = {
  name: 'imported built-in modules',
  setup(build) {
    build.onResolve({ filter: /^[\w:/]+$/ }, ({ path, kind }) =>
      kind === 'require-call' && isBuiltin(path)
        ? { path: path.replace('node:', ''), namespace: 'builtin' }
        : undefined,
    );
    build.onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `import builtin from 'node:${path}'; module.exports = builtin;`,
    }));
  },
};

/** Makes got use the SDK's timers, so that fake timers neither stall its requests nor fire its timeouts. */
const realTimers: Plugin = {
  name: 'real timers',
  setup(build) {
    const timers = JSON.stringify(resolve('src/platform/timers.ts'));
    build.onLoad({ filter: /[\\/]got[\\/]dist[\\/].*\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8').replaceAll(
        'process.nextTick(',
        'void Promise.resolve().then(',
      );
      return { contents: `import { clearTimeout, setTimeout } from ${timers}; ${text}` };
    });
  },
};

/** Defers a socket that got's HTTP/2 support creates on import, which Jest would report as an open handle. */
const lateSocket: Plugin = {
  name: 'late socket',
  setup(build) {
    build.onLoad({ filter: /[\\/]http2-wrapper[\\/].*[\\/]js-stream-socket\.js$/ }, ({ path }) => ({
      contents: `
        const load = (module) => { ${readFileSync(path, 'utf8')}; return module.exports; };
        module.exports = function (stream) { return new (load({}))(stream); };`,
    }));
  },
};

/** Writes the licenses of the bundled packages next to the bundle. */
const licenses = (file: string): Plugin => ({
  name: 'licenses',
  setup(build) {
    build.initialOptions.metafile = true;
    build.onEnd(({ metafile }) => {
      const folders = Object.keys(metafile?.inputs ?? {}).flatMap(
        (input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? [],
      );
      const texts = [...new Set(folders)].toSorted().map((folder) => {
        const found = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
        const { name, version, license } = JSON.parse(
          readFileSync(join(folder, 'package.json'), 'utf8'),
        ) as Record<string, string>;
        const text = found === undefined ? '' : readFileSync(join(folder, found), 'utf8');
        return `${name} ${version} (${license})\n\n${text}`;
      });
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, texts.join('\n---\n\n'));
    });
  },
});

/** Writes the types for `require`. They refer to the ES module's types, and redeclare each exported value. */
async function writeCommonJsTypes(): Promise<void> {
  const exported = readFileSync('src/index.ts', 'utf8').replaceAll(/\/\*.*?\*\//gs, '');
  const names = [...exported.matchAll(/(?<=[{,]\s*)\w+(?=\s*[,}])/g)].map(([name]) => name);
  const from = "from './index.js' with { 'resolution-mode': 'import' };";
  const lines = names.flatMap((name) => [
    `export declare const ${name}: typeof sdk.${name};`,
    ...(/^[A-Z]/.test(name) ? [`export type ${name} = sdk.${name};`] : []),
  ]);
  const text = [`import type * as sdk ${from}`, `export type * ${from}`, ...lines, ''].join('\n');
  await writeFile('dist/index.d.cts', text);
}

type Schema = Pick<typeof problemSchema, 'safeParse'>;

const requiredFields = (schema: Schema): string[] => [
  ...new Set(schema.safeParse({}).error?.issues.flatMap(({ path }) => path.map(String)[0] ?? [])),
];

/** Reduces endpoint definitions to the fields that `api-schemas.web.ts` reads. */
function summarize(definitions: Readonly<Record<string, { readonly replies: object }>>): object {
  const kept = new Set(['method', 'path', 'access', 'answeredBy']);
  const summaries = Object.entries(definitions).map(([name, definition]) => {
    const replies = Object.entries(definition.replies as Record<string, Schema | string>).flatMap(
      ([status, schema]) => (typeof schema === 'string' ? [] : [[status, requiredFields(schema)]]),
    );
    const route = Object.entries(definition).filter(([field]) => kept.has(field));
    return [name, Object.fromEntries([...route, ['replies', Object.fromEntries(replies)]])];
  });
  return Object.fromEntries(summaries) as object;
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
  entry: { index: 'src/index.ts' },
  platform: 'node',
  target: 'node20',
} as const;

export default defineConfig([
  {
    ...node,
    format: ['esm'],
    noExternal: ['got', 'eventsource-parser'],
    sourcemap: true,
    esbuildPlugins: [importedBuiltins, realTimers, lateSocket],
  },
  {
    // Jest cannot `require` an ES module, so this build also contains `@rrmq/contract` and Zod.
    ...node,
    format: ['cjs'],
    noExternal: [/^(?!node:)/],
    esbuildPlugins: [realTimers, lateSocket, licenses('dist/third-party-licenses.txt')],
    onSuccess: writeCommonJsTypes,
  },
  {
    ...common,
    entry: { web: 'src/index.ts' },
    format: ['esm'],
    platform: 'browser',
    target: 'es2022',
    noExternal: [/./],
    minify: true,
    // publint overlooks a minified `export` and would mistake the file for CommonJS.
    banner: { js: 'export {};' },
    sourcemap: true,
    define: {
      API_SUMMARY: JSON.stringify({
        routes: summarize(v1Endpoints),
        rootRoutes: summarize(endpoints),
        settingFeatures: listSettingFeatures(),
        problemCodes: Object.keys(problemCodes),
        problemFields: requiredFields(problemSchema),
      }),
    },
    esbuildPlugins: [webFiles],
  },
]);
