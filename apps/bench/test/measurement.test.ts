import { describe, expect, it } from '@jest/globals';
import { times } from '../src/figures.ts';
import { Tally } from '../src/load/load-loop.ts';
import {
  checkRounds,
  countFairRounds,
  medianOf,
  orderRound,
  rejectSharedWrites,
} from '../src/load/measurement.ts';

/** Returns a round of 100 jobs. A system other than RRMQ does not count its syncs. */
const round = (loaderCpuPercent: number, syncs?: number) =>
  rejectSharedWrites({
    load: { ...new Tally().result(), requests: 100 },
    processes: [],
    loaderCpuPercent,
    othersCpuPercent: 0,
    activity: syncs === undefined ? undefined : [{ requests: 200, entries: 300, syncs }],
  });

describe('rounds of light traffic', () => {
  it('count only if every job had two writes of its own, or the writes are unknown', () => {
    const rounds = [round(1, 199), round(10, 200), round(20)];
    expect(medianOf(rounds, (each) => each.loaderCpuPercent)).toBe(15);
  });

  it('fail the run if jobs shared writes in all of them', () => {
    const lines: string[] = [];
    const add = (line: string) => void lines.push(line);
    checkRounds({ print: add, fail: add }, [{ title: 'RRMQ', measurements: [round(1, 150)] }]);
    expect(lines).toEqual([
      expect.stringContaining('some jobs shared a write'),
      'No round of "RRMQ" was valid.',
    ]);
  });
});

const listOrders = (systems: string, rounds: number, firstRound = 0): string[] =>
  times(countFairRounds(rounds, systems.length), (index) =>
    orderRound(systems.split(''), firstRound + index).join(''),
  );

describe('the order of compared systems', () => {
  it.each([
    ['AB', 1],
    ['AB', 5],
    ['ABC', 3],
    ['ABCD', 4],
  ])('puts the first of %s as often before as after each other in %i rounds', (systems, rounds) => {
    const orders = listOrders(systems, rounds);
    for (const other of systems.slice(1)) {
      const before = orders.filter((order) => order.indexOf('A') < order.indexOf(other));
      expect(2 * before.length).toBe(orders.length);
    }
  });

  it('covers every order of three systems in six rounds', () => {
    expect(listOrders('ABC', 6).toSorted()).toEqual(['ABC', 'ACB', 'BAC', 'BCA', 'CAB', 'CBA']);
  });

  it.each(['AB', 'ABC'])('is the same for %s in the warm-up as in the last rounds', (systems) => {
    expect(listOrders(systems, 2, -2)).toEqual(listOrders(systems, 2, 4));
  });
});
