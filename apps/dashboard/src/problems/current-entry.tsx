// Shows what is wrong with one topic or with the cluster, how much work that affects, and what to press.
import { useState } from 'preact/hooks';
import { formatCount, formatDateTime, formatTimeAgo, plural } from '../format.ts';
import { route } from '../route.ts';
import type { FilterChange } from '../search/filter-dialog.tsx';
import { isAdmin, may } from '../session.ts';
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
import { type Group, type Problem, dropRepeats, listRedrives } from './problem-groups.ts';
import { formatLimit, isSecondary, limitsRedrive, mergeAdvice, toneOf } from './problem-text.ts';
import { isAboutSteps, useStepJobs } from './step-jobs.ts';
import { type Thresholds, findThresholds } from './threshold-dialog.tsx';

/** Many blocked keys or schedules each have a line or a button. The rest appear with the details. */
const LINES_MAX = 3;
const BUTTONS_MAX = 3;

interface EntryDialogs {
  readonly onChange: (change: FilterChange) => void;
  readonly onThresholds: (thresholds: Thresholds) => void;
  readonly onBackup: () => void;
  readonly onAccept: (topic: string) => void;
}

interface Props extends EntryDialogs {
  /** Worst first. */
  readonly problems: Group;
  /** The problems of the same outage that have ended, latest first. The redrive includes their jobs. */
  readonly ended: readonly Problem[];
  readonly work: TopicWork | undefined;
}

const findOffer = (problems: Group, prefix: string) =>
  problems.find(({ action }) => action?.startsWith(prefix));

/** No job can run again while its topic is paused or has no worker. */
const findBlocker = (problems: Group) =>
  findOffer(problems, 'resume') ?? problems.find(({ kind }) => kind === 'no-worker');

/** Returns the problems to act on, in order. Retries run by themselves, so dead letters come before them. */
function listSteps(problems: Group): Group {
  const failure = findOffer(problems, 'redrive') ?? findOffer(problems, 'run-now');
  const [lead = problems[0], ...rest] = [
    findBlocker(problems),
    findOffer(problems, 'accept'),
    failure,
  ].filter((each) => each !== undefined);
  return [lead, ...rest];
}

/** Returns the controls that are always visible. The first is the primary one if `hasPrimary` is set. */
function listControls(props: Props, steps: Group) {
  const { problems, ended, work, onChange, onThresholds, onBackup, onAccept } = props;
  const outage = [...problems, ...ended];
  const [lead] = steps;
  const resumes = listResumes(problems);
  const redrives = listRedriveButtons(outage, work, onChange);
  const runs = listRuns(problems, onChange);
  const { action, jobs: ownFilter } = steps.at(-1) ?? lead;
  const filter = action === 'redrive' ? rankRedrives(outage, work)[0] : ownFilter;
  const jobs = filter === undefined ? [] : [toJobsLink(filter)];
  const needsBackup = problems.some(({ kind }) => kind === 'backup-failing') && isAdmin();
  const backups: Control[] =
    needsBackup && route.value.page === 'cluster'
      ? [{ text: 'Download a backup', run: onBackup }]
      : [];
  const { jobs: conflicted } = findOffer(problems, 'accept') ?? {};
  // Accepting is never the primary control, because a renamed step then runs again.
  const conflicts: Control[] = conflicted ? [toJobsLink(conflicted)] : [];
  if (conflicted && may('manage', conflicted.topic))
    conflicts.push({ text: 'Accept the change', run: () => onAccept(conflicted.topic) });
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
    ...conflicts,
    ...listPageLink(problems.find((each) => listPageLink(each).length > 0) ?? lead),
    ...buttons.slice(0, BUTTONS_MAX),
    ...backups,
    ...(thresholds ? [{ text: 'Change threshold', run: () => onThresholds(thresholds) }] : []),
  ];
  const isPrimary = (each: Control): boolean =>
    each === primary || (primary !== undefined && 'href' in each && each.text === primary.text);
  return {
    primary,
    // Jobs that run again before the cause is fixed only fail again.
    needsFix: [...redrives, ...runs].some((each) => each === primary),
    secondary: others.filter((each) => !isPrimary(each)),
    further: buttons.slice(BUTTONS_MAX),
  };
}

export function CurrentEntry(props: Props) {
  const { problems, ended, work } = props;
  const [isExpanded, setExpanded] = useState(false);
  const [worst] = problems;
  const [since = worst.since] = problems.map((each) => each.since).toSorted();
  const steps = listSteps(problems);
  const { primary, needsFix, secondary, further } = listControls(props, steps);
  const advice = mergeAdvice([...steps, ...problems]);
  const ofSteps = new Set(mergeAdvice(steps).map(({ text }) => text));
  const first = advice.filter(
    (item) => limitsRedrive(item) || (ofSteps.has(item.text) && !isSecondary(item)),
  );
  const ordered = [...new Set([findBlocker(problems) ?? worst, ...problems])];
  const lines = ordered.filter((each, index) => index < LINES_MAX || steps.includes(each));
  // A problem that has returned, as after a failed redrive, needs no second line for its past.
  const past = dropRepeats([...problems, ...ended], ({ kind, name }) =>
    JSON.stringify([kind, name]),
  ).filter(({ endedAt }) => endedAt !== undefined);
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
          problems={isExpanded ? [...ordered, ...past] : [...lines, ...past.slice(0, 1)]}
          isExpanded={isExpanded}
          renderMore={(problem) =>
            problem.endedAt === undefined
              ? isExpanded && <Details problem={problem} />
              : ` This ended ${formatTimeAgo(problem.endedAt)}.`
          }
        />
        <p class={needsFix && !isExpanded ? 'advice urgent' : 'advice'}>
          <Advice items={isExpanded ? advice : first} problems={problems} />{' '}
          <button class="quiet" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
            {isExpanded ? 'Hide details' : `Show ${more}`}
          </button>
        </p>
      </div>
      <div class={needsFix ? 'next needs-fix' : 'next'}>
        <Affected problems={[...problems, ...ended]} lead={steps.at(-1) ?? worst} work={work} />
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
  const limit = formatLimit(problem);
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
  const ofSteps = [lead, ...problems].find(isAboutSteps);
  const stepJobs = useStepJobs(ofSteps);
  if (topic === undefined || work?.stats === undefined) return <div class="affected" />;
  const { stats } = work;
  const redrives = listRedrives(problems);
  const selected = redrives.length > 0 ? sumSelected(work, redrives) : undefined;
  const exactly = (count: number): Count => ({ count, isComplete: true });
  const all = [
    ...(stepJobs ? [stepJobs] : []),
    { state: 'dead', noun: 'dead letter', ...(selected ?? work.total) },
    { state: 'retrying', noun: 'retrying job', ...exactly(countIn({ stats }, 'retrying')) },
    { state: 'ready', noun: 'ready job', ...exactly(stats.ready) },
    { state: 'leased', noun: 'running job', ...exactly(stats.leased) },
  ].filter((each) => (each.state === 'dead' && selected ? !isNone(each) : each.count > 0));
  const main = all.find((each) =>
    lead === ofSteps ? each === stepJobs : [each.state, 'all'].includes(lead.jobs?.state ?? ''),
  );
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
