import { describe, expect, it } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { repeatRuleOf } from '@rrmq/contract/internal';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const ORDERS = '/v1/topics/orders';
const HOURLY = '/v1/schedules/hourly';
const SUBSCRIPTION = `${ORDERS}/subscriptions/other`;
const KEY = { 'Idempotency-Key': 'k' };
const hourly = { topic: 'orders', everyMs: 3_600_000 };
const flow = { messages: [{ name: 'a', topic: 'other', body: 1 }] };

type Request = readonly [method: string, path: string, body?: object];

/** Creates one of everything that a write can change. */
async function populate(t: TopicCalls): Promise<void> {
  const { node } = t;
  await node.call('PUT', ORDERS, { retention: { maxMessages: 9 } });
  await node.call('PUT', '/v1/topics/other', {});
  await node.call('PUT', SUBSCRIPTION, {});
  await node.call('PUT', HOURLY, hourly);
  await t.settle({ ack: await t.lease(1) });
  await t.settle({ tokens: await t.lease(2, 3, 4) }, 'reject');
  await t.publish({ messages: [{ body: 5, dedupId: 'd' }, { body: 6 }, { body: 7 }] });
}

const move: Request = ['POST', `${ORDERS}/moves`, { to: 'other', ratePerSecond: 1 }];
const redrive: Request = ['POST', `${ORDERS}/dead/redrive`, { ratePerSecond: 1 }];
const bulk = { action: 'delete', state: 'dead' };

/** The last request of each row is the one that is repeated. */
const KEYED: Partial<Record<V1EndpointName, readonly Request[]>> = {
  putTopic: [['PUT', ORDERS, { leaseMs: 7000 }]],
  patchTopic: [['PATCH', ORDERS, { leaseMs: 7000 }]],
  deleteTopic: [['DELETE', ORDERS]],
  pauseTopic: [['POST', `${ORDERS}/pause`, {}]],
  resumeTopic: [['POST', `${ORDERS}/resume`, {}]],
  purgeTopic: [['POST', `${ORDERS}/purge`, {}]],
  publishMessages: [['POST', `${ORDERS}/messages`, { body: 1 }]],
  replayMessage: [['POST', `${ORDERS}/messages/1-1/replay`, {}]],
  patchMessage: [['PATCH', `${ORDERS}/messages/dedup:d`, { priority: 9 }]],
  cancelMessage: [['DELETE', `${ORDERS}/messages/dedup:d`]],
  sendSignal: [['POST', `${ORDERS}/messages/dedup:d/signals`, { name: 'go' }]],
  redrive: [redrive],
  cancelRedrive: [redrive, ['DELETE', `${ORDERS}/dead/redrive`]],
  changeMessages: [['POST', `${ORDERS}/bulk`, bulk]],
  changeAllTopics: [['POST', '/v1/bulk', bulk]],
  startMove: [move],
  cancelMove: [move, ['DELETE', `${ORDERS}/moves`]],
  publishFlow: [['POST', '/v1/flows', flow]],
  publishFlowBatch: [['POST', '/v1/flows/batch', { flows: [flow, flow] }]],
  cancelFlow: [
    ['POST', '/v1/flows', flow],
    ['DELETE', '/v1/flows/flow-1'],
  ],
  subscribe: [['PUT', SUBSCRIPTION, { filter: { a: 'b' } }]],
  unsubscribe: [['DELETE', SUBSCRIPTION]],
  putSchedule: [['PUT', HOURLY, { ...hourly, everyMs: 60_000 }]],
  pauseSchedule: [['POST', `${HOURLY}/pause`]],
  resumeSchedule: [['POST', `${HOURLY}/resume`]],
  runSchedule: [['POST', `${HOURLY}/run`]],
  deleteSchedule: [['DELETE', HOURLY]],
  resumeRestored: [['POST', '/v1/backup/resume']],
};

/** The writes that a client must not repeat after an attempt that may have taken effect. */
const NEVER_REPEATED = ['createToken', 'addMember', 'transferLeadership', 'sendTestNotice'];

const UNCHANGED: Record<string, readonly Request[]> = {
  'an unchanged topic': [['PUT', ORDERS, {}]],
  'an unchanged schedule': [['PUT', HOURLY, hourly]],
  'an unchanged subscription': [['PUT', SUBSCRIPTION, {}]],
};

const CREATED: Record<string, readonly Request[]> = {
  'a new topic': [
    ['DELETE', ORDERS],
    ['PUT', ORDERS, {}],
  ],
  'a new schedule': [
    ['DELETE', HOURLY],
    ['PUT', HOURLY, hourly],
  ],
};

const twice = (request: Request): Request[] => [request, request];

const afterDeleting = (path: string, names: readonly V1EndpointName[]) =>
  Object.fromEntries(
    names.map((name): [string, Request[]] => [name, [['DELETE', path], ...(KEYED[name] ?? [])]]),
  );

const MISSING: Record<string, readonly Request[]> = {
  topic: twice(['DELETE', ORDERS]),
  ...afterDeleting(ORDERS, [
    'patchTopic',
    'pauseTopic',
    'resumeTopic',
    'purgeTopic',
    'patchMessage',
    'redrive',
    'changeMessages',
    'startMove',
  ]),
  ...afterDeleting(HOURLY, ['pauseSchedule', 'resumeSchedule']),
  flow: [['DELETE', '/v1/flows/flow-1']],
  schedule: twice(['DELETE', HOURLY]),
  subscription: twice(['DELETE', SUBSCRIPTION]),
  job: twice(['DELETE', `${ORDERS}/messages/dedup:d`]),
  move: [['DELETE', `${ORDERS}/moves`]],
  redrive: [['DELETE', `${ORDERS}/dead/redrive`]],
};

const readState = async ({ node }: TopicCalls): Promise<string[]> =>
  Promise.all(
    [ORDERS, HOURLY, `${ORDERS}/subscriptions`, `${ORDERS}/moves`, '/v1/flows'].map(
      async (path) => (await node.call('GET', path)).text,
    ),
  );

/** Repeats the last request after its subject is gone, and after a newer one exists. Returns its status. */
async function expectSameResponses(requests: readonly Request[]): Promise<number> {
  await using t = await TopicCalls.start();
  const { node } = t;
  await populate(t);
  for (const each of requests.slice(0, -1)) await node.call(...each);
  const [method = '', path = '', body] = requests.at(-1) ?? [];
  const send = async () => {
    const { status, text, headers } = await node.call(method, path, body, KEY);
    return { status, body: json(text), etag: headers.etag };
  };
  const first = await send();
  const changes: (() => Promise<unknown>)[] = [
    () => node.call('DELETE', HOURLY).then(async () => node.call('DELETE', ORDERS)),
    () => populate(t).then(async () => node.call(...redrive)),
    () => node.call('DELETE', redrive[1]).then(async () => node.call(...move)),
    () => t.post('pause').then(async () => node.call('POST', `${HOURLY}/pause`)),
    () => node.call('PATCH', ORDERS, { leaseMs: 9000 }),
  ];
  for (const change of changes) {
    await change();
    const state = await readState(t);
    expect(await send()).toEqual(first);
    expect(await readState(t)).toEqual(state);
  }
  return first.status;
}

describe('a repeated write', () => {
  it('is classified for every endpoint', () => {
    const endpoints = Object.entries<V1Endpoint>(v1Endpoints);
    const namesWith = (rule: string) =>
      new Set(endpoints.filter(([, row]) => repeatRuleOf(row) === rule).map(([name]) => name));
    expect(namesWith('keyed')).toEqual(new Set(Object.keys(KEYED)));
    expect(namesWith('never')).toEqual(new Set(NEVER_REPEATED));
  });

  it.each(Object.entries({ ...KEYED, ...UNCHANGED, ...CREATED }))(
    'gets the first response and has no effect: %s',
    async (_, requests) => expect(await expectSameResponses(requests)).toBeLessThan(300),
  );

  it.each(Object.entries(MISSING))(
    'spares a newer subject if it first found none: %s',
    async (_, requests) => expect(await expectSameResponses(requests)).toBe(404),
  );

  it.each(Object.entries(UNCHANGED))('costs one log entry for %s', async (_, [request]) => {
    await using t = await TopicCalls.start();
    await populate(t);
    t.batches();
    const [method = '', path = '', body] = request ?? [];
    await t.node.call(method, path, body, KEY);
    expect(t.batches().flat()).toHaveLength(1);
  });

  it.each<Request>([
    ['POST', `${ORDERS}/messages`, { body: 1 }],
    ['PUT', HOURLY, hourly],
    ['PUT', SUBSCRIPTION, {}],
  ])('can add work once its topic exists: %s %s', async (method, path, body) => {
    await using t = await TopicCalls.start();
    await t.node.call('DELETE', ORDERS);
    expect((await t.node.call(method, path, body, KEY)).status).toBe(404);
    await populate(t);
    expect((await t.node.call(method, path, body, KEY)).status).toBeLessThan(300);
  });

  it('fails if another request with its key found the same topic missing', async () => {
    await using t = await TopicCalls.start();
    const gone = '/v1/topics/gone';
    const deletion = await t.node.call('DELETE', gone, undefined, KEY);
    const purge = await t.node.call('POST', `${gone}/purge`, {}, KEY);
    expect([deletion.status, json(purge.text)['outcome']]).toEqual([404, 'none']);
  });

  it.each(Object.entries(KEYED))(
    'reports a known outcome if the leader failed before it stored the response: %s',
    async (name, requests) => {
      await using t = await TopicCalls.start();
      await populate(t);
      for (const each of requests.slice(0, -1)) await t.node.call(...each);
      const [method = '', path = '', body] = requests.at(-1) ?? [];
      t.node.group.behaviour = 'lose-track';
      await t.node.call(method, path, body, KEY);
      t.node.group.behaviour = 'commit';
      const { status } = await t.node.call(method, path, body, KEY);
      expect(status < 300 ? 'success' : status).toBe(name === 'unsubscribe' ? 404 : 'success');
    },
  );

  it('has no effect if the leader failed before it stored the response', async () => {
    await using t = await TopicCalls.start();
    t.node.group.behaviour = 'lose-track';
    await t.post('pause', {}, KEY);
    t.node.group.behaviour = 'commit';
    await t.post('resume');
    expect((await t.post('pause', {}, KEY)).status).toBe(200);
    expect(t.node.group.machine.topic('orders')?.paused.receiving).toBe(false);
  });
});
