import type { ClusterProblem, TopicPage } from '@rrmq/contract/internal';
import { Name } from '../components/name.tsx';
import {
  convertTimes,
  formatAge,
  formatCount,
  formatDateTime,
  formatRate,
  plural,
} from '../format.ts';
import { labelOf, toneOf } from '../problems/problem-text.ts';
import { type Query, searchHref, topicHref, topicsHref } from '../route.ts';
import { countIn } from './counts.ts';

/** Titles of the sortable columns, keyed by the API's `sort` value. */
export const COLUMNS = {
  name: 'Topic',
  ready: 'Ready',
  leased: 'Leased',
  delayed: 'Delayed',
  dead: 'Dead',
  published: 'Published/s',
  acked: 'Acked/s',
  oldest: 'Oldest',
};

type Topic = TopicPage['topics'][number];

interface Props {
  readonly topics: readonly Topic[];
  readonly problems: readonly ClusterProblem[] | undefined;
  /** If the list's query is given, the column headers change its order. */
  readonly query?: Query;
}

export function TopicTable({ topics, problems = [], query }: Props) {
  const hasFlows = topics.some((topic) => countIn(topic, 'waiting') > 0);
  return (
    <div class="scrolls" role="region" aria-label="Topic table" tabIndex={0}>
      <table class="stacks topics">
        <thead>
          <tr>
            {Object.entries(COLUMNS).map(([column, title]) => (
              <SortHead key={column} column={column} title={title} query={query} />
            ))}
            {hasFlows && <th class="number">Waiting</th>}
            <th class="number">Idle consumers</th>
          </tr>
        </thead>
        <tbody>
          {topics.map((topic) => (
            <Row
              key={topic.number}
              topic={topic}
              problems={problems.filter((each) => each.topic === topic.name)}
              hasFlows={hasFlows}
            />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function SortHead({
  column,
  title,
  query,
}: {
  column: string;
  title: string;
  query: Query | undefined;
}) {
  const kind = column === 'name' ? undefined : 'number';
  if (query === undefined) return <th class={kind}>{title}</th>;
  const isSorted = query.sort === column;
  const isReversed = query.reverse === 'true';
  const order = (column === 'name') === isReversed ? 'descending' : 'ascending';
  const reverse = isSorted && !isReversed ? 'true' : undefined;
  return (
    <th class={kind} aria-sort={isSorted ? order : undefined}>
      <a href={topicsHref({ ...query, sort: column, reverse, after: undefined })}>{title}</a>
    </th>
  );
}

interface RowProps {
  readonly topic: Topic;
  readonly problems: readonly ClusterProblem[];
}

/** Marks a topic with its problems. A pause or a lack of consumers is a plain fact until the leader calls it a problem. */
function Marks({ topic: { paused, stats, holdsParked }, problems }: RowProps) {
  const has = (kind: ClusterProblem['kind']) => problems.some((each) => each.kind === kind);
  const { ready, leased, waiting = 0, rates } = stats;
  const isStartable = ready > (paused.keyCount === undefined ? 0 : (stats.heldBack ?? 0));
  const isUnconsumed = isStartable && leased + waiting + rates.delivered === 0 && !paused.receiving;
  const facts = [
    paused.publishing && !has('topic-paused') && 'publishing paused',
    paused.receiving && !has('topic-paused') && 'receiving paused',
    paused.keyCount !== undefined && `${plural(paused.keyCount, 'key')} paused`,
    isUnconsumed && !has('no-worker') && 'no consumers',
    holdsParked && 'dead-letter topic',
  ];
  return (
    <>
      {problems
        .filter((each, index) => problems.findIndex(({ kind }) => kind === each.kind) === index)
        .map((each) => (
          <span
            key={each.kind}
            class={`pill ${toneOf(each)}`}
            title={each.error ?? convertTimes(each.summary, formatDateTime).join('')}
          >
            {labelOf(each)}
          </span>
        ))}
      {facts.map(
        (fact) =>
          fact && (
            <span key={fact} class="pill">
              {fact}
            </span>
          ),
      )}
    </>
  );
}

function Row({ topic, problems, hasFlows }: RowProps & { readonly hasFlows: boolean }) {
  const { name, stats, parkedIn } = topic;
  const countOf = (state: string) => {
    const count = countIn(topic, state);
    if (count === 0) return <span class="muted">0</span>;
    return <a href={topicHref(name, { state })}>{formatCount(count)}</a>;
  };
  return (
    <tr>
      <th scope="row" class="name">
        <a href={topicHref(name)}>
          <Name text={name} />
        </a>
        <Marks topic={topic} problems={problems} />
      </th>
      {(['ready', 'leased', 'delayed', 'dead'] as const).map((state) => (
        <td key={state} class={`number ${state}`} data-label={COLUMNS[state]}>
          {countOf(state)}
          {state === 'delayed' && stats.retrying !== undefined && (
            <a class="part" href={topicHref(name, { state: 'retrying' })}>
              {formatCount(stats.retrying)} retrying
            </a>
          )}
          {state === 'dead' && parkedIn !== undefined && (
            <a
              class="part"
              title={`Jobs that die here are moved to ${parkedIn.join(', ')}.`}
              href={searchHref({ topic: name, state, only: 'jobs' })}
            >
              {stats.dead === 0 ? 'all moved' : 'more moved'}
            </a>
          )}
        </td>
      ))}
      <td class="number" data-label={COLUMNS.published}>
        {formatRate(stats.rates.published)}
      </td>
      <td class="number" data-label={COLUMNS.acked}>
        {formatRate(stats.rates.acked)}
      </td>
      <td class="number" data-label={COLUMNS.oldest}>
        {stats.oldestPublishedAt === null ? '–' : formatAge(stats.oldestPublishedAt)}
      </td>
      {hasFlows && (
        <td class="number" data-label="Waiting">
          {countOf('waiting')}
        </td>
      )}
      <td class="number minor">{stats.waiting ?? '–'}</td>
    </tr>
  );
}
