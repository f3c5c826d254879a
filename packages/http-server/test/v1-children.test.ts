import { describe, expect, it } from '@jest/globals';
import { CHILDREN_MAX, v1Endpoints } from '@rrmq/contract';
import { FEATURES } from '@rrmq/contract/features';
import { EventClient } from './support/event-client.ts';
import { CALL, JOB, JobCalls, type Json } from './support/job-calls.ts';
import { SUSPEND, leaseNew, listSteps } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const CALLS = { name: 'all', kind: 'calls' };

const announce = (t: JobCalls, token: string, fields: object, head?: object): Promise<Json> =>
  t.record(token, [{ ...CALLS, children: { topic: 'mails', ...fields } }], {}, head);

function add(
  t: JobCalls,
  token: string,
  [from, count]: readonly [from: number, count: number],
  head?: object,
): Promise<Json> {
  const messages = Array.from({ length: count }, (_, at) => ({ body: from + at }));
  const body = { token, name: 'all', topic: 'mails', from, messages };
  return t.send('POST', 'topics/orders/steps/children', body, head);
}

/** Leases a new job that publishes its children and waits for them. */
async function callMany(t: JobCalls, total: number, fields: object = {}): Promise<void> {
  const token = await leaseNew(t);
  await announce(t, token, { total, ...fields });
  for (let from = 0; from < total; from += 1000)
    await add(t, token, [from, Math.min(total - from, 1000)]);
  expect(await t.record(token, [CALLS], SUSPEND)).toMatchObject({ suspended: true });
}

const listChildren = async (t: JobCalls, query = '', head?: object) =>
  v1Endpoints.listChildren.replies[200].parse(
    await t.get(`${JOB}/children?step=all${query}`, head),
  );

describe('the digests of a calls step', () => {
  const digests = { each: 'a'.repeat(12) + '+/'.repeat(6), ordered: 'o', unordered: 'u' };

  it('are listed on request, and summarized in the step', async () => {
    await using t = await JobCalls.start();
    await announce(t, await leaseNew(t), { total: 2, digests });
    expect((await listSteps(t)).steps[0]?.children?.digests).toEqual({
      ordered: 'o',
      unordered: 'u',
    });
    expect(await listChildren(t)).toEqual({ children: [], nextCursor: null });
    expect((await listChildren(t, '&digests=true&cursor=2')).digests).toBe(digests.each);
  });

  it('can cover the largest number of children', async () => {
    await using t = await JobCalls.start();
    const each = 'a'.repeat(12 * CHILDREN_MAX);
    await announce(t, await leaseNew(t), { total: CHILDREN_MAX, digests: { ...digests, each } });
    expect((await listChildren(t, '&digests=true')).digests).toBe(each);
  });

  it.each(['', 'a'.repeat(12), `${'a'.repeat(23)}=`, 'é'.repeat(24)])(
    'cannot be %p for two children',
    async (each) => {
      await using t = await JobCalls.start();
      const reply = await announce(t, await leaseNew(t), {
        total: 2,
        digests: { ...digests, each },
      });
      expect(reply).toMatchObject({ code: 'invalid-body' });
    },
  );

  it('need their cluster version', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.childDigests - 1);
    const reply = await announce(t, await leaseNew(t), { total: 2, digests });
    expect(reply).toMatchObject({ code: 'member-outdated' });
  });
});

describe('a calls step', () => {
  it('publishes each child once, and lists the results in order', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await announce(t, token, { total: 3 });
    const pages = [
      await add(t, token, [2, 1]),
      await add(t, token, [0, 2]),
      await add(t, token, [1, 2]),
    ];
    expect(pages).toEqual([{ published: 0 }, { published: 2 }, { published: 3 }]);
    const first = await t.receive('mails');
    expect(first).toMatchObject({ body: 0, flow: { step: 'all', index: 0 } });
    await t.complete('b', 'mails');
    await t.complete('c', 'mails');
    await t.settle('ack', first?.token ?? '', { result: 'a' }, 'mails');
    const children = { topic: 'mails', total: 3, published: 3, completed: 3, failed: 0 };
    expect((await listSteps(t)).steps).toMatchObject([{ ...CALLS, phase: 'completed', children }]);
    expect(await listChildren(t)).toEqual({
      children: ['a', 'b', 'c'].map((result, index) => ({
        index,
        topic: 'mails',
        id: `2-${index + 1}`,
        state: 'completed',
        result,
      })),
      nextCursor: null,
    });
  });

  it('fails like the call of its first dead child', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 3);
    await t.complete('a', 'mails');
    await t.fail('mails');
    const child = { topic: 'mails', id: '2-2', state: 'dead' };
    expect((await listSteps(t)).steps).toMatchObject([
      { phase: 'failed', reason: 'card declined', child, children: { failedIndex: 1 } },
    ]);
    expect(await t.state(JOB)).toBe('ready');
  });

  it.each([
    ['their topic', {}],
    ['a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
  ])('lists only its failed children, which are in %s', async (_, settings) => {
    await using t = await JobCalls.start();
    await t.ok('PATCH', 'topics/mails', settings);
    await callMany(t, 3, { settle: true });
    await t.complete('a', 'mails');
    await t.fail('mails');
    expect(await listChildren(t, '&failed=true')).toMatchObject({
      children: [{ index: 1, id: '2-2', state: 'dead', reason: 'card declined' }],
      nextCursor: null,
    });
  });

  it.each([
    ['', []],
    ['topLevel=false', []],
    ['includeJobs=true', ['mails', 'orders']],
    ['includeJobs=true&topLevel=true', ['orders']],
    ['includeJobs=true&name=MAIL', ['mails']],
  ])('has a durable child, and the flows that match "%s" are %j', async (query, names) => {
    await using t = await JobCalls.start();
    await callMany(t, 1);
    const { token } = (await t.receive('mails')) ?? {};
    const steps = [{ name: 'approved', kind: 'signal' }];
    await t.ok('POST', 'topics/mails/steps', { token, steps, ...SUSPEND });
    expect(await t.get(`flows?${query}`)).toMatchObject({ flows: names.map((name) => ({ name })) });
  });

  it.each<[string, object, string]>([
    ['too many children', { total: CHILDREN_MAX + 1 }, 'invalid-body'],
    ['a missing topic', { total: 1, topic: 'none' }, 'unknown-target'],
    ['a body that the topic refuses', { total: 1, largestBytes: 11 }, 'message-too-large'],
  ])('is refused before its first child for %s', async (_, fields, code) => {
    await using t = await JobCalls.start();
    await t.ok('PATCH', 'topics/mails', { limits: { maxMessageBytes: 10 } });
    expect(await announce(t, await leaseNew(t), fields)).toMatchObject({ code });
    expect((await listSteps(t)).steps).toEqual([]);
  });

  it('is refused until the upgrade is finalized', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.wideCalls - 1);
    const token = await leaseNew(t);
    const replies = [await announce(t, token, { total: 1 }), await add(t, token, [0, 1])];
    expect(replies).toMatchObject([{ code: 'member-outdated' }, { code: 'member-outdated' }]);
  });
});

describe('the list of children', () => {
  it('has pages of 1,000 children', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 1001);
    expect((await listChildren(t)).nextCursor).toBe('1000');
    expect(await listChildren(t, '&cursor=1000')).toMatchObject({
      children: [{ index: 1000 }],
      nextCursor: null,
    });
  });

  it('ends a page after 4 MiB of results', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 5);
    for (let at = 0; at < 5; at += 1) await t.complete('x'.repeat(2 ** 20), 'mails');
    expect((await listChildren(t)).nextCursor).toBe('4');
  });

  it('is still there when its job has failed into a dead-letter topic', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    await callMany(t, 1);
    await t.complete('a', 'mails');
    await t.fail();
    expect(await t.get(JOB)).toMatchObject({ topic: 'failed' });
    expect((await listChildren(t)).children).toMatchObject([{ result: 'a' }]);
  });

  it('needs the name of a step', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 1);
    expect(await t.state(`${JOB}/children`)).toBe('invalid-parameter');
  });
});

describe('a client token', () => {
  it('needs the publish scope to announce or publish children', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const head = await bearerOf(t.node, 'receive:orders');
    const denied = await announce(t, token, { total: 1 }, head);
    await announce(t, token, { total: 1 });
    expect([denied, await add(t, token, [0, 1], head)]).toMatchObject([
      { code: 'forbidden' },
      { code: 'forbidden' },
    ]);
  });

  it('reads the outcomes of its children, unless they were moved to a topic that it may not read', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 2);
    const head = await bearerOf(t.node, 'receive:orders');
    await t.complete('a', 'mails');
    await t.fail('mails');
    expect((await listChildren(t, '', head)).children).toMatchObject([
      { result: 'a' },
      { reason: 'card declined' },
    ]);
    await t.redrive({ to: 'failed' }, 'mails');
    await t.fail('failed');
    expect(
      JSON.stringify([await listChildren(t, '', head), await listSteps(t, '', head)]),
    ).not.toContain('declined');
    await t.redrive({}, 'failed');
    await t.complete('secret', 'failed');
    expect(await t.state(`${JOB}/children?step=all`, head)).toBe('forbidden');
  });
});

describe('the counts of children', () => {
  it('include all calls of a job, and the children that are not published yet', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [CALL]);
    await announce(t, token, { total: CHILDREN_MAX });
    await add(t, token, [0, 1]);
    await t.complete('sent', 'mails');
    await t.fail('mails');
    expect((await t.get(JOB))['children']).toEqual({
      total: CHILDREN_MAX + 1,
      completed: 1,
      failed: 1,
    });
  });

  it('reach a watcher that leaves out the steps', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 2);
    using stream = await EventClient.open(t.node.port, `/v1/${JOB}/watch?steps=false`);
    using full = await t.watch(JOB);
    expect(await stream.next()).toMatchObject({ steps: [], children: { total: 2, completed: 0 } });
    expect(await full.next()).toMatchObject({ steps: [CALLS], children: { total: 2 } });
    await t.complete('a', 'mails');
    expect(await stream.next()).toMatchObject({
      state: 'waiting',
      steps: [],
      children: { completed: 1 },
    });
  });
});

describe('a preview', () => {
  it('counts the children that a cancellation or a redrive takes with it', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 4);
    await t.complete('a', 'mails');
    await t.fail('mails');
    await t.fail('mails');
    await t.fail();
    const preview = async (method: string, path: string, body?: object) =>
      (await t.ok(method, `${path}?dryRun=true`, body))['cascade'];
    const redrive = 'topics/orders/dead/redrive';
    expect(await preview('DELETE', JOB)).toMatchObject([{ topic: 'mails', deleted: 3 }]);
    expect(await preview('POST', redrive, {})).toMatchObject([{ redriven: 2, deleted: 0 }]);
    const rerun = { ids: ['1-1'], fromStep: 'all' };
    expect(await preview('POST', redrive, rerun)).toMatchObject([{ redriven: 0, deleted: 3 }]);
  });

  it('counts the children of every calls step', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await announce(t, token, { total: 3 });
    await add(t, token, [0, 2]);
    const more = { name: 'more', topic: 'mails' };
    await t.record(token, [
      { ...CALLS, name: more.name, children: { topic: more.topic, total: 1 } },
    ]);
    const messages = [{ body: 0 }];
    await t.ok('POST', 'topics/orders/steps/children', { ...more, token, from: 0, messages });
    const { cascade } = await t.ok('DELETE', `${JOB}?dryRun=true`);
    expect(cascade).toMatchObject([{ topic: 'mails', deleted: 3 }]);
  });

  it('counts the children of a flow that is cancelled after its job has completed', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await announce(t, token, { total: 2 });
    await add(t, token, [0, 2]);
    await t.settle('ack', token);
    const expected = { id: 'flow-1', cancelled: 2 };
    expect(await t.ok('DELETE', 'flows/flow-1?dryRun=true')).toEqual(expected);
    expect(await t.ok('DELETE', 'flows/flow-1')).toEqual(expected);
    expect(await t.receive('mails')).toBeUndefined();
  });
});

describe('the diagnosis', () => {
  it.each([
    ['another topic', 'mails', 3],
    ["the parent's topic, where most of them wait for their key", 'orders', 1000],
  ])('names the key limit that holds back the children in %s', async (_, topic, total) => {
    await using t = await JobCalls.start({ keys: { holdWhileWaiting: true } });
    const token = await leaseNew(t, { key: 'acme' });
    await announce(t, token, { total, topic });
    const messages = Array.from({ length: total }, () => ({ body: 1, key: 'acme' }));
    await t.ok('POST', 'topics/orders/steps/children', {
      token,
      name: 'all',
      topic,
      from: 0,
      messages,
    });
    await t.record(token, [CALLS], SUSPEND);
    await t.lease(topic);
    const last = (await listChildren(t)).children.at(-1);
    for (const job of [JOB, `topics/${topic}/messages/${last?.id}`])
      expect((await t.get(`${job}/diagnosis`))['summary']).toContain('"acme"');
  });
});

describe('a dead parent', () => {
  it('shows the current reason of its child', async () => {
    await using t = await JobCalls.start();
    await callMany(t, 1);
    await t.fail('mails');
    await t.fail();
    await t.advance(1000);
    await t.redrive({}, 'mails');
    await t.settle('reject', await t.lease('mails'), { reason: 'too long' }, 'mails');
    expect(JSON.stringify(await t.get(JOB))).toContain('too long');
  });
});
