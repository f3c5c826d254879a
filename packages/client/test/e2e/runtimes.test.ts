import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { type Server, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBrowser, findProgram, startBrowser } from '@rrmq/test-support/browser';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { type BuildOptions, build, transformSync } from 'esbuild';
import type { Browser, Request } from 'playwright-core';

const clients = fileURLToPath(new URL('clients/', import.meta.url));
const packages = fileURLToPath(new URL('../../../', import.meta.url));

let cluster: TestCluster;
let site: Server;
let origin = '';
let followerUrl = '';

/** Bundles a module as an application would, so the built SDK is found through its export conditions. */
async function bundle(contents: string, options: BuildOptions): Promise<string> {
  const stdin = { contents, resolveDir: cluster.folder.path };
  const settings = { stdin, bundle: true, write: false } as const;
  const { outputFiles, warnings } = await build({ ...options, ...settings });
  expect(warnings).toEqual([]);
  return outputFiles[0]?.text ?? '';
}

/** Installs the built SDK in the cluster's folder, because Deno cannot resolve the packages of a pnpm workspace. */
function installSdk(): void {
  const { folder } = cluster;
  writeFileSync(folder.file('package.json'), '{"dependencies":{"@rrmq/client":"*"}}');
  for (const name of ['sdk-tour', 'fast-paths']) {
    const { code } = transformSync(readFileSync(`${clients}${name}.ts`), { loader: 'ts' });
    writeFileSync(folder.file(`${name}.mjs`), code);
  }
  const files = ['client', 'contract'].flatMap((name) => [`${name}/dist`, `${name}/package.json`]);
  for (const file of files) {
    cpSync(packages + file, folder.file(`node_modules/@rrmq/${file}`), { recursive: true });
  }
  symlinkSync(
    realpathSync(`${packages}contract/node_modules/zod`),
    folder.file('node_modules/zod'),
  );
}

beforeAll(async () => {
  let script = '';
  site = createServer((_, response) => {
    response.setHeader('content-type', 'text/html; charset=utf-8');
    response.end(`<script>${script}</script>`);
  }).listen(0, '127.0.0.1');
  await once(site, 'listening');
  origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  cluster = await TestCluster.start(3, ['--allow-origin', origin]);
  installSdk();
  const exported = `
    export { tour } from './sdk-tour.mjs';
    export { takeFastPaths } from './fast-paths.mjs';
    export { connect } from '@rrmq/client';`;
  script = await bundle(exported, { format: 'iife', globalName: 'sdk' });
  followerUrl = cluster.url(((await cluster.leader()).index + 1) % 3);
});

afterAll(async () => {
  site.close();
  await cluster[Symbol.asyncDispose]();
});

/** What `sdk-tour.ts` observes. The class of a binary body shows which build ran. */
const expected = (bytesClass: 'Buffer' | 'Uint8Array') => ({
  bytes: [bytesClass, 0, 128, 255],
  isTextWhole: true,
  batches: [[1, 2], [3]],
  output: ['handler hello', 'a é', 'b é'],
  durable: [9, 'approved by Zoë'],
  peeked: 'peeked',
  purged: 1,
  handled: [
    [{ to: 'Zoë' }, 0],
    [{ to: 'Zoë' }, 1],
  ],
  members: 3,
  missing: 'unknown-topic',
  unnamed: 'invalid-topic-name',
  aborted: 'aborted',
});

const callTour = (name: string): string => `tour(${JSON.stringify([followerUrl])}, '${name}')`;

const program = (name: string): string =>
  `import { tour } from './sdk-tour.mjs';
   ${callTour(name)}.then((seen) => console.log(JSON.stringify(seen)));`;

/** Runs a program, which must exit by itself without a warning, and parses its output. */
async function run(command: string[], file: string, source: string): Promise<unknown> {
  const [executable = '', ...args] = command;
  writeFileSync(cluster.folder.file(file), source);
  // Bun and Deno must neither look for updates nor write outside the test's folder.
  const quiet = { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', DENO_DIR: cluster.folder.path };
  const env = { ...process.env, ...quiet, BUN_RUNTIME_TRANSPILER_CACHE_PATH: '0' };
  const options = { cwd: cluster.folder.path, env, timeout: 120_000 };
  const ran = await promisify(execFile)(executable, [...args, cluster.folder.file(file)], options);
  expect(ran.stderr).toBe('');
  return JSON.parse(ran.stdout);
}

describe('on Node.js, the SDK', () => {
  it.each([
    ['esm', 'bundle.mjs'],
    ['cjs', 'bundle.cjs'],
  ] as const)('runs in a minified %s bundle', async (format, file) => {
    const options = { platform: 'node', format, minify: true } as const;
    const source = await bundle(program(format), options);
    expect(await run([process.execPath], file, source)).toEqual(expected('Buffer'));
  });

  it('runs while the global timers and the timers module stand still', async () => {
    const source = `
      import { mock } from 'node:test';
      import { tour } from './sdk-tour.mjs';
      mock.timers.enable();
      console.log(JSON.stringify(await ${callTour('frozen')}));`;
    const command = [process.execPath, '--disable-warning=ExperimentalWarning'];
    expect(await run(command, 'frozen.mjs', source)).toEqual(expected('Buffer'));
  });
});

describe('the web build', () => {
  describe.each([
    ['browser', { platform: 'browser' }],
    ['workerd', { platform: 'neutral', conditions: ['workerd'] }],
    ['edge-light', { platform: 'neutral', conditions: ['edge-light'] }],
  ] satisfies [string, BuildOptions][])('under the condition %s', (_, options) => {
    it.each([
      ['* as sdk', 140],
      ['{ connectProducer as sdk }', 56],
    ])('adds %s in at most %d KiB compressed, and imports nothing', async (names, kibMax) => {
      const page = `import ${names} from '@rrmq/client'; globalThis.sdk = sdk;`;
      const source = await bundle(page, { ...options, format: 'esm', minify: true });
      expect(gzipSync(source).length).toBeLessThanOrEqual(kibMax * 1024);
      expect(source).not.toMatch(/["']node:|\bprocess\.[a-z]/);
    });
  });
});

// The flags keep both runtimes from downloading packages.
const DENO_OFFLINE = ['--cached-only', '--node-modules-dir=manual', '--no-lock'];

for (const [name, args] of [
  ['bun', ['run', '--no-install']],
  ['deno', ['run', ...DENO_OFFLINE, '--allow-net=127.0.0.1', '--allow-env', '--allow-read']],
] as const) {
  const path = findProgram([name]);
  (path === undefined ? describe.skip : describe)(`in ${name}`, () => {
    it.each([
      ['Node.js', [], 'Buffer'],
      ['web', ['--conditions=browser'], 'Uint8Array'],
    ] as const)('the %s build runs', async (_, flags, bytesClass) => {
      const topic = `${name}-${bytesClass}`;
      const seen = await run([path ?? '', ...args, ...flags], `${topic}.mjs`, program(topic));
      expect(seen).toEqual(expected(bytesClass));
    });
  });
}

const browserPath = findBrowser();

(browserPath === undefined ? describe.skip : describe)('in Chromium, the SDK', () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser(browserPath ?? '')));
  afterAll(() => browser.close());

  async function evaluate(pageUrl: string, script: string): Promise<unknown> {
    const page = await browser.newPage();
    await page.goto(pageUrl);
    return page.evaluate(script);
  }

  it('runs through a follower', async () => {
    expect(await evaluate(origin, `sdk.${callTour('chromium')}`)).toEqual(expected('Uint8Array'));
  });

  it('shares requests, and keeps the results of a fan-out for the next run', async () => {
    const page = await browser.newPage();
    const requests: Request[] = [];
    page.on('request', (request) => requests.push(request));
    await page.goto(origin);
    expect(await page.evaluate(`sdk.takeFastPaths('${followerUrl}', 'fast')`)).toEqual({
      integers: ['9223372036854775809', '9223372036854775810', 'plain'],
      cancels: ['canceled', 'unknown-message', 'canceled'],
      flows: ['published', 'unknown-topic', 'published'],
      fanOut: [[[2, 4, 6], 'children', [8], 'yes'], 4],
    });
    // A slow response causes a retry, so the number of requests can vary.
    const sent = requests.map((each) => `${each.url()} ${each.postData() ?? ''}`).join('\n');
    expect(sent).toMatch(/fast-integers\/messages .*9223372036854775809.*plain/);
    expect(sent).toContain('/cancellations ');
    expect(sent).toContain('/flows/batch ');
    expect(sent).toContain('"addChildren":{"name":"double"');
    expect(sent).not.toContain('"addChildren":{"name":"raced"');
    const [, afterSignal] = /\/signals\b(.*)/s.exec(sent) ?? [];
    expect(afterSignal).not.toContain('/children?step=double');
  });

  it("suggests the counterpart of another queue's option", async () => {
    const topic = `sdk.connect('${followerUrl}').topic('chromium')`;
    const publish = `${topic}.publish(1, { retries: 3 }).catch(String)`;
    expect(await evaluate(origin, publish)).toContain('Use maxFailures and add 1');
  });

  it('publishes and reads output in a page without the consumer', async () => {
    const exported = "export { connectProducer } from '@rrmq/client';";
    const script = await bundle(exported, { format: 'iife', globalName: 'producer', minify: true });
    const page = await browser.newPage();
    await page.goto(origin);
    await page.addScriptTag({ content: script });
    const seen = await page.evaluate(`(async () => {
      const client = producer.connectProducer('${followerUrl}');
      await client.topics.create('producer', { retention: { maxMessages: 10 } });
      const topic = client.topic('producer');
      const { id } = await topic.publish('hello');
      const worker = sdk.connect('${followerUrl}').topic('producer').consume((job) => job.emit(job.body));
      const output = await Array.fromAsync(topic.output(id), ({ value }) => value);
      await worker.stop();
      return [output, await topic.receive().catch(({ message }) => message)];
    })()`);
    expect(seen).toEqual([['hello'], expect.stringContaining('with connect() instead')]);
  });

  it('explains that the origin of a page must be allowed', async () => {
    const client = `sdk.connect('${followerUrl}', { timeoutMs: 2000 })`;
    const publish = `${client}.topic('chromium').publish(1).catch(String)`;
    const foreign = origin.replace('127.0.0.1', 'foreign.test');
    expect(await evaluate(foreign, publish)).toContain('--allow-origin');
  });

  it('refuses a topic name that would change the path of a request', async () => {
    const call = `sdk.connect('${followerUrl}').topics.delete('..').catch(String)`;
    expect(await evaluate(origin, call)).toContain('The names "." and ".." cannot be used');
  });

  it('publishes each message once while the leader dies', async () => {
    const page = await browser.newPage();
    await page.goto(origin);
    const publishAll = `Promise.all([1, 2, 3].map((n) => topic.publish(n, { key: 'k' })))`;
    await page.evaluate(`
      const client = sdk.connect(${JSON.stringify(cluster.urls)}, { timeoutMs: 60000 });
      globalThis.topic = client.topic('failover');
      client.topics.create('failover').then(() => ${publishAll})`);
    const leader = cluster.node((await cluster.leader()).index);
    const publishing = page.evaluate(publishAll);
    await leader.kill();
    await publishing;
    const bodies = await page.evaluate('Array.fromAsync(topic.peek(), ({ body }) => body)');
    expect(bodies).toEqual([1, 2, 3, 1, 2, 3]);
  });
});
