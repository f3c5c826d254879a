import type { PeekOptions, StoredMessage } from '@rrmq/client';
import { allMessageStates } from '@rrmq/contract';
import { InvalidArgumentError, Option } from 'commander';
import { AtomicFile } from '../atomic-file.ts';
import type { RrmqCommand } from '../command.ts';
import { usageFailure } from '../failure.ts';
import type { Io } from '../io.ts';
import { serializeJson } from '../json-output.ts';
import {
  type MessageRecord,
  type MessageState,
  countIn,
  formatMessages,
  nounOf,
  recordOf,
  recordText,
} from '../message-content.ts';
import { DependentOption } from '../options.ts';
import { Output } from '../output.ts';
import type { Session } from '../session.ts';
import { field } from '../terminal/drawing.ts';
import { Progress, counting } from '../terminal/progress.ts';
import { parseInteger } from '../units.ts';
import { showMessage, showMessageTable } from './message-views.ts';
import { parseKey } from './topic-limits.ts';

/** The options that `peek` and `dead ls` share. */
export interface ListOptions {
  readonly number?: number;
  readonly search?: string;
  readonly in?: NonNullable<PeekOptions['in']>;
  readonly key?: string;
  readonly export?: string;
  readonly force?: true;
}

interface Listing extends ListOptions {
  readonly state: MessageState | 'all';
}

const LISTED_DEFAULT = 10;

export function addPeekCommand(program: RrmqCommand): void {
  const command = program
    .command('peek <topic>')
    .description('Show, search or export messages without removing them')
    .addOption(
      new DependentOption(
        '--state <state>',
        'Show messages in this state; "all" omits completed messages',
      )
        .yieldsTo('--id')
        .choices([...allMessageStates, 'all'])
        .default('ready'),
    );
  addListOptions(command, 'messages', LISTED_DEFAULT)
    .addOption(
      new Option('--id <id>', 'Show one message with its details and failure history').conflicts([
        'search',
        'in',
        'key',
        'export',
      ]),
    )
    .details(`
Messages are listed oldest first, and completed messages newest first. A
terminal shows a table with one row per message, followed by the message's
result, progress or last failure reason. Piped output contains only the message
bodies. To import an export, use \`rrmq publish --messages\`.

Examples:
  $ rrmq peek orders
  $ rrmq peek orders --state delayed -n 100
  $ rrmq peek orders --state all --search A-1042
  $ rrmq peek orders --state completed
  $ rrmq peek orders --key customer-7
  $ rrmq peek orders --id 7-1041
  $ rrmq peek orders --state all --export orders.jsonl`)
    .runConnected(async (session, topic: string, options: Listing & { readonly id?: string }) =>
      options.id === undefined
        ? listMessages(session, topic, options, LISTED_DEFAULT)
        : showMessage(session, topic, options.id),
    );
}

export function addShowCommand(program: RrmqCommand): void {
  program
    .command('show <topic> <id>')
    .description('Show one message with its result, progress, timings and failures')
    .details(`
An acked message can be shown only if its topic has retention.

Examples:
  $ rrmq show orders 7-1041
  $ rrmq show orders 7-1041 -o json | jq .progress`)
    .runConnected(showMessage);
}

export function addSearchPart(command: RrmqCommand): RrmqCommand {
  return command.choice(
    '--in <part>',
    'Part to search; a key or an attribute (name or name=value) must match exactly (default: anywhere)',
    ['anywhere', 'body', 'key', 'attribute', 'reason'],
  );
}

export function addListOptions(command: RrmqCommand, noun: string, listed: number): RrmqCommand {
  command
    .addOption(
      new DependentOption(
        '-n, --number <n>',
        `Maximum number of ${noun} (default: ${listed}, or all with --export)`,
      )
        .yieldsTo('--id')
        .argParser(parseInteger(1, 1e12)),
    )
    .option(
      '--search <text>',
      `Only include ${noun} that contain this text, ignoring case (default: no search)`,
      parseSearch,
    );
  return addSearchPart(command)
    .option('-k, --key <key>', `Only include ${noun} with this key (default: any key)`, parseKey)
    .option(
      '--export <file>',
      `Save the ${noun} with their metadata as JSON Lines; - means standard output (default: no export)`,
    )
    .addOption(
      new DependentOption('--force', 'Overwrite the --export file if it exists').needs('--export'),
    );
}

export function parseSearch(text: string): string {
  if (text !== '') return text;
  throw new InvalidArgumentError('It must not be empty.');
}

/** Prints or exports the matching messages. `listed` is the number of messages to print by default. */
export async function listMessages(
  session: Session,
  topic: string,
  listing: Listing,
  listed: number,
): Promise<void> {
  const { output } = session;
  if (listing.in !== undefined && listing.search === undefined)
    throw usageFailure('--in can only be used with --search.', 'Add --search, or remove --in.');
  if (listing.export !== undefined) return exportMessages(session, topic, listing, listing.export);
  const number = listing.number ?? listed;
  const found = findMessages(session, topic, { ...listing, number });
  if (!output.isTable) return printMessages(output, found);
  const rows: StoredMessage[] = [];
  for await (const message of found) rows.push(message);
  if (rows.length > 0) return showMessageTable(session, rows, listing.state);
  const isFiltered = (listing.search ?? listing.key) !== undefined;
  const what = `${isFiltered ? 'matching ' : ''}${nounOf(listing.state)}s`;
  return output.note(`Topic "${topic}" has no ${what}.${isFiltered ? stateHint(listing) : ''}`);
}

const stateHint = ({ state }: Listing): string =>
  state === 'ready' ? ' Pass --state all to include other states.' : '';

/** Yields the matching messages, up to the sequence number `through`. */
export async function* findMessages(
  { client, call }: Session,
  topic: string,
  listing: Listing,
  through = Infinity,
): AsyncGenerator<StoredMessage> {
  const { state, search, key, number = Infinity } = listing;
  // A request can hold only one search, so a key that is combined with a search is checked here.
  const query: PeekOptions =
    search === undefined && key !== undefined
      ? { search: key, in: 'key' }
      : { search, in: listing.in };
  let count = 0;
  for await (const message of client.topic(topic).peek({ ...call, ...query, state })) {
    if (message.sequence > through) return;
    if (key !== undefined && message.key !== key) continue;
    yield message;
    count += 1;
    if (count === number) return;
  }
}

/** Streams the messages, so that memory use stays constant for large topics. */
async function printMessages(output: Output, found: AsyncIterable<StoredMessage>): Promise<void> {
  const list = output.messages<MessageRecord<StoredMessage>>(recordText);
  try {
    for await (const message of found) await list.add(recordOf(message));
  } finally {
    await list.end();
  }
}

/** Number of characters to collect before each write to an export file. */
const WRITE_CHARS = 256 * 1024;

async function exportMessages(
  session: Session,
  topic: string,
  listing: Listing,
  path: string,
): Promise<void> {
  const { io, client, output, call } = session;
  // Stop at the latest message, so that the export ends even if producers outpace it. Sequence numbers have no gaps.
  const { stats } = await client.topics.get(topic, call);
  // Completed messages are listed newest first, so their export ends without this bound.
  const through = listing.state === 'completed' ? Infinity : stats.published;
  const found = findMessages(session, topic, listing, through);
  if (path === '-') return printMessages(new Output(io, 'jsonl'), found);
  const exported = await writeExport(io, found, path, listing.force === true);
  if (!output.isInteractive)
    return output.record({ topic, file: path, exported }, [field('exported')]);
  const what = formatMessages(exported, listing.state);
  const hasOthers = stats.leased + stats.delayed + stats.dead + countIn(stats, 'waiting') > 0;
  return output.note(`Exported ${what} to "${path}".${hasOthers ? stateHint(listing) : ''}`);
}

/** Saves the messages to a file, and resolves to their number. */
async function writeExport(
  io: Io,
  found: AsyncIterable<StoredMessage>,
  path: string,
  force: boolean,
): Promise<number> {
  await using file = await AtomicFile.create(path, force);
  using progress = new Progress(
    io,
    counting('exported', () => undefined),
  );
  let lines = '';
  for await (const message of found) {
    lines += `${serializeJson(recordOf(message))}\n`;
    progress.step(1);
    if (lines.length < WRITE_CHARS) continue;
    await file.write(Buffer.from(lines));
    lines = '';
  }
  await file.write(Buffer.from(lines));
  await file.finish();
  return progress.count;
}
