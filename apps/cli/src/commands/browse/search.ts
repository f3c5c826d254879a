import type { JobFilter, StateFilter, StoredMessage } from '@rrmq/client';
import { Argument, Option } from 'commander';
import { type RrmqCommand, isEmpty } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { createLimitOption, noteLimit, printTables, resolveLimit, take } from '../../list-limit.ts';
import { recordOf } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import {
  type FilterOptions,
  STATE_FILTERS,
  addAllTopics,
  addFilters,
  checkScope,
  parseText,
  resolveFilter,
} from './filters.ts';
import { showMessageTable } from './message-views.ts';
import { findMessages, noteDeadLetterTopic } from './peek.ts';
import { plainColumns, printResults } from './search-results.ts';

interface SearchOptions extends FilterOptions {
  readonly number?: number;
  readonly state?: StateFilter;
  readonly exact?: true;
  readonly includeParked?: true;
}

const LISTED_DEFAULT = 20;

/** The number of IDs that a search remembers to skip duplicates, which take a few megabytes. */
const REMEMBERED_IDS_MAX = 100_000;

export function addSearchCommand(program: RrmqCommand): void {
  const command = program
    .command('search [topic]')
    .description('Find jobs in any state, in one topic or in all topics')
    .addArgument(
      new Argument('[text]', 'ID, dedup ID, key or other text to find, ignoring case').argParser(
        parseText,
      ),
    )
    .addOption(createLimitOption('results', LISTED_DEFAULT))
    .choice(
      '--state <state>',
      'Only include this state; "all" omits completed jobs (default: every state)',
      STATE_FILTERS,
    )
    .addOption(
      new Option(
        '--exact',
        'Only match a whole ID, dedup ID or key, which avoids scanning completed jobs',
      ).conflicts('in'),
    )
    .option(
      '--include-parked',
      'Also find the jobs in a dead-letter topic as dead letters of the topic that they failed in',
    );
  addFilters(addAllTopics(command))
    .details(`
In one topic, unfinished jobs and dead letters come first, followed by
completed jobs, newest first. With --all-topics, --exact or --include-parked,
results include flows and are printed as they are found.

Piped output has the ID, state, time, body, and result or last failure of each
job. Those three options add the topic. To export the matches, use
\`rrmq peek\` with the same filters. In JSON output, a flow has "kind": "flow".

Examples:
  $ rrmq search orders 4711
  $ rrmq search --all-topics customer-7
  $ rrmq search --all-topics --attribute region=eu --state dead --since 2h`)
    .runConnected(search);
}

async function search(
  session: Session,
  first: string | undefined,
  second: string | undefined,
  options: SearchOptions,
): Promise<void> {
  const { io, client, output, call } = session;
  const { allTopics, state, exact, includeParked } = options;
  const number = resolveLimit(io, options.number, LISTED_DEFAULT);
  const [topic, text] = allTopics && second === undefined ? [undefined, first] : [first, second];
  checkScope(topic, options);
  if (text !== undefined && options.search !== undefined)
    throw usageFailure('The search text was passed twice.', 'Remove the argument or --search.');
  const filter = resolveFilter(io, { ...options, search: text ?? options.search });
  if (text === '' || (exact ? filter.search === undefined : isEmpty(filter) && state === undefined))
    throw usageFailure(
      "Missing required argument 'text'.",
      'Run `rrmq search TOPIC TEXT` or `rrmq search --all-topics TEXT`.',
    );
  if (topic !== undefined && !exact && !includeParked)
    return searchTopic(session, { topic, filter, number }, state);
  const results = client.jobs.search({ ...call, ...filter, topic, state, exact, includeParked });
  const count = await printResults(session, results, number);
  if (count === number) await noteLimit(session);
  if (count === 0)
    await output.note('No job or flow matches. Only topics with retention keep completed jobs.');
  if (count === 0 && !includeParked && (state === 'dead' || topic !== undefined))
    await output.note('Pass --include-parked to find the jobs in dead-letter topics too.');
}

interface TopicSearch {
  readonly topic: string;
  readonly filter: JobFilter;
  readonly number: number;
}

async function searchTopic(
  session: Session,
  wanted: TopicSearch,
  state: StateFilter | undefined,
): Promise<void> {
  const { io, client, output, call } = session;
  const { topic, filter, number } = wanted;
  const info = await client.topics.get(topic, call);
  const hasHistory = info.settings.retention !== undefined;
  const usual = hasHistory ? (['all', 'completed'] as const) : (['all'] as const);
  const found = take(findInStates(session, wanted, state === undefined ? usual : [state]), number);
  const count = output.isTable
    ? await printTables(io, found, (rows) => showMessageTable(session, rows, 'all'))
    : await output.stream(found, plainColumns, recordOf);
  const what = filter.search === undefined ? 'the filters' : `"${filter.search}"`;
  if (count === 0) await output.note(`No job in topic "${topic}" matches ${what}.`);
  if (count === number) await noteLimit(session);
  else if (!hasHistory)
    await output.note('Acked jobs are gone, because the topic has no retention.');
  if (state === undefined || state === 'all' || state === 'dead')
    await noteDeadLetterTopic(session, info);
}

/** Scans one state after the other, and skips a job that has completed since the first scan found it. */
async function* findInStates(
  session: Session,
  wanted: TopicSearch,
  states: readonly StateFilter[],
): AsyncGenerator<StoredMessage> {
  const seen = new Set<string>();
  for (const state of states) {
    for await (const message of findMessages(session, { ...wanted, state })) {
      if (seen.has(message.id)) continue;
      if (seen.size < REMEMBERED_IDS_MAX) seen.add(message.id);
      yield message;
    }
  }
}
