import { describe, expect, it } from '@jest/globals';
import { JobCalls } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const TOPICS = [{ topic: 'empty' }, { topic: 'orders' }];
const NONE = { ready: [] };
const ONE_ORDER = { ready: [{ index: 1, available: 1 }] };
const RATE = { limit: 1, periodMs: 500 };

async function start(settings: object = {}): Promise<JobCalls> {
  const t = await JobCalls.start(settings);
  await t.send('PUT', 'topics/empty', {});
  return t;
}

const ask = (t: JobCalls, waitMs: number, topics: object[] = TOPICS, head?: object) =>
  t.send('POST', 'ready', { topics, waitMs }, head);

const receive = (t: JobCalls, head?: object) =>
  t.send('POST', 'topics/orders/receive', { waitMs: 0 }, head) as Promise<{
    messages: { token: string }[];
    nextInMs?: number;
  }>;

const waitForRequests = (t: JobCalls, count: number) =>
  until(() => t.node.server.waitingReceives === count);

/** Publishes two messages and leases the first. Returns a function that acks it. */
async function leaseOneOfTwo(t: JobCalls, options: object = {}) {
  await t.publish(options);
  await t.publish(options);
  const tokens = (await receive(t)).messages.map(({ token }) => token);
  return () => t.send('POST', 'topics/orders/ack', { tokens });
}

describe('waiting for a message in several topics', () => {
  type Hold = (t: JobCalls) => Promise<() => Promise<unknown>>;
  const untilRefill =
    (options: object): Hold =>
    async (t) => {
      await (
        await leaseOneOfTwo(t, options)
      )();
      return () => t.advance(500);
    };

  it.each<[string, object, Hold]>([
    ['a publish', {}, async (t) => () => t.publish()],
    ['the end of a delay', {}, (t) => t.publish({ delayMs: 500 }).then(() => () => t.advance(500))],
    ['its key', {}, (t) => leaseOneOfTwo(t, { key: 'k' })],
    ['the concurrency limit', { concurrency: 1 }, (t) => leaseOneOfTwo(t)],
    ['the rate', { rate: RATE }, untilRefill({})],
    ["its key's rate", { keys: { rate: RATE } }, untilRefill({ key: 'k' })],
    [
      'the end of a pause',
      {},
      async (t) => {
        await t.publish();
        await t.send('POST', 'topics/orders/pause', {});
        return () => t.send('POST', 'topics/orders/resume', {});
      },
    ],
  ])('reports a message only after it has waited for %s', async (_, settings, hold) => {
    await using t = await start(settings);
    const free = await hold(t);
    expect(await ask(t, 0)).toEqual(NONE);
    const waiting = ask(t, 55_000);
    await waitForRequests(t, 1);
    await free();
    expect(await waiting).toEqual(ONE_ORDER);
  });

  it('writes nothing to the log, whether it finds a message or times out', async () => {
    await using t = await start();
    await t.publish();
    const { machine } = t.node.group;
    const before = machine.appliedIndex;
    expect(await ask(t, 55_000)).toEqual(ONE_ORDER);
    expect(await ask(t, 1, [{ topic: 'empty' }])).toEqual(NONE);
    expect(machine.appliedIndex).toBe(before);
  });

  it('reports a batch by key only when it is due', async () => {
    await using t = await start();
    await t.publish({ key: 'k' });
    const topics = [{ topic: 'orders', max: 2, fillMs: 60_000 }, { topic: 'orders' }];
    expect(await ask(t, 0, topics)).toEqual(ONE_ORDER);
    const waiting = ask(t, 55_000, topics.slice(0, 1));
    await waitForRequests(t, 1);
    await t.publish({ key: 'k' });
    expect(await waiting).toMatchObject({ ready: [{ index: 0 }] });
  });

  it('tells every request in the end if none of them takes the message', async () => {
    await using t = await start();
    const waiting = Array.from({ length: 8 }, () => ask(t, 55_000));
    await waitForRequests(t, 8);
    await t.publish();
    expect(await Promise.all(waiting)).toEqual(waiting.map(() => ONE_ORDER));
  });

  it.each([
    ['deleted', 'DELETE', 'topics/empty', undefined],
    ['paused', 'POST', 'topics/empty/pause', {}],
  ] as const)('reports a topic that is %s during the wait', async (_, method, path, body) => {
    await using t = await start();
    const waiting = ask(t, 55_000);
    await waitForRequests(t, 1);
    await t.send(method, path, body);
    expect(await waiting).toEqual({ ready: [{ index: 0, available: 0 }] });
  });

  it('reveals nothing about a topic from which the token may not receive', async () => {
    await using t = await start();
    await t.publish();
    const topics = [...TOPICS, { topic: 'unknown' }];
    const head = await bearerOf(t.node, 'receive:empty', 'read:orders');
    expect(await ask(t, 55_000, topics, head)).toEqual({
      ready: [1, 2].map((index) => ({ index, available: 0 })),
    });
  });

  it('counts as a waiting worker of each topic', async () => {
    await using t = await start();
    const waiting = ask(t, 55_000, TOPICS, { 'RRMQ-Worker': 'mailer' });
    await waitForRequests(t, 1);
    expect(await t.send('GET', 'workers')).toMatchObject({
      workers: [{ name: 'mailer', topics: TOPICS.map((each) => ({ ...each, waiting: 1 })) }],
    });
    await t.publish();
    await waiting;
  });
});

describe('a receive request with next=report', () => {
  it.each<[string, object, object, number | undefined]>([
    ['is available', {}, {}, 0],
    ['waits for the rate', { rate: RATE }, {}, 500],
    ["waits for its key's rate", { keys: { rate: RATE } }, { key: 'k' }, 500],
    ['waits for its key and the rate', { rate: RATE }, { key: 'k' }, 500],
    ['waits for its key', {}, { key: 'k' }, undefined],
    ['waits for the concurrency limit', { concurrency: 1 }, {}, undefined],
  ])('learns whether the next message %s', async (_, settings, options, nextInMs) => {
    await using t = await start(settings);
    await t.publish(options);
    await t.publish(options);
    expect((await receive(t, { Prefer: 'next=report' })).nextInMs).toBe(nextInMs);
  });
});
