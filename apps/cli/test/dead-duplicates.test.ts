import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
});
afterAll(() => real[Symbol.asyncDispose]());

/** Creates a topic in which a dead letter has the ID `dead`, and returns the ID of that job. */
async function addDeadLetter(name: string): Promise<string> {
  await real.client.topics.create(name, { retention: { maxMessages: 10 } });
  const topic = real.client.topic(name);
  const { id } = await topic.publish('wrong', { dedupId: 'dead' });
  await (await topic.receive())[0]?.reject();
  return id;
}

it('publishes the other jobs of the input, and then fails', async () => {
  const id = await addDeadLetter('sweep');
  const stdin = ['a', 'dead', 'b']
    .map((body) => JSON.stringify({ body, dedupId: body }))
    .join('\n');
  const { code, err } = await real.run(['publish', 'sweep', '--messages'], { stdin: [stdin] });
  expect([code, await real.bodies('sweep')]).toEqual([1, ['a', 'b']]);
  expect(err).toMatch(
    new RegExp(`dead letter ${id} .*\\[duplicate-of-dead-letter\\].*published 2 other jobs`, 's'),
  );
});

it.each([[[]], [['--wait']]])('fails for a single job with the flags %j', async (flags) => {
  const name = `single${flags.length}`;
  const id = await addDeadLetter(name);
  const { code, err } = await real.run(['publish', name, '--dedup-id', 'dead', ...flags, 'right']);
  expect([code, err]).toEqual([
    1,
    expect.stringMatching(new RegExp(`${id}.*duplicate-of-dead-letter`, 's')),
  ]);
});

it('acks a job without the follow-up that has the ID, and warns', async () => {
  const id = await addDeadLetter('pages');
  await real.client.topic('pages').publish('parent');
  const [job] = await real.client.topic('pages').receive();
  const stdin = ['dead', 'a']
    .map((body) => JSON.stringify({ topic: 'pages', body, dedupId: body }))
    .join('\n');
  const { code, err } = await real.run(['ack', 'pages', '--publish', '-', '--', job?.token ?? ''], {
    stdin: [stdin],
  });
  expect([code, await real.bodies('pages')]).toEqual([0, ['a']]);
  expect(err).toContain(`dead letter ${id}`);
});
