import { describe, expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import { ScheduleRunner, type ScheduleTiming, firstTime } from '@rrmq/queue/internal';
import { MachineWorld } from '../support/machine-world.ts';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const TIMINGS: [ScheduleTiming, number][] = [
  [{ everyMs: 1000 }, 1000],
  [{ everyMs: HOUR }, HOUR],
  [{ cron: '* * * * *', timeZone: 'UTC' }, MINUTE],
  [{ cron: '0 9 * * *', timeZone: 'Europe/Berlin' }, DAY],
];

async function start(version = VERSION_MAX) {
  const world = await MachineWorld.start({ version });
  const { machine } = world;
  world.moveClocks(Date.UTC(2027, 3) - world.nowMs);
  const runner = new ScheduleRunner({ group: world, queue: machine, timers: world.timers });
  runner.start();
  const now = (): number => world.nowMs - machine.aheadMs;
  const published = (): number => machine.stats('t')?.published ?? 0;
  function put(timing: ScheduleTiming, catchUp = true): void {
    const nextAt = firstTime(timing, now(), machine.schedules.find('s')?.doneThrough);
    const message = { contentType: '', body: 'tick' };
    world.run({ kind: 'put-schedule', name: 's', topic: 't', message, timing, catchUp, nextAt });
    world.settle();
  }
  /** Lets time pass, and returns the number of messages that the schedule has published meanwhile. */
  function live(ms: number): number {
    const [before, end] = [published(), now() + ms];
    while (now() < end) {
      world.pass(Math.max(Math.min(machine.schedules.nextAt ?? end, end) - now(), 1));
      world.settle();
    }
    return published() - before;
  }
  return { world, runner, now, published, put, live };
}

describe.each(TIMINGS)('after a clock error, the schedule %j', (timing, periodMs) => {
  it.each([0, 12])(
    'runs normally if the clock was ahead for %i periods, and again the second time',
    async (periods) => {
      const { world, put, live } = await start();
      put(timing);
      for (const errorMs of [60 * DAY, 30 * DAY]) {
        live(2 * periodMs);
        world.moveClocks(errorMs);
        live(periods * periodMs);
        world.moveClocks(-errorMs);
        // The catch-up run after the jump has already covered the first period.
        expect([live(periodMs), live(3 * periodMs)]).toEqual([Math.sign(periods), 3]);
      }
    },
  );

  it('runs without catch-up if it was created while the clock was ahead', async () => {
    const { world, put, live } = await start();
    world.moveClocks(30 * DAY);
    put(timing, false);
    world.moveClocks(-30 * DAY);
    expect(live(3 * periodMs)).toBe(3);
  });

  it.each([0, 12])('repeats none of its %i runs if the clock was briefly behind', async (runs) => {
    const { world, put, live, published } = await start();
    put(timing);
    live(runs * periodMs);
    world.moveClocks(-30 * DAY);
    world.moveClocks(30 * DAY);
    expect([published(), live(3 * periodMs)]).toEqual([runs, 3]);
  });

  it('repeats no recent run if the clock stays behind', async () => {
    const { world, put, live } = await start();
    put(timing);
    live(12 * periodMs);
    world.moveClocks(-5 * periodMs);
    expect([live(5 * periodMs), live(periodMs)]).toEqual([0, 1]);
  });
});

describe('after a clock error', () => {
  it('a one-off schedule that ran early does not run again, but accepts another time', async () => {
    const { world, put, live, now } = await start();
    const at = now() + DAY;
    put({ at });
    world.moveClocks(30 * DAY);
    world.moveClocks(-30 * DAY);
    put({ at });
    expect(world.machine.schedules.nextAt).toBeUndefined();
    put({ at: now() + 1000 });
    expect(live(2 * DAY)).toBe(1);
  });

  it('an upgrade restarts a schedule that has stopped', async () => {
    const { world, runner, put, live } = await start(12);
    put({ everyMs: 1000 });
    world.moveClocks(30 * DAY);
    // A leader of version 12 did not move the run back after the clocks were corrected.
    runner.stop();
    world.moveClocks(-30 * DAY);
    expect(world.machine.schedules.nextAt).toBeGreaterThan(Date.UTC(2027, 3) + 29 * DAY);
    live(3000);
    world.run({ kind: 'raise-version', version: VERSION_MAX });
    runner.start();
    world.settle();
    expect(live(3000)).toBe(3);
  });
});
