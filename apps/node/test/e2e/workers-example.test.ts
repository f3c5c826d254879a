// Runs the recipes for workers that need other software or an outage: batches, a worker pool, waiting and a liveness check.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { hasPostgres, startPostgres } from '@rrmq/test-support/postgres';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';
import { repository } from '../support/user-project.ts';

const require = createRequire(import.meta.url);

const PACKAGES = {
  '@rrmq/client': join(repository, 'packages/client'),
  pg: join(repository, 'packages/test-support/node_modules/pg'),
  piscina: dirname(dirname(require.resolve('piscina'))),
};

let cluster: TestCluster;
let client: RrmqClient;

beforeEach(async () => {
  cluster = await TestCluster.start(1);
  client = connect(cluster.urls);
  mkdirSync(cluster.folder.file('node_modules/@rrmq'), { recursive: true });
  for (const [name, path] of Object.entries(PACKAGES))
    symlinkSync(path, cluster.folder.file(`node_modules/${name}`));
});

afterEach(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

/** Returns the JavaScript blocks in one section of a guide. */
function readBlocks(guide: string, heading: string): string[] {
  const page = readFileSync(join(repository, 'docs/guides', guide), 'utf8');
  const section = page.split(/^## /m).find((text) => text.startsWith(heading)) ?? '';
  return Array.from(section.matchAll(/^```m?js\n(.*?)^```$/gms), ([, code = '']) => code);
}

/** Starts a program that has the guides' `client`. Disposing of it kills the process. */
function startProgram(code: string, env: NodeJS.ProcessEnv = {}) {
  const setup = `import { connect } from '@rrmq/client'; const client = connect('${cluster.url(0)}');`;
  writeFileSync(cluster.folder.file('main.mjs'), `${setup}\n${code}`);
  const child = spawn(process.execPath, ['main.mjs'], { cwd: cluster.folder.path, env });
  const exited = once(child, 'exit');
  const program = {
    output: '',
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill('SIGKILL');
      await exited;
    },
  };
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (program.output += text));
  return program;
}

const readStats = async (topic: string) =>
  (await client.topics.get(topic).catch(() => undefined))?.stats;

(hasPostgres ? describe : describe.skip)('the batches guide', () => {
  it('inserts 500 rows with one statement, and rejects only the job of a refused row', async () => {
    await using postgres = await startPostgres();
    const code = readBlocks('batches.md', 'Insert 500 rows at once').join('\n');
    await using worker = startProgram(code, { DATABASE_URL: postgres.url });
    await until(
      () => `999 jobs are acked: ${worker.output}`,
      async () => (await readStats('readings'))?.acked === 999,
    );
    expect(await readStats('readings')).toMatchObject({ dead: 1, delivered: 1000 });
    const { value: dead } = await client.topic('readings').peek({ state: 'dead' }).next();
    expect(dead).toMatchObject({
      body: { value: -1 },
      history: [{ reason: expect.stringContaining('readings_value_check') }],
    });
    // The rows of one statement have the same transaction ID.
    const { rows } = await postgres.pool.query(`
      SELECT sum(size)::int AS total, max(size)::int AS largest
      FROM (SELECT count(*) AS size FROM readings GROUP BY xmin::text) AS statements`);
    expect([rows, worker.output]).toEqual([[{ total: 999, largest: 500 }], '']);
  });

  it('keeps working after the database has closed its connections', async () => {
    await using postgres = await startPostgres();
    const code = readBlocks('batches.md', 'Insert 500 rows at once').join('\n');
    await using worker = startProgram(code, { DATABASE_URL: postgres.url, PGAPPNAME: 'worker' });
    const acked = (count: number) =>
      until(
        () => `${count} jobs are acked: ${worker.output}`,
        async () => (await readStats('readings'))?.acked === count,
      );
    await acked(999);
    await postgres.pool.query(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'worker'`,
    );
    await client.topic('readings').publish({ sensor: 'late', value: 1 });
    await acked(1000);
  });
});

describe('the section on failures of the batches guide', () => {
  it('fails only the jobs whose results were rejected', async () => {
    await client.topics.create('emails', { maxFailures: 1 });
    await client.topic('emails').publishMany([1, 2, 3, 4].map((body) => ({ body })));
    const send = `async function sendEmail(n) { if (n === 2) throw new Error('No such mailbox'); }`;
    await using worker = startProgram(
      [send, ...readBlocks('batches.md', 'Handle failures')].join('\n'),
    );
    await until(
      () => `3 jobs are acked: ${worker.output}`,
      async () => (await readStats('emails'))?.acked === 3,
    );
    const { value: dead } = await client.topic('emails').peek({ state: 'dead' }).next();
    expect(dead).toMatchObject({
      body: 2,
      history: [{ reason: expect.stringContaining('No such mailbox') }],
    });
  });
});

describe('the workers guide', () => {
  const [task = '', main = ''] = readBlocks('workers.md', 'Stop a handler that hangs');

  async function startPool(bodies: readonly object[], taskCode: string) {
    await client.topics.create('searches', { maxFailures: 1, retention: { maxMessages: 10 } });
    writeFileSync(cluster.folder.file('search.mjs'), taskCode);
    await client.topic('searches').publishMany(bodies.map((body) => ({ body })));
    return startProgram(main.replace('30_000', '5000'));
  }

  it('has a worker pool that starts on an empty queue', async () => {
    writeFileSync(cluster.folder.file('search.mjs'), task);
    await using worker = startProgram(main);
    await until(
      () => `the topic exists: ${worker.output}`,
      () => readStats('searches'),
    );
    await client.topic('searches').publish({ pattern: 'b+', text: 'abbc' });
    await until('the job is acked', async () => (await readStats('searches'))?.acked === 1);
    expect(worker.output).toBe('');
  });

  it('stops handlers that block, and runs the next job in a new thread', async () => {
    const runaway = { pattern: '^(a+)+$', text: `${'a'.repeat(100)}!` };
    await using _ = await startPool([runaway, runaway], task);
    await until('both jobs time out', async () => (await readStats('searches'))?.dead === 2);
    const searches = client.topic('searches');
    expect(await searches.publishAndWait({ pattern: 'b+', text: 'abbc' })).toBe('bb');
    for await (const { history } of searches.peek({ state: 'dead' }))
      expect(history?.[0]?.reason).toContain('job timeout');
  });

  it('is right that the subprocess of a stopped thread keeps running', async () => {
    const script = 'for i in $(seq 600); do [ -e go ] && break; sleep 0.1; done; touch survived';
    await using _ = await startPool(
      [{}],
      `import { execSync } from 'node:child_process';
       import { writeFileSync } from 'node:fs';
       export default () => {
         execSync('${script}', { env: { PATH: ${JSON.stringify(process.env['PATH'])} } });
         writeFileSync('continued', '');
       };`,
    );
    await until('the job times out', async () => (await readStats('searches'))?.dead === 1);
    writeFileSync(cluster.folder.file('go'), '');
    await until('the subprocess ends', () => existsSync(cluster.folder.file('survived')));
    expect(existsSync(cluster.folder.file('continued'))).toBe(false);
  });

  it('is right that rejecting a job stops its hanging handler', async () => {
    await client.topics.create('jobs');
    const { id } = await client.topic('jobs').publish(1);
    await using worker = startProgram(`
      import { setTimeout } from 'node:timers/promises';
      client.topic('jobs').consume(async ({ signal }) => {
        console.log('started');
        await setTimeout(3_600_000, undefined, { signal }).catch(() => console.log('aborted'));
      });`);
    await until('the handler starts', () => worker.output.includes('started'));
    expect(await rrmq(cluster.urls, ['jobs', 'reject', 'jobs', id])).toMatchObject({ code: 0 });
    await until('the signal is aborted', () => worker.output.includes('aborted'));
    expect(await readStats('jobs')).toMatchObject({ dead: 1 });
  });

  it("has calls that outlast the client's timeout during an outage", async () => {
    const [calls = ''] = readBlocks('workers.md', 'Wait through an outage');
    await cluster.node(0).kill();
    await using program = startProgram(`{
      const onRetry = ({ tries }) => console.log('try', tries);
      const client = connect('${cluster.url(0)}', { timeoutMs: 50, onRetry });
      ${calls}
      console.log('published');
    }`);
    const printed = (text: string) =>
      until(
        () => `the program prints "${text}": ${program.output}`,
        () => program.output.includes(text),
      );
    await printed('try 10');
    await cluster.startAll();
    await printed('published');
    expect(await readStats('invoices')).toMatchObject({ ready: 1 });
  });

  /** Starts a program with the guide's liveness check and its consumer of the topic `emails`. */
  async function startCheckedWorker(code: string) {
    const [port] = await freePorts(1);
    const [check = ''] = readBlocks('workers.md', 'Check that a worker is alive');
    await client.topics.ensure('emails');
    const worker = startProgram(`${check.replace('8080', `${port}, '127.0.0.1'`)}\n${code}`);
    const askStatus = (): Promise<number | undefined> =>
      fetch(`http://127.0.0.1:${port}`, { signal: AbortSignal.timeout(2000) }).then(
        ({ status }) => status,
        () => undefined,
      );
    return Object.assign(worker, { askStatus });
  }

  it('has a liveness check that passes during an outage, and fails in a frozen process', async () => {
    await client.topics.create('jobs');
    await using worker = await startCheckedWorker(`
      client.topic('jobs').consume(() => {
        console.log('frozen');
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      });`);
    const isAlive = async (): Promise<boolean> => (await worker.askStatus()) === 200;
    await until('the check passes', isAlive);
    await cluster.node(0).kill();
    await until('the worker notices the outage', () => worker.output.includes('RECEIVE_FAILED'));
    await until('the check still passes', isAlive);
    await cluster.startAll();
    await client.topic('jobs').publish(1);
    await until('the handler blocks', () => worker.output.includes('frozen'));
    expect(await isAlive()).toBe(false);
  });

  it('has a liveness check that fails once the consumer has ended', async () => {
    await using worker = await startCheckedWorker(`
      process.on('unhandledRejection', ({ code }) => console.log('logged', code));
      setInterval(() => {}, 1000);`);
    await until('the check passes', async () => (await worker.askStatus()) === 200);
    await client.topics.delete('emails');
    await until('the error is logged', () => worker.output.includes('logged unknown-topic'));
    expect(await worker.askStatus()).toBe(503);
  });
});
