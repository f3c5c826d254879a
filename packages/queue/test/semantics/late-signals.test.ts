import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { describeRules } from '../support/script.ts';
import { APPROVAL, JOB, resultOf, signal, withLeasedJob } from '../support/step-updates.ts';

const DUPLICATE = { ok: true, kind: 'changed', created: false };
const TOO_LATE = { ok: false, code: 'signal-too-late' };

describeRules('a signal for a job that has ended', (start) => {
  /** Leases a job that has read the payload `first`, and has `spare` in reserve. */
  async function approved(version?: number) {
    const t = await withLeasedJob(start)({ retention: { maxMessages: 5 } }, version);
    t.record('job', [APPROVAL]);
    signal(t, 'first');
    signal(t, 'spare');
    return t;
  }

  it.each([
    ['first', DUPLICATE],
    ['spare', TOO_LATE],
    ['new', TOO_LATE],
  ])('is confirmed by a completed job only if it repeats its payload: %s', async (text, result) => {
    const t = await approved();
    t.ack('job');
    expect([signal(t, text), resultOf(t, 1)]).toEqual([result, 'first']);
  });

  it('reaches a replayed copy only under the ID of that copy', async () => {
    const t = await approved();
    t.ack('job');
    t.run({ kind: 'replay', ...JOB, sequences: [1] });
    expect(signal(t, 'new')).toEqual(TOO_LATE);
    expect(signal(t, 'new', 'ok', 2)).toMatchObject({ ok: true, created: true });
  });

  it('is still accepted by a dead letter, which can run again', async () => {
    const t = await approved();
    t.reject('job');
    expect(signal(t, 'new')).toEqual(DUPLICATE);
  });

  it('is a duplicate with any payload until the cluster version rises', async () => {
    const t = await approved(FEATURES.lateSignals - 1);
    t.ack('job');
    expect(signal(t, 'new')).toEqual(DUPLICATE);
    t.run({ kind: 'raise-version', version: FEATURES.lateSignals });
    expect(signal(t, 'new')).toEqual(TOO_LATE);
  });
});
