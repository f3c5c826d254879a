import { expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

const UNCHANGED = { code: 0, out: '', err: '' };

const apply = (on: RealNodes, file: object) =>
  on.run(['apply', '-f', '-'], { stdin: [JSON.stringify(file)] });

const exportFile = async (on: RealNodes): Promise<{ topics: object }> =>
  JSON.parse((await on.run(['export', '-o', 'json'])).out) as { topics: object };

/** Receives like a worker of tasks, and returns the attempts and the crashes that the topic allows. */
async function readTaskLimits(on: RealNodes, topic: string): Promise<unknown[]> {
  const response = await fetch(`${on.url}/v1/topics/${topic}/receive`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ tasks: true, waitMs: 0 }),
  });
  expect(await response.json()).toMatchObject({ messages: [] });
  const { maxFailures, maxCrashes } = (await on.client.topics.get(topic)).settings;
  return [maxFailures, maxCrashes];
}

it('keeps the attempts of tasks through an export and an apply', async () => {
  await using nodes = await RealNodes.start(1);
  const topics = {
    crashes: { maxCrashes: 3 },
    ten: { maxFailures: 10 },
    unset: { keys: { concurrency: 4 } },
  };
  expect(await apply(nodes, { topics })).toMatchObject({ code: 0 });
  const readAll = (on: RealNodes) =>
    Promise.all(Object.keys(topics).map((name) => readTaskLimits(on, name)));
  const once = [1, 3];
  const ten = [10, undefined];
  expect(await readAll(nodes)).toEqual([once, ten, once]);

  const file = await exportFile(nodes);
  expect(file.topics).toEqual(topics);
  expect(await apply(nodes, file)).toEqual(UNCHANGED);
  await using fresh = await RealNodes.start(1);
  await apply(fresh, file);
  expect(await readAll(fresh)).toEqual([once, ten, once]);

  await apply(fresh, { topics: { ten: {}, unset: { maxFailures: 10 } } });
  expect(await readAll(fresh)).toEqual([once, once, ten]);
});

it('reports that `topic set` gives tasks the ten attempts of a handler', async () => {
  await using nodes = await RealNodes.start(1);
  await nodes.client.topics.create('billing');
  const set = async (value: string): Promise<string> =>
    (await nodes.run(['topic', 'set', 'billing', '--max-failures', value])).out;
  expect(await set('10')).toBe('max failures\t10 (default) → 10\n');
  expect(await set('10')).toBe('');
  expect(await set('default')).toBe('max failures\t10 → 10 (default)\n');
  await readTaskLimits(nodes, 'billing');
  expect(await set('10')).toBe('max failures\t1 → 10\n');
});

it('says in `topic show` why a topic of tasks has one attempt', async () => {
  await using nodes = await RealNodes.start(1);
  await nodes.client.topics.create('billing');
  const show = async (): Promise<string> => (await nodes.run(['topic', 'show', 'billing'])).out;
  expect(await show()).not.toContain('runs tasks');
  await readTaskLimits(nodes, 'billing');
  expect(await show()).toMatch(/max failures\t1\n.*runs tasks\tyes, so the default/s);
});
