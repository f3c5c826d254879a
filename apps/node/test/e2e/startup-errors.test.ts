import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Program } from '@rrmq/test-support/program';
import { getStatus } from '@rrmq/test-support/root-api-calls';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { Load } from '../support/load.ts';
import { takeOne } from '../support/take-one.ts';

/** Covers the conditions that prevent a node from starting, and those that only cause a warning. */
describe('a data directory', () => {
  /** A cleanly stopped node whose data is restored before each test. */
  let stopped: TestCluster;

  beforeAll(async () => {
    stopped = await stoppedCluster();
    cpSync(stopped.dataDirectory(0), stopped.folder.file('left'), { recursive: true });
  });

  beforeEach(() => {
    rmSync(stopped.dataDirectory(0), { recursive: true });
    cpSync(stopped.folder.file('left'), stopped.dataDirectory(0), { recursive: true });
  });

  afterAll(() => stopped[Symbol.asyncDispose]());

  it('with a corrupt byte in the middle of its log is rejected, with the location', async () => {
    const file = logFileOf(stopped);
    const bytes = readFileSync(file);
    const offset = bytes.indexOf('t:5"') >= 0 ? bytes.indexOf('t:5"') : bytes.indexOf('t:5');
    expect(offset).toBeGreaterThan(0);
    bytes[offset] = (bytes[offset] ?? 0) ^ 0x01;
    writeFileSync(file, bytes);

    const node = stopped.spawn(0);
    expect(await node.exited).toEqual({ code: ExitCode.corruptLog, signal: null });
    expect(node.stderr).toContain(`The log is corrupt at ${file}, byte `);
    expect(node.stderr).toContain('rrmq-node verify');
    expect(readFileSync(file).equals(bytes)).toBe(true);
    const named = Number(/byte (\d+)/.exec(node.stderr)?.[1]);
    expect(named).toBeLessThanOrEqual(offset);
    expect(offset - named).toBeLessThan(4_096);

    await using verify = new Program(['verify', stopped.dataDirectory(0)], { cwd: '.' });
    expect((await verify.exited).code).toBe(ExitCode.corruptLog);
    expect(verify.stdout).toContain(`byte ${named}`);
  });

  it('with a truncated log is opened, and keeps the entries before the truncation', async () => {
    await using cluster = await stoppedCluster({ clean: false });
    const file = logFileOf(cluster);
    truncateSync(file, endOfFrames(file) - 300);
    const node = cluster.spawn(0);
    const opened = await node.logged('opened');
    expect(opened['clean']).toBe(false);
    await node.logged('listening');
    expect(await takeOne(cluster.url(0), 't')).toBe('t:0');
  });

  it('verifies as intact after a clean shutdown, and is reported as in use while its node runs', async () => {
    await using whole = new Program(['verify', stopped.dataDirectory(0)], { cwd: '.' });
    expect((await whole.exited).code).toBe(ExitCode.done);
    expect(whole.stdout).toContain('store       OK');
    await stopped.startAll();
    await using used = new Program(['verify', stopped.dataDirectory(0)], { cwd: '.' });
    expect((await used.exited).code).toBe(ExitCode.dataDirectory);
    expect(used.stderr).toContain('Stop that process, or copy the directory');
    expect(used.stderr).not.toContain('--data-dir');

    const forced = ['force-new-cluster', stopped.dataDirectory(0)];
    await using force = new Program(forced, { cwd: '.' });
    expect((await force.exited).code).toBe(ExitCode.dataDirectory);
    expect(force.stderr).toContain('Stop the node that is using this directory');
    await stopped.node(0).kill();
    const copy = stopped.folder.file('copy');
    cpSync(stopped.dataDirectory(0), copy, { recursive: true, filter: (from) => !isLock(from) });
    await using copied = new Program(['verify', copy], { cwd: '.' });
    expect((await copied.exited).code).toBe(ExitCode.done);
    await using asked = new Program(forced, { cwd: '.' });
    expect((await asked.exited).code).toBe(ExitCode.usage);
    expect(asked.stderr).toContain('--confirm');
  });

  it('that another process is using is rejected', async () => {
    await using cluster = await TestCluster.start(1);
    await using other = await TestCluster.plan(1);
    const node = other.spawn(0, ['--data-dir', cluster.dataDirectory(0)]);
    expect(await node.exited).toEqual({ code: ExitCode.dataDirectory, signal: null });
    expect(node.stderr).toContain('is in use by another process');
  });

  it('that belongs to another cluster or node is rejected and left unchanged', async () => {
    await using other = await TestCluster.plan(1);
    cpSync(stopped.dataDirectory(0), other.dataDirectory(0), { recursive: true });
    const segments = () =>
      readdirSync(other.dataDirectory(0)).filter((name) => !name.startsWith('lock'));
    const before = segments();
    const node = other.spawn(0);
    expect(await node.exited).toEqual({ code: ExitCode.dataDirectory, signal: null });
    expect(node.stderr).toContain('The data directory belongs to a different node');
    expect(segments()).toEqual(before);
    await using verify = new Program(['verify', other.dataDirectory(0)], { cwd: '.' });
    expect((await verify.exited).code).toBe(ExitCode.done);
  });

  it('set with --data-dir keeps its membership after the address list is edited, with a warning', async () => {
    using folder = new TempFolder();
    const { addresses } = JSON.parse(readFileSync(stopped.configFile, 'utf8')) as {
      addresses: object[];
    };
    const stranger = { ip: '127.0.0.1', port: 1, internal_port: 2 };
    const config = folder.file('config.json');
    writeFileSync(config, JSON.stringify({ addresses: [...addresses, stranger] }));
    await using node = new Program(
      [config, '0', '--data-dir', stopped.dataDirectory(0), '--log-format', 'json'],
      { cwd: folder.path },
    );
    const warning = await node.logged('stored-membership');
    expect(warning['members']).toHaveLength(1);
    await until('a warning on standard error', () =>
      node.stderr.includes('WARNING: The addresses in the config file'),
    );
    await node.logged('listening');
    const first = await until('an answer', async () => {
      const answer = await getStatus(stopped.url(0));
      return answer.status === 0 ? undefined : answer;
    });
    expect(first).toMatchObject({ body: { role: 'Leader' } });
  });

  it('is not abandoned after the address list is edited, and the error names a command that uses it', async () => {
    using folder = new TempFolder();
    await using cluster = await TestCluster.plan(2);
    const [port, internal, more] = cluster.ports;
    const config = folder.file('config.json');
    const first = { ip: '127.0.0.1', port, internal_port: internal };
    writeFileSync(config, JSON.stringify({ addresses: [first] }));
    await using before = new Program([config, '0'], { cwd: folder.path });
    await before.logged('listening');
    await before.kill();

    const second = { ip: '127.0.0.1', port: more };
    writeFileSync(config, JSON.stringify({ addresses: [first, second] }));
    await using after = new Program([config, '0'], { cwd: folder.path });
    expect(await after.exited).toMatchObject({ code: ExitCode.dataDirectory });
    expect(readdirSync(folder.file('rrmq-data'))).toHaveLength(1);

    const [, args = ''] = /run: rrmq-node (.*)/.exec(after.stderr) ?? [];
    await using advised = new Program(args.split(' '), { cwd: folder.path });
    const { directory } = await before.logged('listening');
    expect(await advised.logged('listening')).toMatchObject({ directory });
  });
});

describe('a port', () => {
  it.each(['port', 'internal port'])(
    'that is in use (the %s) leaves the data untouched',
    async (which) => {
      await using cluster = await TestCluster.plan(1);
      const taken = cluster.ports[which === 'port' ? 0 : 1];
      const holder = createServer().listen(taken, '127.0.0.1');
      await once(holder, 'listening');
      const node = cluster.spawn(0);
      expect(await node.exited).toEqual({ code: ExitCode.portTaken, signal: null });
      expect(node.stderr).toContain(`Port ${taken} is already in use`);
      expect(node.stderr).toContain("change this node's port in the config file");
      expect(node.log.at(-1)).toMatchObject({ level: 'fatal', code: ExitCode.portTaken });
      expect(node.stdout).not.toContain('stack');
      expect(existsSync(cluster.dataDirectory(0))).toBe(false);
      holder.close();
    },
  );
});

describe('a config file', () => {
  it('with a wildcard address and unknown keys causes warnings', async () => {
    using folder = new TempFolder();
    const holder = createServer().listen(0, '127.0.0.1');
    await once(holder, 'listening');
    const held = holder.address();
    const port = typeof held === 'object' ? held?.port : undefined;
    const addresses = [{ ip: '0.0.0.0', port, internalPort: 1 }];
    writeFileSync(folder.file('c.json'), JSON.stringify({ addresses, datadir: 'd' }));
    await using node = new Program(['c.json', '0'], { cwd: folder.path });
    expect((await node.exited).code).toBe(ExitCode.portTaken);
    expect(node.stderr.match(/c\.json contains the wildcard address 0\.0\.0\.0/g)).toHaveLength(1);
    const unknown = node.log.filter(({ event }) => event === 'unknown-setting');
    expect(unknown.map(({ msg }) => msg)).toEqual([
      'Ignoring unknown key in c.json: addresses[].internalPort (did you mean internal_port?)',
      'Ignoring unknown key in c.json: datadir',
    ]);
    holder.close();
  });
});

/** One example of each kind. The config file, settings and flag unit tests cover the other cases. */
describe('arguments', () => {
  it.each([
    ['no index', ['good.json'], 'The node index is missing'],
    ['an unknown flag', ['good.json', '0', '--data'], "unknown option '--data'"],
    ['a mistyped command', ['verfy', 'data'], "unknown command 'verfy'\n(Did you mean verify?)"],
    ['a missing config file', ['verfy', '0'], 'Config file verfy does not exist.'],
    ['a wrong setting', ['good.json', '0', '--heartbeat-ms', 'x'], '"x" for --heartbeat-ms'],
  ])('%s: exit code 2 and a clear error', async (_, args, words) => {
    using folder = new TempFolder();
    writeFileSync(folder.file('good.json'), '{"addresses":[{"ip":"127.0.0.1","port":9}]}');
    await using program = new Program(args, { cwd: folder.path });
    expect((await program.exited).code).toBe(ExitCode.usage);
    expect(program.stderr).toContain(words);
    expect(program.stdout).toBe('');
  });

  it.each(['--help', '--version'])('%s: exit code 0', async (flag) => {
    await using program = new Program([flag], { cwd: '.' });
    expect((await program.exited).code).toBe(ExitCode.done);
    expect(program.stdout).not.toBe('');
    expect(program.stdout.split('\n').filter(({ length }) => length > 80)).toEqual([]);
  });
});

/** Returns a stopped single-node cluster with messages t:0, t:1, … in topic t. */
async function stoppedCluster({ clean } = { clean: true }): Promise<TestCluster> {
  const cluster = await TestCluster.start(1);
  await using load = await Load.start(cluster.urls, ['t']);
  await load.ackedMore(20);
  await load.stop();
  cluster.node(0).signal(clean ? 'SIGTERM' : 'SIGKILL');
  await cluster.node(0).exited;
  return cluster;
}

const isLock = (path: string): boolean => /lock-[^/]+$/.test(path);

/** Returns the path of a short log's only segment. */
function logFileOf(cluster: TestCluster): string {
  const directory = cluster.dataDirectory(0);
  const segments = readdirSync(directory).filter((name) => name.endsWith('.log'));
  expect(segments).toHaveLength(1);
  return join(directory, segments[0] ?? '');
}

/** Returns the offset of the zero padding after the last frame. */
function endOfFrames(file: string): number {
  const bytes = readFileSync(file);
  let end = statSync(file).size;
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return end;
}

describe('a misspelled variable', () => {
  it('causes a warning without its value, and the node still starts', async () => {
    await using cluster = await TestCluster.plan(1);
    cluster.env = { RRMQ_BACKUP_URL: 's3://private-bucket', RRMQ_BACKUP_SERVICE_PORT: '9000' };
    await cluster.startAll();
    const { log, stdout, stderr } = cluster.node(0);
    expect(log.filter(({ event }) => event === 'unknown-setting')).toMatchObject([
      { variable: 'RRMQ_BACKUP_URL', msg: expect.stringContaining('RRMQ_BACKUP_TO') },
    ]);
    expect(stdout + stderr).not.toContain('private-bucket');
  });
});
