import { describe, expect, it } from '@jest/globals';
import { SIGNAL_QUEUES_MAX } from '@rrmq/contract';
import { JOB, JobCalls, SIGNAL } from './support/job-calls.ts';
import { SUSPEND, leaseNew, listSteps, readField } from './support/step-calls.ts';

const wait = (number: number) => ({
  name: `m#${number}`,
  kind: 'signal',
  queue: 'm',
  timeoutMs: 1000,
});

/** Returns whether the signal is a duplicate, or the error code. */
async function append(t: JobCalls, payload: unknown, fields: object = {}, head?: object) {
  const body = { name: 'm', payload, append: true, ...fields };
  const { duplicate, code } = await t.send('POST', `${JOB}/signals`, body, head);
  return code ?? duplicate;
}

const received = async (t: JobCalls) => Object.values(await readField(t, 'result'));

describe('appended signals', () => {
  it('reach one wait each, in order, and wake the job', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    for (const payload of ['a', 'a', null]) await append(t, payload);
    expect((await listSteps(t)).unreadSignals).toEqual([{ name: 'm', count: 3 }]);
    const token = await t.lease();
    for (const number of [1, 1, 2, 3, 4])
      expect(await t.record(token, [wait(number)], SUSPEND)).toMatchObject({
        suspended: number === 4,
      });
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
      command: 'rrmq signal orders 1-1 m --append',
    });
    await append(t, 'b');
    expect([await received(t), await t.state(JOB)]).toEqual([['a', 'a', null, 'b'], 'ready']);
    expect((await listSteps(t)).unreadSignals).toBeUndefined();
  });

  it('are recognized when they are repeated, even after the job has ended', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    const key = { 'Idempotency-Key': 'k' };
    const sendBoth = async () => [
      await append(t, 'a', { dedupId: 'a' }),
      await append(t, 'b', {}, key),
    ];
    expect(await sendBoth()).toEqual([false, false]);
    expect(await sendBoth()).toEqual([true, false]);
    expect((await listSteps(t)).unreadSignals).toEqual([{ name: 'm', count: 2 }]);
    await t.settle('ack', token);
    expect(await sendBoth()).toEqual([true, false]);
    expect(await append(t, 'c')).toBe('signal-too-late');
  });

  it('are refused from the deadline of a wait until the next wait', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [wait(1)]);
    t.node.group.nowMs += 1000;
    expect(await append(t, 'a')).toBe('signal-too-late');
    await t.advance(0);
    expect(await append(t, 'b')).toBe('signal-too-late');
    await t.record(token, [wait(2)]);
    await append(t, 'c');
    expect(await received(t)).toEqual([undefined, 'c']);
  });

  it('are refused by a dead job, which keeps its unread signals', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await append(t, 'a');
    await t.fail();
    expect(await append(t, 'b')).toBe('signal-too-late');
    await t.redrive();
    await append(t, 'c');
    const token = await t.lease();
    for (const number of [1, 2]) await t.record(token, [wait(number)]);
    expect(await received(t)).toEqual(['a', 'c']);
  });

  it('replace an invalid signal once, and only in the latest wait', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    for (const payload of [1, 'a', 'b']) await append(t, payload);
    await t.record(token, [wait(1)]);
    const invalidate = (order: number) =>
      t.record(token, [{ ...wait(1), invalid: { order, reason: 'not text' } }]);
    for (const _ of [1, 2]) await invalidate(1);
    await t.record(token, [wait(2)]);
    expect(await invalidate(2)).toMatchObject({ code: 'step-conflict' });
    expect(await received(t)).toEqual(['a', 'b']);
  });

  it('cannot be mixed with single signals, or awaited twice at once', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    expect(await t.record(token, [wait(1), wait(2)])).toMatchObject({ code: 'step-conflict' });
    await t.record(token, [wait(1), SIGNAL]);
    expect(await t.record(token, [wait(2)])).toMatchObject({ code: 'step-conflict' });
    expect(await append(t, 'a', { append: false })).toBe('step-conflict');
    expect(await append(t, 'a', { name: SIGNAL.name })).toBe('step-conflict');
  });

  it('are limited in their names and their number of queues', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    expect(await append(t, 'a', { name: 'x'.repeat(121) })).toBe('invalid-body');
    expect(await append(t, 'a', { append: false, dedupId: 'a' })).toBe('invalid-body');
    for (let at = 0; at < SIGNAL_QUEUES_MAX; at += 1) await append(t, 'a', { name: `q${at}` });
    expect([await append(t, 'a'), await append(t, 'a', { name: 'q0' })]).toEqual([
      'too-many-steps',
      false,
    ]);
  });
});
