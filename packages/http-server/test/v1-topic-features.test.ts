import { describe, expect, it } from '@jest/globals';
import { topicSchema } from '@rrmq/contract/internal';
import { defaultTopicSettings, encodeCommand } from '@rrmq/queue';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const PATH = '/v1/topics/orders';

async function change(t: TopicCalls, method: string, body?: object, head: object = {}) {
  const { text } = await t.node.call(method, PATH, body, head);
  return topicSchema.parse(json(text)).settings;
}

describe('the settings of cluster version 9', () => {
  const on = { lateAcks: true, dedupStrict: true, delayMs: 5000, tags: { team: 'shop' } };

  it('survive a patch and a round trip, and are omitted once they are off', async () => {
    await using t = await TopicCalls.start();
    await t.node.call('PUT', '/v1/topics/failed', {});
    const plain = await change(t, 'GET');
    await change(t, 'PUT', { ...on, onCopied: 'remove-all', deadLetterTo: { topic: 'failed' } });
    const settings = await change(t, 'PATCH', { deadLetterTo: { restartTtl: true } });
    const deadLetterTo = { topic: 'failed', restartTtl: true };
    expect(settings).toEqual({ ...plain, ...on, onCopied: 'remove-all', deadLetterTo });
    expect(await change(t, 'PUT', settings)).toEqual(settings);
    const off = { lateAcks: false, dedupStrict: null, delayMs: 0, tags: null };
    expect(await change(t, 'PATCH', { ...off, onCopied: null, deadLetterTo: null })).toEqual(plain);
  });

  it.each([
    [{ lateAcks: 1 }, 'lateAcks must be true or false'],
    [{ delayMs: -1 }, 'delayMs must be an integer from 0'],
    [{ deadLetterTo: 'failed' }, 'deadLetterTo must be an object'],
    [{ deadLetterTo: { topic: '' } }, 'deadLetterTo.topic must not be empty'],
    [{ tags: { a: 1 } }, 'tags.a must be a string'],
    [{ tags: { a: '\ud800' } }, 'tags.a must be well-formed'],
    [{ tags: { 'aws:policy': '' } }, 'which the SQS API reserves'],
  ])('reject %j', async (body, detail) => {
    await using t = await TopicCalls.start();
    expect(json((await t.node.call('PUT', PATH, body)).text)['detail']).toContain(detail);
  });

  it('are rejected below that version, like the other features of the version', async () => {
    await using t = await TopicCalls.start();
    t.node.group.awaitUpgrade({ supported: 8 });
    const line = JSON.stringify({ body: 1, typedAttributes: { a: { type: 'T', value: '' } } });
    const answers = [
      ...Object.entries(on).map(([name, value]) => t.node.call('PATCH', PATH, { [name]: value })),
      t.post('receive', { sameKey: true }),
      t.post('receive', { byKey: true }),
      t.post('receive', { leaseMs: 0 }),
      t.post('messages', line, { 'Content-Type': 'application/json' }),
      t.post('messages', line, { 'Content-Type': 'application/x-ndjson' }),
    ];
    const refusals = await Promise.all(answers.map(refusal));
    expect(refusals).toEqual(answers.map(() => [409, 'member-outdated']));
    await t.publish({ body: 1, typedAttributes: {} });
    expect((await t.receive({ sameKey: false })).messages).toHaveLength(1);
  });
});

describe('tags', () => {
  const reserved = { name: 'aws:policy', value: '{}' };
  const settings = { ...defaultTopicSettings, tags: [reserved] };
  const update = { kind: 'update-topic', topic: 'orders', settings } as const;
  const stored = (t: TopicCalls) => t.node.group.machine.topic('orders')?.settings.tags;

  it('merge by name in a patch, whatever the name is', async () => {
    await using t = await TopicCalls.start({ tags: { b: '1', a: '2' } });
    const patch = json('{"tags":{"b":null,"__proto__":"","é":"3"}}');
    const { text } = await t.node.call('PATCH', PATH, patch);
    expect(text).toContain('"tags":{"__proto__":"","a":"2","é":"3"}');
  });

  it('of the SQS API are hidden, are kept and count toward the limit', async () => {
    await using t = await TopicCalls.start();
    await t.node.group.run(update);
    expect((await change(t, 'PUT', { tags: { z: '' } })).tags).toEqual({ z: '' });
    expect(await change(t, 'PATCH', { tags: null })).not.toHaveProperty('tags');
    expect(stored(t)).toEqual([reserved]);
    const { text } = await t.node.call('PUT', PATH, { tags: { a: 'x'.repeat(65_524) } });
    expect(json(text)['detail']).toContain('at most 199 entries and 65524 bytes');
  });

  it('of the SQS API survive a PUT that was proposed before they were applied', async () => {
    await using t = await TopicCalls.start();
    const { group } = t.node;
    const propose = group.propose.bind(group);
    group.propose = (...given) => {
      group.propose = propose;
      propose(encodeCommand(update), () => undefined);
      propose(...given);
    };
    expect((await change(t, 'PUT', { leaseMs: 5000 })).leaseMs).toBe(5000);
    expect(stored(t)).toEqual([reserved]);
  });
});

describe('a receive request', () => {
  it.each([{}, { 'Idempotency-Key': 'k' }])(
    'with sameKey and %j gets a whole key',
    async (head) => {
      await using t = await TopicCalls.start();
      await t.publish({ messages: ['a', 'b', 'a'].map((key, body) => ({ key, body })) });
      const { messages } = await t.receive({ max: 2, sameKey: true }, head);
      expect(messages.map(({ body }) => body)).toEqual([0, 2]);
    },
  );

  it.each([{}, { 'Idempotency-Key': 'k' }])('with byKey and %j gets only one key', async (head) => {
    await using t = await TopicCalls.start();
    await t.publish({ messages: ['a', 'b', 'a'].map((key, body) => ({ key, body })) });
    const { messages } = await t.receive({ max: 9, byKey: true }, head);
    expect(messages.map(({ body }) => body)).toEqual([0, 2]);
  });

  it('with byKey learns that its batch is ordered, although it has no Prefer header', async () => {
    await using t = await TopicCalls.start();
    await t.publish({ key: 'a', body: 1 });
    expect(await t.receive({ byKey: true })).toMatchObject({ ordered: true });
  });

  it.each([
    [{ fillMs: 1 }, {}],
    [{ fillMs: 1, byKey: true }, { 'Idempotency-Key': 'k' }],
  ])('with %j and %j is refused', async (body, head) => {
    await using t = await TopicCalls.start();
    expect(await refusal(t.post('receive', body, head))).toEqual([400, expect.any(String)]);
  });

  it('with leaseMs: 0 leaves the message ready, and lateAcks accepts its ack', async () => {
    await using t = await TopicCalls.start({ lateAcks: true });
    await t.publish({ body: 'x'.repeat(1_000_000) });
    const [delivery] = (await t.receive({ leaseMs: 0 })).messages;
    expect(await t.message('1-1')).toMatchObject({
      state: 'ready',
      failures: 1,
      firstDeliveredAt: '2026-01-01T00:00:00.000Z',
    });
    expect(await t.settle({ ack: [delivery?.token] })).toMatchObject([{ ok: true }]);
    expect((await t.peek('state=all')).messages).toEqual([]);
  });
});
