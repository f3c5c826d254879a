import { expect, it } from '@jest/globals';
import { type Script, describeRules } from '../support/script.ts';
import { JOB, durableOf, resultOf, withLeasedJob } from '../support/step-updates.ts';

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
});
