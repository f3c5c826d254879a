import type { JobFilter, StateFilter, StoredMessage } from '@rrmq/client';
import { Argument, Option } from 'commander';
import { type RrmqCommand, isEmpty } from '../command.ts';
import { usageFailure } from '../failure.ts';
import { recordOf } from '../message-content.ts';
import type { Session } from '../session.ts';
import { parseInteger } from '../units.ts';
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
import { findMessages } from './peek.ts';
import { plainColumns, printResults } from './search-results.ts';

interface SearchOptions extends FilterOptions {
  readonly number: number;
  readonly state?: StateFilter;
  readonly exact?: true;
}

const MORE = 'There may be more. Pass a larger -n.';

export function addSearchCommand(program: RrmqCommand): void {
  const command = program
    .command('search [topic]')
    .description('Find jobs in any state, in one topic or in all topics')
    .addArgument(
      new Argument('[text]', 'ID, dedup ID, key or other text to find, ignoring case').argParser(
        parseText,
      ),
    )
    .option('-n, --number <n>', 'Maximum number of results', parseInteger(1, 10_000), 20)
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
    );
  addFilters(addAllTopics(command))
    .details(`
In one topic, unfinished jobs and dead letters come first, followed by
completed jobs, newest first. With --all-topics or --exact, results include
flows and are printed as they are found.

Piped output has the ID, state, time, body, and result or last failure of each
job. --all-topics and --exact add the topic. To export the matches, use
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
  const { allTopics, state, exact, number } = options;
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
  if (topic !== undefined && !exact) return searchTopic(session, topic, filter, options);
  const results = client.jobs.search({ ...call, ...filter, topic, state, exact });
  const count = await printResults(session, results, number);
  if (count === number) await output.note(MORE);
  if (count === 0)
    await output.note('No job or flow matches. Only topics with retention keep completed jobs.');
}

async function searchTopic(
  session: Session,
  topic: string,
  filter: JobFilter,
  options: SearchOptions,
): Promise<void> {
  const { client, output, call } = session;
  const { settings } = await client.topics.get(topic, call);
  const hasHistory = settings.retention !== undefined;
  const states = hasHistory ? (['all', 'completed'] as const) : (['all'] as const);
  // A message that completes between the two scans is found twice, and the later state wins.
  const found = new Map<string, StoredMessage>();
  for (const state of options.state === undefined ? states : [options.state]) {
    const number = options.number - found.size;
    if (number === 0) break;
    for await (const message of findMessages(session, { topic, filter, state, number }))
      found.set(message.id, message);
  }
  const rows = [...found.values()];
  if (output.isJson) return output.records(rows.map(recordOf), []);
  if (!output.isTable) return output.records(rows, plainColumns);
  const wanted = filter.search === undefined ? 'the filters' : `"${filter.search}"`;
  if (rows.length > 0) await showMessageTable(session, rows, 'all');
  else await output.note(`No job in topic "${topic}" matches ${wanted}.`);
  if (rows.length === options.number) await output.note(MORE);
  else if (!hasHistory)
    await output.note('Acked jobs are gone, because the topic has no retention.');
}
