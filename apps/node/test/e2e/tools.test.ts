// Uses the SDK and the embedded queue from a user's project, with the default settings of each tool.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { runModule } from '@rrmq/test-support/run-module';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import { build } from 'esbuild';
import { UserProject, repository } from '../support/user-project.ts';

let project: UserProject;

beforeAll(() => {
  project = new UserProject({ rrmq: '.', '@rrmq/client': 'packages/client' });
});

afterAll(() => project[Symbol.dispose]());

/** The guide's tests, and its example of an application. */
const [GUIDE = '', APPLICATION = ''] = readFileSync(
  join(repository, 'docs/guides/testing.md'),
  'utf8',
)
  .split('## Embed a queue in your application')
  .map((part) => Array.from(part.matchAll(/^```js\n(.*?)^```$/gms), ([, code]) => code).join('\n'));

/** Tests for the guide's tips, and for values that cross the boundary of a test runner's sandbox. They use the guide's setup. */
const MORE_TESTS = `
test('reads the output of an unfinished job', async () => {
  await client.topics.ensure('chats');
  const chats = client.topic('chats');
  chats.consume(async (job) => {
    for await (const name of job.signals('name', { timeoutMs: 86_400_000 })) job.emit(name);
  });
  const { id } = await chats.publish({});
  await chats.signal(id, 'name', 'Ada', { append: true });
  await queue.idle();

  const answers = [];
  for await (const { value } of chats.output(id, { follow: false })) answers.push(value);
  expect(answers).toEqual(['Ada']);
  await queue.advance(86_400_000);
  expect((await client.topics.get('chats')).stats.acked).toBe(1);
});

test('redelivers the job of a crashed worker', async () => {
  await client.topics.ensure('emails', { leaseMs: 30_000 });
  const emails = client.topic('emails');
  await emails.publish({ to: 'ada' });
  await emails.receive();
  await queue.advance(30_000, { waitForConsumers: false });
  const [again] = await emails.receive();
  expect(again.failures).toBe(1);
});

test('errors and bytes belong to the realm of the test', async () => {
  const missing = client.topic('missing').publish(1);
  await expect(missing).rejects.toBeInstanceOf(Error);
  await expect(missing).rejects.toMatchObject({ code: 'unknown-topic' });
  await client.topics.put('files', { maxFailures: 1 });
  const files = client.topic('files');
  await files.publish(Buffer.from([0, 255]));
  await files.publish(new Uint8Array([1, 254]));
  await expect(queue.idle({ timeoutMs: 1 })).rejects.toBeInstanceOf(Error);
  expect(await queue.now()).toEqual(new Date('2030-01-01T12:00:00Z'));

  const seen = [];
  const { readFile } = process.getBuiltinModule('node:fs/promises');
  const fail = ({ body }) => (seen.push([...body]), readFile('no-such-file'));
  files.consume(fail, { onError: () => {} });
  await queue.idle();
  expect(seen).toEqual([[0, 255], [1, 254]]);
  const reasons = [];
  for await (const { history } of files.peek({ state: 'dead' })) reasons.push(history[0].reason);
  expect(reasons).toEqual([expect.stringContaining('ENOENT'), expect.stringContaining('ENOENT')]);
});`;

/** The number of tests in the guide, plus `MORE_TESTS`. */
const TESTS = 6;

const toCommonJs = (code: string): string =>
  code
    .replace(/^import .* from 'vitest';$/m, '')
    .replaceAll(/^import (.*) from (.*);$/gm, 'const $1 = require($2);');

describe('the testing guide passes with real and fake timers', () => {
  it('in Jest', async () => {
    const tests = toCommonJs(GUIDE + MORE_TESTS);
    project.write({
      'jest/real.test.js': tests,
      // This is the hardest case, because the timers are already fake when RRMQ is loaded.
      'jest/fake.test.js': `jest.useFakeTimers();\n${tests}`,
    });
    const flags = ['--runInBand', '--detectOpenHandles', `--testTimeout=${PATIENCE_MS}`];
    const { failure, output } = await project.node(
      'node_modules/jest/bin/jest.js',
      'jest/',
      ...flags,
    );
    expect(failure).toBeUndefined();
    expect(output).toContain(`${2 * TESTS} passed, ${2 * TESTS} total`);
    expect(output).not.toMatch(/open handle|console\./);
  });

  it('in Vitest', async () => {
    project.write({
      'vite/real.test.js': GUIDE + MORE_TESTS,
      'vite/fake.test.js': `import { vi } from 'vitest';\nvi.useFakeTimers();\n${GUIDE}${MORE_TESTS}`,
    });
    const flags = [
      '--maxWorkers=1',
      `--testTimeout=${PATIENCE_MS}`,
      `--hookTimeout=${PATIENCE_MS}`,
    ];
    const { failure, output } = await project.node(
      'node_modules/vitest/vitest.mjs',
      'run',
      'vite/',
      ...flags,
    );
    expect(failure).toBeUndefined();
    expect(output).toContain(`${2 * TESTS} passed (${2 * TESTS})`);
  });
});

it('the compiler names the mistake in each call of consume for named jobs', async () => {
  const calls = [
    ['{ charge: ({ body }) => body.toFixed() }', "'refund' is missing"],
    ['{ charge() {} }, { concurrency: 5 }', "'refund' is missing"],
    ['new (class { charge() {} })()', "'refund' is missing"],
    ['{ charge() {}, refund() {}, refnd() {} }', "'refnd' does not exist"],
    ['{ charge() {}, refund() {}, prefetch: 1 }', "'prefetch' does not exist"],
    ['(job: Delivery<boolean>) => job.body', "is not assignable to type 'boolean'"],
    ['() => {}, { concurency: 5 }', "Did you mean to write 'concurrency'"],
    ['{ prefech: 1 }', "'prefech' does not exist"],
    ['{ charge: ({ body }) => body.toFixed(), refund: ({ body }) => body.trim() }'],
    ['({ body }) => body.valueOf(), { onError: (_, { body }) => body.valueOf() }'],
    ['{ onError: (_, { body }) => body.valueOf() }'],
  ];
  const program = [
    `import { type Delivery, connect, defineTopic } from '@rrmq/client';`,
    `import * as z from 'zod';`,
    `const jobs = { charge: { schema: z.number() }, refund: { schema: z.string() } };`,
    `const calls = connect('').topic(defineTopic('calls', { jobs: { call: jobs.charge } }));`,
    `calls.consume({ call: ({ body }) => body.toFixed() });`,
    `const billing = connect('http://127.0.0.1:7001').topic(defineTopic('billing', { jobs }));`,
    `const consumer: ReturnType<typeof billing.consume> = billing.consume();`,
    `const options: Parameters<typeof billing.consume>[0] = { prefetch: 1 };`,
  ];
  const lines = [...program, ...calls.map(([args]) => `billing.consume(${args});`)];
  project.write({ 'named.mts': lines.join('\n') });
  const flags = ['--strict', '--noEmit', '--skipLibCheck', '--module', 'node16', '--types', 'node'];
  const { output } = await project.node('node_modules/typescript/bin/tsc', ...flags, 'named.mts');
  const patterns = calls.flatMap(([, text], index) =>
    text === undefined ? [] : RegExp(`^named.mts\\(${program.length + index + 1},.*${text}`, 's'),
  );
  expect(output.split(/^(?=\S)/m)).toEqual(patterns.map((each) => expect.stringMatching(each)));
});

/** A program that handles one message. Its short lease makes the SDK start its lease thread, which must be in the bundle. */
const application = (start: string): string => `
import { connect } from '@rrmq/client';
async function main() {
  ${start}
  const client = connect(queue.url);
  await client.topics.put('jobs', { leaseMs: 4000 });
  await client.topic('jobs').publish('bundled');
  console.log(await new Promise((resolve) => client.topic('jobs').consume(({ body }) => resolve(body))));
  await client.close();
  await queue.close?.();
}
main();`;

describe.each([
  ['esm', 'mjs'],
  ['cjs', 'cjs'],
] as const)('an esbuild bundle in the %s format', (format, extension) => {
  async function bundle(contents: string, folder: TempFolder, external: string[] = []) {
    const outfile = folder.file(`bundle.${extension}`);
    const stdin = { contents, resolveDir: project.folder.path };
    const options = { stdin, outfile, format, external, logLevel: 'silent' } as const;
    const { warnings } = await build({ ...options, bundle: true, platform: 'node', minify: true });
    expect(warnings).toEqual([]);
    return outfile;
  }

  it('runs the SDK without node_modules or a banner', async () => {
    await using queue = await startEmbedded();
    using elsewhere = new TempFolder();
    const file = await bundle(application(`const queue = { url: '${queue.url}' };`), elsewhere);
    expect(await runModule(file)).toEqual({ code: 0, output: 'bundled\n' });
  });

  it('runs the embedded queue if it is external, and says so if it is not', async () => {
    const entry = 'rrmq/embedded';
    const contents = `import { startEmbedded } from '${entry}';
      ${application('const queue = await startEmbedded();')}`;
    const external = await bundle(contents, project.folder, [entry]);
    expect(await runModule(external)).toEqual({ code: 0, output: 'bundled\n' });
    const { output } = await runModule(await bundle(contents, project.folder));
    expect(output).toMatch(/Error\]?: Cannot start the embedded queue.*as external/);
  });
});

describe('the embedded queue', () => {
  it('runs the application in the guide', async () => {
    project.write({ 'example.mjs': APPLICATION });
    expect(await project.node('example.mjs')).toEqual({ failure: undefined, output: '' });
  });

  it.each([
    ['rrmq', '.'],
    ['rrmq-node', 'apps/node'],
  ])('can be imported and required from %s, with types', async (name, folder) => {
    using installed = new UserProject({ [name]: folder });
    const typed = `import { startEmbedded } from '${name}/embedded';
      void startEmbedded({ port: 0 }).then(async (queue) => {
        // @ts-expect-error
        const url: number = queue.url;
        console.log(typeof url);
        await queue.close();
      });`;
    installed.write({ 'typed.mts': typed, 'typed.cts': typed });
    const flags = ['--strict', '--module', 'node16', '--target', 'es2022', '--types', 'node'];
    const tsc = ['node_modules/typescript/bin/tsc', ...flags, 'typed.mts', 'typed.cts'];
    expect(await installed.node(...tsc)).toEqual({ failure: undefined, output: '' });
    for (const file of ['typed.mjs', 'typed.cjs'])
      expect(await installed.node(file)).toEqual({ failure: undefined, output: 'string\n' });
  });
});
