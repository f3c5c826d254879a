import { describe, expect, it } from '@jest/globals';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

describe('dryRun', () => {
  const shown = async (calls: TopicCalls) =>
    json((await calls.node.call('GET', '/v1/topics/orders')).text);

  it('shows the topic that a PUT or PATCH would produce, and changes nothing', async () => {
    await using calls = await TopicCalls.start({ maxFailures: 3 });
    const before = await shown(calls);
    calls.batches();
    const put = async (topic: string, settings: object) => {
      const answer = await calls.node.call('PUT', `/v1/topics/${topic}?dryRun=true`, settings);
      const { version, number, settings: after } = json(answer.text);
      return [answer.status, number, version, after];
    };
    const settings = before['settings'];
    expect(await put('new', {})).toMatchObject([201, 2, 1, { maxFailures: 10 }]);
    expect(await put('orders', { maxFailures: 3 })).toEqual([200, 1, 1, settings]);
    expect(await put('orders', { leaseMs: 5000 })).toMatchObject([200, 1, 2, { leaseMs: 5000 }]);
    const patch = await calls.node.call('PATCH', '/v1/topics/orders?dryRun=true', { ttlMs: 5 });
    expect(json(patch.text)).toMatchObject({ version: 2, settings: { ttlMs: 5, maxFailures: 3 } });
    expect(await shown(calls)).toEqual(before);
    expect(calls.batches()).toEqual([]);
  });

  it('reports the errors that the real request would get', async () => {
    await using calls = await TopicCalls.start();
    const put = (head: object) =>
      refusal(calls.node.call('PUT', '/v1/topics/orders?dryRun=true', {}, head));
    expect(await put({ 'If-None-Match': '*' })).toEqual([412, 'topic-exists']);
    expect(await put({ 'If-Match': '"1-9"' })).toEqual([412, 'version-mismatch']);
    const wrong = calls.node.call('PATCH', '/v1/topics/orders?dryRun=true', { ttlMs: 0 });
    expect(await refusal(wrong)).toEqual([400, 'invalid-body']);
    for (const [method, path] of [
      ['DELETE', 'nowhere'],
      ['PATCH', 'nowhere'],
      ['POST', 'nowhere/purge'],
      ['POST', 'nowhere/dead/redrive'],
    ] as const) {
      const answer = calls.node.call(method, `/v1/topics/${path}?dryRun=true`);
      expect(await refusal(answer)).toEqual([404, 'unknown-topic']);
    }
  });

  it('counts the messages that a delete or purge would remove', async () => {
    await using calls = await TopicCalls.start();
    await calls.lease('old', 'older');
    await calls.publish({ body: 'old, too' });
    calls.node.group.nowMs += 60_000;
    await calls.publish({ messages: [{ body: 'new' }, { body: 'late', delayMs: 1000 }] });
    calls.batches();
    const purge = async (body: object) => json((await calls.post('purge?dryRun=true', body)).text);
    expect(await purge({})).toEqual({ purged: 5, goesOn: false });
    expect(await purge({ state: 'leased' })).toEqual({ purged: 2, goesOn: false });
    expect(await purge({ olderThanMs: 1 })).toEqual({ purged: 3, goesOn: false });
    expect(await purge({ state: 'ready', olderThanMs: 1 })).toEqual({ purged: 1, goesOn: false });
    const deleted = await calls.node.call('DELETE', '/v1/topics/orders?dryRun=true');
    expect(json(deleted.text)).toEqual({ number: 1, messages: 5 });
    expect(calls.batches()).toEqual([]);
  });

  it('counts what a redrive would move', async () => {
    await using calls = await TopicCalls.start();
    await calls.node.call('PUT', '/v1/topics/other', { limits: { maxMessageBytes: 3 } });
    const tokens = await calls.lease('a', 'large', 'b');
    await calls.settle({ tokens }, 'reject');
    calls.batches();
    const redrive = async (body: object) =>
      json((await calls.post('dead/redrive?dryRun=true', body)).text);
    expect(await redrive({})).toEqual({ moved: 3, remaining: 0 });
    expect(await redrive({ max: 2 })).toEqual({ moved: 2, remaining: 0 });
    expect(await redrive({ to: 'other' })).toEqual({ moved: 2, remaining: 0 });
    const ids = ['1-1', '1-2', '1-9', '9-3'];
    expect(await redrive({ ids })).toEqual({ moved: 2, remaining: 0 });
    expect(await redrive({ ids, to: 'other' })).toEqual({ moved: 1, remaining: 0 });
    const nowhere = calls.post('dead/redrive?dryRun=true', { to: 'nowhere' });
    expect(await refusal(nowhere)).toEqual([404, 'unknown-target']);
    expect(calls.batches()).toEqual([]);
  });

  it.each(['?dryRun', '?dryRun=yes', '?dryRun=1'])('is not mistaken: %s', async (query) => {
    await using calls = await TopicCalls.start();
    for (const [method, path] of [
      ['PUT', ''],
      ['PATCH', ''],
      ['DELETE', ''],
      ['POST', '/purge'],
      ['POST', '/dead/redrive'],
    ] as const) {
      const answer = calls.node.call(method, `/v1/topics/orders${path}${query}`);
      expect(await refusal(answer)).toEqual([400, 'invalid-parameter']);
    }
    expect(calls.batches()).toEqual([]);
  });
});
