import { describe, expect, it } from '@jest/globals';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const setBudget = ({ node }: TopicCalls, limits: { steps?: number; bytes?: number }) =>
  node.group.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, ...limits } });

const statsOf = ({ node }: TopicCalls) => node.group.machine.stats('orders');

describe('a request that needs several log entries', () => {
  it.each([
    ['ack', 'settle', { completed: 3 }],
    ['reject', 'settle', { dead: 3 }],
    ['ack', 'receive', { completed: 3 }],
  ])(
    'confirms each %s in a %s request only after it has taken effect',
    async (action, endpoint, stats) => {
      await using t = await TopicCalls.start({ retention: { maxMessages: 9 } });
      const settle = { [action]: (await t.lease(1, 2, 3)).map((token) => ({ token })) };
      await setBudget(t, { bytes: 1 });
      const body = endpoint === 'settle' ? settle : { settle, waitMs: 0 };
      const { settled } = json((await t.post(endpoint, body)).text);
      expect(settled).toMatchObject([{ ok: true }, { ok: true }, { ok: true }]);
      expect(statsOf(t)).toMatchObject({ leased: 0, ...stats });
    },
  );

  it('does not purge the steps that a confirmed ack has made ready', async () => {
    await using t = await TopicCalls.start();
    const step = (name: string) => ({ name, topic: 'orders', body: name });
    const dependents = ['a', 'b', 'c', 'd'].map((name) => ({ ...step(name), after: ['root'] }));
    await t.node.call('POST', '/v1/flows', { messages: [step('root'), ...dependents] });
    const { messages } = await t.receive();
    await setBudget(t, { steps: 1 });
    await t.settle({ ack: messages.map(({ token }) => token) });
    const { text } = await t.post('purge?timeoutMs=500', { state: 'waiting' });
    expect([json(text)['purged'], statsOf(t)?.ready]).toEqual([0, 4]);
  });
});

describe('messages with large attributes', () => {
  const messages = Array.from({ length: 7 }, (_, body) => ({
    body,
    attributes: { page: 'x'.repeat(740) },
  }));

  it.each([
    ['delete', 'ready', { ready: 0 }],
    ['reject', 'ready', { dead: 7 }],
    ['redrive', 'dead', { ready: 7 }],
    ['replay', 'completed', { ready: 7 }],
  ])('are all reached by a bulk %s', async (action, state, stats) => {
    await using t = await TopicCalls.start({ retention: { maxMessages: 9 } });
    await t.publish({ messages });
    if (state !== 'ready') {
      const tokens = (await t.receive()).messages.map(({ token }) => token);
      await t.settle({ tokens }, state === 'dead' ? 'reject' : 'ack');
    }
    await setBudget(t, { bytes: 2500 });
    const reason = action === 'reject' ? { reason: 'x'.repeat(500) } : {};
    let cursor: unknown;
    do {
      const { text } = await t.post('bulk', { action, state, cursor, ...reason });
      cursor = json(text)['nextCursor'];
    } while (typeof cursor === 'string');
    expect(statsOf(t)).toMatchObject(stats);
  });

  it('end a redrive by ID and its dry run at the same message', async () => {
    await using t = await TopicCalls.start();
    const ids = (await t.publish({ messages })).map(({ id }) => id);
    await t.post('bulk', { action: 'reject', state: 'ready' });
    await setBudget(t, { bytes: 2500 });
    for (const query of ['?dryRun=true', ''])
      expect(json((await t.post(`dead/redrive${query}`, { ids })).text)).toMatchObject({
        moved: 3,
      });
  });
});
