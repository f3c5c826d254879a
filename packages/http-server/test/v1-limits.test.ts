import { describe, expect, it } from '@jest/globals';
import { listRates, topicSchema } from '@rrmq/contract/internal';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const PATH = '/v1/topics/orders';

async function call({ node }: TopicCalls, method: string, body?: unknown) {
  return topicSchema.parse(json((await node.call(method, PATH, body)).text));
}

const patched = async (t: TopicCalls, patch: unknown) => (await call(t, 'PATCH', patch)).settings;

describe('the limits of a topic', () => {
  it('are returned in a form that PUT accepts, for any key name', async () => {
    const exceptions = json('{"z":{"rate":null},"__proto__":{"concurrency":null},"é":{}}');
    await using t = await TopicCalls.start({
      maxFailures: 10,
      concurrency: 5,
      keys: { exceptions },
    });
    const { settings } = await call(t, 'GET');
    expect(Object.keys(settings.keys?.exceptions ?? {})).toEqual(['__proto__', 'z', 'é']);
    expect(await call(t, 'PUT', settings)).toMatchObject({ version: 1, settings });
  });

  it('treat null in a patch as an unlimited key, or as removing an exception', async () => {
    const rate = { limit: 1, periodMs: 1000 };
    await using t = await TopicCalls.start({ keys: { rate, exceptions: { a: {}, rate: {} } } });
    const exceptions = { rate: null, b: { rate: null, concurrency: null } };
    expect((await patched(t, { keys: { concurrency: null, exceptions } })).keys).toEqual({
      concurrency: null,
      rate: { ...rate, burst: 1 },
      exceptions: { a: {}, b: { rate: null, concurrency: null } },
    });
    expect((await patched(t, { keys: null })).keys).toEqual({
      concurrency: 1,
      rate: null,
      exceptions: {},
    });
  });

  it('have a burst that follows the limit unless it is set explicitly', async () => {
    await using t = await TopicCalls.start({ rate: { limit: 100, periodMs: 60_000 } });
    const burstAfter = async (rate: object) =>
      listRates((await patched(t, { rate })).rate)[0]?.burst;
    expect(await burstAfter({})).toBe(1);
    expect(await burstAfter({ limit: 60_000 })).toBe(100);
    expect(await burstAfter({ limit: 50, periodMs: 10 })).toBe(50);
    expect([await burstAfter({ burst: 7 }), await burstAfter({ limit: 5 })]).toEqual([7, 7]);
  });

  it('report how many messages they hold back', async () => {
    await using t = await TopicCalls.start({ keys: { concurrency: 2 } });
    await t.publish({ messages: [1, 2, 3, 4, 5].map((body) => ({ body, key: 'k' })) });
    expect((await call(t, 'GET')).stats.heldBack).toBeUndefined();
    expect((await t.receive()).messages).toHaveLength(2);
    expect((await call(t, 'GET')).stats).toMatchObject({ ready: 3, heldBack: 3 });
  });

  it('require cluster version 5, unless they are the defaults', async () => {
    await using t = await TopicCalls.start({ keys: { holdDuringCalls: false } });
    const put = async (peer: number, body: object) => {
      t.node.group.awaitUpgrade({ supported: peer });
      // With the usual `maxFailures`, the topic would store its source, which needs a newer version.
      return refusal(t.node.call('PUT', PATH, { ...body, maxFailures: 3 }));
    };
    expect(await put(3, (await call(t, 'GET')).settings)).toEqual([200, undefined]);
    expect(await put(4, { concurrency: 1 })).toEqual([409, 'member-outdated']);
    expect(await put(5, { concurrency: 1 })).toEqual([200, undefined]);
  });

  it.each([
    [{ rate: { limit: 1 } }, 'rate.periodMs must be'],
    [{ keys: { concurrency: 0 } }, 'keys.concurrency must be an integer from 1'],
    [
      { keys: { exceptions: { a: { burst: 1 } } } },
      'keys.exceptions.a has an unknown field: "burst"',
    ],
    [{ keys: { exceptions: { '': {} } } }, 'must have names that are 1 to 256 bytes'],
    [{ keys: { exceptions: [] } }, 'keys.exceptions must be an object'],
  ])('reject %j', async (body, words) => {
    await using t = await TopicCalls.start();
    expect(json((await t.node.call('PUT', PATH, body)).text)['detail']).toContain(words);
  });
});
