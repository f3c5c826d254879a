import { describe, expect, it } from '@jest/globals';
import { JobCalls, type Json } from './support/job-calls.ts';

const TEXT = 'x'.repeat(10_000);

/** Leases a new job that has a step result and output of 10 KB each. */
async function startJob(t: JobCalls): Promise<string> {
  await t.publish();
  const token = await t.lease();
  await t.ok('POST', 'topics/orders/steps', {
    token,
    steps: [{ name: 'tool', kind: 'run', result: TEXT }],
  });
  await t.ok('POST', 'topics/orders/output', {
    jobs: [{ token, offset: 0, events: [{ value: TEXT }] }],
  });
  return token;
}

const statsOf = async (t: JobCalls) => (await t.get('topics/orders'))['stats'] as Json;

describe('the sizes of a topic', () => {
  it('include the steps and output of unfinished, dead, completed and removed jobs', async () => {
    await using t = await JobCalls.start({ retention: { maxBytes: 30_000 } });
    for (const action of ['ack', 'ack', 'reject']) await t.settle(action, await startJob(t));
    await startJob(t);
    const stats = await statsOf(t);
    const sizes = ['bytes', 'deadBytes', 'completedBytes', 'flowBytes'].map((name) =>
      Number(stats[name]),
    );
    expect(sizes.map((bytes) => Math.floor(bytes / 10_000))).toEqual([2, 2, 2, 2]);
    expect(stats).toMatchObject({
      completed: 1,
      jobData: { unfinished: Number(stats['bytes']) - '"order"'.length },
    });
    const { text } = await t.node.call('GET', '/metrics');
    expect(text).toContain(
      `rrmq_topic_stored_bytes{topic="orders"} ${sizes.reduce((a, b) => a + b)}`,
    );
  });
});

describe('on a full disk', () => {
  const LOWER = { retention: { maxBytes: 1 } };

  it.each([
    ['PATCH', '', LOWER, 'completed'],
    ['PUT', '', LOWER, 'completed'],
    ['PATCH', '', { retention: { completedMs: 1000 } }, 'completed'],
    ['PATCH', '', { retention: null }, 'completed'],
    ['PATCH', '', { deadRetention: { maxMessages: 0 } }, 'dead'],
    ['PATCH', '', { deadRetention: { maxAgeMs: 1000 } }, 'dead'],
    ['POST', '/purge', { state: 'completed' }, 'completed'],
    ['POST', '/purge', { state: 'dead' }, 'dead'],
  ])('%s%s with %j frees the space of the %s jobs', async (method, path, body, state) => {
    await using t = await JobCalls.start();
    for (const action of ['ack', 'reject']) await t.settle(action, await startJob(t));
    t.node.group.behaviour = 'disk-full';
    expect(await t.send('POST', 'topics/orders/messages', { body: 1 })).toMatchObject({
      code: 'disk-full',
    });
    await t.ok(method, `topics/orders${path}`, body, { 'Idempotency-Key': 'k' });
    t.node.group.behaviour = 'commit';
    for (const waitMs of [2000, 60_000]) await t.advance(waitMs);
    const stats = await statsOf(t);
    expect([stats[state], stats[`${state}Bytes`], stats['flowBytes']]).toEqual([0, 0, undefined]);
  });

  it('a topic accepts a lower time to live and lower limits, but no topic can be created', async () => {
    await using t = await JobCalls.start();
    t.node.group.behaviour = 'disk-full';
    const settings = { ttlMs: 1000, dedupMs: 1000, limits: { maxBytes: 1000 } };
    expect(await t.ok('PATCH', 'topics/orders', settings)).toMatchObject({ settings });
    expect(await t.send('PUT', 'topics/new', {})).toMatchObject({ code: 'disk-full' });
  });
});
