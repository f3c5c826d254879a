import { describe, expect, it } from '@jest/globals';
import { CALL, JOB, JobCalls, type Json, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import { FAILED, getChanges, leaseNew, listSteps, readField } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const REDRIVE = { action: 'redrive', state: 'dead' };
const PARKS = { deadLetterTo: { topic: 'failed' } };
const RERUN = { ids: ['1-1'], fromStep: 'ship' };
const DRY_RUN = '?dryRun=true';
const GRANDCHILD = { ...CALL, message: { topic: 'failed', body: 1, delayMs: 1000 } };

/** Sends the steps of a bulk redrive, and returns the first response that has a match or an error. */
async function bulk(t: JobCalls, body: object, query = '', head?: object): Promise<Json> {
  const step = await t.send('POST', `topics/orders/bulk${query}`, { ...REDRIVE, ...body }, head);
  const { matched, nextCursor: cursor } = step;
  return matched === 0 && cursor !== null ? bulk(t, { ...body, cursor }, query, head) : step;
}

const redrive = (t: JobCalls, body: object, query = '', head?: object): Promise<Json> =>
  t.send('POST', `topics/orders/dead/redrive${query}`, body, head);

/** Fails a job that has a dead child before the step `ship`, and a child with its own child after that step. */
async function failJob(t: JobCalls, isParked: boolean): Promise<void> {
  const token = await leaseNew(t);
  const record = (steps: object[]) => t.record(token, steps, { ordered: true });
  await record([RUN, { ...CALL, name: 'early' }]);
  await t.fail('mails');
  // A job that dies of a child is not moved to the dead-letter topic.
  if (isParked) await record([{ ...FAILED, name: 'early', kind: 'call', caught: true }]);
  await record([{ ...FAILED, exhausted: true }]);
  await t.ok('POST', `${JOB}/signals`, { name: SIGNAL.name });
  await record([CALL, SLEEP]);
  await t.ok('POST', 'topics/mails/steps', { token: await t.lease('mails'), steps: [GRANDCHILD] });
  await t.settle('reject', token);
}

describe.each([
  ['a dead letter', {}, redrive],
  ['a dead letter in bulk', {}, bulk],
  ['a job in a dead-letter topic', PARKS, bulk],
])('rerunning %s from a step', (_, settings, send) => {
  const isParked = settings === PARKS;

  it('does what its dry run says', async () => {
    await using t = await JobCalls.start(settings);
    await failJob(t, isParked);
    const before = await listSteps(t);
    const { forgottenSteps, cascade } = await send(t, RERUN, DRY_RUN);
    expect(await listSteps(t)).toEqual(before);
    const steps = [FAILED, CALL, SLEEP].map(({ name, kind }) => ({
      name,
      kind,
      recordedIn: 'orders',
      ...(kind === 'call' && { children: { total: 1, completed: 0, failed: 0 } }),
    }));
    expect(forgottenSteps).toEqual([{ id: '1-1', steps }]);
    expect(cascade).toEqual([
      { topic: 'mails', deleted: 1, failed: 0, redriven: isParked ? 0 : 1 },
      { topic: 'failed', deleted: 1, failed: 0, redriven: 0 },
    ]);
    expect(await send(t, RERUN)).toMatchObject({ cascade });
    await t.advance(0);
    expect(await readField(t, 'phase')).toEqual({
      total: 'completed',
      early: isParked ? 'caught' : 'pending',
      approved: 'kept',
    });
    const paths = [JOB, 'topics/mails/messages/2-2', 'topics/failed/messages/3-1'];
    expect(await Promise.all(paths.map((path) => t.state(path)))).toEqual([
      'ready',
      'unknown-message',
      'unknown-message',
    ]);
  });

  it('lets the job record the forgotten steps again, and shows them nowhere', async () => {
    await using t = await JobCalls.start(settings);
    await failJob(t, isParked);
    await send(t, RERUN);
    await t.advance(0);
    await t.record(await t.lease(), [{ ...RUN, name: 'ship' }], { ordered: true });
    const steps = ['total', 'early', 'ship', 'approved'].map((name) => ({ name }));
    using stream = await t.watch(JOB);
    expect(await stream.next()).toMatchObject({ steps });
    expect(await listSteps(t)).toMatchObject({ steps });
    expect(await t.get('flows/flow-1')).toMatchObject({ size: 5, steps: [{}, ...steps] });
    expect(await t.get('flows/flow-1/steps/ship')).toMatchObject({ result: 12 });
    expect(await t.state('flows/flow-1/steps/pause')).toBe('unknown-step');
    const changes = await getChanges(t, { jobs: [{ id: '1-1', afterRevision: 0 }] });
    expect(JSON.stringify(changes)).not.toContain(SLEEP.name);
  });

  it.each(['', DRY_RUN])('changes nothing if one job lacks the step (%j)', async (query) => {
    await using t = await JobCalls.start(settings);
    await failJob(t, isParked);
    await t.publish();
    await t.fail();
    const before = await listSteps(t);
    const body = { ...RERUN, ids: ['1-1', '1-2'] };
    const error = { code: 'unknown-step', detail: expect.stringMatching(/"1-2".*"ship"/) };
    expect(await send(t, body, query)).toMatchObject(error);
    expect(await redrive(t, body, query)).toMatchObject(error);
    expect(await send(t, { ...body, to: 'mails' }, query)).toMatchObject(error);
    expect([await t.state(JOB), await listSteps(t)]).toEqual(['dead', before]);
  });

  it('keeps the steps if the topic does not take the job', async () => {
    await using t = await JobCalls.start(settings);
    await failJob(t, isParked);
    await t.ok('POST', 'topics/orders/pause', { publishing: true, receiving: true });
    const before = await listSteps(t);
    expect(await send(t, RERUN, DRY_RUN)).not.toHaveProperty('cascade');
    await send(t, RERUN);
    expect(await listSteps(t)).toEqual(before);
  });

  it('can be repeated with an idempotency key', async () => {
    await using t = await JobCalls.start(settings);
    await failJob(t, isParked);
    const head = { 'Idempotency-Key': 'rerun' };
    const first = await send(t, RERUN, '', head);
    await t.advance(0);
    await t.fail();
    expect(await send(t, RERUN, '', head)).toEqual(first);
    expect(await t.state(JOB)).toBe('dead');
  });

  it('names the steps only to a token that may read them', async () => {
    await using t = await JobCalls.start(settings);
    await failJob(t, isParked);
    const head = await bearerOf(t.node, 'manage:orders', 'manage:failed');
    const reply = await send(t, RERUN, DRY_RUN, head);
    expect(reply).toMatchObject({ cascade: [{ topic: null }, { topic: 'failed' }] });
    expect(reply).not.toHaveProperty('forgottenSteps');
  });
});

it('`fromStep` needs a redrive by IDs', async () => {
  await using t = await JobCalls.start();
  const responses = await Promise.all([
    redrive(t, { fromStep: 'ship' }),
    redrive(t, { ...RERUN, fromStep: '' }),
    bulk(t, { fromStep: 'ship' }),
    bulk(t, { ...RERUN, action: 'delete' }),
    t.send('POST', 'bulk', { ...REDRIVE, fromStep: 'ship' }),
  ]);
  expect(responses.map(({ code }) => code)).toEqual(responses.map(() => 'invalid-body'));
});

it('`fromStep` is refused for a job together with its descendant', async () => {
  await using t = await JobCalls.start();
  const child = { ...CALL, name: 'ship', message: { topic: 'orders', body: 1 } };
  await t.publish();
  for (const step of [child, child, FAILED]) {
    const token = await t.lease();
    await t.record(token, [step]);
    await t.settle('reject', token);
  }
  const body = { ...RERUN, ids: ['1-3', '1-1'] };
  const error = { code: 'invalid-body', detail: expect.stringMatching(/"1-1".*"1-3"/) };
  expect([await redrive(t, body), await bulk(t, body)]).toMatchObject([error, error]);
  expect(await redrive(t, { ...RERUN, ids: ['1-3'] })).toMatchObject({ moved: 1 });
});
