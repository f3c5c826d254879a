import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { MatchedSet } from '../src/verify/matched-set.ts';

const someThings = fc.array(fc.string({ maxLength: 8 }), { maxLength: 20 });

describe('a matched set', () => {
  it('matches the same items in a different order', () => {
    fc.assert(
      fc.property(someThings, fc.nat({ max: 20 }), (things, by) => {
        const set = new MatchedSet();
        for (const thing of things) set.addExpected([thing]);
        for (const thing of [...things.slice(by), ...things.slice(0, by)]) set.addFound([thing]);
        expect([set.isMatched, set.expected, set.found]).toEqual([
          true,
          things.length,
          things.length,
        ]);
      }),
    );
  });

  it('does not match different items of the same count', () => {
    fc.assert(
      fc.property(someThings, fc.nat(), fc.nat({ max: 7 }), (things, which, bit) => {
        const set = new MatchedSet();
        for (const thing of things) set.addExpected([`${thing}a`]);
        for (const [i, thing] of things.entries()) {
          const last = i === which % things.length ? String.fromCharCode(97 ^ (1 << bit)) : 'a';
          set.addFound([`${thing}${last}`]);
        }
        expect(set.isMatched).toBe(things.length === 0);
      }),
    );
  });

  it('does not match items that have swapped any one bit of a number', () => {
    for (let bit = 0; bit < 53; bit += 1) {
      const set = new MatchedSet();
      set.addExpected([0, 'a']);
      set.addExpected([2 ** bit, 'b']);
      set.addFound([2 ** bit, 'a']);
      set.addFound([0, 'b']);
      expect(set.isMatched).toBe(false);
    }
  });

  it('counts repeated items', () => {
    const set = new MatchedSet();
    set.addExpected(['k'], 3);
    for (const thing of ['k', 'k', 'k']) set.addFound([thing]);
    expect(set.isMatched).toBe(true);
    set.addExpected(['k'], 2);
    set.addFound(['l'], 2);
    expect([set.isMatched, set.expected, set.found]).toEqual([false, 5, 5]);
  });
});
