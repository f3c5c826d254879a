// The panels of the overview page that group failed jobs by root cause.
import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import { Name } from '../components/name.tsx';
import { formatAge, formatCount, plural } from '../format.ts';
import { firstLineOf } from '../messages/reason.tsx';
import { searchHref, topicHref, topicsHref } from '../route.ts';
import type { FilterChange } from '../search/filter-dialog.tsx';
import { may } from '../session.ts';
import { type CauseGroup, type Causes, PANEL_ITEMS } from './overview.ts';

interface PanelProps {
  readonly title: string;
  readonly state: 'dead' | 'retrying' | 'step-retrying';
  readonly groups: readonly CauseGroup[];
  /** A link to the full list, if there is one. */
  readonly more: ComponentChildren;
  /** The text to show if there are no groups. */
  readonly allClear?: string;
  /** The button that retries all groups. */
  readonly action: ComponentChildren;
}

function Panel({ title, state, groups, more, allClear, action }: PanelProps) {
  const id = useId();
  const [shown, setShown] = useState(PANEL_ITEMS);
  const hidden = groups.length - shown;
  const isEmpty = groups.length === 0;
  return (
    <section class="card flush panel" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        {!isEmpty && more}
      </header>
      {isEmpty ? (
        <p class="all-clear">{allClear}</p>
      ) : (
        <ul>
          {groups.slice(0, shown).map((group) => (
            <Group key={`${group.topic}\n${group.reason}`} {...group} state={state} />
          ))}
        </ul>
      )}
      {!isEmpty && (hidden > 0 || may('manage')) && (
        <div class="pager">
          {hidden > 0 && (
            <button class="quiet" onClick={() => setShown(Infinity)}>
              Show {plural(hidden, 'more cause')}
            </button>
          )}
          {may('manage') && action}
        </div>
      )}
    </section>
  );
}

const WAITING_TOPICS_MAX = 3;

/** Points to the dead letters that no problem lists, as after a restart or a day later. */
export function WaitingDeadLetters({ groups }: Causes) {
  const topics = [...new Set(groups.map(({ topic }) => topic))];
  const more = topics.length - WAITING_TOPICS_MAX;
  if (topics.length === 0) return null;
  return (
    <>
      Dead letters are waiting:{' '}
      {topics.slice(0, WAITING_TOPICS_MAX).map((topic, index) => {
        const own = groups.filter((group) => group.topic === topic);
        const count = own.reduce((sum, group) => sum + group.count, 0);
        const href = may('read', topic)
          ? searchHref({ topic, state: 'dead', only: 'jobs' })
          : topicHref(topic);
        return (
          <span key={topic}>
            {index > 0 && ', '}
            <a href={href}>
              {formatCount(count)}
              {own.some(({ isPartial }) => isPartial) && '+'} in <Name text={topic} />
            </a>
          </span>
        );
      })}
      {more > 0 && `, and more in ${plural(more, 'other topic')}`}.
    </>
  );
}

interface Props extends Causes {
  readonly deadTotal: number | undefined;
  /** Whether a problem lists jobs whose steps are retried. The causes omit those that are running. */
  readonly hasStepProblem: boolean;
  readonly onChange: (change: FilterChange) => void;
}

export function RootCauses({ retrying, stepRetrying, deadTotal, onChange, ...rest }: Props) {
  const { topics, groups, consequences, hasStepProblem } = rest;
  const hasRetryingSteps = hasStepProblem || stepRetrying.length > 0;
  const steps = { state: 'step-retrying' };
  // The statistics count the jobs in a dead-letter topic as ready.
  const moved = groups
    .flatMap(({ parked = [] }) => parked)
    .reduce((sum, { count }) => sum + count, 0);
  return (
    <div class="columns attention">
      {stepRetrying.length > 0 && (
        <Panel
          title="Retrying steps by root cause"
          state="step-retrying"
          groups={stepRetrying}
          more={<a href={searchHref({ ...steps, only: 'jobs' })}>All their jobs</a>}
          action={
            <button onClick={() => onChange({ action: 'run-now', query: steps })}>
              Run retrying steps now
            </button>
          }
        />
      )}
      {retrying && (retrying.length > 0 || !hasRetryingSteps) && (
        <Panel
          title="Retrying jobs by root cause"
          state="retrying"
          groups={retrying}
          more={<a href={searchHref({ state: 'retrying', only: 'jobs' })}>All retrying jobs</a>}
          allClear={`No job ${may('read', '*') ? '' : 'that you can read '}is waiting for a retry.`}
          action={
            <button onClick={() => onChange({ action: 'run-now', query: { state: 'retrying' } })}>
              Run retrying jobs now
            </button>
          }
        />
      )}
      <Panel
        title="Dead letters by root cause"
        state="dead"
        groups={groups}
        more={
          topics > 0 && (
            <a href={topicsHref({ filter: 'dead', sort: 'dead' })}>
              {deadTotal !== undefined && `${formatCount(deadTotal)} in `}
              {plural(topics, 'topic')}
              {moved > 0 && ` and ${formatCount(moved)} in dead-letter topics`}
            </a>
          )
        }
        allClear={
          consequences > 0
            ? `No root cause is left. Other jobs still block ${plural(consequences, 'dead letter')}.`
            : 'There are no dead letters.'
        }
        action={
          <button onClick={() => onChange({ action: 'redrive', query: {} })}>
            Redrive dead letters
          </button>
        }
      />
    </div>
  );
}

function Group({
  state,
  topic,
  reason,
  count,
  blocked = 0,
  names = [],
  parked = [],
  lastAt,
  isPartial,
}: CauseGroup & Pick<PanelProps, 'state'>) {
  const search = { topic, cause: reason, state, only: 'jobs' };
  const href = reason === undefined ? topicHref(topic, { state }) : searchHref(search);
  const missing = may('read', topic) ? 'Reasons unavailable' : 'Reasons need the read scope';
  return (
    <li>
      <div>
        <a href={href} class="headline">
          <bdi>{reason === undefined ? missing : firstLineOf(reason)}</bdi>
        </a>
        <p class="muted">
          <Name text={topic} />
          {blocked > 0 && <b> · blocks {plural(blocked, 'other job')}</b>}
          {parked.map((each) => (
            <span key={each.topic}>
              {` · ${formatCount(each.count)} in `}
              <Name text={each.topic} />
            </span>
          ))}
          {lastAt !== undefined && ` · latest ${formatAge(lastAt)} ago`}
        </p>
        {names.length > 0 && (
          <p class="muted">
            {names.map((each, index) => (
              <span key={each.name}>
                {index > 0 && ', '}
                <a href={searchHref({ ...search, attribute: `name=${each.name}` })}>
                  <Name text={each.name} />
                </a>{' '}
                ({formatCount(each.count)})
              </span>
            ))}
          </p>
        )}
      </div>
      <span class={`pill ${state}`}>
        {formatCount(count)}
        {isPartial && '+'}
      </span>
    </li>
  );
}
