import { formatCount } from '../format.ts';
import type { Listed } from './content.ts';

type Counts = NonNullable<Listed['children']>;

/** Shows how many children of a job or a step have finished. */
export function ChildCounts({ counts: { total, completed, failed } }: { counts: Counts }) {
  return (
    <span class="progress-bar child-counts">
      <progress aria-label="Finished children" max={total || 1} value={completed + failed} />
      <span>
        {formatCount(completed)} of {formatCount(total)} completed
        {failed > 0 && `, ${formatCount(failed)} failed`}
      </span>
    </span>
  );
}
