import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { connect, type Delivery, Reject, type RrmqError } from '@rrmq/client';
import type { SettleBody } from '@rrmq/contract/internal';
import { timeOutInBackoff } from './support/deadlines.ts';
import { until } from './support/fixture.ts';
import { json, problem, V1Node } from './support/v1-node.ts';

type Asked = SettleBody & { readonly max?: number; readonly settle?: SettleBody };

/** Starts a node that delivers one message and records its settlements. The node can refuse to extend leases. */
async function nodeWithOne(canExtend = true): Promise<{ node: V1Node; settled: SettleBody[] }> {
  const settled: SettleBody[] = [];
  const left = [{ id: '1-1', token: 'T', body: 1, deliveries: 1, failures: 0 }];
  const node = await V1Node.startAlone(({ body }, response) => {
    const asked = JSON.parse(body) as Asked;
    const given = asked.max === undefined ? asked : asked.settle;
    if (given?.extend !== undefined && !canExtend) return problem(response, 'overloaded');
    if (given !== undefined && given.extend === undefined) settled.push(given);
    const results = Object.values(given ?? {})
      .flat()
      .map(() => ({ token: 'T', ok: true }));
    const messages = asked.max === undefined ? [] : left.splice(0);
    return setTimeout(() => json(response, 200, { settled: results, messages }), 5);
  });
  return { node, settled };
}

/** Records process warnings instead of printing them. */
function warnings(): unknown[][] {
  return jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined).mock.calls;
}

afterEach(() => void jest.restoreAllMocks());

function renderInvoice(): never {
  throw new Error('no customer');
}

describe('an error in a handler', () => {
  const leaseMs = 30_000;

  it('is printed with its stack trace by default', async () => {
    const warned = warnings();
    await using node = (await nodeWithOne()).node;
    await using client = connect(node.url);
    client.topic('t').consume(renderInvoice, { leaseMs });
    await until(() => warned.length > 0);
    expect(warned).toMatchObject([
      [
        expect.stringContaining('job 1-1 in topic "t" failed on attempt 1'),
        { code: 'RRMQ_HANDLER_FAILED', detail: expect.stringContaining('renderInvoice') },
      ],
    ]);
  });

  it.each<[string, () => unknown]>([
    ['throws', renderInvoice],
    ['rejects', async () => renderInvoice()],
  ])('does not break the consumer if onError %s', async (_, onError) => {
    const warned = warnings();
    const { node, settled } = await nodeWithOne();
    await using only = node;
    await using client = connect(only.url);
    const consumer = client.topic('t').consume(async () => renderInvoice(), { leaseMs, onError });
    await until(() => warned.length > 0);
    await consumer.stop();
    expect(warned).toMatchObject([[expect.any(String), { code: 'RRMQ_CALLBACK_FAILED' }]]);
    expect(settled).toMatchObject([{ nack: [{ token: 'T' }] }]);
  });

  it('dead-letters the message if it is a Reject from another copy of the SDK', async () => {
    jest.resetModules();
    const copy = await import('../src/handlers/handler-errors.ts');
    expect(copy.Reject).not.toBe(Reject);
    const { node, settled } = await nodeWithOne();
    await using only = node;
    await using client = connect(only.url);
    const error = new copy.Reject('no stock', { cause: 'sold out' });
    client.topic('t').consume(() => Promise.reject(error), { leaseMs });
    await until(() => settled.length > 0);
    expect(settled).toEqual([
      { reject: [{ token: 'T', reason: 'no stock\nCaused by: sold out' }] },
    ]);
  });
});

describe('a consumer that cannot reach the cluster', () => {
  it.each([undefined, 30_000])('reports a wrong URL once, with leaseMs %s', async (leaseMs) => {
    const url = 'http://127.0.0.1:1';
    using _ = timeOutInBackoff();
    const warned = warnings();
    let retries = 0;
    await using client = connect(url, { onRetry: () => retries++ });
    const errors: RrmqError[] = [];
    client.topic('a').consume(() => undefined, { leaseMs });
    client
      .topic('b')
      .consume(() => undefined, { leaseMs, onReceiveError: (error) => errors.push(error) });
    await until(() => warned.length > 0 && errors.length > 0);
    const before = retries;
    await until(() => retries > before + 12);
    expect(errors).toMatchObject([{ code: 'unreachable' }]);
    expect(warned).toMatchObject([[expect.stringContaining(url), { code: 'RRMQ_RECEIVE_FAILED' }]]);
  });

  it('aborts a handler whose lease runs out, and does not ack when that handler returns early', async () => {
    const { node, settled } = await nodeWithOne(false);
    await using only = node;
    using _ = timeOutInBackoff();
    await using client = connect(only.url);
    const errors: unknown[] = [];
    const handler = ({ signal }: Delivery): Promise<unknown> =>
      new Promise((resolve) => signal.addEventListener('abort', resolve));
    client.topic('t').consume(handler, { leaseMs: 1000, onError: (error) => errors.push(error) });
    await until(() => settled.length > 0);
    expect(settled).toMatchObject([{ release: ['T'] }]);
    expect(errors).toMatchObject([{ code: 'lease-lost' }]);
  });
});
