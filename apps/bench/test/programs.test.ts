import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'rrmq-bench-'));
const data = join(folder, 'data');

/** Flags for a short single-node run. */
const short = ['--rounds=1', '--seconds=0.5', '--warm-up-seconds=0.1', '--nodes=1'];

interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

function run(args: readonly string[], signalOn?: string, env = process.env): Promise<Outcome> {
  const child = spawn(process.execPath, [program, ...args], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  const collect = (chunk: Buffer) => {
    output += chunk.toString();
    if (signalOn !== undefined && output.includes(signalOn)) child.kill('SIGINT');
  };
  child.stdout.on('data', collect);
  child.stderr.on('data', collect);
  return new Promise((resolve) => child.on('close', (code) => resolve({ code, output })));
}

beforeAll(() => {
  if (!existsSync(program)) throw new Error(`${program} is missing. Run "pnpm build" first.`);
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe('the bench command', () => {
  it('keys accounts for every message, writes JSON and leaves nothing behind', async () => {
    const json = join(folder, 'keys.json');
    const sizes = ['--count=500', '--keys=50', '--rounds=1', '--nodes=1'];
    const { code, output } = await run(['keys', ...sizes, `--directory=${data}`, `--json=${json}`]);
    expect(output).toMatch(/^backlog +CPU ratio.*\n.*\nplain .*\nkeys .*\nunique-keys /m);
    expect(code).toBe(0);
    const { tables } = JSON.parse(readFileSync(json, 'utf8')) as {
      tables: { 'consumed/s': number }[][];
    };
    expect(tables[0]?.[0]?.['consumed/s']).toBeGreaterThan(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('memory reports each phase for both budgets', async () => {
    const sizes = [
      '--jobs=100',
      '--producers=100',
      '--phases=real,backlog,backup,producers',
      '--nodes=1',
    ];
    const { code, output } = await run(['memory', ...sizes, `--directory=${data}`]);
    expect(output.match(/^(\w+) +2,048 +\d.*\n\1 +256 +\d/gm)).toHaveLength(4);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('heap samples the live heap after each part of its jobs', async () => {
    const sizes = ['--lone-jobs=5', '--jobs=2000', '--samples=2', '--rest-seconds=0', '--nodes=1'];
    const { code, output } = await run(['heap', ...sizes, `--directory=${data}`]);
    expect(output).toMatch(/^5 lone jobs +\d.*\n1,000 jobs +\d.*\n2,000 jobs +\d/m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });
});

// `pnpm test:long bench` sets the variable.
const isLong = process.env['RRMQ_TEST_LONG'] === '1';

(isLong ? describe : describe.skip)('the other benchmarks', () => {
  it('year passes its checks through every incident, and draws a chart', async () => {
    const chart = join(folder, 'year.svg');
    const args = ['year', '--days=14', '--jobs=100', '--backlog=500', `--chart=${chart}`];
    const { code, output } = await run([...args, `--directory=${data}`], undefined, {
      PATH: folder,
    });
    expect(output).toContain('Backups go to a directory');
    expect(output).toContain('All checks passed.');
    expect(code).toBe(0);
    expect(readFileSync(chart, 'utf8')).toContain('14 simulated days');
    expect(readdirSync(data)).toEqual([]);
  });

  it('compare skips systems that are not installed and runs the job workloads', async () => {
    const brief = ['--rounds=1', '--seconds=0.1', '--warm-up-seconds=0.1', '--quiet-seconds=0'];
    const args = ['compare', '--peers=bullmq', '--work=awaited,real,workers,flow', ...brief];
    const { code, output } = await run([...args, `--directory=${data}`], undefined, {
      PATH: folder,
    });
    expect(output).toContain('Skipping BullMQ. The program "redis-server" was not found on PATH.');
    for (const table of [
      '32 callers',
      'real jobs',
      'real jobs with progress',
      'worker, concurrency 20',
      "worker with the guide's settings, concurrency 20",
      'consume, one client',
    ]) {
      expect(output).toMatch(new RegExp(`${table} +ratio.*\\n.*\\nRRMQ +1 +\\d`));
    }
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('compare swaps two builds halfway, and reports the rounds of both halves', async () => {
    const checkout = fileURLToPath(new URL('../../..', import.meta.url));
    const work = ['--work=flow', `--from=${checkout}`, '--quiet-seconds=0', `--directory=${data}`];
    const { code, output } = await run(['compare', ...short, ...work], undefined, { PATH: folder });
    expect(output.match(/^before from /gm)).toHaveLength(2);
    expect(output).toMatch(/^publish, one client .*\n.*\nRRMQ +1 .* 4\/4\nbefore +\d.* 4\/4$/m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('compare counts the work of a light job, and measures idle consumers', async () => {
    const json = join(folder, 'light.json');
    // At least one round must be free of shared writes.
    const light = ['--warm-up-jobs=300', '--rounds=4'];
    const work = ['--peers=bullmq', '--work=idle,light,light-new', '--quiet-seconds=0', ...short];
    const args = ['compare', ...work, ...light, `--directory=${data}`, `--json=${json}`];
    const { code, output } = await run(args, undefined, { PATH: folder });
    expect(output).toMatch(/^200 idle consumers +server CPU %.*\n.*\nRRMQ +\d/m);
    expect(code).toBe(0);
    const { tables } = JSON.parse(readFileSync(json, 'utf8')) as {
      tables: { requests: number; entries: number; 'syncs per node': number[] }[][];
    };
    const counts = tables.slice(2).flat();
    expect(counts).toHaveLength(2);
    for (const { requests, entries, 'syncs per node': syncs } of counts)
      expect(Math.min(requests, entries, ...syncs)).toBeGreaterThan(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('fleet measures each kind of workload beside the ideal schedule', async () => {
    const work = [
      '--work=blocking-concurrent,urgent,pause,distant-limited',
      '--systems=javascript',
    ];
    const { code, output } = await run(['fleet', ...work, '--nodes=1', `--directory=${data}`]);
    expect(output).toMatch(/^blocking-concurrent +time ÷ ideal +[1-9][\d.]* +1$/m);
    expect(output).toMatch(/^urgent +median wait, ms +[\d,.]+ +7\.96$/m);
    expect(output).toMatch(/^pause +jobs started +\d+ +0$/m);
    expect(output).toMatch(/^distant-limited +time ÷ ideal +[1-9][\d.]* +1$/m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('quota runs three topics against the mock provider', async () => {
    const sizes = ['--period-seconds=1', '--periods=1', '--nodes=1', '--sdks=javascript'];
    const { code, output } = await run([
      'quota',
      '--estimates=true',
      ...sizes,
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^true +[1-9][\d,]* +\d+ +[\d.]+ +[\d.]+ +[\d ]+$/m);
    expect(code).toBe(0);
  });

  it('batches drains a backlog in full batches', async () => {
    const sizes = ['--size=50', '--batches=10', '--rounds=1', '--warm-up-rounds=0', '--nodes=1'];
    const { code, output } = await run([
      'batches',
      '--work=empty',
      ...sizes,
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^consumeBatch, maxSize 50 +\S+ +50\b.*\nconsume, concurrency 50 /m);
    expect(code).toBe(0);
  });

  it('fan-out checks the results of a parent, and reports time and memory', async () => {
    const sizes = ['--children=3000', '--warm-up-children=10', '--rounds=1', '--quiet-seconds=0'];
    const args = ['fan-out', '--systems=javascript', ...sizes, `--directory=${data}`];
    const { code, output } = await run(args);
    expect(output).toMatch(/^3,000 children +ms .*\n.*\nRRMQ, JavaScript( +[\d,.]+ +1){3}$/m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('neighbors reports each kind of small job beside each operation', async () => {
    const sizes = ['--children=300', '--samples=2', '--quiet-seconds=0'];
    const { code, output } = await run(['neighbors', ...sizes, `--directory=${data}`]);
    expect(output.match(/^(Cancel|Redrive|Complete) the parent +\d/gm)).toHaveLength(12);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('features compares a feature with its baseline', async () => {
    const work = ['--work=crash-limit,list-by-key,until-empty', '--sizes=small', '--rounds=1'];
    const { code, output } = await run(['features', ...work, `--directory=${data}`]);
    expect(output).toMatch(
      /^crash-limit +20,000 jobs +total CPU +\d.*\nlist-by-key .*\nuntil-empty /m,
    );
    expect(output).not.toContain('–');
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('import times the SDK and BullMQ', async () => {
    const { code, output } = await run(['import', '--rounds=1', `--directory=${data}`]);
    expect(output).toMatch(/^RRMQ +[\d,.]+ +1 .*\nBullMQ +\d/m);
    expect(code).toBe(0);
  });

  it('output accounts for every token and stalls readers', async () => {
    const tokens = ['--jobs=3', '--seconds=0.2', '--warm-up-seconds=0.1', '--nodes=1'];
    const stalls = ['--stalled=2', '--stall-seconds=0.1', '--output-mib=1'];
    const { code, output } = await run(['output', ...tokens, ...stalls, `--directory=${data}`]);
    expect(output).toMatch(/^jobs +tokens .*\n.*\n3 +30 +150 /m);
    expect(output).toMatch(/^worker .*\nreaders .*\nleader /m);
    expect(output).toMatch(/^stalled readers +accepted .*\n.*\n2 +2 /m);
    expect(code).toBe(0);
  });

  it('scale fills a cluster and compares it with an empty one', async () => {
    const sizes = ['--retained=300', '--waiting=20'];
    const { code, output } = await run(['scale', ...short, ...sizes, `--directory=${data}`]);
    expect(output).toMatch(/^retained jobs +300 .*\nwaiting durable jobs +20 /m);
    expect(output).toMatch(/^empty +1 .*\nfilled +\d/m);
    expect(code).toBe(0);
  });

  it('data-check compares real jobs with and without a check', async () => {
    const { code, output } = await run([
      'data-check',
      ...short,
      '--retained=300',
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^not checking +1 .*\nchecking +\d/m);
    expect(output).toMatch(/^the check is complete +\d/m);
    expect(code).toBe(0);
  });

  it('backup measures light traffic with and without a backup', async () => {
    const sizes = ['--jobs=300', '--rounds=1', '--seconds=0.2', '--warm-up-seconds=0.1'];
    const { code, output } = await run(['backup', ...sizes, `--directory=${data}`]);
    expect(output).toMatch(/^directory +\d[^]*^none +\d/m);
    expect(code).toBe(0);
  });

  it('report stops its section and cleans up after Ctrl-C', async () => {
    const args = ['report', '--sections=real-one-node', `--directory=${data}`];
    const { code, output } = await run(args, 'its single server has synced');
    expect(output).toContain('## real-one-node: pnpm bench compare ');
    expect(code).toBe(130);
    expect(readdirSync(data)).toEqual([]);
  });

  it('torture saves, restores and compares a backup', async () => {
    const { code, output } = await run([
      'torture',
      '--fault=backup',
      '--load=none',
      '--backlog=500',
      '--topics=4',
      '--publishers=4',
      '--steady-seconds=0.2',
      '--nodes=1',
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^backup: messages +1 +[\d,]{3}/m);
    expect(output).toContain('No violations found.');
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('torture kills leaders under load without lost messages, double acks or failed calls', async () => {
    const { code, output } = await run([
      'torture',
      '--fault=bounce',
      '--load=consumers',
      '--rounds=2',
      '--calm-seconds=1',
      '--rate=50',
      '--call-seconds=60', // Allows for an overloaded machine.
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^fault bounce +2$/m);
    expect(output).toContain('No violations found.');
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('torture finds no violation when clients lose connections and a worker', async () => {
    // Each fault lasts until the clients have recovered, so the test needs no tight time limit.
    const { code, output } = await run([
      'torture',
      '--fault=black-hole,forget,proxy-restart,worker-crash',
      '--load=none',
      '--calm-seconds=0.1',
      '--stall-seconds=120',
      '--call-seconds=120',
      `--directory=${data}`,
    ]);
    expect(output).toContain('No violations found.');
    expect(output).toContain('black-hole: watch stalled');
    expect(code).toBe(0);
  });

  it('torture skips the disk fault with a notice if it cannot mount a tmpfs', async () => {
    const args = ['torture', '--fault=disk', `--directory=${data}`];
    const { code, output } = await run(args, undefined, { PATH: folder });
    expect(output).toContain('Skipping the "disk" fault');
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });
});
