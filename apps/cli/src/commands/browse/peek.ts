import {
  type JobFilter,
  type PeekOptions,
  RrmqError,
  type StateFilter,
  type StoredMessage,
  type TopicInfo,
} from '@rrmq/client';
import { Option } from 'commander';
import { AtomicFile } from '../../atomic-file.ts';
import { type RrmqCommand, isEmpty } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { ID_HELP, topicArgument } from '../../hints.ts';
import type { Io } from '../../io.ts';
import { serializeJson } from '../../json-output.ts';
import { noteLimit, parseLimit, printTables, resolveLimit, take } from '../../list-limit.ts';
import {
  type MessageRecord,
  countIn,
  exportRecordOf,
  formatMessages,
  nounOf,
  recordOf,
  recordText,
} from '../../message-content.ts';
import { DependentOption } from '../../options.ts';
import { Output } from '../../output.ts';
import { findNewestSequence } from '../../sequences.ts';
import type { Session } from '../../session.ts';
import { field } from '../../terminal/drawing.ts';
import { Progress, counting } from '../../terminal/progress.ts';
import { formatInteger } from '../../units.ts';
import { followOutput } from '../job/follow.ts';
import {
  type FilterOptions,
  STATE_FILTERS,
  addAllTopics,
  addFilters,
  checkScope,
  resolveFilter,
} from './filters.ts';
import { showMessage, showMessageTable } from './message-views.ts';

/** The options that `peek` and `dead ls` share. */
export interface ListOptions extends FilterOptions {
  readonly number?: number;
  readonly order?: PeekOptions['order'];
  readonly export?: string;
  readonly force?: true;
}

interface Listing extends ListOptions {
  readonly state: StateFilter;
}

interface Selection {
  /** `undefined` selects all topics. */
  readonly topic: string | undefined;
  readonly state: Listing['state'];
  readonly filter: JobFilter;
  readonly number: number;
  readonly order?: PeekOptions['order'];
}

const LISTED_DEFAULT = 10;

export function addPeekCommand(program: RrmqCommand): void {
  const command = program
    .command('peek [topic]')
    .description('Show, search or export jobs without removing them')
    .addOption(
      new DependentOption(
        '--state <state>',
        'Show jobs in this state; delayed jobs are either retrying or scheduled, step-retrying jobs wait for the retry of a step, and "all" omits completed jobs',
      )
        .yieldsTo('--id')
        .choices(STATE_FILTERS)
        .default('ready'),
    );
  addListOptions(command, 'jobs', LISTED_DEFAULT)
    .addOption(
      new Option('--id <id>', 'Show one job with its details and failure history').conflicts([
        'search',
        'in',
        'key',
        'since',
        'until',
        'reason',
        'cause',
        'attribute',
        'waitsFor',
        'allTopics',
        'export',
        'order',
      ]),
    )
    .details(`
A terminal shows each job with its result, progress or last failure reason.
Piped output contains only the job bodies.

To import an export, use \`rrmq publish --messages\`. If a JSON body has line
breaks or surrounding whitespace, the field "bodyText" holds its exact text.

Examples:
  $ rrmq peek orders
  $ rrmq peek orders --state retrying --order newest -n 25
  $ rrmq peek orders --state all --search A-1042
  $ rrmq peek orders --state completed
  $ rrmq peek orders --key customer-7
  $ rrmq peek orders --waits-for approved
  $ rrmq peek orders --id 7-1041
  $ rrmq peek orders --state all --export orders.jsonl`)
    .runConnected(
      async (session, topic: string | undefined, options: Listing & { readonly id?: string }) =>
        options.id === undefined || topic === undefined
          ? listMessages(session, topic, options, LISTED_DEFAULT)
          : showMessage(session, topic, options.id),
    );
  command.options.find(({ long }) => long === '--waits-for')?.implies({ state: 'waiting' });
}

export function addShowCommand(program: RrmqCommand): void {
  program
    .command('show <topic> <id>')
    .description('Show a job with its result, timings, failures and steps')
    .option('-f, --follow', "Print the job's output instead, until the job finishes")
    .addOption(
      new DependentOption(
        '--after <cursor>',
        'Continue the output after a cursor from -o jsonl (default: from the start)',
      ).needs('--follow'),
    )
    .details(`
If the job has not started, the output says why. An acked job can be shown
only if its topic has retention. -o json has step results and errors in full.

The timeline of a durable job marks a step as added, removed or moved if a
resumed handler differed from an earlier run, usually because of a deploy.

--follow prints strings as they are, and other values as lines of JSON. Control
characters are escaped, and notices go to standard error. The exit code is 0
even if the job fails. On a terminal and with -o table, each attempt has a
heading. Plain output omits the values that a retry has replaced, and the
command exits with 1 if it has already printed some.

With -o jsonl, each record has a "cursor" and a "kind":
  output      One exact "value", with its "step", "attempt", "section" and "at".
  superseded  A later run has replaced the values of this "section".
  truncated   Output was dropped because of a size limit or a full disk.

${ID_HELP}

Examples:
  $ rrmq show orders 7-1041
  $ rrmq show orders dedup:order-4711
  $ rrmq show orders 7-1041 --follow
  $ rrmq show orders 7-1041 -o json | jq .progress`)
    .runConnected(
      (session, topic: string, id: string, { follow, after }: { follow?: true; after?: string }) =>
        follow ? followOutput(session, topic, id, after) : showMessage(session, topic, id),
    );
}

export function addListOptions(command: RrmqCommand, noun: string, listed: number): RrmqCommand {
  command.addOption(
    new DependentOption(
      '-n, --number <n>',
      `Maximum number of ${noun} (default: ${listed} on a terminal, otherwise and with --export all)`,
    )
      .yieldsTo('--id')
      .argParser(parseLimit),
  );
  command.addOption(
    new Option(
      '--order <order>',
      `Which ${noun} come first (default: oldest, but newest for completed jobs)`,
    )
      .choices(['oldest', 'newest'])
      .conflicts(['allTopics', 'export']),
  );
  return addFilters(addAllTopics(command))
    .option(
      '--export <file>',
      `Save the ${noun} with their metadata as JSON Lines; - means standard output (default: no export)`,
    )
    .addOption(
      new DependentOption('--force', 'Overwrite the --export file if it exists').needs('--export'),
    );
}

/** Prints or exports the matching messages. `listed` is the number of messages to print on a terminal by default. */
export async function listMessages(
  session: Session,
  topic: string | undefined,
  listing: Listing,
  listed: number,
): Promise<void> {
  const { io, output } = session;
  checkScope(topic, listing);
  const { state, order, export: path } = listing;
  const number = resolveLimit(io, listing.number, path === undefined ? listed : Infinity);
  if (order !== undefined && state === 'dead' && listing.cause !== undefined)
    throw usageFailure(
      '--order cannot be combined with --cause for dead letters.',
      'Select the dead letters with --reason instead.',
    );
  const selection = { topic, state, number, order, filter: resolveFilter(io, listing) };
  if (path !== undefined) return exportMessages(session, selection, listing, path);
  const found = findMessages(session, selection);
  const count = output.isTable
    ? await printTables(io, found, (rows) => showMessageTable(session, rows, state))
    : await printMessages(output, toRecords(found, recordOf));
  if (count === number && io.isTerminal.stdout) await noteTotal(session, selection);
  if (count > 0) return undefined;
  const isFiltered = !isEmpty(selection.filter);
  const what = `${isFiltered ? 'matching ' : ''}${nounOf(state)}s`;
  const subject = topic === undefined ? 'There are' : `Topic "${topic}" has`;
  await output.note(`${subject} no ${what}.${isFiltered ? stateHint(listing) : ''}`);
  if (topic !== undefined && state === 'dead' && output.isInteractive)
    await noteDeadLetterTopic(session, await session.client.topics.get(topic, session.call));
  return undefined;
}

/** Says where a topic's dead jobs are, if its own lists lack them. */
export async function noteDeadLetterTopic(
  { output }: Session,
  { name, settings: { deadLetterTo } }: TopicInfo,
): Promise<void> {
  if (deadLetterTo === undefined) return;
  await output.note(
    `Jobs that die here are moved to topic "${deadLetterTo.topic}". Find them with \`rrmq search ${topicArgument(name)} --state dead --include-parked\`.`,
  );
}

/** Says how many messages match, if the list may have left some out. */
async function noteTotal(
  session: Session,
  { topic, state, filter, number }: Selection,
): Promise<void> {
  const { client, call } = session;
  const total = await client.jobs
    .count({ ...call, ...filter, topic, state })
    .catch((error: unknown) => {
      if (!(error instanceof RrmqError)) throw error;
    });
  if (total === undefined || total.count <= number)
    return total?.complete === true ? undefined : noteLimit(session);
  const all = `${total.complete ? '' : 'at least '}${formatMessages(total.count, state)}`;
  return noteLimit(
    session,
    `Showing ${formatInteger(number)} of ${all}. Pass a larger -n to see more.`,
  );
}

const stateHint = ({ state }: Listing): string =>
  state === 'ready' ? ' Pass --state all to include other states.' : '';

/** Yields the matching messages. */
export async function* findMessages(
  session: Session,
  selection: Selection,
): AsyncGenerator<StoredMessage> {
  const through = await findLastSequence(session, selection);
  for await (const message of take(readMatches(session, selection), selection.number)) {
    if (message.topic === undefined && message.sequence > through) return;
    yield message;
  }
}

/** Returns the sequence number at which a list without a limit ends, even if producers outpace it. */
async function findLastSequence(
  session: Session,
  { topic, state, number, order }: Selection,
): Promise<number> {
  const endsByItself = number !== Infinity || state === 'completed' || order === 'newest';
  if (topic === undefined || endsByItself) return Infinity;
  return findNewestSequence(session, topic);
}

async function* readMatches(
  { client, call }: Session,
  { topic, state, filter, order }: Selection,
): AsyncGenerator<StoredMessage> {
  // The jobs of a cause can be parked in a dead-letter topic, where only a search finds them.
  if (topic === undefined || (state === 'dead' && filter.cause !== undefined)) {
    for await (const { job } of client.jobs.search({
      ...call,
      ...filter,
      topic,
      state,
      only: 'jobs',
    })) {
      if (job === undefined) continue;
      const { topic: holder, ...local } = job;
      yield holder === topic ? local : job;
    }
    return;
  }
  yield* client.topic(topic).peek({ ...call, ...filter, state, order });
}

type Records = AsyncIterable<MessageRecord<StoredMessage>>;

async function* toRecords(
  found: AsyncIterable<StoredMessage>,
  convert: (message: StoredMessage) => MessageRecord<StoredMessage>,
): Records {
  for await (const message of found) yield convert(message);
}

/** Yields the lines of an export in the order in which an import must publish them. */
function findExported(session: Session, selection: Selection): Records {
  const { topic, state } = selection;
  const isNewestFirst = state === 'completed' && topic !== undefined;
  const found = (isNewestFirst ? findOldestFirst : findMessages)(session, selection);
  return toRecords(found, (job) => exportRecordOf(job, topic));
}

/** Yields the completed jobs that a list would show, in reverse order. */
async function* findOldestFirst(
  session: Session,
  selection: Selection,
): AsyncGenerator<StoredMessage> {
  const isAll = selection.number === Infinity;
  const newest: StoredMessage[] = [];
  for await (const job of findMessages(session, isAll ? { ...selection, number: 1 } : selection))
    newest.push(job);
  if (!isAll) return yield* newest.toReversed();
  // The bound ends the export even if workers outpace it.
  const through = newest[0]?.completedAt ?? '';
  for await (const job of findMessages(session, { ...selection, order: 'oldest' })) {
    if ((job.completedAt ?? '') > through) return;
    yield job;
  }
}

/** Bounds the jobs that wait in memory for a slow reader. */
const PRINTED_TOGETHER_MAX = 100;

/** Streams the messages, so that memory use stays constant for large topics. Resolves to their number. */
async function printMessages(output: Output, found: Records): Promise<number> {
  const list = output.messages<MessageRecord<StoredMessage>>(recordText);
  const unwritten: MessageRecord<StoredMessage>[] = [];
  let written = Promise.resolve();
  const flush = (): Promise<void> =>
    (written = written.then(() => list.addAll(unwritten.splice(0))));
  let count = 0;
  try {
    for await (const message of found) {
      // The event loop runs once the jobs of a page are used up, so no job waits for the next page.
      if (unwritten.length === 0) {
        await written;
        setImmediate(() => void flush().catch(() => undefined));
      }
      count += 1;
      if (unwritten.push(message) >= PRINTED_TOGETHER_MAX) await flush();
    }
  } finally {
    await flush().finally(() => list.end());
  }
  return count;
}

/** Number of characters to collect before each write to an export file. */
const WRITE_CHARS = 256 * 1024;

async function exportMessages(
  session: Session,
  selection: Selection,
  listing: Listing,
  path: string,
): Promise<void> {
  const { io, client, output, call } = session;
  const { topic } = selection;
  const found = findExported(session, selection);
  if (path === '-') {
    await printMessages(new Output(io, 'jsonl'), found);
    return undefined;
  }
  const stats = topic === undefined ? undefined : (await client.topics.get(topic, call)).stats;
  const exported = await writeExport(io, found, path, listing.force === true);
  if (!output.isInteractive)
    return output.record({ topic, file: path, exported }, [field('exported')]);
  const what = formatMessages(exported, listing.state);
  const hasOthers =
    stats === undefined ||
    stats.leased + stats.delayed + stats.dead + countIn(stats, 'waiting') > 0;
  return output.note(`Exported ${what} to "${path}".${hasOthers ? stateHint(listing) : ''}`);
}

/** Saves the messages to a file, and resolves to their number. */
async function writeExport(io: Io, found: Records, path: string, force: boolean): Promise<number> {
  await using file = await AtomicFile.create(path, force);
  using progress = new Progress(
    io,
    counting('exported', () => undefined),
  );
  let lines = '';
  for await (const message of found) {
    lines += `${serializeJson(message)}\n`;
    progress.step(1);
    if (lines.length < WRITE_CHARS) continue;
    await file.write(Buffer.from(lines));
    lines = '';
  }
  await file.write(Buffer.from(lines));
  await file.finish();
  return progress.count;
}
