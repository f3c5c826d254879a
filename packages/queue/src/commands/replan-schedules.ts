import { U64, listOf, struct, u32Within } from '../bytes/layout.ts';
import { RESUMED_MAX } from '../limits.ts';
import type { QueueResult } from '../results/result.ts';
import { type QueueState, wallTime } from '../state/queue-state.ts';
import { SCHEDULE_NAME, TIME, TIME_OR_NONE } from '../state/schedules.ts';
import { defineCommand } from './definition.ts';

/** Moves the next runs that were planned with a wrong clock. The result's `steps` is the number of moved runs. */
export interface ReplanSchedules {
  readonly kind: 'replan-schedules';
  readonly plans: readonly SchedulePlan[];
}

export interface SchedulePlan {
  readonly name: string;
  /** The plan is ignored unless the schedule still has this version and this next run. */
  readonly version: number;
  readonly dueAt: number | undefined;
  readonly nextAt: number;
}

/** Replanning rewrites the row of a schedule, as resuming does. */
export const REPLANNED_MAX: number = RESUMED_MAX.schedules;

const PLAN = struct<SchedulePlan>({
  name: SCHEDULE_NAME,
  version: U64,
  dueAt: TIME_OR_NONE,
  nextAt: TIME,
});

export const REPLAN_SCHEDULES = defineCommand<ReplanSchedules>({
  kind: 'replan-schedules',
  number: 43,
  feature: () => 'replannedSchedules',
  effect: 'shrinks',
  fields: { plans: listOf(u32Within(0, REPLANNED_MAX), PLAN) },
  apply: replanSchedules,
});

function replanSchedules(state: QueueState, { plans }: ReplanSchedules): QueueResult {
  let steps = 0;
  for (const { name, version, dueAt, nextAt } of plans) {
    const schedule = state.schedules.find(name);
    if (schedule?.version !== version || schedule.nextAt !== dueAt) continue;
    const doneThrough = Math.max(Math.min(schedule.doneThrough, wallTime(state), nextAt - 1), 0);
    state.schedules.put({ ...schedule, nextAt, doneThrough, version: version + 1 });
    steps += 1;
  }
  return { ok: true, kind: 'advanced', steps };
}
