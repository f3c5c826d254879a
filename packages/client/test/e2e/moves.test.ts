import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

describe('the SDK', () => {
  it('follows a message into a dead-letter topic and moves it back', async () => {
    await client.topics.put('failed');
    await client.topics.put('orders', { deadLetterTo: { topic: 'failed' } });
    const [orders, failed] = [client.topic('orders'), client.topic('failed')];
    const typedAttributes = { scan: { type: 'Binary', valueBase64: '/wA=' } };
    const { id } = await orders.publish('tea', { typedAttributes });
    await (await orders.receive())[0]?.reject('no stock');

    const [dead] = await failed.receive();
    const origin = { topic: 'orders', id, deliveries: 1, reason: 'no stock' };
    expect(dead).toMatchObject({ typedAttributes, origin });
    await dead?.release();
    expect(await failed.message(dead?.id ?? '')).toMatchObject({ typedAttributes, origin });

    expect(await failed.moves.start()).toMatchObject({ number: 1, total: 1 });
    expect(await orders.receive()).toMatchObject([{ body: 'tea', origin: undefined }]);
    await until('the task completes', async () =>
      (await failed.moves.list()).find(({ state }) => state === 'completed'),
    );
    await expect(failed.moves.cancel()).rejects.toMatchObject({ code: 'no-move' });
  });

  it('receives the messages of a key together, and acks them after their leases ended', async () => {
    await client.topics.put('groups', { lateAcks: true });
    const groups = client.topic('groups');
    await groups.publishMany(['a', 'b', 'a'].map((key, body) => ({ key, body })));
    const deliveries = await groups.receive({ max: 2, sameKey: true, leaseMs: 0 });
    expect(deliveries.map(({ body }) => body)).toEqual([0, 2]);
    await Promise.all(deliveries.map((delivery) => delivery.ack()));
    expect((await client.topics.get('groups')).stats).toMatchObject({ ready: 1, acked: 2 });
  });
});
