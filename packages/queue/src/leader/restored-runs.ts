// A restore is an outage for the schedules that it pauses. `ScheduleRunner` ignores paused schedules, so that their jobs
// do not pile up during the review. The leader instead makes up one run when the restore ends, and one when it resumes.
import { commandEffect, encodeCommand } from '../commands/command.ts';
import type { DueSchedule } from '../commands/schedules.ts';
import type { TimedTaskOptions } from './log-time-alarm.ts';
import { PLANS_MAX } from './schedule-runner.ts';
import { findLaterTime, planRun } from './schedule-times.ts';

type Leader = Pick<TimedTaskOptions<'schedules' | 'aheadMs'>, 'group' | 'queue'>;

/**
 * Performs one overdue run of each named schedule that a restore has paused, and then calls `done`. If an entry fails,
 * for example on a full disk, the runs stay overdue, and `resumeTime` keeps them.
 */
export function catchUpRestored(leader: Leader, names: readonly string[], done: () => void): void {
  const { group, queue } = leader;
  const logTime = group.logTime();
  if (logTime === undefined) return done();
  const now = logTime - queue.aheadMs;
  const due: DueSchedule[] = [];
  let checked = 0;
  for (const name of names) {
    if (due.length === PLANS_MAX) break;
    checked += 1;
    const schedule = queue.schedules.find(name);
    if (schedule?.pausedByRestore !== true) continue;
    const { nextAt = Infinity } = schedule;
    if (nextAt <= now && findLaterTime(schedule, now) === undefined)
      due.push(planRun(schedule, nextAt, now));
  }
  if (due.length === 0) return done();
  const command = { kind: 'advance-schedules', due } as const;
  group.propose(
    encodeCommand(command),
    (outcome) => {
      if (outcome.kind !== 'committed') return done();
      // An entry stops early when it has used up its budget. Without any progress, its runs are not tried again.
      const left = due.filter(({ name, dueAt }) => queue.schedules.find(name)?.nextAt === dueAt);
      const again = left.length < due.length ? left.map(({ name }) => name) : [];
      catchUpRestored(leader, [...again, ...names.slice(checked)], done);
    },
    commandEffect(command),
  );
}
