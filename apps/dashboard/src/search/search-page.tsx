import type { PeekedBody } from '@rrmq/contract/internal';
import { useEffect, useState } from 'preact/hooks';
import { Empty, Problem, Stale } from '../components/notices.tsx';
import { FlowTable } from '../flows/flows-page.tsx';
import { plural } from '../format.ts';
import { stateOf } from '../messages/content.ts';
import { ResultTable } from '../messages/message-table.tsx';
import { type Query, searchHref } from '../route.ts';
import { may } from '../session.ts';
import { type FilterChange, FilterDialog } from './filter-dialog.tsx';
import { SearchFilters } from './search-filters.tsx';
import { useResults } from './use-results.ts';

/** Returns the changes that apply to some of the results, with the labels of their buttons. */
function offersFor(query: Query, results: readonly PeekedBody[]) {
  const states = new Set(results.filter(({ topic }) => may('manage', topic)).map(stateOf));
  // Scheduled jobs run early only if the search asks for their state.
  const { state = 'all' } = query;
  const isForSteps = state === 'waiting' || (state === 'all' && !states.has('retrying'));
  const due = { ...query, state: isForSteps ? 'step-retrying' : state.replace('all', 'retrying') };
  const offers: [applies: boolean, label: string, FilterChange][] = [
    [
      states.has('dead') || (state === 'dead' && states.size > 0),
      'Redrive matching',
      { action: 'redrive', query },
    ],
    [
      (states.has(due.state) && /retrying|scheduled/.test(due.state)) ||
        (state === 'delayed' && states.size > 0),
      'Run matching now',
      { action: 'run-now', query: due },
    ],
    [
      // A search for dead letters also finds the jobs that are ready in a dead-letter topic.
      state !== 'dead' && [...states].some((each) => each !== 'dead' && each !== 'completed'),
      'Reject matching',
      { action: 'reject', query },
    ],
  ];
  return offers.filter(([applies]) => applies).map(([, ...offer]) => offer);
}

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
          {offersFor(query, messages).map(([label, offer]) => (
            <button key={label} disabled={isEdited} onClick={() => setChange(offer)}>
              {label}
            </button>
          ))}
        </div>
        {messages.length > 0 && <ResultTable messages={messages} />}
        {flows.length > 0 && <FlowTable flows={flows} />}
        {isEmpty && cursor === null && (
          <Empty title="No jobs or flows match.">
            <p>
              The search covers the topics that you can read. It finds a completed job only within
              its topic's retention.
            </p>
          </Empty>
        )}
      </section>
      {change && <FilterDialog {...change} onClose={() => setChange(undefined)} />}
    </>
  );
}
