import { formatCount } from '../format.ts';
import type { Listed } from './content.ts';

type Counts = NonNullable<Listed['children']>;

/** Shows how many children of a job or a step have finished. */
export function ChildCounts({ counts }: { counts: Counts }) {
  const { total, completed, failed, leftOut = 0 } = counts;
  const finished = completed + failed + leftOut;
  // A few failures among thousands of children must stay visible.
  const failedWidth = failed === 0 ? '0px' : `max(4px, ${(100 * failed) / finished}%)`;
  return (
    <span class="progress-bar child-counts">
      <progress
        aria-label="Finished children"
        max={total || 1}
        value={finished}
        style={{ '--failed-width': failedWidth }}
      />
      <span>
        {formatCount(completed)} of {formatCount(total)} completed
        {failed > 0 && `, ${formatCount(failed)} failed`}
        {leftOut > 0 && `, ${formatCount(leftOut)} left out`}
      </span>
    </span>
  );
}
