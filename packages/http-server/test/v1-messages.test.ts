import { describe, expect, it } from '@jest/globals';
import { until as waitUntil } from './support/node-under-test.ts';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

describe('GET /v1/topics/{topic}/messages', () => {
  it('lists the messages in one state without affecting them', async () => {
    await using calls = await TopicCalls.start({ maxFailures: 1 });
    const [dead] = await calls.lease('dead', 'leased');
    await calls.settle({ nack: [{ token: dead, reason: 'broken' }] });
    await calls.publish({ messages: [{ body: 'ready' }, { body: 'delayed', delayMs: 9000 }] });
    calls.batches();
    const until = '2026-01-01T00:00:09.000Z';
    const at = '2026-01-01T00:00:00.000Z';
    expect((await calls.peek('state=ready')).messages).toMatchObject([
      { id: '1-3', body: 'ready', state: 'ready', deliveries: 0, failures: 0, history: [] },
    ]);
    expect((await calls.peek('state=leased')).messages).toMatchObject([
      { body: 'leased', deliveries: 1, until: '2026-01-01T00:00:30.000Z' },
    ]);
    expect((await calls.peek('state=delayed')).messages).toMatchObject([
      { body: 'delayed', until },
    ]);
    expect((await calls.peek('state=dead')).messages).toMatchObject([
      {
        body: 'dead',
        failures: 1,
        history: [{ at, kind: 'nack', reason: 'broken' }],
        death: { at, reason: 'failures' },
      },
    ]);
    expect(calls.batches()).toEqual([]);
  });

  it('paginates', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: Array.from({ length: 5 }, (_, n) => ({ body: n })) });
    const seen: unknown[] = [];
    let cursor: string | null = '0';
    while (cursor !== null) {
      const page: Awaited<ReturnType<TopicCalls['peek']>> = await calls.peek(
        `limit=2&cursor=${cursor}`,
      );
      expect(page.messages.length).toBeLessThanOrEqual(2);
      seen.push(...page.messages.map(({ body }) => body));
      cursor = page.nextCursor;
    }
    expect(seen).toEqual([0, 1, 2, 3, 4]);
  });

  it('has no empty page before the end, however many messages of other states come first', async () => {
    await using calls = await TopicCalls.start();
    const messages = Array.from({ length: 1000 }, (_, body) => ({ body, delayMs: 60_000 }));
    await calls.publish({ messages });
    await calls.publish({ messages: [{ body: 'ready' }] });
    const page = await calls.peek('limit=1');
    expect(page.messages.map(({ body }) => body)).toEqual(['ready']);
  });

  it.each(['state=gone', 'limit=0', 'limit=1001', 'cursor=a'])('rejects %s', async (query) => {
    await using calls = await TopicCalls.start();
    expect(await refusal(calls.get(`messages?${query}`))).toEqual([400, 'invalid-parameter']);
  });

  it('shows one message by its id', async () => {
    await using calls = await TopicCalls.start();
    await calls.publish({ messages: [{ body: 1 }, { bodyBase64: 'AAEC', key: 'k' }] });
    expect(await calls.message('1-2')).toMatchObject({ bodyBase64: 'AAEC', key: 'k' });
    for (const id of ['1-3', '2-1', '1', 'x', '1-01x']) {
      expect(await refusal(calls.get(`messages/${id}`))).toEqual([404, 'unknown-message']);
    }
  });

  it('fails for an unknown topic', async () => {
    await using calls = await TopicCalls.start();
    for (const what of ['messages', 'messages/1-1']) {
      const get = calls.node.call('GET', `/v1/topics/nowhere/${what}`);
      expect(await refusal(get)).toEqual([404, 'unknown-topic']);
    }
  });

  it('supports no other methods', async () => {
    await using calls = await TopicCalls.start();
    const { status, headers, text } = await calls.node.call(
      'PUT',
      '/v1/topics/orders/messages',
      {},
    );
    expect([status, headers['allow'], json(text)['code']]).toEqual([
      405,
      'POST, GET, HEAD',
      'method-not-allowed',
    ]);
    const path = calls.node.call('POST', '/v1/topics/%ff/messages', {});
    expect(await refusal(path)).toEqual([400, 'malformed-path']);
  });
});

describe('POST /v1/topics/{topic}/dead/redrive', () => {
  async function withDead(): Promise<TopicCalls> {
    const calls = await TopicCalls.start();
    const tokens = await calls.lease('a', 'b', 'c');
    await calls.settle({ reject: tokens.map((token) => ({ token })) });
    await calls.node.call('PUT', '/v1/topics/other', {});
    return calls;
  }
  const redrive = (calls: TopicCalls, body: object) => calls.post('dead/redrive', body);

  it('republishes all dead letters, selected ones or the first few', async () => {
    await using calls = await withDead();
    expect(json((await redrive(calls, { max: 1 })).text)).toEqual({ moved: 1, remaining: 0 });
    const ids = ['1-3', '2-2', '1-99'];
    expect(json((await redrive(calls, { ids, to: 'other' })).text)).toMatchObject({ moved: 1 });
    expect(json((await redrive(calls, {})).text)).toEqual({ moved: 1, remaining: 0 });
    const bodies = (await calls.receive()).messages.map(({ body }) => body);
    expect(bodies).toEqual(['a', 'b']);
    expect(calls.node.group.machine.stats('other')).toMatchObject({ ready: 1 });
  });

  it('runs at the requested rate, one redrive at a time', async () => {
    await using calls = await withDead();
    const slow = await redrive(calls, { ratePerSecond: 1 });
    expect(json(slow.text)).toEqual({ moved: 1, remaining: 2 });
    expect(await refusal(redrive(calls, {}))).toEqual([409, 'in-progress']);
  });

  it('appears on the topic while it runs, and can be canceled', async () => {
    await using calls = await withDead();
    const cancel = async () => calls.node.call('DELETE', '/v1/topics/orders/dead/redrive');
    const shown = async () => json((await calls.node.call('GET', '/v1/topics/orders')).text);
    expect(await refusal(cancel())).toEqual([404, 'no-redrive']);
    await redrive(calls, { ratePerSecond: 1, to: 'other' });
    const going = { to: 'other', moved: 1, remaining: 2, ratePerSecond: 1, waiting: false };
    expect(await shown()).toMatchObject({ redrive: going });
    const cancelled = await cancel();
    expect([cancelled.status, json(cancelled.text)]).toEqual([200, { moved: 1, remaining: 2 }]);
    expect(await shown()).not.toHaveProperty('redrive');
    expect(await refusal(cancel())).toEqual([404, 'no-redrive']);
    const nowhere = calls.node.call('DELETE', '/v1/topics/nowhere/dead/redrive');
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
  });

  it('skips messages too large for the target, and waits while the target is paused', async () => {
    await using calls = await withDead();
    const tokens = await calls.lease('large one');
    await calls.settle({ reject: tokens.map((token) => ({ token })) });
    await calls.node.call('PATCH', '/v1/topics/other', { limits: { maxMessageBytes: 3 } });
    await calls.node.call('POST', '/v1/topics/other/pause', { publishing: true });
    const waits = await redrive(calls, { to: 'other' });
    expect(json(waits.text)).toEqual({ moved: 0, remaining: 4 });
    const shown = await calls.node.call('GET', '/v1/topics/orders');
    expect(json(shown.text)).toMatchObject({ redrive: { waiting: true } });
    expect(calls.node.group.machine.nextDue()).toBeUndefined();
    await calls.node.call('POST', '/v1/topics/other/resume', {});
    await calls.node.group.run({ kind: 'advance' });
    expect(calls.node.group.machine.stats('other')).toMatchObject({ ready: 3 });
    expect(calls.node.group.machine.stats('orders')).toMatchObject({ dead: 1 });
  });

  it('moves nothing for ids of other topics', async () => {
    await using calls = await withDead();
    calls.batches();
    expect(json((await redrive(calls, { ids: ['9-1'] })).text)).toEqual({ moved: 0, remaining: 0 });
    expect(calls.batches()).toEqual([]);
  });

  it('delivers moved messages to waiting receives', async () => {
    await using calls = await withDead();
    const receive = calls.post('receive', { max: 3 });
    await waitUntil(() => calls.node.server.waitingReceives === 1);
    await redrive(calls, {});
    expect(json((await receive).text)).toMatchObject({ messages: [{}, {}, {}] });
  });

  it.each<[object, number, string]>([
    [{ ids: [] }, 400, 'invalid-body'],
    [{ ids: ['x'] }, 400, 'invalid-body'],
    [{ ids: ['1-1'], max: 1 }, 400, 'invalid-body'],
    [{ ids: ['1-1'], ratePerSecond: 1 }, 400, 'invalid-body'],
    [{ max: 0 }, 400, 'invalid-body'],
    [{ all: true }, 400, 'invalid-body'],
    [{ to: 'nowhere' }, 404, 'unknown-target'],
  ])('%j is rejected with %i %s', async (body, status, code) => {
    await using calls = await withDead();
    expect(await refusal(redrive(calls, body))).toEqual([status, code]);
  });

  it('fails for an unknown topic', async () => {
    await using calls = await withDead();
    const nowhere = calls.node.call('POST', '/v1/topics/nowhere/dead/redrive', {});
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
  });
});
