import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { CALL, JOB, JobCalls, type Json, RETENTION } from './support/job-calls.ts';

const FORMER = FEATURES.stableIds - 1;
const MOVED = 'topics/mails/messages/1-1';
const FAILED_STEP = { name: 'charge', kind: 'run', error: { name: 'Error', message: 'declined' } };
const EXHAUSTED = { ...FAILED_STEP, attempt: 1, exhausted: true };

/** Starts a node whose only job has been redriven from `orders` to `mails`. */
async function startMoved(version?: number): Promise<JobCalls> {
  const t = await JobCalls.start({}, {}, version);
  await t.ok('PATCH', 'topics/mails', RETENTION);
  await t.publish();
  await t.fail();
  await t.redrive({ to: 'mails' });
  return t;
}

const finalize = (t: JobCalls) =>
  t.node.group.run({ kind: 'raise-version', version: FEATURES.stableIds });

const readText = async (t: JobCalls, path: string): Promise<string> =>
  (await t.node.call('GET', `/v1/${path}`)).text;

describe('the ID of a redriven job', () => {
  it.each([
    'topics/mails/messages?state=dead',
    'topics/mails/export?state=dead',
    'topics/mails/dead/reasons',
    `${MOVED}/diagnosis`,
    `${MOVED}/watch`,
    `${MOVED}/output`,
    'search?search=order',
    MOVED,
    JOB,
  ])('is the only ID in %s', async (path) => {
    await using t = await startMoved();
    await t.fail('mails');
    const text = await readText(t, path);
    expect(new Set(text.match(/(?<=[" ])\d-\d(?=[" ])/g))).toEqual(new Set(['1-1']));
  });

  it('is in its delivery and in the list of workers', async () => {
    await using t = await startMoved();
    const delivery = await t.receive('mails');
    expect(delivery).toMatchObject({ id: '1-1', originalId: '1-1', redrives: 1 });
    expect(await readText(t, 'workers')).toContain('"ids":["1-1"]');
  });

  it('is in its flow, in its parent and in the reason of a dependent step', async () => {
    await using t = await JobCalls.start();
    const messages = [
      { name: 'first', topic: 'orders', body: 1 },
      { name: 'second', topic: 'failed', body: 2, after: ['first'] },
    ];
    await t.ok('POST', 'flows', { messages });
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    await t.fail('mails');
    expect(await t.get('flows/flow-1')).toMatchObject({
      steps: [{ id: '1-1', topic: 'mails' }, { reason: expect.stringContaining('(message 1-1)') }],
    });
    await t.publish();
    await t.record(await t.lease(), [CALL]);
    await t.ok('POST', 'topics/mails/moves', { to: 'failed' });
    expect(await t.get('topics/orders/messages/1-2/steps')).toMatchObject({
      steps: [{ child: { id: '2-2', topic: 'failed' } }],
    });
  });

  it.each([
    ['exists', false],
    ['has been deleted', true],
  ])('works in the topic that holds the job if its first topic %s', async (_, isDeleted) => {
    await using t = await startMoved();
    if (isDeleted) await t.ok('DELETE', 'topics/orders');
    await t.ok('PATCH', MOVED, { priority: 7 });
    await t.ok('POST', `${MOVED}/signals`, { name: 'approved' });
    await t.fail('mails');
    expect(await t.redrive({ ids: ['1-1'] }, 'mails')).toMatchObject({ moved: 1 });
    const { outcome } = await t.wait(MOVED);
    const token = await t.lease('mails');
    await t.emit(token, ['a', 'b'], 'mails');
    const [, cursor] = /id: (.+)/.exec(await readText(t, `${MOVED}/output?follow=false`)) ?? [];
    await t.settle('ack', token, { result: 7 }, 'mails');
    expect(await outcome).toMatchObject({ id: '1-1', redrives: 2, priority: 7, result: 7 });
    expect(await readText(t, `${MOVED}/output?after=${cursor}`)).toContain('"value":"b"');
    expect(await t.get('search?search=1-1')).toMatchObject({ messages: [{ id: '1-1' }] });
    expect(await t.ok('POST', `${MOVED}/replay`, {})).toEqual({ id: '2-3' });
    expect(await t.get('topics/mails/messages/2-3')).not.toHaveProperty('redrives');
  });

  it.each([
    ['exists', false],
    ['has been deleted', true],
  ])('works in the topic that has parked the job if its first topic %s', async (_, isDeleted) => {
    await using t = await startMoved();
    if (isDeleted) await t.ok('DELETE', 'topics/orders');
    await t.ok('PATCH', 'topics/mails', { deadLetterTo: { topic: 'failed' } });
    await t.fail('mails');
    const parked = { id: '1-1', redrives: 1, origin: { id: '1-1', topic: 'mails' } };
    expect(await t.get(MOVED)).toMatchObject({ ...parked, state: 'dead', topic: 'failed' });
    const redrive = { action: 'redrive', state: 'dead', ids: ['1-1'] };
    for (let cursor: unknown; cursor !== null;)
      cursor = (await t.ok('POST', 'topics/mails/bulk', { ...redrive, cursor }))['nextCursor'];
    expect(await t.get(MOVED)).toMatchObject({ id: '1-1', state: 'ready', redrives: 2 });
  });
});

describe('a job that was redriven below version 25', () => {
  it('is shown with the ID that it was published with', async () => {
    await using t = await startMoved(FORMER);
    await finalize(t);
    expect(await t.get(JOB)).toMatchObject({ id: '1-1', originalId: '1-1', redrives: 1 });
  });

  it('is still found by that ID after further redrives', async () => {
    await using t = await startMoved(FORMER);
    await finalize(t);
    await t.fail('mails');
    await t.redrive({ to: 'orders', ids: ['2-1'] }, 'mails');
    await t.fail();
    expect(await t.redrive({ ids: ['2-1'] })).toMatchObject({ moved: 1 });
    await t.complete(7);
    for (const topic of ['orders', 'mails'])
      expect(await t.get(`topics/${topic}/messages/2-1`)).toMatchObject({
        id: '1-1',
        redrives: 3,
        result: 7,
      });
  });

  it('has the failures of its steps under the ID that its running worker knows', async () => {
    await using t = await JobCalls.start({}, {}, FORMER);
    await t.publish();
    await t.fail();
    await t.redrive();
    const token = await t.lease();
    const { history } = await t.get(`${JOB}/steps`);
    await finalize(t);
    const { changes } = await t.record(token, [EXHAUSTED], { afterRevision: 0 });
    expect(changes).not.toHaveProperty('steps');
    for (const id of ['1-1', '1-2'])
      expect(await t.get(`topics/orders/messages/${id}/steps`)).toMatchObject({
        history,
        steps: [{ failedIn: { id } }],
      });
  });
});

describe('the failures of a step', () => {
  it('count from each redrive, which starts a new history of the steps', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const histories = new Set<unknown>();
    for (let round = 0; round < 3; round += 1) {
      const token = await t.lease();
      const before = await t.get(`${JOB}/steps`);
      expect((before['steps'] as Json[])[0]?.['failedIn']).toBeUndefined();
      expect(await t.record(token, [EXHAUSTED], { afterRevision: 0 })).toMatchObject({
        changes: { history: before['history'], steps: [{ failedIn: { id: '1-1', attempt: 1 } }] },
      });
      histories.add(before['history']);
      await t.settle('reject', token);
      await t.redrive();
    }
    expect(histories.size).toBe(3);
  });
});
