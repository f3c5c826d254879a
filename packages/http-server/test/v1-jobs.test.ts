import { describe, expect, it } from '@jest/globals';
import { LARGE_RESULT_BYTES_MAX, PROGRESS_BYTES_MAX } from '@rrmq/contract';
import { receivedRunsSchema } from '@rrmq/contract/internal';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const RETAINS = { retention: { maxMessages: 100 } };
const JSON_TYPE = { 'Content-Type': 'application/json' };
const BIG = '{ "n": 9007199254740993 }';
const UNKNOWN = `${'x'.repeat(37)}A`;

/** Creates the topic `mails`. */
async function mailsOf({ node }: TopicCalls, settings: object = {}): Promise<TopicCalls> {
  await node.call('PUT', '/v1/topics/mails', settings);
  return new TopicCalls(node, 'mails');
}

describe('an ack', () => {
  it.each([
    ['ack', `{"tokens":["TOKEN"],"result":${BIG},"runMs":250}`],
    ['settle', `{"ack":[{"token":"TOKEN","result":${BIG},"runMs":250}]}`],
    ['receive', `{"waitMs":0,"settle":{"ack":[{"token":"TOKEN","result":${BIG},"runMs":250}]}}`],
  ])('sent to %s stores its result as sent, with the worker and the times', async (what, text) => {
    await using t = await TopicCalls.start(RETAINS);
    const [token = ''] = await t.lease('job');
    t.node.group.nowMs += 1000;
    await t.post(what, text.replace('TOKEN', token), { ...JSON_TYPE, 'RRMQ-Worker': '%22%C3%BC' });
    expect((await t.get('messages/1-1')).text).toContain(`"result":${BIG},`);
    expect(await t.message('1-1')).toMatchObject({
      state: 'completed',
      worker: '"ü',
      startedAt: '2026-01-01T00:00:00.750Z',
      completedAt: '2026-01-01T00:00:01.000Z',
      body: 'job',
    });
  });

  it.each([null, false, 0, '', 'x'.repeat(LARGE_RESULT_BYTES_MAX - 2)])(
    'keeps the unusual result number %#',
    async (result) => {
      await using t = await TopicCalls.start(RETAINS);
      await t.settle({ tokens: await t.lease(1), result }, 'ack');
      expect((await t.message('1-1')).result).toBe(result);
    },
  );

  it('applies the worker and runMs to every delivery of a batch token', async () => {
    await using t = await TopicCalls.start(RETAINS);
    await t.publish({ messages: [{ body: 1 }, { body: 2 }] });
    const { text } = await t.post('receive', { max: 2 }, { Prefer: 'return=minimal' });
    const token = `${receivedRunsSchema.parse(json(text)).messages[0]?.token}.0-1`;
    await t.post('settle', { ack: [{ token, runMs: 1000 }] }, { 'RRMQ-Worker': 'w' });
    const done = { worker: 'w', startedAt: '2025-12-31T23:59:59.000Z' };
    expect((await t.peek('state=completed')).messages).toMatchObject([done, done]);
  });

  it('writes no job fields to the log of a topic without retention', async () => {
    await using t = await TopicCalls.start();
    const tokens = await t.lease(1);
    t.node.group.awaitUpgrade({ supported: 5 });
    const { text } = await t.post('ack', { tokens, publish: [] }, { 'RRMQ-Worker': 'w' });
    expect(json(text)).toMatchObject({ settled: [{ ok: true }] });
    expect((await t.node.call('GET', '/v1/topics/orders')).text).not.toContain('completed');
  });

  it.each([
    [RETAINS, true],
    [{}, undefined],
  ])('is told by receive whether a topic with %j keeps it', async (settings, retains) => {
    await using t = await TopicCalls.start(settings);
    await t.publish({ body: 1 });
    const receive = async () => json((await t.post('receive', { waitMs: 0 })).text)['retains'];
    expect([await receive(), await receive()]).toEqual([retains, retains]);
  });
});

describe('follow-up messages', () => {
  it('are published as sent, with their options, and only once', async () => {
    await using t = await TopicCalls.start();
    const mails = await mailsOf(t);
    const [token] = await t.lease(1);
    const own = '{"topic":"orders","bodyBase64":"AAE=","delayMs":5}';
    const text = `{"tokens":["${token}"],"publish":[{"topic":"mails","body":${BIG},"key":"k","maxFailures":2},${own}]}`;
    const waiting = mails.post('receive', { waitMs: 20_000 });
    await t.post('ack', text, JSON_TYPE);
    expect((await waiting).text).toContain(`"body":${BIG}}`);
    expect((await t.post('ack', text, JSON_TYPE)).text).toContain('"already":true');
    expect((await mails.peek('state=all')).messages).toMatchObject([{ key: 'k', maxFailures: 2 }]);
    expect((await t.peek('state=all')).messages).toMatchObject([{ bodyBase64: 'AAE=' }]);
  });

  it.each([
    ['unknown-target', 'nowhere', {}],
    ['topic-full', 'mails', { maxBytes: 1 }],
    ['message-too-large', 'mails', { maxMessageBytes: 1 }],
  ])('fail only their own ack with %s, and the lease is kept', async (code, topic, limits) => {
    await using t = await TopicCalls.start();
    await mailsOf(t, { limits });
    const [token, other] = await t.lease(1, 2);
    const publish = ['orders', topic].map((each) => ({ topic: each, body: 'long' }));
    expect(await t.settle({ ack: [{ token, publish }, other] })).toEqual([
      { token, ok: false, code },
      { token: other, ok: true },
    ]);
    expect((await t.peek('state=all')).messages).toMatchObject([{ id: '1-1', state: 'leased' }]);
  });

  it('need the publish scope on each topic', async () => {
    await using t = await TopicCalls.start();
    await mailsOf(t);
    const [tokens, head] = [await t.lease(1), await bearerOf(t.node, 'receive:*', 'publish:mails')];
    const ack = (...topics: string[]) =>
      t.post('ack', { tokens, publish: topics.map((topic) => ({ topic, body: 1 })) }, head);
    expect(json((await ack('mails', 'orders')).text)['detail']).toContain(
      '"publish" scope for topic "orders"',
    );
    expect(json((await ack('mails')).text)['settled']).toEqual([{ token: tokens[0], ok: true }]);
  });

  it('can be retried with an idempotency key, but not changed', async () => {
    await using t = await TopicCalls.start(RETAINS);
    const tokens = await t.lease(1);
    const head = { 'Idempotency-Key': 'k', 'RRMQ-Worker': 'w' };
    const ack = (body: number) =>
      t.post('ack', { tokens, result: 1, publish: [{ topic: 'orders', body }] }, head);
    expect((await ack(1)).text).toBe((await ack(1)).text);
    expect(await refusal(ack(2))).toEqual([422, 'key-reused']);
    expect((await t.peek('state=ready')).messages).toHaveLength(1);
  });
});

describe('progress', () => {
  it('is stored as sent, does not extend the lease, and survives a delayed release', async () => {
    await using t = await TopicCalls.start();
    const [token] = await t.lease(1);
    const { until } = await t.message('1-1');
    t.node.group.nowMs += 1000;
    await t.post('progress', `{"tokens":["${token}"],"progress":${BIG}}`, JSON_TYPE);
    expect((await t.message('1-1')).until).toBe(until);
    await t.settle({ tokens: [token], delayMs: 2000 }, 'release');
    expect((await t.get('messages?state=delayed')).text).toContain(`"progress":${BIG},`);
    expect(await t.message('1-1')).toMatchObject({
      failures: 0,
      until: '2026-01-01T00:00:03.000Z',
    });
  });

  it('is applied before the other settlements, and comes first in the results', async () => {
    await using t = await TopicCalls.start(RETAINS);
    const [first, second] = await t.lease(1, 2);
    const settled = await t.settle({
      ack: [first],
      release: [{ token: second, delayMs: 1 }],
      progress: [UNKNOWN, first].map((token) => ({ token, progress: null })),
    });
    expect(settled.map(({ token, ok }) => [token, ok])).toEqual([
      [UNKNOWN, false],
      [first, true],
      [first, true],
      [second, true],
    ]);
    expect(await t.message('1-1')).toMatchObject({ state: 'completed', progress: null });
  });
});

describe('a settle request with bad job fields', () => {
  const [token, tokens, range] = [UNKNOWN, [UNKNOWN], `${UNKNOWN}.0-1`];
  const mail = { topic: 'orders', body: 1 };
  const many = Array.from({ length: 501 }, () => mail);
  const result = 'x'.repeat(LARGE_RESULT_BYTES_MAX - 1);
  const progress = 'x'.repeat(PROGRESS_BYTES_MAX - 1);

  it.each([
    ['result has 8388609 bytes, but the limit is 8388608', 'ack', { tokens, result }],
    ['ack.1.result has 8388609 bytes', 'settle', { ack: [token, { token, result }] }],
    [
      'settle.progress.0.progress has 4097',
      'receive',
      { settle: { progress: [{ token, progress }] } },
    ],
    ['result needs a token for exactly one', 'ack', { tokens: [token, token], result: 1 }],
    ['ack.0.publish needs a token for', 'settle', { ack: [{ token: range, publish: [mail] }] }],
    ['tokens.0 must cover exactly one delivery', 'progress', { tokens: [range], progress: 1 }],
    ['progress is required', 'progress', { tokens }],
    ['ack.0 must be a lease token (38', 'settle', { ack: ['short'] }],
    ['ack.0 must be a lease token or an object', 'settle', { ack: [7] }],
    ['ack.0.token must be a lease token', 'settle', { ack: [{ result: 1 }] }],
    ['ack.0 has an unknown field: "output"', 'settle', { ack: [{ token, output: 1 }] }],
    ['release.0.delayMs must be a number', 'settle', { release: [{ token, delayMs: '5s' }] }],
    ['publish.0.body or bodyBase64 is', 'ack', { tokens, publish: [{ topic: 'orders' }] }],
    ['publish.0.topic must be a string', 'ack', { tokens, publish: [{ body: 1 }] }],
    ['publish must be an array', 'ack', { tokens, publish: mail }],
    [
      'ack.0.publish.0.deliverAt must be at most',
      'settle',
      { ack: [{ token, publish: [{ ...mail, deliverAt: '2999-01-01T00:00:00Z' }] }] },
    ],
    [
      'The body must publish at most 1000',
      'settle',
      { ack: [1, 2].map(() => ({ token, publish: many })) },
    ],
    ['settle cannot publish', 'receive', { settle: { ack: [{ token, publish: [mail] }] } }],
  ])('is rejected with "%s"', async (detail, what, body) => {
    await using t = await TopicCalls.start();
    const answer = json((await t.post(what, body)).text);
    expect(String(answer['detail']).slice(0, detail.length)).toBe(detail);
    expect([answer['code'], t.batches()]).toEqual(['invalid-body', []]);
  });
});
