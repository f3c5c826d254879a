// The links and buttons of the problems that share a cause.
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
import {
  type Group,
  type JobFilter,
  type Problem,
  dropRepeats,
  mergeFilters,
} from './problem-groups.ts';

type Link = readonly [text: string, href: string];

export const Links = ({ links }: { links: readonly Link[] }) => (
  <>
    {dropRepeats(links, ([, href]) => href).map(([text, href]) => (
      <a key={href} href={href}>
        {text}
      </a>
    ))}
  </>
);

const ABOUT_WORKERS = new Set(['workers-crashing', 'no-worker', 'job-stuck', 'backlog-growing']);

export function listLinks(problems: Group): Link[] {
  const [{ topic }] = problems;
  if (topic === undefined) return route.value.page === 'cluster' ? [] : [['Cluster', CLUSTER_HREF]];
  const links: Link[] = [];
  const schedule = problems.find((each) => each.schedule !== undefined)?.schedule;
  if (schedule !== undefined) {
    const href = mayOpenSchedule(topic) ? scheduleHref(schedule) : schedulesHref({ topic });
    links.push(['Schedule', href]);
  }
  links.push(...listJobLinks(problems));
  // One example of each error is enough.
  const withJobs = problems.filter(({ messageId }) => messageId !== undefined);
  for (const { messageId = '' } of dropRepeats(withJobs, (each) => each.error ?? each))
    links.push([`Job ${messageId}`, messageHref(topic, messageId)]);
  if (problems.some(({ kind }) => ABOUT_WORKERS.has(kind)))
    links.push(['Workers', workersHref({ search: topic })]);
  const isOnlySchedule = problems.every((each) => each.schedule !== undefined);
  return isOnlySchedule ? links : [...links, ...listTopicLink(topic)];
}

export const listTopicLink = (topic: string | undefined): Link[] =>
  topic === undefined || route.value.topic === topic ? [] : [['Topic', topicHref(topic)]];

export function listJobLinks(problems: readonly Problem[]): Link[] {
  const filters = mergeFilters(problems);
  const haveOneState = new Set(filters.map(({ state }) => state)).size === 1;
  return filters.map((filter) => {
    const text = describeJobs(filter, filters, haveOneState ? 'jobs' : `${filter.state} jobs`);
    return [text.charAt(0).toUpperCase() + text.slice(1), jobsHref(filter)];
  });
}

/** Adds to `noun` what tells a filter from the others beside it. */
function describeJobs(filter: JobFilter, all: readonly JobFilter[], noun: string): string {
  const findDetail = ({ attribute, key, waitsFor }: JobFilter) =>
    attribute?.replace(/^name=/, '') ?? key ?? waitsFor;
  const detail = findDetail(filter);
  if (all.every((each) => findDetail(each) === detail)) return noun;
  return detail === undefined ? `${noun} of any name` : `“${printable(detail)}” ${noun}`;
}

/** Only the search page has filters, and finds the jobs that were moved to a dead-letter topic. */
function jobsHref({ topic, state, ...filter }: JobFilter): string {
  const inState = state === 'all' ? {} : { state };
  return state === 'dead' || state === 'step-retrying' || Object.keys(filter).length > 0
    ? searchHref({ topic, ...inState, ...filter, only: 'jobs' })
    : topicHref(topic, inState);
}

interface ActionProps {
  readonly problems: Group;
  readonly onChange: (change: FilterChange) => void;
}

export function Actions({ problems, onChange }: ActionProps) {
  const [{ topic }] = problems;
  if (topic === undefined || !may('manage', topic)) return null;
  const resume = async (side: string) => {
    const body = { [side]: true };
    await call(`${topicPath(topic)}/resume`, { method: 'POST', body, isRepeatable: true });
    return `Resumed ${side}.`;
  };
  return (
    <>
      {['receiving', 'publishing']
        .filter((side) => problems.some(({ action }) => action === `resume-${side}`))
        .map((side) => (
          <button key={side} onClick={() => act(() => resume(side))}>
            Resume {side}
          </button>
        ))}
      <JobActions action="run-now" problems={problems} onChange={onChange} />
      <JobActions action="redrive" problems={problems} onChange={onChange} />
    </>
  );
}

export function JobActions({
  action,
  problems,
  onChange,
}: Pick<ActionProps, 'onChange'> & {
  readonly action: 'run-now' | 'redrive';
  readonly problems: readonly Problem[];
}) {
  const offers = problems.filter((each) => each.action === action);
  const filters = mergeFilters(offers).filter(({ topic }) => may('manage', topic));
  return (
    <>
      {filters.map((query, index) => {
        const jobs = describeJobs(query, filters, 'jobs');
        return (
          <button key={index} onClick={() => onChange({ action, query })}>
            {action === 'redrive' ? `Redrive ${jobs}` : `Run ${jobs} now`}
          </button>
        );
      })}
    </>
  );
}
