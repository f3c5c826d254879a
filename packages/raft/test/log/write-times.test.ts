import { describe, expect, it } from '@jest/globals';
import { WriteTimes } from '../../src/log/log-writer.ts';
import { SimDisk } from '../../src/testing/sim-disk.ts';
import { append, commands, openLog, seeded, writeOf } from './support/log-kit.ts';

/** Measures writes on a clock that advances only during them. */
function timesOnOwnClock() {
  let nowMs = 0;
  const slow: number[] = [];
  const times = new WriteTimes(
    () => nowMs,
    (ms) => slow.push(ms),
  );
  const write = (ms: number) => {
    const finished = times.start();
    nowMs += ms;
    finished();
  };
  const pass = (ms: number) => {
    nowMs += ms;
  };
  return { times, slow, write, pass };
}

describe('write durations', () => {
  it('cover the last write and the slowest one in about the last minute', () => {
    const { times, write, pass } = timesOnOwnClock();
    expect([times.lastMs, times.maxMs]).toEqual([0, 0]);
    for (const ms of [3, 40, 5]) write(ms);
    expect([times.lastMs, times.maxMs]).toEqual([5, 40]);
    for (let passed = 0; passed < 45_000; passed += 5000) {
      pass(5000);
      write(2);
      expect(times.maxMs).toBe(40);
    }
    pass(20_000);
    expect(times.maxMs).toBe(2);
    write(4);
    expect([times.lastMs, times.maxMs]).toEqual([4, 4]);
    pass(60_000);
    expect(times.maxMs).toBe(0);
  });

  it('include a write that has not finished', () => {
    const { times, pass } = timesOnOwnClock();
    const finished = times.start();
    pass(90_000);
    expect([times.unfinishedMs, times.maxMs, times.slowMs]).toEqual([90_000, 90_000, 90_000]);
    finished();
    expect([times.unfinishedMs, times.maxMs, times.slowMs]).toEqual([0, 90_000, 90_000]);
  });

  it('add up to a slow period, which ends soon after a fast write', () => {
    const { times, write, pass } = timesOnOwnClock();
    for (const ms of [1500, 2, 1500]) write(ms);
    pass(30_000);
    write(1500);
    expect(times.slowMs).toBe(4500);
    write(2);
    pass(5000);
    expect(times.slowMs).toBe(0);
    write(600);
    expect(times.slowMs).toBe(600);
    pass(60_000);
    expect(times.slowMs).toBe(0);
  });

  it('above 500 ms are reported at most once per second (W10)', () => {
    const { slow, write } = timesOnOwnClock();
    for (const ms of [499, 500, 501, 600, 700, 20, 800]) write(ms);
    expect(slow).toEqual([501, 700]);
  });

  it('are measured by the log', async () => {
    let nowMs = 0;
    const slow: number[] = [];
    const disk = new SimDisk({
      random: seeded(1),
      delay: ({ kind }) => {
        if (kind === 'write') nowMs += 700;
      },
    });
    const pace = { nowMs: () => nowMs, sleep: async () => undefined };
    const log = await openLog(disk, { pace, onSlowWrite: (ms) => slow.push(ms) });
    await append(log, writeOf({ batches: [commands(2, ['a'])] }));
    expect(log.stats()).toMatchObject({ syncMs: 700, syncMsMax: 700 });
    expect(slow).toEqual([700]);
  });
});
