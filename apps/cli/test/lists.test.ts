import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

const COUNT = 120;

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  const { client } = real;
  const jobs = Array.from({ length: COUNT }, (_, index) => ({ body: `job-${index}` }));
  for (const topic of ['ready', 'dead', 'steps']) await client.topics.create(topic);
  for (const topic of ['ready', 'dead']) await client.topic(topic).publishMany(jobs);
  await client.jobs.reject({ topic: 'dead', state: 'ready' });
  const steps = [{ name: 'only', topic: 'steps', body: 1 }];
  await Promise.all(jobs.map(() => client.flows.publish(steps)));
});

afterAll(() => real[Symbol.asyncDispose]());

const countLines = (text: string): number => text.split('\n').length - 1;

describe.each([
  ['peek ready', 10],
  ['dead ls dead', 50],
  ['dead ls --all-topics', 50],
  ['search ready job-', 20],
  ['search --all-topics job- --state dead', 20],
  ['flow ls', 50],
])('rrmq %s', (line, limit) => {
  const run = (flags: string[], isTerminal = false) =>
    real.run([...line.split(' '), ...flags], { isTerminal });

  it('lists everything in a pipe, unless -n is passed', async () => {
    expect(countLines((await run([])).out)).toBe(COUNT);
    expect(countLines((await run(['-o', 'jsonl'])).out)).toBe(COUNT);
    expect(JSON.parse((await run(['-o', 'json'])).out)).toHaveLength(COUNT);
    expect(countLines((await run(['-o', 'table'])).out)).toBeGreaterThan(COUNT);
    const cut = await run(['-n', '3']);
    expect([countLines(cut.out), cut.err]).toEqual([3, '']);
  });

  it('says on a terminal that the list was cut', async () => {
    expect((await run([], true)).out).toContain('Pass a larger -n');
    const json = await run(['-o', 'json'], true);
    expect(JSON.parse(json.out)).toHaveLength(limit);
    expect(json.err).toContain('Pass a larger -n');
    expect((await run(['-n', '500'], true)).out).not.toContain('Pass a larger -n');
  });
});

describe('an empty value', () => {
  it.each([
    'cancel ready --yes --key ',
    'cancel ready ',
    'topic purge --yes ',
    ...'key search reason cause attribute waits-for since until state older-than'
      .split(' ')
      .map((flag) => `topic purge ready --yes --${flag} `),
    'dead purge --yes ',
    'dead redrive dead ',
    'dead redrive dead --to ',
    'dead redrive dead --max ',
    'jobs reject ready --yes --state all ',
    'jobs run-now ready ',
    'move start ready --to ',
    'flow cancel --yes ',
    'schedule ls --topic ',
    'workers --topic ',
  ])('at the end of "rrmq %s" is a usage error', async (line) =>
    expect(await real.run(line.split(' '))).toMatchObject({ code: 2, out: '' }),
  );
});
