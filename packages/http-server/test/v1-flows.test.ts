import { describe, expect, it, jest } from '@jest/globals';
import { RESULT_BYTES_MAX } from '@rrmq/contract';
import { dependencyPageSchema, flowPageSchema, flowSchema } from '@rrmq/contract/internal';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const JSON_TYPE = { 'Content-Type': 'application/json' };
const BIG = '{ "n": 9007199254740993 }';

const step = (name: string, ...after: string[]) => ({ name, topic: 'orders', body: name, after });
const PAIR = [step('a'), { ...step('b', 'a'), topic: 'mails' }];

/** Starts a node with the topics `orders` and `mails`. */
async function start(): Promise<TopicCalls> {
  const t = await TopicCalls.start();
  await t.node.call('PUT', '/v1/topics/mails', {});
  t.batches();
  return t;
}

const publish = ({ node }: TopicCalls, messages: readonly object[], head: object = {}) =>
  node.call('POST', '/v1/flows', { messages }, head);

const get = ({ node }: TopicCalls, path: string, head: object = {}) =>
  node.call('GET', `/v1/flows${path}`, undefined, head);

const flowOf = async (t: TopicCalls) => flowSchema.parse(json((await get(t, '/flow-1')).text));

async function list(t: TopicCalls, query: string, head: object = {}) {
  const { flows, nextCursor } = flowPageSchema.parse(json((await get(t, query, head)).text));
  return [flows.map(({ id }) => id), nextCursor];
}

describe('a flow', () => {
  it('counts the steps of a deleted topic as soon as it shows them as removed', async () => {
    await using t = await start();
    await publish(t, PAIR);
    const { machine } = t.node.group;
    jest.spyOn(machine, 'nextDue').mockReturnValue(undefined); // Holds back the background work.
    await t.node.group.run({ kind: 'delete-topic', topic: 'orders' });
    expect(await flowOf(t)).toMatchObject({ state: 'running', failed: 1 });
    await t.node.group.run({ kind: 'delete-topic', topic: 'mails' });
    expect(await flowOf(t)).toMatchObject({
      state: 'failed',
      failed: 2,
      finishedAt: expect.any(String),
    });
    expect(machine.flows.find(1)?.failed).toBe(0);
  });

  it('runs its steps in order, and passes bodies, progress and results on as sent', async () => {
    await using t = await start();
    const mails = new TopicCalls(t.node, 'mails');
    const steps = `{"name":"b/ü","topic":"mails","after":["a","a"],"body":${BIG},"maxFailures":1},{"name":"a","topic":"orders","body":1}`;
    const { text } = await t.node.call('POST', '/v1/flows', `{"messages":[${steps}]}`, JSON_TYPE);
    expect(json(text)).toEqual({
      id: 'flow-1',
      messages: [
        { name: 'b/ü', topic: 'mails', id: '2-1' },
        { name: 'a', topic: 'orders', id: '1-1' },
      ],
    });
    expect((await mails.peek('state=waiting')).messages).toMatchObject([
      { waitingFor: 1, maxFailures: 1, flow: { id: 'flow-1', step: 'b/ü' } },
    ]);
    expect((await mails.receive()).messages).toEqual([]);
    const [first] = (await t.receive({}, { Prefer: 'return=minimal' })).messages;
    expect(first?.flow).toEqual({ id: 'flow-1', step: 'a' });
    await t.post('progress', `{"tokens":["${first?.token}"],"progress":${BIG}}`, JSON_TYPE);
    expect((await get(t, '/flow-1')).text).toContain(`"leased","after":[],"progress":${BIG}}`);
    const waiting = mails.post('receive', { waitMs: 20_000 });
    await t.post('ack', `{"tokens":["${first?.token}"],"result":${BIG}}`, JSON_TYPE);
    expect((await waiting).text).toContain(`"body":${BIG}}`);
    expect((await mails.get('messages/2-1/dependencies')).text).toContain(`"result":${BIG}}`);
    expect((await get(t, '/flow-1/steps/a')).text).toContain(`"result":${BIG}}`);
    const last = json((await get(t, '/flow-1/steps/b%2F%C3%BC')).text);
    expect(last).toEqual({ name: 'b/ü', topic: 'mails', id: '2-1', state: 'leased', after: ['a'] });
  });

  it('shows why its steps failed, and still runs a step with runAnyway', async () => {
    await using t = await start();
    await publish(t, [...PAIR, { ...step('c', 'b'), runAnyway: true }]);
    const reject = async () => {
      const tokens = (await t.receive()).messages.map(({ token }) => token);
      await t.settle({ tokens, reason: 'no paper' }, 'reject');
    };
    await reject();
    expect((await flowOf(t)).steps).toMatchObject([
      { state: 'dead', reason: 'no paper' },
      { state: 'dead', reason: 'Dependency "a" (message 1-1) became a dead letter.' },
      { state: 'ready', runAnyway: true },
    ]);
    await reject();
    const finishedAt = '2026-01-01T00:00:00.000Z';
    expect(await flowOf(t)).toMatchObject({ name: 'c', state: 'failed', failed: 3, finishedAt });
  });

  it('marks a step as blocked only if a dependency failed, whatever its reason says', async () => {
    await using t = await start();
    await publish(t, [...PAIR, { ...step('c', 'b'), runAnyway: true }]);
    for (const reason of ['The message was cancelled.', 'Dependency "redis" is down.']) {
      const tokens = (await t.receive()).messages.map(({ token }) => token);
      await t.settle({ tokens, reason }, 'reject');
    }
    const { steps } = await flowOf(t);
    expect(steps.map(({ state, blocked, cancelled }) => ({ state, blocked, cancelled }))).toEqual([
      { state: 'dead' },
      { state: 'dead', blocked: true },
      { state: 'dead' },
    ]);
    expect(json((await get(t, '/flow-1/steps/b')).text)).toEqual(steps[1]);
  });

  it('tells a cancelled step from a purged one', async () => {
    await using t = await start();
    await publish(t, [step('a'), step('b')]);
    await t.node.call('DELETE', '/v1/topics/orders/messages/1-1');
    await t.post('purge', {});
    expect((await flowOf(t)).steps.map(({ state, cancelled }) => ({ state, cancelled }))).toEqual([
      { state: 'removed', cancelled: true },
      { state: 'removed' },
    ]);
  });

  it('is published once per idempotency key', async () => {
    await using t = await start();
    const head = { 'Idempotency-Key': 'k' };
    expect((await publish(t, PAIR, head)).text).toBe((await publish(t, PAIR, head)).text);
    expect(await list(t, '')).toEqual([['flow-1'], null]);
  });

  it('is cancelled as a whole, and cancelling it again changes nothing', async () => {
    await using t = await start();
    await publish(t, PAIR);
    const cancel = async () => json((await t.node.call('DELETE', '/v1/flows/flow-1')).text);
    expect([await cancel(), await cancel()]).toMatchObject([{ cancelled: 2 }, { cancelled: 0 }]);
    expect((await flowOf(t)).steps.map(({ state }) => state)).toEqual(['removed', 'removed']);
  });

  it.each([
    ['POST', '/purge?dryRun=true', {}, { purged: 1 }],
    ['POST', '/purge', { state: 'waiting' }, { purged: 1 }],
    ['POST', '/purge', { state: 'delayed' }, { purged: 0 }],
    ['POST', '/bulk', { action: 'reject', state: 'waiting' }, { changed: 1 }],
    ['GET', '/export?state=waiting', undefined, { id: '2-1' }],
    ['GET', '', undefined, { stats: { waitingMessages: 1, delayed: 0 } }],
    ['DELETE', '?dryRun=true', undefined, { messages: 1 }],
  ])('has a waiting step that %s topic%s %j accounts for', async (method, path, body, expected) => {
    await using t = await start();
    await publish(t, PAIR);
    const { text } = await t.node.call(method, `/v1/topics/mails${path}`, body);
    expect(json(text)).toMatchObject(expected);
  });

  it('can be a chain of 1,000 steps', async () => {
    await using t = await start();
    const chain = Array.from({ length: 999 }, (_, at) => step(`s${at}`, `s${at + 1}`));
    await publish(t, [...chain, step('s999')]);
    expect((await flowOf(t)).steps).toHaveLength(1000);
  });

  it('pages through large results of dependencies', async () => {
    await using t = await start();
    const names = Array.from({ length: 70 }, (_, at) => `s${at}`);
    await publish(t, [...names.map((name) => step(name)), step('sum', ...names)]);
    const result = 'x'.repeat(RESULT_BYTES_MAX - 2);
    await t.settle({ ack: (await t.receive()).messages.map(({ token }) => ({ token, result })) });
    const page = async (query: string) =>
      dependencyPageSchema.parse(json((await t.get(`messages/1-71/dependencies${query}`)).text));
    const first = await page('');
    const second = await page(`?cursor=${first.nextCursor}`);
    expect([first.dependencies.length, second.nextCursor]).toEqual([64, null]);
    expect([...first.dependencies, ...second.dependencies].map(({ name }) => name)).toEqual(names);
  });

  it('has no dependencies to report for other messages', async () => {
    await using t = await start();
    await t.publish({ body: 1 });
    const { text } = await t.get('messages/1-1/dependencies');
    expect(json(text)).toEqual({ dependencies: [], nextCursor: null });
  });

  it.each(['1', 'flow-0', 'flow-01', 'flow-2', '1-1'])('does not have the ID %s', async (id) => {
    await using t = await start();
    await publish(t, PAIR);
    expect(await refusal(get(t, `/${id}`))).toEqual([404, 'unknown-flow']);
  });
});

describe('an invalid flow', () => {
  const many = Array.from({ length: 10_001 }, () => 'a');

  it.each([
    ['messages must not be empty', []],
    ['messages.1.name repeats "a"', [step('a'), step('a')]],
    ['Step "a" depends on "typo", but', [step('a', 'typo')]],
    ['dependencies: "a" after "a".', [step('a', 'a')]],
    ['dependencies: "b" after "c" after "b".', [step('a', 'b'), step('b', 'c'), step('c', 'b')]],
    ['at most 10000 dependencies', [step('a'), step('b', ...many)]],
    ['A flow can have at most 1000 steps', many.map((_, at) => step(String(at)))],
    ['messages.0.name must be at most 128 bytes', [step('é'.repeat(65))]],
    ['messages.0.after must be an array of step names', [{ ...step('a'), after: 'b' }]],
    ['messages.0 has an unknown field: "dedupId"', [{ ...step('a'), dedupId: 'd' }]],
    ['messages.0.topic must be a string', [{ name: 'a', body: 1 }]],
    ['messages.0.deliverAt must be at most', [{ ...step('a'), deliverAt: '2999-01-01T00:00:00Z' }]],
    ['Topic "nowhere" does not exist', [step('a'), { ...step('b'), topic: 'nowhere' }]],
  ])('is rejected with "%s", and nothing is published', async (detail, messages) => {
    await using t = await start();
    expect(json((await publish(t, messages)).text)['detail']).toContain(detail);
    expect((await t.peek('state=all')).messages).toEqual([]);
  });
});

describe('the list of flows', () => {
  it('is newest first, and can be paged and filtered by state', async () => {
    await using t = await start();
    for (let count = 0; count < 3; count += 1) await publish(t, PAIR);
    await t.node.call('DELETE', '/v1/flows/flow-2');
    expect(await list(t, '?limit=2')).toEqual([['flow-3', 'flow-2'], '2']);
    expect(await list(t, '?limit=2&cursor=2')).toEqual([['flow-1'], null]);
    expect(await list(t, '?state=cancelled')).toEqual([['flow-2'], null]);
    expect(await list(t, '?state=completed')).toEqual([[], null]);
  });
});

describe('a client token', () => {
  it.each([
    ['publish', 'POST', '', { messages: PAIR }],
    ['receive', 'GET', '/flow-1', undefined],
    ['receive', 'GET', '/flow-1/steps/a', undefined],
    ['manage', 'DELETE', '/flow-1', undefined],
  ])('needs %s on every topic for %s /v1/flows%s', async (scope, method, path, body) => {
    await using t = await start();
    await publish(t, PAIR);
    const others = ['publish', 'receive', 'manage'].filter((each) => each !== scope);
    const status = async (...scopes: string[]) =>
      (await t.node.call(method, `/v1/flows${path}`, body, await bearerOf(t.node, ...scopes)))
        .status;
    expect(await status(`${scope}:orders`, ...others.map((each) => `${each}:*`))).toBe(403);
    expect(await status(`${scope}:orders`, `${scope}:mails`)).toBe(200);
  });

  it('does not see flows or names of other topics, except the dependencies of its own steps', async () => {
    await using t = await start();
    await publish(t, PAIR);
    await publish(t, [{ ...step('a'), topic: 'mails' }]);
    const head = await bearerOf(t.node, 'receive:mails');
    expect(await list(t, '', head)).toEqual([['flow-2'], null]);
    expect((await get(t, '/flow-1', head)).text).not.toContain('orders');
    const path = '/v1/topics/mails/messages/2-1/dependencies';
    expect(json((await t.node.call('GET', path, undefined, head)).text)['dependencies']).toEqual([
      { name: 'a', topic: 'orders', id: '1-1', state: 'ready' },
    ]);
  });
});
