import { describe, expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls } from './support/job-calls.ts';

const callsTo = (topic: string, length = 5) =>
  Array.from({ length }, (_, at) => ({
    ...CALL,
    name: `child ${at}`,
    message: { topic, body: at },
  }));

/** Starts a job with children in `mails` and grandchildren in `failed`. An entry can cancel only two of them. */
async function startFamily() {
  const t = await JobCalls.start();
  await t.publish();
  await t.record(await t.lease(), callsTo('mails'), { suspend: true });
  await t.ok('POST', 'topics/mails/steps', {
    token: await t.lease('mails'),
    steps: callsTo('failed'),
  });
  await t.node.group.run({
    kind: 'set-budget',
    limits: { steps: 2, bytes: 2 ** 20, resultBytes: 2 ** 20 },
  });
  return t;
}

const REMOVE_JOB = {
  kind: 'remove',
  topic: 'orders',
  topicNumber: 1,
  sequences: [1],
  state: 'all',
} as const;

describe('the descendants of a removed job', () => {
  it.each([
    ['DELETE', JOB, undefined],
    ['DELETE', 'flows/flow-1', undefined],
    ['DELETE', 'topics/orders', undefined],
    ['POST', 'topics/orders/purge', {}],
    ['POST', 'bulk', { action: 'delete', state: 'waiting' }],
  ])('are gone when %s %s is confirmed', async (method, path, body) => {
    await using t = await startFamily();
    expect(await t.send(method, path, body)).not.toHaveProperty('code');
    for (const topic of ['mails', 'failed'])
      expect(await t.get(`topics/${topic}`)).toMatchObject({ stats: { discarded: { purged: 5 } } });
  });

  it('are not delivered while their cancellation continues in the background', async () => {
    await using t = await startFamily();
    const { machine } = t.node.group;
    await t.node.group.run(REMOVE_JOB);
    expect(machine.stats('failed')?.ready).toBe(5);
    expect(await t.receive('failed')).toBeUndefined();
    expect(machine.stats('failed')?.discarded.purged).toBe(5);
  });

  it('do not keep a request with next=report waiting, which has reserved shared slots', async () => {
    await using t = await startFamily();
    await t.node.group.run(REMOVE_JOB);
    const receive = () =>
      t.send('POST', 'topics/failed/receive', { waitMs: 0 }, { Prefer: 'next=report' });
    expect(await receive()).toMatchObject({ messages: [], nextInMs: 0 });
    expect(await receive()).toEqual({ settled: [], messages: [] });
  });

  it('do not hold up the other jobs of their topic', async () => {
    await using t = await startFamily();
    await t.ok('POST', 'topics/mails/messages', { body: 'other', key: 'other' });
    await t.node.group.run(REMOVE_JOB);
    expect(await t.receive('mails')).toMatchObject({ body: 'other' });
    expect(t.node.group.machine.stats('failed')?.ready).toBe(5);
  });

  it('do not hold up the deliveries and cancellations of unrelated topics', async () => {
    await using t = await startFamily();
    const { group } = t.node;
    for (const topic of ['flows', 'plain']) await group.run({ kind: 'create-topic', topic });
    await t.ok('POST', 'flows', { messages: [{ name: 'only', topic: 'flows', body: 1 }] });
    await t.ok('POST', 'topics/plain/messages', { body: 1 });
    await group.run(REMOVE_JOB);
    expect(await t.receive('flows')).toMatchObject({ body: 1 });
    expect(await t.send('DELETE', 'topics/plain/messages/5-1')).not.toHaveProperty('code');
    expect(group.machine.stats('failed')?.ready).toBe(5);
  });

  it('are not waited for by the cancellation of a job with children in the same topic', async () => {
    await using t = await JobCalls.start();
    const { group } = t.node;
    for (const count of [200, 5]) {
      await t.publish();
      await t.record(await t.lease(), callsTo('mails', count), { suspend: true });
    }
    await group.run({
      kind: 'set-budget',
      limits: { steps: 40, bytes: 2 ** 20, resultBytes: 2 ** 20 },
    });
    await group.run(REMOVE_JOB);
    await t.advance(10);
    const before = group.machine.stats('mails')?.ready ?? 0;
    expect(await t.send('DELETE', 'topics/orders/messages/1-2')).toMatchObject({
      cascade: [{ topic: 'mails', deleted: 5 }],
    });
    expect(before).toBeGreaterThan(100);
    expect(group.machine.stats('mails')?.ready).toBe(before - 5);
  });

  it('are not delivered from a topic that they or their parent have moved to', async () => {
    await using t = await startFamily();
    const { group } = t.node;
    for (const topic of ['parents', 'children']) await group.run({ kind: 'create-topic', topic });
    for (const [topic, topicNumber, to] of [
      ['failed', 3, 'children'],
      ['orders', 1, 'parents'],
    ] as const) {
      await group.run({ ...REMOVE_JOB, topic, topicNumber, rejectedFor: 'moved' });
      await t.ok('POST', `topics/${topic}/dead/redrive`, { to });
    }
    await group.run({ ...REMOVE_JOB, topic: 'parents', topicNumber: 4 });
    expect(group.machine.stats('children')?.ready).toBe(1);
    expect(await t.receive('children')).toBeUndefined();
    expect(group.machine.stats('children')?.discarded.purged).toBe(1);
  });
});
