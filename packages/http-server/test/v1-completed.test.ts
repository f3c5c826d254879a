import { describe, expect, it } from '@jest/globals';
import { type BulkStep, type PeekedBody, topicSchema } from '@rrmq/contract/internal';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

/** Starts with three messages that completed a second apart in the order 2, 1, 3, and a ready one. */
async function start(): Promise<TopicCalls> {
  const t = await TopicCalls.start({ retention: { maxMessages: 10_000 } });
  const [a, b, c] = await t.lease('a', 'b', 'c');
  for (const [token, result, worker] of [
    [b, '{\n  "city": "K\\u00f6ln"\n}', 'alpha'],
    [a, '"ééé"', 'beta'],
    [c, '1', 'beta'],
  ]) {
    t.node.group.nowMs += 1000;
    const head = { 'Content-Type': 'application/json', 'RRMQ-Worker': worker };
    await t.post('ack', `{"tokens":["${token}"],"result":${result}}`, head);
  }
  await t.publish({ body: 'd' });
  return t;
}

const idsOf = async (t: TopicCalls, query: string): Promise<string[]> =>
  (await t.peek(query)).messages.map(({ id }) => id);

const bulk = async (t: TopicCalls, body: object): Promise<BulkStep> =>
  JSON.parse((await t.post('bulk', body)).text) as BulkStep;

describe('completed messages', () => {
  it('are listed newest first, page by page, and are not part of all', async () => {
    await using t = await start();
    const { messages, nextCursor } = await t.peek('state=completed&limit=2');
    expect(messages.map(({ id }) => id)).toEqual(['1-3', '1-1']);
    expect(await idsOf(t, `state=completed&cursor=${nextCursor}`)).toEqual(['1-2']);
    expect(await idsOf(t, 'state=all')).toEqual(['1-4']);
    const { stats } = topicSchema.parse(json((await t.node.call('GET', '/v1/topics/orders')).text));
    expect(stats).toMatchObject({ completed: 3, completedBytes: 43, waitingMessages: 0 });
  });

  it.each([
    ['search=K%C3%96LN', ['1-2']],
    ['search=beta', ['1-3', '1-1']],
    ['search=beta&in=body', []],
    ['search=1-1', ['1-1']],
  ])('are found by %s', async (query, ids) => {
    await using t = await start();
    expect(await idsOf(t, `state=completed&${query}`)).toEqual(ids);
  });

  it('page through the matches of a search', async () => {
    await using t = await start();
    const query = 'state=completed&search=beta&limit=1';
    const { nextCursor } = await t.peek(query);
    expect(await idsOf(t, `${query}&cursor=${nextCursor}`)).toEqual(['1-1']);
  });

  it('show a preview of a long result, without a partial character', async () => {
    await using t = await start();
    const [short, long] = (await t.peek('state=completed&preview=4')).messages;
    expect([short?.result, short?.resultBytes]).toEqual([1, undefined]);
    expect([long?.result, long?.resultBytes, long?.resultPreview]).toEqual([undefined, 8, '"é']);
  });

  it('are exported one per line, even if a result has line breaks', async () => {
    await using t = await start();
    const lines = (await t.get('export?state=completed')).text.trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line) as PeekedBody)).toMatchObject([
      { result: 1, body: 'c' },
      { result: 'ééé', body: 'a' },
      { result: { city: 'Köln' }, body: 'b' },
    ]);
  });

  it.each([
    [{}, 1, ['1-3', '1-1', '1-2']],
    [{ state: 'completed' }, 3, []],
    [{ state: 'completed', olderThanMs: 1000 }, 2, ['1-3']],
  ])('are purged by %j as a dry run predicts', async (body, purged, left) => {
    await using t = await start();
    for (const path of ['purge?dryRun=true', 'purge'])
      expect(json((await t.post(path, body)).text)).toEqual({ purged, goesOn: false });
    expect(await idsOf(t, 'state=completed')).toEqual(left);
  });

  it('are deleted in bulk only with their own state', async () => {
    await using t = await start();
    const all = { action: 'delete', state: 'all', ids: ['1-1'] };
    expect(await bulk(t, all)).toMatchObject({ matched: 0 });
    const { text } = await t.node.call('DELETE', '/v1/topics/orders/messages/1-1');
    expect(json(text)['detail']).toContain('has already completed');
    expect(await bulk(t, { ...all, state: 'completed' })).toMatchObject({ changed: 1 });
    await bulk(t, { action: 'delete', state: 'completed', search: 'alpha' });
    expect(await idsOf(t, 'state=completed')).toEqual(['1-3']);
  });

  it.each([
    [{ action: 'replay', state: 'dead' }, 'state must be completed when the action is replay.'],
    [
      { action: 'reject', state: 'completed' },
      'state cannot be completed when the action is reject.',
    ],
    [
      { action: 'reject', state: 'ready', freeDedupId: true },
      'freeDedupId can only be used with the delete action.',
    ],
  ])('reject the bulk request %j', async (body, detail) => {
    await using t = await TopicCalls.start();
    expect(await bulk(t, body)).toMatchObject({ detail });
  });
});

describe('a replay', () => {
  it('publishes one copy per idempotency key, and keeps the original', async () => {
    await using t = await start();
    const replay = async () =>
      (await t.post('messages/1-1/replay', {}, { 'Idempotency-Key': 'k' })).text;
    expect([await replay(), await replay()]).toEqual(['{"id":"1-5"}', '{"id":"1-5"}']);
    expect(await t.message('1-5')).toMatchObject({ state: 'ready', body: 'a', deliveries: 0 });
    expect((await t.message('1-1')).state).toBe('completed');
  });

  it('needs more than the manage scope for another topic, and names that topic in errors', async () => {
    await using t = await start();
    await t.node.call('PUT', '/v1/topics/mails', { limits: { maxMessages: 1 } });
    const replay = (head = {}) => t.post('messages/1-1/replay', { to: 'mails' }, head);
    const manager = await bearerOf(t.node, 'manage:orders');
    expect(await refusal(replay(manager))).toEqual([403, 'forbidden']);
    expect((await replay()).text).toBe('{"id":"2-1"}');
    expect(json((await replay()).text)['detail']).toContain('Topic "mails" is full');
  });

  it.each([
    ['1-4', 409, 'not-completed'],
    ['2-1', 404, 'unknown-message'],
    ['1-0', 404, 'unknown-message'],
    ['latest', 404, 'unknown-message'],
  ])('of %s fails with %d %s', async (id, status, code) => {
    await using t = await start();
    expect(await refusal(t.post(`messages/${id}/replay`))).toEqual([status, code]);
  });

  it('in bulk copies each message once, although copies complete in between', async () => {
    await using t = await start();
    const complete = async () => {
      const { messages } = await t.receive({ max: 1000 });
      t.node.group.nowMs += 1000;
      await t.settle({ ack: messages.map(({ token }) => token) });
    };
    await t.publish({ messages: Array.from({ length: 999 }, (_, body) => ({ body })) });
    await complete();
    const body = { action: 'replay', state: 'completed' };
    const first = await bulk(t, body);
    await complete();
    const second = await bulk(t, { ...body, cursor: first.nextCursor });
    expect([first, second]).toMatchObject([
      { changed: 1000, progress: 0 },
      { changed: 3, progress: 1, nextCursor: null },
    ]);
    expect((await t.peek('')).messages.map((each) => each.body)).toEqual(['c', 'a', 'b']);
  });
});
