import { describe, expect, it, jest } from '@jest/globals';
import { stopClock } from '@rrmq/test-support/stopped-clock';
import { EventClient } from './support/event-client.ts';
import { until } from './support/node-under-test.ts';
import { TopicCalls, refusal } from './support/v1-topic-calls.ts';

const open = (calls: TopicCalls, query = ''): Promise<EventClient> =>
  EventClient.open(calls.node.port, `/v1/topics/orders/stream${query}`);

const statsOf = (calls: TopicCalls) => calls.node.group.machine.stats('orders');

/** Waits until a value has stayed the same for several event loop iterations. */
async function untilStill(value: () => unknown): Promise<void> {
  let before = value();
  for (let turns = 0; turns < 300; turns += 1) {
    await new Promise((resolve) => setImmediate(resolve));
    if (value() === before) continue;
    before = value();
    turns = 0;
  }
}

describe('GET /v1/topics/{topic}/stream', () => {
  it('responds immediately and delivers messages as they arrive', async () => {
    await using calls = await TopicCalls.start();
    using client = await open(calls);
    expect(client.response.statusCode).toBe(200);
    expect(client.response.headers).toMatchObject({
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
    });
    await calls.publish({ body: { n: 1 }, key: 'k', attributes: { a: 'b' } });
    await calls.publish({ bodyBase64: 'AAEC' });
    await client.tokens(2);
    expect(client.messages).toMatchObject([
      { id: '1-1', body: { n: 1 }, key: 'k', attributes: { a: 'b' }, deliveries: 1 },
      { id: '1-2', bodyBase64: 'AAEC', leaseExpiresAt: '2026-01-01T00:00:30.000Z' },
    ]);
    expect(client.retryMs).toBe(1000);
  });

  it('leases up to its credit, and regains credit when messages are settled', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [1, 2, 3, 4, 5].map((body) => ({ body })) });
    using client = await open(calls, '?credit=2&leaseMs=5000');
    const [first, second] = await client.tokens(2);
    expect(client.messages[0]?.leaseExpiresAt).toBe('2026-01-01T00:00:05.000Z');
    expect(statsOf(calls)).toMatchObject({ leased: 2, ready: 3 });
    await calls.settle({ tokens: [first] }, 'ack');
    await client.tokens(3);
    expect(statsOf(calls)).toMatchObject({ leased: 2, ready: 2 });
    await calls.settle({ tokens: [second] }, 'reject');
    await client.tokens(4);
    expect(client.bodies).toEqual([1, 2, 3, 4]);
  });

  it('delivers multi-line JSON and large bodies as one event each', async () => {
    await using calls = await TopicCalls.start();
    using client = await open(calls);
    const large = Array.from({ length: 10_000 }, (_, n) => `é ${n}\n`);
    const json = { 'Content-Type': 'application/json' };
    await calls.post('messages', `{"body":{\r\n"a": "x\\n",\n\n "b":2}}`, json);
    await calls.post('messages', `{"body":${JSON.stringify(large, null, '\n')}}`, json);
    await calls.publish({ body: 'last' });
    await client.tokens(3);
    expect(client.bodies).toEqual([{ a: 'x\n', b: 2 }, large, 'last']);
  });

  it('leases few messages to a client that does not read, and releases the unsent ones when it disconnects', async () => {
    await using calls = await TopicCalls.start();
    using client = await open(calls);
    client.response.pause();
    const body = 'x'.repeat(1_000_000);
    for (let n = 0; n < 50; n += 1) await calls.publish({ body });
    await untilStill(() => statsOf(calls)?.leased);
    // Allow for the operating system's buffers.
    const leased = statsOf(calls)?.leased ?? 0;
    expect(leased).toBeLessThan(30);
    client[Symbol.dispose]();
    await until(() => calls.node.server.openStreams === 0);
    // The client may have read the messages that the operating system had accepted.
    await until(() => statsOf(calls)?.leased === leased - 1);
    expect(statsOf(calls)).toMatchObject({ ready: 51 - leased, failed: 0 });
  });

  it('ends when tokens become required and it has none', async () => {
    await using calls = await TopicCalls.start();
    using client = await open(calls);
    await calls.publish({ body: 1 });
    await client.tokens(1);
    await calls.node.group.run({ kind: 'require-tokens', required: true });
    await until(() => calls.node.server.openStreams === 0);
    expect(await client.end()).toMatchObject({ code: 'unauthorized', retryable: false });
  });

  it('ends with a retryable error when leadership moves', async () => {
    await using calls = await TopicCalls.start();
    using client = await open(calls, '?credit=1');
    await calls.publish({ body: 1 });
    await client.tokens(1);
    calls.node.group.follow();
    expect(await client.end()).toMatchObject({ code: 'leadership-moved', retryable: true });
    expect(client.bodies).toEqual([1]);
  });

  it.each<[string, object]>([
    ['a node that names the leader', {}],
    ['a node that asks the leader', { 'RRMQ-Forward': 'yes' }],
  ])('is still a stream for an EventSource when there is no leader, at %s', async (_, head) => {
    await using calls = await TopicCalls.start();
    calls.node.group.behaviour = 'not-leader';
    calls.node.group.overrides = { role: 'follower', leader: undefined };
    const answerTo = (accept: string) =>
      calls.node.call('GET', '/v1/topics/orders/stream?timeoutMs=50', undefined, {
        ...head,
        Accept: accept,
      });
    const { status, headers, text } = await answerTo('text/event-stream');
    expect([status, headers['content-type']]).toEqual([200, 'text/event-stream']);
    expect(text).toMatch(/^retry: 1000\n\nevent: end\ndata: .*"code":"no-leader".*\n\n$/);
    expect((await answerTo('*/*')).status).toBe(503);
  });

  it('sends an EventSource an error status when retrying cannot help', async () => {
    await using calls = await TopicCalls.start();
    const accept = { Accept: 'text/event-stream' };
    const answer = calls.node.call('GET', '/v1/topics/nowhere/stream', undefined, accept);
    expect(await refusal(answer)).toEqual([404, 'unknown-topic']);
  });

  it('survives a pause and a purge, and ends when the topic is deleted', async () => {
    await using calls = await TopicCalls.start();
    using client = await open(calls, '?credit=1');
    await calls.post('pause', { receiving: true });
    await calls.publish({ body: 'purged' });
    await calls.post('purge');
    await calls.publish({ body: 'a' });
    await calls.post('resume');
    await client.tokens(1);
    await calls.post('purge');
    await calls.publish({ body: 'b' });
    await client.tokens(2);
    expect(client.bodies).toEqual(['a', 'b']);
    await calls.node.call('DELETE', '/v1/topics/orders');
    expect(await client.end()).toMatchObject({ code: 'unknown-topic', retryable: false });
  });

  it('ends when the node stops', async () => {
    await using calls = await TopicCalls.start({}, { farewellMs: 100_000, stopTimeoutMs: 100_000 });
    using client = await open(calls);
    const stopped = calls.node.server.stop();
    expect(await client.end()).toMatchObject({ code: 'shutting-down', retryable: true });
    await stopped;
  });

  it('ends when all of its leases have expired', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ body: 1 }, { body: 2 }, { body: 3 }] });
    using client = await open(calls, '?credit=2');
    await client.tokens(2);
    calls.node.group.nowMs += 30_000;
    await calls.node.group.run({ kind: 'advance' });
    expect(await client.end()).toMatchObject({ code: 'nothing-settled', retryable: true });
    expect(statsOf(calls)).toMatchObject({ leased: 0, ready: 3, failed: 2 });
  });

  it('writes nothing to the log while 1,000 streams wait, and each gets a message', async () => {
    await using calls = await TopicCalls.start();
    const clients = await Promise.all(Array.from({ length: 1000 }, () => open(calls, '?credit=1')));
    expect([calls.node.server.openStreams, calls.batches()]).toEqual([1000, []]);
    await calls.publish({ messages: clients.map((_, n) => ({ body: n })) });
    await Promise.all(clients.map((client) => client.tokens(1)));
    expect(new Set(clients.flatMap(({ bodies }) => bodies)).size).toBe(1000);
    for (const client of clients) client[Symbol.dispose]();
    await until(() => calls.node.server.openStreams === 0);
    expect(statsOf(calls)).toMatchObject({ leased: 1000 });
  });

  it.each([
    ['?credit=0', 400, 'invalid-parameter'],
    ['?credit=1001', 400, 'invalid-parameter'],
    ['?credit=x', 400, 'invalid-parameter'],
    ['?leaseMs=999', 400, 'invalid-parameter'],
  ])('%s is rejected', async (query, status, code) => {
    await using calls = await TopicCalls.start();
    expect(await refusal(calls.get(`stream${query}`))).toEqual([status, code]);
  });

  it('fails the same way as other requests', async () => {
    await using calls = await TopicCalls.start();
    const nowhere = calls.node.call('GET', '/v1/topics/nowhere/stream');
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
    const json = { Accept: 'application/json' };
    const wrong = calls.node.call('GET', '/v1/topics/orders/stream', undefined, json);
    expect(await refusal(wrong)).toEqual([406, 'not-acceptable']);
    expect((await calls.node.call('HEAD', '/v1/topics/orders/stream')).status).toBe(405);
    calls.node.group.follow();
    expect((await calls.get('stream')).status).toBe(307);
  });
});

describe('An idle stream', () => {
  it('sends a keep-alive at least every 15 seconds', async () => {
    using _ = stopClock();
    await using calls = await TopicCalls.start();
    using client = await open(calls);
    for (let round = 1; round <= 3; round += 1) {
      jest.advanceTimersByTime(15_000);
      await until(() => client.comments >= round);
    }
    expect(client.isOver).toBe(false);
  });
});
