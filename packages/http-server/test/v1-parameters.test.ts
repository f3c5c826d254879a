import { describe, expect, it } from '@jest/globals';
import { problemSchema } from '@rrmq/contract';
import { TopicCalls, json } from './v1-topic-calls.ts';

describe('A parameter', () => {
  it.each<[method: string, path: string, head: object, words: string]>([
    ['GET', 'messages?limit=0', {}, 'limit in the query must be a whole number from 1 to 1000'],
    ['GET', 'messages?cursor=x', {}, 'cursor in the query must be the nextCursor of a page'],
    [
      'GET',
      'messages?state=',
      {},
      'state in the query must be one of ready, leased, delayed, dead, all',
    ],
    [
      'GET',
      'messages?stat=dead',
      {},
      'the query must not have "stat"; of parameters this call takes state, search, in, preview, limit, cursor, consistency, minIndex, timeoutMs',
    ],
    ['GET', 'messages?limit=1&limit=2', {}, 'limit must stand in the query only once'],
    [
      'POST',
      'receive?timeoutMs=1e3',
      {},
      'timeoutMs in the query, or the header RRMQ-Timeout-Ms, must be a whole number from 1',
    ],
    [
      'POST',
      'receive',
      { 'RRMQ-Timeout-Ms': '0' },
      'timeoutMs in the query, or the header RRMQ-Timeout-Ms, must be a whole number from 1',
    ],
    [
      'POST',
      'ack',
      { 'Idempotency-Key': 'a b' },
      'the header Idempotency-Key must be 1 to 256 visible ASCII characters',
    ],
  ])('of a wrong form is refused in words: %s …/%s %j', async (method, path, head, words) => {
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
  });
});

describe('A patch of settings', () => {
  it.each([
    ['[]', 'the body must be an object'],
    ['{"__proto__":1}', 'the body must not have "__proto__"'],
  ])('%s is refused in words', async (body, detail) => {
    await using topic = await TopicCalls.start();
    const head = { 'Content-Type': 'application/json' };
    const { text } = await topic.node.call('PATCH', '/v1/topics/orders', body, head);
    expect(json(text)).toMatchObject({ code: 'invalid-body', detail });
  });
});
