// Drives the cursor of a bulk operation for the SDK and the dashboard, which differ only in how they send a request.
import type { BulkStep } from '../calls/bulk.ts';
import { MESSAGES_PER_CALL_MAX } from '../schemas/limits.ts';
import { type Answering, sumAnswered } from './answered-jobs.ts';
import { type Cascading, sumCascades } from './cascades.ts';
import { type ConflictPreview, sumConflicts } from './conflict-groups.ts';

interface BulkCounts extends Answering {
  readonly matched: number;
  /** Number of jobs that were changed, or that would be changed in a dry run. */
  readonly changed: number;
  /** Number of dead letters that were skipped because they wait for another job to complete. */
  readonly blocked: number;
  /** Number of the blocked jobs that stay dead, because the operation does not redrive the job that they wait for. */
  readonly stranded?: number;
  /** Why the target topic did not accept some of the jobs. */
  readonly refusal?: NonNullable<BulkStep['refusal']>;
}

export interface BulkTotals extends BulkCounts, Cascading, ConflictPreview {
  /** The counts of each topic that has matches. */
  readonly topics: readonly (BulkCounts & { readonly topic: string })[];
}

export interface BulkProgress {
  readonly totals: BulkTotals;
  /** The latest response. */
  readonly step: BulkStep;
}

type Step = BulkStep & {
  readonly topics?: readonly (Omit<BulkStep, 'progress' | 'nextCursor'> & {
    readonly topic: string;
  })[];
};

export interface BulkRun {
  /** The only topic of the operation, if it does not cover all topics. */
  readonly topic: string | undefined;
  readonly isDryRun: boolean;
  readonly cursor?: string | undefined;
  /** The totals before `cursor`, if an interrupted operation continues. */
  readonly totals?: BulkTotals | undefined;
  readonly max?: number | undefined;
  readonly ratePerSecond?: number | undefined;
  /** Sends one step with these additional fields in its body. */
  send(fields: {
    readonly cursor: string | undefined;
    readonly limit: number | undefined;
  }): Promise<Step>;
}

const NOTHING: BulkCounts = { matched: 0, changed: 0, blocked: 0 };

/** Small steps keep a limited rate even. */
const STEPS_PER_SECOND = 10;

/** Runs an operation, and yields after each step. The caller should wait for `pauseMs` before it continues. */
export async function* runBulkSteps(
  run: BulkRun,
): AsyncGenerator<BulkProgress & { readonly pauseMs: number }, void, undefined> {
  const { isDryRun, max = Infinity, ratePerSecond = Infinity } = run;
  const paced = isDryRun ? Infinity : Math.ceil(ratePerSecond / STEPS_PER_SECOND);
  for (let { cursor, totals = { ...NOTHING, topics: [] } } = run; ;) {
    const size = Math.min(max - totals.changed, paced);
    const limit = size === Infinity ? undefined : Math.min(size, MESSAGES_PER_CALL_MAX);
    const step = await run.send({ cursor, limit });
    totals = addStep(totals, step, run);
    cursor = totals.changed === max ? undefined : (step.nextCursor ?? undefined);
    yield {
      totals,
      step,
      pauseMs: cursor === undefined ? 0 : (step.changed * 1000) / ratePerSecond,
    };
    if (cursor === undefined) return;
  }
}

function addStep(before: BulkTotals, step: Step, run: BulkRun): BulkTotals {
  const { isDryRun, max = Infinity } = run;
  const topics = new Map(before.topics.map((row) => [row.topic, row]));
  let sum: BulkCounts = before;
  for (const { topic, wouldChange, blocked = 0, ...row } of step.topics ?? [
    { ...step, topic: run.topic ?? '' },
  ]) {
    if (row.matched === 0 || sum.changed === max) continue;
    // A dry run also counts related jobs, so it can exceed its `limit`.
    const eligible = isDryRun ? (wouldChange ?? row.matched) : row.changed;
    const changed = Math.min(eligible, max - sum.changed);
    const counts = { ...row, matched: row.matched - eligible + changed, changed, blocked };
    sum = addCounts(sum, counts);
    topics.set(topic, { topic, ...addCounts(topics.get(topic) ?? NOTHING, counts) });
  }
  return {
    ...sum,
    topics: [...topics.values()],
    ...sumCascades([before, step]),
    ...sumConflicts([before, step]),
  };
}

const addCounts = (a: BulkCounts, b: BulkCounts): BulkCounts => ({
  ...a,
  matched: a.matched + b.matched,
  changed: a.changed + b.changed,
  blocked: a.blocked + b.blocked,
  ...(b.stranded !== undefined && { stranded: (a.stranded ?? 0) + b.stranded }),
  ...sumAnswered([a, b]),
  ...(b.refusal && { refusal: b.refusal }),
});
