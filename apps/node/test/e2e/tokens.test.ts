import { describe, expect, it } from '@jest/globals';
import { connect, RrmqError } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

/** Returns the error code that the request fails with. */
async function codeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return 'none';
  } catch (error) {
    return error instanceof RrmqError ? error.code : String(error);
  }
}

describe('client tokens', () => {
  it('grant their scopes on every node and across a failover, until they are deleted', async () => {
    await using cluster = await TestCluster.start(3);
    await using local = connect(cluster.urls);
    await local.topics.create('orders.eu');
    const made = await local.tokens.create({
      name: 'app',
      scopes: ['publish:orders.*', 'receive:orders.*'],
    });
    const operator = await local.tokens.create({ name: 'operator', scopes: ['admin'] });
    await using admin = connect(cluster.urls, { token: operator.token });

    await using app = connect(cluster.urls, { token: made.token });
    const orders = app.topic<number>('orders.eu');
    await orders.publish(1);
    const { index } = await cluster.leader();
    await cluster.node(index).kill();
    await orders.publish(2);
    expect(await app.pop('orders.eu')).toBe(1);
    expect(await codeOf(app.topics.delete('orders.eu'))).toBe('forbidden');
    await cluster.startAll([index]);
    for (const url of cluster.urls) {
      await using one = connect(url, { token: made.token });
      await one.topic('orders.eu').publish(3);
    }

    const consumer = orders.consume(() => undefined);
    const ended = codeOf(consumer.done);
    await until(
      'all messages are acked',
      async () => (await admin.topics.get('orders.eu')).stats.acked === 5,
    );
    await admin.tokens.delete(made.id);
    expect(await ended).toBe('unauthorized');
    await until('every node rejects the token', async () => {
      const answers = await Promise.all(
        cluster.urls.map((url) =>
          fetch(`${url}/v1/cluster`, { headers: { authorization: `Bearer ${made.token}` } }),
        ),
      );
      return answers.every(({ status }) => status === 401);
    });
    const left: string[] = [];
    for await (const { name } of admin.tokens.list()) left.push(name);
    expect(left).toEqual(['operator']);
  });
});
