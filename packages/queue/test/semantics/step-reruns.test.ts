import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  JOB,
  ORDERED,
  call,
  durableOf,
  failed,
  namesOf,
  resultOf,
  settleChild,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const redrive = (t: Script, fromStep: string, sequences = [1]) =>
  t.run({ kind: 'redrive', topic: 't', sequences, fromStep });

const setSteps = (t: Script, steps: number) =>
  t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps } });

describeRules('a redrive from a step', (start) => {
  const leased = withLeasedJob(start);

  it('forgets that step and the later ones, which can then run again', async () => {
    const t = await leased();
    t.record('job', [step('charge'), failed('run', 'ship', true), step('refund'), APPROVAL]);
    t.reject('job');
    expect(t.flows.forgottenBy(1, 't', 'ship')).toEqual([2, 3, 4]);
    expect(redrive(t, 'ship')).toMatchObject({ moved: 1 });
    expect([namesOf(t), t.nextDue(), t.receive()]).toEqual([['charge'], undefined, ['job']]);
    expect(t.flows.find(1)).toMatchObject({ size: 2, completed: 1, failed: 0 });
    t.record('job', [step('charge', '2'), step('ship', '2')]);
    expect([resultOf(t, 1), resultOf(t, 2), durableOf(t, 2)?.attempts]).toEqual([
      '1',
      '2',
      undefined,
    ]);
  });

  it('counts a signal from its claim, and leaves kept signals', async () => {
    const t = await leased();
    signal(t);
    t.record('job', [step('a'), step('b')], ORDERED);
    signal(t, '1', 'kept');
    t.record('job', [APPROVAL, step('c')], ORDERED);
    t.reject('job');
    expect(t.flows.forgottenBy(1, 't', 'ok')).toEqual([1, 5]);
    expect(redrive(t, 'kept')).toMatchObject({ code: 'unknown-step' });
    redrive(t, 'b');
    expect(namesOf(t)).toEqual(['a', 'kept']);
    expect(signal(t, '2', 'ok', 2)).toMatchObject({ created: true });
  });

  it('discards the children of forgotten steps, and redrives the earlier dead ones', async () => {
    const t = await leased();
    t.record(
      'job',
      ['earlier', 'dead', 'cancelled', 'live'].map((name) => call(name)),
    );
    settleChild(t, 'reject');
    settleChild(t, 'reject');
    t.run({ kind: 'remove', topic: 'u', topicNumber: 2, sequences: [3], state: 'all' });
    t.reject('job');
    redrive(t, 'dead');
    expect([t.states(), t.states('u')]).toEqual([{ job: 'ready' }, { earlier: 'ready' }]);
    expect(t.flows.find(1)).toMatchObject({ size: 2, failed: 0 });
    expect(t.flows.find(1)?.cancelled).toBeUndefined();
  });

  it('changes nothing if one of the jobs lacks the step', async () => {
    const t = await leased();
    t.record('job', [step('a')]);
    t.reject('job');
    t.bury('plain');
    expect(redrive(t, 'a', [9, 1, 2])).toEqual({
      ok: false,
      code: 'unknown-step',
      step: 'a',
      sequence: 2,
    });
    expect([t.states(), namesOf(t)]).toEqual([{ job: 'dead', plain: 'dead' }, ['a']]);
  });

  it('keeps the steps of a job that its topic cannot take back', async () => {
    const t = await leased();
    t.record('job', [step('a')]);
    t.reject('job');
    t.run({ kind: 'pause-topic', topic: 't', publishing: true });
    expect([redrive(t, 'a'), namesOf(t)]).toMatchObject([{ moved: 0 }, ['a']]);
  });

  it('names a step of the target topic for a job in a dead-letter topic', async () => {
    const t = await leased({ deadLetterTo: { topic: 'u', restartTtl: false } });
    t.record('job', [step('a'), step('b')]);
    t.reject('job');
    t.receive(1, { topic: 'u' });
    t.record('job', [step('b'), step('alert')], { topic: 'u' });
    t.settle({ action: 'release', token: t.delivery('job').token }, 'u');
    const parked = { kind: 'redrive', topic: 'u', to: 't', sequences: [1], parked: true } as const;
    expect(t.run({ ...parked, fromStep: 'alert' })).toMatchObject({ code: 'unknown-step' });
    t.run({ ...parked, fromStep: 'b' });
    expect([t.states(), namesOf(t)]).toEqual([{ job: 'ready' }, ['a']]);
  });

  it('orders the steps of an earlier version by their position', async () => {
    const t = await leased({}, FEATURES.stepReruns - 1);
    t.record('job', [failed('run', 'a', false), step('b'), step('c')]);
    t.run({ kind: 'raise-version', version: FEATURES.stepReruns });
    t.record('job', [step('a'), step('d')]);
    t.reject('job');
    redrive(t, 'b');
    expect(namesOf(t)).toEqual(['a']);
  });

  it('keeps the job and its signals waiting while it takes several entries', async () => {
    const t = await leased();
    t.record('job', [step('a'), step('b'), step('c'), APPROVAL]);
    signal(t, '1');
    t.reject('job');
    setSteps(t, 1);
    redrive(t, 'a');
    expect([t.states(), namesOf(t)]).toEqual([{ job: 'waiting' }, ['b', 'c', 'ok']]);
    const results = [1, 2, 3].map(() => signal(t, '2', 'ok', 2));
    const pending = { code: 'dependents-pending' };
    expect(results).toMatchObject([pending, pending, { created: true }]);
    expect([t.states(), resultOf(t, 1)]).toEqual([{ job: 'ready' }, '2']);
  });

  it('leaves nothing behind if the job is cancelled before it has finished', async () => {
    const t = await leased();
    t.record('job', [call('a'), call('b'), call('c'), APPROVAL]);
    t.reject('job');
    setSteps(t, 1);
    redrive(t, 'a');
    t.run({ kind: 'remove', ...JOB, sequences: [2], state: 'all' });
    setSteps(t, 100);
    t.advance();
    expect([t.states('u'), t.flows.find(1), t.nextDue()]).toEqual([{}, undefined, undefined]);
  });
});
