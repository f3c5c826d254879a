import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { Program, THIS_RELEASE } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { checkCluster } from '../../src/dev/self-check.ts';

const run = promisify(execFile);

describe('rrmq-node dev', () => {
  it('prints example commands that work, including after a restart', async () => {
    using folder = new TempFolder();
    const basePort = await freePortRow(3, 100);
    for (const expected of ['demo', 'demo-2']) {
      await using dev = await startDev(folder, basePort);
      expect(dev.stdout).toMatch(/node +url +role +term +pid/);
      const lines = await runLines(dev);
      const [created = '', published = '', received = '', acked = '', ...rest] = lines;
      expect(JSON.parse(created)).toMatchObject({ name: expected });
      expect(JSON.parse(published)).toMatchObject({ messages: [{ sequence: 1 }] });
      expect(JSON.parse(received)).toMatchObject({ messages: [{ body: 'hello' }] });
      expect(JSON.parse(acked)).toMatchObject({ settled: [{ ok: true }] });
      expect(rest.join('\n')).toContain('hello again');
      expect(dev.stdout).not.toMatch(/rrmq (work|consume|pop)/);
      expect(dev.stdout.includes('data from a previous run')).toBe(expected !== 'demo');
      const sqs = await fetch(
        `http://127.0.0.1:${basePort}/?Action=GetQueueUrl&QueueName=${expected}`,
      );
      expect(await sqs.text()).toContain(`/${expected}</QueueUrl>`);
      dev.signal('SIGINT');
      expect(await dev.exited).toEqual({ code: 0, signal: null });
      expect(dev.stdout).toContain('All nodes have stopped.');
      await expectNothingLeft(dev);
    }
  });

  it('accepts a restore when it is new', async () => {
    using from = new TempFolder();
    using to = new TempFolder();
    await using source = await startDev(from, await freePortRow(1, 100), ['--nodes', '1']);
    await using target = await startDev(to, await freePortRow(1, 100), ['--nodes', '1']);
    const urlOf = ({ stdout }: Program): string => /http:\S+/.exec(stdout)?.[0] ?? '';
    await using saver = connect(urlOf(source));
    await using restorer = connect(urlOf(target));
    await saver.topics.create('orders');
    const { id } = await saver.topic('orders').publish('hello');
    expect(await restorer.backup.restore(saver.backup.save())).toMatchObject({ topics: 1 });
    expect(await restorer.topic('orders').message(id)).toMatchObject({ body: 'hello' });
  });

  it('leaves no nodes running when its process group is killed', async () => {
    using folder = new TempFolder();
    const dev = await startDev(folder, await freePortRow(3, 100));
    process.kill(-dev.pid, 'SIGKILL');
    await dev.exited;
    await expectNothingLeft(dev);
  });

  it('reports a port that is in use, and leaves nothing running', async () => {
    using folder = new TempFolder();
    const basePort = await freePortRow(3, 100);
    const holder = createServer().listen(basePort + 1, '127.0.0.1');
    await once(holder, 'listening');
    await using dev = new Program(['dev', '--base-port', String(basePort)], { cwd: folder.path });
    expect(await dev.exited).toEqual({ code: 3, signal: null });
    expect(dev.stderr).toContain(`Port ${basePort + 1} is already in use`);
    expect(dev.stderr).toContain('--base-port');
    expect(readdirSync(folder.path)).toEqual([]);
    holder.close();
  });

  it('reports a dead node and the loss of the majority', async () => {
    using folder = new TempFolder();
    await using dev = await startDev(folder, await freePortRow(3, 100));
    const [first, second, third] = pidsOf(dev);
    process.kill(first ?? 0, 'SIGKILL');
    await until('words about the first', () =>
      dev.stderr.includes('2 of 3 nodes are still running'),
    );
    expect(dev.stderr).toContain('was killed by SIGKILL');
    process.kill(second ?? 0, 'SIGKILL');
    await until('words about the majority', () =>
      dev.stderr.includes('Only 1 of 3 nodes is still running'),
    );
    process.kill(third ?? 0, 'SIGKILL');
    expect(await dev.exited).toEqual({ code: 1, signal: null });
  });

  it('names the variables of a real server without their values, and ignores those that cannot apply', async () => {
    using folder = new TempFolder();
    using backups = new TempFolder();
    const secret = 'secret-'.repeat(4);
    const applied = { RRMQ_HEARTBEAT_MS: '40' };
    const ignored = {
      RRMQ_ADMIN_TOKEN: `admin-${secret}`,
      RRMQ_ADVERTISE: '127.0.0.2',
      RRMQ_ALERT_URL: `http://127.0.0.1:${await freePortRow(1, 100)}/${secret}`,
      RRMQ_BACKUP_TO: backups.path,
      RRMQ_CLUSTER_SECRET: `cluster-${secret}`,
      RRMQ_DATA_DIR: folder.file('production'),
      RRMQ_DROP_AFTER_MS: '60000',
      RRMQ_EXPECT: '3',
      RRMQ_FORCE_BOOTSTRAP: 'true',
      RRMQ_JOIN_ONLY: 'true',
      RRMQ_LOG_FORMAT: 'journal',
      RRMQ_LOG_LEVEL: 'warn',
      RRMQ_PEERS: '127.0.0.2,127.0.0.3',
      RRMQ_REQUIRE_TOKENS: 'true',
      RRMQ_RESTORE_FROM: folder.file('missing.backup'),
      RRMQ_TLS_CA: 'ca.pem',
      RRMQ_TLS_CERT: 'cert.pem',
      RRMQ_TLS_KEY: 'key.pem',
    };
    const env = { ...applied, ...ignored, RRMQ_HOST_NAMES: '', RRMQ_TOKEN: secret };
    const port = await freePortRow(2, 100);
    await using dev = await startDev(folder, port, ['--nodes', '2'], env);
    const [first = '', second = ''] = dev.stdout.split('\n');
    expect([first.split(' ')[0], first.match(/RRMQ_\w+/g)]).toEqual([
      'Applying',
      Object.keys(applied),
    ]);
    expect([second.split(' ')[0], second.match(/RRMQ_\w+/g)]).toEqual([
      'Ignoring',
      Object.keys(ignored),
    ]);
    const recorded = readFileSync(
      folder.file(`rrmq-data/dev/2-nodes-from-${port}/node-1/told.json`),
      'utf8',
    );
    expect(recorded).not.toMatch(/backup-to|alert URL|admin token|cluster secret/);
    expect(recorded).toContain('"--election-timeout-ms": "300"');
    expect(readdirSync(backups.path)).toEqual([]);
    expect(dev.stdout).toContain('  unset RRMQ_TOKEN RRMQ_ADMIN_TOKEN\n');
    expect(dev.stdout + dev.stderr).not.toContain(secret);
  });

  it("does not restore the shell's backup on a single node", async () => {
    using folder = new TempFolder();
    const env = { RRMQ_RESTORE_FROM: folder.file('missing.backup') };
    await using dev = await startDev(folder, await freePortRow(1, 100), ['--nodes', '1'], env);
    expect(dev.stdout).toMatch(/^Ignoring .*RRMQ_RESTORE_FROM/);
  });

  it.each([
    ['127.0.0.2', 1, 'Ignoring'],
    ['127.0.0.1:PORT', 2, 'Ignoring'],
    ['127.0.0.1:PORT', 1, 'Applying'],
    ['localhost', 1, 'Applying'],
    ['0.0.0.0', 1, 'Applying'],
  ])('starts with RRMQ_LISTEN=%s and --nodes %d', async (listen, count, verb) => {
    using folder = new TempFolder();
    const port = await freePortRow(count, 100);
    const env = { RRMQ_LISTEN: listen.replace('PORT', String(port)) };
    await using dev = await startDev(folder, port, ['--nodes', String(count)], env);
    expect(dev.stdout).toMatch(new RegExp(`^${verb} .*RRMQ_LISTEN`));
  });

  it.each([
    ['debug', 'Applying'],
    ['silent', 'Ignoring'],
  ])('starts at the log level %s', async (level, verb) => {
    using folder = new TempFolder();
    const env = { RRMQ_LOG_LEVEL: level };
    await using dev = await startDev(folder, await freePortRow(1, 100), ['--nodes', '1'], env);
    expect(dev.stdout).toMatch(new RegExp(`^${verb} .*RRMQ_LOG_LEVEL`));
  });

  it('ignores secret files, and can be opened explicitly', async () => {
    using folder = new TempFolder();
    const port = await freePortRow(1, 100);
    writeFileSync(folder.file('token'), 'a'.repeat(32), { mode: 0o600 });
    const env = {
      RRMQ_ADMIN_TOKEN_FILE: 'token',
      RRMQ_CLUSTER_SECRET_FILE: 'missing',
      RRMQ_REQUIRE_TOKENS: 'false',
    };
    await using dev = await startDev(folder, port, ['--nodes', '1'], env);
    expect((await fetch(`http://127.0.0.1:${port}/v1/tokens`)).status).toBe(200);
    expect(dev.stdout).toMatch(/^Applying .*RRMQ_REQUIRE_TOKENS/);
  });

  it('names the remedy if the nodes require a token', async () => {
    using folder = new TempFolder();
    const port = await freePortRow(1, 1);
    const args = ['--peers', `127.0.0.1:${port}:${port + 1}`, '--data-dir', folder.path];
    await using node = new Program(args, {
      cwd: folder.path,
      env: { RRMQ_ADMIN_TOKEN: 'a'.repeat(32) },
    });
    await expect(checkCluster(() => `http://127.0.0.1:${port}`)).rejects.toMatchObject({
      hint: expect.stringContaining('RRMQ_REQUIRE_TOKENS=false'),
    });
    expect(node.isRunning).toBe(true);
  });

  it('rejects an invalid node count', async () => {
    using folder = new TempFolder();
    await using dev = new Program(['dev', '--nodes', '0'], { cwd: folder.path });
    expect(await dev.exited).toEqual({ code: 2, signal: null });
    expect(dev.stderr).toContain('Invalid value "0" for --nodes');
  });
});

it('rrmq bench failover ignores the variables of a real server', async () => {
  using backups = new TempFolder();
  const args = [
    'bench',
    'failover',
    '--rounds',
    '1',
    '--base-port',
    String(await freePortRow(3, 100)),
  ];
  const env = { ...process.env, RRMQ_BACKUP_TO: backups.path, RRMQ_PEERS: '127.0.0.2' };
  await run(process.execPath, [`${THIS_RELEASE}apps/cli/bin/rrmq.js`, ...args], { env });
  expect(readdirSync(backups.path)).toEqual([]);
});

/** Starts a dev cluster and waits until it has printed its startup screen. */
async function startDev(
  folder: TempFolder,
  basePort: number,
  flags: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<Program> {
  const args = ['dev', '--base-port', String(basePort), ...flags];
  const dev = new Program(args, { cwd: folder.path, env, detached: true });
  await until('the cluster is up', () => {
    if (!dev.isRunning) throw new Error(`ended: ${dev.stderr}`);
    return dev.stdout.includes('Press Ctrl-C to stop the cluster.');
  });
  return dev;
}

/** Runs the printed example commands in one shell and returns their output lines. */
async function runLines(dev: Program): Promise<string[]> {
  const [, printed = ''] = dev.stdout.split('in another terminal:\n');
  const lines = printed.split('\n').filter((line) => line.startsWith('  '));
  // The alias line is exempt because its length depends on the checkout path.
  const wide = lines.filter((line) => line.length > 80 && !line.includes('alias '));
  expect(wide).toEqual([]);
  const script = ['shopt -s expand_aliases', ...lines].join('\n');
  const { stdout } = await run('bash', ['-ec', script]);
  return stdout.split('\n');
}

/** Reads the nodes' process IDs from the printed table. */
function pidsOf(dev: Program): number[] {
  const rows = dev.stdout.split('\n').filter((line) => /^ +\d+ +http/.test(line));
  const pids = rows.map((row) => Number(row.split(/ +/).at(-1)));
  expect(pids).toHaveLength(3);
  return pids;
}

async function expectNothingLeft(dev: Program): Promise<void> {
  await until('no node is left', () => !pidsOf(dev).some(isRunning));
}

/** Returns whether a process is running. A zombie does not count. */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}
