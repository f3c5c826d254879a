import type { TopicPage } from '@rrmq/contract/internal';
import { curlLine, read } from '../api.ts';
import { CommandLine, Empty, Problem, Stale, messageOf } from '../components/notices.tsx';
import { PageLink } from '../components/page-link.tsx';
import { formatCount, plural } from '../format.ts';
import { fetchProblems } from '../observations.ts';
import { usePoll } from '../polling.ts';
import { type Query, topicsHref } from '../route.ts';
import { CreateTopic } from './topic-actions.tsx';
import { COLUMNS, TopicTable } from './topic-table.tsx';

const PAGE_TOPICS = 25;

const FILTERS = [
  ['', 'All topics'],
  ['dead', 'With dead letters'],
  ['unconsumed', 'With no consumer'],
] as const;

/** The phone layout has no column headers to sort by. */
const SORTS = Object.entries(COLUMNS).map(
  ([column, title]) => [column, `By ${column === 'name' ? column : title.toLowerCase()}`] as const,
);

export function TopicsPage({ query }: { query: Query }) {
  const { search, filter, sort = 'name', reverse, after } = query;
  const { value: page, error } = usePoll(
    async (signal) => {
      const [topics, problems] = await Promise.all([
        read<'listTopics'>('topics', {
          query: {
            search: search?.trim() || undefined,
            filter,
            includeParked: filter === 'dead' || undefined,
            sort,
            reverse,
            cursor: after,
            limit: PAGE_TOPICS,
          },
          signal,
        }),
        fetchProblems(undefined, signal),
      ]);
      return { ...topics, problems };
    },
    [search, filter, sort, reverse, after],
  );
  // Use `replace`, so that typing does not add entries to the browser history.
  const show = (change: Query) =>
    location.replace(topicsHref({ ...query, ...change, after: undefined }));
  return (
    <>
      <div class="heading">
        <h1>Topics</h1>
        <div class="actions">
          <input
            type="search"
            aria-label="Search topics by name"
            placeholder="Search by name"
            value={search ?? ''}
            onInput={(event) => show({ search: event.currentTarget.value })}
          />
          <Picker
            label="Filter topics"
            options={FILTERS}
            value={filter ?? ''}
            onPick={(value) => show({ filter: value })}
          />
          <Picker
            label="Sort topics"
            kind="phone-only"
            options={SORTS}
            value={sort}
            onPick={(value) => show({ sort: value, reverse: undefined })}
          />
          <CreateTopic />
        </div>
      </div>
      <Problem error={error} />
      {page?.isStale && <Stale />}
      {page?.problems.error !== undefined && !page.isStale && (
        <p class="banner warn">Problems cannot be marked. {messageOf(page.problems.error)}</p>
      )}
      {page?.total === 0 && <NoTopics {...query} />}
      {page !== undefined && page.total !== 0 && (
        <div class="card flush">
          <TopicTable
            topics={page.topics}
            problems={page.problems.value?.problems}
            query={{ ...query, sort }}
          />
          <Pager page={page} query={query} />
        </div>
      )}
    </>
  );
}

interface PickerProps {
  readonly label: string;
  readonly kind?: string;
  readonly options: readonly (readonly [value: string, text: string])[];
  readonly value: string;
  readonly onPick: (value: string) => void;
}

function Picker({ label, kind, options, value, onPick }: PickerProps) {
  return (
    <select
      aria-label={label}
      class={kind}
      value={value}
      onChange={(event) => onPick(event.currentTarget.value)}
    >
      {options.map(([each, text]) => (
        <option key={each} value={each}>
          {text}
        </option>
      ))}
    </select>
  );
}

function NoTopics({ search, filter }: Query) {
  if (search !== undefined || filter !== undefined)
    return <Empty title="No topics match your search." />;
  return (
    <Empty title="No topics.">
      <p>A topic is a named queue. Create one from this page or from a terminal:</p>
      <CommandLine line={curlLine('PUT', 'topics/orders')} />
    </Empty>
  );
}

function Pager({ page, query }: { page: TopicPage; query: Query }) {
  const { topics, total = 0, nextCursor } = page;
  const first = Number(query.after ?? 0);
  const before = Math.max(0, Math.min(first, total) - PAGE_TOPICS);
  return (
    <nav class="pager" aria-label="Topic pagination">
      <span class="muted">
        {total > topics.length &&
          topics.length > 0 &&
          `${formatCount(first + 1)}–${formatCount(first + topics.length)} of `}
        {plural(total, 'topic')}. Rates are averages over the last minute.
      </span>
      {first > 0 && (
        <PageLink href={topicsHref({ ...query, after: before === 0 ? undefined : String(before) })}>
          Previous
        </PageLink>
      )}
      {nextCursor !== null && (
        <PageLink href={topicsHref({ ...query, after: nextCursor })}>Next</PageLink>
      )}
    </nav>
  );
}
