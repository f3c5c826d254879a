import { describe, expect, it } from '@jest/globals';
import { scheduleSchema, scopeKinds } from '@rrmq/contract/internal';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const SECRET = 'confidential';
const ORDERS = '/v1/topics/orders';
const SCHEDULE = '/v1/schedules/tick';
const tick = { topic: 'orders', everyMs: 60_000, message: { body: SECRET } };
const to = 'mails';
const emitSecret = (token?: string) => ({ token, offset: 0, events: [{ value: SECRET }] });
const APPEND = { name: 'chat', payload: SECRET, append: true };

/** Starts a node whose topic `orders` has the completed message 1-1, the dead letter 1-2 and the ready message 1-3. */
async function start(): Promise<TopicCalls> {
  const t = await TopicCalls.start({ retention: { maxMessages: 10 } });
  for (const topic of ['mails', 'review']) await t.node.call('PUT', `/v1/topics/${topic}`, {});
  const [acked, rejected] = await t.lease(SECRET, SECRET);
  await t.post('output', { jobs: [acked, rejected].map(emitSecret) });
  await t.settle({ ack: [acked], reject: [{ token: rejected, reason: SECRET }] });
  await t.publish({ body: SECRET });
  await t.node.call('PUT', SCHEDULE, tick);
  return t;
}

type Request = readonly [method: string, path: string, body?: object, conditions?: object];

/** Checks that a request needs each of the scopes and no other, and that each error names the missing scope. */
async function expectNeeds(
  { node }: TopicCalls,
  needed: string[],
  [method, path, body, conditions]: Request,
) {
  const all = ['orders', 'mails', 'review', 'new'].flatMap((topic) =>
    scopeKinds.map((kind) => `${kind}:${topic}`),
  );
  for (const missing of needed) {
    const sufficient = new Set([
      missing,
      missing.replace(/^read:/, 'receive:'),
      missing.replace(/^control:/, 'manage:'),
    ]);
    const head = await bearerOf(
      node,
      ...[...new Set([...all, ...needed])].filter((each) => !sufficient.has(each)),
    );
    node.group.batches.length = 0;
    const { text } = await node.call(method, path, body, { ...head, ...conditions });
    expect(json(text)).toMatchObject({
      code: 'forbidden',
      detail: expect.stringContaining(`"${missing}"`),
    });
    expect(node.group.batches).toEqual([]);
  }
  const allowed = { ...(await bearerOf(node, ...needed)), ...conditions };
  const answer = await node.call(method, path, body, allowed);
  expect([answer.text, answer.status < 300]).toEqual([answer.text, true]);
  const onlyChanges = needed.every((scope) => /^(?:control|manage):/.test(scope));
  expect(onlyChanges && answer.text.includes(SECRET)).toBe(false);
}

const MANAGE = ['manage:orders'];
const CONTROL = ['control:orders'];
const READ = ['read:orders'];
const RECEIVE = ['receive:orders'];
const WRITE = [...CONTROL, 'publish:orders'];
const CARRY = [...MANAGE, ...RECEIVE, 'publish:mails'];
const CARRY_BY_ID = [...CONTROL, ...RECEIVE, 'publish:mails'];
const bulk = (body: object): Request => ['POST', `${ORDERS}/bulk`, body];
const deadLetterTo = { topic: to };

describe('a token reads only what it may receive and writes only where it may publish', () => {
  it.each<[Request, string[]]>([
    [['POST', `${ORDERS}/dead/redrive`, { to }], CARRY],
    [['POST', `${ORDERS}/dead/redrive`, { to, ids: ['1-2'] }], CARRY_BY_ID],
    [['POST', `${ORDERS}/dead/redrive?dryRun=true`, { to }], CARRY],
    [['POST', `${ORDERS}/messages/1-1/replay`, { to }], CARRY_BY_ID],
    [bulk({ action: 'redrive', state: 'dead', to, ids: ['1-2'] }), CARRY_BY_ID],
    [bulk({ action: 'redrive', state: 'dead', to }), CARRY],
    [bulk({ action: 'replay', state: 'completed', to }), CARRY],
    [['POST', `${ORDERS}/moves`, { to }], CARRY],
    [
      ['POST', `${ORDERS}/moves`, {}],
      [...MANAGE, ...RECEIVE, 'publish:*'],
    ],
    [['PUT', ORDERS, { deadLetterTo }], CARRY],
    [['PATCH', ORDERS, { deadLetterTo }], CARRY],
    [['PUT', ORDERS, { copyDeadTo: { topic: to } }], CARRY],
    [['PATCH', ORDERS, { copyDeadTo: { topic: to } }], CARRY],
    [
      ['PUT', '/v1/topics/new', { deadLetterTo }],
      ['manage:new', 'receive:new', 'publish:mails'],
    ],
    [
      ['PUT', '/v1/topics/mails/subscriptions/orders', {}],
      ['manage:mails', ...RECEIVE, 'publish:mails'],
    ],
    [
      [
        'PUT',
        '/v1/topics/new/subscriptions/orders',
        { deadLetterTo: 'mails', keepIfMissing: true },
      ],
      ['manage:new', ...RECEIVE, 'publish:new', 'publish:mails'],
    ],
    [['PATCH', `${ORDERS}/messages/1-3`, { body: 1 }], WRITE],
    [['PATCH', `${ORDERS}/messages/1-3`, { bodyBase64: '' }], WRITE],
    [['PATCH', `${ORDERS}/messages/1-3`, { attributes: {} }], WRITE],
    [['PUT', SCHEDULE, tick], WRITE],
    [
      ['PUT', SCHEDULE, { ...tick, topic: to }, { 'If-Match': '*' }],
      [...CONTROL, 'control:mails', 'publish:mails'],
    ],
    [['POST', `${SCHEDULE}/run`], WRITE],
    [['POST', '/v1/flows', { messages: [{ name: 'a', topic: to, body: 1 }] }], ['publish:mails']],
    [
      [
        'POST',
        `${ORDERS}/ack`,
        { tokens: [`${'x'.repeat(37)}A`], publish: [{ topic: to, body: 1 }] },
      ],
      [...RECEIVE, 'publish:mails'],
    ],
    [bulk({ action: 'delete', state: 'all', search: SECRET }), [...MANAGE, ...READ]],
    [bulk({ action: 'delete', state: 'all', search: SECRET, ids: ['1-2'] }), [...CONTROL, ...READ]],
    [bulk({ action: 'accept', state: 'all', ids: ['1-2'] }), [...CONTROL, ...READ]],
    [['POST', `${ORDERS}/messages/1-3/signals`, { name: 'rrmq:run-now:1' }], WRITE],
    [['GET', `${ORDERS}/messages?search=${SECRET}`], READ],
    [['GET', `${ORDERS}/messages/1-1?waitMs=1000`], READ],
    [['GET', `${ORDERS}/messages/1-1/output`], READ],
    [['GET', `${ORDERS}/messages/1-2/output/checksums`], RECEIVE],
    [['POST', `${ORDERS}/output`, { jobs: [emitSecret(`${'x'.repeat(37)}A`)] }], RECEIVE],
    [['POST', `${ORDERS}/messages/1-3/signals`, APPEND], ['publish:orders']],
    [['GET', `${ORDERS}/export`], READ],
    [['GET', `${ORDERS}/dead/reasons`], READ],
    // In these requests, no content leaves or enters the topic.
    [['POST', `${ORDERS}/dead/redrive`, {}], MANAGE],
    [
      ['POST', `${ORDERS}/dead/redrive`, { to: 'orders' }],
      [...MANAGE, 'publish:orders'],
    ],
    [['POST', `${ORDERS}/dead/redrive`, { ids: ['1-2'] }], CONTROL],
    [bulk({ action: 'redrive', state: 'dead', ids: ['1-2'] }), CONTROL],
    [['POST', `${ORDERS}/messages/1-1/replay`, {}], CONTROL],
    [bulk({ action: 'redrive', state: 'dead' }), MANAGE],
    [bulk({ action: 'delete', state: 'all', search: 'k', in: 'key' }), MANAGE],
    [['PATCH', `${ORDERS}/messages/1-3`, { priority: 1, delayMs: 5, ttlMs: 1000 }], CONTROL],
    [['DELETE', `${ORDERS}/messages/1-3`], CONTROL],
    [['POST', `${SCHEDULE}/pause`], CONTROL],
    [['POST', `${SCHEDULE}/resume`], CONTROL],
    [['DELETE', SCHEDULE], CONTROL],
  ])('%j needs exactly %j', async (request, needed) => {
    await using t = await start();
    await expectNeeds(t, needed, request);
  });

  it('lets a consumer change the priority of its job, but not the body', async () => {
    await using t = await start();
    const token = (await t.receive()).messages[0]?.token;
    await expectNeeds(t, RECEIVE, ['POST', `${ORDERS}/update`, { token, priority: 1 }]);
    await expectNeeds(
      t,
      [...RECEIVE, 'publish:orders'],
      ['POST', `${ORDERS}/update`, { token, body: 1 }],
    );
  });

  it('needs scopes on both topics for the output and the signals of a job that was redriven', async () => {
    await using t = await start();
    const job = `${ORDERS}/messages/1-2`;
    const cursor = /^id: (.+)$/m.exec((await t.node.call('GET', `${job}/output`)).text)?.[1];
    await t.post('dead/redrive', { to });
    for (const path of ['?follow=false', `?follow=false&after=${cursor}`])
      await expectNeeds(t, [...READ, 'read:mails'], ['GET', `${job}/output${path}`]);
    await expectNeeds(t, [...RECEIVE, 'read:mails'], ['GET', `${job}/output/checksums`]);
    await expectNeeds(t, ['publish:orders', 'publish:mails'], ['POST', `${job}/signals`, APPEND]);
  });

  it('needs scopes on both topics to take the steps of a job along, and to read them by its original ID', async () => {
    await using t = await start();
    await expectNeeds(
      t,
      ['manage:orders', ...RECEIVE, 'publish:mails'],
      ['POST', `${ORDERS}/dead/redrive`, { to }],
    );
    await expectNeeds(t, [...READ, 'read:mails'], ['GET', `${ORDERS}/messages/1-2/steps`]);
  });

  it('refuses the cursor and the lease token of a job in another topic', async () => {
    await using t = await start();
    const mails = new TopicCalls(t.node, to);
    await mails.lease(1);
    const head = await bearerOf(t.node, 'receive:mails');
    const { text } = await t.node.call('GET', `${ORDERS}/messages/1-1/output`);
    for (const id of ['1-1', '2-1']) {
      const path = `/v1/topics/mails/messages/${id}/output?after=${/^id: (.+)$/m.exec(text)?.[1]}`;
      expect(await refusal(t.node.call('GET', path, undefined, head))).toEqual([
        409,
        'stale-cursor',
      ]);
    }
    const jobs = [emitSecret((await t.receive()).messages[0]?.token)];
    expect(json((await mails.post('output', { jobs }, head)).text)).toEqual({
      jobs: [{ status: 'lease-lost' }],
    });
  });

  it('keeps messages that a manager rejects out of the dead-letter topic', async () => {
    await using t = await start();
    await t.node.call('PATCH', ORDERS, { deadLetterTo });
    const head = await bearerOf(t.node, ...MANAGE, 'receive:mails');
    const { text } = await t.post('bulk', { action: 'reject', state: 'ready' }, head);
    expect(json(text)['changed']).toBe(1);
    expect((await new TopicCalls(t.node, to).peek('state=all')).messages).toEqual([]);
  });

  it('lets a consumer declare its subscription again, but not change it', async () => {
    await using t = await start();
    const path = '/v1/topics/mails/subscriptions/orders';
    const body = { filter: { a: 'b' } };
    await t.node.call('PUT', path, body);
    await expectNeeds(t, ['manage:mails', ...RECEIVE], ['PUT', path, body]);
    await expectNeeds(
      t,
      ['manage:mails', ...RECEIVE, 'publish:mails'],
      ['PUT', path, { filter: null }],
    );
  });

  it('shows the message of a schedule only to a token that may read or define it', async () => {
    await using t = await start();
    const ask = async (method: string, path: string, scopes: string[]) =>
      json((await t.node.call(method, path, undefined, await bearerOf(t.node, ...scopes))).text);
    expect((await ask('GET', SCHEDULE, CONTROL))['detail']).toContain('"receive:orders"');
    const paused = scheduleSchema.parse(await ask('POST', `${SCHEDULE}/pause`, CONTROL));
    expect(paused).toMatchObject({ paused: true, message: { hidden: true } });
    for (const scopes of [WRITE, [...CONTROL, ...READ], [...MANAGE, ...READ]])
      expect(await ask('GET', SCHEDULE, scopes)).toMatchObject({ message: { body: SECRET } });
  });

  it("does not return another topic's stored response for an idempotency key", async () => {
    await using t = await start();
    const key = { 'Idempotency-Key': 'k' };
    expect((await t.receive({}, key)).messages).toHaveLength(1);
    const head = { ...key, ...(await bearerOf(t.node, 'receive:mails')) };
    const receive = (topic: string) =>
      refusal(new TopicCalls(t.node, topic).post('receive', { waitMs: 0, max: 100 }, head));
    expect(await receive('orders')).toEqual([403, 'forbidden']);
    expect((await new TopicCalls(t.node, 'mails').receive({}, head)).messages).toEqual([]);
  });
});

describe('a flow whose step was moved to another topic', () => {
  const FLOW = '/v1/flows/flow-1';
  const messages = [
    { name: 'check', topic: 'orders', body: 1 },
    { name: 'ship', topic: 'orders', body: 2, after: ['check'], runAnyway: true, delayMs: 60_000 },
  ];
  const ways = {
    redrive: async (t: TopicCalls) => {
      await t.post('bulk', { action: 'reject', state: 'ready' });
      await t.post('dead/redrive', { to: 'review' });
    },
    move: (t: TopicCalls) => t.post('moves', { to: 'review' }),
  };

  async function startMoved(way: keyof typeof ways): Promise<TopicCalls> {
    const t = await TopicCalls.start();
    await t.node.call('PUT', '/v1/topics/review', {});
    await t.node.call('POST', '/v1/flows', { messages });
    await ways[way](t);
    await t.node.group.run({ kind: 'advance' });
    const review = new TopicCalls(t.node, 'review');
    const [delivery] = (await review.receive()).messages;
    await review.settle({ ack: [{ token: delivery?.token, result: SECRET }] });
    return t;
  }

  it.each(['redrive', 'move'] as const)('by a %s needs scopes on both topics', async (way) => {
    await using t = await startMoved(way);
    const both = [...READ, 'read:review'];
    const listed = async (scopes: string[]) => {
      const head = await bearerOf(t.node, ...scopes);
      return json((await t.node.call('GET', '/v1/flows', undefined, head)).text)['flows'];
    };
    expect([await listed(READ), await listed(['receive:review'])]).toEqual([[], []]);
    expect(await listed(both)).toHaveLength(1);
    for (const path of [FLOW, `${FLOW}/steps/check`, `${ORDERS}/messages/1-2/dependencies`])
      await expectNeeds(t, both, ['GET', path]);
    await expectNeeds(t, [...CONTROL, 'control:review'], ['DELETE', FLOW]);
  });

  it('is listed in short pages, so that checking the steps takes bounded time', async () => {
    await using t = await TopicCalls.start();
    const steps = Array.from({ length: 500 }, (_, body) => ({
      name: `s${body}`,
      topic: 'orders',
      body,
    }));
    for (let count = 0; count < 3; count += 1)
      await t.node.call('POST', '/v1/flows', { messages: steps });
    const page = async (scope: string) =>
      json((await t.node.call('GET', '/v1/flows', undefined, await bearerOf(t.node, scope))).text);
    expect(await page('receive:orders')).toMatchObject({ flows: [{}, {}], nextCursor: '2' });
    expect(await page('receive:*')).toMatchObject({ flows: [{}, {}, {}], nextCursor: null });
  });
});
