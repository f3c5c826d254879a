import { crc32 } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { JOB, JobCalls, RUN, SIGNAL } from './support/job-calls.ts';
import { SUSPEND, getChanges, leaseNew, listSteps, signal } from './support/step-calls.ts';

const TOTAL = { name: RUN.name, kind: RUN.kind };
const BEHIND = { ...RUN, after: 0, behind: true };
const DIFFERENCES = { differences: [{ ...TOTAL, difference: 'added' }] };

const append = (t: JobCalls, dedupId: string) =>
  t.send('POST', `${JOB}/signals`, { name: 'm', append: true, dedupId });

describe('a step', () => {
  it('shows `behind`, its difference, its generation and its usage', async () => {
    await using t = await JobCalls.start();
    const first = await leaseNew(t);
    await t.emit(first, ['x'.repeat(600_000)]);
    await t.record(first, [RUN]);
    await t.settle('reject', first);
    await t.redrive({ ids: ['1-1'], fromStep: RUN.name });
    await t.record(await t.lease(), [BEHIND], DIFFERENCES);
    expect(await listSteps(t)).toMatchObject({
      generation: 1,
      steps: [{ behind: true, difference: 'added', generation: 1, usage: 0.07 }],
    });
  });

  it('shows its rank, which needs a newer cluster', async () => {
    const rank = { call: 1, result: 2 };
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), [{ ...RUN, rank }]);
    expect(await listSteps(t)).toMatchObject({ steps: [{ rank }] });
    await using older = await JobCalls.start({}, {}, FEATURES.stepRanks - 1);
    const refusal = await older.record(await leaseNew(older), [{ ...RUN, rank }]);
    expect(refusal).toMatchObject({ code: 'member-outdated' });
  });

  it('shows the error that was thrown after it, which needs a newer cluster', async () => {
    const listing = { ...TOTAL, started: true, thrownAfter: 'Error: no' };
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [RUN]);
    const first = await t.record(token, [listing]);
    expect(JSON.stringify(first)).not.toContain('thrownAfter');
    const listed = await listSteps(t);
    expect(listed).toMatchObject({ steps: [{ phase: 'completed', thrownAfter: 'Error: no' }] });
    await t.record(token, [listing]);
    expect(await listSteps(t)).toEqual(listed);
    await using older = await JobCalls.start({}, {}, FEATURES.thrownErrors - 1);
    const refusal = await older.record(await leaseNew(older), [listing]);
    expect(refusal).toMatchObject({ code: 'member-outdated' });
  });

  it('is recorded with the preference that the SDKs of release 0.2.0 send', async () => {
    await using t = await JobCalls.start();
    const body = { token: await leaseNew(t), steps: [{ ...RUN, after: 0 }] };
    await t.ok('POST', 'topics/orders/steps', body, { Prefer: 'steps=strict' });
    expect(await listSteps(t)).toMatchObject({ steps: [{ phase: 'completed' }] });
  });

  it('shows its guard, which needs a newer cluster', async () => {
    const steps = [{ ...TOTAL, guarded: 'removed' }];
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), steps);
    expect(await listSteps(t)).toMatchObject({ steps });
    await using older = await JobCalls.start({}, {}, FEATURES.strictSteps - 1);
    const refusal = await older.record(await leaseNew(older), steps);
    expect(refusal).toMatchObject({ code: 'member-outdated' });
  });

  it('is reopened only after the failure that has exhausted it', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const failure = { ...TOTAL, error: { message: 'no' }, attempt: 2 };
    await t.record(token, [{ ...failure, exhausted: true }]);
    await t.record(token, [{ ...failure, attempt: 1, reopen: true }]);
    expect(await listSteps(t)).toMatchObject({ steps: [{ phase: 'exhausted' }] });
    await t.record(token, [{ ...failure, reopen: true }]);
    expect(await listSteps(t)).toMatchObject({ steps: [{ phase: 'failed', failures: 2 }] });
  });

  it('shows that it is closed, which needs a newer cluster', async () => {
    const steps = [{ ...SIGNAL, closed: true }];
    await using t = await JobCalls.start();
    await t.record(await leaseNew(t), steps);
    expect(await listSteps(t)).toMatchObject({ steps: [{ phase: 'timed-out', closed: true }] });
    await using older = await JobCalls.start({}, {}, FEATURES.closedWaits - 1);
    const refusal = await older.record(await leaseNew(older), steps);
    expect(refusal).toMatchObject({ code: 'member-outdated' });
  });

  it('cannot have `behind` or a difference in an older cluster', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.stepDifferences - 1);
    const token = await leaseNew(t);
    const jobs = [{ steps: [BEHIND] }, { steps: [RUN], afterRevision: 0, ...DIFFERENCES }];
    for (const job of jobs) {
      const batch = {
        jobs: [
          { token, steps: [SIGNAL] },
          { token, ...job },
        ],
      };
      expect([
        await t.send('POST', 'topics/orders/steps', { token, ...job }),
        await t.send('POST', 'topics/orders/steps/batch', batch),
      ]).toMatchObject([{ code: 'member-outdated' }, { code: 'member-outdated' }]);
    }
    expect((await listSteps(t)).steps).toEqual([]);
  });
});

describe('a job that is moved to another topic', () => {
  it('has its steps, its first publish time and the checksums of its output there', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    const token = await leaseNew(t);
    const { publishedAt } = await t.get(JOB);
    await t.emit(token, ['started']);
    await t.record(token, [RUN]);
    await t.advance(1000);
    await t.settle('reject', token);
    expect(await listSteps(t)).toMatchObject({
      deadLetterTopic: 'failed',
      steps: [{ recordedIn: 'orders' }],
    });
    expect(await t.get(`${JOB}/output/checksums`)).toEqual({ checksums: [] });

    await t.ok('POST', 'topics/failed/moves', { to: 'mails' });
    const { deadLetterTopic, steps } = await listSteps(t);
    expect([deadLetterTopic, steps]).toMatchObject([
      undefined,
      [{ recordedIn: 'mails', result: 12 }],
    ]);
    expect(await t.get(`${JOB}/output/checksums`)).toEqual({ checksums: [crc32('"started"')] });
    expect(await t.receive('mails')).toMatchObject({ originalPublishedAt: publishedAt });
  });

  it('forgets the steps that a dry run with `fromStep` lists', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [{ ...RUN, name: 'reserve' }, RUN]);
    await t.settle('reject', token);
    const body = {
      action: 'redrive',
      state: 'dead',
      ids: ['1-1'],
      to: 'mails',
      fromStep: RUN.name,
    };
    expect(await t.ok('POST', 'topics/orders/bulk?dryRun=true', body)).toMatchObject({
      forgottenSteps: [{ steps: [TOTAL] }],
    });
    await t.ok('POST', 'topics/orders/bulk', body);
    expect((await listSteps(t)).steps).toMatchObject([{ name: 'reserve', recordedIn: 'mails' }]);
  });
});

it('a suspended job that is rejected is listed as stopped, although no step has changed', async () => {
  await using t = await JobCalls.start();
  await t.record(await leaseNew(t), [SIGNAL], SUSPEND);
  const jobs = [{ id: '1-1', afterRevision: (await listSteps(t)).revision }];
  expect(await getChanges(t, { jobs })).toEqual({ jobs: [] });
  await t.node.group.run({
    kind: 'remove',
    topic: 'orders',
    topicNumber: 1,
    sequences: [1],
    state: 'all',
    rejectedFor: 'stopped',
  });
  expect(await getChanges(t, { jobs })).toMatchObject({
    jobs: [{ stopped: true, changes: { steps: [] } }],
  });
});

it('a job whose output is nearly full refuses a new appended signal, and says why', async () => {
  await using t = await JobCalls.start();
  const token = await leaseNew(t);
  await append(t, 'first');
  await t.record(token, [{ name: 'm#1', kind: 'signal', queue: 'm' }]);
  await t.emit(
    token,
    Array.from({ length: 8 }, () => 'x'.repeat(950_000)),
  );
  const { code, detail } = await append(t, 'second');
  expect(code).toBe('signal-too-late');
  expect(detail).toMatch(
    /has used 7600272 of its 8388608 bytes of output.*Send the signal to a new job/,
  );
  expect([await append(t, 'first'), await signal(t)]).toEqual([
    { duplicate: true },
    { duplicate: false },
  ]);
});
