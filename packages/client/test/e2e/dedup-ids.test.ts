import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';

let queue: Awaited<ReturnType<typeof startEmbedded>>;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

const HELD = { dedupId: 'invoice-7' };

/** Creates a topic in which a dead letter has the ID `HELD` after its window. */
async function withDeadLetter(name: string) {
  await client.topics.create(name, { dedupMs: 0 });
  const topic = client.topic(name);
  const { id } = await topic.publish('wrong', HELD);
  const [job] = await topic.receive();
  await job?.reject();
  return { topic, id };
}

it('fails only the publish whose ID a dead letter has, and names that job', async () => {
  const { topic, id } = await withDeadLetter('publishes');
  const outcomes = await Promise.allSettled([topic.publish('right', HELD), topic.publish('other')]);
  const message = expect.stringContaining(`"${id}"`);
  expect(outcomes).toMatchObject([
    { reason: { code: 'duplicate-of-dead-letter', outcome: 'none', message } },
    { status: 'fulfilled' },
  ]);
  await topic.cancel(id);
  expect(await topic.publish('right', HELD)).toMatchObject({ duplicate: false });
});

it('does not repeat a job whose follow-up has the ID of a dead letter', async () => {
  const { topic, id } = await withDeadLetter('follow-ups');
  const parent = await topic.publish('parent');
  await using _ = topic.consume((job) => job.publish(topic, 'right', HELD), {
    onError: () => undefined,
  });
  await until('the parent is dead', async () => (await topic.message(parent.id)).state === 'dead');
  expect((await topic.message(parent.id)).history).toMatchObject([
    { kind: 'rejected', reason: expect.stringContaining(`job ${id}`) },
  ]);
});
