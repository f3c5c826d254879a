// Runs several bulk operations as one. A request has a limited number of IDs, all of one topic.
import type { BulkProgress } from '@rrmq/contract/internal';
import { continueFrom, runBulk, startAfter } from './bulk.ts';

type Operation = Pick<Parameters<typeof runBulk>[0], 'topic' | 'body' | 'ratePerSecond'>;

export interface SeriesProgress extends BulkProgress {
  /** For each operation, the cursor of its next real step, or `null` once it has finished. */
  readonly cursors: readonly (string | null | undefined)[];
  readonly isComplete: boolean;
}

/** Yields the totals of the dry runs after each step. */
export async function* previewSeries(
  operations: readonly Operation[],
  stop: AbortSignal,
): AsyncGenerator<SeriesProgress> {
  let { totals } = startAfter(undefined);
  let cursors: SeriesProgress['cursors'] = operations.map(() => undefined);
  for (const [index, operation] of operations.entries()) {
    if (stop.aborted) return;
    for await (const progress of runBulk({ ...operation, isDryRun: true, totals }, stop)) {
      const { firstCursor, nextCursor } = progress.step;
      const isComplete = nextCursor === null && index === operations.length - 1;
      totals = progress.totals;
      cursors = cursors.with(index, firstCursor);
      yield { ...progress, cursors, isComplete };
    }
  }
}

/** Returns the progress before the first real step, which covers what `preview` has counted. */
export const startSeries = (preview: SeriesProgress | undefined): SeriesProgress => ({
  ...startAfter(preview),
  cursors: preview?.cursors ?? [],
  isComplete: false,
});

/** Yields the totals after each real step. It continues at `from`, also when the user retries after an error. */
export async function* runSeries(
  operations: readonly Operation[],
  from: SeriesProgress,
  stop: AbortSignal,
): AsyncGenerator<SeriesProgress> {
  let latest = from;
  for (const [index, operation] of operations.entries()) {
    const cursor = latest.cursors[index];
    if (cursor === null || stop.aborted) continue;
    for await (const progress of runBulk({ ...operation, ...continueFrom(latest), cursor }, stop)) {
      const cursors = latest.cursors.with(index, progress.step.nextCursor);
      latest = { ...progress, cursors, isComplete: cursors.every((each) => each === null) };
      yield latest;
    }
  }
}
