import { once } from 'node:events';
import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { type WorkerBody, historySchema, workerListSchema } from '@rrmq/contract/internal';
import { History } from '../src/observations/history.ts';
import { RunTimes } from '../src/observations/run-times.ts';
import { Timings } from '../src/observations/timings.ts';
import { ACTIVITIES_MAX, Workers } from '../src/observations/workers.ts';
import { parseExposition } from './support/exposition.ts';
import { type NodeUnderTest, until } from './support/node-under-test.ts';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const named = (name: string): object => ({ 'RRMQ-Worker': encodeURIComponent(name) });

async function workersOf(node: NodeUnderTest, query = '', head = {}): Promise<WorkerBody[]> {
  const { text } = await node.call('GET', `/v1/workers${query}`, undefined, head);
  return workerListSchema.parse(json(text)).workers;
}

const bodies = (count: number): object => ({
  messages: Array.from({ length: count }, (_, body) => ({ body })),
});

/** Receives messages as one batch and returns the batch's token. */
async function receiveBatch(calls: TopicCalls, max: number, head: object): Promise<string> {
  const { text } = await calls.post('receive', { max }, { ...head, Prefer: 'return=minimal' });
  return (JSON.parse(text) as { messages: [{ token: string }] }).messages[0].token;
}

describe('GET /v1/workers', () => {
  it('shows what each worker holds, and counts each settlement once', async () => {
    await using calls = await TopicCalls.start();
    const [anna, bob] = [named('anna <é>'), named('bob')];
    await calls.publish(bodies(150));
    const token = await receiveBatch(calls, 150, anna);
    const settle = { ack: [`${token}.1-9`], nack: [{ token: `${token}.0`, delayMs: 0 }] };
    await calls.post('settle', settle, anna);
    await calls.post('settle', settle, anna);
    calls.node.group.nowMs += 1000;
    await calls.receive({}, bob);
    await calls.node.call('DELETE', '/v1/topics/orders/messages/1-11');
    const ids = Array.from({ length: 100 }, (_, i) => `1-${12 + i}`);
    expect(await workersOf(calls.node)).toMatchObject([
      { name: 'anna <é>', topics: [{ topic: 'orders', held: 139, ids }], acked: 9, failed: 1 },
      {
        name: 'bob',
        address: '127.0.0.1',
        topics: [{ held: 1, ids: ['1-1'], waiting: 0 }],
        firstSeenAt: '2026-01-01T00:00:01.000Z',
      },
    ]);
  });

  it('lists a worker while it polls, streams or holds a lease, and for a minute after', async () => {
    await using calls = await TopicCalls.start({ leaseMs: 100_000 });
    const { node } = calls;
    await calls.publish(bodies(2));
    const [first] = (await calls.receive({ max: 1 }, named('poller'))).messages;
    const stream = node.connect();
    stream.write(
      'GET /v1/topics/orders/stream?credit=1 HTTP/1.1\r\nHost: localhost\r\nRRMQ-Worker: streamer\r\n\r\n',
    );
    await once(stream, 'data');
    await until(() => node.group.machine.stats('orders')?.leased === 2);
    await calls.receive();
    const body = { waitMs: 20_000, settle: { ack: [first?.token] } };
    const poll = calls.receive(body, named('poller'));
    await until(() => node.group.machine.stats('orders')?.acked === 1);
    node.group.nowMs += 59_000;
    expect(await workersOf(node)).toMatchObject([
      { name: '127.0.0.1', lastSeenAt: '2026-01-01T00:00:00.000Z' },
      {
        name: 'poller',
        acked: 1,
        topics: [{ waiting: 1 }],
        lastSeenAt: '2026-01-01T00:00:59.000Z',
      },
      { name: 'streamer', topics: [{ held: 1, waiting: 1 }] },
    ]);
    stream.destroy();
    await until(() => node.server.openStreams === 0);
    await calls.post('pause', { publishing: true, receiving: true });
    await poll;
    node.group.nowMs += 61_000;
    expect(await workersOf(node)).toMatchObject([{ name: 'streamer', topics: [{ waiting: 0 }] }]);
    await calls.post('purge');
    expect(await workersOf(node)).toEqual([]);
  });

  it('learns who holds a lease from an earlier leader when the lease is extended', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish(bodies(1));
    const secret = Buffer.alloc(16);
    const command = { kind: 'receive', topic: 'orders', max: 1, settle: [], secret } as const;
    const outcome = await calls.node.group.run(command);
    const result = outcome.kind === 'committed' ? outcome.result : undefined;
    const [delivery] = result?.ok && result.kind === 'received' ? result.deliveries : [];
    await calls.post('extend', { tokens: [delivery?.token.toString('base64url')] }, named('w'));
    expect(await workersOf(calls.node)).toMatchObject([{ name: 'w', topics: [{ ids: ['1-1'] }] }]);
  });

  it("shows a token only the workers' activity in its own topics", async () => {
    await using calls = await TopicCalls.start();
    const { node } = calls;
    await node.call('PUT', '/v1/topics/secret', {});
    const secret = new TopicCalls(node, 'secret');
    await secret.settle({ ack: await secret.lease(1, 2) });
    await secret.receive({}, named('hidden'));
    await calls.settle({ ack: await calls.lease(1) });
    const own = [{ name: '127.0.0.1', acked: 1, topics: [{ topic: 'orders' }] }];
    expect(await workersOf(node, '', await bearerOf(node, 'publish:orders'))).toMatchObject(own);
    expect(await workersOf(node, '?topic=orders')).toMatchObject(own);
    expect(await workersOf(node)).toMatchObject([{ acked: 3 }, { name: 'hidden' }]);
    await node.call('DELETE', '/v1/topics/secret');
    await node.call('PUT', '/v1/topics/secret', {});
    expect(await workersOf(node)).toMatchObject(own);
  });

  it('tracks a limited number of names, and makes room by forgetting idle workers', async () => {
    await using calls = await TopicCalls.start();
    const { group } = calls.node;
    const parts = { group, queue: group.machine };
    const history = new History(parts);
    const workers = new Workers({
      ...parts,
      history,
      timings: new Timings(),
      runTimes: new RunTimes(),
    });
    const request = new IncomingMessage(new Socket());
    const open = (name: string, onDone: (close: () => void) => void) => {
      request.headers['rrmq-worker'] = name;
      workers.opened({ request, isDone: false, onDone }, 'orders');
    };
    open('connected', () => undefined);
    for (let i = 0; i < ACTIVITIES_MAX; i += 1) open(`script-${i}`, (close) => close());
    open('ignored', () => undefined);
    expect(workers.count()).toBe(1);
    open('late', () => undefined);
    expect(await workers.list(() => true)).toMatchObject([{ name: 'connected' }, { name: 'late' }]);
    history.stop();
  });

  it.each([
    ['10.1.2.3', '10.1.2.3'],
    ['<script>', '127.0.0.1'],
  ])('shows the forwarded address %s as %s', async (given, address) => {
    await using calls = await TopicCalls.start();
    const token = await bearerOf(calls.node, 'receive:orders');
    await calls.receive({}, { ...token, 'RRMQ-Hops': '1', 'RRMQ-Client': given });
    expect(await workersOf(calls.node)).toMatchObject([{ name: address, address }]);
  });

  it.each(['', '%ff', '100%', 'é', 'x'.repeat(129), '%C3%A9'.repeat(65)])(
    'rejects the worker name %p before leasing anything',
    async (name) => {
      await using calls = await TopicCalls.start();
      await calls.publish(bodies(1));
      const answer = calls.post('receive', {}, { 'RRMQ-Worker': name });
      expect(await refusal(answer)).toEqual([400, 'invalid-parameter']);
      expect(calls.node.group.machine.stats('orders')?.leased).toBe(0);
    },
  );
});

describe('Wait and run times', () => {
  const lastPoint = async ({ node }: TopicCalls) =>
    historySchema.parse(json((await node.call('GET', '/v1/history')).text)).points.at(-1);

  it('are means over the messages, in the history and in the metrics', async () => {
    await using calls = await TopicCalls.start();
    const { group } = calls.node;
    await calls.publish(bodies(3));
    group.nowMs += 400;
    const token = await receiveBatch(calls, 3, {});
    const [single] = await calls.lease('immediate');
    group.nowMs += 2000;
    await calls.settle({ ack: [`${token}.0-1`], release: [`${token}.2`] });
    group.nowMs += 3000;
    await calls.settle({ reject: [{ token: single }] });
    await calls.receive();
    expect(await lastPoint(calls)).toMatchObject({ waitMs: 300, runMs: 3000 });
    const metrics = parseExposition((await calls.node.call('GET', '/metrics')).text);
    const totalsOf = (name: string) => metrics.get(name)?.samples.slice(-2);
    const labels = { topic: 'orders' };
    expect(totalsOf('rrmq_topic_wait_seconds')).toMatchObject([{ labels }, { value: 4 }]);
    expect(totalsOf('rrmq_topic_run_seconds')).toMatchObject([{ value: 9 }, { value: 3 }]);
    expect(totalsOf('rrmq_workers')).toMatchObject([{ value: 1 }]);
  });

  it("exclude a message's delay", async () => {
    await using calls = await TopicCalls.start();
    const { group } = calls.node;
    await calls.publish({ body: 1, delayMs: 60_000 });
    await lastPoint(calls);
    group.nowMs += 60_000;
    await group.run({ kind: 'advance' });
    await lastPoint(calls);
    group.nowMs += 250;
    await calls.receive();
    expect(await lastPoint(calls)).toMatchObject({ waitMs: 250 });
  });
});
