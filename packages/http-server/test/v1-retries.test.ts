import { describe, expect, it } from '@jest/globals';
import { BYTES_CODING, scheduleSchema, topicSchema } from '@rrmq/contract/internal';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const JSON_TYPE = { 'Content-Type': 'application/json' };
const LINES = { 'Content-Type': 'application/x-ndjson' };

async function patch(t: TopicCalls, body: object) {
  const { text } = await t.node.call('PATCH', '/v1/topics/orders', body);
  return topicSchema.parse(json(text)).settings;
}

describe('the job settings of a topic', () => {
  it.each([null, 'unlimited'])('keep maxFailures: %j until a patch resets it', async (given) => {
    await using t = await TopicCalls.start({ maxFailures: given });
    expect((await patch(t, { leaseMs: 5000 })).maxFailures).toBeNull();
    expect((await patch(t, { maxFailures: null })).maxFailures).toBe(10);
    expect((await patch(t, { maxFailures: 'unlimited' })).maxFailures).toBeNull();
    await t.publish({ body: 1 });
    const { text } = await t.post('receive', {}, { Prefer: 'fetch=ahead' });
    expect(json(text)['maxFailures']).toBeNull();
  });

  it('merge retention and jitter field by field, and omit both when they are off', async () => {
    const backoff = { initialMs: 1000, maxMs: 60_000 };
    await using t = await TopicCalls.start({
      retention: { maxBytes: 9 },
      backoff: { jitter: 0.29 },
    });
    expect(await patch(t, { retention: { completedMs: 1000 }, backoff })).toMatchObject({
      retention: { completedMs: 1000, maxMessages: null, maxBytes: 9 },
      backoff: { jitter: 0.29 },
    });
    expect((await patch(t, { retention: { maxBytes: null } })).retention?.maxBytes).toBeNull();
    const off = await patch(t, { retention: null, backoff: { jitter: 0 } });
    expect([off.retention, off.backoff]).toEqual([undefined, backoff]);
  });

  it.each([
    [{ retention: {} }, 'retention must set completedMs, maxMessages or maxBytes'],
    [{ retention: { maxBytes: null } }, 'retention must set'],
    [{ retention: { completedMs: 999 } }, 'retention.completedMs must be an integer from 1000'],
    [{ retention: { days: 1 } }, 'retention has an unknown field: "days"'],
    [{ retention: true }, 'retention must be an object'],
    [{ backoff: { jitter: 1.5 } }, 'backoff.jitter must be a number from 0 to 1'],
    [{ backoff: { jitter: 0.0001 } }, 'at most three decimal places'],
    [{ maxFailures: 0 }, 'maxFailures must be an integer from 1 to 1000'],
  ])('reject %j', async (body, detail) => {
    await using t = await TopicCalls.start();
    const { text } = await t.node.call('PUT', '/v1/topics/orders', body);
    expect(json(text)['detail']).toContain(detail);
  });

  it.each([{ retention: { maxMessages: 1 } }, { backoff: { jitter: 1 } }, { maxFailures: null }])(
    'need cluster version 8 for %j',
    async (body) => {
      await using t = await TopicCalls.start();
      t.node.group.awaitUpgrade({ supported: 5 });
      const put = t.node.call('PUT', '/v1/topics/other', body);
      expect(await refusal(put)).toEqual([409, 'member-outdated']);
    },
  );
});

describe('the retry options of a message', () => {
  const backoff = { initialMs: 5, maxMs: 50, jitter: 0.25 };
  const options = { maxFailures: 'unlimited', backoff };
  const line = JSON.stringify({ body: 1, ...options });
  const trailing = JSON.stringify({ messages: [{ bodyBytes: 1, ...options }] });
  const headers = {
    'RRMQ-Max-Failures': 'unlimited',
    'RRMQ-Backoff-Initial-Ms': '5',
    'RRMQ-Backoff-Max-Ms': '50',
    'RRMQ-Backoff-Jitter': '0.25',
  };
  const formats: [string, unknown, object][] = [
    ['one message', { body: 1, ...options }, {}],
    ['a batch', { messages: [{ body: 1, ...options, maxFailures: null }] }, {}],
    ['base64', { bodyBase64: 'AA==', ...options }, {}],
    ['NDJSON', `${line}\n`, LINES],
    ['NDJSON with headers', '{"body":1}\n', { ...LINES, ...headers }],
    ['a raw body', 'text', { 'Content-Type': 'text/plain', ...headers }],
    [
      'the binary encoding',
      `${trailing.length}\n${trailing}x`,
      { ...JSON_TYPE, 'Content-Encoding': BYTES_CODING },
    ],
  ];

  it.each(formats)('are stored and delivered for %s', async (_, body, head) => {
    await using t = await TopicCalls.start();
    expect((await t.post('messages', body, head)).status).toBe(201);
    expect(await t.message('1-1')).toMatchObject({ maxFailures: null, backoff });
    const { messages } = await t.receive({}, { Prefer: 'return=minimal' });
    expect(messages).toMatchObject([{ maxFailures: null, backoff }]);
  });

  it.each(formats)('are not proposed below cluster version 8 for %s', async (_, body, head) => {
    await using t = await TopicCalls.start();
    t.node.group.awaitUpgrade({ supported: 5 });
    expect(await refusal(t.post('messages', body, head))).toEqual([409, 'member-outdated']);
    expect(t.batches()).toEqual([]);
  });

  it('are omitted if the message overrides nothing', async () => {
    await using t = await TopicCalls.start();
    t.node.group.awaitUpgrade({ supported: 5 });
    await t.publish({ body: 1, backoff: {} }, { 'RRMQ-Priority': '1' });
    expect((await t.get('messages/1-1')).text).not.toMatch(/backoff|maxFailures/);
  });

  it('take precedence over headers and the topic, field by field', async () => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1, maxFailures: 1, backoff: { maxMs: 7 } }, headers);
    const [delivery] = (await t.receive()).messages;
    expect(delivery).toMatchObject({ maxFailures: 1, backoff: { ...backoff, maxMs: 7 } });
    await t.settle({ tokens: [delivery?.token] }, 'nack');
    expect((await t.message('1-1')).state).toBe('dead');
  });

  it.each([
    [{ backoff: { initialMs: 2, maxMs: 1 } }, {}, 'backoff.initialMs must not exceed'],
    [{ backoff: { delay: 1 } }, {}, 'backoff has an unknown field: "delay"'],
    [{ maxFailures: 'forever' }, {}, 'maxFailures must be an integer from 1 to 1000, or'],
    [{}, { 'RRMQ-Max-Failures': '1001' }, 'The RRMQ-Max-Failures header must be an integer'],
    [{}, { 'RRMQ-Backoff-Jitter': '50%' }, 'The RRMQ-Backoff-Jitter header must be a number'],
    [{}, { 'RRMQ-Backoff-Max-Ms': '1.5' }, 'The RRMQ-Backoff-Max-Ms header must be an integer'],
    [{ backoff: { maxMs: 1 } }, headers, 'Together with the RRMQ-Backoff-* headers'],
  ])('reject %j with the headers %j', async (fields, head, detail) => {
    await using t = await TopicCalls.start();
    const { text } = await t.post('messages', { body: 1, ...fields }, head);
    expect([json(text)['detail'], t.batches()]).toEqual([expect.stringContaining(detail), []]);
  });
});

describe('a schedule', () => {
  const plain = { topic: 'orders', everyMs: 1000, message: { body: 1 } };
  const put = async (t: TopicCalls, body: object, query = '') =>
    scheduleSchema.parse(json((await t.node.call('PUT', `/v1/schedules/s${query}`, body)).text));

  it.each(['', '?dryRun=true'])('shows overlap only while it is skip%s', async (query) => {
    await using t = await TopicCalls.start();
    const skipping = { ...plain, overlap: 'skip' };
    expect((await put(t, skipping, query)).overlap).toBe('skip');
    await put(t, skipping);
    expect(await put(t, { ...plain, overlap: 'allow' }, query)).not.toHaveProperty('overlap');
  });

  it('passes its retry options on to its messages', async () => {
    await using t = await TopicCalls.start();
    const options = { maxFailures: null, backoff: { jitter: 1 } };
    const { message } = await put(t, { ...plain, message: { body: 1, ...options } });
    await t.node.call('POST', '/v1/schedules/s/run');
    expect([message, await t.message('1-1')]).toMatchObject([options, options]);
  });
});

describe('a cancellation', () => {
  it.each([
    ['DELETE', 'messages/1-1', undefined, false],
    ['DELETE', 'messages/1-1?freeDedupId=false', undefined, true],
    ['DELETE', 'messages/1-1?freeDedupId=true', undefined, false],
    ['POST', 'bulk', { action: 'delete', state: 'all', freeDedupId: false }, true],
    ['POST', 'bulk', { action: 'delete', state: 'all', freeDedupId: true }, false],
  ])('with %s %s %j keeps the dedup ID: %j', async (method, path, body, duplicate) => {
    await using t = await TopicCalls.start();
    await t.publish({ body: 1, dedupId: 'd' });
    expect((await t.node.call(method, `/v1/topics/orders/${path}`, body)).status).toBe(200);
    expect(await t.publish({ body: 2, dedupId: 'd' })).toMatchObject([{ duplicate }]);
  });
});
