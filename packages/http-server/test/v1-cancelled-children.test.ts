import { describe, expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';

const callsTo = (topic: string) =>
  Array.from({ length: 5 }, (_, at) => ({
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

/** Returns the topics that deliver nothing for now. */
function listHeld({ node: { group } }: JobCalls): string[] {
  const names = Array.from(group.machine.topicsAfter(0), ({ name }) => name);
  return names.filter((name) => group.machine.isPurging(name));
}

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
    const received = t.receive('failed');
    await until(() => t.node.server.waitingReceives > 0);
    expect(machine.stats('failed')?.ready).toBe(5);
    while (machine.isCancelling) await t.advance(0);
    expect(await received).toBeUndefined();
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
    expect(listHeld(t)).toEqual(['mails', 'failed']);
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
    expect(listHeld(t)).toEqual(expect.arrayContaining(['mails', 'failed', 'children']));
  });
});
