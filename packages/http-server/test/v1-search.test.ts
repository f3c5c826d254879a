import { createHash } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import type { BulkStep, PeekedBody, TopicPage } from '@rrmq/contract/internal';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';

const ORDERS = '/v1/topics/orders';
const json = { 'Content-Type': 'application/json' };

async function get<Body>(node: NodeUnderTest, path: string, headers = {}): Promise<Body> {
  return JSON.parse((await node.call('GET', path, undefined, headers)).text) as Body;
}

const peek = (node: NodeUnderTest, query: string) =>
  get<{ messages: PeekedBody[]; nextCursor: string | null }>(node, `${ORDERS}/messages?${query}`);

const statesIn = async (node: NodeUnderTest) =>
  (await peek(node, 'state=all')).messages.map(({ id, state }) => `${id} ${state}`);

/** A dead letter, a leased message, two that are ready and one that is delayed. */
async function startWithOrders(): Promise<NodeUnderTest> {
  const node = await startNode();
  await node.call('PUT', ORDERS, {});
  const messages = String.raw`{"messages":[
    {"body":{"order":"A-1"},"key":"customer-1"},
    {"body":{"order":"A-2","city":"Köln"},"key":"customer-10","attributes":{"region":"eu"}},
    {"body":{
      "order":"A-3","city":"K\u00d6LN","url":"a\/b","big":9007199254740993}},
    {"bodyBase64":"/wBBLTQ=","attributes":{"region":"europe"}},
    {"bodyBase64":"b3JkZXIgQS01","contentType":"text/plain","delayMs":60000}]}`;
  await node.call('POST', `${ORDERS}/messages`, messages, json);
  const { text } = await node.call('POST', `${ORDERS}/receive`, { max: 2, waitMs: 0 });
  const [first] = (JSON.parse(text) as { messages: { token: string }[] }).messages;
  await node.call('POST', `${ORDERS}/reject`, { tokens: [first?.token], reason: 'Card declined' });
  return node;
}

async function publishNumbers(node: NodeUnderTest, count: number, padding = ''): Promise<void> {
  const messages = Array.from({ length: count }, (_, n) => ({
    contentType: 'text/plain',
    body: `${n % 2 === 0 ? 'even' : 'odd'} ${n}${padding}`,
  }));
  for (let at = 0; at < count; at += 1000)
    await node.group.publish('orders', messages.slice(at, at + 1000));
}

async function tokenFor({ group }: NodeUnderTest, scopes: string[]) {
  const digest = createHash('sha256').update('secret').digest();
  await group.run({ kind: 'create-token', id: 'id', name: 'n', digest, scopes });
  return { Authorization: 'Bearer rrmq_id_secret' };
}

describe('a message search', () => {
  it.each([
    ['state=all', [1, 2, 3, 4, 5]],
    ['state=all&search=a-', [1, 2, 3, 5]],
    ['search=a-', [3]],
    ['state=all&search=köln', [2, 3]],
    ['state=all&search=a/b&in=body', [3]],
    ['state=all&search=1-4', [4]],
    ['state=all&search=customer-1', [1, 2]],
    ['state=all&search=customer-1&in=key', [1]],
    ['state=all&search=customer&in=body', []],
    ['state=all&search=region&in=attribute', [2, 4]],
    ['state=all&search=region=eu&in=attribute', [2]],
    ['state=all&search=DECLINED&in=reason', [1]],
    ['state=all&search=.*', []],
  ])('%s finds %j', async (query, sequences) => {
    await using node = await startWithOrders();
    const { messages } = await peek(node, encodeURI(query));
    expect(messages.map(({ sequence }) => sequence)).toEqual(sequences);
  });

  it('paginates without missing or repeating a message', async () => {
    await using node = await startNode();
    await node.call('PUT', ORDERS, {});
    await publishNumbers(node, 2500);
    const found: number[] = [];
    for (let cursor: string | null = '0'; cursor !== null;) {
      const page = await peek(node, `search=odd&limit=333&cursor=${cursor}`);
      found.push(...page.messages.map(({ sequence }) => sequence));
      cursor = page.nextCursor;
    }
    expect(found).toEqual(Array.from({ length: 1250 }, (_, n) => 2 * n + 2));
  });

  it('shows previews instead of bodies, without splitting a character', async () => {
    await using node = await startWithOrders();
    const { messages } = await peek(node, 'state=all&preview=25');
    expect(messages[1]).toMatchObject({ preview: '{"order":"A-2","city":"K', sizeBytes: 30 });
    expect(messages[3]).not.toHaveProperty('preview');
    expect(messages.filter((each) => 'body' in each || 'bodyBase64' in each)).toEqual([]);
  });

  it('is rejected if it has "in" without "search"', async () => {
    await using node = await startWithOrders();
    expect(await peek(node, 'in=key')).toMatchObject({ code: 'invalid-parameter' });
  });
});

describe('a message export', () => {
  it('has one line per message and preserves numbers exactly', async () => {
    await using node = await startWithOrders();
    const { text, headers } = await node.call('GET', `${ORDERS}/export?state=all`);
    expect(headers['content-type']).toBe('application/x-ndjson');
    const lines = text.trimEnd().split('\n');
    // An export omits the fields that are derived from a reason.
    const listed = (await peek(node, 'state=all')).messages.map(
      ({ failure: _failure, ...job }) => ({
        ...job,
        history: job.history.map(({ at, kind, reason }) => ({ at, kind, reason })),
      }),
    );
    expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject(listed);
    expect(text).not.toContain('"failure"');
    expect(lines[2]).toContain('9007199254740993');
  });

  it('includes every match, however many there are', async () => {
    await using node = await startNode();
    await node.call('PUT', ORDERS, {});
    await publishNumbers(node, 5000);
    expect((await node.call('GET', `${ORDERS}/export?search=even`)).text.split('\n')).toHaveLength(
      2501,
    );
  });

  it('is cut off, and does not look whole, when the topic is deleted', async () => {
    await using node = await startNode();
    await node.call('PUT', ORDERS, {});
    await publishNumbers(node, 10_000, ' '.repeat(2000));
    const response = await fetch(`http://127.0.0.1:${node.port}${ORDERS}/export`);
    await node.group.run({ kind: 'delete-topic', topic: 'orders' });
    await expect(response.text()).rejects.toThrow('terminated');
  });
});

describe('a bulk operation', () => {
  async function step(node: NodeUnderTest, body: object, query = '', headers = {}) {
    return JSON.parse(
      (await node.call('POST', `${ORDERS}/bulk${query}`, body, headers)).text,
    ) as BulkStep;
  }

  it.each([
    [
      { action: 'delete', state: 'all', search: 'köln' },
      2,
      ['1-1 dead', '1-4 ready', '1-5 delayed'],
    ],
    [
      { action: 'delete', state: 'ready', ids: ['1-1', '1-3', '2-4'] },
      1,
      ['1-1 dead', '1-2 leased', '1-4 ready', '1-5 delayed'],
    ],
    [
      { action: 'reject', state: 'all' },
      4,
      ['1-1 dead', '1-2 dead', '1-3 dead', '1-4 dead', '1-5 dead'],
    ],
    [
      { action: 'redrive', state: 'dead', search: 'declined' },
      1,
      ['1-2 leased', '1-3 ready', '1-4 ready', '1-5 delayed', '1-1 ready'],
    ],
  ])('%j changes %i, and a dry run none', async (body, count, left) => {
    await using node = await startWithOrders();
    expect(await step(node, body, '?dryRun=true')).toMatchObject({ matched: count, changed: 0 });
    expect(await step(node, body)).toEqual({
      matched: count,
      changed: count,
      progress: 1,
      nextCursor: null,
    });
    expect(await statesIn(node)).toEqual(left);
  });

  it.each([
    [2500, 0],
    [12, 1_000_000],
  ])(
    'goes through %i messages of %i bytes in steps, and leaves later ones alone',
    async (count, bytes) => {
      await using node = await startNode();
      await node.call('PUT', ORDERS, {});
      await publishNumbers(node, count, ' '.repeat(bytes));
      const body = { action: 'delete', state: 'all' };
      const steps = [await step(node, body)];
      await publishNumbers(node, 7);
      for (let cursor = steps[0]?.nextCursor; cursor; cursor = steps.at(-1)?.nextCursor) {
        steps.push(await step(node, { ...body, cursor }));
      }
      expect(steps).toHaveLength(3);
      expect(steps.reduce((sum, { changed }) => sum + changed, 0)).toBe(count);
      expect(node.group.machine.stats('orders')).toMatchObject({
        ready: 7,
        discarded: { purged: count },
      });
    },
  );

  it('leaves out messages that were published after the dry run', async () => {
    await using node = await startWithOrders();
    const body = { action: 'delete', state: 'all' };
    const { firstCursor: cursor } = await step(node, body, '?dryRun=true');
    await publishNumbers(node, 1);
    expect(await step(node, { ...body, cursor })).toMatchObject({ changed: 5 });
    expect(await statesIn(node)).toEqual(['1-6 ready']);
  });

  it('does not continue in a new topic of the same name', async () => {
    await using node = await startWithOrders();
    await node.call('DELETE', ORDERS);
    await node.call('PUT', ORDERS, {});
    await publishNumbers(node, 3);
    expect(
      await step(node, { action: 'delete', state: 'all', cursor: '1-0-5-1-0-0' }),
    ).toMatchObject({
      code: 'unknown-topic',
    });
  });

  it('can delete but not reject when the disk is full', async () => {
    await using node = await startWithOrders();
    node.group.behaviour = 'disk-full';
    expect(await step(node, { action: 'reject', state: 'all' })).toMatchObject({
      code: 'disk-full',
    });
    expect(await step(node, { action: 'delete', state: 'all' })).toMatchObject({ changed: 5 });
  });

  it('reports the messages that a paused target did not accept', async () => {
    await using node = await startWithOrders();
    await node.call('POST', `${ORDERS}/pause`, { publishing: true, receiving: true });
    expect(await step(node, { action: 'redrive', state: 'dead' })).toMatchObject({
      matched: 1,
      changed: 0,
    });
  });

  it.each([{ supported: 3 }, undefined])(
    'writes no command that a peer that offers %j may not support',
    async (offer) => {
      await using node = await startWithOrders();
      node.group.awaitUpgrade(offer);
      expect(await step(node, { action: 'delete', state: 'all' })).toMatchObject({
        code: 'member-outdated',
      });
      expect(await step(node, { action: 'redrive', state: 'dead' })).toMatchObject({ changed: 1 });
    },
  );

  it.each([
    { action: 'delete', state: 'all', search: 'A-1' },
    { action: 'redrive', state: 'dead', to: 'orders' },
  ])('%j needs more than the manage scope', async (body) => {
    await using node = await startWithOrders();
    expect(await step(node, body, '', await tokenFor(node, ['manage:orders']))).toMatchObject({
      code: 'forbidden',
    });
  });

  it.each([
    { action: 'delete' },
    { action: 'delete', state: 'all', search: '' },
    { action: 'delete', state: 'all', in: 'key' },
    { action: 'delete', state: 'all', ids: [] },
    { action: 'delete', state: 'all', ids: ['one'] },
    { action: 'delete', state: 'all', serach: 'A-1' },
    { action: 'redrive', state: 'ready' },
  ])('%j is rejected instead of matching all messages', async (body) => {
    await using node = await startWithOrders();
    expect(await step(node, body)).toMatchObject({ code: 'invalid-body' });
  });
});

describe('canceling a message', () => {
  it('is reported to the lease holder, and can be retried with an idempotency key', async () => {
    await using node = await startWithOrders();
    const { text } = await node.call('POST', `${ORDERS}/receive`, { waitMs: 0 });
    const [{ id, token }] = (JSON.parse(text) as { messages: [{ id: string; token: string }] })
      .messages;
    const cancel = (headers = {}) =>
      node.call('DELETE', `${ORDERS}/messages/${id}`, undefined, headers);
    const key = { 'Idempotency-Key': 'k' };
    expect(
      [await cancel(key), await cancel(key), await cancel()].map(({ status }) => status),
    ).toEqual([200, 200, 404]);
    expect((await node.call('POST', `${ORDERS}/ack`, { tokens: [token] })).text).toContain(
      '"code":"cancelled"',
    );
  });

  it.each(['2-1', '0-1', '1-0', 'first'])('with %s finds no message', async (id) => {
    await using node = await startWithOrders();
    expect((await node.call('DELETE', `${ORDERS}/messages/${id}`)).text).toContain(
      'unknown-message',
    );
  });
});

describe('a list of topics', () => {
  async function startWithTopics(): Promise<NodeUnderTest> {
    const node = await startNode();
    for (const [topic, count] of Object.entries({ mails: 1, Orders: 3, 'old-orders': 2 })) {
      await node.group.run({ kind: 'create-topic', topic });
      await node.group.publish(
        topic,
        Array.from({ length: count }, () => ({ contentType: '', body: '' })),
      );
      node.group.nowMs += 1000;
    }
    return node;
  }

  const namesIn = ({ topics }: TopicPage) => topics.map(({ name }) => name);

  it.each([
    ['sort=name', ['mails', 'old-orders', 'Orders'], 3],
    ['sort=ready', ['Orders', 'old-orders', 'mails'], 3],
    ['sort=published&reverse=true', ['mails', 'old-orders', 'Orders'], 3],
    ['sort=oldest&limit=1&cursor=1', ['Orders'], 3],
    ['search=ORDER', ['Orders', 'old-orders'], 2],
  ])('%s is %j', async (query, names, total) => {
    await using node = await startWithTopics();
    const page = await get<TopicPage>(node, `/v1/topics?${query}`);
    expect([namesIn(page), page.total]).toEqual([names, total]);
  });

  it('shows and counts only what the token may see', async () => {
    await using node = await startWithTopics();
    const page = await get<TopicPage>(
      node,
      '/v1/topics?sort=name',
      await tokenFor(node, ['receive:m*']),
    );
    expect([namesIn(page), page.total]).toEqual([['mails'], 1]);
  });

  it('sorts thousands of topics, and includes a new one immediately', async () => {
    await using node = await startNode();
    const names = Array.from({ length: 5000 }, (_, n) => `t${(n * 7919) % 5000}`);
    await Promise.all(names.map((topic) => node.group.run({ kind: 'create-topic', topic })));
    expect(namesIn(await get(node, '/v1/topics?sort=dead&cursor=2000&limit=1000'))).toEqual(
      names.toSorted().slice(2000, 3000),
    );
    await node.group.run({ kind: 'create-topic', topic: 'a' });
    expect(namesIn(await get(node, '/v1/topics?sort=dead&limit=1'))).toEqual(['a']);
  });

  it('reports waiting consumers with leader consistency', async () => {
    await using node = await startNode();
    await node.call('PUT', ORDERS, {});
    const waiting = node.call('POST', `${ORDERS}/receive`, { waitMs: 20_000 });
    await until(() => node.server.waitingReceives === 1);
    expect(await get(node, '/v1/topics?consistency=leader')).toMatchObject({
      topics: [{ stats: { waiting: 1 } }],
    });
    expect(await get(node, ORDERS)).not.toHaveProperty('stats.waiting');
    await publishNumbers(node, 1);
    await waiting;
  });
});
