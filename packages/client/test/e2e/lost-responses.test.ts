import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { RecordingProxy } from '../support/recording-proxy.ts';

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
  await client.topics.ensure(['orders', 'mails']);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

/** Makes a call whose first change reaches the node, but whose response is lost. */
async function withLostResponse<Result>(
  call: (lossy: RrmqClient) => Promise<Result>,
): Promise<Result> {
  using proxy = await new RecordingProxy(queue.url).listen();
  const { intercept } = proxy;
  let isLost = false;
  proxy.intercept = async (exchange) => {
    if (isLost || exchange.method === 'GET') return intercept(exchange);
    isLost = true;
    (await exchange.forward()).resume();
    exchange.response.destroy();
  };
  await using lossy = connect(proxy.url, { answerTimeoutMs: 30_000, timeoutMs: 60_000 });
  const result = await call(lossy);
  expect(isLost).toBe(true);
  return result;
}

describe('a conditional change whose response was lost succeeds once', () => {
  it('for a topic', async () => {
    const created = await withLostResponse(({ topics }) => topics.create('new'));
    expect(created).toMatchObject({ created: true, version: 1 });
    const updated = await withLostResponse(({ topics }) =>
      topics.update('new', { leaseMs: 5000 }, { ifMatch: created }),
    );
    expect(updated).toMatchObject({ version: 2, settings: { leaseMs: 5000 } });
    const replaced = await withLostResponse(({ topics }) =>
      topics.put('new', { maxFailures: 2 }, { ifMatch: updated }),
    );
    expect(replaced).toMatchObject({ version: 3, settings: { leaseMs: 30_000, maxFailures: 2 } });
  });

  it('for a schedule', async () => {
    const hourly = { topic: 'orders', everyMs: 3_600_000, message: { body: 1 } };
    const created = await withLostResponse(({ schedules }) =>
      schedules.put('report', hourly, { ifNoneMatch: '*' }),
    );
    const changed = await withLostResponse(({ schedules }) =>
      schedules.put('report', { ...hourly, message: { body: 2 } }, { ifMatch: created }),
    );
    expect(changed).toMatchObject({ message: { body: 2 } });
    await withLostResponse(({ schedules }) => schedules.delete('report', { ifMatch: changed }));
    await expect(client.schedules.get('report')).rejects.toHaveProperty('code', 'unknown-schedule');
  });

  it('for a subscription', async () => {
    const created = await withLostResponse(({ topics }) =>
      topics.subscribe('mails', 'orders', { ifNoneMatch: '*' }),
    );
    const changed = await withLostResponse(({ topics }) =>
      topics.subscribe('mails', 'orders', { recordSource: true, ifMatch: created }),
    );
    expect(changed).toMatchObject({ recordSource: true });
    await withLostResponse(({ topics }) =>
      topics.unsubscribe('mails', 'orders', { ifMatch: changed }),
    );
    expect(await client.topics.subscriptions('mails')).toMatchObject({ sources: [] });
  });
});
