import { describe, expect, it } from '@jest/globals';
import { JOB, JobCalls } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const getResults = (t: JobCalls, body: object, head?: object) =>
  t.send('POST', 'topics/orders/results', body, head);

describe('getting the results of several jobs', () => {
  it.each<[string, (t: JobCalls) => Promise<unknown>, object[]]>([
    ['completes', (t) => t.complete(null), [{ id: '1-1', result: null }]],
    ['completes without a result', (t) => t.complete(undefined), [{ id: '1-1' }]],
    ['fails', (t) => t.fail(), []],
    ['expires', (t) => t.advance(1000), []],
    ['is cancelled', (t) => t.ok('DELETE', JOB), []],
  ])('waits until the first job %s', async (_, finish, completed) => {
    await using t = await JobCalls.start();
    await t.publish({ ttlMs: 1000 });
    await t.publish();
    const results = getResults(t, { ids: ['1-1', '1-2'], waitMs: 55_000 });
    await until(() => t.node.server.outcomeWaits === 1);
    await finish(t);
    expect(await results).toEqual({ completed, unfinished: ['1-2'] });
  });

  it('finds a job after a redrive, and after retention has removed it', async () => {
    await using t = await JobCalls.start({ retention: { maxMessages: 1 } });
    await t.publish();
    await t.fail();
    await t.redrive();
    await t.complete('first');
    await t.publish({ dedupId: 'd' });
    await t.complete('second');
    expect(await getResults(t, { ids: ['1-1', 'dedup:d', '1-99', '"'] })).toEqual({
      completed: [
        { id: '1-1', result: 'first' },
        { id: 'dedup:d', result: 'second' },
      ],
      unfinished: [],
    });
  });

  it("returns no result from a topic outside the token's scopes", async () => {
    await using t = await JobCalls.start();
    await t.ok('PATCH', 'topics/mails', { retention: { maxMessages: 10 } });
    await t.publish();
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    await t.complete('secret', 'mails');
    const body = { ids: ['1-1', '2-1'] };
    expect(await getResults(t, body)).toMatchObject({ completed: [{ result: 'secret' }] });
    expect(await getResults(t, body, await bearerOf(t.node, 'receive:orders'))).toEqual({
      completed: [],
      unfinished: [],
    });
  });

  it('needs a read barrier only on a follower', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const { group } = t.node;
    const { reads } = group;
    expect(await getResults(t, { ids: ['1-1'] })).toEqual({ completed: [], unfinished: ['1-1'] });
    expect(group.reads).toBe(reads);
    group.overrides = { role: 'follower' };
    await getResults(t, { ids: ['1-1'] });
    expect(group.reads).toBe(reads + 1);
  });
});
