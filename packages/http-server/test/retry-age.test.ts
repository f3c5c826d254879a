import { describe, expect, it } from '@jest/globals';
import { type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { VERSION_MIN } from '@rrmq/contract/features';
import { repeatRuleOf } from '@rrmq/contract/internal';
import { VERSION_MAX, encodeCommand } from '@rrmq/queue';
import { type PlainCommand, planIdSkip } from '@rrmq/queue/internal';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { startNode } from './support/node-under-test.ts';
import { sampleRequests } from './support/sample-requests.ts';
import type { TestGroup } from './support/test-group.ts';
import { attempt } from './support/trial.ts';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const KEY = { 'Idempotency-Key': 'k' };
const FORGOTTEN = [504, 'request-forgotten'];
const PUBLISH: PlainCommand = {
  kind: 'publish',
  topic: 'events',
  producer: undefined,
  messages: [{ contentType: '', body: '' }],
};

/** Returns the headers of a retry that has the default timeout of the SDKs. */
const retry = (ageMs: number, key = 'k') => ({
  'Idempotency-Key': key,
  'Idempotency-Age-Ms': String(ageMs),
  'RRMQ-Timeout-Ms': '1500',
});

async function start(version = VERSION_MAX): Promise<TopicCalls> {
  const t = new TopicCalls(await startNode({}, {}, version), 'orders');
  for (const topic of ['orders', 'events']) await t.node.group.run({ kind: 'create-topic', topic });
  return t;
}

/** Purges the topic, and then publishes a job that a second purge would delete. */
async function purgeAndPublish(t: TopicCalls): Promise<void> {
  await t.publish({ messages: [{ body: 1 }, { body: 2 }] });
  await t.post('purge', {}, KEY);
  await t.publish({ body: 'newer' });
}

const readyIn = ({ node }: TopicCalls) => node.group.machine.stats('orders')?.ready;

async function storeKeys(group: TestGroup, from: number, to: number): Promise<void> {
  for (let number = from; number < to; number += 1)
    group.propose(encodeCommand({ kind: 'once', key: `${number}`, command: PUBLISH }), () => {});
  await group.run({ kind: 'advance' });
}

describe.each([VERSION_MIN, VERSION_MAX])('a retry with an age at version %i', (version) => {
  it('gets the original response, whatever age it states', async () => {
    await using t = await start(version);
    await purgeAndPublish(t);
    t.node.group.nowMs += 240_000;
    for (const ageMs of [0, 240_000, 3_600_000])
      expect(json((await t.post('purge', {}, retry(ageMs))).text)).toMatchObject({ purged: 2 });
    expect(readyIn(t)).toBe(1);
  });

  it.each([0, 240_000])('runs if its first attempt never arrived %i ms ago', async (ageMs) => {
    await using t = await start(version);
    expect((await t.post('messages', { body: 1 }, retry(ageMs, 'p'))).status).toBeLessThan(300);
    expect(json((await t.post('purge', {}, retry(ageMs))).text)).toMatchObject({ purged: 1 });
  });

  it('runs if only older keys have expired', async () => {
    await using t = await start(version);
    await purgeAndPublish(t);
    t.node.group.nowMs += 300_000;
    await t.node.group.run({ kind: 'advance' });
    const { text } = await t.post('purge', {}, retry(200_000, 'other'));
    expect(json(text)).toMatchObject({ purged: 1 });
  });

  it.each<[string, number, (group: TestGroup) => unknown]>([
    ['is about to expire', 299_000, (group) => (group.nowMs += 299_000)],
    ['has expired in an idle cluster', 3_600_000, (group) => (group.nowMs += 3_600_000)],
    [
      'has expired and was removed',
      300_000,
      (group) => {
        group.nowMs += 300_000;
        return group.run({ kind: 'advance' });
      },
    ],
    ['has expired because the clocks jumped', 1000, (group) => group.beAhead(3_600_000)],
  ])('is refused if its key %s', async (_, ageMs, forget) => {
    await using t = await start(version);
    await purgeAndPublish(t);
    await forget(t.node.group);
    const { status, text } = await t.post('purge', {}, retry(ageMs));
    expect([status, json(text)]).toMatchObject([
      504,
      { code: 'request-forgotten', outcome: 'unknown' },
    ]);
    expect(readyIn(t)).toBe(1);
  });

  it('is refused only if its first attempt can be older than a recovery', async () => {
    await using t = await start(version);
    const { group } = t.node;
    await group.run({ kind: 'skip-ids', skip: planIdSkip(group.nowMs, 0) });
    group.nowMs += 60_000;
    expect(await refusal(t.post('purge', {}, retry(61_000)))).toEqual(FORGOTTEN);
    expect((await t.post('purge', {}, retry(40_000))).status).toBe(200);
  });

  it.each([
    'backup/resume',
    'topics/orders/pause',
    'topics/orders/resume',
    'schedules/nightly/pause',
    'schedules/nightly/resume',
  ])('to %s runs right after a recovery, unless it is older', async (path) => {
    await using t = await start(version);
    const { node } = t;
    await node.call('PUT', '/v1/schedules/nightly', { topic: 'orders', cron: '@daily' });
    await node.group.run({ kind: 'skip-ids', skip: planIdSkip(node.group.nowMs, 0) });
    node.group.nowMs += 3000;
    const send = (ageMs: number) => node.call('POST', `/v1/${path}`, undefined, retry(ageMs));
    expect(await refusal(send(3100))).toEqual(FORGOTTEN);
    expect((await send(100)).status).toBe(200);
    // A retry that can delete jobs keeps its margin.
    expect(await refusal(t.post('purge', {}, retry(100, 'other')))).toEqual(FORGOTTEN);
  });

  it('is refused if the response of a request without a command was dropped', async () => {
    await using t = await start(version);
    const limits = { ...INITIAL_BUDGET, resultBytes: 0 };
    const body = { action: 'delete', state: 'ready' };
    await t.node.group.run({ kind: 'set-budget', limits });
    await t.post('bulk', body, KEY);
    await t.post('bulk', body, { 'Idempotency-Key': 'other' });
    await t.publish({ body: 'newer' });
    expect(await refusal(t.post('bulk', body, retry(10)))).toEqual(FORGOTTEN);
    expect(readyIn(t)).toBe(1);
  });

  it('survives a flood of publishes because they have their own pool', async () => {
    await using t = await start(version);
    const { group } = t.node;
    const publish = (head: object) => refusal(t.post('messages', { body: 1 }, head));
    const expectPurge = async () => {
      const { text } = await t.post('purge', {}, retry(60_000));
      expect(json(text)).toMatchObject({ purged: 2 });
    };
    await purgeAndPublish(t);
    await t.publish({ body: 1 }, { 'Idempotency-Key': 'p' });
    await storeKeys(group, 0, 95_000);
    // The keys are still stored, but a few more publishes would evict them.
    await expectPurge();
    expect(await publish(retry(0, 'p'))).toEqual(FORGOTTEN);
    await storeKeys(group, 95_000, 100_001);
    group.nowMs += 60_000;
    await expectPurge();
    expect(await publish(retry(60_000, 'p'))).toEqual(FORGOTTEN);
    expect(readyIn(t)).toBe(2);
    await t.publish({ body: 1 }, retry(30_000, 'never-arrived'));
    expect(readyIn(t)).toBe(3);
  }, 120_000);
});

describe('a retry with an age', () => {
  it('is decided only after a quorum has confirmed the leader', async () => {
    await using t = await start();
    t.node.group.behaviour = 'hang';
    t.batches();
    const head = { ...retry(10), 'RRMQ-Timeout-Ms': '20' };
    expect(json((await t.post('messages', { body: 1 }, head)).text)).toMatchObject({
      code: 'not-committed-in-time',
    });
    expect(t.batches()).toEqual([]);
  });

  it('is rejected if the age is malformed', async () => {
    await using t = await start();
    expect(await refusal(t.post('purge', {}, retry(-1)))).toEqual([400, 'invalid-parameter']);
  });

  const producer = { 'Producer-Id': 'p', 'Producer-Epoch': '1', 'Producer-Sequence': '1' };

  it.each([
    ['a dry run', 'purge?dryRun=true', {}, {}],
    ['a publish with producer numbers', 'messages', { body: 1 }, producer],
    ['a receive', 'receive', { waitMs: 0 }, {}],
    ['an ack', 'ack', { tokens: [`${'x'.repeat(37)}A`] }, {}],
  ])('is never too old if it is %s', async (_, path, body, head) => {
    await using t = await start();
    const { status } = await t.post(path, body, { ...retry(3_600_000), ...head });
    expect(status).toBeLessThan(300);
  });
});

describe('the pool of an idempotency key', () => {
  const keyed = (Object.keys(v1Endpoints) as V1EndpointName[]).filter(
    (name) => repeatRuleOf(v1Endpoints[name]) === 'keyed',
  );

  // The leader relies on this when it decides whether a missing key may have been evicted.
  it.each(keyed)('follows from the access that %s needs', async (name) => {
    let group: TestGroup | undefined;
    await attempt(name, sampleRequests[name] ?? {}, {
      headers: KEY,
      prepare: (node) => (group = node.group).batches.splice(0),
    });
    const keys = group?.batches.flat().flatMap((each) => (each.kind === 'once' ? [each.key] : []));
    const pools = new Set(keys?.map((key) => group?.machine.request(key)?.isTraffic));
    expect([...pools]).toEqual([v1Endpoints[name].access === 'publish']);
  });

  it('is the same for the stored response of a duplicate publish', async () => {
    await using t = await start();
    const { batches, machine } = t.node.group;
    await t.publish({ body: 1, dedupId: 'd' });
    await t.publish({ body: 1, dedupId: 'd' }, KEY);
    const keys = batches.flat().flatMap((each) => (each.kind === 'once' ? [each.key] : []));
    expect(keys.map((key) => machine.request(key)?.isTraffic)).toEqual([true, true]);
  });
});
