import { execFile } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';

const sdk = fileURLToPath(new URL('../../', import.meta.url));
const cli = fileURLToPath(new URL('../../../../apps/cli/bin/rrmq.js', import.meta.url));

/** Reports the slow parts that a process has loaded. Every copy of Zod sets a global, and only got uses HTTPS here. */
const REPORTER = `
  if (require('node:worker_threads').isMainThread) process.on('exit', () => {
    const loaded = ['child_process', 'crypto', 'http', 'http2', 'https', 'tls', 'zlib']
      .filter((name) => process.moduleLoadList.includes('NativeModule ' + name));
    if ('__zod_globalConfig' in globalThis) loaded.push('zod');
    require('node:fs').writeSync(2, JSON.stringify(loaded));
  });`;

const CLIENT = ['crypto', 'http'];
const CLIENT_WITH_GOT = [...CLIENT, 'http2', 'https', 'tls', 'zlib'];

let cluster: TestCluster;

/** Runs Node.js, and returns the slow parts that it has loaded. */
async function listLoaded(...args: string[]): Promise<unknown> {
  const env = { PATH: process.env['PATH'], RRMQ_URL: cluster.url(0) };
  const options = { cwd: cluster.folder.path, env, timeout: 120_000 };
  const command = ['--require', './reporter.cjs', ...args];
  const { stderr } = await promisify(execFile)(process.execPath, command, options);
  return JSON.parse(stderr.slice(stderr.lastIndexOf('[')));
}

function writeProgram(file: string, source: string): string {
  writeFileSync(cluster.folder.file(file), source);
  return file;
}

const withClient = (statements: string): string => `
  const client = connect(process.env.RRMQ_URL);
  (async () => { ${statements} })().then(() => client.close());`;

const ONE_JOB = withClient(`
  await client.topics.ensure('jobs');
  const topic = client.topic('jobs');
  await topic.publish({ n: 1 }, { key: 'k' });
  let consumer;
  await new Promise((resolve) => (consumer = topic.consume(() => resolve())));
  await consumer.stop();`);

const IMPORT = "import { connect } from '@rrmq/client';";

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  await cluster.leader();
  writeProgram('reporter.cjs', REPORTER);
  // Nothing else is installed, so the SDK cannot load the contract or Zod as a package.
  for (const file of ['package.json', 'dist/index.js', 'dist/index.cjs'])
    cpSync(sdk + file, cluster.folder.file(`node_modules/@rrmq/client/${file}`));
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('the SDK', () => {
  it('loads nothing slow when it is imported', async () => {
    expect(await listLoaded(writeProgram('import.mjs', IMPORT))).toEqual([]);
  });

  it.each([
    ['job.mjs', IMPORT],
    ['job.cjs', "const { connect } = require('./node_modules/@rrmq/client/dist/index.cjs');"],
  ])('publishes and consumes in %s without got or Zod', async (file, header) => {
    expect(await listLoaded(writeProgram(file, header + ONE_JOB))).toEqual(CLIENT);
  });

  it('publishes a flow, changes and cancels jobs, and puts a schedule without got or Zod', async () => {
    const calls = withClient(`
      await client.topics.ensure('calls');
      const topic = client.topic('calls');
      await client.flows.publish([{ name: 'only', topic, body: 1 }]);
      const { id } = await topic.publish(2);
      await topic.change(id, { priority: 9 });
      await topic.cancel(id);
      await client.schedules.put('yearly', { topic, cron: '0 0 1 1 *', message: { body: 3 } });`);
    expect(await listLoaded(writeProgram('calls.mjs', IMPORT + calls))).toEqual(CLIENT);
  });

  it('loads got and Zod when it needs them', async () => {
    const purge = "await client.topics.ensure('old'); await client.topics.purge('old');";
    const file = writeProgram('purge.mjs', IMPORT + withClient(purge));
    expect(await listLoaded(file)).toEqual([...CLIENT_WITH_GOT, 'zod']);
  });
});

describe('the CLI', () => {
  it.each([
    ['--help', ['crypto']],
    ['status', CLIENT],
    ['topic create hello', CLIENT],
    ['publish hello text', CLIENT],
  ])('runs `rrmq %s` without got or Zod', async (line, expected) => {
    expect(await listLoaded(cli, ...line.split(' '))).toEqual(expected);
  });
});
