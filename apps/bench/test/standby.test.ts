import { describe, expect, it } from '@jest/globals';
import { type History, checkTakeover } from '../src/torture/faults/standby.ts';
import { Ledger } from '../src/torture/ledger.ts';

/** Publishes 0 to 3 are confirmed at 10, 30, 50 and 70 ms, and a pop at 40 ms. At 100 ms, the leader reports its lag. */
function historyWith(lagMs: number): History {
  const write = (name: string, confirmedMs: number) => ({
    name,
    sentMs: confirmedMs - 5,
    confirmedMs,
  });
  return {
    publishes: [0, 1, 2, 3].map((n) => ({
      ...write(`publish ${n}`, 10 + 20 * n),
      sequence: n + 1,
    })),
    pops: [write('pop 0', 40)],
    lags: [{ askedMs: 100, lagMs }],
  };
}

describe('the check after a takeover', () => {
  it.each([
    ['the whole history', 0, { numbers: [0, 1, 2, 3], pops: 1 }, []],
    ['a loss within the lag', 65, { numbers: [0, 1], pops: 0 }, []],
    [
      'a lost publish that is older than the lag',
      40,
      { numbers: [0, 1], pops: 1 },
      ['lost before the lag'],
    ],
    [
      'a lost pop that is older than the lag',
      55,
      { numbers: [0, 1], pops: 0 },
      ['lost before the lag'],
    ],
    ['a missing publish in the middle', 100, { numbers: [0, 2], pops: 1 }, ['not a prefix']],
    ['a missing pop in the middle', 100, { numbers: [0, 1, 2], pops: 0 }, ['not a prefix']],
    ['swapped messages', 100, { numbers: [1, 0], pops: 0 }, ['not a prefix']],
    ['a message that vanished without a pop', 100, { numbers: [0, 1], pops: 2 }, ['not a prefix']],
    ['an unsent message', 100, { numbers: [0, 9], pops: 0 }, ['unexpected message']],
  ])('judges %s', (_, lagMs, { numbers, pops }, expected) => {
    const ledger = new Ledger();
    const messages = numbers.map((number, position) => ({ number, sequence: position + 1 }));
    checkTakeover(ledger, historyWith(lagMs), { messages, pops });
    expect([...ledger.violations.keys()]).toEqual(expected);
  });
});
