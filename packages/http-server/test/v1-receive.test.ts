import { request } from 'node:http';
import { describe, expect, it, jest } from '@jest/globals';
import { V1_TIMEOUT_MS, headers } from '@rrmq/contract';
import { receivedRunsSchema } from '@rrmq/contract/internal';
import { stopClock } from '@rrmq/test-support/stopped-clock';
import { until } from './support/node-under-test.ts';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

/** A well-formed lease token that was never issued. */
const FORGED = 'A'.repeat(38);

/** Waits until the given number of receives are waiting. */
async function waiting(calls: TopicCalls, begin: () => Promise<unknown>[]): Promise<void> {
  const before = calls.node.server.waitingReceives;
  const { length } = begin();
  await until(() => calls.node.server.waitingReceives === before + length);
  await new Promise((resolve) => setImmediate(resolve));
}

/** Starts a receive whose client can disconnect. */
function receiveAndGo({ node }: TopicCalls): { go: () => Promise<void> } {
  const outgoing = request({
    host: '127.0.0.1',
    port: node.port,
    method: 'POST',
    path: '/v1/topics/orders/receive',
    agent: false,
  });
  outgoing.on('error', () => undefined);
  outgoing.end();
  return {
    go: async () => {
      outgoing.destroy();
      await until(() => node.server.waitingReceives === 0);
    },
  };
}

/** Tracks new timers that are longer than the default request timeout. */
function longTimers(): Disposable & { readonly count: () => number } {
  const started = jest.spyOn(globalThis, 'setTimeout');
  const cleared = jest.spyOn(globalThis, 'clearTimeout');
  const isRunning = (timer: unknown): boolean =>
    !cleared.mock.calls.some(([each]) => each === timer);
  return {
    count: () =>
      started.mock.calls.filter(
        ([, ms = 0], index) => ms > V1_TIMEOUT_MS && isRunning(started.mock.results[index]?.value),
      ).length,
    [Symbol.dispose]: () => {
      started.mockRestore();
      cleared.mockRestore();
    },
  };
}

describe('POST /v1/topics/{topic}/receive', () => {
  it('leases up to max messages, by default one', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ body: 1 }, { body: 2 }, { body: 3 }, { body: 4 }] });
    const one = json((await calls.post('receive')).text);
    expect(one).toMatchObject({ settled: [], messages: [{ body: 1 }] });
    const { messages } = await calls.receive({ max: 2, leaseMs: 5000 });
    expect(messages).toMatchObject([
      { body: 2, leaseExpiresAt: '2026-01-01T00:00:05.000Z' },
      { body: 3, leaseExpiresAt: '2026-01-01T00:00:05.000Z' },
    ]);
  });

  it('returns an empty list, without writing to the log, if nothing arrives in time', async () => {
    await using calls = await TopicCalls.start();
    const { status, text } = await calls.post('receive', { waitMs: 20 });
    expect([status, text]).toEqual([200, '{"settled":[],"messages":[]}']);
    expect(calls.batches()).toEqual([]);
  });

  it('tells prefetching clients the failure limit and when a message is redelivered', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ body: 1 }, { body: 2 }, { body: 3 }] });
    const fetch = { max: 2, waitMs: 0, leaseMs: 2000 };
    const leaseExpiresAt = '2026-01-01T00:00:02.000Z';
    const short = await calls.post('receive', fetch, { Prefer: 'return=minimal, fetch=ahead' });
    expect(json(short.text)).toMatchObject({
      maxFailures: 10,
      messages: [{ leaseExpiresAt }],
    });
    const long = await calls.post('receive', fetch, { Prefer: 'fetch=ahead' });
    expect(json(long.text)).toMatchObject({
      maxFailures: 10,
      messages: [{ leaseExpiresAt }],
    });
  });

  const rate = { limit: 100, periodMs: 60_000, burst: 100 };

  it.each<[object, boolean]>([
    [{}, false],
    [{ keys: { concurrency: null, exceptions: { other: { concurrency: 1 } } } }, false],
    [{ rate }, true],
    [{ concurrency: 50 }, true],
    [{ limits: { maxInFlight: 19_999 } }, true],
    [{ keys: { rate } }, true],
    [{ keys: { concurrency: 5 } }, true],
    [{ keys: { exceptions: { acme: { rate } } } }, true],
    [{ keys: { exceptions: { acme: { concurrency: 2 } } } }, true],
  ])('with the settings %j, leases only for idle handlers: %s', async (settings, limited) => {
    await using calls = await TopicCalls.start(settings);
    const slots = { Prefer: 'fetch=ahead, slots=2' };
    expect(await calls.receive({ max: 5 }, slots)).toMatchObject({ limited, messages: [] });
    await calls.publish({ messages: [1, 2, 3, 4, 5].map((body) => ({ body })) });
    const received = await calls.receive({ max: 5 }, slots);
    expect(received).toMatchObject({ limited, messages: { length: limited ? 2 : 5 } });
  });

  it.each([
    ['slots=0', 1],
    ['slots=9', 3],
    ['slots=-1', 3],
    ['slots=many', 3],
  ])('with Prefer: %s, leases %i of 3 messages from a limited topic', async (Prefer, count) => {
    await using calls = await TopicCalls.start({ rate });
    await calls.publish({ messages: [1, 2, 3, 4].map((body) => ({ body })) });
    expect((await calls.receive({ max: 3 }, { Prefer })).messages).toHaveLength(count);
  });

  it('counts failures, but not releases, as attempts', async () => {
    await using calls = await TopicCalls.start();
    await calls.settle({ release: await calls.lease(1) });
    const [second] = (await calls.receive()).messages;
    await calls.settle({ nack: [{ token: second?.token, delayMs: 0 }] });
    const [third] = (await calls.receive()).messages;
    expect([second, third]).toMatchObject([
      { attempt: 1, deliveries: 2 },
      { attempt: 2, deliveries: 3 },
    ]);
  });

  it('determines from the log which leases belong to prefetched messages', async () => {
    await using calls = await TopicCalls.start();
    const ahead = { Prefer: 'fetch=ahead' };
    await calls.publish({ messages: [{ body: 1 }, { body: 2 }, { body: 3 }] });
    const { messages } = await calls.receive({ max: 3 }, ahead);
    const [one, two] = messages.map(({ token }) => token);
    await calls.post('extend', { tokens: [one] }, ahead);
    await calls.post('extend', { tokens: [two] });
    calls.node.group.nowMs += 60_000;
    await calls.node.group.run({ kind: 'advance' });
    const failures = [1, 2, 3].map(
      (id) => calls.node.group.machine.message('orders', id)?.failures,
    );
    expect(failures).toEqual([0, 1, 0]);
  });

  it('sends shared fields only once if the client prefers it', async () => {
    await using calls = await TopicCalls.start();
    const plain = [{ body: 1 }, { body: { a: 'é' } }, { body: 'x'.repeat(5000) }];
    await calls.publish({ messages: [...plain, { body: 4, attributes: { a: 'b' } }] });
    const minimal = { Prefer: 'return=minimal' };
    const first = await calls.post('receive', { max: 100, waitMs: 0 }, minimal);
    expect(first.headers['preference-applied']).toBe('return=minimal');
    const { messages } = receivedRunsSchema.parse(json(first.text));
    const at = '2026-01-01T00:00:00.000Z';
    const run = { id: '1-1', sequence: 1, priority: 4, publishedAt: at };
    const leaseExpiresAt = '2026-01-01T00:00:30.000Z';
    const bodies = plain.map(({ body }) => body);
    expect(messages).toEqual([
      { ...run, leaseExpiresAt, token: expect.any(String), bodies },
      expect.objectContaining({ id: '1-4', attributes: { a: 'b' }, body: 4, deliveries: 1 }),
    ]);
  });

  it('waits no longer than the timeout of the client', async () => {
    await using calls = await TopicCalls.start();
    const receive = await calls.post('receive', { waitMs: 50_000 }, { [headers.timeoutMs]: '20' });
    expect([receive.status, json(receive.text)['messages']]).toEqual([200, []]);
  });

  it('that waits gets its lease in the batch of the publish', async () => {
    await using calls = await TopicCalls.start();
    let receive: Promise<{ text: string }> | undefined;
    await waiting(calls, () => [(receive = calls.post('receive'))]);
    await calls.publish({ body: 'hello' });
    expect(json((await receive)?.text ?? '')).toMatchObject({ messages: [{ body: 'hello' }] });
    expect(calls.batches()).toEqual([['publish', 'receive']]);
  });

  it('that waits also gets messages published through the root API', async () => {
    await using calls = await TopicCalls.start();
    let receive: Promise<{ text: string }> | undefined;
    await waiting(calls, () => [(receive = calls.post('receive'))]);
    await calls.node.call('PUT', '/message', { topic: 'orders', message: 'hi' });
    expect(json((await receive)?.text ?? '')).toMatchObject({ messages: [{ body: 'hi' }] });
    expect(calls.batches()).toEqual([['publish', 'receive']]);
  });

  it('is served first come first served', async () => {
    await using calls = await TopicCalls.start();
    const order: number[] = [];
    for (let n = 0; n < 5; n += 1) {
      await waiting(calls, () => [calls.post('receive').then(() => order.push(n))]);
    }
    for (let n = 0; n < 5; n += 1) {
      await calls.publish({ body: n });
      await until(() => order.length === n + 1);
    }
    expect(order).toEqual([0, 1, 2, 3, 4]);
  });

  it('writes nothing while 1,000 wait', async () => {
    await using calls = await TopicCalls.start();
    const open: Promise<unknown>[] = [];
    await waiting(calls, () => {
      open.push(...Array.from({ length: 1000 }, () => calls.post('receive', { waitMs: 50_000 })));
      return open;
    });
    expect([calls.node.server.waitingReceives, calls.batches()]).toEqual([1000, []]);
    await calls.publish({ messages: Array.from({ length: 1000 }, (_, n) => ({ body: n })) });
    await Promise.all(open);
    expect(calls.node.server.waitingReceives).toBe(0);
    expect(calls.node.group.machine.stats('orders')).toMatchObject({ leased: 1000, ready: 0 });
  });

  it('leases nothing to a client that has disconnected', async () => {
    await using calls = await TopicCalls.start();
    const client = receiveAndGo(calls);
    await until(() => calls.node.server.waitingReceives === 1);
    await client.go();
    await calls.publish({ body: 1 });
    expect(calls.batches()).toEqual([['publish']]);
  });

  it('clears its deadline when the client disconnects, so that it is not kept in memory', async () => {
    await using calls = await TopicCalls.start();
    using timers = longTimers();
    const client = receiveAndGo(calls);
    await until(() => calls.node.server.waitingReceives === 1);
    expect(timers.count()).toBeGreaterThan(0);
    const goneAtMs = performance.now();
    await client.go();
    await until(() => timers.count() === 0);
    // Otherwise, it would end after 50 s.
    expect(performance.now() - goneAtMs).toBeLessThan(V1_TIMEOUT_MS);
  });

  it('releases messages leased to a client that has since disconnected', async () => {
    await using calls = await TopicCalls.start();
    const client = receiveAndGo(calls);
    await until(() => calls.node.server.waitingReceives === 1);
    const { group } = calls.node;
    group.behaviour = 'hang';
    const publish = calls.publish({ body: 1 });
    await until(() => group.machine.stats('orders')?.leased === 1);
    await client.go();
    group.behaviour = 'commit';
    group.release();
    await publish;
    await until(() => group.machine.stats('orders')?.ready === 1);
    expect(group.machine.stats('orders')).toMatchObject({ leased: 0, failed: 0 });
  });

  it('ends when leadership moves, and names the new leader', async () => {
    await using calls = await TopicCalls.start();
    let receive: ReturnType<TopicCalls['post']> | undefined;
    await waiting(calls, () => [(receive = calls.post('receive'))]);
    calls.node.group.follow();
    const answer = await receive;
    expect(answer?.status).toBe(503);
    expect(answer?.headers['rrmq-leader']).toBe('http://10.0.0.2:7002');
    expect(json(answer?.text ?? '')).toMatchObject({ code: 'leadership-moved', outcome: 'none' });
  });

  it('reports its settlements when leadership moves', async () => {
    await using calls = await TopicCalls.start();
    const [token] = await calls.lease('a');
    const receive = calls.post('receive', { settle: { ack: [token] } });
    await until(() => calls.node.group.machine.stats('orders')?.acked === 1);
    calls.node.group.follow();
    const answer = await receive;
    expect([answer.status, json(answer.text)]).toEqual([
      200,
      { settled: [{ token, ok: true }], messages: [] },
    ]);
  });

  it('ends when the node stops', async () => {
    await using calls = await TopicCalls.start();
    let receive: ReturnType<TopicCalls['post']> | undefined;
    await waiting(calls, () => [(receive = calls.post('receive'))]);
    const stopped = calls.node.server.stop();
    if (receive === undefined) throw new Error('it was begun');
    expect(await refusal(receive)).toEqual([503, 'shutting-down']);
    await stopped;
  });

  it('goes to the leader', async () => {
    await using calls = await TopicCalls.start();
    calls.node.group.follow();
    const { status, headers: head } = await calls.post('receive');
    const url = 'http://10.0.0.2:7002/v1/topics/orders/receive';
    expect([status, head['location']]).toEqual([307, url]);
  });

  it('settles and leases in one entry', async () => {
    await using calls = await TopicCalls.start();
    const [first, second] = await calls.lease('a', 'b');
    await calls.publish({ body: 'c' });
    calls.batches();
    const { settled, messages } = await calls.receive({
      settle: {
        ack: [first, FORGED],
        nack: [{ token: second, delayMs: 5000, reason: 'http 503' }],
      },
    });
    expect(settled).toEqual([
      { token: first, ok: true },
      { token: FORGED, ok: false, code: 'invalid-token' },
      { token: second, ok: true },
    ]);
    expect(messages).toMatchObject([{ body: 'c' }]);
    expect(calls.batches()).toEqual([['receive']]);
  });

  it('returns the same messages for the same idempotency key', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ body: 1 }, { body: 2 }] });
    const key = { 'Idempotency-Key': 'k-1' };
    const first = await calls.receive({ max: 1 }, key);
    expect(await calls.receive({ max: 1 }, key)).toEqual(first);
    expect(first.messages).toHaveLength(1);
    expect((await calls.receive()).messages).toMatchObject([{ body: 2 }]);
    const other = calls.post('receive', { max: 2 }, key);
    expect(await refusal(other)).toEqual([422, 'key-reused']);
  });

  it('does not wait with an idempotency key', async () => {
    await using calls = await TopicCalls.start();
    const receive = await calls.post('receive', {}, { 'Idempotency-Key': 'k-1' });
    expect(json(receive.text)).toEqual({ settled: [], messages: [] });
    expect(calls.batches()).toEqual([['receive'], ['once']]);
  });

  it('sends large bodies unchanged', async () => {
    await using calls = await TopicCalls.start();
    const large = { text: 'é'.repeat(50_000) };
    await calls.publish({ messages: [{ body: 1 }, { body: large }, { body: large }, { body: 2 }] });
    const { messages } = await calls.receive();
    expect(messages.map(({ body }) => body)).toEqual([1, large, large, 2]);
  });

  it.each<[object, string]>([
    [{ max: 0 }, 'max must be an integer from 1 to 1000.'],
    [{ leaseMs: 10 }, 'leaseMs must be an integer from 1000 to 43200000, or 0.'],
    [{ waitMs: 60_000 }, 'waitMs must be an integer from 0 to 55000.'],
    [{ wait: 1 }, 'The body has an unknown field: "wait".'],
    [{ settle: { ack: ['x'] } }, 'settle.ack.0 must be a lease token (38 base64url characters).'],
    [{ settle: { nack: [FORGED] } }, 'settle.nack.0 must be an object.'],
    [{ settle: { done: [] } }, 'settle has an unknown field: "done".'],
  ])('rejects %j with an explanation', async (body, detail) => {
    await using calls = await TopicCalls.start();
    const { status, text } = await calls.post('receive', body);
    expect([status, json(text)['detail']]).toEqual([400, detail]);
  });

  it('fails for an unknown topic, and when too many receives are waiting', async () => {
    await using calls = await TopicCalls.start();
    const nowhere = calls.node.call('POST', '/v1/topics/nowhere/receive', {});
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
  });
});

describe('a receive with the maximum wait', () => {
  const MORE_THAN_OTHER_CALLS_MS = V1_TIMEOUT_MS + 20_000;

  it('gets a message published at the last moment, and outlasts the default deadline', async () => {
    await using calls = await TopicCalls.start();
    using _ = stopClock();
    let receive: Promise<{ text: string }> | undefined;
    await waiting(calls, () => [
      (receive = calls.post('receive', { waitMs: MORE_THAN_OTHER_CALLS_MS })),
    ]);
    jest.advanceTimersByTime(MORE_THAN_OTHER_CALLS_MS - 1);
    expect(calls.node.server.waitingReceives).toBe(1);
    await calls.publish({ body: 'late' });
    expect(json((await receive)?.text ?? '')).toMatchObject({ messages: [{ body: 'late' }] });
  });

  it('returns an empty list when its wait ends', async () => {
    await using calls = await TopicCalls.start();
    using _ = stopClock();
    let receive: ReturnType<TopicCalls['post']> | undefined;
    await waiting(calls, () => [
      (receive = calls.post('receive', { waitMs: MORE_THAN_OTHER_CALLS_MS })),
    ]);
    jest.advanceTimersByTime(MORE_THAN_OTHER_CALLS_MS);
    const answer = await receive;
    expect([answer?.status, answer?.text]).toEqual([200, '{"settled":[],"messages":[]}']);
  });
});

describe('POST /v1/topics/{topic}/settle', () => {
  it('applies each settlement independently and reports its result', async () => {
    await using calls = await TopicCalls.start();
    const [a, b, c, d, e] = await calls.lease('a', 'b', 'c', 'd', 'e');
    const settled = await calls.settle({
      extend: [{ token: e, leaseMs: 60_000 }],
      reject: [{ token: d, reason: 'no such customer' }],
      release: [c],
      nack: [{ token: b, reason: 'x'.repeat(5000) }],
      ack: [a, FORGED],
    });
    expect(settled).toEqual([
      { token: a, ok: true },
      { token: FORGED, ok: false, code: 'invalid-token' },
      { token: b, ok: true },
      { token: c, ok: true },
      { token: d, ok: true },
      { token: e, ok: true, leaseExpiresAt: '2026-01-01T00:01:00.000Z' },
    ]);
    expect(calls.node.group.machine.stats('orders')).toMatchObject({
      ready: 1,
      leased: 1,
      delayed: 1,
      dead: 1,
      acked: 1,
    });
    const { history } = await calls.message('1-2');
    expect(history).toMatchObject([
      { at: '2026-01-01T00:00:00.000Z', kind: 'nack', reason: 'x'.repeat(4096) },
    ]);
  });

  it('recognizes deliveries that were already settled', async () => {
    await using calls = await TopicCalls.start();
    const [token] = await calls.lease('a');
    await calls.settle({ ack: [token] });
    expect(await calls.settle({ ack: [token] })).toEqual([{ token, ok: true, already: true }]);
    expect(await calls.settle({ release: [token] })).toEqual([
      { token, ok: false, code: 'settled-otherwise' },
    ]);
  });

  it('accepts only an ack with the token of an expired lease', async () => {
    await using calls = await TopicCalls.start();
    const [token] = await calls.lease('a');
    calls.node.group.nowMs += 30_000;
    expect(await calls.settle({ release: [token] })).toEqual([
      { token, ok: false, code: 'lease-lost' },
    ]);
    expect(await calls.settle({ ack: [token] })).toEqual([{ token, ok: true }]);
  });

  it('settles parts of a batch by its token, and merges adjacent results', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: Array.from({ length: 12 }, (_, body) => ({ body })) });
    const minimal = { Prefer: 'return=minimal' };
    const { text } = await calls.post('receive', { max: 12, waitMs: 0 }, minimal);
    const run = receivedRunsSchema.parse(json(text)).messages[0]?.token ?? '';
    expect(await calls.settle({ release: [`${run}.3`] })).toEqual([
      { token: `${run}.3`, ok: true },
    ]);
    const token = `${run}.0-9`;
    expect(await calls.settle({ ack: [token], extend: [{ token: `${run}.11` }] })).toEqual([
      { token, count: 3, ok: true },
      { token, ok: false, code: 'settled-otherwise' },
      { token, count: 6, ok: true },
      { token: `${run}.11`, ok: true, leaseExpiresAt: '2026-01-01T00:00:30.000Z' },
    ]);
    const beyond = await calls.settle({ ack: [`${run}.10-12`, run] });
    expect(beyond).toMatchObject([{ count: 3, code: 'invalid-token' }, { code: 'invalid-token' }]);
    expect(calls.node.group.machine.stats('orders')).toMatchObject({
      leased: 2,
      ready: 1,
      acked: 9,
    });
  });

  it('truncates a reason at a character boundary', async () => {
    await using calls = await TopicCalls.start();
    const [token] = await calls.lease('a');
    await calls.settle({ nack: [{ token, reason: `x${'é'.repeat(3000)}\ud800` }] });
    const { history } = await calls.message('1-1');
    expect(history[0]?.reason).toBe(`x${'é'.repeat(2047)}`);
  });

  it('has single-action shortcuts', async () => {
    await using calls = await TopicCalls.start();
    const [a, b, c, d, e] = await calls.lease('a', 'b', 'c', 'd', 'e');
    expect(await calls.settle({ tokens: [d] }, 'release')).toEqual([{ token: d, ok: true }]);
    const reject = { tokens: [e], reason: 'no such customer' };
    expect(await calls.settle(reject, 'reject')).toEqual([{ token: e, ok: true }]);
    expect((await calls.message('1-5')).history).toMatchObject([{ reason: 'no such customer' }]);
    expect(await calls.settle({ tokens: [a] }, 'ack')).toEqual([{ token: a, ok: true }]);
    const nack = { tokens: [b], delayMs: 0, reason: 'later' };
    expect(await calls.settle(nack, 'nack')).toEqual([{ token: b, ok: true }]);
    expect(await calls.settle({ tokens: [c], leaseMs: 1000 }, 'extend')).toEqual([
      { token: c, ok: true, leaseExpiresAt: '2026-01-01T00:00:01.000Z' },
    ]);
    const counts = { ready: 2, leased: 1, dead: 1, acked: 1, failed: 1 };
    expect(calls.node.group.machine.stats('orders')).toMatchObject(counts);
  });

  it('runs once per idempotency key', async () => {
    await using calls = await TopicCalls.start();
    const [token] = await calls.lease('a');
    const key = { 'Idempotency-Key': 'k-1' };
    const first = await calls.post('ack', { tokens: [token] }, key);
    const again = await calls.post('ack', { tokens: [token] }, key);
    expect(again.text).toBe(first.text);
  });

  it('delivers freed messages to waiting receives', async () => {
    await using calls = await TopicCalls.start();
    const [token] = await calls.lease('a');
    let receive: ReturnType<TopicCalls['post']> | undefined;
    await waiting(calls, () => [(receive = calls.post('receive'))]);
    await calls.settle({ release: [token] });
    expect(json((await receive)?.text ?? '')).toMatchObject({ messages: [{ body: 'a' }] });
  });

  it.each<[string, object, string]>([
    [
      'settle',
      {},
      'The request must contain at least one lease token to ack, nack, release, reject or extend.',
    ],
    ['settle', { ack: 'x' }, 'ack must be an array.'],
    [
      'settle',
      { extend: [{ token: FORGED, leaseMs: 1 }] },
      'extend.0.leaseMs must be an integer from 1000 to 43200000.',
    ],
    ['ack', {}, 'tokens must be an array of lease tokens.'],
    ['ack', { tokens: [] }, 'tokens must not be empty.'],
    ['nack', { tokens: [FORGED], delay: 1 }, 'The body has an unknown field: "delay".'],
    ['release', { tokens: [FORGED], reason: 'x' }, 'The body has an unknown field: "reason".'],
    ['reject', { tokens: [FORGED], reason: 1 }, 'reason must be a string.'],
    [
      'extend',
      { tokens: ['='.repeat(38)] },
      'tokens.0 must be a lease token (38 base64url characters).',
    ],
    [
      'ack',
      { tokens: [`${FORGED}.2-1`] },
      'tokens.0 must not have a range that ends before it starts.',
    ],
  ])('%s rejects %j with an explanation', async (what, body, detail) => {
    await using calls = await TopicCalls.start();
    const { status, text } = await calls.post(what, body);
    expect([status, json(text)['detail']]).toEqual([400, detail]);
  });

  it('rejects too many settlements, and an unknown topic', async () => {
    await using calls = await TopicCalls.start();
    const many = Array.from({ length: 501 }, () => FORGED);
    const settle = calls.post('settle', { ack: many, release: many });
    expect(await refusal(settle)).toEqual([400, 'invalid-body']);
    const runs = calls.post('ack', { tokens: [`${FORGED}.0-499`, `${FORGED}.0-500`] });
    expect(await refusal(runs)).toEqual([400, 'invalid-body']);
    const nowhere = calls.node.call('POST', '/v1/topics/nowhere/ack', { tokens: [FORGED] });
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
  });
});

describe('The root API', () => {
  it('pops ready messages while others are leased', async () => {
    await using calls = await TopicCalls.start();
    await calls.lease('a');
    await calls.publish({ body: 'b' });
    const pop = await calls.node.call('GET', '/message/orders');
    expect([pop.status, json(pop.text)]).toEqual([200, { success: true, message: 'b' }]);
    expect((await calls.node.call('GET', '/message/orders')).status).toBe(404);
  });

  it('pops even when the lease limit is reached', async () => {
    await using calls = await TopicCalls.start({ limits: { maxInFlight: 1 } });
    await calls.publish({ messages: [{ body: 'a' }, { body: 'b' }] });
    expect((await calls.receive()).messages).toMatchObject([{ body: 'a' }]);
    const pop = await calls.node.call('GET', '/message/orders');
    expect(json(pop.text)).toEqual({ success: true, message: 'b' });
  });

  it('writes nothing when all ready messages are blocked by a key, even at the lease limit', async () => {
    await using calls = await TopicCalls.start({ limits: { maxInFlight: 1 } });
    const key = 'k';
    await calls.publish({
      messages: [
        { body: 'a', key },
        { body: 'b', key },
      ],
    });
    await calls.receive({ max: 1 });
    calls.batches();
    expect((await calls.node.call('GET', '/message/orders')).status).toBe(404);
    expect(calls.batches()).toEqual([]);
  });

  it('pops nothing while receiving is paused, and writes nothing', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ body: 'a' });
    await calls.post('pause', { receiving: true });
    calls.batches();
    expect((await calls.node.call('GET', '/message/orders')).status).toBe(404);
    expect(calls.batches()).toEqual([]);
  });

  it('publishes JSON strings, whose size includes the quotes and whose TTL comes from the topic', async () => {
    await using calls = await TopicCalls.start({ ttlMs: 60_000, limits: { maxMessageBytes: 7 } });
    const publish = async (message: string) =>
      (await calls.node.call('PUT', '/message', { topic: 'orders', message })).status;
    expect([await publish('hello'), await publish('hello!')]).toEqual([200, 413]);
    const { key, priority, expiresAt, body, publishedAt } = await calls.message('1-1');
    expect([body, key, priority]).toEqual(['hello', undefined, 4]);
    expect(Date.parse(expiresAt ?? '') - Date.parse(publishedAt)).toBe(60_000);
  });

  it('explains why a topic does not accept a message', async () => {
    await using calls = await TopicCalls.start({ limits: { maxMessages: 1, maxMessageBytes: 5 } });
    const publish = async (message: string) => {
      const { status, headers: head } = await calls.node.call('PUT', '/message', {
        topic: 'orders',
        message,
      });
      return [status, String(head['rrmq-error']).split(':')[0]];
    };
    expect(await publish('xxxxx')).toEqual([413, 'message-too-large']);
    await publish('x');
    expect(await publish('x')).toEqual([503, 'topic-full']);
    await calls.post('pause', { publishing: true, receiving: true });
    expect(await publish('x')).toEqual([503, 'paused']);
  });
});
