import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'rrmq-bench-'));
const data = join(folder, 'data');

/** Flags for a short single-node run. These tests check the program, and `bench smoke` covers three nodes. */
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
  it('put loads a cluster and an echo server, prints ratios, writes JSON and leaves nothing behind', async () => {
    const json = join(folder, 'put.json');
    const { code, output } = await run([
      'put',
      ...short,
      '--connections=4',
      `--directory=${data}`,
      `--json=${json}`,
    ]);
    expect(output).toMatch(/connections +ratio +requests\/s/);
    expect(output).toContain('1/1');
    expect(code).toBe(0);
    const { tables } = JSON.parse(readFileSync(json, 'utf8')) as { tables: { ratio: number }[][] };
    expect(tables.at(-1)?.[0]?.ratio).toBeGreaterThan(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('Ctrl-C ends a run early and cleans up', async () => {
    const { code } = await run(['put', '--directory', data], 'durable write latency');
    expect(code).toBe(130);
    expect(readdirSync(data)).toEqual([]);
  });

  it('--help lists every command', async () => {
    const { code, output } = await run(['--help']);
    expect(code).toBe(0);
    const named = [...output.matchAll(/^ {2}([\w-]+) \[options\]/gm)].map(([, name]) => name);
    expect(named.join(' ')).toBe(
      'report put sdk traffic compare python sqs outbox steps sequences output growth scale idle queue entries leader catch-up budget reclaim smoke torture',
    );
  });

  it('put --help explains its options', async () => {
    const { code, output } = await run(['put', '--help']);
    expect(code).toBe(0);
    expect(output).toContain('Usage: bench put [options]');
    expect(output).toContain('--warm-up-seconds <n>');
  });

  it('an out-of-range number is rejected', async () => {
    const { code, output } = await run(['put', '--rounds', '0']);
    expect(code).toBe(1);
    expect(output).toContain('It must be a whole number from 1 to 100.');
  });
});

// `pnpm test:long bench` sets the variable.
const isLong = process.env['RRMQ_TEST_LONG'] === '1';

(isLong ? describe : describe.skip)('the other benchmarks', () => {
  it('sdk publishes and consumes through the client, and leaves nothing behind', async () => {
    const { code, output } = await run(['sdk', ...short, `--directory=${data}`]);
    expect(output).toMatch(/^consume and ack +[\d,.]+ +[\d.]+ +100,000/m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('sqs sends, receives and deletes single messages and batches', async () => {
    const { code, output } = await run(['sqs', '--alone', ...short, `--directory=${data}`]);
    expect(output.match(/^RRMQ .* 1\/1$/gm)).toHaveLength(4);
    expect(code).toBe(0);
  });

  it('sdk --awaited compares the SDK with node:http', async () => {
    const { code, output } = await run(['sdk', '--awaited', ...short, `--directory=${data}`]);
    expect(output).toMatch(/^SDK +[\d.]+ .*\nnode:http +1 /m);
    expect(code).toBe(0);
  });

  it('traffic accounts for every message and prints CPU time relative to the first variant', async () => {
    const sizes = ['--count=1500', '--warm-up-count=10', '--keys=500', '--rounds=1', '--nodes=1'];
    const variants = '--variants=plain,keys-attributes-dedup';
    const { code, output } = await run(['traffic', variants, ...sizes, `--directory=${data}`]);
    expect(output).toMatch(/^backlog +CPU ratio.*\n.*\nplain +1 .*\nkeys-attributes-dedup +\d/m);
    expect(output).toMatch(/^steady +CPU ratio/m);
    expect(code).toBe(0);
  });

  it('compare skips systems that are not installed and runs the job workloads', async () => {
    const brief = ['--rounds=1', '--seconds=0.1', '--warm-up-seconds=0.1', '--quiet-seconds=0'];
    const args = ['compare', '--peers=bullmq', '--work=awaited,real,workers,latency', ...brief];
    const { code, output } = await run([...args, `--directory=${data}`], undefined, {
      PATH: folder,
    });
    expect(output).toContain('Skipping BullMQ. The program "redis-server" was not found on PATH.');
    for (const table of [
      '32 callers',
      'real jobs',
      'real jobs with progress',
      'concurrency 20',
      'publish to handler',
    ]) {
      expect(output).toMatch(new RegExp(`${table} +ratio.*\\n.*\\nRRMQ +1 +\\d`));
    }
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('compare counts the work of a light job, and measures idle consumers', async () => {
    const json = join(folder, 'light.json');
    const work = ['--peers=bullmq', '--work=idle,light,light-new', '--quiet-seconds=0', ...short];
    const args = ['compare', ...work, `--directory=${data}`, `--json=${json}`];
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

  it('idle --import times the SDK and BullMQ', async () => {
    const { code, output } = await run(['idle', '--import', '--runs=1', `--directory=${data}`]);
    expect(output).toMatch(/^RRMQ +[\d,.]+ +1 .*\nBullMQ +\d/m);
    expect(code).toBe(0);
  });

  it('leader measures limit changes and long polls', async () => {
    const sizes = ['--keys=50', '--waiting=3', '--rounds=1', '--seconds=0.1', '--nodes=1'];
    const args = ['leader', '--cases=key-limits,long-polls', ...sizes, `--directory=${data}`];
    const { code, output } = await run(args);
    expect(output).toMatch(/^rate +50 +\d.*\nconcurrency +50 +\d/m);
    expect(output).toMatch(/^0 +64 .*\n3 +64 /m);
    expect(code).toBe(0);
  });

  it('sequences counts the CPU time and the bytes of children and sleeps', async () => {
    const sizes = ['--length=1', '--workers=2', '--rounds=1', '--nodes=1'];
    const json = join(folder, 'sequences.json');
    const { code } = await run(['sequences', ...sizes, `--directory=${data}`, `--json=${json}`]);
    expect(code).toBe(0);
    const { tables } = JSON.parse(readFileSync(json, 'utf8')) as {
      tables: Record<string, number>[][];
    };
    const [[children, sleeps] = [], [comparison] = []] = tables;
    // A worker sends each 1 KB result once and receives it once.
    expect(children?.['bytes/step']).toBeGreaterThan(2000);
    expect(sleeps?.['bytes ratio']).toBeGreaterThan(1);
    expect(comparison?.['time ratio']).toBeGreaterThan(0);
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

  it('report stops its section and cleans up after Ctrl-C', async () => {
    const args = ['report', '--sections=real-one-node', `--directory=${data}`];
    const { code, output } = await run(args, 'its single server has synced');
    expect(output).toContain('## real-one-node: pnpm bench compare ');
    expect(code).toBe(130);
    expect(readdirSync(data)).toEqual([]);
  });

  it('budget finds every hop of a call', async () => {
    const { code, output } = await run([
      'budget',
      '--calls=20',
      '--nodes=1',
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^result to return +\d/m);
    expect(code).toBe(0);
  });

  it('raft starts a group, proposes entries and leaves nothing behind', async () => {
    const group = ['--nodes=3', '--entry-bytes=64'];
    const { code, output } = await run(['raft', ...short, ...group, `--directory=${data}`]);
    expect(output).toMatch(/^64 B +[\d.,]+ .* 1\/1$/m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('backup saves, restores and compares', async () => {
    const { code, output } = await run([
      'backup',
      '--messages=500',
      '--topics=4',
      '--connections=4',
      '--load-seconds=0.2',
      '--nodes=1',
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^backup: messages +1 +[\d,]{3}/m);
    expect(output).toContain('No violations found.');
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('latency finds the peak rate and loads both servers at a percentage of it', async () => {
    const { code, output } = await run([
      'latency',
      ...short,
      '--percents=20',
      `--directory=${data}`,
    ]);
    expect(output).toMatch(/^20% RRMQ +[\d,.]+ +[\d,.]+ .* 1\/1 /m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('drain receives the whole backlog', async () => {
    const sizes = ['--messages=2000', '--consumers=2', '--nodes=1'];
    const { code, output } = await run(['drain', ...sizes, `--directory=${data}`]);
    expect(output).toMatch(/^2 +[\d,.]+ +[\d,.]+ +0 /m);
    expect(code).toBe(0);
    expect(readdirSync(data)).toEqual([]);
  });

  it('idle reports no log entries while schedules and rate-limited keys are waiting', async () => {
    const held = ['--schedules=150', '--limited-keys=1200', '--nodes=1'];
    const brief = ['--seconds=1', '--settle-seconds=0.1'];
    const { code, output } = await run(['idle', ...held, ...brief, `--directory=${data}`]);
    expect(output).toMatch(/^0 leader +0 /m);
    expect(code).toBe(0);
  });

  it('takeover kills leaders under load without lost messages, double acks or failed calls', async () => {
    const { code, output } = await run([
      'takeover',
      '--seconds=0.1',
      '--rounds=2',
      '--every-seconds=1',
      '--rate=50',
      '--patience-seconds=60', // Allows for an overloaded machine.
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
