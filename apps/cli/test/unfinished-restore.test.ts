import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;
let folder: string;

beforeAll(async () => {
  [real, folder] = await Promise.all([RealNodes.start(), mkdtemp(join(tmpdir(), 'rrmq-cli-'))]);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

async function run(...args: string[]): Promise<string> {
  const result = await real.run(args);
  expect(result).toMatchObject({ code: 0 });
  return result.out;
}

/** The leader reuses its list for a second, so a change takes a moment to appear. */
async function waitForProblems(summaries: RegExp): Promise<void> {
  await until(`the problems match ${summaries}`, async () => {
    const { problems } = await real.client.problems();
    return summaries.test(problems.map(({ summary }) => summary).join('\n'));
  });
}

it('ends the problem of a restore with explicit pauses, but not with rrmq apply', async () => {
  const { topics, schedules } = real.client;
  const [backup, config] = [join(folder, 'a.backup'), join(folder, 'rrmq.yaml')];
  await topics.create('reports');
  await schedules.put('daily', { topic: 'reports', everyMs: 86_400_000, message: { body: 'a' } });
  await run('backup', 'save', backup);
  await topics.update('reports', { concurrency: 3 });
  await schedules.put('daily', { topic: 'reports', everyMs: 3_600_000, message: { body: 'b' } });
  await writeFile(config, await run('export'));
  await schedules.delete('daily');
  await topics.delete('reports');

  await run('backup', 'restore', backup, '--paused');
  await run('apply', '-f', config);
  expect(await schedules.get('daily')).toMatchObject({ everyMs: 3_600_000 });
  await waitForProblems(/^A restore is unfinished.* 1 topic, as well as 1 schedule\.$/);

  await run('topic', 'pause', 'reports', '--only', 'receiving');
  await waitForProblems(/^A restore is unfinished, and still pauses 1 schedule\.$/);
  await run('schedule', 'pause', 'daily');
  await waitForProblems(/^$/);

  expect(await run('backup', 'resume')).toBe('0\t0\n');
  expect((await topics.get('reports')).paused).toEqual({ publishing: false, receiving: true });
  expect((await schedules.get('daily')).paused).toBe(true);
});

it('asks on a terminal before a pause replaces the pause of a restore', async () => {
  await using own = await RealNodes.start();
  const { topics } = own.client;
  const backup = join(folder, 'b.backup');
  const names = ['orders', 'mails'];
  for (const name of names) await topics.create(name);
  await own.run(['backup', 'save', backup]);
  for (const name of names) await topics.delete(name);
  await own.run(['backup', 'restore', backup]);
  const pause = (answer: string, ...args: string[]) =>
    own.run(['topic', 'pause', ...args], {
      isTerminal: true,
      isStdinTerminal: true,
      stdin: [`${answer}\n`],
    });
  const unasked = { code: 0, err: '' };

  const question = expect.stringContaining('leaves the topic paused');
  for (const flags of [[], ['--both'], ['--only', 'receiving']])
    expect(await pause('n', 'orders', ...flags)).toMatchObject({ code: 1, err: question });
  expect(await pause('n', 'orders', '--only', 'publishing')).toMatchObject(unasked);
  expect(await pause('n', 'orders', '--key', 'acme')).toMatchObject(unasked);
  expect((await topics.get('orders')).paused.byRestore).toBe(true);

  expect(await pause('y', 'orders')).toMatchObject({ code: 0, err: question });
  expect(await pause('n', 'mails', '--yes')).toMatchObject(unasked);
  for (const name of names) expect((await topics.get(name)).paused.byRestore).toBeUndefined();
  expect(await pause('n', 'orders')).toMatchObject(unasked);
});
