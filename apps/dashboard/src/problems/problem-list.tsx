// Shows the leader's list of what is wrong now, with one entry for each topic.
import type { V1ReplyOf } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { type ComponentChildren, Fragment } from 'preact';
import { useId, useState } from 'preact/hooks';
import { messageOf } from '../components/notices.tsx';
import { TextWithTimes } from '../components/time.tsx';
import { formatAge, formatCount, formatDateTime, plural } from '../format.ts';
import { firstLineOf, printable } from '../messages/reason.tsx';
import type { Attempt } from '../observations.ts';
import { type FilterChange, FilterDialog } from '../search/filter-dialog.tsx';
import { Actions, Links, listLinks } from './problem-actions.tsx';
import {
  type Group,
  type Problem,
  dropRepeats,
  groupByCause,
  groupByOutage,
  mergeAdvice,
} from './problem-groups.ts';
import { type Thresholds, ThresholdDialog, findThresholds } from './threshold-dialog.tsx';

export const labelOf = ({ kind }: ClusterProblem): string =>
  kind === 'dead-hook-failing' ? 'onDead failing' : kind.replaceAll('-', ' ');

export const toneOf = ({ severity }: ClusterProblem): string =>
  severity === 'critical' ? 'bad' : 'warn';

/** More entries, or more causes in one entry, would push the rest of the page out of sight. */
const ENTRIES_AT_FIRST = 8;
const CAUSES_AT_FIRST = 3;

interface Props {
  readonly list: Attempt<V1ReplyOf<'listProblems'>>;
  readonly isHiddenIfEmpty?: boolean;
}

export function ProblemList({ list: { value, error }, isHiddenIfEmpty = false }: Props) {
  const id = useId();
  const [showsAll, setShowsAll] = useState(false);
  // The dialogs live here, because their actions remove the entry that opened them.
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  const [thresholds, setThresholds] = useState<Thresholds | undefined>(undefined);
  const { problems = [], total = 0 } = value ?? {};
  const entries = groupByOutage(problems)
    .slice(0, showsAll ? Infinity : ENTRIES_AT_FIRST)
    .map((outage) => groupByCause(outage).slice(0, showsAll ? Infinity : CAUSES_AT_FIRST));
  const more = problems.length - entries.flat(2).length;
  return (
    <>
      {(!isHiddenIfEmpty || total > 0 || error !== undefined) && (
        <section class="card flush panel problems" aria-labelledby={id}>
          <header>
            <h2 id={id}>Problems</h2>
            {total > 1 && <span class="muted">{formatCount(total)}, worst first</span>}
          </header>
          {error !== undefined && (
            <p class="banner bad">Problems cannot be listed. {messageOf(error)}</p>
          )}
          {value?.total === 0 && <p class="all-clear">No problems.</p>}
          {total > 0 && (
            <ul>
              {entries.map((causes) => (
                <li key={causes[0]?.[0].topic ?? causes[0]?.[0].id}>
                  {causes.map((cause) => (
                    <Cause
                      key={cause[0].id}
                      problems={cause}
                      onChange={setChange}
                      onThresholds={setThresholds}
                    />
                  ))}
                </li>
              ))}
            </ul>
          )}
          {more > 0 && (
            <div class="pager">
              <button class="quiet" onClick={() => setShowsAll(true)}>
                Show {plural(more, 'more problem')}
              </button>
            </div>
          )}
        </section>
      )}
      {change && <FilterDialog {...change} onClose={() => setChange(undefined)} />}
      {thresholds && <ThresholdDialog {...thresholds} onClose={() => setThresholds(undefined)} />}
    </>
  );
}

interface CauseProps {
  readonly problems: Group;
  readonly onChange: (change: FilterChange) => void;
  readonly onThresholds: (thresholds: Thresholds) => void;
}

function Cause({ problems, onChange, onThresholds }: CauseProps) {
  const thresholds = findThresholds(problems);
  return (
    <div class="cause">
      <div>
        <Statements problems={problems} errorClass="reason" render={renderSummary} />
        {mergeAdvice(problems).map((advice) => (
          <p key={advice} class="muted">
            <TextWithTimes text={printable(advice)} />
          </p>
        ))}
      </div>
      <div class="actions">
        <Links links={listLinks(problems)} />
        {thresholds && <button onClick={() => onThresholds(thresholds)}>Change threshold</button>}
        <Actions problems={problems} onChange={onChange} />
      </div>
    </div>
  );
}

const renderSummary = (problem: Problem) => (
  <p key={problem.id} class="summary">
    <span class={`pill ${toneOf(problem)}`}>{labelOf(problem)}</span>{' '}
    <b>
      <TextWithTimes text={printable(problem.summary)} />
    </b>{' '}
    <time class="muted age" dateTime={problem.since} title={formatDateTime(problem.since)}>
      Started {formatAge(problem.since)} ago
    </time>
  </p>
);

interface StatementProps {
  readonly problems: readonly Problem[];
  readonly errorClass: string;
  readonly render: (problem: Problem) => ComponentChildren;
}

/** Shows each error once, below the problems that have it. */
export function Statements({ problems, errorClass, render }: StatementProps) {
  return (
    <>
      {dropRepeats(problems, ({ error }) => error).map(({ error }) => (
        <Fragment key={error}>
          {problems.filter((each) => each.error === error).map((each) => render(each))}
          {error !== undefined && <p class={errorClass}>{firstLineOf(error)}</p>}
        </Fragment>
      ))}
    </>
  );
}
