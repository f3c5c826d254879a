import { createHash } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { CALL, JOB, JobCalls, RUN } from './support/job-calls.ts';
import type { NodeUnderTest } from './support/node-under-test.ts';
import { sampleRequests } from './support/sample-requests.ts';
import { attempt } from './support/trial.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const SECRET = 'private-data';
const BULK = 'topics/orders/bulk';
const REDRIVE = 'topics/orders/dead/redrive';

/** The endpoints whose sample request succeeds with `control` alone. */
const ALLOWED: ReadonlySet<V1EndpointName> = new Set([
  'patchMessage',
  'cancelMessage',
  'cancelBatch',
  'replayMessage',
  'cancelFlow',
  'pauseSchedule',
  'resumeSchedule',
  'deleteSchedule',
] as const);

/** The endpoints that accept any token, because they show no job or skip the topics for which it lacks a scope. */
const OPEN: ReadonlySet<V1EndpointName> = new Set([
  'listTopics',
  'getTopic',
  'listMoves',
  'listSubscriptions',
  'listSchedules',
  'diagnoseTopic',
  'listProblems',
  'listWorkers',
  'getHistory',
  'getAccess',
  'getCaller',
  'getCluster',
  'getNode',
  'getOpenApi',
  'waitForTopics',
  'waitForMany',
  'exportAllTopics',
  'changeAllTopics',
  'listFlows',
  'searchCluster',
  'countMessages',
  'listRootCauses',
] as const);

/** These endpoints accept any token, and their responses never end. */
const STREAMS: readonly V1EndpointName[] = ['clusterEvents', 'watchCluster'];

const FINITE = (Object.keys(v1Endpoints) as V1EndpointName[]).filter(
  (name) => !STREAMS.includes(name),
);

/** Stores a token without the checks of the endpoint, as an earlier release may have done. */
async function storeToken({ group }: NodeUnderTest, scopes: string[]) {
  const digest = createHash('sha256').update('secret').digest();
  await group.run({ kind: 'create-token', id: 'stored', name: 'n', digest, scopes });
  return { Authorization: 'Bearer rrmq_stored_secret' };
}

/** Sends the sample request of an endpoint with a token, and returns the status and the log entries. */
async function tryEndpoint(name: V1EndpointName, scopes: string[]) {
  const headers = {};
  let written: unknown[] = [];
  const prepare = async (node: NodeUnderTest) => {
    Object.assign(headers, await storeToken(node, scopes));
    written = node.group.batches;
    written.length = 0;
  };
  // The sample changes the body, which also needs `publish`.
  const body = name === 'patchMessage' ? { body: { priority: 1 } } : {};
  const { status } = await attempt(name, sampleRequests[name] ?? {}, { prepare, headers, ...body });
  return { status, hasWritten: written.length > 0 };
}

/** Starts a node with the completed job 1-1, the dead letters 1-2 and 1-3, and the delayed jobs 1-4 and 1-5. */
async function startWithJobs(settings: object = {}): Promise<JobCalls> {
  const t = await JobCalls.start(settings);
  for (const delayMs of [0, 0, 0, 60_000, 60_000]) await t.publish({ body: SECRET, delayMs });
  await t.complete(SECRET);
  for (let count = 0; count < 2; count += 1) {
    const token = await t.lease();
    await t.record(token, [{ ...RUN, name: SECRET, result: SECRET }]);
    await t.settle('reject', token, { reason: SECRET });
  }
  return t;
}

const statesOf = (t: JobCalls, ...ids: string[]) =>
  Promise.all(ids.map((id) => t.state(`topics/orders/messages/${id}`)));

const lacks = (scope: string) => ({
  code: 'forbidden',
  detail: expect.stringContaining(`the scope "${scope}".`),
});

describe('a token with the control scope', () => {
  it.each(FINITE)('has the intended access to %s', async (name) => {
    const isAllowed = ALLOWED.has(name);
    expect(await tryEndpoint(name, ['control:*'])).toEqual({
      status: isAllowed || OPEN.has(name) ? 200 : 403,
      hasWritten: isAllowed,
    });
  });

  it.each(STREAMS)('may open %s', async (name) => {
    await using t = await JobCalls.start();
    const headers = await bearerOf(t.node, 'control:*');
    const url = `http://127.0.0.1:${t.node.port}${v1Endpoints[name].path}`;
    const response = await fetch(url, { headers });
    await response.body?.cancel();
    expect(response.status).toBe(200);
  });

  it('sees no body, result, step or failure reason in any read', async () => {
    await using t = await startWithJobs();
    const head = await bearerOf(t.node, 'control:*');
    const params: Record<string, string> = { topic: 'orders', id: '1-2' };
    for (const name of FINITE.filter((each) => v1Endpoints[each].method === 'GET')) {
      const path = v1Endpoints[name].path.replaceAll(
        /:(\w+)/g,
        (_, key: string) => params[key] ?? 'x',
      );
      const { text } = await t.node.call('GET', path, undefined, head);
      expect([name, text.includes(SECRET)]).toEqual([name, false]);
    }
  });

  it.each([...ALLOWED])('shares %s only with manage, and only on its own topics', async (name) => {
    const others = ['publish:*', 'receive:*', 'metrics', 'control:elsewhere', 'manage:elsewhere'];
    expect(await tryEndpoint(name, others)).toEqual({ status: 403, hasWritten: false });
    expect(await tryEndpoint(name, ['manage:orders'])).toEqual({ status: 200, hasWritten: true });
  });

  it.each<[string, string, object | undefined, number]>([
    ['PUT', '/topic', { topic: 'new' }, 403],
    ['PUT', '/message', { topic: 'orders', message: 'm' }, 403],
    ['GET', '/message/orders', undefined, 403],
    ['GET', '/topic', undefined, 200],
    ['GET', '/status', undefined, 200],
  ])('writes nothing with %s %s of the root API', async (method, path, body, status) => {
    await using t = await JobCalls.start();
    await t.publish();
    const head = await bearerOf(t.node, 'control:*');
    t.node.group.batches.length = 0;
    expect((await t.node.call(method, path, body, head)).status).toBe(status);
    expect(t.node.group.batches).toEqual([]);
  });

  it.each<[string, object, [string, string], [string, string]]>([
    [REDRIVE, {}, ['1-2', '1-3'], ['ready', 'dead']],
    [BULK, { action: 'redrive', state: 'dead' }, ['1-2', '1-3'], ['ready', 'dead']],
    [BULK, { action: 'delete', state: 'all' }, ['1-2', '1-3'], ['unknown-message', 'dead']],
    [BULK, { action: 'reject', state: 'delayed' }, ['1-4', '1-5'], ['dead', 'delayed']],
    [BULK, { action: 'run-now', state: 'delayed' }, ['1-4', '1-5'], ['ready', 'delayed']],
    [BULK, { action: 'replay', state: 'completed' }, ['1-1', '1-6'], ['completed', 'ready']],
  ])('changes only the jobs that it names in %s with %j', async (path, body, ids, states) => {
    await using t = await startWithJobs();
    const head = await bearerOf(t.node, 'control:orders');
    const stranger = await bearerOf(t.node, 'control:mails');
    const before = await statesOf(t, ...ids);
    const named = { ...body, ids: [ids[0]] };
    for (const target of [path, `${path}?dryRun=true`]) {
      expect(await t.send('POST', target, body, head)).toMatchObject(lacks('manage:orders'));
      expect(await t.send('POST', target, body, stranger)).toMatchObject(lacks('manage:orders'));
      expect(await t.send('POST', target, named, stranger)).toMatchObject(lacks('control:orders'));
    }
    const none = await t.send('POST', path, { ...body, ids: [] }, head);
    expect(none).toMatchObject({ code: 'invalid-body' });
    await t.ok('POST', path, { ...body, ids: ['dedup:unknown', '2-2'] }, head);
    expect(await statesOf(t, ...ids)).toEqual(before);
    expect(JSON.stringify(await t.ok('POST', path, named, head))).not.toContain(SECRET);
    expect(await statesOf(t, ...ids)).toEqual(states);
  });

  it('sees the steps that a rerun forgets only with the read scope', async () => {
    await using t = await startWithJobs();
    const rerun = { ids: ['1-2'], fromStep: SECRET };
    const preview = async (...scopes: string[]) =>
      t.ok('POST', `${REDRIVE}?dryRun=true`, rerun, await bearerOf(t.node, ...scopes));
    expect(await preview('control:orders')).toEqual({ moved: 1, remaining: 0 });
    expect(await preview('control:orders', 'read:orders')).toHaveProperty('forgottenSteps');
  });

  it('redrives one job out of a dead-letter topic only with the scope on both', async () => {
    await using t = await startWithJobs({ deadLetterTo: { topic: 'failed' } });
    const ids = ['1-2'];
    const body = { action: 'redrive', state: 'dead', ids };
    const own = await bearerOf(t.node, 'control:orders');
    expect(await t.ok('POST', BULK, body, own)).toMatchObject({ changed: 0 });
    const both = await bearerOf(t.node, 'control:orders', 'control:failed');
    const { parkedCursor: cursor } = await t.ok('POST', REDRIVE, { ids }, both);
    expect(cursor).toEqual(expect.any(String));
    const widened = await t.send('POST', BULK, { ...body, ids: undefined, cursor }, both);
    expect(widened).toMatchObject(lacks('manage:orders'));
    expect(await t.ok('POST', BULK, { ...body, cursor }, both)).toMatchObject({ changed: 1 });
    expect(await t.get('topics/failed')).toMatchObject({ stats: { ready: 1 } });
  });

  it("cancels a job with its child, and needs the child's topic only for the job's flow", async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.record(await t.lease(), [CALL]);
    const flow = `flows/${String((await t.get(JOB))['ownFlow'])}?dryRun=true`;
    const own = await bearerOf(t.node, 'control:orders');
    const refused = await t.send('DELETE', flow, undefined, own);
    expect(refused).toMatchObject({ code: 'forbidden' });
    expect(refused['detail']).not.toContain('mails');
    const both = await bearerOf(t.node, 'control:orders', 'control:mails');
    expect(await t.send('DELETE', flow, undefined, both)).toMatchObject({ cancelled: 2 });
    expect(await t.ok('DELETE', JOB, undefined, own)).toMatchObject({
      cascade: [{ topic: null, deleted: 1 }],
    });
  });

  it('creates no topic through a schedule or a target', async () => {
    await using t = await startWithJobs();
    const head = await bearerOf(t.node, 'control:*', 'publish:*', 'receive:*');
    const answers = [
      await t.send('PUT', 'schedules/tick', { topic: 'new', everyMs: 1000 }, head),
      await t.send('POST', REDRIVE, { ids: ['1-2'], to: 'new' }, head),
      await t.send('POST', `${JOB}/replay`, { to: 'new' }, head),
      await t.get('topics/new'),
    ];
    expect(answers.map(({ code }) => code)).toEqual([
      'unknown-topic',
      'unknown-target',
      'unknown-target',
      'unknown-topic',
    ]);
  });

  it('lists schedules without their messages', async () => {
    await using t = await JobCalls.start();
    await t.ok('PUT', 'schedules/tick', {
      topic: 'orders',
      everyMs: 1000,
      message: { body: SECRET },
    });
    const list = async (...scopes: string[]) =>
      JSON.stringify(
        await t.ok('GET', 'schedules?messages=true', undefined, await bearerOf(t.node, ...scopes)),
      );
    expect(await list('control:orders')).not.toContain(SECRET);
    expect(await list('control:orders', 'read:orders')).toContain(SECRET);
  });
});

describe('creating a token with the control scope', () => {
  const create = (t: JobCalls, scope: string) =>
    t.send('POST', 'tokens', { name: 'web', scopes: ['publish:orders', scope] });

  it.each(['control', 'control:', 'control*', 'controls', 'manage*'])(
    'refuses "%s"',
    async (scope) => {
      await using t = await JobCalls.start();
      expect(await create(t, scope)).toMatchObject({ code: 'invalid-body' });
    },
  );
});
