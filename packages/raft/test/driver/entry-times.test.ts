import { describe, expect, it } from '@jest/globals';
import { EntryBatch, EntryType } from '../../src/core/entries.ts';
import { logIndex, logTime, term } from '../../src/core/numbers.ts';
import { EMPTY_WRITE } from '../../src/core/ready.ts';
import { EntryTimes } from '../../src/driver/entry-times.ts';
import { SimRandom } from '../../src/testing/sim-world.ts';

const START_MS = 1_700_000_000_000;

function write(times: EntryTimes, index: number, atMs: number): void {
  const place = { first: logIndex(index), term: term(1), at: logTime(atMs) };
  const batch = EntryBatch.encode({ groupId: 1, type: EntryType.command, ...place }, [
    Buffer.of(1),
  ]);
  times.record({ ...EMPTY_WRITE, batches: [batch] });
}

const startingAt = (index: number): EntryTimes =>
  new EntryTimes({ index: logIndex(index), at: logTime(START_MS) });

describe('entry times', () => {
  it('are never late, and early by at most 10 ms plus 2% of the age, in bounded memory (seed 1)', () => {
    const random = new SimRandom(1);
    const times = startingAt(0);
    const written = [START_MS];
    let nowMs = START_MS;
    for (let index = 1; index <= 30_000; index += 1) {
      nowMs += random.between(0, index % 500 === 0 ? 3_600_000 : 30);
      written.push(nowMs);
      write(times, index, nowMs);
    }
    const wrong = written.filter((atMs, index) => {
      const earlyMs = atMs - (times.earliestAt(logIndex(index)) ?? 0);
      return earlyMs < 0 || earlyMs > 10 + 0.02 * (nowMs - atMs);
    });
    expect(wrong).toEqual([]);
    expect(times.size).toBeLessThan(4_096);
  });

  it('are unknown for the entries before the last one at startup', () => {
    const times = startingAt(7);
    expect([6, 7].map((index) => times.earliestAt(logIndex(index)))).toEqual([undefined, START_MS]);
  });

  it('follow a truncation that replaces entries with earlier ones', () => {
    const times = startingAt(1);
    write(times, 2, START_MS + 900);
    times.record({ ...EMPTY_WRITE, truncateAfter: logIndex(1) });
    write(times, 2, START_MS + 500);
    expect(times.earliestAt(logIndex(2))).toBe(START_MS + 500);
  });
});
