import { describe, expect, it } from '@jest/globals';
import { TopicCalls, refusal } from './support/v1-topic-calls.ts';

describe('Accept', () => {
  it.each([
    [undefined, 200],
    ['', 200],
    ['*/*', 200],
    ['application/json', 200],
    ['application/*;q=0.1, text/html', 200],
    ['text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8', 200],
    ['Application/JSON; charset=utf-8', 200],
    ['*/*;q=0, application/json', 200],
    ['text/html', 406],
    ['application/json;q=0, */*', 406],
    ['application/*; q=0.000', 406],
    ['text/event-stream', 406],
  ])('%j gets status %i', async (accept, status) => {
    await using calls = await TopicCalls.start();
    const head = accept === undefined ? {} : { Accept: accept };
    const answer = await calls.node.call('GET', '/v1/topics/orders', undefined, head);
    expect(answer.status).toBe(status);
  });

  it('is checked before the request has any effect', async () => {
    await using calls = await TopicCalls.start();
    const publish = calls.post('messages', { body: 1 }, { Accept: 'text/plain' });
    expect(await refusal(publish)).toEqual([406, 'not-acceptable']);
    expect(calls.batches()).toEqual([]);
  });
});
