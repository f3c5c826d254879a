import type { DecodedMessage } from '../message/message.ts';
import type { CapacityRefusal } from '../results/result.ts';

/**
 * If a run is due and the cluster performs no scheduled run for longer than this, the cluster is considered to have had
 * an outage. A normal failover takes less time, so a failover does not cause missed runs.
 */
export const OUTAGE_MS = 5000;

/** When a schedule runs. All schedule times are wall-clock times, in ms since the Unix epoch. */
export type ScheduleTiming =
  /**
   * A five-field cron expression and an IANA time zone. The leader evaluates them, and the state machine only stores
   * them.
   */
  | { readonly cron: string; readonly timeZone: string }
  /** A fixed interval from `EVERY_MS_MIN` to `DELAY_MS_MAX`. */
  | { readonly everyMs: number }
  | { readonly at: number };

/** Publishes a message repeatedly, or once at a future time. Immutable. */
export interface Schedule {
  /** The unique name of the schedule, 1 to `KEY_BYTES_MAX` bytes long. */
  readonly name: string;
  readonly topic: string;
  readonly timing: ScheduleTiming;
  /** Whether the schedule runs once immediately after an outage. If false, the schedule waits for its next regular time. */
  readonly catchUp: boolean;
  /** If set, a run is skipped while any job that the schedule has caused is live. */
  readonly overlap?: 'skip';
  /** If set, a configuration file manages the schedule. The queue only stores this mark. */
  readonly managed?: true;
  /** The numbers of the other topics that have received such jobs. */
  readonly reached?: readonly number[];
  readonly createdAt: number;
  /**
   * Starts at 1 and increases when `timing`, `catchUp` or `paused` changes. Runs planned for an older version are
   * ignored.
   */
  readonly version: number;
  readonly paused: boolean;
  /** Set if the schedule was paused by a restore and has not been paused or resumed since. */
  readonly pausedByRestore?: true;
  /**
   * Time of the next run, or `undefined` if there are no more runs. A paused schedule does not run at this time, but
   * keeps it so that resuming does not shift an interval. Without `pausedScheduleTimes`, pausing discards the time.
   */
  readonly nextAt: number | undefined;
  /**
   * The latest scheduled time that was handled, or 0 if there is none. The schedule never runs again for this time or
   * an earlier one, even if its timing changes.
   */
  readonly doneThrough: number;
  readonly counts: ScheduleCounts;
  /** The most recent runs, oldest first. At most `RUNS_KEPT_MAX` are kept. */
  readonly runs: readonly ScheduleRun[];
}

/** Number of schedule runs by outcome. An outage counts as one missed run, however long the outage lasts. */
export interface ScheduleCounts {
  readonly published: number;
  readonly missed: number;
  readonly refused: number;
  /** Omitted if no run was skipped. */
  readonly skipped?: number;
}

export interface ScheduleRun {
  /** The time that the run was scheduled for, or `undefined` if the run was triggered manually. */
  readonly scheduledAt: number | undefined;
  readonly at: number;
  readonly outcome: 'published' | 'missed' | 'skipped' | 'unknown-topic' | CapacityRefusal;
  /** Topic number of the published message, or of the unfinished message for a skipped run. Otherwise 0. */
  readonly topicNumber: number;
  /** Sequence of that message, or 0. */
  readonly sequence: number;
}

/** Consecutive skipped runs. After a restart, the count starts with those in `Schedule.runs`. */
export interface SkippedRuns {
  readonly count: number;
  readonly firstAt: number;
  readonly last: ScheduleRun;
}

/** Read-only access to the schedules. Finish using an iterable before another entry is applied. */
export interface SchedulesView {
  readonly size: number;
  /** Totals across all existing schedules. */
  readonly counts: ScheduleCounts & { readonly paused: number };
  /** The number of schedules that are still paused by a restore, for each topic that has any. */
  readonly pausedByRestore: ReadonlyMap<string, number>;
  /** Runs handled since this process loaded the state, including those of deleted schedules. */
  readonly handled: ScheduleCounts;
  /** The missed and refused runs among those, by outcome. Only the leader counts them, so a replay adds nothing. */
  readonly failed: Readonly<Partial<Record<ScheduleRun['outcome'], number>>>;
  /** The earliest `nextAt` of any schedule that is not paused. */
  readonly nextAt: number | undefined;
  /** The finished one-off schedule that would give up its place to a new schedule. */
  readonly firstFinished: Schedule | undefined;
  /**
   * The names of the schedules that may have been planned with a wrong clock, because they or the clocks have changed.
   * The set is not replicated. The leader removes each name that it has checked.
   */
  readonly unchecked: Set<string>;
  find(name: string): Schedule | undefined;
  /** Returns the runs that a schedule has skipped since it last tried to publish, if any. */
  skippedRuns(name: string): SkippedRuns | undefined;
  /** Returns the message that a schedule publishes. The schedule must exist. */
  messageOf(name: string): DecodedMessage;
  /** Returns the ETag of a schedule's definition, or `undefined` if the schedule does not exist. */
  etagOf(name: string): string | undefined;
  /** Returns the schedules whose names sort after `name`, in UTF-16 code unit order. */
  after(name: string): Iterable<Schedule>;
  /** Returns the schedules that have a next run and are not paused, earliest first. */
  coming(): Iterable<Schedule>;
  /**
   * Returns when the latest outage ended, given that the earliest pending run has been due since `dueAt`. All three
   * times are log times. The result depends on the runs that this node has applied since it started, so only the
   * leader's planning may use it.
   */
  outageEndedAt(dueAt: number, now: number): number;
}

/** Converts a timestamp to a `Date` for calendar operations. Does not read the clock. */
export const dateOf = (time: number): Date => new Date(time);
