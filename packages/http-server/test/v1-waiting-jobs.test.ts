import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import type { PeekedBody } from '@rrmq/contract/internal';
import { CALL, JobCalls, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import { SUSPEND, getChanges, leaseNew, readField } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const DOWN = 'The provider is unavailable';
const HOUR_MS = 3_600_000;

const charge = (attempt = 1, name = 'charge') => ({
  name,
  kind: 'run',
  error: { message: DOWN },
  attempt,
  retryInMs: HOUR_MS,
});

/** Publishes a job for each list of steps, and suspends the job with those steps. */
async function suspend(t: JobCalls, ...jobs: readonly object[][]): Promise<void> {
  for (const steps of jobs) await t.record(await leaseNew(t), steps, SUSPEND);
}

const list = async (t: JobCalls, query: string): Promise<PeekedBody[]> =>
  v1Endpoints.peekMessages.replies[200].parse(await t.get(`topics/orders/messages?${query}`))
    .messages;

const ids = async (t: JobCalls, query: string): Promise<string[]> =>
  (await list(t, query)).map(({ id }) => id);

const bulk = (t: JobCalls, body: object, head?: object) =>
  t.send('POST', 'topics/orders/bulk', body, head);

const RUN_NOW = { action: 'run-now', state: 'step-retrying' };

describe('a waiting job', () => {
  it('lists its open steps with their kinds, deadlines and errors', async () => {
    await using t = await JobCalls.start();
    const queued = { name: 'chat-1', kind: 'signal', queue: 'chat' };
    await suspend(t, [RUN, { ...SIGNAL, timeoutMs: 1000 }, SLEEP, CALL, charge(), queued]);
    expect((await list(t, 'state=waiting'))[0]?.waitsFor).toEqual([
      { name: 'approved', kind: 'signal', until: '2026-01-01T00:00:01.000Z' },
      { name: 'pause', kind: 'sleep', until: '2026-01-01T00:00:05.000Z' },
      { name: 'mail', kind: 'call' },
      { name: 'charge', kind: 'run', until: '2026-01-01T01:00:00.000Z', error: DOWN },
      { name: 'chat', kind: 'signal' },
    ]);
    for (const name of ['approved', 'pause', 'mail', 'charge', 'chat'])
      expect(await ids(t, `waitsFor=${name}`)).toEqual(['1-1']);
    for (const name of ['total', 'approve']) expect(await ids(t, `waitsFor=${name}`)).toEqual([]);
    const { text } = await t.node.call('GET', '/v1/topics/orders/export?waitsFor=approved');
    expect(JSON.parse(text)).not.toHaveProperty('waitsFor');
  });

  it('lists the unfinished dependencies of a flow step', async () => {
    await using t = await JobCalls.start();
    const step = (name: string, topic: string, after: string[] = []) => ({
      name,
      topic,
      body: 1,
      after,
    });
    await t.ok('POST', 'flows', {
      messages: [step('a', 'mails'), step('b', 'mails'), step('c', 'orders', ['a', 'b'])],
    });
    await t.complete(1, 'mails');
    expect(await list(t, 'waitsFor=b')).toMatchObject([
      { waitsFor: [{ name: 'b', kind: 'dependency' }] },
    ]);
    expect(await ids(t, 'waitsFor=a')).toEqual([]);
  });

  it('lists at most 20 steps, but is found by any of them', async () => {
    await using t = await JobCalls.start();
    const sleeps = Array.from({ length: 50 }, (_, at) => ({ ...SLEEP, name: `pause-${at}` }));
    await suspend(t, sleeps.toSpliced(25, 0, charge() as never));
    const [job] = await list(t, 'waitsFor=pause-25');
    expect([job?.waitsFor?.length, job?.waitingFor]).toEqual([20, 51]);
    expect(await ids(t, 'state=step-retrying')).toEqual(['1-1']);
  });

  it('is counted, searched and changed by what it waits for', async () => {
    await using t = await JobCalls.start();
    await suspend(t, [SIGNAL], [SLEEP], [RUN, SIGNAL]);
    expect(await t.get('count?waitsFor=approved')).toEqual({ count: 2, complete: true });
    expect(await t.get('search?waitsFor=pause')).toMatchObject({
      messages: [{ id: '1-2' }],
      flows: [],
    });
    const body = { action: 'delete', state: 'all', filter: { waitsFor: 'approved' } };
    const manager = await bearerOf(t.node, 'manage:orders');
    expect(await bulk(t, body, manager)).toMatchObject({ code: 'forbidden' });
    expect(await bulk(t, body)).toMatchObject({ changed: 2 });
    expect(await ids(t, 'state=all')).toEqual(['1-2']);
  });
});

describe('a job whose step waits for a retry', () => {
  it('has a state and root causes of its own', async () => {
    await using t = await JobCalls.start();
    await suspend(t, [SIGNAL], [RUN, charge()], [SLEEP], [charge(), SIGNAL]);
    const cause = encodeURIComponent(DOWN);
    for (const query of [
      'state=step-retrying',
      `state=step-retrying&cause=${cause}`,
      'waitsFor=charge&reason=provider',
      'state=all&search=provider',
    ])
      expect(await ids(t, query)).toEqual(['1-2', '1-4']);
    expect(await ids(t, 'state=step-retrying&order=newest')).toEqual(['1-4', '1-2']);
    expect(await t.get('count?state=step-retrying')).toEqual({ count: 2, complete: true });
    const causes = await t.get('dead/causes');
    expect(causes).toMatchObject({ stepRetrying: { causes: [{ reason: DOWN, count: 2 }] } });
    expect(causes).not.toHaveProperty('retrying');
    const stranger = await bearerOf(t.node, 'receive:mails');
    expect(await t.get('dead/causes', stranger)).not.toHaveProperty('stepRetrying');
  });

  it.each([
    { state: 'retrying' },
    { state: 'all', filter: { reason: 'provider' } },
    { state: 'all', search: 'provider' },
    { state: 'waiting', filter: { cause: DOWN } },
  ])('is not deleted by %j', async (selection) => {
    await using t = await JobCalls.start();
    await suspend(t, [charge()]);
    expect(await bulk(t, { action: 'delete', ...selection })).toMatchObject({ matched: 0 });
  });

  it('is found again after an earlier search has passed over the job', async () => {
    await using t = await JobCalls.start();
    await suspend(t, [SLEEP]);
    expect(await ids(t, 'state=step-retrying')).toEqual([]);
    await t.advance(SLEEP.sleepMs);
    await t.record(await t.lease(), [charge()], SUSPEND);
    expect(await ids(t, 'state=step-retrying')).toEqual(['1-1']);
  });

  it('runs now without losing an attempt, as often as an operator asks', async () => {
    await using t = await JobCalls.start();
    await suspend(t, [charge(), charge(1, 'reserve')], [SIGNAL]);
    for (const attempt of [2, 3]) {
      const { revision } = await t.get('topics/orders/messages/1-1/steps');
      expect(await bulk(t, RUN_NOW)).toMatchObject({ matched: 1, changed: 1 });
      expect(await ids(t, 'state=ready')).toEqual(['1-1']);
      expect(await readField(t, 'failures')).toMatchObject({ charge: attempt - 1 });
      // A worker that has kept the steps fetches only the changes.
      const due = [{ name: 'charge', phase: 'due' }, { name: 'reserve', phase: 'due' }, {}];
      expect(await getChanges(t, { jobs: [{ id: '1-1', afterRevision: revision }] })).toMatchObject(
        {
          jobs: [{ changes: { steps: due } }],
        },
      );
      const steps = [charge(attempt), charge(attempt, 'reserve')];
      await t.record(await t.lease(), steps, { ...SUSPEND, ordered: true });
      expect(await readField(t, 'phase')).toMatchObject({ charge: 'retrying' });
    }
  });

  it('runs now for a search of its error, but not for a token that may only publish', async () => {
    await using t = await JobCalls.start();
    await suspend(t, [charge()]);
    const publisher = await bearerOf(t.node, 'publish:orders');
    const signal = { name: 'rrmq:run-now:1' };
    expect(
      await t.send('POST', 'topics/orders/messages/1-1/signals', signal, publisher),
    ).toMatchObject({ code: 'forbidden' });
    expect(await bulk(t, { ...RUN_NOW, search: 'provider' })).toMatchObject({ changed: 1 });
  });

  it('becomes ready in a paused topic, and stays due on another node', async () => {
    await using t = await JobCalls.start();
    await suspend(t, [charge()], [charge()]);
    await t.ok('POST', 'topics/orders/pause', { receiving: true });
    expect(await t.ok('POST', 'bulk', RUN_NOW)).toMatchObject({ changed: 2 });
    await using next = await JobCalls.start();
    await (
      await next.node.group.install(t.node.group)
    )();
    expect(await ids(next, 'state=ready')).toEqual(['1-1', '1-2']);
    expect(await readField(next, 'phase')).toMatchObject({ charge: 'due' });
  });
});
