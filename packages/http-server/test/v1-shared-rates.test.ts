import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { until } from '@rrmq/test-support/until';
import { CALL, JOB, JobCalls, type Json } from './support/job-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const MINUTE_MS = 60_000;
const PLAIN = { limit: 100, periodMs: MINUTE_MS };
const CALLS = { limit: 100, periodMs: MINUTE_MS, unit: 'calls' };
const TOKENS = { limit: 1000, periodMs: MINUTE_MS, unit: 'tokens', defaultCost: 10 };
const cost = { tokens: 600 };

/** Starts a node on which `orders` shares the rates of `mails`. */
async function startSharing(rate: object = [CALLS, { ...TOKENS, burst: 1000 }]) {
  const t = await JobCalls.start();
  await t.ok('PATCH', 'topics/mails', { rate });
  await t.ok('PATCH', 'topics/orders', { rateFrom: 'mails' });
  return t;
}

const settingsOf = async (t: JobCalls, topic = 'orders') =>
  (await t.get(`topics/${topic}`))['settings'] as Json;

const usedBy = async (t: JobCalls, topic = 'orders') =>
  ((await t.get(`topics/${topic}`))['rateUsage'] as { rates: Json[] }).rates.map(
    ({ used }) => used,
  );

describe('the rates of a topic', () => {
  it.each<[unknown, unknown]>([
    [PLAIN, { ...PLAIN, burst: 1 }],
    [[PLAIN], { ...PLAIN, burst: 1 }],
    [CALLS, [{ ...CALLS, burst: 10 }]],
    [
      [TOKENS, PLAIN, { ...TOKENS, limit: 1e12, periodMs: 86_400_000, burst: 7 }],
      [
        { ...TOKENS, burst: 100 },
        { ...PLAIN, burst: 1 },
        { ...TOKENS, limit: 1e12, periodMs: 86_400_000, burst: 7 },
      ],
    ],
  ])('%j are shown in a form that can be sent back', async (rate, shown) => {
    await using t = await JobCalls.start({ rate });
    const { settings, version } = await t.get('topics/orders');
    expect((settings as Json)['rate']).toEqual(shown);
    await t.ok('PUT', 'topics/orders', settings, { 'If-Match': '*' });
    expect(await t.ok('PATCH', 'topics/orders', {})).toMatchObject({ settings, version });
  });

  it.each<[object, string]>([
    [{ rate: [] }, 'rate must not be empty'],
    [{ rate: '100/min' }, 'rate must be an object with a limit and a periodMs'],
    [{ rate: [1, 2, 3, 4, 5].map((periodMs) => ({ limit: 1, periodMs })) }, 'up to 4 of them'],
    [{ rate: { limit: 5 } }, 'rate.periodMs must be an integer'],
    [{ rate: { ...PLAIN, limit: 1e7 } }, 'rate.limit must be at most 1000000 without a unit'],
    [{ rate: { ...PLAIN, defaultCost: 1 } }, 'rate.defaultCost requires a unit'],
    [{ rate: { ...PLAIN, brust: null } }, 'rate has an unknown field: "brust"'],
    [{ rate: [{ ...PLAIN, unit: 'tokens' }] }, 'rate.0.defaultCost is required'],
    [{ rate: [{ ...TOKENS, unit: 'Tokens' }] }, 'rate.0.unit must have 1 to 32 lowercase'],
    [{ rate: [{ ...TOKENS, defaultCost: 1001 }] }, 'rate.0.defaultCost must not exceed'],
    [{ rate: [{ ...TOKENS, burst: 1001 }] }, 'rate.0.burst must not exceed'],
    [{ rate: [{ ...CALLS, defaultCost: 1 }] }, 'rate.0.defaultCost cannot be set'],
    [{ rate: [CALLS, CALLS] }, 'rate.1.periodMs must differ'],
    [{ rate: [TOKENS, { ...TOKENS, periodMs: 5, defaultCost: 1 }] }, 'rate.1.defaultCost must'],
    [{ keys: { rate: CALLS } }, 'keys.rate has an unknown field: "unit"'],
    [{ rate: PLAIN, rateFrom: 'mails' }, 'rateFrom cannot be combined with rate'],
    [{ rateFrom: 'orders' }, 'rateFrom must not be the topic itself'],
  ])('refuse %j', async (patch, text) => {
    await using t = await JobCalls.start();
    expect(await t.send('PATCH', 'topics/orders', patch)).toMatchObject({
      code: 'invalid-body',
      detail: expect.stringContaining(text),
    });
  });

  it('do not give the burst of a rate without a unit to a rate with one', async () => {
    await using t = await JobCalls.start({ rate: { ...PLAIN, burst: 3 } });
    await t.ok('PATCH', 'topics/orders', { rate: TOKENS });
    expect((await settingsOf(t))['rate']).toEqual([{ ...TOKENS, burst: 100 }]);
  });

  it('need cluster version 28, except for one rate without a unit', async () => {
    await using t = await JobCalls.start({ rate: [PLAIN] }, {}, FEATURES.sharedRates - 1);
    await t.publish();
    const token = await t.lease();
    const responses = [
      await t.send('PATCH', 'topics/mails', { rate: CALLS }),
      await t.send('PATCH', 'topics/mails?dryRun=true', { rateFrom: 'orders' }),
      await t.send('POST', 'topics/orders/messages', { body: 1, cost }),
      await t.send('POST', 'topics/orders/settle', { costs: [{ token, cost }] }),
      await t.send('POST', 'topics/orders/release', {
        tokens: [token],
        delayMs: 9,
        scope: 'topic',
      }),
    ];
    expect(responses.map(({ code }) => code)).toEqual(Array(5).fill('member-outdated'));
  });
});

describe('a topic that shares rates', () => {
  it.each<[string, string, object | undefined, string]>([
    ['PATCH', 'failed', { rateFrom: 'missing' }, 'unknown-target'],
    ['PUT', 'new', { rateFrom: 'failed' }, 'invalid-rate-owner'],
    ['PATCH', 'failed', { rateFrom: 'orders' }, 'invalid-rate-owner'],
    ['PATCH', 'mails', { rate: null }, 'rate-in-use'],
    ['DELETE', 'mails', undefined, 'rate-in-use'],
  ])('refuses %s %s %j, also in a dry run', async (method, topic, body, code) => {
    await using t = await startSharing();
    const preview = await t.send(method, `topics/${topic}?dryRun=true`, body);
    expect(preview).toMatchObject({ code });
    expect(await t.send(method, `topics/${topic}`, body)).toEqual(preview);
  });

  it.each(['PATCH', 'PUT'])('switches between its own and shared rates with %s', async (method) => {
    await using t = await startSharing();
    await t.ok(method, 'topics/orders', { leaseMs: 5000 });
    expect(await settingsOf(t)).toMatchObject({ rate: null, rateFrom: 'mails' });
    await t.ok(method, 'topics/orders', { rate: PLAIN });
    expect(await settingsOf(t)).not.toHaveProperty('rateFrom');
    await t.ok(method, 'topics/orders', { rateFrom: 'mails' });
    expect(await settingsOf(t)).toMatchObject({ rate: null, rateFrom: 'mails' });
    await t.ok(method, 'topics/orders', { rateFrom: null });
    expect(await t.get('topics/orders')).not.toHaveProperty('rateUsage');
    await t.ok('DELETE', 'topics/mails');
  });

  it('needs the manage scope on the owner only to name a new owner', async () => {
    await using t = await startSharing();
    const own = await bearerOf(t.node, 'manage:failed', 'manage:orders', 'publish:mails');
    for (const rateFrom of ['mails', 'missing']) {
      expect(await t.send('PATCH', 'topics/failed', { rateFrom }, own)).toMatchObject({
        code: 'forbidden',
        detail: expect.stringContaining(`manage:${rateFrom}`),
      });
    }
    await t.ok('PATCH', 'topics/orders', { leaseMs: 5000 }, own);
    await t.ok('PUT', 'topics/orders', { rateFrom: 'mails' }, { ...own, 'If-Match': '*' });
    const both = await bearerOf(t.node, 'manage:failed', 'manage:mails');
    await t.ok('PATCH', 'topics/failed', { rateFrom: 'mails' }, both);
  });

  it('is named in an error only to a token that may see it', async () => {
    await using t = await startSharing();
    const detailFor = async (head?: object) =>
      (await t.send('DELETE', 'topics/mails', undefined, head))['detail'];
    expect(await detailFor()).toContain('"orders"');
    expect(await detailFor(await bearerOf(t.node, 'manage:mails'))).not.toContain('orders');
  });

  it('is not prefetched', async () => {
    await using t = await startSharing();
    for (let count = 0; count < 3; count += 1) await t.publish();
    const head = { Prefer: 'fetch=ahead, slots=1' };
    expect(await t.ok('POST', 'topics/orders/receive', { max: 3 }, head)).toMatchObject({
      limited: true,
      messages: [{ id: '1-1' }],
    });
  });

  it('shows the usage of the last period, and reports correct it', async () => {
    await using t = await startSharing();
    await t.publish({ cost });
    const token = await t.lease();
    const rates = [
      { ...CALLS, used: 1 },
      { limit: 1000, periodMs: MINUTE_MS, unit: 'tokens', used: 600 },
    ];
    expect((await t.get('topics/orders'))['rateUsage']).toEqual({ owner: 'mails', rates });
    expect((await t.get('topics/mails'))['rateUsage']).toEqual({ rates });
    const hidden = await t.get('topics/orders', await bearerOf(t.node, 'read:orders'));
    expect(hidden['rateUsage']).toEqual({ rates });
    const report = { costs: [{ token, cost: { tokens: 250 } }], ack: [token] };
    expect(await t.ok('POST', 'topics/orders/settle', report)).toEqual({
      settled: [
        { token, ok: true },
        { token, ok: true },
      ],
    });
    expect(await usedBy(t, 'mails')).toEqual([1, 250]);
    await t.advance(MINUTE_MS);
    expect(await usedBy(t)).toEqual([0, 0]);
  });

  it('has the usage of its owner in the metrics only once', async () => {
    await using t = await startSharing();
    t.node.group.nowMs = Date.now() + MINUTE_MS;
    await t.publish({ cost });
    await t.lease();
    const { text } = await t.node.call('GET', '/metrics');
    expect(text.split('\n').filter((line) => line.startsWith('rrmq_topic_rate_'))).toEqual([
      'rrmq_topic_rate_limit{topic="mails",unit="calls",period_seconds="60"} 100',
      'rrmq_topic_rate_limit{topic="mails",unit="tokens",period_seconds="60"} 1000',
      'rrmq_topic_rate_used{topic="mails",unit="calls",period_seconds="60"} 1',
      'rrmq_topic_rate_used{topic="mails",unit="tokens",period_seconds="60"} 600',
    ]);
    expect(text).toContain('rrmq_topic_limited{topic="orders"} 1');
  });

  it('pauses all sharing topics with a release, until the owner is resumed', async () => {
    await using t = await startSharing();
    await t.publish();
    await t.ok('POST', 'topics/mails/messages', { body: 1 });
    await t.settle('release', await t.lease(), { delayMs: 5000, scope: 'topic' });
    const time = '2026-01-01T00:00:05.000Z';
    expect([await t.receive(), await t.receive('mails')]).toEqual([undefined, undefined]);
    expect(await t.get('topics/mails')).toMatchObject({ rateUsage: { pausedUntil: time } });
    for (const path of ['topics/orders', JOB]) {
      expect(await t.get(`${path}/diagnosis`)).toMatchObject({
        cause: 'rate-paused',
        owner: 'mails',
        until: time,
        command: 'rrmq topic resume mails --only receiving',
      });
    }
    await t.ok('POST', 'topics/mails/resume', { receiving: true });
    expect(await t.receive()).toMatchObject({ id: '1-1', failures: 0 });
  });
});

describe('the cost of a job', () => {
  const message = { body: 1, cost };

  it.each<[string, (t: JobCalls) => Promise<unknown>]>([
    ['a publish', (t) => t.ok('POST', 'topics/mails/messages', message)],
    ['a batch', (t) => t.ok('POST', 'topics/mails/messages', { messages: [message] })],
    [
      'a header',
      (t) => t.ok('POST', 'topics/mails/messages', { body: 1 }, { 'RRMQ-Cost': 'tokens=600' }),
    ],
    [
      'a follow-up',
      async (t) => t.settle('ack', await t.lease(), { publish: [{ topic: 'mails', ...message }] }),
    ],
    [
      'a child',
      async (t) =>
        t.record(await t.lease(), [{ ...CALL, message: { topic: 'mails', ...message } }]),
    ],
    [
      'a flow',
      (t) => t.ok('POST', 'flows', { messages: [{ name: 'a', topic: 'mails', ...message }] }),
    ],
    [
      'a schedule',
      async (t) => {
        const schedule = { topic: 'mails', everyMs: MINUTE_MS, message };
        expect(await t.ok('PUT', 'schedules/s', schedule)).toMatchObject({ message: { cost } });
        await t.ok('POST', 'schedules/s/run');
      },
    ],
  ])('is kept from %s, and shown by reads and deliveries', async (name, send) => {
    await using t = await JobCalls.start();
    const isDirect = ['a publish', 'a batch', 'a header'].includes(name);
    await t.ok('PATCH', 'topics/mails', { rate: { ...TOKENS, limit: isDirect ? 600 : 599 } });
    await t.publish();
    await send(t);
    await t.advance(0);
    expect(await t.get('topics/mails/messages')).toMatchObject({ messages: [{ cost }] });
    expect(await t.receive('mails')).toMatchObject({ cost });
  });

  it.each<[unknown, string]>([
    [{ tokens: -1 }, 'cost.tokens must be an integer from 0'],
    [{ tokens: 1.5 }, 'cost.tokens must be an integer from 0'],
    [{ Tokens: 1 }, 'cost must have units of 1 to 32 lowercase'],
    [{ a: 1, b: 1, c: 1, d: 1, e: 1 }, 'cost must have at most 4 entries'],
    [5, 'cost must be an object'],
  ])('cannot be %j', async (given, text) => {
    await using t = await JobCalls.start();
    expect(await t.send('POST', 'topics/orders/messages', { body: 1, cost: given })).toMatchObject({
      detail: expect.stringContaining(text),
    });
  });

  it.each(['5000', 'tokens=many', 'tokens=1, tokens=2', 'Tokens=1', 'tokens=9999999999999'])(
    'cannot be the header %s',
    async (text) => {
      await using t = await JobCalls.start();
      const head = { 'RRMQ-Cost': text };
      expect(await t.send('POST', 'topics/orders/messages', { body: 1 }, head)).toMatchObject({
        code: 'invalid-parameter',
        detail: expect.stringContaining('The RRMQ-Cost header must'),
      });
    },
  );

  it('is shown in the compact form of a batch of deliveries', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'topics/mails/messages', { messages: [message, message] });
    const head = { Prefer: 'return=minimal' };
    expect(await t.ok('POST', 'topics/mails/receive', { max: 2 }, head)).toMatchObject({
      messages: [{ cost }, { cost }],
    });
  });

  it('refuses a direct publish above the limit, unless the message opts out', async () => {
    await using t = await startSharing();
    const large = { body: 1, cost: { tokens: 1001, images: 5000 } };
    const path = 'topics/orders/messages';
    const lines = { 'Content-Type': 'application/x-ndjson' };
    const refusals = [
      await t.send('POST', path, { messages: [message, large] }),
      await t.send('POST', path, `${JSON.stringify(large)}\n`, lines),
      await t.send('POST', path, { body: 1 }, { 'RRMQ-Cost': 'calls=101' }),
    ];
    expect(refusals.map(({ code }) => code)).toEqual(Array(3).fill('cost-above-limit'));
    expect(refusals[0]).toMatchObject({ field: 'messages.1.cost.tokens' });
    expect(await t.get('topics/orders')).toMatchObject({ stats: { ready: 0 } });
    for (const fields of [{ checkCost: false }, { recovered: {} }]) {
      await t.publish({ ...large, ...fields });
      await t.ok('POST', path, { body: 1, ...fields }, { 'RRMQ-Cost': 'tokens=1001' });
      await t.ok('POST', path, `${JSON.stringify({ ...large, ...fields })}\n`, lines);
    }
    await t.publish({ cost: { images: 5000 } });
    expect(await t.receive()).toMatchObject({ cost: large.cost });
  });

  it("is refused with the name of the limit's owner, if the token can see it", async () => {
    await using t = await startSharing();
    const large = { body: 1, cost: { tokens: 1001 } };
    const path = 'topics/orders/messages';
    expect(await t.send('POST', path, large)).toMatchObject({
      detail: expect.stringContaining('1000 tokens/1m of topic "mails"'),
    });
    const hidden = await t.send('POST', path, large, await bearerOf(t.node, 'publish:orders'));
    expect(hidden).toMatchObject({ code: 'cost-above-limit' });
    expect(JSON.stringify(hidden)).not.toContain('mails');
  });

  it('does not refuse the repeat of a publish after the limit was lowered', async () => {
    await using t = await JobCalls.start({ rate: TOKENS });
    const producer = { 'Producer-Id': 'p', 'Producer-Epoch': '1', 'Producer-Sequence': '1' };
    const publishAll = async () => [
      await t.send('POST', 'topics/orders/messages', message, { 'Idempotency-Key': 'k' }),
      await t.send('POST', 'topics/orders/messages', message, producer),
    ];
    await publishAll();
    await t.ok('PATCH', 'topics/orders', { rate: { ...TOKENS, limit: 100 } });
    expect(await publishAll()).toMatchObject([
      { messages: [{ id: '1-1' }] },
      { messages: [{ id: '1-2' }] },
    ]);
  });
});

describe('the diagnosis of a rate', () => {
  const daily = { limit: 5, periodMs: 86_400_000 };

  it.each<[string, object]>([
    ['rate-limit', { rate: daily }],
    ['key-rate-limit', { keys: { rate: daily } }],
  ])('explains the even spacing of a %s, and its time is right', async (cause, settings) => {
    await using t = await JobCalls.start(settings);
    for (let count = 0; count < 3; count += 1) await t.publish({ key: 'acme' });
    await t.complete(1);
    const time = '2026-01-01T04:48:00.000Z';
    const summary = expect.stringContaining(
      `The limit spaces jobs evenly, one every 4h 48m. The next job should start at ${time}, and the last one about 4h 48m later.`,
    );
    for (const path of ['topics/orders', 'topics/orders/messages/1-2'])
      expect(await t.get(`${path}/diagnosis`)).toMatchObject({ cause, until: time, summary });
    await t.advance(daily.periodMs / 5 - 1);
    expect(await t.receive()).toBeUndefined();
    await t.advance(1);
    expect(await t.receive()).toMatchObject({ id: '1-2' });
  });

  const hourly = { limit: 1, periodMs: 3_600_000 };

  it.each<[string, object]>([
    ['rate-limit', { rate: daily, keys: { rate: hourly } }],
    ['key-rate-limit', { rate: hourly, keys: { rate: daily } }],
  ])('names the %s if it holds a job for longer than the other rate', async (cause, settings) => {
    await using t = await JobCalls.start(settings);
    for (let count = 0; count < 2; count += 1) await t.publish({ key: 'acme' });
    await t.complete(1);
    const time = '2026-01-01T04:48:00.000Z';
    for (const path of ['topics/orders', 'topics/orders/messages/1-2'])
      expect(await t.get(`${path}/diagnosis`)).toMatchObject({ cause, until: time });
  });

  it('names the owner, the unit, the cost and the start of a shared rate', async () => {
    await using t = await startSharing();
    await t.ok('POST', 'topics/mails/messages', { body: 1, cost });
    await t.lease('mails');
    await t.publish({ cost: { tokens: 500 } });
    const time = '2026-01-01T00:01:00.000Z';
    for (const path of ['topics/orders', JOB]) {
      expect(await t.get(`${path}/diagnosis`)).toMatchObject({
        cause: 'rate-limit',
        summary: expect.stringMatching(
          /1000 tokens\/1m.*"mails".*600 of 1,000 tokens.*costs 500 tokens/,
        ),
        command:
          "rrmq topic set mails --rate '100 calls/1m' --rate '2000 tokens/1m, default cost 10, burst 1000'",
        owner: 'mails',
        unit: 'tokens',
        until: time,
      });
    }
    const hidden = await t.get('topics/orders/diagnosis', await bearerOf(t.node, 'read:orders'));
    expect(hidden).toMatchObject({ cause: 'rate-limit', until: time });
    expect(JSON.stringify(hidden)).not.toContain('mails');
    await t.advance(MINUTE_MS - 1);
    expect(await t.receive()).toBeUndefined();
    await t.advance(1);
    expect(await t.receive()).toMatchObject({ id: '1-1' });
  });

  it('says that one of several rates is used up, and does not guess the last start', async () => {
    await using t = await JobCalls.start({ rate: [{ ...daily, limit: 2, burst: 2 }, TOKENS] });
    for (let count = 0; count < 4; count += 1) await t.publish();
    for (let count = 0; count < 2; count += 1) await t.complete(1);
    expect((await t.get('topics/orders/diagnosis'))['summary']).toBe(
      "The topic's rate limit of 2/1d holds back 2 ready jobs. Jobs have used 2 of 2 deliveries in the last 1d. The next job should start at 2026-01-02T00:00:00.000Z.",
    );
  });

  it('explains a daily quota of calls without naming the cost of one call', async () => {
    await using t = await JobCalls.start({ rate: { ...daily, unit: 'calls' } });
    for (let count = 0; count < 2; count += 1) await t.publish();
    await t.complete(1);
    expect((await t.get('topics/orders/diagnosis'))['summary']).toBe(
      "The topic's rate limit of 5 calls/1d holds back 1 ready job. The limit spaces jobs evenly. The next job should start at 2026-01-01T04:48:00.000Z.",
    );
  });

  it('blames the burst while the period still has room', async () => {
    await using t = await startSharing(TOKENS);
    for (const tokens of [300, 5]) await t.publish({ cost: { tokens } });
    await t.complete(1);
    expect(await t.get('topics/orders/diagnosis')).toMatchObject({
      cause: 'rate-limit',
      summary: expect.stringContaining('after a burst of 100 tokens'),
    });
  });

  it('names the turn of a larger job in another sharing topic', async () => {
    await using t = await startSharing();
    for (let count = 0; count < 2; count += 1)
      await t.ok('POST', 'topics/mails/messages', { body: 1, cost });
    await t.lease('mails');
    const startWaiting = async (topic: string) => {
      t.send('POST', `topics/${topic}/receive`, { waitMs: 20_000 }).catch(() => undefined);
      const readWaiting = async () =>
        ((await t.get(`topics/${topic}?consistency=leader`))['stats'] as Json)['waiting'];
      await until('the request waits', async () => (await readWaiting()) === 1);
    };
    await startWaiting('mails');
    await startWaiting('orders');
    await t.publish();
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
      cause: 'rate-limit',
      summary: expect.stringContaining('A job of another sharing topic has its turn first'),
      until: '2026-01-01T00:01:00.000Z',
    });
  });

  it('does not blame a rate that has room for the next job', async () => {
    await using t = await startSharing();
    await t.publish({ cost });
    expect(await t.get('topics/orders/diagnosis')).toMatchObject({ cause: 'no-consumer' });
  });
});
