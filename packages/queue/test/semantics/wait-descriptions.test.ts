import { expect, it } from '@jest/globals';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  ORDERED,
  SUSPEND,
  durableOf,
  signal,
  withLeasedJob,
} from '../support/step-updates.ts';

const REQUEST = '{"refund":"12 €"}';
const asking = (description = REQUEST) => ({ ...APPROVAL, description });
const descriptionOf = (t: Script) => t.flows.description(1, APPROVAL.name);

describeRules('the description of a wait', (start) => {
  const leased = withLeasedJob(start);

  it('stays as it was first recorded, also after the signal', async () => {
    const t = await leased();
    t.record('job', [asking()]);
    expect(t.record('job', [asking('"other"')], SUSPEND)).toMatchObject({ suspended: true });
    expect(descriptionOf(t)).toBe(REQUEST);
    signal(t);
    expect([durableOf(t)?.phase, descriptionOf(t), t.receive()]).toEqual([
      'completed',
      REQUEST,
      ['job'],
    ]);
  });

  it('is there when an early signal turns out to be invalid', async () => {
    const t = await leased();
    signal(t);
    t.record('job', [asking()], ORDERED);
    const invalid = { order: durableOf(t)?.order ?? 0, reason: 'no' };
    t.record('job', [{ ...APPROVAL, invalid }], ORDERED);
    expect([durableOf(t)?.phase, descriptionOf(t)]).toEqual(['pending', REQUEST]);
  });

  it('leaves the timeout of its wait alone', async () => {
    const t = await leased();
    t.record('job', [asking()], SUSPEND);
    t.pass(5000).advance();
    expect([durableOf(t)?.phase, t.receive()]).toEqual(['timed-out', ['job']]);
  });

  it('counts against its topic once, until the job is gone', async () => {
    const t = await leased();
    t.record('job', [APPROVAL]);
    const before = t.stats().jobData?.live ?? 0;
    t.record('job', [asking()]);
    t.record('job', [asking()]);
    expect(t.stats().jobData?.live).toBe(before + Buffer.byteLength(REQUEST));
    t.ack('job');
    t.pass(60_000).advance();
    const bytes = Object.values(t.stats().jobData ?? {}).reduce((sum, each) => sum + each, 0);
    expect([bytes, descriptionOf(t)]).toEqual([0, undefined]);
  });

  it('follows its job through a redrive to another topic', async () => {
    const t = await leased();
    t.record('job', [asking()]);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], to: 'u' });
    expect([t.states('u'), descriptionOf(t)]).toEqual([{ job: 'ready' }, REQUEST]);
    expect(t.stats().jobData?.dead ?? 0).toBe(0);
  });

  it('is forgotten with its step', async () => {
    const t = await leased();
    t.record('job', [asking()]);
    t.reject('job');
    t.run({ kind: 'redrive', topic: 't', sequences: [1], fromStep: APPROVAL.name });
    expect([descriptionOf(t), t.receive()]).toEqual([undefined, ['job']]);
    t.record('job', [asking('"new"')]);
    expect(descriptionOf(t)).toBe('"new"');
  });
});
