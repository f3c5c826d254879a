import { describe, expect, it } from '@jest/globals';
import { DELAY_MS_MAX } from '@rrmq/contract';
import { FEATURES } from '@rrmq/contract/features';
import { CALL, JOB, JobCalls, SLEEP } from './support/job-calls.ts';

const ORDERS = 'topics/orders';
const MESSAGES = `${ORDERS}/messages`;
const NDJSON = { 'Content-Type': 'application/x-ndjson' };
const UNIQUE = { dedupId: 'order-7', dedupUntil: 'finished' };
const DEBOUNCED = { dedupId: 'order-7', dedupUntil: 'started', onDuplicate: 'replace' };
const DEBOUNCE_HEADERS = { 'RRMQ-Dedup-Until': 'started', 'RRMQ-On-Duplicate': 'replace' };

const lines = (...messages: object[]): string =>
  messages.map((each) => JSON.stringify(each)).join('\n');

async function metricsOf({ node }: JobCalls): Promise<string[]> {
  return (await node.call('GET', '/metrics')).text.split('\n');
}

describe('a unique job', () => {
  it('is replaced through every publish format, and the latest body runs', async () => {
    await using t = await JobCalls.start();
    const replaced = { id: '1-1', duplicate: true, replaced: true };
    const batch = { messages: [1, 2].map((body) => ({ body, ...DEBOUNCED })) };
    expect(await t.ok('POST', MESSAGES, batch)).toMatchObject({
      messages: [{ id: '1-1', duplicate: false }, replaced],
    });
    expect(await t.ok('POST', MESSAGES, batch, { Prefer: 'return=minimal' })).toMatchObject({
      ranges: [replaced, replaced],
    });
    const raw = { ...DEBOUNCE_HEADERS, 'RRMQ-Dedup-Id': 'order-7', 'Content-Type': 'text/plain' };
    expect(await t.ok('POST', MESSAGES, 'raw', raw)).toMatchObject({ messages: [replaced] });
    const upload = lines({ body: 'latest', dedupId: 'order-7' });
    expect(await t.ok('POST', MESSAGES, upload, { ...NDJSON, ...DEBOUNCE_HEADERS })).toEqual({
      lines: 1,
      published: 0,
      duplicates: 1,
      replaced: 1,
    });
    const own = { body: 'dropped', ...DEBOUNCED, onDuplicate: 'drop' };
    const [dropped] = (await t.ok('POST', MESSAGES, own, DEBOUNCE_HEADERS))['messages'] as object[];
    expect(dropped).not.toHaveProperty('replaced');
    expect(await t.receive()).toMatchObject({ id: '1-1', body: 'latest', dedupUntil: 'started' });
    expect(await t.get(ORDERS)).toMatchObject({
      stats: { published: 1, deduplicated: 1, replaced: 5 },
    });
    expect(await metricsOf(t)).toEqual(
      expect.arrayContaining([
        'rrmq_topic_deduplicated_total{topic="orders"} 1',
        'rrmq_topic_replaced_total{topic="orders"} 5',
      ]),
    );
  });

  it('keeps the newer body when an older request is retried', async () => {
    await using t = await JobCalls.start();
    const send = () =>
      t.ok('POST', MESSAGES, { body: 'older', ...DEBOUNCED }, { 'Idempotency-Key': 'k' });
    await t.publish(DEBOUNCED);
    const first = await send();
    await t.publish({ body: 'newer', ...DEBOUNCED });
    expect(await send()).toEqual(first);
    expect(first).toMatchObject({ messages: [{ replaced: true }] });
    expect(await t.get(JOB)).toMatchObject({ body: 'newer' });
  });

  it('can queue its own next run as a follow-up', async () => {
    await using t = await JobCalls.start();
    await t.publish(DEBOUNCED);
    const publish = [2, 3].map((body) => ({ topic: 'orders', body, ...DEBOUNCED }));
    await t.settle('ack', await t.lease(), { publish });
    expect(await t.get(`${MESSAGES}/dedup:order-7`)).toMatchObject({ id: '1-2', body: 3 });
  });

  it.each<[object, object, string]>([
    [{ dedupUntil: 'started' }, {}, 'dedupUntil requires dedupId'],
    [{ onDuplicate: 'drop' }, {}, 'onDuplicate requires dedupId'],
    [{ ...UNIQUE, onDuplicate: 'replace' }, {}, 'if dedupUntil is "started"'],
    [{ ...UNIQUE, dedupUntil: 'done' }, {}, 'must be one of finished, started'],
    [{}, DEBOUNCE_HEADERS, 'dedupUntil requires dedupId'],
    [UNIQUE, DEBOUNCE_HEADERS, 'if dedupUntil is "started"'],
    [UNIQUE, { 'RRMQ-On-Duplicate': 'keep' }, 'RRMQ-On-Duplicate header must be one of'],
  ])('with %j and the headers %j is refused', async (options, head, detail) => {
    await using t = await JobCalls.start();
    expect(await t.send('POST', MESSAGES, { body: 1, ...options }, head)).toMatchObject({
      status: 400,
      detail: expect.stringContaining(detail),
    });
  });

  it('cannot be replaced in a topic with subscribers', async () => {
    await using t = await JobCalls.start();
    const send = () =>
      t.send('POST', MESSAGES, { body: 1, ...DEBOUNCED }, { 'Idempotency-Key': 'k' });
    const first = await send();
    await t.ok('PUT', 'topics/mails/subscriptions/orders', {});
    const refused = { status: 400, detail: expect.stringContaining('has subscribers') };
    expect(await t.send('POST', MESSAGES, { body: 2, ...DEBOUNCED })).toMatchObject(refused);
    expect(await t.send('POST', MESSAGES, lines({ body: 2, ...DEBOUNCED }), NDJSON)).toMatchObject(
      refused,
    );
    expect(await send()).toEqual(first);
  });

  describe('in a topic with a subscriber', () => {
    const SUBSCRIPTION = 'topics/mails/subscriptions/orders';
    const send = (t: JobCalls, fields: object = {}) =>
      t.send('POST', MESSAGES, { body: 1, ...UNIQUE, ...fields });
    const refused = (text: string) => ({ status: 400, detail: expect.stringContaining(text) });
    const DROPPED = { messages: [{ duplicate: true }] };
    const ADDED = { messages: [{ duplicate: false }] };

    it.each(['remove', 'remove-all'])('is refused with onCopied %s', async (onCopied) => {
      await using t = await JobCalls.start({ onCopied });
      await t.ok('PUT', SUBSCRIPTION, {});
      const upload = t.send('POST', MESSAGES, lines({ body: 1, ...UNIQUE }), NDJSON);
      const batch = t.send('POST', MESSAGES, { messages: [{ body: 1 }, { body: 2, ...UNIQUE }] });
      for (const response of await Promise.all([send(t), upload, batch]))
        expect(response).toMatchObject(refused('onCopied removes each job'));
    });

    it('works with onCopied remove if no subscription copies it', async () => {
      await using t = await JobCalls.start({ onCopied: 'remove' });
      await t.ok('PUT', SUBSCRIPTION, { filter: { type: ['paid'] } });
      expect([await send(t), await send(t)]).toMatchObject([ADDED, DROPPED]);
    });

    it.each(['finished', 'started'])(
      'with the rule %s is refused once only the subscriber has run it, and the advice works',
      async (dedupUntil) => {
        await using t = await JobCalls.start();
        await t.ok('PUT', SUBSCRIPTION, {});
        const again = () => send(t, { dedupUntil });
        expect([await again(), await again()]).toMatchObject([ADDED, DROPPED]);
        await t.complete(1, 'mails');
        expect(await again()).toMatchObject(refused('has never had a consumer'));
        const direct = { body: 2, ...UNIQUE, dedupUntil };
        expect(await t.ok('POST', 'topics/mails/messages', direct)).toMatchObject(ADDED);
        await t.publish();
        expect(await t.get('topics/mails')).toMatchObject({ stats: { ready: 2 } });
      },
    );

    it('is refused if the subscription is newer than the waiting job', async () => {
      await using t = await JobCalls.start();
      await send(t);
      await t.ok('PUT', SUBSCRIPTION, {});
      expect(await send(t)).toMatchObject(refused('from subscriber "mails"'));
      expect(await send(t, { dedupId: 'order-8' })).toMatchObject(ADDED);
    });

    it('is refused if the subscriber has filtered out the waiting job, or has lost its copy', async () => {
      await using t = await JobCalls.start();
      await t.ok('PUT', SUBSCRIPTION, { filter: { type: ['paid'] } });
      const event = (type: string, dedupId: string) => send(t, { dedupId, attributes: { type } });
      expect([await event('paid', '1'), await event('created', '2')]).toMatchObject([ADDED, ADDED]);
      expect(await event('paid', '1')).toMatchObject(DROPPED);
      expect(await event('paid', '2')).toMatchObject(refused('from subscriber "mails"'));
      await t.ok('POST', 'topics/mails/purge', { state: 'all' });
      expect(await event('paid', '1')).toMatchObject(refused('from subscriber "mails"'));
    });

    it('follows the job of the topic if the topic has its own worker', async () => {
      await using t = await JobCalls.start();
      await t.ok('PUT', SUBSCRIPTION, {});
      await t.receive('orders', { 'RRMQ-Worker': 'own' });
      for (let round = 0; round < 2; round += 1) {
        expect(await send(t)).toMatchObject(ADDED);
        await t.complete(1, 'mails');
        expect(await send(t)).toMatchObject(DROPPED);
        await t.complete(1);
      }
    });
  });

  it('cannot be a child or a scheduled message', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const refused = { status: 400, detail: expect.stringContaining('"dedupUntil"') };
    const child = { ...CALL, message: { ...CALL.message, ...UNIQUE } };
    expect(await t.record(await t.lease(), [child])).toMatchObject(refused);
    const schedule = { topic: 'orders', everyMs: 1000, message: { body: 1, ...UNIQUE } };
    expect(await t.send('PUT', 'schedules/tick', schedule)).toMatchObject(refused);
  });
});

describe('the settings for failed jobs', () => {
  const on = {
    maxCrashes: 2,
    deadRetention: { maxMessages: 0, maxAgeMs: null },
    copyDeadTo: { topic: 'failed' },
  };

  it('survive a patch and a round trip, and are omitted once they are off', async () => {
    await using t = await JobCalls.start();
    const change = async (method: string, body?: unknown) =>
      (await t.ok(method, ORDERS, body))['settings'];
    const plain = await change('GET');
    await change('PATCH', on);
    const settings = await change('PATCH', { leaseMs: 30_000 });
    expect(settings).toEqual({ ...(plain as object), ...on });
    expect(await change('PUT', settings)).toEqual(settings);
    expect(
      await change('PATCH', { maxCrashes: null, deadRetention: null, copyDeadTo: null }),
    ).toEqual(plain);
  });

  it('keep copyDeadTo through a replacement that omits it', async () => {
    await using t = await JobCalls.start();
    const put = async (body: unknown) => (await t.ok('PUT', ORDERS, body))['settings'];
    await put(on);
    expect(await put({})).toHaveProperty('copyDeadTo', on.copyDeadTo);
    expect(await put({ copyDeadTo: null })).not.toHaveProperty('copyDeadTo');
  });

  it.each([
    [{ maxCrashes: 0 }, 'maxCrashes must be an integer from 1 to 1000'],
    [{ deadRetention: {} }, 'must set maxAgeMs or maxMessages'],
    [{ copyDeadTo: { topic: 'orders' } }, 'copyDeadTo.topic must not be the topic itself'],
    [{ copyDeadTo: { topic: 'unknown' } }, 'Target topic "unknown" does not exist'],
  ])('reject %j', async (body, detail) => {
    await using t = await JobCalls.start();
    expect((await t.send('PATCH', ORDERS, body))['detail']).toContain(detail);
  });

  it('report crashes, and copy the dead letter before it is removed', async () => {
    await using t = await JobCalls.start({ ...on, maxFailures: 1 });
    await t.publish({ ...UNIQUE, maxCrashes: 3, attributes: { name: 'charge' } });
    await t.lease();
    await t.advance(60_000);
    const counts = { failures: 0, crashes: 1, maxCrashes: 3 };
    expect(await t.get(JOB)).toMatchObject(counts);
    const received = await t.ok('POST', `${ORDERS}/receive`, {}, { Prefer: 'fetch=ahead' });
    expect(received).toMatchObject({ maxCrashes: 2, messages: [counts] });
    await t.ok('POST', `${ORDERS}/bulk`, { action: 'reject', state: 'all', reason: 'declined' });
    expect(await t.get('dead/causes')).toMatchObject({ causes: [] });
    const origin = {
      topic: 'orders',
      id: '1-1',
      copy: true,
      death: 'rejected',
      dedupId: 'order-7',
      reason: 'declined',
    };
    expect(await t.receive('failed')).toMatchObject({
      body: 'order',
      attributes: { name: 'charge' },
      origin,
    });
    await t.ok('DELETE', 'topics/failed');
    await t.publish();
    await t.fail();
    expect(await t.get(ORDERS)).toMatchObject({
      stats: { dead: 0, deadRemoved: 2, deadCopiesLost: 1 },
    });
    expect(await metricsOf(t)).toEqual(
      expect.arrayContaining([
        'rrmq_topic_dead_removed_total{topic="orders"} 2',
        'rrmq_topic_dead_copies_lost_total{topic="orders"} 1',
      ]),
    );
  });

  it.each([
    [{ maxCrashes: 3 }, {}, true],
    [{}, { maxCrashes: 3 }, true],
    [{}, {}, undefined],
  ])(
    'decide whether an unreported crash counts, for the topic %j and the job %j',
    async (settings, options, counts) => {
      await using t = await JobCalls.start(settings);
      await t.publish(options);
      await t.ok('POST', `${ORDERS}/receive`, {}, { Prefer: 'fetch=ahead' });
      await t.advance(60_000);
      expect((await t.get(JOB))['crashes']).toBe(counts && 1);
    },
  );

  it('are refused by an older cluster, like the other options of their version', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.deadRetention - 1);
    await t.publish();
    const token = await t.lease();
    const message = { topic: 'orders', body: 1, maxCrashes: 1 };
    const answers = await Promise.all([
      ...Object.entries(on).map(([name, value]) => t.send('PATCH', ORDERS, { [name]: value })),
      ...[UNIQUE, DEBOUNCED, { maxCrashes: 1 }].flatMap((options) => [
        t.send('POST', MESSAGES, { body: 1, ...options }),
        t.send('POST', MESSAGES, lines({ body: 1, ...options }), NDJSON),
        t.send('POST', `${ORDERS}/ack`, {
          tokens: [token],
          publish: [{ topic: 'orders', body: 1, ...options }],
        }),
      ]),
      t.send('POST', MESSAGES, { body: 1 }, { 'RRMQ-Max-Crashes': '1' }),
      t.send('POST', 'flows', { messages: [{ name: 'a', ...message }] }),
      t.send('PUT', 'schedules/tick', {
        topic: 'orders',
        everyMs: 1000,
        message: { body: 1, maxCrashes: 1 },
      }),
      t.record(token, [{ ...CALL, message }]),
      t.send('POST', `${ORDERS}/update`, { token, priority: 1 }),
    ]);
    expect(answers.map(({ code }) => code)).toEqual(answers.map(() => 'member-outdated'));
  });
});

describe('an update of a running job', () => {
  it('stores the exact body for the next attempt, and needs the lease', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const token = await t.lease();
    const update = (fields: string) =>
      t.send('POST', `${ORDERS}/update`, `{"token":"${token}"${fields}}`, {
        'Content-Type': 'application/json',
      });
    expect(await update('')).toMatchObject({ code: 'invalid-body' });
    expect(await update(',"body":9007199254740993')).toEqual({});
    expect(await update(',"priority":9')).toEqual({});
    await t.advance(60_000);
    expect(await update(',"priority":1')).toMatchObject({ code: 'lease-lost' });
    const { text } = await t.node.call('GET', `/v1/${JOB}`);
    expect(text).toMatch(/"priority":9.*"body":9007199254740993/);
  });
});

describe('a computed delay', () => {
  it.each([
    [-20, 0],
    [-0.5, 0],
    [1000.2, 1001],
  ])('of %d ms becomes %d ms', async (given, ms) => {
    await using t = await JobCalls.start({ delayMs: 5000 });
    const expectDelay = async (path: string): Promise<void> => {
      const until = new Date(t.node.group.nowMs + ms).toISOString();
      expect(await t.get(path)).toMatchObject(ms === 0 ? { state: 'ready' } : { until });
      await t.advance(ms);
    };
    await t.publish({ delayMs: given });
    await expectDelay(JOB);
    await t.ok('PATCH', JOB, { delayMs: given });
    await expectDelay(JOB);
    for (const action of ['nack', 'release']) {
      await t.settle(action, await t.lease(), { delayMs: given });
      await expectDelay(JOB);
    }
    expect(await t.record(await t.lease(), [{ ...SLEEP, sleepMs: given }])).toMatchObject({
      steps: [{ kind: 'sleep' }],
    });
    await t.ok('POST', MESSAGES, { body: 1 }, { 'RRMQ-Delay-Ms': String(given) });
    await expectDelay(`${MESSAGES}/1-2`);
  });
});

describe("a topic's backoff", () => {
  it.each<[object, string, object, number]>([
    [{}, 'PUT', { initialMs: 60_000 }, DELAY_MS_MAX],
    [{}, 'PUT', { initialMs: 59_999 }, 60_000],
    [{}, 'PUT', { initialMs: 60_000, maxMs: 60_000 }, 60_000],
    [{ maxMs: 5000 }, 'PATCH', { initialMs: 5000 }, DELAY_MS_MAX],
    [{ maxMs: 90_000 }, 'PATCH', { initialMs: 60_000 }, 90_000],
    [{ initialMs: 5000, maxMs: 5000 }, 'PATCH', { initialMs: 5000, jitter: 0.5 }, 5000],
  ])('of %j, after a %s of %j, has the cap %d', async (before, method, backoff, maxMs) => {
    await using t = await JobCalls.start({ backoff: before });
    expect(await t.ok(method, ORDERS, { backoff })).toMatchObject({
      settings: { backoff: { maxMs } },
    });
  });
});
