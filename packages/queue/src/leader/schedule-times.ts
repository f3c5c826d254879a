import type { DueSchedule } from '../commands/schedules.ts';
import { TIME_MS_MAX } from '../limits.ts';
import { OUTAGE_MS, type Schedule, type ScheduleTiming } from '../views/schedule-view.ts';
import { nextCronTime } from './cron.ts';

export { OUTAGE_MS } from '../views/schedule-view.ts';
export { findCronProblem } from './cron.ts';

/**
 * A schedule that is this far behind skips its other overdue runs. Otherwise, a leader with more runs than it can
 * publish would fall behind without bound.
 */
const BACKLOG_MS_MAX = 60_000;

/**
 * Plans the run of a schedule that is due at `dueAt`. A run that is late only because it waited for other runs is not
 * part of the outage that ended at `outageEndedAt`. All times are wall-clock times.
 */
export function planRun(
  schedule: Schedule,
  dueAt: number,
  now: number,
  outageEndedAt = now,
): DueSchedule {
  const { name, version, timing, catchUp, createdAt } = schedule;
  // The time before a schedule was created also counts as an outage, unless a wrong clock has dated its creation.
  const wasOutage = Math.max(outageEndedAt, createdAt > now ? 0 : createdAt) - dueAt > OUTAGE_MS;
  const skipsOverdueRuns = wasOutage || now - dueAt > BACKLOG_MS_MAX;
  const after = Math.max(skipsOverdueRuns ? now : dueAt, intendedTime(schedule, dueAt));
  const nextAt = nextTime(timing, after, dueAt);
  return { name, version, dueAt, isMissed: wasOutage && !catchUp, nextAt };
}

/** A schedule waits for the clocks to catch up if they were set back by less than this. */
const CORRECTION_MS_MIN = 60_000;

/**
 * Returns the time to which the next run must move because the clocks were set back, if it must move. `aheadMs` is the
 * cluster's clock offset. Times that are in the schedule's history are not run again.
 */
export function findEarlierTime(
  schedule: Schedule,
  now: number,
  aheadMs: number,
): number | undefined {
  const { timing, nextAt, doneThrough, createdAt, runs } = schedule;
  // Without this evidence, an unexpected time comes from a leader with other time zone data.
  if (aheadMs === 0 && Math.max(createdAt, runs.at(-1)?.at ?? 0) <= now) return undefined;
  const firstAfter = (after: number): number | undefined => {
    const time = nextTime(timing, after, nextAt);
    return time !== undefined && runs.some(({ scheduledAt }) => scheduledAt === time)
      ? firstAfter(time)
      : time;
  };
  const isTooLate =
    'at' in timing
      ? nextAt === undefined && timing.at < doneThrough
      : (firstAfter(now + CORRECTION_MS_MIN) ?? Infinity) < (nextAt ?? 0);
  return isTooLate ? firstAfter(now) : undefined;
}

/**
 * Returns the time to which a due run must move because the schedule has already passed it. This happens when the
 * clocks return after they were set back by mistake, which must not cause a catch-up run.
 */
export function findLaterTime(
  { timing, nextAt, createdAt, runs }: Schedule,
  now: number,
): number | undefined {
  if (nextAt === undefined || 'at' in timing) return undefined;
  const passed = runs.flatMap(({ scheduledAt = 0, at }) =>
    scheduledAt >= nextAt ? [scheduledAt, at] : [],
  );
  if (createdAt - nextAt > CORRECTION_MS_MIN) passed.push(createdAt);
  const latest = Math.max(...passed.filter((time) => time <= now));
  return latest < nextAt ? undefined : nextTime(timing, latest, nextAt);
}

/** The amounts by which two versions of the time zone data can disagree about an offset, most common first. */
const DATA_SHIFTS_MS = [60, -60, 30, -30, 120, -120].map((minutes) => minutes * 60_000);

/**
 * Returns the run time that `dueAt` stands for in this node's time zone data. If a node with different data planned the
 * 09:00 run, this node may see it as 08:00, and must not plan 09:00 again.
 */
function intendedTime({ timing, doneThrough }: Schedule, dueAt: number): number {
  const isRunTime = (time: number): boolean => nextTime(timing, time - 1) === time;
  if (!('cron' in timing) || timing.timeZone === 'UTC' || isRunTime(dueAt)) return dueAt;
  const shifts = DATA_SHIFTS_MS.filter((shift) => isRunTime(dueAt + shift));
  // If `dueAt` lies between two run times, choose the one that follows the previous run.
  const followsPrevious = (shift: number): boolean => {
    const previous = isRunTime(doneThrough + shift) ? doneThrough + shift : doneThrough;
    return nextTime(timing, previous) === dueAt + shift;
  };
  return dueAt + (shifts.find(followsPrevious) ?? shifts[0] ?? 0);
}

/** Returns the first run time of a new timing. A one-time schedule whose time is in the past is due immediately. */
export function firstTime(
  timing: ScheduleTiming,
  now: number,
  doneThrough = 0,
): number | undefined {
  if ('at' in timing) return timing.at > doneThrough ? timing.at : undefined;
  return nextTime(timing, Math.max(now, doneThrough));
}

/**
 * Returns the first run time after `now` that a schedule would have if it had never been paused. The pause of a restore
 * is an outage instead, so it keeps an overdue run that `catchUp` asks for.
 */
export function resumeTime(schedule: Schedule, now: number): number | undefined {
  const { timing, nextAt, doneThrough, createdAt } = schedule;
  const keepsOverdueRun = schedule.pausedByRestore === true && schedule.catchUp;
  if (nextAt !== undefined && (nextAt > now || keepsOverdueRun)) return nextAt;
  // Without `pausedScheduleTimes`, pausing discards `nextAt`. The last run is then the best known start of an interval.
  return nextTime(timing, Math.max(now, doneThrough), nextAt ?? (doneThrough || createdAt));
}

/** Returns the first run time later than `after`, if any. Intervals are measured from `since` to avoid drift. */
export function nextTime(timing: ScheduleTiming, after: number, since = after): number | undefined {
  const time = nextOf(timing, after, since);
  return time !== undefined && time > after && time <= TIME_MS_MAX ? time : undefined;
}

function nextOf(timing: ScheduleTiming, after: number, since: number): number | undefined {
  if ('at' in timing) return timing.at;
  if ('cron' in timing) return nextCronTime(timing.cron, timing.timeZone, after);
  return since + (Math.floor((after - since) / timing.everyMs) + 1) * timing.everyMs;
}
