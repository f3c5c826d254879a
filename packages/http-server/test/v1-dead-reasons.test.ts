import { describe, expect, it, jest } from '@jest/globals';
import type { DeadReasons } from '@rrmq/contract';
import { deadReasonsSchema } from '@rrmq/contract/internal';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const reasonsOf = async (calls: TopicCalls): Promise<DeadReasons> =>
  deadReasonsSchema.parse(json((await calls.get('dead/reasons')).text));

/** Creates one dead letter for each reason. */
async function reject(calls: TopicCalls, reasons: readonly string[]): Promise<void> {
  await calls.publish({ messages: reasons.map((_, body) => ({ body })) });
  const { messages } = await calls.receive({ max: reasons.length });
  await calls.settle({ reject: messages.map(({ token }, i) => ({ token, reason: reasons[i] })) });
}

describe('GET /v1/topics/:topic/dead/reasons', () => {
  it('groups by the first line of the last failure, largest group first', async () => {
    await using calls = await TopicCalls.start();
    await reject(calls, [
      'Out of stock',
      'Timeout\n    at a.js:1',
      '\n  Timeout \r\n    at b.js:2',
    ]);
    calls.node.group.nowMs += 1000;
    const [token = ''] = await calls.lease('retried');
    await calls.settle({ nack: [{ token, delayMs: 0, reason: 'Out of stock' }] });
    const [again] = (await calls.receive()).messages;
    await calls.settle({ reject: [{ token: again?.token, reason: 'Timeout' }] });
    expect(await reasonsOf(calls)).toEqual({
      reasons: [
        { reason: 'Timeout', count: 3, lastAt: '2026-01-01T00:00:01.000Z', exampleId: '1-4' },
        { reason: 'Out of stock', count: 1, lastAt: '2026-01-01T00:00:00.000Z', exampleId: '1-1' },
      ],
      scanned: 4,
      complete: true,
    });
  });

  it('counts the names of the jobs in each group, as root causes do', async () => {
    await using calls = await TopicCalls.start();
    const given = ['reset', 'welcome', 'welcome', '', 'x'.repeat(600)];
    await calls.publish({ messages: given.map((name) => ({ body: 1, attributes: { name } })) });
    await calls.post('bulk', { action: 'reject', state: 'ready', reason: 'Timeout' });
    const names = [
      { name: 'welcome', count: 2 },
      { name: 'reset', count: 1 },
    ];
    expect((await reasonsOf(calls)).reasons).toMatchObject([{ count: 5, names }]);
    const get = async (path: string) => json((await calls.node.call('GET', `/v1/${path}`)).text);
    expect(await get('dead/causes')).toMatchObject({ causes: [{ names }] });
    expect(await get('dead/causes?attribute=name=reset')).toMatchObject({ causes: [{ count: 1 }] });
    expect(await get('search?search=reset')).toMatchObject({
      messages: [{ attributes: { name: 'reset' } }],
    });
  });

  it('returns reasons that find their dead letters in a search', async () => {
    await using calls = await TopicCalls.start({
      limits: { maxMessages: 3, overflow: 'dead-letter' },
    });
    await reject(calls, ['', `x${'é'.repeat(1000)}`, '<b>&"']);
    await calls.publish({ messages: [1, 2, 3].map((body) => ({ body })) });
    await calls.publish({ body: 4 });
    const { reasons } = await reasonsOf(calls);
    expect(reasons.map(({ reason }) => reason).toSorted()).toEqual([
      '<b>&"',
      'overflow',
      'rejected',
      expect.stringMatching(/^xé{247}… #\w{12}$/),
    ]);
    for (const { reason, exampleId } of reasons) {
      const page = await calls.peek(`state=dead&in=reason&search=${encodeURIComponent(reason)}`);
      expect(page.messages.map(({ id }) => id)).toContain(exampleId);
    }
  });

  it('scans again only after the dead letters have changed', async () => {
    await using calls = await TopicCalls.start();
    await reject(calls, ['a', 'b']);
    const first = await reasonsOf(calls);
    const peek = jest.spyOn(calls.node.group.machine, 'peek');
    await calls.publish({ body: 1, delayMs: 1000 });
    expect(await reasonsOf(calls)).toEqual(first);
    expect(peek).not.toHaveBeenCalled();
    await calls.node.call('DELETE', '/v1/topics/orders/messages/1-1');
    await reject(calls, ['b']);
    expect((await reasonsOf(calls)).reasons).toMatchObject([{ reason: 'b', count: 2 }]);
  });

  it('is incomplete beyond 100 reasons or 10,000 dead letters', async () => {
    await using calls = await TopicCalls.start();
    await reject(
      calls,
      Array.from({ length: 101 }, (_, i) => `Field ${'x'.repeat(i + 1)} is unknown`),
    );
    const varied = await reasonsOf(calls);
    expect([varied.reasons.length, varied.scanned, varied.complete]).toEqual([100, 101, false]);
    await calls.post('purge');
    await calls.node.call('PUT', '/v1/topics/orders', { ttlMs: 1 });
    const { group } = calls.node;
    const messages = Array.from({ length: 1000 }, () => ({ contentType: 'text/plain', body: 'm' }));
    for (let i = 0; i < 11; i += 1) await group.publish('orders', messages);
    group.nowMs += 5000;
    while (group.machine.stats('orders')?.ready !== 0) await group.run({ kind: 'advance' });
    expect(await reasonsOf(calls)).toMatchObject({
      reasons: [{ reason: 'expired', count: 10_000 }],
      complete: false,
    });
    await reject(calls, ['New today']);
    expect((await reasonsOf(calls)).reasons).toMatchObject([
      { count: 9999 },
      { reason: 'New today' },
    ]);
  });
});
