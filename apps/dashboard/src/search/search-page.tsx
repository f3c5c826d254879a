import { useEffect, useState } from 'preact/hooks';
import { Empty, Problem, Stale } from '../components/notices.tsx';
import { FlowTable } from '../flows/flows-page.tsx';
import { plural } from '../format.ts';
import { ResultTable } from '../messages/message-table.tsx';
import { type Query, searchHref } from '../route.ts';
import { TopicLinks } from '../topics/topic-links.tsx';
import { type FilterChange, FilterDialog } from './filter-dialog.tsx';
import { listOffers } from './offers.ts';
import { SearchFilters } from './search-filters.tsx';
import { type Result, useResults } from './use-results.ts';

export function SearchPage({ query }: { query: Query }) {
  const { messages, flows, cursor, isSearching, isStale, error, toggle } = useResults(query);
  const [isEdited, setEdited] = useState(false);
  const [change, setChange] = useState<FilterChange | undefined>(undefined);
  useEffect(() => setEdited(false), [query]);
  const isEmpty = messages.length + flows.length === 0;
  const counts = `${plural(messages.length, 'job')}${flows.length > 0 ? ` and ${plural(flows.length, 'flow')}` : ''}`;
  return (
    <>
      <div class="heading">
        <h1>Search</h1>
      </div>
      <SearchFilters key={searchHref(query)} query={query} onEdit={setEdited} />
      <Problem error={error} />
      {isStale && <Stale />}
      <section class="card flush results" aria-label="Results">
        <div class="toolbar">
          <span class="muted" role="status">
            {isSearching ? `Searching… Found ${counts} so far.` : `Showing ${counts}.`}
            {!isSearching && cursor !== null && ' There may be more.'}
            {isEdited && ' Select Search to apply your changes.'}
          </span>
          {cursor !== null && (
            <button onClick={toggle}>{isSearching ? 'Stop searching' : 'Find more'}</button>
          )}
          {listOffers(query, messages, cursor === null).map(([label, offer]) => (
            <button key={label} disabled={isEdited} onClick={() => setChange(offer)}>
              {label}
            </button>
          ))}
        </div>
        <ParkedResults results={messages} />
        {messages.length > 0 && <ResultTable messages={messages} />}
        {flows.length > 0 && <FlowTable flows={flows} />}
        {isEmpty && cursor === null && (
          <Empty title="No jobs or flows match.">
            <p>
              The search covers the topics that you can read. It finds a completed job only within
              its topic's retention, and a job in a dead-letter topic as a dead letter only if you
              can read both topics.
            </p>
          </Empty>
        )}
      </section>
      {change && <FilterDialog {...change} onClose={() => setChange(undefined)} />}
    </>
  );
}

/** Says where the results are stored that the table shows under the topic that they failed in. */
function ParkedResults({ results }: { results: readonly Result[] }) {
  const holders = results.flatMap(({ parkedIn }) => parkedIn ?? []);
  if (holders.length === 0) return null;
  const names = [...new Set(holders)];
  return (
    <p class="toolbar muted">
      <span>
        This includes {plural(holders.length, 'dead job')} in the dead-letter{' '}
        {names.length === 1 ? 'topic' : 'topics'} <TopicLinks names={names} />.
      </span>
    </p>
  );
}
