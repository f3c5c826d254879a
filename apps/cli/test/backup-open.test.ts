// Runs `rrmq backup open` as a real process, to observe its server, its signals and what it leaves.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { encodeBackup, findProcesses, readProcessFile } from './support/backup-files.ts';
import { RealNodes } from './support/real-nodes.ts';

const RRMQ = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));

let production: RealNodes;
let backup: string;
let folder: TempFolder;
let scratch: string;

beforeAll(async () => {
  production = await RealNodes.start();
  backup = production.cluster.folder.file('a.backup');
  for (const command of [
    'topic create orders ticks',
    'publish orders hello',
    'schedule put tick ticks go --every 1s',
    'schedule put once ticks go --at 2099-01-01T00:00Z',
    `backup save ${backup}`,
  ]) {
    const { code, err } = await production.run(command.split(' '));
    if (code !== 0) throw new Error(err);
  }
});

afterAll(() => production[Symbol.asyncDispose]());

beforeEach(() => {
  folder = new TempFolder();
  scratch = folder.file('scratch');
  mkdirSync(scratch);
});

afterEach(() => folder[Symbol.dispose]());

const start = (args: readonly string[], env: Record<string, string> = {}): Program =>
  new Program(['backup', ...args], {
    program: 'rrmq',
    cwd: folder.path,
    env: { TMPDIR: scratch, RRMQ_URL: production.url, ...env },
    detached: true,
  });

const readAddress = (cli: Program): Promise<{ url: string; token: string }> =>
  until(
    () => `the server's address is printed: ${cli.stderr}`,
    () => {
      const [, url, token] = /RRMQ_URL=(\S+) RRMQ_TOKEN=(\S+) .*\n/.exec(cli.stdout) ?? [];
      return url !== undefined && token !== undefined && { url, token };
    },
  );

const isClean = (): boolean =>
  readdirSync(scratch).length === 0 && findProcesses(folder.path).length === 0;

/** A command with a child. The folder in their arguments lets `isClean` find them. */
const sleeper = (setUp = ''): string[] => [
  'sh',
  '-c',
  `${setUp} "$0" -e 'console.log("ready"); setTimeout(() => {}, 120000)' "$1"; true`,
  process.execPath,
  folder.path,
];

const untilReady = (cli: Program): Promise<true> =>
  until('the command runs', () => cli.stdout.includes('ready') || undefined);

describe('the temporary server', () => {
  it("has its own token, none of production's settings, and receiving paused", async () => {
    await using cli = start(['open', backup], {
      RRMQ_BACKUP_TO: folder.file('backups'),
      RRMQ_DATA_DIR: folder.file('data'),
      RRMQ_ADMIN_TOKEN: 'the-token-of-production',
      RRMQ_ALERT_URL: `${production.url}/webhook`,
      RRMQ_MEMORY_BYTES: '1',
    });
    const { url, token } = await readAddress(cli);
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
    expect(cli.stdout).toContain(`${url}/ui/`);
    // The two streams are separate pipes, so either one can arrive first.
    await until('the warning is printed', () =>
      cli.stderr.includes('opening the backup again repeats any jobs that ran'),
    );
    expect(await (await fetch(`${url}/ui/`)).text()).toContain('main.js');
    const headers = { authorization: 'Bearer the-token-of-production' };
    for (const init of [{}, { headers }])
      expect((await fetch(`${url}/v1/topics`, init)).status).toBe(401);

    const run = (...args: string[]) => production.run(args, { url, env: { RRMQ_TOKEN: token } });
    expect((await run('cluster', 'test-notice')).err).toContain('without --alert-url');
    expect(await run('pop', 'orders')).toMatchObject({ out: '' });
    expect(await run('backup', 'resume')).toMatchObject({ code: 0, out: '2\t0\n' });
    expect(await run('pop', 'orders')).toMatchObject({ code: 0, out: 'hello\n' });

    cli.signal('SIGINT');
    expect(await cli.exited).toEqual({ code: 0, signal: null });
    expect(readdirSync(folder.path, { recursive: true })).toEqual(['scratch']);
    expect(await production.bodies('orders')).toEqual(['hello']);
  });

  it('runs no schedule, not even one that a worker declares there', async () => {
    await using cli = start(['open', backup]);
    const { url, token } = await readAddress(cli);
    await using client = connect(url, { token });
    const run = (...args: string[]) => production.run(args, { url, env: { RRMQ_TOKEN: token } });
    const before = (await client.topics.get('ticks')).stats.published;
    await client.backup.resume();
    expect(await run('schedule', 'put', 'new', 'ticks', 'go', '--every', '1s')).toMatchObject({
      code: 0,
    });
    // This job becomes ready only after both schedules have fallen due.
    const { id } = await client.topic('orders').publish('later', { delayMs: 2500 });
    await until('the delay ends', async () => {
      return (await client.topic('orders').message(id)).state === 'ready';
    });
    expect((await client.topics.get('ticks')).stats.published).toBe(before);
    expect(await client.schedules.get('tick')).toMatchObject({ paused: true });
    cli.signal('SIGTERM');
    await cli.exited;
  });

  it.each([
    ['is truncated', () => readFileSync(backup).subarray(0, -1)],
    ['has invalid records', () => encodeBackup(Buffer.alloc(100, 'x'))],
    ['is not a backup', () => Buffer.from('something else')],
  ])('does not start if the file %s', async (_, read) => {
    writeFileSync(folder.file('bad.backup'), read());
    await using cli = start(['open', 'bad.backup', '--', 'touch', 'ran']);
    expect((await cli.exited).code).toBe(1);
    expect(cli.stderr).toContain('Verification of file "bad.backup" failed.');
    expect(existsSync(folder.file('ran'))).toBe(false);
    expect(readdirSync(scratch)).toEqual([]);
  });

  it('shows the jobs as they were saved, and applies the present time before it delivers any', async () => {
    const saved = folder.file('aged.backup');
    const lifeMs = 3_600_000;
    await using real = await RealNodes.start();
    await real.client.topics.create('aged', {
      retention: { completedMs: lifeMs },
      deadRetention: { maxAgeMs: lifeMs },
      onExpiry: 'discard',
    });
    const original = real.client.topic('aged');
    await original.publishMany([{ body: 'completed' }, { body: 'dead' }, { body: 'redriven' }]);
    const [completed, ...dead] = await original.receive({ max: 3 });
    await Promise.all([completed?.ack(), ...dead.map((job) => job.reject('declined'))]);
    await original.publish('expired', { ttlMs: lifeMs });
    await original.publish('delayed', { delayMs: lifeMs });
    await real.run(['backup', 'save', saved]);
    // The command and its server run two hours later.
    writeFileSync(
      folder.file('later.cjs'),
      `const { now } = Date; Date.now = () => now() + ${2 * lifeMs};`,
    );

    await using cli = start(['open', saved], { NODE_OPTIONS: '--require ./later.cjs' });
    const { url, token } = await readAddress(cli);
    const run = (...args: string[]) => production.run(args, { url, env: { RRMQ_TOKEN: token } });
    expect(await run('dead', 'redrive', 'aged', '--search', 'redriven')).toMatchObject({
      code: 0,
    });
    expect((await run('peek', 'aged', '--state', 'completed')).out).toContain('completed');
    const { out } = await run('peek', 'aged', '--state', 'all', '-o', 'jsonl');
    for (const body of ['dead', 'redriven', 'expired', 'delayed'])
      expect(out).toContain(`"body":"${body}"`);

    await using client = connect(url, { token });
    const bodies: unknown[] = [];
    await using _ = client.topic('aged').consume((job) => void bodies.push(job.body));
    await client.backup.resume();
    await until('the jobs run', () => bodies.length >= 2);
    expect(new Set(bodies)).toEqual(new Set(['redriven', 'delayed']));
    cli.signal('SIGTERM');
    await cli.exited;
  });

  it.each([[['open', '--', 'true']], [['missing', 'orders']], [['verify']]])(
    'ignores what a preloaded module prints during %j',
    async (args) => {
      writeFileSync(
        folder.file('agent.cjs'),
        String.raw`process.stdout.write('{"url":1}\nstarted');`,
      );
      writeFileSync(
        folder.file('rrmq-2026-01-01T00-00-00.000Z-abc-1-1.backup'),
        readFileSync(backup),
      );
      await using cli = start(args, { NODE_OPTIONS: '--require ./agent.cjs', RRMQ_BACKUP_TO: '.' });
      expect((await cli.exited).code).toBe(0);
    },
  );

  it('shows its progress on a terminal', async () => {
    const ran = await production.run(['backup', 'open', backup, '--', 'true'], {
      isTerminal: true,
      env: { PATH: process.env['PATH'] ?? '' },
    });
    expect(ran).toMatchObject({ code: 0, err: expect.stringMatching(/restored .*100%/) });
  });
});

describe('a command', () => {
  it("gets the server's URL and token, and none of production's tokens", async () => {
    const secrets = ['TOKEN', 'ADMIN_TOKEN', 'ADMIN_TOKEN_FILE', 'CLUSTER_SECRET', 'LEASE_TOKEN'];
    const env = Object.fromEntries(secrets.map((name) => [`RRMQ_${name}`, 'of-production']));
    writeFileSync(folder.file('rrmq.env'), 'AWS_SECRET_ACCESS_KEY=of-production');
    const script = '"$0" "$1" peek orders -o json; env';
    const command = ['sh', '-c', script, process.execPath, RRMQ];
    await using cli = start(['open', backup, '--settings-file', 'rrmq.env', '--', ...command], {
      ...env,
      DATABASE_URL: 'kept',
    });
    expect((await cli.exited).code).toBe(0);
    expect(cli.stdout).toMatch(/^\[\n.*"hello"[^]*DATABASE_URL=kept/);
    expect(cli.stdout).not.toContain('of-production');
    expect(cli.stdout).not.toContain(`${production.url}\n`);
    expect(cli.stderr).toContain('opening the backup again repeats any jobs that ran');
  });

  it.each([
    [['sh', '-c', 'exit 42'], 42],
    [['sh', '-c', 'kill -KILL $$'], 137],
    [['no-such-program'], 1],
  ])('%j gives the exit code %i', async (command, code) => {
    await using cli = start(['open', backup, '--', ...command]);
    expect((await cli.exited).code).toBe(code);
    expect(readdirSync(scratch)).toEqual([]);
  });

  it('reaches the server without a proxy', async () => {
    const env = { HTTP_PROXY: 'http://127.0.0.1:1', no_proxy: 'internal' };
    await using cli = start(['open', backup, '--', 'sh', '-c', 'echo $no_proxy $NO_PROXY'], env);
    await cli.exited;
    expect(cli.stdout).toBe('internal,127.0.0.1 internal,127.0.0.1\n');
  });

  it('is not taken for the backup, and must follow "--"', async () => {
    const name = 'rrmq-2026-01-01T00-00-00.000Z-abc-1-1.backup';
    writeFileSync(folder.file(name), encodeBackup());
    await using cli = start(['open', '--', 'echo', '--until', '--', '-o'], { RRMQ_BACKUP_TO: '.' });
    expect((await cli.exited).code).toBe(0);
    expect(cli.stdout).toBe('--until -- -o\n');
    expect(await production.run(['backup', 'open', backup, 'echo'])).toMatchObject({ code: 2 });
  });
});

(process.platform === 'linux' ? describe : describe.skip)('no process or data stays behind', () => {
  const killGroup = (cli: Program): boolean => process.kill(-cli.pid, 'SIGKILL');

  it.each(['SIGINT', 'SIGTERM'] as const)('after %s', async (signal) => {
    await using cli = start(['open', backup]);
    await readAddress(cli);
    expect(isClean()).toBe(false);
    process.kill(-cli.pid, signal);
    expect((await cli.exited).code).toBe(0);
    expect(isClean()).toBe(true);
  });

  it.each([
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)('after %s, which the command gets too', async (signal, code) => {
    await using cli = start(['open', backup, '--', ...sleeper()]);
    await untilReady(cli);
    cli.signal(signal);
    expect((await cli.exited).code).toBe(code);
    await until('everything is gone', isClean);
  });

  it('after a command that still uses the server while it stops', async () => {
    const script = `trap '"$0" "$1" peek orders; exit 7' TERM; echo ready; while :; do sleep 1; done`;
    await using cli = start(['open', backup, '--', 'sh', '-c', script, process.execPath, RRMQ]);
    await untilReady(cli);
    cli.signal('SIGTERM');
    expect((await cli.exited).code).toBe(7);
    expect(cli.stdout).toContain('hello');
    expect(isClean()).toBe(true);
  });

  it('after a command that leaves a background job', async () => {
    const script = `"$0" -e 'setTimeout(() => {}, 120000)' "$1" &`;
    const command = ['sh', '-c', script, process.execPath, folder.path];
    await using cli = start(['open', backup, '--', ...command]);
    expect((await cli.exited).code).toBe(0);
    await until('everything is gone', isClean);
  });

  it('after a second signal', async () => {
    const command = ['sh', '-c', 'trap "echo noted" INT; echo ready; while :; do sleep 1; done'];
    await using cli = start(['open', backup, '--', ...command, folder.path]);
    await untilReady(cli);
    cli.signal('SIGINT');
    await until('the first signal arrives', () => cli.stdout.includes('noted'));
    cli.signal('SIGINT');
    expect((await cli.exited).code).toBe(130);
    await until('everything is gone', isClean);
  });

  it('after the CLI is killed with its process group', async () => {
    await using cli = start(['open', backup]);
    await readAddress(cli);
    killGroup(cli);
    await until('everything is gone', isClean);
  });

  it('after the CLI is killed while its command ignores SIGTERM', async () => {
    const program = `process.on('SIGTERM', () => {}); console.log('ready'); setTimeout(() => {}, 120000)`;
    await using cli = start(['open', backup, '--', process.execPath, '-e', program, folder.path]);
    await untilReady(cli);
    killGroup(cli);
    await until('everything is gone', isClean);
  });

  describe.each([['verify'], ['open'], ['missing', 'orders']])('if %s', (...command) => {
    /** Starts the command on a pipe that delivers only a part of the backup. */
    async function startStalled(): Promise<{ cli: Program; writer: FileHandle }> {
      expect(spawnSync('sh', ['-c', 'mkfifo pipe'], { cwd: folder.path }).status).toBe(0);
      const cli = start([...command, 'pipe']);
      const writer = await open(folder.file('pipe'), 'w');
      await writer.write(readFileSync(backup).subarray(0, -10));
      await until('the restore has a store', () =>
        readdirSync(scratch, { recursive: true }).some((name) => String(name).endsWith('.mdb')),
      );
      return { cli, writer };
    }

    it('is killed during the restore', async () => {
      const { cli, writer } = await startStalled();
      killGroup(cli);
      await writer.close();
      await until('everything is gone', isClean);
    });

    it.each(['SIGTERM', 'SIGHUP'])('is gone when its child gets %s', async (signal) => {
      const { cli, writer } = await startStalled();
      // A stopped CLI can neither clean up nor close the child's input.
      cli.signal('SIGSTOP');
      try {
        for (const pid of findProcesses(scratch)) process.kill(pid, signal);
        await until('the data is gone', () => readdirSync(scratch).length === 0);
      } finally {
        killGroup(cli);
        await writer.close();
      }
    });

    it('is interrupted during the restore', async () => {
      const { cli, writer } = await startStalled();
      cli.signal('SIGINT');
      // The writer keeps going until the CLI has stopped reading.
      await until('the CLI exits', async () => {
        await writer.write('x').catch(() => undefined);
        return !cli.isRunning;
      });
      await writer.close();
      expect(cli.exit?.code).not.toBe(0);
      expect(isClean()).toBe(true);
    });
  });

  it('after the kernel kills the server, which is its first choice', async () => {
    await using cli = start(['open', backup, '--', ...sleeper()]);
    await untilReady(cli);
    const [server = NaN] = findProcesses(scratch);
    expect(readProcessFile(server, 'oom_score_adj')).toBe('1000\n');
    // A process can restart itself with the flags of a small budget from Node.js 22.15 on.
    const hasSmallHeap = readProcessFile(server, 'cmdline').includes('--max-semi-space-size=');
    expect(hasSmallHeap).toBe('execve' in process);
    process.kill(server, 'SIGKILL');
    expect((await cli.exited).code).toBe(1);
    expect(cli.stderr).toContain('The temporary server was killed');
    await until('everything is gone', isClean);
  });
});

describe('rrmq backup missing', () => {
  it('does not take the overdue run of a schedule for a lost job', async () => {
    const countRuns = async () => (await production.client.schedules.get('tick')).counts.published;
    const before = await countRuns();
    await until('the saved schedule is overdue', async () => (await countRuns()) > before);
    await using cli = start(['missing', 'ticks', backup]);
    expect([(await cli.exited).code, cli.stdout]).toEqual([0, '']);
  });
});
