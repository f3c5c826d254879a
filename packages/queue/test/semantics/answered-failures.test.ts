import { expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import type { StepUpdate } from '@rrmq/queue/internal';
import { type Script, describeRules } from '../support/script.ts';
import {
  call,
  durableOf,
  failed,
  settleChild,
  step,
  withLeasedJob,
} from '../support/step-updates.ts';

const CAUGHT = failed('call', 'ship', true);
const ESCAPED = failed('call', 'ship', false);
const REFUND = { ...step('refund'), after: 1 };
const ALL = { kind: 'calls', name: 'all' } as const;

/** Redrives a topic to its end, and returns the number of dead letters that stay. */
function redrive(t: Script, topic: string, sequences?: number[]): number {
  t.run({ kind: 'redrive', topic, skipAnswered: true, ...(sequences && { sequences }) });
  while ((t.nextDue() ?? Infinity) <= t.at) t.advance();
  return t.stats(topic).dead;
}

function end(t: Script, action: 'ack' | 'reject'): void {
  t.settle({ action, token: t.delivery('job').token });
}

describeRules('a redrive that skips answered failures', (start) => {
  const leased = withLeasedJob(start);

  async function withDeadChild(updates: readonly StepUpdate[], version?: number): Promise<Script> {
    const t = await leased(undefined, version);
    t.record('job', [call('ship')]);
    settleChild(t, 'reject');
    for (const update of updates) t.record('job', [update]);
    return t;
  }

  it.each<[string, StepUpdate[], number, number]>([
    ['nothing', [], 0, 0],
    ['a withdrawn mark', [CAUGHT, ESCAPED], 0, 0],
    ['a caught failure', [CAUGHT, REFUND], 0, 1],
    ['an answer', [CAUGHT, { ...ESCAPED, answered: true }], 1, 1],
    ['a further call', [CAUGHT, REFUND, ESCAPED], 1, 1],
  ])('leaves the right jobs dead after %s', async (_, updates, parents, children) => {
    const t = await withDeadChild(updates);
    end(t, 'reject');
    expect([redrive(t, 't'), redrive(t, 'u')]).toEqual([parents, children]);
  });

  it('checks the step of a listed child again', async () => {
    const t = await withDeadChild([CAUGHT]);
    expect(redrive(t, 'u', [1])).toBe(1);
    t.record('job', [ESCAPED]);
    expect(redrive(t, 'u', [1])).toBe(0);
  });

  it.each([
    [FEATURES.answeredFailures, true],
    [FEATURES.answeredFailures - 1, undefined],
  ])('finds the completion of a parent recorded at version %i: %s', async (version, answered) => {
    const t = await withDeadChild([], version);
    end(t, 'ack');
    t.advance();
    expect(durableOf(t)?.answered).toBe(answered);
  });

  it('also skips a sibling that failed after the answer, while the parent is dead', async () => {
    const t = await withDeadChild([call('other'), { ...ESCAPED, answered: true }]);
    end(t, 'reject');
    settleChild(t, 'reject');
    expect(redrive(t, 'u')).toBe(2);
  });

  it.each([
    ['ack', 'before'],
    ['ack', 'after'],
    ['reject', 'before'],
    ['reject', 'after'],
  ] as const)('skips a sibling if the parent ends with %s %s its death', async (action, when) => {
    const t = await withDeadChild([call('other'), CAUGHT, REFUND]);
    if (when === 'before') end(t, action);
    settleChild(t, 'reject');
    if (when === 'after') end(t, action);
    expect([redrive(t, 't'), redrive(t, 'u')]).toEqual([action === 'ack' ? 0 : 1, 2]);
  });

  it('skips a sibling while the parent is running, and after the first child is purged', async () => {
    const t = await withDeadChild([call('other'), CAUGHT, REFUND]);
    t.run({ kind: 'purge', topic: 'u', state: 'dead' });
    settleChild(t, 'reject');
    expect(redrive(t, 'u')).toBe(1);
  });

  it('repeats the sibling of a failure that a dead parent has only ignored', async () => {
    const t = await withDeadChild([call('other'), CAUGHT]);
    settleChild(t, 'reject');
    expect(redrive(t, 'u')).toBe(2);
    end(t, 'reject');
    expect(redrive(t, 'u')).toBe(1);
  });

  it('repeats a child that is part of the answer, but not the sibling', async () => {
    const t = await withDeadChild([call('other'), CAUGHT, { ...call('refund'), after: 1 }]);
    settleChild(t, 'reject');
    settleChild(t, 'reject');
    end(t, 'reject');
    expect([redrive(t, 't'), redrive(t, 'u')]).toEqual([1, 2]);
  });

  it.each([
    ['before', 0, 2],
    ['after', 1, 1],
  ])(
    'places a nested call with its function, which began %s the failure',
    async (_, after, dead) => {
      const t = await withDeadChild([CAUGHT, REFUND, { ...call('other'), within: 'inner' }]);
      settleChild(t, 'reject');
      t.record('job', [{ ...failed('run', 'inner', false), within: 'outer' }]);
      t.record('job', [{ ...failed('run', 'outer', false), ...(after > 0 && { after }) }]);
      end(t, 'reject');
      expect(redrive(t, 'u')).toBe(dead);
    },
  );

  it('repeats a child that outlives a parent whose other child has completed', async () => {
    const t = await leased();
    t.record('job', [call('ship'), call('other')]);
    settleChild(t, 'ack');
    t.record('job', [{ ...step('mail'), after: 1 }]);
    end(t, 'ack');
    settleChild(t, 'reject');
    expect(redrive(t, 'u')).toBe(0);
  });

  it('skips the children whose outcomes are settled, until the handler throws', async () => {
    const t = await leased();
    t.record('job', [
      { ...ALL, children: { topic: 'u', total: 2, settle: true, largestBytes: 0 } },
    ]);
    const { token } = t.delivery('job');
    const messages = ['a', 'b'].map((body) => ({ contentType: '', body }));
    t.run({ kind: 'add-children', topic: 't', token, step: ALL.name, to: 'u', from: 0, messages });
    settleChild(t, 'reject');
    settleChild(t, 'reject');
    expect(redrive(t, 'u')).toBe(2);
    t.record('job', [{ ...ALL, failure: { error: '{}', reason: '', isCaught: false } }]);
    end(t, 'reject');
    expect([redrive(t, 't'), t.stats('u').dead]).toEqual([0, 0]);
  });
});
