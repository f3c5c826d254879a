import { describe, expect, it } from '@jest/globals';
import { BYTES_CODING } from '@rrmq/contract/internal';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const JSON_TYPE = { 'Content-Type': 'application/json' };

const typedAttributes = {
  body: { type: 'String', value: '\ufeff"é\n' },
  empty: { type: 'Number.int', value: '' },
  ascii: { type: 'Binary', valueBase64: 'YWJj' },
  bytes: { type: 'thumbnail', valueBase64: '/wA=' },
};

const sized = (bytes: number) => ({
  a: { type: 'T', valueBase64: Buffer.alloc(bytes - 2, 255).toString('base64') },
});

describe('typed attributes', () => {
  const line = JSON.stringify({ body: 1, typedAttributes });
  const trailing = JSON.stringify({ messages: [{ bodyBytes: 1, typedAttributes }] });

  it.each([
    ['one message', line, { ...JSON_TYPE, 'RRMQ-Max-Failures': '3' }],
    ['a batch', `{"messages":[${line}]}`, JSON_TYPE],
    ['NDJSON', line, { 'Content-Type': 'application/x-ndjson' }],
    [
      'raw bytes',
      `${Buffer.byteLength(trailing)}\n${trailing}x`,
      { ...JSON_TYPE, 'Content-Encoding': BYTES_CODING },
    ],
  ])('of %s appear in lists, exports and deliveries', async (_, body, head) => {
    await using t = await TopicCalls.start();
    expect((await t.post('messages', body, head)).status).toBe(201);
    const shown = [
      ...(await t.peek('')).messages,
      json((await t.get('export')).text),
      ...(await t.receive({}, { Prefer: 'return=minimal' })).messages,
    ];
    expect(shown.map((each) => each.typedAttributes)).toEqual([0, 1, 2].map(() => typedAttributes));
  });

  it('are accepted on follow-up messages, flow steps and schedules', async () => {
    await using t = await TopicCalls.start();
    const [token] = await t.lease(0);
    const message = { body: 1, typedAttributes };
    await t.settle({ ack: [{ token, publish: [{ topic: 'orders', ...message }] }] });
    await t.node.call('POST', '/v1/flows', {
      messages: [{ name: 'a', topic: 'orders', ...message }],
    });
    const put = async (given: object) => {
      const schedule = { topic: 'orders', everyMs: 60_000, message: given };
      return json((await t.node.call('PUT', '/v1/schedules/s', schedule)).text);
    };
    expect(await put(message)).toMatchObject({ message });
    await t.node.call('POST', '/v1/schedules/s/run');
    expect((await t.receive()).messages).toMatchObject([message, message, message]);
    expect(await put({ body: 1, typedAttributes: sized(65_536) })).toMatchObject({ status: 400 });
  });

  it('count toward the size of a page and of a receive response', async () => {
    await using t = await TopicCalls.start();
    const messages = [1, 2, 3, 4, 5].map((body) => ({ body, typedAttributes: sized(1_114_112) }));
    expect(await t.publish({ messages })).toHaveLength(5);
    expect((await t.peek('')).messages).toHaveLength(4);
    expect((await t.receive()).messages).toHaveLength(4);
  });

  it.each([
    ['a string', { a: 'x' }, 'typedAttributes.a must be an object'],
    ['no type', { a: { value: 'x' } }, 'typedAttributes.a.type must be a string'],
    ['no value', { a: { type: 'T' } }, 'must have either value or valueBase64'],
    ['bad base64', { a: { type: 'T', valueBase64: '!' } }, 'a.valueBase64 must be base64'],
    ['an empty name', { '': { type: 'T', value: '' } }, 'must have names that are 1 to 256 bytes'],
    ['too many bytes', sized(1_114_113), 'must have at most 1114112 bytes'],
  ])('with %s are rejected', async (_, given, detail) => {
    await using t = await TopicCalls.start();
    const { text } = await t.post('messages', { body: 1, typedAttributes: given });
    expect(json(text)['detail']).toContain(detail);
  });
});
