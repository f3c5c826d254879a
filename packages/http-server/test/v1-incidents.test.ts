import { describe, expect, it, jest } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { CALL, JobCalls, type Json } from './support/job-calls.ts';
import { commits, overtake } from './support/overtaking.ts';
import { TopicCalls, bearerOf } from './support/v1-topic-calls.ts';

const REDRIVE = { action: 'redrive', state: 'dead' };
const now = (t: JobCalls): string => new Date(t.node.group.nowMs).toISOString();

/** Returns the IDs of all results, reading one per page. */
async function search(
  t: JobCalls,
  query: Record<string, string>,
  head?: object,
): Promise<string[]> {
  const path = `search?${new URLSearchParams({ limit: '1', ...query }).toString()}`;
  const {
    messages,
    flows,
    nextCursor: cursor,
  } = v1Endpoints.searchCluster.replies[200].parse(await t.get(path, head));
  const ids = [...messages, ...flows].map(({ id }) => id);
  return cursor === null ? ids : [...ids, ...(await search(t, { ...query, cursor }, head))];
}

/** Runs an operation on all topics to its end, and returns the counts by topic. */
async function bulk(t: JobCalls, body: object, query = '', head?: object): Promise<Json[]> {
  const { topics, nextCursor: cursor } = v1Endpoints.changeAllTopics.replies[200].parse(
    await t.ok('POST', `bulk${query}`, body, head),
  );
  return cursor === null
    ? topics
    : [...topics, ...(await bulk(t, { ...body, cursor }, query, head))];
}

async function addDead(
  t: JobCalls,
  topic = 'orders',
  reason = 'timeout',
  fields = {},
): Promise<void> {
  await t.ok('POST', `topics/${topic}/messages`, { body: 1, ...fields });
  await t.settle('reject', await t.lease(topic), { reason }, topic);
}

/** Fails two pages, which block a step in `mails` and, through it, a step in `failed`. */
async function failFlow(t: JobCalls): Promise<void> {
  const pages = ['a', 'b'].map((name) => ({ name, topic: 'orders', body: 1 }));
  const rest = [
    { name: 'c', topic: 'mails', body: 1, after: ['a', 'b'] },
    { name: 'd', topic: 'failed', body: 1, after: ['c'] },
  ];
  await t.ok('POST', 'flows', { messages: [...pages, ...rest] });
  for (const reason of ['Page 7 of doc-4f took 1.5s', 'Page 12 of doc-a9 took 30s'])
    await t.settle('reject', await t.lease(), { reason });
}

describe('a search', () => {
  it.each([
    ['AT&T', String.raw`"AT\u0026T"`, 'application/vnd.api+json'],
    ['иван+', String.raw`"\u0418в\u0430\u043D\u002B"`, 'text/json; charset=utf-8'],
    ['😀/"\n\\n', String.raw`["\ud83d\ude00\/\u0022\n\\n"]`, 'text/plain'],
  ])('finds %j in an escaped body and result', async (text, json, contentType) => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.ok('POST', 'topics/orders/ack', `{"tokens":["${await t.lease()}"],"result":${json}}`, {
      'Content-Type': 'application/json',
    });
    await t.ok('POST', 'topics/mails/messages', json, { 'Content-Type': contentType });
    expect(await search(t, { search: text })).toEqual(['2-1', '1-1']);
  });

  it('returns exact matches first, each result once, and only what the token may read', async () => {
    await using t = await JobCalls.start();
    for (const fields of [
      { body: 'for ACME' },
      { key: 'acme' },
      { dedupId: 'acme', key: 'acme' },
      {},
    ]) {
      await t.publish(fields);
      await t.complete(1);
    }
    await t.advance(1000);
    await t.ok('POST', 'flows', {
      key: 'acme',
      messages: [{ name: 'a', topic: 'mails', body: 1 }],
    });
    const acme = { search: 'acme' };
    expect(await search(t, acme)).toEqual(['1-3', 'flow-1', '1-2', '2-1', '1-1']);
    expect(await search(t, { ...acme, exact: 'true' })).toEqual(['1-3', 'flow-1', '1-2', '2-1']);
    expect(await search(t, { key: 'acme', state: 'completed' })).toEqual(['1-3', '1-2']);
    expect(await search(t, { since: now(t) })).toEqual(['2-1', 'flow-1']);
    expect(await search(t, { until: now(t) })).toEqual(['1-4', '1-3', '1-2', '1-1']);
    expect(await search(t, { search: 'flow-1' })).toEqual(['flow-1']);
    expect(await search(t, acme, await bearerOf(t.node, 'receive:orders', 'manage:*'))).toEqual([
      '1-3',
      '1-2',
      '1-1',
    ]);
  });

  it('and a bulk operation continue from their cursors when every page runs out of time', async () => {
    await using t = await JobCalls.start({}, { scanMsMax: 0, searchResultsMsMax: 0 });
    for (const topic of ['orders', 'orders', 'mails']) await addDead(t, topic);
    expect(await t.get('search?state=dead')).toMatchObject({ nextCursor: expect.any(String) });
    expect(await search(t, { state: 'dead', limit: '10' })).toEqual(['1-1', '1-2', '2-1']);
    expect(await bulk(t, REDRIVE)).toMatchObject([{ changed: 1 }, { changed: 1 }, { changed: 1 }]);
    expect(await search(t, { state: 'dead' })).toEqual([]);
  });

  it('and lists of IDs follow a job through redrives', async () => {
    await using t = await JobCalls.start();
    await addDead(t, 'orders', 'timeout', { dedupId: 'order-7' });
    for (const id of ['1-1', '1-1', 'dedup:order-7']) {
      expect(await t.redrive({ ids: [id] })).toMatchObject({ moved: 1 });
      await t.fail();
    }
    await t.redrive({ to: 'mails' });
    for (const text of ['1-1', 'order-7']) {
      expect(await search(t, { search: text })).toEqual(['1-1']);
      expect(await t.get(`topics/mails/messages?search=${text}`)).toMatchObject({
        messages: [{ id: '1-1' }],
      });
    }
    expect(
      await t.ok('POST', 'topics/mails/bulk', { action: 'delete', state: 'all', ids: ['1-1'] }),
    ).toMatchObject({ changed: 1 });
  });

  it('reads only the messages with a key, and those from before the index', async () => {
    await using t = await JobCalls.start({}, {}, 11);
    for (const [index, key] of ['a', 'b', 'a', 'b', 'b', 'b', 'a'].entries()) {
      if (index === 2) await t.node.group.run({ kind: 'raise-version', version: 12 });
      await t.publish({ key });
      await t.complete(1);
    }
    const peek = jest.spyOn(t.node.group.machine, 'peek');
    await t.get('topics/orders/messages?state=completed&search=a&in=key');
    expect(peek.mock.results).toMatchObject([
      { value: { messages: [7, 3, 2, 1].map((sequence) => ({ message: { sequence } })) } },
    ]);
    expect(await search(t, { key: 'a' })).toEqual(['1-7', '1-3', '1-1']);
  });

  it.each(['ready', 'completed'])(
    'reads little more than a time range of %s messages, despite gaps',
    async (state) => {
      await using t = await JobCalls.start({ retention: { maxMessages: 5000 } });
      const { group } = t.node;
      const times: string[] = [];
      for (const length of [500, 2, 1000]) {
        await t.advance(1000);
        times.push(now(t));
        await group.publish(
          'orders',
          Array.from({ length }, () => ({ contentType: '', body: 'm' })),
        );
        if (state === 'ready') continue;
        const { messages } = await new TopicCalls(t.node, 'orders').receive({ max: length });
        await t.ok('POST', 'topics/orders/ack', { tokens: messages.map(({ token }) => token) });
      }
      await t.ok('POST', 'topics/orders/bulk', {
        action: 'delete',
        state,
        ids: Array.from({ length: 300 }, (_, n) => `1-${600 + n}`),
      });
      await group.machine.flush();
      const peek = group.machine.peek.bind(group.machine);
      let reads = 0;
      group.machine.peek = (topic, range) => {
        const page = peek(topic, range);
        reads += page?.messages.length ?? 0;
        return page;
      };
      const [, since = '', until = ''] = times;
      expect((await search(t, { since, until, limit: '10' })).toSorted()).toEqual([
        '1-501',
        '1-502',
      ]);
      expect(reads).toBe(state === 'ready' ? 2 : 12);
    },
  );
});

describe('an operation on all topics', () => {
  it.each<Record<string, string>>([
    { since: '2026-01-01T01:00:01+01:00' },
    { reason: 'SMTP' },
    { cause: 'smtp error *' },
    { key: 'k' },
    { attribute: 'region=eu' },
  ])('lists, exports and redrives the same messages for %j', async (filter) => {
    await using t = await JobCalls.start();
    await addDead(t);
    await t.advance(1000);
    for (const topic of ['orders', 'mails'])
      await addDead(t, topic, 'smtp error 451', { key: 'k', attributes: { region: 'eu' } });
    const query = `state=dead&${new URLSearchParams(filter).toString()}`;
    expect(await search(t, filter)).toEqual(['1-2', '2-1']);
    expect(await t.get(`topics/orders/messages?${query}`)).toMatchObject({
      messages: [{ id: '1-2' }],
    });
    expect(await t.get(`export?${query}`, await bearerOf(t.node, 'receive:mails'))).toMatchObject({
      topic: 'mails',
      id: '2-1',
    });
    expect(await bulk(t, { ...REDRIVE, filter }, '?dryRun=true')).toMatchObject([
      { topic: 'orders', wouldChange: 1 },
      { topic: 'mails', wouldChange: 1 },
    ]);
    expect(await bulk(t, { ...REDRIVE, filter })).toMatchObject([{ changed: 1 }, { changed: 1 }]);
    expect(await search(t, { state: 'dead' })).toEqual(['1-1']);
  });

  it('retries no job twice, even if the leader loses the outcome of the first step', async () => {
    await using t = await JobCalls.start();
    for (const topic of ['orders', 'orders', 'mails']) await addDead(t, topic);
    const body = { ...REDRIVE, limit: 1 };
    const first = () => t.send('POST', 'bulk', body, { 'Idempotency-Key': 'k' });
    t.node.group.behaviour = 'lose-track';
    expect(await first()).toMatchObject({ code: 'not-committed-in-time' });
    t.node.group.behaviour = 'commit';
    await t.advance(10);
    await t.fail();
    await addDead(t, 'mails');
    const { changed, nextCursor: cursor } = await first();
    expect(changed).toBe(1);
    expect(await bulk(t, { ...body, cursor })).toMatchObject([{ changed: 1 }, { changed: 1 }]);
    expect(await search(t, { state: 'dead' })).toEqual(['1-1', '2-2']);
    expect(await t.get('topics/orders/messages/1-1')).toMatchObject({ redrives: 1 });
  });

  it('continues with the other topics if one is deleted during its step', async () => {
    await using t = await JobCalls.start();
    for (const topic of ['orders', 'mails']) await addDead(t, topic);
    overtake(t.node.group, commits({ kind: 'delete-topic', topic: 'orders' }), 0, ['propose']);
    expect(await bulk(t, REDRIVE)).toEqual([
      { topic: 'orders', matched: 1, changed: 0 },
      { topic: 'mails', matched: 1, changed: 1 },
    ]);
  });

  it('skips the topics for which the token lacks a scope', async () => {
    await using t = await JobCalls.start();
    for (const topic of ['orders', 'mails']) await addDead(t, topic);
    const head = await bearerOf(t.node, 'manage:mails', 'receive:orders');
    expect(await bulk(t, { ...REDRIVE, filter: { reason: 'timeout' } }, '', head)).toEqual([]);
    expect(await bulk(t, REDRIVE, '', head)).toEqual([{ topic: 'mails', matched: 1, changed: 1 }]);
  });
});

describe('root causes', () => {
  it('group similar reasons and count each blocked step once', async () => {
    await using t = await JobCalls.start();
    await failFlow(t);
    const reason = 'Page * of * took *';
    expect(await t.get('dead/causes')).toMatchObject({
      causes: [{ topic: 'orders', reason, count: 2, blocked: 2 }],
      consequences: 2,
      complete: true,
    });
    expect(await t.get('dead/causes', await bearerOf(t.node, 'receive:orders'))).toMatchObject({
      causes: [{ blocked: 0 }],
      scanned: 2,
    });
    expect(await search(t, { search: reason, in: 'reason' })).toEqual(['1-1', '1-2']);
    expect(await t.get('topics/mails/messages/2-1/diagnosis')).toMatchObject({
      cause: 'blocked-by-failure',
    });
    await t.ok('POST', 'topics/orders/purge', {});
    expect(await t.get('dead/causes')).toMatchObject({ causes: [{ topic: 'mails', blocked: 1 }] });
  });

  it('count a durable parent, which continues once its child has been retried', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.record(await t.lease(), [CALL], { suspend: true });
    await t.fail('mails');
    await t.fail();
    expect(await t.get('dead/causes')).toMatchObject({
      causes: [{ topic: 'mails', count: 1, blocked: 1 }],
    });
    expect(await bulk(t, REDRIVE)).toMatchObject([{ changed: 0, blocked: 1 }, { changed: 1 }]);
    expect(await t.get('dead/causes')).toMatchObject({ causes: [], consequences: 1 });
    await t.complete(1, 'mails');
    expect(await t.state('topics/orders/messages/1-1')).toBe('ready');
  });
});

describe.each([
  ['a blocked step', 'PATCH', '', {}, 3],
  ['a paused target', 'POST', '/pause', { publishing: true, receiving: true }, 0],
  ['a limit on messages', 'PATCH', '', { limits: { maxMessages: 2 } }, 2],
  ['a limit on bytes', 'PATCH', '', { limits: { maxBytes: 1 } }, 1],
])('a dry run with %s', (...row) => {
  const [, method, path, change, moved] = row;
  async function start(): Promise<JobCalls> {
    const t = await JobCalls.start();
    await failFlow(t);
    for (const body of [1, 22, 3]) await addDead(t, 'mails', 'timeout', { body });
    await t.ok(method, `topics/mails${path}`, change);
    return t;
  }

  it.each([{}, { ids: ['2-1', '2-2', '2-3', '2-4'] }])('predicts the redrive %j', async (body) => {
    await using t = await start();
    const preview = await t.ok('POST', 'topics/mails/dead/redrive?dryRun=true', body);
    expect(preview).toMatchObject({ moved });
    expect(await t.redrive(body, 'mails')).toEqual(preview);
  });

  it('predicts each step of a bulk redrive', async () => {
    await using t = await start();
    const run = async (query: string, cursor?: unknown): Promise<unknown[]> => {
      const { changed, wouldChange, nextCursor } = await t.ok('POST', `topics/mails/bulk${query}`, {
        ...REDRIVE,
        limit: 1,
        cursor,
      });
      return [wouldChange ?? changed, ...(nextCursor === null ? [] : await run(query, nextCursor))];
    };
    const preview = await run('?dryRun=true');
    expect(preview.filter((count) => count === 1)).toHaveLength(moved);
    expect(await run('')).toEqual(preview);
  });
});

it('redrives all topics in small steps, so that other requests get a turn', async () => {
  await using t = await JobCalls.start();
  const messages = Array.from({ length: 150 }, (_, body) => ({ body }));
  await t.ok('POST', 'topics/orders/messages', { messages });
  await t.ok('POST', 'topics/orders/bulk', { action: 'reject', state: 'all' });
  expect(await bulk(t, REDRIVE)).toMatchObject([{ changed: 100 }, { changed: 50 }]);
});
