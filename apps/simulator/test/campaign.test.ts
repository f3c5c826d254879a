import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { Worker } from '../src/campaign/worker.ts';

const program = join(import.meta.dirname, '../dist/main.js');

function simulate(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [program, ...args], { encoding: 'utf8', timeout: 1_800_000 });
}

it('a seed is deterministic', () => {
  const { stdout } = simulate('--short', '--seed', '7', '--twice');
  expect(stdout).toMatch(/trace [0-9a-f]{8}/);
  expect(stdout).toContain('The second run was identical.');
});

it('a worker fails the current seed when its process dies, and starts a new process for the next seed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'rrmq-worker-'));
  const dying = join(folder, 'dying.mjs');
  writeFileSync(dying, "process.on('message', ({ seed }) => process.exit(seed));");
  using worker = new Worker(dying);
  const results = await Promise.all([worker.run({ seed: 3 }), worker.run({ seed: 4 })]);
  rmSync(folder, { recursive: true });
  expect(results).toMatchObject([
    { ok: false, error: 'The worker process exited unexpectedly (exit code 3).' },
    { ok: false, error: 'The worker process exited unexpectedly (exit code 4).' },
  ]);
});

describe('a campaign', () => {
  it('reports the same totals for any number of workers', () => {
    const folder = mkdtempSync(join(tmpdir(), 'rrmq-campaign-'));
    const tallies = ['1', '2'].map((workers) => {
      const out = join(folder, `${workers}.json`);
      const seeds = ['--seeds', '2', '--workflows', '--workers', workers, '--out', out];
      expect(simulate(...seeds)).toMatchObject({ status: 0 });
      return { ...(JSON.parse(readFileSync(out, 'utf8')) as object), tookMs: 0 };
    });
    rmSync(folder, { recursive: true });
    expect(tallies[0]).toMatchObject({ seeds: 2, failures: [] });
    expect(tallies[1]).toEqual(tallies[0]);
  });

  it('prints partial results when it is interrupted', async () => {
    const limits = ['--minutes', '5', '--from', '1', '--workers', '2'];
    const child = spawn(process.execPath, [program, '--short', ...limits]);
    let stdout = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    await once(child.stdout, 'data');
    child.kill('SIGINT');
    const [code] = (await once(child, 'exit')) as [number | null];
    expect(stdout).toContain('Starting at seed 1.');
    expect(stdout).toContain('No seeds failed.');
    expect(code).toBe(0);
  });

  it.each([
    [['--seed', 'x'], 'It must be a positive integer'],
    [['--minutes', '-1'], 'It must be a number greater than 0'],
    [['--nonsense'], 'unknown option'],
  ])('rejects the arguments %j', (args, words) => {
    const { status, stderr } = simulate(...args);
    expect(status).toBe(1);
    expect(stderr).toContain(words);
  });
});
