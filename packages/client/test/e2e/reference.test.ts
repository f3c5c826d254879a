import { existsSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { BackupVerifier, connect } from '@rrmq/client';
import { runModule } from '@rrmq/test-support/run-module';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { transform } from '@swc/core';

const clientFolder = fileURLToPath(new URL('../../', import.meta.url));
const reference = readFileSync(join(clientFolder, '../../docs/reference/sdk.md'), 'utf8');
const readme = readFileSync(join(clientFolder, 'README.md'), 'utf8');

const snippetsOf = (page: string): string[] =>
  [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code = '']) => code);
const snippets = snippetsOf(reference);

/** Compiles a snippet to JavaScript that uses the built client and the test's clusters. */
async function runnable(snippet: string, urls: ReadonlyMap<string, string>): Promise<string> {
  const { code } = await transform(snippet, {
    jsc: { parser: { syntax: 'typescript' }, target: 'es2022' },
  });
  const client = pathToFileURL(join(clientFolder, 'dist/index.js')).href;
  const zod = pathToFileURL(join(folderOf('zod', clientFolder), 'index.js')).href;
  return [...urls].reduce(
    (text, [from, to]) => text.replaceAll(from, to),
    code.replaceAll('@rrmq/client', client).replace(/(?<=from ['"])zod/, zod),
  );
}

/** Returns the names of the public methods of an object's class. */
function methodsOf(thing: object): string[] {
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(thing));
  return names.filter((name) => name !== 'constructor' && !(name in {}));
}

/** Renders a package's dependency tree. Each dependency is expanded only at its first occurrence. */
function treeOf(folder: string, indent = '', seen = new Set<string>()): string[] {
  const names = dependenciesOf(folder);
  return names.flatMap((name, place) => {
    const [branch, below] = place === names.length - 1 ? ['└── ', '    '] : ['├── ', '│   '];
    const found = folderOf(name, folder);
    const isAgain = seen.has(name);
    seen.add(name);
    const note = isAgain && dependenciesOf(found).length > 0 ? ' (see above)' : '';
    const rest = isAgain ? [] : treeOf(found, indent + below, seen);
    return [`${indent}${branch}${name}${note}`, ...rest];
  });
}

function dependenciesOf(folder: string): string[] {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
    readonly dependencies?: Readonly<Record<string, string>>;
  };
  return Object.keys(manifest.dependencies ?? {}).toSorted();
}

function folderOf(name: string, from: string): string {
  const folder = join(from, 'node_modules', name);
  if (existsSync(folder)) return realpathSync(folder);
  if (from === dirname(from)) throw new Error(`${name} is not installed`);
  return folderOf(name, dirname(from));
}

describe('the SDK reference', () => {
  it('has snippets that run in order, after the example in the package README', async () => {
    await using cluster = await TestCluster.start(3);
    await using empty = await TestCluster.start(1);
    const urls = new Map([
      ...cluster.urls.map((url, place) => [`http://127.0.0.1:${7001 + place}`, url] as const),
      ['http://127.0.0.1:7221', empty.url(0)] as const,
    ]);
    const imports: string[] = [];
    for (const [place, snippet] of [...snippetsOf(readme), ...snippets].entries()) {
      const name = `snippet-${place}.mjs`;
      writeFileSync(cluster.folder.file(name), await runnable(snippet, urls));
      imports.push(`console.log('${name}');\nawait import('./${name}');\n`);
    }
    // Run them in one process, which exits only if every snippet closes its client.
    const all = cluster.folder.file('all.mjs');
    writeFileSync(all, imports.join(''));
    const { code, output } = await runModule(all);
    expect({ code, output }).toEqual({ code: 0, output });
    expect(snippets.length).toBeGreaterThan(10);
  });

  it('has a snippet for every public method', async () => {
    const client = connect('http://127.0.0.1:1');
    const topic = client.topic('t');
    const { topics, flows, schedules, tokens, cluster, backup } = client;
    const things = [
      client,
      topics,
      topic,
      topic.deadLetters,
      topic.moves,
      flows,
      schedules,
      tokens,
      cluster,
      backup,
      new BackupVerifier(),
    ];
    const calls = things.flatMap(methodsOf);
    await client.close();
    const code = snippets.join('');
    expect(calls).toContain('publishMany');
    expect(calls.filter((name) => !code.includes(`.${name}`))).toEqual([]);
  });

  it('lists the current dependency tree', () => {
    const shown = /^```text\n@rrmq\/client\n(.*?)\n```$/ms.exec(reference)?.[1];
    expect(shown?.split('\n')).toEqual(treeOf(clientFolder));
  });
});
