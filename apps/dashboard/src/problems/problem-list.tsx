// Shows the leader's list of what is wrong now. The dashboard adds only links and buttons to it.
import type { V1ReplyOf } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { useId, useState } from 'preact/hooks';
import { call, topicPath } from '../api.ts';
import { act } from '../components/forms.tsx';
import { messageOf } from '../components/notices.tsx';
import { formatAge, formatCount, plural } from '../format.ts';
import { firstLineOf, printable } from '../messages/reason.tsx';
import type { Attempt } from '../observations.ts';
import {
  CLUSTER_HREF,
  messageHref,
  scheduleHref,
  schedulesHref,
  searchHref,
  topicHref,
  workersHref,
} from '../route.ts';
import { mayOpenSchedule } from '../schedules/schedule.tsx';
import { type FilterChange, FilterDialog } from '../search/filter-dialog.tsx';
import { may } from '../session.ts';
import { type Threshold, ThresholdDialog, findThreshold } from './threshold-dialog.tsx';

export const labelOf = ({ kind }: ClusterProblem): string =>
  kind === 'dead-hook-failing' ? 'onDead failing' : kind.replaceAll('-', ' ');

export const toneOf = ({ severity }: ClusterProblem): string =>
  severity === 'critical' ? 'bad' : 'warn';

/** A longer list would push the rest of the page out of sight. */
const SHOWN_AT_FIRST = 8;

interface Props {
  readonly list: Attempt<V1ReplyOf<'listProblems'>>;
  /** The topic whose page shows the list. Such a list is hidden while it is empty. */
  readonly topic?: string;
}

export function ProblemList({ list: { value, error }, topic }: Props) {
  const id = useId();
  const [shown, setShown] = useState(SHOWN_AT_FIRST);
  // The dialogs live here, because their actions remove the entry that opened them.
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  const [threshold, setThreshold] = useState<Threshold | undefined>(undefined);
  const { problems = [], total = 0 } = value ?? {};
  const more = problems.length - shown;
  return (
    <>
      {(topic === undefined || total > 0 || error !== undefined) && (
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
              {problems.slice(0, shown).map((problem) => (
                <Entry
                  key={problem.id}
                  problem={problem}
                  page={topic}
                  onChange={setChange}
                  onThreshold={setThreshold}
                />
              ))}
            </ul>
          )}
          {more > 0 && (
            <div class="pager">
              <button class="quiet" onClick={() => setShown(Infinity)}>
                Show {plural(more, 'more problem')}
              </button>
            </div>
          )}
        </section>
      )}
      {change && <FilterDialog {...change} onClose={() => setChange(undefined)} />}
      {threshold && <ThresholdDialog {...threshold} onClose={() => setThreshold(undefined)} />}
    </>
  );
}

interface EntryProps {
  readonly problem: ClusterProblem;
  readonly page: string | undefined;
  readonly onChange: (change: FilterChange) => void;
  readonly onThreshold: (threshold: Threshold) => void;
}

function Entry({ problem, page, onChange, onThreshold }: EntryProps) {
  const { summary, since, error, advice } = problem;
  const threshold = findThreshold(problem);
  return (
    <li>
      <div>
        <p class="summary">
          <span class={`pill ${toneOf(problem)}`}>{labelOf(problem)}</span>{' '}
          <b>{printable(summary)}</b>{' '}
          <time class="muted" dateTime={since} title={since}>
            Started {formatAge(since)} ago
          </time>
        </p>
        {error !== undefined && <p class="reason">{firstLineOf(error)}</p>}
        <p class="muted">{printable(advice)}</p>
      </div>
      <div class="actions">
        {Object.entries(linksOf(problem, page)).map(
          ([text, href]) =>
            href && (
              <a key={text} href={href}>
                {text}
              </a>
            ),
        )}
        {threshold && <button onClick={() => onThreshold(threshold)}>Change threshold</button>}
        <Action problem={problem} onChange={onChange} />
      </div>
    </li>
  );
}

const ABOUT_WORKERS = new Set(['workers-crashing', 'no-worker', 'job-stuck', 'backlog-growing']);

function linksOf(problem: ClusterProblem, page: string | undefined) {
  const { kind, topic, jobs, messageId, schedule, node } = problem;
  if (topic === undefined) return { Cluster: node !== undefined && CLUSTER_HREF };
  return {
    Schedule:
      schedule !== undefined &&
      (mayOpenSchedule(topic) ? scheduleHref(schedule) : schedulesHref({ topic })),
    Jobs: jobs && jobsHref(jobs),
    [`Job ${messageId}`]: messageId !== undefined && messageHref(topic, messageId),
    Workers: ABOUT_WORKERS.has(kind) && workersHref({ search: topic }),
    Topic: page === undefined && schedule === undefined && topicHref(topic),
  };
}

/** Only the search page has filters, and finds the jobs that were moved to a dead-letter topic. */
function jobsHref({ topic, state, ...filter }: NonNullable<ClusterProblem['jobs']>): string {
  const inState = state === 'all' ? {} : { state };
  return state === 'dead' || state === 'step-retrying' || Object.keys(filter).length > 0
    ? searchHref({ topic, ...inState, ...filter, only: 'jobs' })
    : topicHref(topic, inState);
}

function Action({
  problem: { action, topic, jobs },
  onChange,
}: Pick<EntryProps, 'problem' | 'onChange'>) {
  if (topic === undefined || !may('manage', topic)) return null;
  if (action === 'resume-receiving' || action === 'resume-publishing') {
    const side = action.replace('resume-', '');
    const resume = async () => {
      const body = { [side]: true };
      await call(`${topicPath(topic)}/resume`, { method: 'POST', body, isRepeatable: true });
      return `Resumed ${side}.`;
    };
    return <button onClick={() => act(resume)}>Resume {side}</button>;
  }
  if (jobs === undefined || (action !== 'run-now' && action !== 'redrive')) return null;
  return (
    <button onClick={() => onChange({ action, query: jobs })}>
      {action === 'redrive' ? 'Redrive jobs' : 'Run jobs now'}
    </button>
  );
}
