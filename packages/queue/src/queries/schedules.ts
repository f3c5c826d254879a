import { readable } from '../observations/write-only.ts';
import { type Schedules, withoutZeroSkipped } from '../state/schedules.ts';
import type { SchedulesView } from '../views/schedule-view.ts';

/** Returns a live view of the replicated schedules and of their activity on this node. */
export function viewSchedules(schedules: Schedules): SchedulesView {
  const activity = readable(schedules.activity);
  return {
    get size() {
      return schedules.size;
    },
    get counts() {
      return schedules.counts;
    },
    get nextAt() {
      return schedules.nextAt;
    },
    get firstFinished() {
      return schedules.firstFinished;
    },
    get handled() {
      return withoutZeroSkipped(activity.handled);
    },
    pausedByRestore: schedules.pausedByRestore,
    failed: activity.failed,
    unchecked: activity.unchecked,
    find: (name) => schedules.find(name),
    messageOf: (name) => schedules.messageOf(name),
    etagOf: (name) => schedules.etagOf(name),
    after: (name) => schedules.after(name),
    coming: () => schedules.coming(),
    skippedRuns: (name) => activity.skipped.get(name),
    outageEndedAt: (dueAt, now) => activity.outageEndedAt(dueAt, now),
  };
}
