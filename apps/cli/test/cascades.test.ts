import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' } };

let real: RealNodes;
let families = 0;

beforeAll(async () => {
  real = await RealNodes.start(1);
});

afterAll(() => real[Symbol.asyncDispose]());

const run = (line: string) => real.run(line.split(' '));
const json = async (line: string): Promise<unknown> =>
  JSON.parse((await run(`${line} -o json`)).out);
const stats = async (topic: string) => (await real.client.topics.get(topic)).stats;

/** Publishes a flow with one step, which dies because its child in another topic has failed. */
async function createFamily(template: string) {
  const { client } = real;
  families += 1;
  const [topic, children] = [`documents${families}`, `pages${families}`];
  for (const name of [topic, children]) await client.topics.create(name, { maxFailures: 1 });
  const flow = await client.flows.publish([{ name: 'a', topic, body: 1, key: topic }]);
  const quiet = { onError: () => undefined };
  const consumers = [
    client.topic(topic).consume((job) => job.call('page', children, 1), quiet),
    client.topic(children).consume(() => Promise.reject(new Error('Overloaded')), quiet),
  ];
  await until('the job is dead', async () => (await stats(topic)).dead === 1);
  await Promise.all(consumers.map((each) => each.stop()));
  const id = (await client.flows.get(flow.id)).steps[0]?.id ?? '';
  return {
    topic,
    children,
    line: template.replaceAll('TOPIC', topic).replace('FLOW', flow.id).replace('ID', id),
  };
}

describe('a cascade', () => {
  it.each([
    'dead purge TOPIC',
    'dead purge --all-topics --key TOPIC',
    'topic delete TOPIC',
    'cancel TOPIC ID',
    'cancel TOPIC --key TOPIC',
    'flow cancel FLOW',
    'dead redrive TOPIC',
    'dead redrive TOPIC ID',
    'dead redrive --all-topics --key TOPIC',
  ])('is previewed and reported by rrmq %s', async (template) => {
    const { children, line } = await createFamily(template);
    const [verb, effect] = line.includes('redrive')
      ? ['redrives', 'redriven']
      : ['deletes', 'deleted'];
    const { out, err } = await real.run([...line.split(' '), '--dry-run'], onTerminal);
    expect(out + err).toContain(`This also ${verb} 1 child job in "${children}".`);
    for (const flag of ['--dry-run', '--yes'])
      expect(await json(`${line} ${flag}`)).toMatchObject({
        cascade: [{ topic: children, [effect]: 1 }],
      });
    await until('the child has changed', async () => (await stats(children)).dead === 0);
  });

  it('is part of the question, and stays out of plain output', async () => {
    const { line } = await createFamily('dead purge TOPIC');
    expect((await run(line)).err).toContain('? This also deletes 1 child job');
    expect(await run(`${line} --yes`)).toMatchObject({
      out: '1\n',
      err: expect.stringContaining('also deleted 1 child job'),
    });
  });
});

describe('the parent of removed children', () => {
  /** Starts a job with three children. With `dies`, the last child and the job become dead letters. */
  async function createFanOut(dies: boolean) {
    const { client } = real;
    families += 1;
    const [topic, children] = [`documents${families}`, `pages${families}`];
    for (const name of [topic, children]) await client.topics.create(name, { maxFailures: 1 });
    const { id } = await client.topic(topic).publish(1);
    const parent = client
      .topic(topic)
      .consume((job) => job.callMany('page', children, [1, 2, 3]), { onError: () => undefined });
    await until('the children are published', async () => (await stats(children)).ready === 3);
    for (const job of dies ? await client.topic(children).receive({ max: 3 }) : [])
      await (job.body === 3 ? job.reject('Unreadable') : job.ack());
    if (dies) await until('the job is dead', async () => (await stats(topic)).dead === 1);
    await parent.stop();
    return { topic, children, id };
  }

  it.each(['topic purge PAGES', 'topic purge PAGES --since 1h', 'topic delete PAGES'])(
    'is part of the question and the result of rrmq %s',
    async (template) => {
      const { topic, children } = await createFanOut(false);
      const line = template.replace('PAGES', children);
      const sentence = `1 parent job in "${topic}" will fail, unless`;
      expect((await run(line)).err).toContain(`? ${sentence}`);
      expect((await run(`${line} --yes`)).err).toContain(sentence);
    },
  );

  it('is a bound if several IDs are cancelled', async () => {
    const { topic, children } = await createFanOut(false);
    const ids = (await real.client.topic(children).receive({ max: 2 })).map(({ id }) => id);
    expect((await run(`cancel ${children} ${ids.join(' ')}`)).err).toContain(
      `Up to 2 parent jobs in "${topic}" will fail`,
    );
  });

  it('is named before its dead children are deleted, and by its redrive afterward', async () => {
    const { topic, children, id } = await createFanOut(true);
    const sentence = `1 parent job in "${topic}" will fail again`;
    expect((await run(`dead purge ${children}`)).err).toContain(
      `${sentence} after a redrive, unless`,
    );
    await run(`dead purge ${children} --yes`);
    for (const flag of ['--dry-run', '--yes'])
      expect((await run(`dead redrive ${topic} ${id} ${flag}`)).err).toContain(
        `${sentence}, unless the handler deals with the failure of a child. Only a rerun`,
      );
  });

  it('counts the completed children that --from-step repeats', async () => {
    const { topic, id } = await createFanOut(true);
    expect((await run(`dead redrive ${topic} ${id} --from-step page --dry-run`)).err).toContain(
      'This repeats 3 child jobs, including 2 that have already completed. To repeat only the dead children, redrive without --from-step.',
    );
  });

  it('is not advised to redrive without --from-step once a child is gone', async () => {
    const { topic, children, id } = await createFanOut(true);
    await run(`dead purge ${children} --yes`);
    const { err } = await run(`dead redrive ${topic} ${id} --from-step page --dry-run`);
    expect(err).toContain('This repeats 3 child jobs, including 2 that have already completed.');
    expect(err).not.toContain('without --from-step');
  });
});

it('changes nothing if a value is empty', async () => {
  const { topic } = await createFamily('');
  const filters = [
    'key',
    'search',
    'reason',
    'cause',
    'attribute',
    'since',
    'until',
    'older-than',
    'state',
  ];
  for (const args of [
    ...filters.map((name) => ['topic', 'purge', topic, `--${name}`]),
    ['dead', 'purge'],
    ['dead', 'redrive', topic],
    ['dead', 'redrive', topic, '--to'],
    ['dead', 'redrive', topic, '--max'],
    ['cancel', topic],
    ['cancel', topic, '--key'],
  ])
    expect([args, (await real.run([...args, '', '--yes'])).code]).not.toEqual([args, 0]);
  expect(await stats(topic)).toMatchObject({ dead: 1 });
});

it('redrives jobs from a dead-letter topic', async () => {
  const { client } = real;
  await client.topics.create('failed');
  await client.topics.create('orders', { deadLetterTo: { topic: 'failed' } });
  const orders = client.topic('orders');
  const [first] = await orders.publishMany(
    ['a', 'b', 'c', 'd', 'e'].map((key) => ({ body: 1, key })),
  );
  for (const job of await orders.receive({ max: 5 })) await job.reject('offline');
  expect(await json(`dead redrive orders ${first?.id}`)).toMatchObject({ moved: 1 });
  expect(await json('dead redrive --all-topics --key b')).toMatchObject({ moved: 1 });
  expect(await orders.deadLetters.redrive({ max: 1 })).toEqual({ moved: 1, remaining: 0 });
  expect(await json('dead redrive orders')).toMatchObject({
    topic: 'orders',
    to: 'orders',
    moved: 2,
  });
  expect([(await stats('orders')).ready, (await stats('failed')).ready]).toEqual([5, 0]);
});
