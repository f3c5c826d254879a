// The panels of the overview page that list what needs attention.
import type { SchedulePage, TopicPage } from '@rrmq/contract';
import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import { Name } from '../components/name.tsx';
import { formatAge, formatCount, plural } from '../format.ts';
import { firstLineOf } from '../messages/reason.tsx';
import { scheduleHref, schedulesHref, searchHref, topicHref, topicsHref } from '../route.ts';
import { mayOpenSchedule } from '../schedules/schedule.tsx';
import { may } from '../session.ts';
import { hasNoConsumers } from '../topics/warnings.ts';
import { type DeadGroup, type DeadSummary, PANEL_ITEMS } from './overview.ts';

interface PanelProps {
  readonly title: string;
  /** A link to the full list, if there is one. */
  readonly more: { readonly href: string; readonly text: string } | false;
  /** The text to show if there are no items. */
  readonly allClear: string;
  readonly footer?: ComponentChildren;
  readonly children: readonly ComponentChildren[];
}

function Panel({ title, more, allClear, footer, children }: PanelProps) {
  const id = useId();
  const isEmpty = children.length === 0;
  return (
    <section class="card flush panel" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        {!isEmpty && more && <a href={more.href}>{more.text}</a>}
      </header>
      {isEmpty ? <p class="all-clear">{allClear}</p> : <ul>{children}</ul>}
      {!isEmpty && footer && <div class="pager">{footer}</div>}
    </section>
  );
}

interface DeadProps {
  readonly dead: DeadSummary;
  readonly total: number | undefined;
  readonly onRedrive: () => void;
}

export function DeadLetters({ dead, total, onRedrive }: DeadProps) {
  const [shown, setShown] = useState(PANEL_ITEMS);
  const more = dead.groups.length - shown;
  const footer = (more > 0 || may('manage')) && (
    <>
      {more > 0 && (
        <button class="quiet" onClick={() => setShown(Infinity)}>
          Show {plural(more, 'more cause')}
        </button>
      )}
      {may('manage') && <button onClick={onRedrive}>Redrive dead letters</button>}
    </>
  );
  const topics = plural(dead.topics, 'topic');
  return (
    <Panel
      title="Dead letters by root cause"
      more={
        dead.topics > 0 && {
          href: topicsHref({ filter: 'dead', sort: 'dead' }),
          text: total === undefined ? topics : `${formatCount(total)} in ${topics}`,
        }
      }
      allClear={
        dead.consequences > 0
          ? `No root cause is left. Other jobs still block ${plural(dead.consequences, 'dead letter')}.`
          : 'There are no dead letters.'
      }
      footer={footer}
    >
      {dead.groups.slice(0, shown).map((group) => (
        <DeadItem key={`${group.topic}\n${group.reason}`} {...group} />
      ))}
    </Panel>
  );
}

function DeadItem({
  topic,
  reason,
  count,
  blocked = 0,
  names = [],
  parked = [],
  lastAt,
  isPartial,
}: DeadGroup) {
  const search = { topic, cause: reason, state: 'dead', only: 'jobs' };
  const href = reason === undefined ? topicHref(topic, { state: 'dead' }) : searchHref(search);
  const missing = may('receive', topic) ? 'Reasons unavailable' : 'Reasons need the receive scope';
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
      <span class="pill bad">
        {formatCount(count)}
        {isPartial && '+'}
      </span>
    </li>
  );
}

export function Unconsumed({ topics, total = 0 }: TopicPage) {
  return (
    <Panel
      title="Topics with no consumer"
      more={{
        href: topicsHref({ filter: 'unconsumed', sort: 'ready' }),
        text: plural(total, 'topic'),
      }}
      allClear="No topic is waiting for a consumer."
    >
      {topics.filter(hasNoConsumers).map(({ name, stats: { ready, oldestPublishedAt } }) => (
        <li key={name}>
          <div>
            <a href={topicHref(name)} class="headline">
              <Name text={name} />
            </a>
            {oldestPublishedAt !== null && (
              <p class="muted">Oldest published {formatAge(oldestPublishedAt)} ago</p>
            )}
          </div>
          <span class="pill warn">{formatCount(ready)} ready</span>
        </li>
      ))}
    </Panel>
  );
}

/** Explanations of the errors with which a topic can reject a scheduled message. */
const OUTCOMES: Readonly<Record<string, string>> = {
  'unknown-topic': 'topic missing',
  'topic-full': 'topic full',
  paused: 'topic paused',
  'message-too-large': 'too large',
};

export function FailingSchedules({ schedules, nextCursor }: SchedulePage) {
  const count = plural(schedules.length, 'schedule');
  return (
    <Panel
      title="Failing schedules"
      more={{
        href: schedulesHref({ filter: 'failing' }),
        text: nextCursor === null ? count : `More than ${count}`,
      }}
      allClear="No schedule failed its last run."
    >
      {schedules.map(({ name, topic, runs: [last] }) => (
        <li key={name}>
          <div>
            <a
              href={mayOpenSchedule(topic) ? scheduleHref(name) : schedulesHref({ topic })}
              class="headline"
            >
              <Name text={name} />
            </a>
            <p class="muted">
              <Name text={topic} />
              {last && ` · failed ${formatAge(last.at)} ago`}
            </p>
          </div>
          {last && <span class="pill bad">{OUTCOMES[last.outcome] ?? last.outcome}</span>}
        </li>
      ))}
    </Panel>
  );
}
