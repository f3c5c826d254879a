import type { ServerResponse } from 'node:http';
import { describe, expect, it, jest } from '@jest/globals';
import { type ConnectOptions, type RrmqClient, connect } from '@rrmq/client';
import { type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { routes, webRoutes } from '../src/common/api-summary.computed.ts';
import { performance } from '../src/platform/timers.ts';
import { errorOf } from './support/fixture.ts';
import { type Seen, V1Node, json, problem } from './support/v1-node.ts';

const MINUTE_MS = 60_000;

/** An outage lasts for this many requests. The node then ends the call with `forbidden`. */
const OUTAGE_REQUESTS = 10;

type Respond = (response: ServerResponse, request: number) => unknown;

const lose: Respond = (response) => response.socket?.destroy();
const loseFirst: Respond = (response, request) =>
  request === 1 ? lose(response, request) : problem(response, 'no-leader');

interface Outage extends AsyncDisposable {
  readonly client: RrmqClient;
  readonly requests: readonly Seen[];
  /** The minutes that have passed on each clock. */
  readonly minutes: { monotonic: number; wall: number };
  /** The `Idempotency-Age-Ms` of each request, in whole minutes. */
  readonly ages: () => (number | undefined)[];
}

/** Starts a client and a node whose every request takes a minute on both of the SDK's clocks. */
async function startOutage(respond: Respond, options: ConnectOptions = {}): Promise<Outage> {
  const minutes = { monotonic: 0, wall: 0 };
  const monotonicMs = Math.floor(performance.now());
  const wallMs = Date.now();
  const clocks = [
    jest
      .spyOn(performance, 'now')
      .mockImplementation(() => monotonicMs + minutes.monotonic * MINUTE_MS),
    jest.spyOn(Date, 'now').mockImplementation(() => wallMs + minutes.wall * MINUTE_MS),
  ];
  const node = await V1Node.startAlone((_, response) => {
    minutes.monotonic += 1;
    minutes.wall += 1;
    if (node.seen.length > OUTAGE_REQUESTS) problem(response, 'forbidden');
    else respond(response, node.seen.length);
  });
  const client = connect(node.url, { retryDelayMs: 1, timeoutMs: 3_600_000, ...options });
  return {
    client,
    requests: node.seen,
    minutes,
    ages: () =>
      node.seen.map(({ headers }) => {
        const ageMs = headers['idempotency-age-ms'];
        return ageMs === undefined ? undefined : Number(ageMs) / MINUTE_MS;
      }),
    async [Symbol.asyncDispose]() {
      for (const clock of clocks) clock.mockRestore();
      await client.close();
      await node[Symbol.asyncDispose]();
    },
  };
}

type Write = readonly [
  method: string,
  endpoint: V1EndpointName | 'pop',
  call: (client: RrmqClient) => Promise<unknown>,
];

const SCHEDULE = { topic: 't', everyMs: 1000 };
const STEPS = [{ name: 'a', topic: 't', body: 1 }];
const MEMBER = { address: { ip: '127.0.0.1', port: 1 } };

const KEYED: Write[] = [
  ['topics.create', 'putTopic', ({ topics }) => topics.create('t')],
  ['topics.put', 'putTopic', ({ topics }) => topics.put('t')],
  ['topics.put with ifMatch', 'putTopic', ({ topics }) => topics.put('t', {}, { ifMatch: '*' })],
  ['topics.update', 'patchTopic', ({ topics }) => topics.update('t', {})],
  ['topics.delete', 'deleteTopic', ({ topics }) => topics.delete('t')],
  ['topics.pause', 'pauseTopic', ({ topics }) => topics.pause('t')],
  ['topics.resume', 'resumeTopic', ({ topics }) => topics.resume('t')],
  ['topics.purge', 'purgeTopic', ({ topics }) => topics.purge('t')],
  ['topics.subscribe', 'subscribe', ({ topics }) => topics.subscribe('t', 'u')],
  ['topics.unsubscribe', 'unsubscribe', ({ topics }) => topics.unsubscribe('t', 'u')],
  ['publish with a dedupId', 'publishMessages', (c) => c.topic('t').publish(1, { dedupId: 'd' })],
  ['change', 'patchMessage', (c) => c.topic('t').change('1-1', { body: 1 })],
  ['replay', 'replayMessage', (c) => c.topic('t').replay('1-1')],
  ['cancel', 'cancelMessage', (c) => c.topic('t').cancel('1-1')],
  ['cancel by dedupId', 'cancelMessage', (c) => c.topic('t').cancel({ dedupId: 'd' })],
  ['cancelKey', 'changeMessages', (c) => c.topic('t').cancelKey('k')],
  ['signal', 'sendSignal', (c) => c.topic('t').signal('1-1', 'go')],
  ['deadLetters.redrive', 'redrive', (c) => c.topic('t').deadLetters.redrive()],
  ['deadLetters.cancel', 'cancelRedrive', (c) => c.topic('t').deadLetters.cancel()],
  ['moves.start', 'startMove', (c) => c.topic('t').moves.start({ to: 'u' })],
  ['moves.cancel', 'cancelMove', (c) => c.topic('t').moves.cancel()],
  ['jobs.delete', 'changeMessages', ({ jobs }) => jobs.delete({ topic: 't', state: 'ready' })],
  ['jobs.reject', 'changeMessages', ({ jobs }) => jobs.reject({ topic: 't', state: 'ready' })],
  ['jobs.redrive', 'changeAllTopics', ({ jobs }) => jobs.redrive()],
  ['jobs.accept', 'changeAllTopics', ({ jobs }) => jobs.accept()],
  ['jobs.runNow', 'changeAllTopics', ({ jobs }) => jobs.runNow()],
  ['flows.publish', 'publishFlow', ({ flows }) => flows.publish(STEPS)],
  [
    'flows.publish with a key',
    'publishFlow',
    (c) => c.flows.publish(STEPS, { idempotencyKey: 'k' }),
  ],
  [
    'concurrent flows.publish calls',
    'publishFlowBatch',
    ({ flows }) => Promise.all([flows.publish(STEPS), flows.publish(STEPS)]),
  ],
  ['flows.cancel', 'cancelFlow', ({ flows }) => flows.cancel('flow-1')],
  ['schedules.put', 'putSchedule', ({ schedules }) => schedules.put('s', SCHEDULE)],
  ['schedules.pause', 'pauseSchedule', ({ schedules }) => schedules.pause('s')],
  ['schedules.resume', 'resumeSchedule', ({ schedules }) => schedules.resume('s')],
  ['schedules.run', 'runSchedule', ({ schedules }) => schedules.run('s')],
  ['schedules.delete', 'deleteSchedule', ({ schedules }) => schedules.delete('s')],
  ['backup.resume', 'resumeRestored', ({ backup }) => backup.resume()],
];

const NEVER: Write[] = [
  ['pop', 'pop', (client) => client.pop('t')],
  ['tokens.create', 'createToken', ({ tokens }) => tokens.create({ name: 'a', scopes: ['admin'] })],
  ['cluster.addMember', 'addMember', ({ cluster }) => cluster.addMember(MEMBER)],
  ['cluster.transferLeadership', 'transferLeadership', (c) => c.cluster.transferLeadership()],
  ['cluster.sendTestNotice', 'sendTestNotice', ({ cluster }) => cluster.sendTestNotice()],
];

const SAFE: Write[] = [
  ['publish', 'publishMessages', (c) => c.topic('t').publish(1)],
  ['publishMany', 'publishMessages', (c) => c.topic('t').publishMany([{ body: 1 }])],
  ['receive', 'receive', (c) => c.topic('t').receive({ waitMs: 0 })],
  ['an ack', 'settle', (c) => c.topic('t').settle({ ack: ['a'] })],
  ['an extension', 'settle', (c) => c.topic('t').settle({ extend: [{ token: 'a' }] })],
  ['a dry run', 'purgeTopic', ({ topics }) => topics.purge('t', { dryRun: true })],
  ['tokens.delete', 'deleteToken', ({ tokens }) => tokens.delete('a')],
  ['cluster.removeMembers', 'removeMembers', ({ cluster }) => cluster.removeMembers([2])],
  ['cluster.promote', 'promoteMembers', ({ cluster }) => cluster.promote([2])],
  ['cluster.finalizeUpgrade', 'finalizeUpgrade', ({ cluster }) => cluster.finalizeUpgrade()],
];

/** The requests of handlers and waits, the settlements that `settle` replaces, and the upload that `backup.test.ts` repeats. */
const OTHER_SAFE =
  `ack nack release reject extend progress checkLeases updateJob recordSteps recordStepBatch
  addChildren getStepChanges resumeJob appendOutput waitForMany getResults waitForTopics
  restoreBackup cancelBatch`.split(/\s+/);

function expectEndpoint([first]: readonly Seen[], endpoint: Write[1]): void {
  const { method, path } =
    endpoint === 'pop' ? { method: 'GET', path: '/message/:topic' } : v1Endpoints[endpoint];
  expect(first?.call).toMatch(new RegExp(`^${method} ${path.replaceAll(/:\w+/g, '[^/]+')}(\\?|$)`));
}

describe('A write whose response was lost in a long outage', () => {
  it.each(KEYED)('is repeated with its key and age for four minutes: %s', async (_, name, call) => {
    await using outage = await startOutage(loseFirst);
    const error = await errorOf(call(outage.client));
    expect(error).toMatchObject({ code: 'no-leader', outcome: 'unknown' });
    expect(error.reason).toMatch(/Check .+ before you repeat the call\.$/);
    expectEndpoint(outage.requests, name);
    expect(outage.ages()).toEqual([undefined, 1, 2, 3]);
    const keys = new Set(outage.requests.map(({ headers }) => headers['idempotency-key']));
    expect([...keys]).toEqual([expect.any(String)]);
  });

  it.each(NEVER)('is not repeated: %s', async (_, name, call) => {
    await using outage = await startOutage(loseFirst);
    const error = await errorOf(call(outage.client));
    expect(error).toMatchObject({ code: 'connection-lost', outcome: 'unknown' });
    expect(error.reason).toMatch(/Check .+ before you repeat the call\.$/);
    expectEndpoint(outage.requests, name);
    expect(outage.requests).toHaveLength(1);
  });

  it.each(SAFE)('is repeated without a limit on its age: %s', async (_, name, call) => {
    await using outage = await startOutage(loseFirst);
    expect(await errorOf(call(outage.client))).toMatchObject({ code: 'forbidden' });
    expectEndpoint(outage.requests, name);
    expect(outage.ages()).toEqual(Array.from({ length: OUTAGE_REQUESTS + 1 }));
  });

  it('has a row above for every endpoint, and the same rule in the web build', () => {
    const tested = new Set<string>([...KEYED, ...NEVER, ...SAFE].map(([, name]) => name));
    const names = Object.keys(routes) as V1EndpointName[];
    const others = names.filter((name) => !tested.has(name));
    const writes = others.filter((name) => routes[name].method !== 'GET');
    expect(writes.toSorted()).toEqual(OTHER_SAFE.toSorted());
    expect(others.filter((name) => routes[name].repeatRule !== undefined)).toEqual([]);
    const webRules = names.map((name) => webRoutes[name].repeatRule);
    expect(webRules).toEqual(names.map((name) => routes[name].repeatRule));
  });
});

describe('A repeated request', () => {
  it.each([
    ['its laptop has slept', { monotonic: 0, wall: 60 }],
    ['the wall clock was set back during a long wait', { monotonic: 10, wall: -60 }],
  ])('is not sent if %s', async (_, { monotonic, wall }) => {
    const onRetry = (): void => {
      outage.minutes.monotonic += monotonic;
      outage.minutes.wall += wall;
    };
    await using outage = await startOutage(lose, { onRetry });
    const error = await errorOf(outage.client.schedules.delete('s'));
    expect(error).toMatchObject({ code: 'connection-lost', outcome: 'unknown' });
    expect(error.reason).toContain('Check schedule "s"');
    expect(outage.requests).toHaveLength(1);
  });

  it('includes a short sleep in its age', async () => {
    const onRetry = (): void => void (outage.minutes.wall += 2);
    await using outage = await startOutage(lose, { onRetry });
    await errorOf(outage.client.topics.purge('t'));
    expect(outage.ages()).toEqual([undefined, 3]);
  });

  it('ends with an unknown outcome if the leader has forgotten its key', async () => {
    await using outage = await startOutage((response, request) =>
      request === 1 ? lose(response, request) : problem(response, 'request-forgotten'),
    );
    const error = await errorOf(outage.client.topics.purge('t'));
    expect(error).toMatchObject({
      code: 'request-forgotten',
      outcome: 'unknown',
      retryable: false,
    });
    expect(error.reason).toContain('Check topic "t"');
    expect(outage.requests).toHaveLength(2);
  });

  it.each([...KEYED, ...NEVER])('has no age while it had no effect: %s', async (_, name, call) => {
    await using outage = await startOutage((response) =>
      // A proxy's 429 means the same for both APIs.
      name === 'pop' ? response.writeHead(429).end() : problem(response, 'no-leader'),
    );
    expect(await errorOf(call(outage.client))).toMatchObject({ outcome: 'none' });
    expect(outage.ages()).toEqual(Array.from({ length: OUTAGE_REQUESTS + 1 }));
  });
});

describe('A long operation', () => {
  const running: Respond = (response, request) =>
    json(response, 200, { purged: request, goesOn: true });

  it.each<[string, Respond, object]>([
    [
      'finishes',
      (response) => json(response, 200, { purged: 9, goesOn: false }),
      { purged: 9, goesOn: false },
    ],
    ['outlasts its key', running, { purged: 4, goesOn: true }],
    ['has no leader', (response) => problem(response, 'no-leader'), { purged: 1, goesOn: true }],
    [
      'is forgotten',
      (response) => problem(response, 'request-forgotten'),
      { purged: 1, goesOn: true },
    ],
  ])('reports the last known progress of a purge that %s', async (_, later, result) => {
    await using outage = await startOutage((response, request) =>
      (request === 1 ? running : later)(response, request),
    );
    expect(await outage.client.topics.purge('t')).toEqual(result);
    expect(outage.ages()).toEqual([undefined, 1, 2, 3].slice(0, outage.requests.length));
  });

  const step = (response: ServerResponse, nextCursor: string | null): void =>
    json(response, 200, { matched: 2, changed: 2, progress: 0.5, nextCursor });

  it('finishes a bulk change, because each step has its own key', async () => {
    await using outage = await startOutage((response, request) =>
      step(response, request < 8 ? 'next' : null),
    );
    const result = await outage.client.jobs.delete({ topic: 't', state: 'ready' });
    expect(result).toMatchObject({ changed: 16 });
    expect(new Set(outage.requests.map(({ headers }) => headers['idempotency-key'])).size).toBe(8);
  });

  it('reports the confirmed steps of a bulk change whose outcome is unknown', async () => {
    await using outage = await startOutage((response, request) =>
      request === 1 ? step(response, 'next') : lose(response, request),
    );
    const error = await errorOf(outage.client.jobs.delete({ topic: 't', state: 'ready' }));
    expect(error.outcome).toBe('unknown');
    expect(error.reason).toContain('Jobs changed by earlier steps: 2.');
  });
});
