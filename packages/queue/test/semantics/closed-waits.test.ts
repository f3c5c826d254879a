import { expect, it } from '@jest/globals';
import { type Script, describeRules } from '../support/script.ts';
import {
  APPROVAL,
  ORDERED,
  durableOf,
  resultOf,
  signal,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const DEADLINE = { kind: 'sleep', name: 'deadline', durationMs: 9000 } as const;
const WAITS = [APPROVAL, DEADLINE];

const setClosed = (t: Script, closed: boolean) =>
  t.record(
    'job',
    WAITS.map((wait) => ({ ...wait, closed })),
    ORDERED,
  );

const listPhases = (t: Script) =>
  [1, 2].map((position) => {
    const { phase, closed } = durableOf(t, position) ?? {};
    return closed ? `${phase}, closed` : phase;
  });

const CLOSED = ['timed-out, closed', 'completed, closed'];

describeRules('closing a wait', (start) => {
  async function startWaiting(): Promise<Script> {
    const t = await withLeasedJob(start)();
    t.record('job', WAITS, ORDERED);
    return t;
  }

  it('ends the wait once, and refuses a late signal', async () => {
    const t = await startWaiting();
    setClosed(t, true);
    setClosed(t, true);
    expect(signal(t)).toMatchObject({ code: 'signal-too-late' });
    t.pass(10_000).advance();
    expect(listPhases(t)).toEqual(CLOSED);
    expect([1, 2].map((position) => durableOf(t, position)?.order)).toEqual([1, 2]);
  });

  it.each([true, false])('with %s leaves a finished wait alone', async (closed) => {
    const t = await startWaiting();
    signal(t, '7');
    t.pass(9000).advance();
    setClosed(t, closed);
    expect(listPhases(t)).toEqual(['completed', 'completed']);
    expect(resultOf(t, 1)).toBe('7');
  });

  it('leaves a wait on a queue open', async () => {
    const t = await startWaiting();
    t.record('job', [{ kind: 'signal', name: 'q#1', queue: 'q', closed: true }]);
    expect(durableOf(t, 3)?.phase).toBe('pending');
  });

  it('can be undone, and the wait then keeps its original deadline', async () => {
    const t = await startWaiting();
    setClosed(t, true);
    t.pass(4000);
    setClosed(t, false);
    expect(signal(t)).toMatchObject({ created: true });
    t.pass(4999).advance();
    expect(listPhases(t)).toEqual(['completed', 'pending']);
    t.pass(1).advance();
    expect(listPhases(t)).toEqual(['completed', 'completed']);
  });

  it.each([
    ['decision', 0, ['pending', 'pending']],
    ['decision', 6000, ['timed-out', 'pending']],
    ['later', 0, CLOSED],
    [undefined, 0, CLOSED],
  ])('and redriving from the step %s after %i ms gives %j', async (fromStep, ms, phases) => {
    const t = await startWaiting();
    t.record('job', [step('decision'), ...WAITS.map((wait) => ({ ...wait, closed: true }))]);
    t.record('job', [step('later')]);
    t.reject('job');
    t.pass(ms).run({ kind: 'redrive', topic: 't', sequences: [1], ...(fromStep && { fromStep }) });
    expect(t.receive()).toEqual(['job']);
    expect(listPhases(t)).toEqual(phases);
  });
});
