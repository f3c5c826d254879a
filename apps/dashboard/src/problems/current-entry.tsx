// Shows what is wrong with one topic or with the cluster, how much work that affects, and what to press.
import { useState } from 'preact/hooks';
import { formatCount, formatDateTime, formatTimeAgo, plural } from '../format.ts';
import { route } from '../route.ts';
import type { FilterChange } from '../search/filter-dialog.tsx';
import { isAdmin } from '../session.ts';
import { countIn } from '../topics/counts.ts';
import { type Count, type TopicWork, isNone, sumSelected } from './affected-work.ts';
import { Advice, EntryHeading, Figure, OtherDeadLetters, ProblemLines } from './entry.tsx';
import {
  type Control,
  ControlView,
  Controls,
  listExampleLink,
  listPageLink,
  listRedriveButtons,
  listResumes,
  listRuns,
  rankRedrives,
  toJobsLink,
} from './problem-actions.tsx';
import { type Group, type Problem, listRedrives } from './problem-groups.ts';
import { findLimit, isCaveat, isSecondary, mergeAdvice, toneOf } from './problem-text.ts';
import { type Thresholds, findThresholds } from './threshold-dialog.tsx';

/** Many blocked keys or schedules each have a line or a button. The rest appear with the details. */
const LINES_MAX = 3;
const BUTTONS_MAX = 3;

interface EntryDialogs {
  readonly onChange: (change: FilterChange) => void;
  readonly onThresholds: (thresholds: Thresholds) => void;
  readonly onBackup: () => void;
}

interface Props extends EntryDialogs {
  /** Worst first. */
  readonly problems: Group;
  readonly work: TopicWork | undefined;
}

/** Returns the problem to act on first. Retries run by themselves, so dead letters come before them. */
function findLead(problems: Group): Problem {
  const [worst] = problems;
  const offering = (prefix: string) => problems.find(({ action }) => action?.startsWith(prefix));
  // No job can run again while its topic is paused or has no worker.
  const blocker = offering('resume') ?? (worst.kind === 'no-worker' ? worst : undefined);
  return blocker ?? offering('redrive') ?? offering('run-now') ?? worst;
}

/** Returns the controls that are always visible. The first is the primary one if `hasPrimary` is set. */
function listControls({ problems, work, onChange, onThresholds, onBackup }: Props, lead: Problem) {
  const resumes = listResumes(problems);
  const redrives = listRedriveButtons(problems, work, onChange);
  const runs = listRuns(problems, onChange);
  const filter = lead.action === 'redrive' ? rankRedrives(problems, work)[0] : lead.jobs;
  const jobs = filter === undefined ? [] : [toJobsLink(filter)];
  const needsBackup = problems.some(({ kind }) => kind === 'backup-failing') && isAdmin();
  const backups: Control[] =
    needsBackup && route.value.page === 'cluster'
      ? [{ text: 'Download a backup', run: onBackup }]
      : [];
  const buttons = [...resumes, ...redrives, ...runs];
  const [primary] = [
    ...(lead.action === undefined ? [] : buttons),
    ...(lead.kind === 'backup-failing' ? backups : []),
    ...listPageLink(lead),
    ...jobs,
  ];
  const thresholds = findThresholds(problems);
  const others = [
    ...jobs,
    ...listPageLink(problems.find((each) => listPageLink(each).length > 0) ?? lead),
    ...buttons.slice(0, BUTTONS_MAX),
    ...backups,
    ...(thresholds ? [{ text: 'Change threshold', run: () => onThresholds(thresholds) }] : []),
  ];
  const isPrimary = (each: Control): boolean =>
    each === primary || (primary !== undefined && 'href' in each && each.text === primary.text);
  return {
    primary,
    secondary: others.filter((each) => !isPrimary(each)),
    further: buttons.slice(BUTTONS_MAX),
  };
}

export function CurrentEntry(props: Props) {
  const { problems, work } = props;
  const [isExpanded, setExpanded] = useState(false);
  const [worst] = problems;
  const [since = worst.since] = problems.map((each) => each.since).toSorted();
  const lead = findLead(problems);
  const { primary, secondary, further } = listControls(props, lead);
  const advice = mergeAdvice([lead, ...problems]);
  const isFirst = (sentence: string): boolean =>
    isCaveat(sentence) || (lead.advice.includes(sentence) && !isSecondary(sentence));
  // The advice of another problem can continue that of the lead, and so replace it.
  const first = advice.some(isFirst) ? advice.filter(isFirst) : advice.slice(0, 1);
  const lines = problems.filter((each, index) => index < LINES_MAX || each === lead);
  const hidden = problems.length - lines.length;
  const more = hidden > 0 ? plural(hidden, 'more problem') : 'details';
  return (
    <li class={`entry ${toneOf(worst)}`}>
      <div class="what">
        <EntryHeading
          topic={worst.topic}
          tone={toneOf(worst)}
          status={worst.severity === 'critical' ? 'Critical' : 'Warning'}
        >
          <time dateTime={since} title={formatDateTime(since)}>
            Started {formatTimeAgo(since)}
          </time>
        </EntryHeading>
        <ProblemLines
          problems={isExpanded ? problems : lines}
          renderMore={(problem) => isExpanded && <Details problem={problem} />}
        />
        <p class="advice">
          <Advice sentences={isExpanded ? advice : first} />{' '}
          <button class="quiet" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
            {isExpanded ? 'Hide details' : `Show ${more}`}
          </button>
        </p>
      </div>
      <div class="next">
        <Affected problems={problems} lead={lead} work={work} />
        {primary && <ControlView control={primary} isPrimary />}
        <div class="links">
          <Controls controls={isExpanded ? [...secondary, ...further] : secondary} />
        </div>
      </div>
    </li>
  );
}

function Details({ problem }: { problem: Problem }) {
  const { since, jobs, schedule } = problem;
  const limit = findLimit(problem);
  const links = [
    ...(jobs === undefined ? [] : [toJobsLink(jobs)]),
    ...listExampleLink(problem),
    ...(schedule === undefined ? [] : listPageLink(problem)),
  ];
  return (
    <small class="links">
      <span>
        <time dateTime={since} title={formatDateTime(since)}>
          Started {formatTimeAgo(since)}.
        </time>
        {limit !== undefined && ` The limit is ${limit}.`}
      </span>
      <Controls controls={links} />
    </small>
  );
}

/** Shows the jobs that the lead problem affects, and then the other unfinished ones of its topic. */
function Affected({ problems, lead, work }: Pick<Props, 'problems' | 'work'> & { lead: Problem }) {
  const { topic } = lead;
  if (topic === undefined || work?.stats === undefined) return <div class="affected" />;
  const { stats } = work;
  const redrives = listRedrives(problems);
  const selected = redrives.length > 0 ? sumSelected(work, redrives) : undefined;
  const exactly = (count: number): Count => ({ count, isComplete: true });
  const all = [
    { state: 'dead', noun: 'dead letter', ...(selected ?? work.total) },
    { state: 'retrying', noun: 'retrying job', ...exactly(countIn({ stats }, 'retrying')) },
    { state: 'ready', noun: 'ready job', ...exactly(stats.ready) },
    { state: 'leased', noun: 'running job', ...exactly(stats.leased) },
  ].filter((each) => (each.state === 'dead' && selected ? !isNone(each) : each.count > 0));
  const main = all.find(({ state }) => [state, 'all'].includes(lead.jobs?.state ?? ''));
  const rest = all.filter((each) => each !== main && each.state !== 'leased' && each.count > 0);
  return (
    <div class="affected">
      {main && <Figure {...main} />}
      <p class="muted">
        {rest
          .map(
            ({ count, isComplete, state }) =>
              `${formatCount(count)}${isComplete ? '' : '+'} ${state}`,
          )
          .join(' · ')}
      </p>
      <OtherDeadLetters topic={topic} work={work} selected={selected} />
    </div>
  );
}
