import { describe, expect, it } from '@jest/globals';
import { topicSchema } from '@rrmq/contract';
import { nodeId } from '@rrmq/raft';
import { JOB, JobCalls, SIGNAL } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';
import { TopicCalls, json } from './support/v1-topic-calls.ts';

const PATH = '/v1/topics/orders';

describe('a PUT that omits newer settings', () => {
  const newer = {
    maxCrashes: 3,
    deadRetention: { maxAgeMs: null, maxMessages: 5 },
    keys: { holdWhileWaiting: true },
  };
  const headOf = (agent: number, isApply = true) => ({
    'User-Agent': `rrmq-client/${agent}`,
    'RRMQ-Forward': 'always',
    ...(isApply && { 'If-Match': '*' }),
  });
  const cases = [
    ['keeps them for the second SDK', headOf(2, false), false, true],
    ['keeps them when the third CLI applies another change', headOf(3), true, true],
    ['removes them when the third CLI changes nothing else', headOf(3), false, false],
    ['removes them when the third SDK replaces the definition', headOf(3, false), true, false],
    ['removes them for the current CLI', headOf(4), true, false],
  ] as const;

  it.each(cases)('of a topic %s, also through a follower', async (_, head, changes, isKept) => {
    await using t = await TopicCalls.start(newer);
    await using follower = await startNode();
    const address = { ip: '127.0.0.1', port: t.node.port, internalPort: t.node.port };
    follower.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
    const { text } = await follower.call('PUT', PATH, changes ? { leaseMs: 5000 } : {}, head);
    const { maxCrashes, deadRetention, keys, leaseMs } = topicSchema.parse(json(text)).settings;
    expect([leaseMs, maxCrashes, deadRetention, keys?.holdWhileWaiting]).toEqual([
      changes ? 5000 : 30_000,
      ...(isKept ? [3, newer.deadRetention, true] : [undefined, undefined, undefined]),
    ]);
  });

  it.each(cases)('of a schedule %s', async (_, head, changes, isKept) => {
    await using t = await TopicCalls.start();
    const put = (everyMs: number, message: object, given?: Record<string, string>) =>
      t.node.call('PUT', '/v1/schedules/s', { topic: 'orders', everyMs, message }, given);
    await put(1000, { body: 1, maxCrashes: 3 });
    const { status, text } = await put(changes ? 2000 : 1000, { body: 1 }, head);
    expect([status, text.includes('"maxCrashes":3')]).toEqual([200, isKept]);
  });

  it.each([
    [2, true],
    [3, false],
  ])('of a subscription from SDK %i keeps them: %s', async (agent, isKept) => {
    await using t = await TopicCalls.start();
    for (const name of ['source', 'spare']) await t.node.call('PUT', `/v1/topics/${name}`, {});
    const path = `${PATH}/subscriptions/source`;
    const options = { match: { body: { a: [1] } }, deadLetterTo: 'spare', recordSource: true };
    await t.node.call('PUT', path, { ...options, keepIfMissing: true });
    const body = { whenFull: 'dead-letter', filter: { type: ['a'] } };
    const saved = json((await t.node.call('PUT', path, body, headOf(agent))).text);
    expect(saved).toMatchObject({ ...body, ...(isKept && options) });
    expect('keepIfMissing' in saved).toBe(isKept);
  });
});

describe('a topic response', () => {
  it.each([
    ['rrmq-client', 1000],
    ['rrmq-client/2', null],
  ])('shows %s an unlimited maxFailures as %j, also through a follower', async (agent, shown) => {
    await using t = await TopicCalls.start({ maxFailures: null });
    await using follower = await startNode();
    const address = { ip: '127.0.0.1', port: t.node.port, internalPort: t.node.port };
    follower.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
    const head = { 'User-Agent': agent, 'RRMQ-Forward': 'always' };
    const answers = [
      await t.node.call('GET', PATH, undefined, head),
      await t.node.call('PATCH', `${PATH}?dryRun=true`, { leaseMs: 5000 }, head),
      await follower.call('PATCH', PATH, { leaseMs: 5000 }, head),
    ];
    const topics = answers.map(({ text }) => topicSchema.parse(json(text)));
    expect(topics.map(({ settings }) => settings.maxFailures)).toEqual([shown, shown, shown]);
    expect(t.node.group.machine.topic('orders')?.settings.maxFailures).toBe(Infinity);
  });

  it('hides a running purge of completed messages from an earlier SDK', async () => {
    await using t = await TopicCalls.start({ retention: { maxMessages: 10_000 } });
    const messages = Array.from({ length: 1000 }, (_, body) => ({ body }));
    for (let batch = 0; batch < 3; batch += 1) {
      await t.publish({ messages });
      await t.settle({ ack: (await t.receive({ max: 1000 })).messages.map(({ token }) => token) });
    }
    await t.node.group.run({ kind: 'purge', topic: 'orders', state: 'completed' });
    const purge = async (agent: string) =>
      json((await t.node.call('GET', PATH, undefined, { 'User-Agent': agent })).text)['purge'];
    expect(await purge('curl/8')).toEqual({ state: 'completed' });
    expect(await purge('rrmq-client')).toBeUndefined();
  });
});

describe('an earlier SDK', () => {
  it.each([
    ['rrmq-client', 'delayed'],
    ['rrmq-client/2', 'waiting'],
  ])('such as %s sees a suspended job as %s', async (agent, state) => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.record(await t.lease(), [SIGNAL], { suspend: true });
    expect(await t.state(JOB, { 'User-Agent': agent })).toBe(state);
  });

  it('sees a cancelled flow as failed, also in a filtered list', async () => {
    await using t = await JobCalls.start();
    const head = { 'User-Agent': 'rrmq-client/2' };
    await t.ok('POST', 'flows', { messages: [{ name: 'a', topic: 'orders', body: 1 }] });
    const { outcome } = await t.wait('flows/flow-1', head);
    await t.ok('DELETE', 'flows/flow-1');
    const failed = { state: 'failed', failed: 1 };
    expect(await outcome).toMatchObject(failed);
    expect(await t.get('flows?state=failed', head)).toMatchObject({ flows: [failed] });
    expect(await t.get('flows?state=failed')).toMatchObject({ flows: [] });
  });

  it('sees a waiting message as delayed, and does not find a completed one', async () => {
    await using t = await TopicCalls.start({ retention: { maxMessages: 10 } });
    await t.settle({ ack: await t.lease(1) });
    const step = { name: 'a', topic: 'orders', body: 1 };
    await t.node.call('POST', '/v1/flows', {
      messages: [step, { ...step, name: 'b', after: ['a'] }],
    });
    const get = async (path: string) =>
      json(
        (await t.node.call('GET', PATH + path, undefined, { 'User-Agent': 'rrmq-client' })).text,
      );
    expect(await get('/messages/1-1')).toMatchObject({ code: 'unknown-message' });
    expect(await get('/messages/1-3')).toMatchObject({ state: 'delayed' });
    const { messages } = await get('/messages?state=all');
    expect(messages).toMatchObject([{ state: 'ready' }, { state: 'delayed' }]);
  });
});
