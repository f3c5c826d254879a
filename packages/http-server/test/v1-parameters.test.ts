import { describe, expect, it } from '@jest/globals';
import { problemSchema } from '@rrmq/contract';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

describe('A parameter', () => {
  it.each<[method: string, path: string, head: object, words: string]>([
    ['GET', 'messages?limit=0', {}, 'The limit query parameter must be an integer from 1 to 1000.'],
    [
      'GET',
      'messages?cursor=x',
      {},
      'The cursor query parameter must be the nextCursor of a previous page.',
    ],
    [
      'GET',
      'messages?state=',
      {},
      'The state query parameter must be one of ready, leased, delayed, dead, waiting, completed, all, retrying, scheduled, step-retrying.',
    ],
    [
      'GET',
      'messages?stat=dead',
      {},
      'Unknown query parameter "stat". This endpoint accepts state, search, in, since, until, reason, cause, key, attribute, waitsFor, order, preview, limit, cursor, consistency, minIndex, timeoutMs.',
    ],
    [
      'GET',
      'messages?limit=1&limit=2',
      {},
      'Query parameter "limit" appears more than once. Send it only once.',
    ],
    [
      'POST',
      'receive?timeoutMs=1e3',
      {},
      'The timeoutMs query parameter or RRMQ-Timeout-Ms header must be an integer of at least 1.',
    ],
    [
      'POST',
      'receive',
      { 'RRMQ-Timeout-Ms': '0' },
      'The timeoutMs query parameter or RRMQ-Timeout-Ms header must be an integer of at least 1.',
    ],
    [
      'POST',
      'ack',
      { 'Idempotency-Key': 'a b' },
      'The Idempotency-Key header must be 1 to 256 visible ASCII characters.',
    ],
  ])(
    'that is malformed is rejected with an explanation: %s …/%s %j',
    async (method, path, head, words) => {
      await using topic = await TopicCalls.start();
      const body = path === 'ack' ? { tokens: [`${'x'.repeat(37)}A`] } : {};
      const { text, status } = await topic.node.call(
        method,
        `/v1/topics/orders/${path}`,
        method === 'POST' ? body : undefined,
        head,
      );
      expect(status).toBe(400);
      expect(problemSchema.parse(json(text))).toMatchObject({
        code: 'invalid-parameter',
        detail: words,
      });
    },
  );
});

describe('A patch of settings', () => {
  it.each([
    ['[]', 'The body must be an object.'],
    ['{"__proto__":1}', 'The body has an unknown field: "__proto__".'],
  ])('%s is rejected with an explanation', async (body, detail) => {
    await using topic = await TopicCalls.start();
    const head = { 'Content-Type': 'application/json' };
    const { text } = await topic.node.call('PATCH', '/v1/topics/orders', body, head);
    expect(json(text)).toMatchObject({ code: 'invalid-body', detail });
  });
});
