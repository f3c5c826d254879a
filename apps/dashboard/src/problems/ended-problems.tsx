import type { V1ReplyOf } from '@rrmq/contract';
import { Time } from '../components/time.tsx';
import { formatAge, formatDuration, plural } from '../format.ts';
import { firstLineOf, printable } from '../messages/reason.tsx';
import { topicHref } from '../route.ts';
import { labelOf } from './problem-list.tsx';

interface Props extends NonNullable<V1ReplyOf<'listProblems'>['ended']> {
  readonly onShowAll: () => void;
}

/** Shows the problems that ended in the last day, latest first. */
export function EndedProblems({ problems, total, completeSince, onShowAll }: Props) {
  if (total === 0) return null;
  const more = total - problems.length;
  return (
    <section class="card flush panel problems" aria-labelledby="ended">
      <header>
        <h2 id="ended">Resolved in the last day</h2>
        <span class="muted">
          Recorded since <Time at={completeSince} />
        </span>
      </header>
      <ul>
        {problems.map((problem) => {
          const { id, summary, error, since, endedAt, topic } = problem;
          return (
            <li key={`${id} ${endedAt}`}>
              <div>
                <p>
                  <span class="pill">{labelOf(problem)}</span> {printable(summary)}
                </p>
                {error !== undefined && <p class="muted">{firstLineOf(error)}</p>}
              </div>
              <div class="actions">
                <time class="muted" dateTime={endedAt} title={`${since} to ${endedAt}`}>
                  Lasted {formatDuration(Date.parse(endedAt) - Date.parse(since))}, until{' '}
                  {formatAge(endedAt)} ago
                </time>
                {topic !== undefined && <a href={topicHref(topic)}>Topic</a>}
              </div>
            </li>
          );
        })}
      </ul>
      {more > 0 && (
        <div class="pager">
          <button class="quiet" onClick={onShowAll}>
            Show {plural(more, 'earlier problem')}
          </button>
        </div>
      )}
    </section>
  );
}
