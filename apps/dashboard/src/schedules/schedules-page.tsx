import { type SchedulePage, hasDroppedRun } from '@rrmq/contract/internal';
import { read } from '../api.ts';
import { DialogButton } from '../components/forms.tsx';
import { Name } from '../components/name.tsx';
import { Empty, Problem, Stale } from '../components/notices.tsx';
import { PageLink } from '../components/page-link.tsx';
import { plural } from '../format.ts';
import { Moment } from '../messages/moment.tsx';
import { usePoll } from '../polling.ts';
import { type Query, scheduleHref, schedulesHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { ScheduleDialog } from './schedule-dialog.tsx';
import { ManageButtons } from './schedule-page.tsx';
import { Outcome, Timing, mayOpenSchedule, maySchedule } from './schedule.tsx';

const PAGE_SCHEDULES = 25;

export function SchedulesPage({ query: { topic, filter, after } }: { query: Query }) {
  const { value: page, error } = usePoll(
    (signal) =>
      read<'listSchedules'>('schedules', {
        query: { topic, filter, cursor: after, limit: PAGE_SCHEDULES },
        signal,
      }),
    [topic, filter, after],
  );
  const isEmpty = page?.schedules.length === 0 && after === undefined;
  return (
    <>
      <div class="heading">
        <h1>
          {topic === undefined ? (
            'Schedules'
          ) : (
            <>
              <a href={schedulesHref()}>Schedules</a> for <bdi>{topic}</bdi>
            </>
          )}
        </h1>
        {maySchedule(topic) && (
          <div class="actions">
            <DialogButton
              label="Create schedule"
              kind="primary"
              dialog={(onClose) => <ScheduleDialog topic={topic} onClose={onClose} />}
            />
          </div>
        )}
      </div>
      <Problem error={error} />
      {page?.isStale && <Stale />}
      {filter === 'failing' && (
        <p class="banner">
          This list shows only the schedules whose last run was rejected, or whose latest finished
          job is dead. <a href={schedulesHref({ topic })}>Show all schedules</a>
        </p>
      )}
      {isEmpty && (
        <Empty title={filter === 'failing' ? 'No failing schedules.' : 'No schedules.'}>
          <p>
            A schedule publishes a job to a topic on a cron schedule, at a fixed interval, or once.
          </p>
        </Empty>
      )}
      {page && !isEmpty && (
        <div class="card flush">
          <Table {...page} />
          <nav class="pager" aria-label="Schedule pagination">
            <span class="muted">Showing {plural(page.schedules.length, 'schedule')}.</span>
            {after !== undefined && (
              <PageLink href={schedulesHref({ topic, filter })}>First page</PageLink>
            )}
            {page.nextCursor !== null && (
              <PageLink href={schedulesHref({ topic, filter, after: page.nextCursor })}>
                Next
              </PageLink>
            )}
          </nav>
        </div>
      )}
    </>
  );
}

function Table({ schedules }: SchedulePage) {
  return (
    <div class="scrolls" role="region" aria-label="Schedule table" tabIndex={0}>
      <table class="stacks">
        <thead>
          <tr>
            {['Schedule', 'Topic', 'Timing', 'Next run', 'Last run'].map((title) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {schedules.map((schedule) => (
            <Row key={schedule.name} {...schedule} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Row(schedule: SchedulePage['schedules'][number]) {
  const {
    name,
    topic,
    paused,
    failing,
    nextAt,
    runs: [last],
  } = schedule;
  const title = <Name text={name} />;
  return (
    <tr>
      <th scope="row" class="name">
        {mayOpenSchedule(topic) ? <a href={scheduleHref(name)}>{title}</a> : title}
        {paused && <span class="pill warn">paused</span>}
        {hasDroppedRun(schedule, Date.now()) && <span class="pill warn">did not run</span>}
        {failing && <span class="pill bad">failing</span>}
        {may('control', topic) && !mayOpenSchedule(topic) && (
          <div class="actions">
            <ManageButtons {...schedule} />
          </div>
        )}
      </th>
      <td class="wraps" data-label="Topic">
        <a href={topicHref(topic)}>
          <Name text={topic} />
        </a>
      </td>
      <td data-label="Timing">
        <Timing {...schedule} />
      </td>
      <td data-label="Next run">{nextAt === null ? '–' : <Moment at={nextAt} />}</td>
      <td data-label="Last run">
        {last === undefined ? (
          '–'
        ) : (
          <>
            <Outcome {...last} /> <Moment at={last.at} />
          </>
        )}
      </td>
    </tr>
  );
}
