/** Restarts a single server without its data directory, while workers of each SDK keep running. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { connect } from '../../src/client.ts';

const ADMIN_TOKEN = 'a'.repeat(32);
const PYTHON_PATH = fileURLToPath(new URL('../../../python/src', import.meta.url));

/** Each worker prints its jobs and its end. The job "slow" runs until a line arrives on stdin. */
const WORKERS = {
  TypeScript: [
    process.execPath,
    '--input-type=module',
    '--eval',
    `import { once } from 'node:events';
    import { SharedSlots, connect } from '${new URL('../../dist/index.js', import.meta.url).href}';
    const { URL, TOKEN, SLOTS } = process.env;
    const handle = async ({ body, signal }) => {
      console.log('started', body);
      if (body === 'slow') await once(process.stdin, 'data');
      console.log(signal.aborted ? 'aborted' : 'finished', body);
    };
    const topic = connect(URL, { timeoutMs: ${PATIENCE_MS}, token: TOKEN || undefined }).topic('emails');
    const options = SLOTS ? { slots: new SharedSlots(2) } : { onDead: () => undefined };
    const worker = topic.consume(handle, { concurrency: 2, ...options });
    await worker.done.catch(({ code }) => console.log('ended', code));`,
  ],
  Python: [
    'python3',
    '-uc',
    `import os, sys, rrmq
def handle(job):
    print("started " + job.body)
    if job.body == "slow":
        sys.stdin.readline()
    print(("aborted " if job.cancelled else "finished ") + job.body)
topic = rrmq.connect(os.environ["URL"], token=os.environ["TOKEN"]).topic("emails")
options = {"slots": rrmq.SharedSlots(2)} if os.environ["SLOTS"] else {"on_dead": lambda job: None}
try:
    topic.consume(handle, concurrency=2, **options)
except rrmq.RrmqError as error:
    print("ended " + error.code)`,
  ],
} as const;

const SDKS =
  process.env['RRMQ_TEST_PYTHON'] === '1'
    ? (['TypeScript', 'Python'] as const)
    : (['TypeScript'] as const);

function startWorker(sdk: keyof typeof WORKERS, url: string, token = '', slots = '') {
  const [command, ...args] = WORKERS[sdk];
  const env = { ...process.env, PYTHONPATH: PYTHON_PATH, URL: url, TOKEN: token, SLOTS: slots };
  const child = spawn(command, args, { env });
  const exited = once(child, 'exit');
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  return {
    count: (text: string) => output.split(text).length - 1,
    printed: (text: string) =>
      until(
        () => `the worker prints "${text}": ${output}`,
        () => output.includes(text),
      ),
    finishSlowJob: () => child.stdin.write('\n'),
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill('SIGKILL');
      await exited;
    },
  };
}

async function restart(cluster: TestCluster, flags: readonly string[] = []): Promise<void> {
  await cluster.node(0).kill();
  await cluster.spawn(0, flags).logged('listening');
}

describe.each(SDKS)('a worker in %s', (sdk) => {
  it.each([
    ['topic', 'unknown-topic'],
    ['token', 'unauthorized'],
  ])('ends only when its own cluster refuses its %s', async (refused, code) => {
    await using cluster = await TestCluster.plan(1);
    const hasToken = refused === 'token';
    if (hasToken) cluster.env = { RRMQ_ADMIN_TOKEN: ADMIN_TOKEN };
    await cluster.startAll();
    const options = { timeoutMs: PATIENCE_MS, ...(hasToken && { token: ADMIN_TOKEN }) };
    await using client = connect(cluster.urls, options);
    await client.topics.create('emails', { leaseMs: 600_000 });
    const token = hasToken
      ? await client.tokens.create({ name: 'worker', scopes: ['admin'] })
      : undefined;
    const topic = client.topic('emails');
    await topic.publish('slow');
    await using worker = startWorker(sdk, cluster.url(0), token?.token);
    await worker.printed('started slow');

    await restart(cluster, ['--data-dir', cluster.folder.file('mount-point')]);
    await worker.printed('is not the cluster that this client has received jobs from');
    worker.finishSlowJob();
    await worker.printed('finished slow');

    await restart(cluster);
    await topic.publish('next');
    await until(
      'both jobs are acked',
      async () => (await client.topics.get('emails')).stats.acked === 2,
    );
    expect([worker.count('started slow'), worker.count('ended')]).toEqual([1, 0]);

    await (token ? client.tokens.delete(token.id) : client.topics.delete('emails'));
    await worker.printed(`ended ${code}`);
  });

  it('outlasts the other cluster with shared slots, even before its first job', async () => {
    await using cluster = await TestCluster.start(1);
    await using client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
    await client.topics.create('emails');
    await using worker = startWorker(sdk, cluster.url(0), '', 'shared');
    await until('the worker waits', async () => {
      const metrics = await (await fetch(`${cluster.url(0)}/metrics`)).text();
      const [, count] = /requests_total\{[^}]*"waitForTopics"[^}]*\} (\d+)/.exec(metrics) ?? [];
      return Number(count) > 0;
    });
    await restart(cluster, ['--data-dir', cluster.folder.file('mount-point')]);
    await worker.printed('is not the cluster that this client has received jobs from');
    await restart(cluster);
    await client.topic('emails').publish('next');
    await worker.printed('finished next');
  });
});
