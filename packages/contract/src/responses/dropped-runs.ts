// A one-time schedule does not run if its time passes while it is paused, and its history records
// nothing for that run. The dashboard and the CLI therefore say so themselves.

interface ScheduleTimes {
  readonly at?: string | undefined;
  readonly nextAt: string | null;
  readonly paused: boolean;
  readonly pausedByRestore?: boolean | undefined;
  /** The latest runs, newest first. */
  readonly runs: readonly { readonly at: string }[];
}

/**
 * Returns whether a pause has cost a one-time schedule its run, and no manual run has made up for
 * it. The pause of a restore counts as an outage, which does not drop a run.
 */
export function hasDroppedRun(schedule: ScheduleTimes, now: number): boolean {
  const { at, nextAt, paused, pausedByRestore, runs } = schedule;
  if (at === undefined || nextAt !== null || pausedByRestore === true) return false;
  const dueAt = Date.parse(at);
  if (paused && dueAt > now) return false;
  return runs.every((run) => Date.parse(run.at) < dueAt);
}
