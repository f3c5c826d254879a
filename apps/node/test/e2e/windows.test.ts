// Runs the programs on Linux with the rules of Windows imposed. `getting-started.test.ts` does so for the quick start.
import { readFileSync, readdirSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { windowsEnvironment } from '../support/windows.ts';

/** Runs `rrmq` in its own process group, which stands for a console. */
const start = (folder: TempFolder, args: readonly string[]): Program =>
  new Program(args, {
    program: 'rrmq',
    cwd: folder.path,
    env: windowsEnvironment(folder),
    detached: true,
  });

async function run(folder: TempFolder, line: string): Promise<string> {
  await using program = start(folder, line.split(' '));
  const { code } = await program.exited;
  if (code !== 0) throw new Error(`"rrmq ${line}" exited with ${code}: ${program.stderr}`);
  return program.stdout;
}

async function startDev(folder: TempFolder): Promise<Program> {
  const port = await freePortRow(1, 100);
  const dev = start(folder, ['dev', '--nodes', '1', '--base-port', String(port)]);
  await until('the cluster is up', () => {
    if (!dev.isRunning) throw new Error(`ended: ${dev.stderr}`);
    return dev.stdout.includes('Press Ctrl-C');
  });
  return dev;
}

const urlOf = ({ stdout }: Program): string => /http:\S+/.exec(stdout)?.[0] ?? '';

describe('with the rules of Windows', () => {
  it('the commands that rrmq dev suggests work without a POSIX shell', async () => {
    using folder = new TempFolder();
    await using dev = await startDev(folder);
    const [, suggested = ''] = dev.stdout.split('in another terminal:\n');
    let output = '';
    for (const line of suggested.split('\n').filter((each) => each.startsWith('  '))) {
      expect(line).toMatch(/^ {2}node "[^"]+rrmq\.js" [\w .:/-]+$/);
      output = await run(folder, line.replace(/.*" /, ''));
    }
    expect(output).toContain('hello');
  });

  it('a job can be exported, backed up and restored', async () => {
    using folder = new TempFolder();
    await using source = await startDev(folder);
    await using target = await startDev(folder);
    await using saver = connect(urlOf(source));
    await using restorer = connect(urlOf(target));
    await saver.topics.create('orders');
    const { id } = await saver.topic('orders').publish('hello');
    await run(folder, `peek orders --export jobs.jsonl --url ${urlOf(source)}`);
    expect(readFileSync(folder.file('jobs.jsonl'), 'utf8')).toContain('hello');
    await run(folder, `backup save a.backup --url ${urlOf(source)}`);
    await run(folder, `backup save a.backup --force --url ${urlOf(source)}`);
    await run(folder, `backup restore a.backup --url ${urlOf(target)}`);
    expect(await restorer.topic('orders').message(id)).toMatchObject({ body: 'hello' });
  });

  it.each([
    ['every process of the console', -1],
    ['only the CLI', 1],
  ])('rrmq dev shuts down cleanly when Ctrl-C reaches %s', async (_, sign) => {
    using folder = new TempFolder();
    await using dev = await startDev(folder);
    process.kill(sign * dev.pid, 'SIGINT');
    expect(await dev.exited).toEqual({ code: 0, signal: null });
    expect(dev.stdout).toMatch(/Stopping 1 node .*\nAll nodes have stopped\./);
  });

  it('a follower installs a snapshot, and deletes its old state file', async () => {
    const flags = [...STEADY_LEADER, '--keep-log-bytes', '0'];
    await using cluster = await TestCluster.plan(3, flags);
    cluster.env = windowsEnvironment(cluster.folder);
    await cluster.startAll();
    const away = ((await cluster.leader()).index + 1) % 3;
    await using client = connect(cluster.urls, { timeoutMs: 30_000 });
    await client.topics.create('filler');
    await cluster.node(away).kill();
    const { indexes: known } = await client.cluster.status();
    while ((await client.cluster.status()).indexes.compacted <= known.last) {
      await client.topic('filler').publish(Buffer.alloc(900_000));
      await client.topics.purge('filler');
    }
    const back = cluster.spawn(away);
    await back.logged('snapshot-installed');
    const names = readdirSync(cluster.dataDirectory(away));
    const stores = names.filter((name) => name.startsWith('state-'));
    expect([back.isRunning, stores]).toEqual([true, ['state-2.mdb', 'state-2.mdb-lock']]);
  });
});
