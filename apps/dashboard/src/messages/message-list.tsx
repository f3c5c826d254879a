import type { TopicBody } from '@rrmq/contract/internal';
import { useEffect, useRef, useState } from 'preact/hooks';
import { curlLine, topicPath } from '../api.ts';
import { DialogButton, editedTextOf, onSubmit, textOf } from '../components/forms.tsx';
import { CommandLine, Empty, Problem } from '../components/notices.tsx';
import { PageLink } from '../components/page-link.tsx';
import { formatCount, plural } from '../format.ts';
import { changes, noteChange } from '../polling.ts';
import { type Query, go, messageHref, searchHref, topicHref } from '../route.ts';
import { may } from '../session.ts';
import { useStore } from '../store.ts';
import { countIn } from '../topics/counts.ts';
import { SettingsDialog } from '../topics/settings-dialog.tsx';
import { TopicLinks } from '../topics/topic-links.tsx';
import { BulkActions } from './bulk-actions.tsx';
import { type Listed, stateOf } from './content.ts';
import { MessageTable } from './message-table.tsx';
import { type ParkedChoice, groupParked, listSelection, useSources } from './parked-jobs.tsx';
import { type Found, filterOf, orderOf, useSearch } from './use-search.ts';

const STATES = [
  'ready',
  'leased',
  'retrying',
  'scheduled',
  'waiting',
  'dead',
  'completed',
] as const;

const SEARCH_FIELDS = {
  anywhere: 'All fields',
  id: 'ID',
  key: 'Key',
  attribute: 'Attribute (name=value)',
  body: 'Body',
  reason: 'Failure reason',
};

interface Props {
  readonly topic: TopicBody & { readonly isStale: boolean };
  readonly query: Query;
}

/** Loads the page of messages, and loads it again when the topic changes, unless that would disturb the user. */
function useLivePage({ topic, query }: Props, hasSelection: boolean) {
  const shown = useRef({ topic, polls: 0, counts: '', fitsOnePage: true, isSearching: true });
  const { current } = shown;
  if (query.search === undefined && !hasSelection) {
    // Progress and dependencies change without changing any count, so these tabs follow every poll of the topic.
    const isLive = query.state === 'leased' || query.state === 'waiting';
    if (isLive && current.topic !== topic && !current.isSearching) current.polls += 1;
    // The rows of a longer list would keep moving while the user reads them.
    const { published, acked } = topic.stats;
    if (current.fitsOnePage)
      current.counts = [...STATES.map((state) => countIn(topic, state)), published, acked].join();
  }
  const found = useSearch(topic, query, `${current.counts} ${current.polls}`);
  Object.assign(current, {
    topic,
    fitsOnePage: found.cursor === null,
    isSearching: found.isSearching,
  });
  return found;
}

export function MessageList({
  topic,
  query,
  deadLetterTopics,
}: Props & { readonly deadLetterTopics: readonly string[] }) {
  const { name, stats } = topic;
  const [ids, setIds] = useState<readonly string[]>([]);
  const [isSearchEdited, setSearchEdited] = useState(false);
  const found = useLivePage({ topic, query }, ids.length > 0);
  useEffect(() => setIds([]), [query, useStore(changes)]);
  const { messages, cursor, isSearching, error } = found;
  const filter = filterOf(query);
  const isInPublishOrder = filter.state !== 'completed' && orderOf(query) === 'oldest';
  // Sequence numbers jump ahead after a restore. Beyond that jump, a cursor does not say how many jobs precede it.
  const isProgressKnown = isInPublishOrder && Number(cursor) <= stats.published;
  // The list does not reflect a search that was typed but not submitted, so it is unclear which messages the user means.
  const isAmbiguous = isSearchEdited && ids.length === 0;
  const hasMovedJobs = deadLetterTopics.length > 0;
  const mayLackJobs = query.search !== undefined || ['all', 'dead'].includes(filter.state);
  const parked = useParkedChoice({ topic, query }, messages, ids);
  const isEmpty = messages.length === 0 && !isSearching && cursor === null && error === undefined;
  return (
    <section class="card flush" aria-label="Jobs">
      <div class="toolbar">
        <States topic={topic} query={query} />
        <SearchForm
          key={`${query.in} ${query.search}`}
          topic={topic}
          query={query}
          onEdit={setSearchEdited}
        />
      </div>
      <Problem error={error} />
      {hasMovedJobs && mayLackJobs && (
        <MovedJobs topic={topic} query={query} holders={deadLetterTopics} />
      )}
      {isSearching && cursor !== null && (
        <div class="toolbar">
          <progress
            aria-label="Search progress"
            {...(isProgressKnown && { max: stats.published, value: Number(cursor) })}
          />
          <button onClick={found.stop}>Stop searching</button>
        </div>
      )}
      <div class="toolbar choice" hidden={messages.length === 0}>
        <span class="muted">{scopeText(ids, query, isAmbiguous)}</span>
        <BulkActions
          topic={name}
          chosen={
            ids.length > 0 ? { ids: sortByPublication(ids, messages), state: filter.state } : filter
          }
          states={statesOf(messages, ids, topic)}
          isDisabled={isAmbiguous}
          parked={parked}
          hasMovedJobs={hasMovedJobs}
        />
        <Order topic={topic} query={query} />
      </div>
      {messages.length > 0 && (
        <MessageTable
          topic={topic}
          state={filter.state}
          messages={messages}
          ids={ids}
          onChoose={setIds}
        />
      )}
      {isEmpty && !(hasMovedJobs && query.state === 'dead') && (
        <NoMessages topic={topic} query={query} />
      )}
      <Pager topic={topic} query={query} found={found} />
    </section>
  );
}

/** The filters of the search page that match the fields of a topic's search. Any other field becomes a text search. */
const SEARCH_FILTERS: Readonly<Record<string, string>> = { key: 'key', attribute: 'attribute' };

/** Points to the dead jobs that are not listed, because they are in a dead-letter topic. */
function MovedJobs({ topic, query, holders }: Props & { readonly holders: readonly string[] }) {
  const text = { [SEARCH_FILTERS[query.in ?? ''] ?? 'search']: query.search };
  const search = { topic: topic.name, state: 'dead', only: 'jobs', ...text };
  const hidden = holders.filter((name) => !may('read', name));
  return (
    <p class="toolbar">
      <span>
        Jobs that die here are moved to <TopicLinks names={holders} />.
        {hidden.length > 0 && (
          <>
            {' '}
            Viewing them requires a token with the read scope for <TopicLinks names={hidden} />.
          </>
        )}
      </span>
      {hidden.length < holders.length && (
        <a href={searchHref(search)}>
          {query.search === undefined ? 'View' : 'Search'} all dead jobs of this topic
        </a>
      )}
    </p>
  );
}

/** Returns the parked jobs that a redrive would cover, and shares the selection with the topic's Move dialog. */
function useParkedChoice(
  { topic: { name: holder }, query }: Props,
  messages: readonly Listed[],
  ids: readonly string[],
): ParkedChoice | undefined {
  const sources = useSources(holder, messages);
  const chosen = ids.length === 0 ? messages : messages.filter(({ id }) => ids.includes(id));
  const parked = groupParked(holder, chosen, sources);
  useEffect(() => {
    listSelection.set(ids.length === 0 ? undefined : { count: ids.length, parked });
    return () => listSelection.set(undefined);
  }, [ids, sources, messages]);
  if (ids.length > 0) return parked.size === 0 ? undefined : { holder, selection: parked };
  const isAllowed = [...parked.keys()].some((source) => may('manage', source));
  return isAllowed ? { holder, query: { search: query.search, in: query.in } } : undefined;
}

/** A download must keep the order of a key's jobs, however the list is sorted or was selected. */
function sortByPublication(ids: readonly string[], messages: readonly Listed[]): string[] {
  const sequences = new Map(messages.map(({ id, sequence }) => [id, sequence]));
  return ids.toSorted((a, b) => (sequences.get(a) ?? 0) - (sequences.get(b) ?? 0));
}

/** Describes the rows of the page, such as `50 of 271 messages`. */
function countText({ topic, query }: Props, { messages, cursor, total }: Found): string {
  const all =
    query.search === undefined
      ? { count: countIn(topic, query.state ?? 'all'), complete: true }
      : total;
  const isWhole = cursor === null && query.after === undefined;
  if (isWhole || all === undefined || all.count < messages.length)
    return plural(messages.length, 'job');
  return `${messages.length} of ${all.complete ? '' : 'at least '}${plural(all.count, 'job')}`;
}

function Order({ topic: { name }, query }: Props) {
  const order = orderOf(query) === 'oldest' ? 'newest' : 'oldest';
  return <a href={topicHref(name, { ...query, order, after: undefined })}>Show {order} first</a>;
}

function Pager({ topic, query, found }: Props & { readonly found: Found }) {
  const { name } = topic;
  const { cursor, isSearching } = found;
  return (
    <nav class="pager" aria-label="Job pagination">
      <span class="muted" role="status">
        {isSearching
          ? 'Searching…'
          : `Showing ${countText({ topic, query }, found)}, ${orderOf(query)} first. Viewing does not consume jobs.`}
      </span>
      <button class="quiet" onClick={noteChange}>
        Refresh
      </button>
      {query.after !== undefined && (
        <PageLink href={topicHref(name, { ...query, after: undefined })}>First page</PageLink>
      )}
      {cursor !== null && !isSearching && (
        <PageLink href={topicHref(name, { ...query, after: cursor })}>Next</PageLink>
      )}
    </nav>
  );
}

/** Describes which messages the bulk actions apply to. */
function scopeText(ids: readonly string[], { search, state }: Query, isAmbiguous: boolean): string {
  if (ids.length > 0) return `${ids.length} selected:`;
  if (isAmbiguous) return 'Submit the search to use these actions:';
  return `All ${search === undefined ? '' : 'matching '}${state === undefined ? '' : `${state} `}jobs, on all pages:`;
}

/** Returns the states that the selected messages may be in. */
function statesOf(messages: readonly Listed[], ids: readonly string[], topic: TopicBody): string[] {
  // The statistics do not count the jobs with a retrying step.
  if (ids.length === 0)
    return [...STATES.filter((state) => countIn(topic, state) > 0), ...messages.map(stateOf)];
  return messages.filter(({ id }) => ids.includes(id)).map(stateOf);
}

function States({ topic, query }: Props) {
  const { name } = topic;
  const hrefOf = (state?: string) => topicHref(name, { ...query, state, after: undefined });
  const current = query.state ?? 'all';
  // Only flow steps and durable jobs can wait, so most topics do not need that tab.
  const states = STATES.filter(
    (state) => state !== 'waiting' || current === state || countIn(topic, state) > 0,
  );
  const isCurrent = (state: string) =>
    current === state || (current === 'delayed' && (state === 'retrying' || state === 'scheduled'));
  return (
    <nav class="segments" aria-label="Filter by state">
      <a href={hrefOf()} aria-current={current === 'all'}>
        All
      </a>
      {states.map((state) => (
        <a key={state} href={hrefOf(state)} aria-current={isCurrent(state)}>
          {state}{' '}
          {(state !== 'completed' || topic.settings.retention) && (
            <span class="muted">{formatCount(countIn(topic, state))}</span>
          )}
        </a>
      ))}
    </nav>
  );
}

/** `onEdit` reports whether the form differs from the search that the list shows. */
function SearchForm(props: Props & { readonly onEdit: (isEdited: boolean) => void }) {
  const {
    topic: { name },
    query,
    onEdit,
  } = props;
  useEffect(() => () => onEdit(false), []);
  const compare = (element: HTMLFormElement): void => {
    const form = new FormData(element);
    const search = editedTextOf(form, 'search', query.search);
    const isSameField = search === '' || textOf(form, 'in') === (query.in ?? 'anywhere');
    onEdit(search !== (query.search ?? '') || !isSameField);
  };
  const submit = (form: FormData): void => {
    const [search, where] = [editedTextOf(form, 'search', query.search), textOf(form, 'in')];
    if (where === 'id' && search !== '') return go(messageHref(name, search.trim()));
    return go(
      topicHref(name, {
        state: query.state,
        order: query.order,
        search,
        in: search === '' || where === 'anywhere' ? undefined : where,
      }),
    );
  };
  return (
    <form
      class="actions message-search"
      role="search"
      aria-label="This topic"
      onSubmit={onSubmit(submit)}
      onInput={(event) => compare(event.currentTarget)}
    >
      <input
        name="search"
        type="search"
        aria-label="Search jobs"
        placeholder={
          query.state === 'completed' ? 'Body, result, worker…' : 'Order number, key, error…'
        }
        defaultValue={query.search ?? ''}
      />
      <select name="in" aria-label="Field to search">
        {Object.entries(SEARCH_FIELDS).map(([value, label]) => (
          <option key={value} value={value} selected={value === query.in}>
            {label}
          </option>
        ))}
      </select>
      <button>Search</button>
    </form>
  );
}

function NoRetention({ topic }: { topic: TopicBody }) {
  return (
    <Empty title="This topic does not keep completed jobs.">
      <RetentionOffer topic={topic} />
    </Empty>
  );
}

function RetentionOffer({ topic }: { topic: TopicBody }) {
  return (
    <>
      <p>
        Turn on retention to keep acked jobs with their results and timings. You can then search and
        replay them here.
      </p>
      {may('manage', topic.name) && (
        <DialogButton
          label="Turn on retention"
          kind="primary"
          dialog={(onClose) => <SettingsDialog topic={topic} suggestsRetention onClose={onClose} />}
        />
      )}
      <CommandLine
        line={curlLine('PATCH', topicPath(topic.name), '{"retention":{"completedMs":604800000}}')}
      />
    </>
  );
}

/** Says where the jobs have gone, because an empty list would suggest that none was published. */
function AllProcessed({ topic }: { topic: TopicBody }) {
  const { name, stats, settings } = topic;
  return (
    <Empty title="No jobs to process.">
      <p>
        Workers have completed {plural(stats.acked, 'job')}.{' '}
        {settings.retention ? (
          <a href={topicHref(name, { state: 'completed' })}>Show the retained jobs</a>
        ) : (
          'This topic does not keep completed jobs.'
        )}
      </p>
      {!settings.retention && <RetentionOffer topic={topic} />}
    </Empty>
  );
}

function NoMessages({ topic, query }: Props) {
  const { name, stats, settings } = topic;
  if (query.state === 'completed' && !settings.retention) return <NoRetention topic={topic} />;
  const { expired, overflow, purged } = stats.discarded;
  if (query.after !== undefined) return <Empty title="No more jobs." />;
  if (query.search !== undefined) {
    return (
      <Empty title={`No ${query.state ?? ''} jobs match your search.`}>
        {query.state !== undefined && (
          <p>
            <a href={topicHref(name, { ...query, state: undefined })}>
              Search unfinished jobs and dead letters
            </a>
          </p>
        )}
        {query.state !== 'completed' && settings.retention && (
          <p>
            <a href={topicHref(name, { ...query, state: 'completed' })}>Search completed jobs</a>
          </p>
        )}
        <p>
          This search does not cover jobs that have left the topic. Totals for this topic:{' '}
          {formatCount(stats.acked)} acked, {formatCount(expired)} discarded on expiry,{' '}
          {formatCount(overflow)} dropped on overflow, {formatCount(purged)} purged or deleted, and{' '}
          {formatCount(stats.redriven)} moved to another topic or redriven.
        </p>
      </Empty>
    );
  }
  if (query.state !== undefined && query.state !== 'ready')
    return <Empty title={`No ${query.state} jobs.`} />;
  if (stats.acked > 0) return <AllProcessed topic={topic} />;
  return (
    <Empty title="No jobs to process.">
      <p>Publish one from this page or from a terminal:</p>
      <CommandLine
        line={curlLine('POST', `${topicPath(name)}/messages`, '{"body":{"hello":"world"}}')}
      />
    </Empty>
  );
}
