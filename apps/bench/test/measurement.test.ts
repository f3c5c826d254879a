import { describe, expect, it } from '@jest/globals';
import { Tally } from '../src/load/load-loop.ts';
import { checkRounds, medianOf, rejectSharedWrites } from '../src/load/measurement.ts';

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
