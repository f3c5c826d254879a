import { expect, it } from '@jest/globals';
import { connect, type Delivery, RetryLater } from '@rrmq/client';
import type { SettleBody } from '@rrmq/contract';
import { until } from './support/fixture.ts';
import { json, problem, V1Node } from './support/v1-node.ts';

const at = '2026-01-01T00:00:00.000Z';

/** Starts a node with the given number of messages. It records settlements, and refuses to ack the token `refused`. */
async function nodeWith(count: number, refused = '') {
  const settled: SettleBody[] = [];
  let left = count;
  const node = await V1Node.startAlone(({ call, body }, response) => {
    const { settle, max, ...other } = JSON.parse(body) as SettleBody & {
      readonly settle?: SettleBody;
      readonly max?: number;
    };
    const given = call.endsWith('/settle') ? other : (settle ?? {});
    if (given.ack?.includes(refused) === true) return problem(response, 'invalid-body');
    if (Object.keys(given).length > 0) settled.push(given);
    const alike = { contentType: 'application/json', priority: 4, attributes: {}, failures: 0 };
    const messages = Array.from({ length: max === undefined ? 0 : left }, (_, index) => ({
      ...alike,
      id: `1-${index}`,
      sequence: index,
      body: index,
      publishedAt: at,
      leaseExpiresAt: at,
      deliveries: 1,
      token: `token-${index}`,
    }));
    left -= messages.length;
    const results = Object.values(given)
      .flat()
      .map(() => ({ token: 'any', ok: true }));
    return json(response, 200, { settled: results, messages });
  });
  return { node, settled };
}

it('An invalid settlement is rejected without affecting the others in its batch', async () => {
  const { node, settled } = await nodeWith(4);
  await using only = node;
  await using client = connect(only.url);
  const deliveries = await client.topic('t').receive({ max: 4 });
  const [done, tooLong, forever, failed] = deliveries as [Delivery, Delivery, Delivery, Delivery];
  const why: unknown = new Error('no stock');
  const results = await Promise.allSettled([
    done.ack(),
    tooLong.nack({ delayMs: Number.NaN }),
    forever.extend(Number.NaN),
    failed.nack({ delayMs: 5, reason: why }),
  ]);
  expect(results).toMatchObject([
    { status: 'fulfilled' },
    { reason: new RangeError('delayMs must be an integer from 0 to 31536000000, but it is NaN.') },
    { reason: expect.any(RangeError) },
    { status: 'fulfilled' },
  ]);
  expect(settled).toEqual([
    {
      ack: ['token-0'],
      nack: [
        { token: 'token-3', delayMs: 5, reason: expect.stringMatching(/^Error: no stock\n +at /) },
      ],
    },
  ]);
});

it('An ack that makes the node refuse a request fails only its own message', async () => {
  const { node, settled } = await nodeWith(4, 'token-1');
  await using only = node;
  await using client = connect(only.url);
  const failed: unknown[] = [];
  const consumer = client
    .topic('t')
    .consume(() => undefined, { leaseMs: 30_000, onError: (_, { body }) => failed.push(body) });
  await until(() => settled.flatMap(({ ack = [] }) => ack).length === 3 && failed.length > 0);
  await Promise.all([consumer.stop(), consumer.done]);
  expect(failed).toEqual([1]);
  expect(settled.flatMap(({ nack = [] }) => nack)).toMatchObject([{ token: 'token-1' }]);
});

it('The delay of RetryLater is clamped to the allowed range', async () => {
  const { node, settled } = await nodeWith(4);
  await using only = node;
  const client = connect(only.url);
  const delays = [0.5, -1, Infinity, Number.NaN];
  await new Promise<void>((resolve) => {
    client.topic<number>('t').consume(
      ({ body }) => {
        if (body === delays.length - 1) resolve();
        throw new RetryLater(delays[body] ?? 0);
      },
      { leaseMs: 30_000 },
    );
  });
  await client.close();
  const nacked = settled.flatMap(({ nack = [] }) => nack.map(({ delayMs }) => delayMs));
  expect(nacked).toEqual([1, 0, 31_536_000_000, undefined]);
});
