import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, existsSync, readFileSync, symlinkSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program, THIS_RELEASE } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

const SMALL = ['--memory-bytes', '268435456'];
const describeOnLinux = process.platform === 'linux' ? describe : describe.skip;

describeOnLinux('a node with a small memory budget', () => {
  it('restarts with its heap settings under the same process ID, if Node.js can', async () => {
    await using cluster = await TestCluster.start(1, SMALL);
    const { pid } = cluster.node(0);
    expect(await cluster.node(0).logged('listening')).toMatchObject({ pid, memoryBytes: 2 ** 28 });
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    expect(command.includes('--max-semi-space-size')).toBe('execve' in process);
  });

  it('does not restart for its heap settings if its config file is a pipe', async () => {
    await using cluster = await TestCluster.plan(1);
    const pipe = cluster.folder.file('pipe');
    execFileSync('mkfifo', [pipe]);
    const node = cluster.spawnWith(0, [pipe, '0', '--log-format', 'json', ...SMALL]);
    await writeFile(pipe, readFileSync(cluster.configFile));
    expect(await node.logged('listening')).toMatchObject({ memoryBytes: 2 ** 28 });
  });

  it('remembers the fresh results that retention has removed', async () => {
    await using cluster = await TestCluster.start(1, SMALL);
    await using client = connect(cluster.urls, { timeoutMs: 60_000 });
    await client.topics.create('summaries', { retention: { maxMessages: 10 } });
    const topic = client.topic<number>('summaries');
    const receipts = await topic.publishMany(Array.from({ length: 400 }, (_, body) => ({ body })));
    topic.consume(({ body }) => String(body).padEnd(30_000), { concurrency: 20 });
    await until('all jobs are done', async () => {
      const { stats } = await client.topics.get('summaries');
      return stats.acked === receipts.length;
    });
    const results = await Promise.all(receipts.map(({ id }) => topic.waitFor(id)));
    expect(results.map(Number)).toEqual(receipts.map((_, body) => body));
  });

  it('keeps a burst of the largest bodies, which a node with another budget can read', async () => {
    await using cluster = await TestCluster.start(1, SMALL);
    await using client = connect(cluster.urls, { timeoutMs: 60_000 });
    await client.topics.create('large');
    const body = randomBytes(8 * 2 ** 20);
    const publish = () =>
      fetch(`${cluster.url(0)}/v1/topics/large/messages?timeoutMs=60000`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/octet-stream' },
        body,
      });
    const responses = await Promise.all(Array.from({ length: 6 }, publish));
    expect(responses.map(({ status }) => status)).toEqual(responses.map(() => 201));
    await cluster.node(0).kill();
    await cluster.spawn(0, [], ['--memory-bytes', '2147483648']).logged('listening');
    for (const _ of responses) {
      const [job] = await client.topic<Uint8Array>('large').receive();
      expect(job && body.equals(job.body)).toBe(true);
    }
  });
});

/** Prints V8's hash of its current flags whenever that hash changes. */
const PRINT_TAGS = `
  let last;
  const print = () => {
    const tag = require('node:v8').cachedDataVersionTag();
    if (tag !== last) require('node:fs').writeSync(2, 'tag ' + (last = tag) + '\\n');
  };
  print();
  setInterval(print, 10).unref();
  process.on('exit', print);
`;

const readTags = ({ stderr }: Program): string[] => stderr.match(/(?<=^tag )\d+$/gm) ?? [];

const tagWith = (flags: readonly string[]): string =>
  execFileSync(process.execPath, [...flags, '--print', 'String(v8.cachedDataVersionTag())'], {
    encoding: 'utf8',
    env: {},
  }).trim();

/** Starts a node from a new installation, which has no code cache. */
async function startFirstTime(
  { folder, configFile }: TestCluster,
  flags: readonly string[],
): Promise<Program> {
  const source = join(THIS_RELEASE, 'apps/node');
  const target = folder.file('apps/node');
  const filter = (path: string) => !/\.compiled|types$/.test(path);
  for (const name of ['bin', 'dist', 'package.json'])
    cpSync(join(source, name), join(target, name), { recursive: true, filter });
  symlinkSync(join(source, 'node_modules'), join(target, 'node_modules'));
  await writeFile(folder.file('tags.cjs'), PRINT_TAGS);
  return new Program([configFile, '0', '--memory-bytes', String(2 ** 30)], {
    cwd: folder.path,
    release: folder.path,
    execArgv: [...flags, '--require', folder.file('tags.cjs')],
  });
}

async function untilCached({ folder }: TestCluster, tag: string): Promise<void> {
  const file = folder.file(`apps/node/dist/program.cjs.${tag}.compiled`);
  await until('the code cache', () => existsSync(file));
}

describeOnLinux('a node with a large memory budget', () => {
  it('applies its heap settings after it has saved a code cache for its next start', async () => {
    await using cluster = await TestCluster.plan(1);
    await using node = await startFirstTime(cluster, []);
    await untilCached(cluster, tagWith([]));
    await until('a changed flag', () => readTags(node).length > 1);
    expect(readTags(node)).toEqual([tagWith([]), tagWith(['--heap-growing-percent=300'])]);
  });

  it('applies its heap settings even if its installation was removed after the start', async () => {
    await using cluster = await TestCluster.plan(1);
    await using node = await startFirstTime(cluster, []);
    await node.logged('listening');
    await rm(cluster.folder.file('apps/node'), { recursive: true });
    await until('a changed flag', () => readTags(node).length > 1);
    node.signal('SIGTERM');
    expect(await node.exited).toMatchObject({ code: 0 });
  });

  it.each(['--heap-growing-percent=0', '--heap_growing_percent=100', '--freeze-flags-after-init'])(
    'keeps the heap settings of a user who passes %s',
    async (flag) => {
      await using cluster = await TestCluster.plan(1);
      await using node = await startFirstTime(cluster, [flag]);
      await untilCached(cluster, tagWith([flag]));
      node.signal('SIGTERM');
      expect(await node.exited).toMatchObject({ code: 0 });
      expect(readTags(node)).toEqual([tagWith([flag])]);
    },
  );
});
