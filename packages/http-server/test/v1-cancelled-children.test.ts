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
    await t.node.group.run({
      kind: 'remove',
      topic: 'orders',
      topicNumber: 1,
      sequences: [1],
      state: 'all',
    });
    const received = t.receive('failed');
    await until(() => t.node.server.waitingReceives > 0);
    expect(machine.stats('failed')?.ready).toBe(5);
    while (machine.isCancelling) await t.advance(0);
    expect(await received).toBeUndefined();
  });
});
