import { describe, expect, it } from '@jest/globals';
import { logIndex, logTime, term } from '../../src/core/numbers.ts';
import { Completions } from '../../src/driver/completions.ts';
import type { Outcome } from '../../src/driver/group.ts';

function watched(count: number): { told: string[]; dones: (() => void)[] } {
  const told: string[] = [];
  const dones = Array.from({ length: count }, (_, position) => (outcome?: { kind: string }) => {
    told.push(`${position} ${outcome?.kind}`);
  });
  return { told, dones };
}

const entry = (index: number, ofTerm: number) => ({
  index: logIndex(index),
  term: term(ofTerm),
  at: logTime(0),
});

describe('Completions', () => {
  it('completes each proposal once when leadership is lost in the middle of a batch', () => {
    const completions = new Completions<string>();
    const { told, dones } = watched(4);
    completions.add(logIndex(4), term(2), dones);
    completions.committed(entry(4, 2), 'a');
    completions.committed(entry(5, 2), 'b');
    completions.unknownAfter(logIndex(5));
    expect(told).toEqual(['0 committed', '1 committed', '2 unknown', '3 unknown']);
    // The next leader's entries reuse the same indexes.
    completions.committed(entry(6, 3), 'c');
    completions.committed(entry(7, 3), 'd');
    completions.unknownAll();
    expect(told).toHaveLength(4);
  });

  it('keeps proposals that are committed but not yet applied', () => {
    const completions = new Completions<string>();
    const { told, dones } = watched(3);
    completions.add(logIndex(4), term(2), dones);
    completions.unknownAfter(logIndex(5));
    expect(told).toEqual(['2 unknown']);
    completions.committed(entry(4, 2), 'a');
    completions.committed(entry(5, 2), 'b');
    expect(told).toEqual(['2 unknown', '0 committed', '1 committed']);
  });

  it('reports entries replaced by a snapshot as unknown', () => {
    const completions = new Completions<string>();
    const { told, dones } = watched(4);
    completions.add(logIndex(4), term(2), dones);
    completions.committed(entry(4, 2), 'a');
    completions.skipThrough(logIndex(6));
    expect(told).toEqual(['0 committed', '1 unknown', '2 unknown']);
    completions.committed(entry(7, 2), 'd');
    expect(told.at(-1)).toBe('3 committed');
    expect(completions.waiting).toBe(0);
  });

  it('reports the final outcome of an in-doubt proposal to its subscriber', () => {
    const completions = new Completions<string>();
    const fates: string[] = [];
    const dones = ['a', 'b', 'c', 'd'].map((name) => (outcome: Outcome<string>) => {
      if (outcome.kind !== 'unknown') throw new Error('leadership is lost');
      outcome.later?.((fate) => fates.push(`${name} ${fate.kind}`));
    });
    completions.add(logIndex(4), term(2), dones);
    completions.unknownAfter(logIndex(0));
    completions.committed(entry(4, 2), 'x');
    expect(fates).toEqual(['a committed']);
    // A no-op overwrote the second entry.
    completions.committed(entry(6, 3), 'y');
    expect(fates.slice(1)).toEqual(['b refused', 'c refused']);
    completions.skipThrough(logIndex(7));
    completions.committed(entry(8, 3), 'z');
    expect(fates).toHaveLength(3);
  });

  it('awaits only its own entries, including those that are in doubt', () => {
    const completions = new Completions<string>();
    const subscribe = (outcome: Outcome<string>) => {
      if (outcome.kind === 'unknown') outcome.later?.(() => undefined);
    };
    completions.add(logIndex(4), term(2), [subscribe, subscribe]);
    const entries = [entry(3, 1), entry(4, 2), entry(5, 2)];
    expect(entries.map((each) => completions.awaits(each))).toEqual([false, true, true]);
    completions.unknownAfter(logIndex(4));
    expect(entries.map((each) => completions.awaits(each))).toEqual([false, true, true]);
    completions.committed(entry(4, 2), 'a');
    expect(completions.awaits(entry(5, 2))).toBe(true);
    expect(completions.awaits(entry(5, 3))).toBe(false);
  });

  it('throws instead of reporting the result of an entry that overwrote the proposal', () => {
    const completions = new Completions<string>();
    completions.add(logIndex(4), term(2), watched(1).dones);
    expect(() => completions.committed(entry(4, 3), 'x')).toThrow(
      'must have the term of the proposal',
    );
  });
});
