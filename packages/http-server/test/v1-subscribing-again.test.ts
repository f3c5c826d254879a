import { describe, expect, it } from '@jest/globals';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const PATH = '/v1/topics/copies/subscriptions/orders';

const ALL = {
  filter: { type: ['paid'] },
  match: { body: { id: [1] } },
  whenFull: 'dead-letter',
  deadLetterTo: 'parked',
  recordSource: true,
  keepIfMissing: true,
  managed: true,
};

async function start(body: object): Promise<TopicCalls> {
  const orders = await TopicCalls.start();
  for (const topic of ['copies', 'parked'])
    await orders.node.call('PUT', `/v1/topics/${topic}`, {});
  await orders.node.call('PUT', PATH, body);
  return orders;
}

const withOptions = (options: object): object => ({
  topic: 'copies',
  source: 'orders',
  etag: expect.any(String),
  copied: 0,
  ...options,
});

const stored = async (orders: TopicCalls): Promise<unknown> =>
  json((await orders.get('subscriptions')).text)['subscribers'];

describe('subscribing again', () => {
  const [filter, match] = [{ country: ['de'] }, { body: { id: [2] } }];
  const cases: [given: object, changed: object][] = [
    [{}, {}],
    [{ whenFull: 'dead-letter' }, {}],
    [{ filter }, { filter, match: undefined }],
    [{ filter: {} }, { filter: {}, match: undefined }],
    [{ match }, { filter: {}, match }],
    [{ filter: null }, { filter: {} }],
    [{ match: null }, { match: undefined }],
    [
      { filter: null, match },
      { filter: {}, match },
    ],
    [{ deadLetterTo: null }, { deadLetterTo: undefined }],
    [{ whenFull: null }, {}],
    [{ whenFull: 'refuse' }, { whenFull: 'refuse', deadLetterTo: undefined }],
    [
      { whenFull: null, deadLetterTo: null },
      { whenFull: 'refuse', deadLetterTo: undefined },
    ],
    [{ recordSource: null }, { recordSource: undefined }],
    [{ keepIfMissing: false }, { keepIfMissing: undefined }],
    [{ managed: false }, { managed: undefined }],
  ];

  it('changes only the options that the request names', async () => {
    await using orders = await start(ALL);
    for (const [given, changed] of cases) {
      await orders.node.call('PUT', PATH, ALL);
      const response = json((await orders.node.call('PUT', PATH, given)).text);
      const expected = withOptions({ ...ALL, ...changed });
      expect([given, response, await stored(orders)]).toEqual([given, expected, [expected]]);
    }
  });

  it('dead-letters copies once it gets a dead-letter topic', async () => {
    await using orders = await start({ whenFull: 'refuse' });
    await orders.node.call('PUT', PATH, { deadLetterTo: 'parked' });
    expect(await stored(orders)).toMatchObject([{ whenFull: 'dead-letter' }]);
  });

  it('replaces all options with If-Match, and keeps the mark of its file', async () => {
    await using orders = await start(ALL);
    await orders.node.call('PUT', PATH, {}, { 'If-Match': '*' });
    expect(await stored(orders)).toEqual([
      withOptions({ filter: {}, whenFull: 'refuse', managed: true }),
    ]);
  });

  it('keeps each of several concurrent changes', async () => {
    await using orders = await start({});
    const changes = [{ filter }, { whenFull: 'dead-letter' }, { recordSource: true }];
    await Promise.all(changes.map((each) => orders.node.call('PUT', PATH, each)));
    expect(await stored(orders)).toEqual([
      withOptions({ filter, whenFull: 'dead-letter', recordSource: true }),
    ]);
  });

  it('does not undo a later change if the request is repeated', async () => {
    await using orders = await start(ALL);
    const send = () => orders.node.call('PUT', PATH, { filter }, { 'Idempotency-Key': 'once' });
    const first = await send();
    await orders.node.call('PUT', PATH, { match });
    expect((await send()).text).toBe(first.text);
    expect(await stored(orders)).toMatchObject([{ match }]);
  });

  it('needs the publish scope on a kept dead-letter topic only if the copies change', async () => {
    await using orders = await start(ALL);
    const token = await bearerOf(orders.node, 'manage:copies', 'publish:copies', 'receive:orders');
    const put = (body: object) => orders.node.call('PUT', PATH, body, token);
    expect((await put({ managed: false })).status).toBe(200);
    expect(await refusal(put({ filter }))).toEqual([403, 'forbidden']);
  });
});
