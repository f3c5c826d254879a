import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { TestProxy } from '@rrmq/test-support/test-proxy';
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

/** Creates a topic in which a dead letter has the ID `HELD`. */
async function withDeadLetter(name: string) {
  await client.topics.create(name);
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

it('skips only that message in a batch, and warns', async () => {
  const { topic, id } = await withDeadLetter('batches');
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const messages = [{ body: 1 }, { body: 2, ...HELD }, { body: 3, dedupId: 'other' }];
  const receipts = await topic.publishMany(messages);
  expect(receipts.map((each) => [each.duplicate, each.deadLetter])).toEqual([
    [false, undefined],
    [true, id],
    [false, undefined],
  ]);
  expect(warn.mock.calls).toMatchObject([
    [expect.stringContaining(`"${id}"`), { code: 'RRMQ_DEAD_DUPLICATE' }],
  ]);
  warn.mockRestore();
});

it('acks a received job without the follow-up that has that ID, and warns', async () => {
  const { topic, id } = await withDeadLetter('follow-ups');
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  await topic.publishMany([{ body: 'first' }, { body: 'second' }]);
  const [first, second] = await topic.receive({ max: 2 });
  const publish = [
    { topic, body: 'other' },
    { topic, body: 'right', ...HELD },
  ];
  await first?.ack({ publish });
  expect(await topic.settle({ ack: [{ token: second?.token ?? '', publish }] })).toMatchObject([
    { ok: true, skipped: [{ position: 1, deadLetter: id }] },
  ]);
  expect((await client.topics.get(topic.name)).stats).toMatchObject({
    ready: 2,
    leased: 0,
    dead: 1,
  });
  const warning = [expect.stringContaining(`"${id}"`), { code: 'RRMQ_DEAD_DUPLICATE' }];
  expect(warn.mock.calls).toMatchObject([warning, warning]);
  warn.mockRestore();
});

it('warns of a skipped follow-up if the consumer has no onError', async () => {
  const { topic, id } = await withDeadLetter('consumers');
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const parent = await topic.publish('parent');
  await using _ = topic.consume((job) => job.publish(topic, 'right', HELD));
  const [text] = await until('the consumer warns', () => warn.mock.calls[0]);
  expect(text).toMatch(new RegExp(`job ${parent.id} .* the dead letter "${id}"`));
  warn.mockRestore();
});

it('does not repeat a job whose ack fails because a proxy removes the Prefer header', async () => {
  const { id } = await withDeadLetter('proxies');
  using proxy = await new TestProxy(queue.url).listen();
  proxy.intercept = async ({ headers, forward, respond }) => {
    const { prefer: _removed, ...others } = headers;
    await respond(await forward({ headers: others }));
  };
  await using proxied = connect(proxy.url);
  const topic = proxied.topic('proxies');
  const parent = await topic.publish('parent');
  await using _ = topic.consume((job) => job.publish(topic, 'right', HELD), {
    onError: () => undefined,
  });
  await until('the parent is dead', async () => (await topic.message(parent.id)).state === 'dead');
  expect((await topic.message(parent.id)).history).toMatchObject([
    { kind: 'rejected', reason: expect.stringContaining(`job ${id}`) },
  ]);
});
