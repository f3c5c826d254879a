import { describe, expect, it } from '@jest/globals';
import { topicSchema } from '@rrmq/contract/internal';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

async function demandOf({ node }: TopicCalls): Promise<number | undefined> {
  const { text } = await node.call('GET', '/v1/topics/orders');
  return topicSchema.parse(json(text)).stats.demand;
}

const twenty = (fields: (index: number) => object = () => ({})) => ({
  messages: Array.from({ length: 20 }, (_, body) => ({ body, ...fields(body) })),
});

describe('the demand of a topic', () => {
  const inThreeKeys = twenty((index) => ({ key: `key-${index % 3}` }));
  it.each([
    ['no limits', {}, twenty(), 20],
    ['a concurrency limit', { concurrency: 2 }, twenty(), 2],
    ['an in-flight limit', { limits: { maxInFlight: 5 } }, twenty(), 5],
    ['a rate limit', { rate: { limit: 4, periodMs: 3_600_000, burst: 4 } }, twenty(), 4],
    ['ordered keys', {}, inThreeKeys, 3],
    ['a concurrency limit per key', { keys: { concurrency: 2 } }, inThreeKeys, 6],
    ['delayed messages', {}, twenty((index) => (index < 7 ? {} : { delayMs: 60_000 })), 7],
  ])(
    'with %s is what workers can take, before and after they take it',
    async (_, settings, messages, expected) => {
      await using t = await TopicCalls.start(settings);
      expect(await demandOf(t)).toBe(0);
      await t.publish(messages);
      expect(await demandOf(t)).toBe(expected);
      expect((await t.receive()).messages).toHaveLength(expected);
      expect(await demandOf(t)).toBe(expected);
    },
  );

  it('grows with the allowance of a rate limit while the log is idle', async () => {
    await using t = await TopicCalls.start({
      leaseMs: 60_000,
      rate: { limit: 4, periodMs: 1000, burst: 4 },
    });
    await t.publish(twenty());
    await t.receive();
    t.node.group.nowMs += 1000;
    expect(await demandOf(t)).toBe(8);
  });

  it('counts only leased messages while receiving is paused', async () => {
    await using t = await TopicCalls.start();
    await t.publish(twenty());
    await t.receive({ max: 3 });
    await t.post('pause', { receiving: true });
    expect(await demandOf(t)).toBe(3);
    await t.post('resume');
    expect(await demandOf(t)).toBe(20);
  });
});
