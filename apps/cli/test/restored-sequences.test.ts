// A restore raises the sequence numbers of every topic far above its publish count.
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import { Captured } from './support/shell.ts';

const DAY_MS = 86_400_000;
const TOPICS = ['list', 'dead', 'emptied', 'missing', 'expiry', 'recent', 'quiet', 'gone', 'bulk'];

let real: RealNodes;

const publish = (topic: string, ...bodies: string[]) =>
  real.client.topic(topic).publishMany(bodies.map((body) => ({ body })));

async function run(command: string): Promise<string> {
  const ran = await real.run(command.split(' '));
  expect(ran).toMatchObject({ code: 0 });
  return ran.out;
}

const parseBodies = (lines: string): unknown[] =>
  lines
    .split('\n')
    .slice(0, -1)
    .map((line) => (JSON.parse(line) as { body: unknown }).body);

beforeAll(async () => {
  real = await RealNodes.start();
  await using lost = await RealNodes.start();
  for (const name of TOPICS) {
    await lost.client.topics.create(name, { onExpiry: 'dead-letter' });
    await lost.client.topic(name).publish('old');
  }
  await lost.client.topic('bulk').publish('old');
  await lost.client.topics.create('ticks');
  const daily = { topic: 'ticks', everyMs: DAY_MS, message: { body: 'tick' } };
  await lost.client.schedules.put('daily', daily);
  await lost.client.schedules.run('daily');
  await lost.client.pop('ticks');
  const backup = lost.cluster.folder.file('a.backup');
  await lost.run(['backup', 'save', backup]);
  await run(`backup restore ${backup}`);
  await run('backup resume');
});

afterAll(() => real[Symbol.asyncDispose]());

describe('after a restore', () => {
  it('lists, searches and exports the jobs from before and after it', async () => {
    await publish('list', 'new1', 'new2');
    const { stats } = await real.client.topics.get('list');
    const last = JSON.parse(await run('peek list --order newest -n 1 -o jsonl')) as {
      sequence: number;
    };
    expect(last.sequence).toBeGreaterThan(stats.published);
    expect(await run('peek list')).toBe('old\nnew1\nnew2\n');
    expect(parseBodies(await run('search list new -o jsonl'))).toEqual(['new1', 'new2']);
    const file = real.cluster.folder.file('list.jsonl');
    await run(`peek list --export ${file}`);
    expect(parseBodies(await readFile(file, 'utf8'))).toEqual(['old', 'new1', 'new2']);
  });

  it('lists dead letters that are newer than every unfinished job', async () => {
    await publish('dead', 'new1', 'new2');
    for (const search of ['new2', 'new1'])
      await real.client.jobs.reject({ topic: 'dead', state: 'ready', search });
    expect(await run('dead ls dead')).toBe('new1\nnew2\n');
    expect(parseBodies(await run('dead ls dead --export -'))).toEqual(['new1', 'new2']);
  });

  it('lists a topic whose newest jobs have left', async () => {
    await publish('emptied', 'new1', 'new2');
    await real.client.jobs.delete({ topic: 'emptied', state: 'ready', search: 'new2' });
    expect(await run('peek emptied')).toBe('old\nnew1\n');
    await real.client.topics.purge('emptied');
    expect(await run('peek emptied')).toBe('');
  });

  it('reports only the jobs of a backup that the cluster lacks', async () => {
    await publish('missing', 'new1', 'new2', 'new3');
    const backup = real.cluster.folder.file('b.backup');
    await run(`backup save ${backup}`);
    await real.client.jobs.delete({ topic: 'missing', state: 'ready', search: 'new3' });
    expect(parseBodies(await run(`backup missing missing ${backup}`))).toEqual(['new3']);
  });

  it('asks before it discards expiring jobs', async () => {
    await real.client.topic('expiry').publish('new', { ttlMs: DAY_MS });
    expect(await real.run(['topic', 'set', 'expiry', '--on-expiry', 'discard'])).toMatchObject({
      code: 2,
      err: expect.stringContaining('deletes 1 job on expiry'),
    });
  });

  it('knows that the job of an earlier schedule run has completed', async () => {
    const { runs } = await real.client.schedules.get('daily');
    expect(runs).toMatchObject([{ job: { state: 'completed' } }]);
  });

  it('estimates the progress of a bulk action on both sides of the gap', async () => {
    await publish('bulk', 'new1', 'new2');
    const step = async (limit: number): Promise<unknown> => {
      const response = await fetch(`${real.url}/v1/topics/bulk/bulk?dryRun=true`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify({ action: 'delete', state: 'ready', limit }),
      });
      return response.json();
    };
    expect(await step(1)).toMatchObject({ progress: 0.25 });
    expect(await step(3)).toMatchObject({ progress: 0.75 });
  });
});

describe('rrmq tail after a restore', () => {
  /** Waits for the output `recent`, publishes a job and waits for it. Resolves to standard error. */
  async function follow(topic: string, number: number, recent: string): Promise<string> {
    const [stop, stdout] = [new AbortController(), new Captured()];
    const args = ['tail', topic, '-n', String(number), '--interval', '10ms'];
    const ran = real.run(args, { stdout, stop: stop.signal });
    try {
      await until('the recent jobs', () => stdout.text === recent);
      await publish(topic, 'next');
      await until('the next job', () => stdout.text === `${recent}next\n`);
    } finally {
      stop.abort();
    }
    return (await ran).err;
  }

  it('starts with the requested number of jobs', async () => {
    await publish('recent', 'a', 'b', 'c');
    expect(await follow('recent', 2, 'b\nc\n')).toBe('');
  });

  it('does not report the skipped sequence numbers as jobs', async () => {
    expect(await follow('quiet', 10, 'old\n')).toBe('');
  });

  it('counts the jobs that have left, including the newest one', async () => {
    await publish('gone', 'x1', 'kept', 'x2');
    await real.client.jobs.delete({ topic: 'gone', state: 'ready', search: 'x' });
    expect(await follow('gone', 10, 'old\nkept\n')).toBe(
      '(Skipped 2 jobs that had already left the topic.)\n',
    );
  });
});
