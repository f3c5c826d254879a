// The links and buttons of an entry.
import { call, topicPath } from '../api.ts';
import { act } from '../components/forms.tsx';
import { printable } from '../messages/reason.tsx';
import {
  CLUSTER_HREF,
  messageHref,
  route,
  scheduleHref,
  schedulesHref,
  searchHref,
  topicHref,
  workersHref,
} from '../route.ts';
import { mayOpenSchedule } from '../schedules/schedule.tsx';
import type { FilterChange } from '../search/filter-dialog.tsx';
import { may } from '../session.ts';
import { type TopicWork, isNone, sumSelected } from './affected-work.ts';
import { Advice } from './entry.tsx';
import {
  type JobFilter,
  type Problem,
  dropRepeats,
  listRedrives,
  mergeFilters,
} from './problem-groups.ts';
import { isCaveat, mergeAdvice } from './problem-text.ts';

/** A link or a button. */
export type Control = { readonly text: string } & (
  | { readonly href: string }
  | { readonly run: () => void }
);

export function ControlView({ control, isPrimary }: { control: Control; isPrimary?: boolean }) {
  return 'href' in control ? (
    <a class={isPrimary ? 'primary' : undefined} href={control.href}>
      {control.text}
    </a>
  ) : (
    <button class={isPrimary ? 'primary' : 'quiet'} onClick={control.run}>
      {control.text}
    </button>
  );
}

export const Controls = ({ controls }: { controls: readonly Control[] }) => (
  <>
    {dropRepeats(controls, (each) => ('href' in each ? each.href : each)).map((each, index) => (
      <ControlView key={index} control={each} />
    ))}
  </>
);

const ABOUT_WORKERS = new Set(['workers-crashing', 'no-worker', 'job-stuck', 'backlog-growing']);

/** Returns the link to the schedule, the workers or the cluster that a problem is about. */
export function listPageLink({ kind, topic, schedule }: Problem): Control[] {
  if (topic === undefined)
    return route.value.page === 'cluster' ? [] : [{ text: 'View cluster', href: CLUSTER_HREF }];
  if (schedule !== undefined) {
    const href = mayOpenSchedule(topic) ? scheduleHref(schedule) : schedulesHref({ topic });
    return [{ text: 'View schedule', href }];
  }
  return ABOUT_WORKERS.has(kind) ? [{ text: 'View workers', href: workersHref({ topic }) }] : [];
}

export const listExampleLink = ({ topic, messageId }: Problem): Control[] =>
  topic === undefined || messageId === undefined
    ? []
    : [{ text: `Job ${messageId}`, href: messageHref(topic, messageId) }];

const STATE_WORDS = {
  all: '',
  ready: 'ready ',
  leased: 'running ',
  retrying: 'retrying ',
  'step-retrying': 'retrying ',
  dead: 'dead ',
};

function describeJobs({ attribute }: JobFilter): string {
  const name = attribute?.replace(/^name=/, '');
  return name === undefined ? 'jobs' : `“${printable(name)}” jobs`;
}

/** A button has room for the start of one error. */
const CAUSE_LENGTH_MAX = 24;

function describeCause({ cause }: JobFilter): string {
  if (cause === undefined) return '';
  const [first = ''] = cause.split('\n');
  const start = first.slice(0, CAUSE_LENGTH_MAX);
  return ` with “${printable(start)}${start === cause ? '' : '…'}”`;
}

export const toJobsLink = (filter: JobFilter): Control => ({
  text:
    filter.state === 'all' && filter.waitsFor !== undefined
      ? 'View affected jobs'
      : `View ${STATE_WORDS[filter.state]}${describeJobs(filter)}`,
  href: jobsHref(filter),
});

/** Only the search page has filters, and finds the jobs that were moved to a dead-letter topic. */
function jobsHref({ topic, state, ...filter }: JobFilter): string {
  // Without a state, `waitsFor` selects only the jobs in the state `waiting`.
  const inState = state === 'all' && filter.waitsFor === undefined ? {} : { state };
  return state === 'dead' || state === 'step-retrying' || Object.keys(filter).length > 0
    ? searchHref({ topic, ...inState, ...filter, only: 'jobs' })
    : topicHref(topic, inState);
}

export function listResumes(problems: readonly Problem[]): Control[] {
  return ['receiving', 'publishing'].flatMap((side) => {
    const { topic } = problems.find(({ action }) => action === `resume-${side}`) ?? {};
    if (topic === undefined || !may('manage', topic)) return [];
    const resume = async () => {
      const body = { [side]: true };
      await call(`${topicPath(topic)}/resume`, { method: 'POST', body });
      return `Resumed ${side}.`;
    };
    return { text: `Resume ${side}`, run: () => act(resume) };
  });
}

type OnChange = (change: FilterChange) => void;

export function listRuns(problems: readonly Problem[], onChange: OnChange): Control[] {
  const offers = problems.filter(({ action }) => action === 'run-now');
  const filters = mergeFilters(offers).filter(({ topic }) => may('manage', topic));
  const describe = (filter: JobFilter): string => {
    if (filter.key !== undefined) return `key “${printable(filter.key)}”`;
    if (filter.waitsFor !== undefined) return `step “${printable(filter.waitsFor)}”`;
    return `${STATE_WORDS[filter.state]}${describeJobs(filter)}`;
  };
  return filters.map((query) => ({
    text: `Run ${describe(query)} now`,
    run: () => onChange({ action: 'run-now', query }),
  }));
}

/** Returns the redrives that still select jobs, largest first, or else the first one. */
export function rankRedrives(problems: readonly Problem[], work: TopicWork | undefined) {
  const all = listRedrives(problems);
  const countOf = (filter: JobFilter) => sumSelected(work, [filter]);
  const waiting = all
    .filter((filter) => countOf(filter) !== undefined && !isNone(countOf(filter)))
    .toSorted((a, b) => (countOf(b)?.count ?? 0) - (countOf(a)?.count ?? 0));
  return waiting.length > 0 ? waiting : all.slice(0, 1);
}

const findTotal = (work: TopicWork | undefined): number | undefined =>
  work?.total.isComplete ? work.total.count : undefined;

/** Completes a redrive whose dialog was opened before the topic's dead letters had been counted. */
export function addTopicTotal(
  change: FilterChange,
  work: ReadonlyMap<string, TopicWork>,
): FilterChange {
  const { outage, query } = change;
  if (outage === undefined || outage.topicTotal !== undefined) return change;
  return { ...change, outage: { ...outage, topicTotal: findTotal(work.get(query.topic ?? '')) } };
}

export function listRedriveButtons(
  problems: readonly Problem[],
  work: TopicWork | undefined,
  onChange: OnChange,
): Control[] {
  const filters = rankRedrives(problems, work).filter(({ topic }) => may('manage', topic));
  const caveat = mergeAdvice(problems).filter(isCaveat);
  const outage = {
    isCurrent: problems.some(({ endedAt }) => endedAt === undefined),
    caveat: caveat.length > 0 ? <Advice items={caveat} problems={problems} /> : undefined,
    topicTotal: findTotal(work),
  };
  const hasOneCause = new Set(filters.map(({ cause }) => cause)).size === 1;
  const describe = (query: JobFilter): string =>
    hasOneCause ? describeJobs(query) : describeJobs(query) + describeCause(query);
  return filters.map((query) => ({
    text: `Redrive ${filters.length === 1 ? 'jobs' : describe(query)}`,
    run: () => onChange({ action: 'redrive', query, outage }),
  }));
}
