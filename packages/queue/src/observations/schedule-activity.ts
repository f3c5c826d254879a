// Keeps what this process has seen the schedules do. The values are not replicated, and a restart loses them.
import {
  OUTAGE_MS,
  type Schedule,
  type ScheduleRun,
  type SkippedRuns,
} from '../views/schedule-view.ts';

const failuresOf = ({ counts }: Schedule): number => counts.missed + counts.refused;

/** `SchedulesView` describes the members that can be read. */
export class ScheduleActivity {
  readonly handled: Record<keyof Schedule['counts'], number> = {
    published: 0,
    missed: 0,
    refused: 0,
    skipped: 0,
  };
  readonly failed: Partial<Record<ScheduleRun['outcome'], number>> = {};
  readonly unchecked: Set<string> = new Set();
  /** A frequent schedule stores too few runs to show how long it has skipped. */
  readonly skipped: Map<string, SkippedRuns> = new Map();
  /** Whether a caller on this node awaits the entry that is being applied. */
  #isAwaited = true;
  #lastRunAt = 0;
  #outageEndedAt = 0;

  startEntry(isAwaited: boolean): void {
    this.#isAwaited = isAwaited;
  }

  /** Counts the runs that an entry has added to a schedule. */
  countRuns(before: Schedule, after: Schedule): void {
    for (const outcome of ['published', 'missed', 'refused', 'skipped'] as const)
      this.handled[outcome] += (after.counts[outcome] ?? 0) - (before.counts[outcome] ?? 0);
    const run = after.runs.at(-1);
    if (run !== undefined && failuresOf(after) > failuresOf(before) && this.#isAwaited)
      this.failed[run.outcome] = (this.failed[run.outcome] ?? 0) + 1;
  }

  /** Records that a schedule has been loaded, added or replaced. */
  noteChange(before: Schedule | undefined, { name, version, runs }: Schedule): void {
    if (before?.version !== version) this.unchecked.add(name);
    for (const run of runs.filter((each) => before?.runs.includes(each) !== true)) {
      const { count = 0, firstAt = run.at } = this.skipped.get(name) ?? {};
      if (run.outcome === 'skipped')
        this.skipped.set(name, { count: count + 1, firstAt, last: run });
      else if (run.outcome !== 'missed') this.skipped.delete(name);
    }
  }

  /** Records that the clocks have changed since these schedules were planned. */
  noteClocksSet(names: Iterable<string>): void {
    for (const name of names) this.unchecked.add(name);
  }

  /** Records that a run was handled, so that any new leader can tell a backlog from an outage. */
  noteRun(dueAt: number, now: number): void {
    this.#outageEndedAt = this.outageEndedAt(dueAt, now);
    this.#lastRunAt = now;
  }

  forget(name: string): void {
    this.unchecked.delete(name);
    this.skipped.delete(name);
  }

  outageEndedAt(dueAt: number, now: number): number {
    return now - Math.max(dueAt, this.#lastRunAt) > OUTAGE_MS ? now : this.#outageEndedAt;
  }
}
