/**
 * The attempts that are counted together. They are those of a `topic`, of one job `name` or of one
 * `step`. A step also counts by its `position` in the jobs of one name, because a step name that
 * contains an ID never recurs.
 */
export type FailureScope = 'topic' | 'name' | 'step' | 'position';

/** A failed attempt of a job or a step. Times are log times. */
export interface FailedAttempt {
  readonly at: number;
  readonly sequence: number;
  /** The job's `name` attribute, which is empty if it has none. */
  readonly name: string;
  readonly step?: string;
  readonly reason: string;
  /** For the copy of a dead letter, the topic that the job died in. */
  readonly copiedFrom: string | undefined;
}

/** The last attempts of one scope. */
export interface RecentAttempts {
  readonly scope: FailureScope;
  readonly count: number;
  /** The attempts that failed, oldest first. */
  readonly failures: readonly FailedAttempt[];
}

export interface ExpiredLease extends FailedAttempt {
  readonly startedAt: number;
  readonly leaseMs: number;
}

/** Leases that have expired without a success in between. */
export interface Crashes {
  readonly since: number;
  /** The latest few of those leases, oldest first. */
  readonly leases: readonly ExpiredLease[];
}

export interface Death {
  readonly at: number;
  readonly sequence: number;
  /** The reason for the last failure, or else the kind of death, such as `expired`. */
  readonly reason: string;
}

/** Failures that are less than this far apart belong to one outage. */
export const QUIET_MS = 30 * 60_000;

/** Deaths that are less than `QUIET_MS` apart. */
export interface DeathBurst {
  readonly first: Death;
  readonly last: Death;
  readonly died: number;
  /** Whether a job succeeded between the previous burst and this one. */
  readonly followsSuccess: boolean;
}

/** Consecutive deaths, usually those of a few seconds. Times are log times. */
export interface DeathPeriod {
  /** The start of the streak of deaths, which a pause or a run of successes ends. */
  readonly streakAt: number;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly died: number;
  /** Dead letters are ordered by sequence, so a search for these jobs can start here. */
  readonly lowestSequence: number;
}

/** The deaths among the recent jobs of a topic. */
export interface RecentDeaths {
  readonly jobs: number;
  readonly died: number;
  readonly firstAt: number;
  /** The latest few deaths, oldest first. An operator may have removed these jobs since. */
  readonly examples: readonly Death[];
  /** The bursts of the last day, oldest first. They can reach back further than the recent jobs. */
  readonly bursts: readonly DeathBurst[];
}

/** The same as in `@rrmq/contract`. */
export const CONFLICT_STEP_PREFIX = 'rrmq:conflict:';

/** The name by which a filter selects the conflict step of a job, whatever its number is. */
export const ANY_CONFLICT_STEP = 'rrmq:conflict';

/** The latest report that a worker's handler does not match the steps of a job. */
export interface StepConflict extends FailedAttempt {
  /** Log time of the first such report that this node has seen. */
  readonly since: number;
}

export interface TopicFailures {
  /** The latest jobs with an unresolved conflict, oldest first. They may have ended since. */
  readonly conflicts: readonly StepConflict[];
  /** The scopes whose last attempts include failures of at least `FAILED_JOBS_MIN` jobs. */
  readonly attempts: readonly RecentAttempts[];
  /** All expired leases, and those that followed another one of the same job. */
  readonly crashes: Crashes | undefined;
  readonly repeatedCrashes: Crashes | undefined;
  /** Log time at which an operator last redrove or deleted a job, or 0. */
  readonly dismissedAt: number;
}

/** Fewer failed jobs than this are not a problem of their topic. */
export const FAILED_JOBS_MIN = 3;
