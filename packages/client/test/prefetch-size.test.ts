import { describe, expect, it } from '@jest/globals';
import { PrefetchSize } from '../src/consuming/receiving/prefetch-size.ts';

/** Runs rounds of jobs in all slots, and leaves the next round running. */
function run(roundTripMs: number, jobMs: number, concurrency = 1, rounds = 100): PrefetchSize {
  const size = new PrefetchSize(concurrency);
  size.noteRoundTrip(roundTripMs);
  for (let round = 0; round <= rounds; round++) {
    size.noteRunning(0, round * jobMs);
    size.noteRunning(concurrency, round * jobMs);
  }
  return size;
}

describe('The prefetch size', () => {
  // `test_prefetch.py` has the same table.
  it.each([
    [10, 4, 1, 7],
    [10, 7, 20, 85],
    [10, 50, 1, 0],
    [1, 3, 1, 6],
    [80, 50, 1, 5],
    [80, 300, 1, 1],
    [80, 5000, 1, 0],
    [1000, 50, 1, 8],
  ])('for round trips of %i ms, jobs of %i ms and %i slots is %i', (tripMs, jobMs, slots, size) => {
    expect(run(tripMs, jobMs, slots).estimate(100 * jobMs)).toBe(size);
  });

  it('grows with the number of finished jobs', () => {
    expect([0, 1, 10].map((rounds) => run(10, 0, 1, rounds).estimate(0))).toEqual([0, 8, 80]);
  });

  it('is 0 during and after a slow job that follows quick ones', () => {
    const size = run(10, 0);
    expect(size.estimate(100)).toBe(0);
    size.noteRunning(0, 100);
    expect(size.estimate(100)).toBe(0);
  });

  it('is 0 for jobs that arrive after a lull', () => {
    const size = run(10, 0);
    size.noteResponse(1000);
    expect(size.estimate(0)).toBe(0);
  });

  it('still hides a long round trip after a surplus', () => {
    const size = run(80, 50, 10);
    size.noteSurplus(5000);
    expect(size.estimate(5000)).toBe(48);
  });

  it('is 0 after a surplus if the handlers have stopped taking jobs', () => {
    const size = run(80, 50, 10);
    size.noteRunning(0, 5050);
    size.noteSurplus(5600);
    expect(size.estimate(5600)).toBe(0);
  });

  it('barely follows one slow response', () => {
    const size = run(10, 4);
    size.noteRoundTrip(5000);
    expect(size.estimate(400)).toBe(9);
  });
});
