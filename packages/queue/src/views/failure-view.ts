/**
 * The attempts that are counted together. They are those of a `topic`, of one job `name`, or of the durable jobs that
 * have `resumed`. Steps count by their name, and by their `position` in the jobs of one name. `expiries` are
 * expired leases, and `repeated-expiries` those that follow another one of the same job.
 */
export type FailureScope =
  | 'topic'
  | 'name'
  | 'resumed'
  | 'step'
  | 'position'
  | 'expiries'
  | 'repeated-expiries';

/** A failed attempt of a job or a step. Times are log times. */
export interface FailedAttempt {
  readonly at: number;
  readonly startedAt: number;
  readonly sequence: number;
  /** The job's `name` attribute, which is empty if it has none. */
  readonly name: string;
  readonly step?: string;
  readonly reason: string;
  /** Whether the same job or step has failed before. */
  readonly isRepeat: boolean;
  /** Whether a step has failed its last attempt. */
  readonly isFinal?: boolean;
  /** The duration of a lease that has expired. */
  readonly leaseMs?: number;
  /** For the copy of a dead letter, the topic that the job died in. */
  readonly copiedFrom: string | undefined;
  /** The topic's totals before the attempt ended. */
  readonly totals: { readonly deadLettered: number; readonly purged: number };
}

/** The failures since they began to outnumber the recent successes by two to one. */
export interface FailureStreak {
  readonly scope: FailureScope;
  readonly since: number;
  readonly last: FailedAttempt;
  /** The job name and the step name, if all of the failures have the same one. */
  readonly name: string | undefined;
  readonly step?: string | undefined;
  readonly attempts: number;
  /** Number of jobs that have failed, and of those that had not failed before the streak. */
  readonly jobs: number;
  readonly newJobs: number;
  /** The sequences of the latest few of those jobs, latest first. */
  readonly examples: readonly number[];
  /** How many jobs have succeeded and failed in the last hours, outside of outages. */
  readonly usual: { readonly succeeded: number; readonly failed: number };
  /** Whether failures also outnumber the successes of the last hours by two to one. */
  readonly isProlonged: boolean;
}

export interface TopicFailures {
  readonly streaks: readonly FailureStreak[];
  /** Log time of the latest successful attempt, or 0. */
  readonly succeededAt: number;
}
