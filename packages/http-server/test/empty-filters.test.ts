import { expect, it } from '@jest/globals';
import { TopicCalls } from './support/v1-topic-calls.ts';

const ORDERS = '/v1/topics/orders';
const bulk = { action: 'delete', state: 'dead' };

type Request = readonly [method: string, path: string, body: object];

it('refuses an empty or null filter of a destructive call', async () => {
  await using t = await TopicCalls.start();
  await t.settle({ tokens: await t.lease(1, 2) }, 'reject');
  await t.publish({ body: 3 });
  const state = (await t.node.call('GET', ORDERS)).text;
  const filters = ['since', 'until', 'reason', 'cause', 'key', 'attribute', 'waitsFor'];
  const requests = [null, '', [], {}].flatMap((empty): Request[] => [
    ...['state', 'olderThanMs'].map((name): Request => [
      'POST',
      `${ORDERS}/purge`,
      { [name]: empty },
    ]),
    ...['ids', 'max'].map((name): Request => ['POST', `${ORDERS}/dead/redrive`, { [name]: empty }]),
    ...[`${ORDERS}/bulk`, '/v1/bulk'].flatMap((path) =>
      [
        ...['state', 'ids', 'search', 'filter', 'cursor'].map((name) => ({ [name]: empty })),
        ...filters.map((name) => ({ filter: { [name]: empty } })),
      ].map((fields): Request => ['POST', path, { ...bulk, ...fields }]),
    ),
  ]);
  for (const request of requests)
    expect([request, (await t.node.call(...request)).status]).toEqual([request, 400]);
  expect((await t.node.call('GET', ORDERS)).text).toEqual(state);
});
