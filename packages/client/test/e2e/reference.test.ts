import { existsSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { runModule } from '@rrmq/test-support/run-module';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { transform } from '@swc/core';

const clientFolder = fileURLToPath(new URL('../../', import.meta.url));
const reference = readFileSync(join(clientFolder, '../../docs/reference/sdk.md'), 'utf8');
const readme = readFileSync(join(clientFolder, 'README.md'), 'utf8');

const snippetsOf = (page: string): string[] =>
  [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code = '']) => code);
const snippets = snippetsOf(reference);

/** Compiles a snippet to JavaScript that uses the built client and the test's cluster. */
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

function folderOf(name: string, from: string): string {
  const folder = join(from, 'node_modules', name);
  if (existsSync(folder)) return realpathSync(folder);
  if (from === dirname(from)) throw new Error(`${name} is not installed`);
  return folderOf(name, dirname(from));
}

describe('the SDK reference', () => {
  it('has snippets that run in order, after the example in the package README', async () => {
    await using cluster = await TestCluster.start(3);
    const urls = new Map(
      cluster.urls.map((url, place) => [`http://127.0.0.1:${7001 + place}`, url] as const),
    );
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
    expect(snippets.length).toBeGreaterThan(1);
  });
});
