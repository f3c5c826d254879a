import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { lastIndex, receive, v1 } from '../support/v1-calls.ts';

/** These tests share one cluster, and each uses a separate topic. The last test kills the leader. */
let cluster: TestCluster;
let topics = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(3, STEADY_LEADER);
});

afterAll(() => cluster[Symbol.asyncDispose]());

/** Creates a topic and returns it with the leader's URL. */
async function withTopic(settings: object = {}, nodes = cluster) {
  const url = nodes.url((await nodes.leader()).index);
  const topic = `t${++topics}`;
  expect((await v1(url, 'PUT', `topics/${topic}`, settings)).status).toBe(201);
  return { url, topic };
}

describe('receive', () => {
  it('writes no log entries for idle long polls or pending delayed messages', async () => {
    await using quiet = await TestCluster.start(1);
    const { url, topic } = await withTopic({}, quiet);
    await v1(url, 'POST', `topics/${topic}/messages`, { body: 'later', delayMs: 3_600_000 });
    const before = await lastIndex(url);
    const waiting = Array.from({ length: 100 }, () => receive(url, topic, { waitMs: 1500 }));
    expect((await Promise.all(waiting)).flat()).toEqual([]);
    expect(await lastIndex(url)).toBe(before);
  });

  it('Q11 an expired lease automatically hands its message to a waiting consumer', async () => {
    const { url, topic } = await withTopic();
    await v1(url, 'POST', `topics/${topic}/messages`, { body: 'a' });
    const [first] = await receive(url, topic, { leaseMs: 1000 });
    const [second] = await receive(url, topic, { waitMs: 20_000 });
    expect(first).toMatchObject({ body: 'a', deliveries: 1, failures: 0 });
    expect(second).toMatchObject({ id: first?.id, deliveries: 2, failures: 1 });
  });

  it('delivers a delayed message on time, and a nacked message after its backoff', async () => {
    const { url, topic } = await withTopic({ backoff: { initialMs: 200 } });
    const sentAt = performance.now();
    await v1(url, 'POST', `topics/${topic}/messages`, { body: 'a', delayMs: 300 });
    const [first] = await receive(url, topic, { waitMs: 20_000 });
    const waitedMs = performance.now() - sentAt;
    expect(waitedMs).toBeGreaterThan(250);
    expect(waitedMs).toBeLessThan(5_000);
    await v1(url, 'POST', `topics/${topic}/nack`, { tokens: [first?.token] });
    const [second] = await receive(url, topic, { waitMs: 20_000 });
    expect(second).toMatchObject({ id: first?.id, deliveries: 2, failures: 1 });
  });

  it('long polls end immediately on a leadership transfer, and work again on the new leader', async () => {
    const { url, topic } = await withTopic();
    const { index } = await cluster.leader();
    await v1(url, 'POST', `topics/${topic}/messages`, { body: 'a' });
    const [{ token } = { token: '' }] = await receive(url, topic, {});
    const settle = { ack: [token] };
    const waiting = v1(url, 'POST', `topics/${topic}/receive`, { waitMs: 30_000, settle });
    await until('it waits', async () => {
      const { body } = await v1(url, 'GET', `topics/${topic}`);
      return (body['stats'] as { readonly acked: number }).acked === 1;
    });
    const sinceMs = performance.now();
    await v1(url, 'POST', 'cluster/leadership', {});
    const { status, body } = await waiting;
    expect([status, body]).toEqual([200, { settled: [{ token, ok: true }], messages: [] }]);
    expect(performance.now() - sinceMs).toBeLessThan(5_000);
    const nextUrl = cluster.url((await cluster.leader(undefined, index)).index);
    const again = receive(nextUrl, topic, { waitMs: 20_000 });
    await v1(nextUrl, 'POST', `topics/${topic}/messages`, { body: 'b' });
    expect(await again).toMatchObject([{ body: 'b' }]);
  });

  it('Q04 a lease survives a failover, and its token is accepted by the new leader', async () => {
    const { url, topic } = await withTopic();
    await v1(url, 'POST', `topics/${topic}/messages`, { messages: [{ body: 'a' }, { body: 'b' }] });
    const [a] = await receive(url, topic, {});
    await cluster.node((await cluster.leader()).index).kill();
    const nextUrl = cluster.url((await cluster.leader()).index);
    const settled = await v1(nextUrl, 'POST', `topics/${topic}/ack`, { tokens: [a?.token] });
    expect(settled.body).toEqual({ settled: [{ token: a?.token, ok: true }] });
    expect(await receive(nextUrl, topic, { max: 9 })).toMatchObject([{ body: 'b' }]);
  });
});
