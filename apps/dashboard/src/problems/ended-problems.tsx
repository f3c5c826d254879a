import type { V1ReplyOf } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { TextWithTimes, Time } from '../components/time.tsx';
import { formatAge, formatDateTime, formatDuration, plural } from '../format.ts';
import { printable } from '../messages/reason.tsx';
import { type FilterChange, FilterDialog } from '../search/filter-dialog.tsx';
import { JobActions, Links, listJobLinks, listTopicLink } from './problem-actions.tsx';
import {
  type Group,
  type Problem,
  dropRepeats,
  groupByCause,
  groupByOutage,
  mergeAdvice,
  selectEndedRedrives,
} from './problem-groups.ts';
import { Statements, labelOf } from './problem-list.tsx';

/** How many outages are shown at first, how many problems are loaded to find them, and how many the leader keeps. */
const OUTAGES_AT_FIRST = 3;
const LOADED_AT_FIRST = 50;
const LOADED_MAX = 1000;

/** Returns how many ended problems a page must load, and a function that asks for all of them. */
export function useEndedLimit(): [limit: number, showAll: () => void] {
  const [limit, setLimit] = useState(LOADED_AT_FIRST);
  return [limit, () => setLimit(LOADED_MAX)];
}

interface Props {
  readonly ended: V1ReplyOf<'listProblems'>['ended'] | undefined;
  readonly limit: number;
  readonly onShowAll: () => void;
}

/** Shows the outages that ended in the last day, latest first. */
export function EndedProblems({ ended, limit, onShowAll }: Props) {
  // The dialog outlives the list, so that a failed poll cannot close it and stop its redrive.
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  const shownMax = limit === LOADED_MAX ? Infinity : OUTAGES_AT_FIRST;
  const outages = groupByOutage(ended?.problems ?? []).slice(0, shownMax);
  const more = (ended?.total ?? 0) - outages.flat().length;
  return (
    <>
      {ended && ended.total > 0 && (
        <section class="card flush panel problems" aria-labelledby="ended">
          <header>
            <h2 id="ended">Resolved in the last day</h2>
            <span class="muted">
              Recorded since <Time at={ended.completeSince} />
            </span>
          </header>
          <ul>
            {outages.map((outage) => (
              <li key={toKey(outage[0])}>
                {groupByCause(outage).map((cause) => (
                  <EndedCause key={toKey(cause[0])} problems={cause} onChange={setChange} />
                ))}
              </li>
            ))}
          </ul>
          {more > 0 && (
            <div class="pager">
              <button class="quiet" onClick={onShowAll}>
                Show {plural(more, 'earlier problem')}
              </button>
            </div>
          )}
        </section>
      )}
      {change && <FilterDialog {...change} onClose={() => setChange(undefined)} />}
    </>
  );
}

const toKey = ({ id, endedAt }: Problem): string => `${id} ${endedAt}`;

/** Is the same for a problem and its recurrences. */
const toSubject = ({ kind, name, key, schedule, error }: Problem): string =>
  JSON.stringify([kind, name, key, schedule, error]);

function EndedCause(props: { problems: Group; onChange: (change: FilterChange) => void }) {
  const { problems, onChange } = props;
  const [{ topic, endedAt = '' }] = problems;
  const [since = endedAt] = problems.map((each) => each.since).toSorted();
  const renderSummary = (problem: Problem) => {
    const count = problems.filter((each) => toSubject(each) === toSubject(problem)).length;
    return (
      <p key={toKey(problem)}>
        <span class="pill">{labelOf(problem)}</span>{' '}
        <TextWithTimes text={printable(problem.summary)} />
        {count > 1 && <span class="muted"> Listed {plural(count, 'time')}.</span>}
      </p>
    );
  };
  const redrives = selectEndedRedrives(problems);
  return (
    <div class="cause">
      <div>
        <Statements
          problems={dropRepeats(problems, toSubject)}
          errorClass="muted"
          render={renderSummary}
        />
        {mergeAdvice(redrives).map((advice) => (
          <p key={advice} class="muted">
            <TextWithTimes text={printable(advice)} />
          </p>
        ))}
        <p class="muted">
          <time dateTime={endedAt} title={`${formatDateTime(since)} to ${formatDateTime(endedAt)}`}>
            Lasted {formatDuration(Date.parse(endedAt) - Date.parse(since))}, until{' '}
            {formatAge(endedAt)} ago
          </time>
        </p>
      </div>
      <div class="actions">
        <Links links={[...listJobLinks(redrives), ...listTopicLink(topic)]} />
        <JobActions action="redrive" problems={redrives} onChange={onChange} />
      </div>
    </div>
  );
}
