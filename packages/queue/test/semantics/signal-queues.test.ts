import { expect, it } from '@jest/globals';
import { SIGNAL_QUEUES_MAX } from '../../src/limits.ts';
import { type Script, describeRules } from '../support/script.ts';
import {
  JOB,
  SUSPEND,
  durableOf,
  resultOf,
  signal,
  withLeasedJob,
} from '../support/step-updates.ts';

const append = (t: Script, payload: string, place = JOB) =>
  t.run({
    kind: 'signal',
    ...place,
    sequence: 1,
    name: 'q',
    payload: Buffer.from(payload),
    append: true,
  });

const wait = (turn: number) => ({ kind: 'signal', name: `q#${turn}`, queue: 'q' }) as const;

const invalidate = (t: Script, turn: number) =>
  t.record('job', [
    { ...wait(turn), invalid: { order: durableOf(t, turn)?.order ?? 0, reason: 'no' } },
  ]);

describeRules('a signal queue', (start) => {
  it('refuses signals for a job that has moved to a dead-letter topic without any steps', async () => {
    const t = await withLeasedJob(start)({ deadLetterTo: { topic: 'u', restartTtl: false } });
    t.reject('job');
    expect(append(t, '1', { topic: 'u', topicNumber: 2 })).toMatchObject({
      code: 'signal-too-late',
    });
  });

  it('replaces the invalid signal of the latest wait that a redrive has kept', async () => {
    const t = await withLeasedJob(start)();
    for (const payload of ['1', '2', '3', '4']) append(t, payload);
    for (const turn of [1, 2, 3]) t.record('job', [wait(turn)]);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: 'q#3' });
    t.receive();
    expect(invalidate(t, 1)).toMatchObject({ code: 'step-conflict' });
    expect(invalidate(t, 2)).toMatchObject({ ok: true });
    expect(resultOf(t, 2)).toBe('4');
  });

  it.each([
    ['is overdue', (t: Script) => t.pass(5000)],
    ['has timed out', (t: Script) => t.pass(5000).advance()],
  ])('refuses a signal once its wait %s', async (_, expire) => {
    const t = await withLeasedJob(start)();
    t.record('job', [{ ...wait(1), durationMs: 5000 }], SUSPEND);
    expire(t);
    expect(append(t, '1')).toMatchObject({ code: 'signal-too-late' });
    expect(resultOf(t, 1)).toBeUndefined();
  });

  it('refuses an appended signal that the job awaits as a single one', async () => {
    const t = await withLeasedJob(start)();
    t.record('job', [{ kind: 'signal', name: 'q' }], SUSPEND);
    expect(append(t, '1')).toMatchObject({ code: 'step-conflict' });
  });

  it('refuses a single signal that the job reads as a queue', async () => {
    const t = await withLeasedJob(start)();
    t.record('job', [wait(1)], SUSPEND);
    expect(signal(t, '1', 'q')).toMatchObject({ code: 'step-conflict' });
  });

  it('refuses a signal that would start one queue too many', async () => {
    const t = await withLeasedJob(start)();
    const appendTo = (name: string) =>
      t.run({ kind: 'signal', ...JOB, sequence: 1, name, payload: Buffer.from('1'), append: true });
    for (let count = 0; count < SIGNAL_QUEUES_MAX; count += 1) appendTo(`q${count}`);
    expect(appendTo('another')).toMatchObject({ code: 'too-many-steps' });
    expect(appendTo('q0')).toMatchObject({ created: true });
  });
});
