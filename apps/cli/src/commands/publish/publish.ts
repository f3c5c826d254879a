import type { PublishReceipt } from '@rrmq/client';
import { DEAD_DUPLICATES, type DeadDuplicateOptions } from '@rrmq/client/internal';
import { findDedupConflict } from '@rrmq/contract/internal';
import { Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import type { Io } from '../../io.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import { collectTexts } from '../../options.ts';
import type { Session } from '../../session.ts';
import { warn } from '../../terminal/text.ts';
import { parseInteger } from '../../units.ts';
import { parseText } from '../browse/filters.ts';
import { type WaitOptions, addWaitTimeout, waitForResult } from '../job/wait.ts';
import { publishAll } from './batches.ts';
import { STDIN_AND_FILE, addFieldOptions, fieldsOf } from './one-message.ts';
import { type IsOrdered, orderedKeysOf } from './ordered-keys.ts';
import { type Format, type Source, fromArguments, fromFiles, fromInput } from './source.ts';

const seeHelp = 'Run `rrmq publish --help` for usage.';

interface PublishOptions extends WaitOptions {
  readonly file?: readonly string[];
  readonly contentType?: string;
  readonly wait?: true;
  readonly printIds?: true;
  readonly lines?: true;
  readonly jsonl?: true;
  readonly messages?: true;
  readonly skip: number;
  readonly name?: string;
  readonly dedupId?: string;
}

export function addPublishCommand(program: RrmqCommand): void {
  const publish = program
    .command('publish <topic>')
    .description('Publish jobs from arguments, a file or standard input')
    .argument('[message...]', 'Job bodies; to read standard input, omit this argument or pass -')
    .repeatable(
      '-f, --file <file>',
      'Read from this file; repeatable, and the files are published in order (default: standard input)',
      collectTexts,
    )
    .option('--lines', 'Publish each input line as a job')
    .option('--jsonl', 'Parse each input line as JSON and publish it as a job')
    .option(
      '--messages',
      'Read each line as a complete job (body, key, priority and so on), as written by `rrmq peek --export` or -o jsonl',
    )
    .option(
      '--content-type <type>',
      'Publish each input as one job of this media type, e.g. image/png (default: text or JSON)',
    )
    .option(
      '--skip <n>',
      'Number of jobs to skip at the start of the input, counted across all files',
      parseInteger(0, 1e15),
      0,
    );
  addFieldOptions(publish, 'shared').option(
    '--name <name>',
    'Job name, which is stored as the attribute "name" (default: none)',
    parseText,
  );
  addFieldOptions(publish, 'publish')
    .addOption(
      new Option('--print-ids', 'Print the ID of each job').conflicts(['wait', 'waitTimeout']),
    )
    .option('--wait', 'Wait until the job is completed, and print its result');
  addWaitTimeout(publish)
    .details(help)
    .run(async ({ io, connect }, topic: string, texts: string[], options: PublishOptions) => {
      checkFields(options);
      const session = waits(options) ? connect(EXACT_BODIES) : connect();
      const source = await sourceOf(io, texts, options, orderedKeysOf(session, topic));
      const messages = withOptions(source.messages, options);
      if (waits(options)) return publishAndWait(session, topic, messages, options);
      return publishAll(session, topic, { ...source, messages }, options);
    });
}

/** @throws {Failure} if the options that set a message's fields conflict. */
function checkFields(options: PublishOptions): void {
  const [{ name }, fields] = [options, fieldsOf(options)];
  if (name !== undefined && name !== (fields.attributes?.['name'] ?? name))
    throw usageFailure('--name and --attribute set different job names.', 'Remove one of the two.');
  // Each imported message can have its own deduplication ID and rule.
  const [option] = (options.messages ? undefined : findDedupConflict(fields)) ?? [];
  if (option === undefined) return;
  if (fields.dedupId === undefined) {
    const flag = option === 'onDuplicate' ? '--on-duplicate' : '--dedup-until';
    throw usageFailure(`${flag} needs a deduplication ID.`, 'Add --dedup-id ID.');
  }
  throw usageFailure(
    '--on-duplicate replace can only change a job that has not started.',
    'Pass --dedup-until started.',
  );
}

const waits = ({ wait, waitTimeout }: PublishOptions): boolean =>
  (wait ?? waitTimeout) !== undefined;

/** Publishes the only message of the input and prints its result. Publishes nothing if the topic keeps no results. */
async function publishAndWait(
  session: Session,
  topic: string,
  messages: Source['messages'],
  options: WaitOptions,
): Promise<void> {
  const { io, client, call, gracefulCall } = session;
  if ((await client.topics.get(topic, call)).settings.retention === undefined) {
    throw new Failure(
      `Topic "${topic}" has no retention, so it keeps no results. Nothing was published. [no-retention]`,
      `Run \`rrmq topic set ${topicArgument(topic)} --retention 1d\`, or remove --wait.`,
    );
  }
  for await (const message of messages) {
    if (io.stop.aborted) break;
    const single: DeadDuplicateOptions = { ...gracefulCall, [DEAD_DUPLICATES]: 'refuse' };
    const [receipt] = await client.topic(topic).publishMany([message], single);
    const { id } = receipt as PublishReceipt;
    return waitForResult(session, topic, id, options);
  }
  throw new Failure(
    `Publishing to "${topic}" was interrupted.`,
    'Run the command again.',
    exitCodes.interrupted,
  );
}

const help = `
A JSON object or array is published as JSON, and any other text as a string. By
default each whole input is one job, including its final newline, and must
not be empty. With --lines, the line ending (\\n or \\r\\n) is removed, and a blank
line is an empty job. --jsonl and --messages skip blank lines.

Text must be UTF-8, or UTF-16 with a byte order mark. Input that looks like JSON
but does not parse is published as text, with a warning. It is an error if you
declare the input as JSON with --jsonl, --content-type or a .json file name.
Windows shells strip quotes, so on Windows write "{\\"id\\":1}" or use a file.

--messages keeps each job's body, content type, key, priority, attributes,
deduplication ID, retry settings, origin, delivery time and expiry time, unless
an option overrides it. It also reads exports of the dashboard and the HTTP API.
Imported jobs get new IDs and publish times, and lose their state and
failure history. Those that were dead or completed get the topic's default TTL.
If a key has a concurrency of 1, a job that was retrying or snoozed is ready at
once, so that it keeps its order. The jobs of an export are deduplicated against
the topic, but not against each other. In their own topic, they are not copied
to subscribers.
Restoring an origin needs the "publish" scope on the origin's topic.
If you have edited "body" so that it differs from "bodyText", "body" is used.

--wait needs a topic with retention, and has the exit codes of \`rrmq wait\`.
A duplicate is not an error. --print-ids -o json reports it as "duplicate".
If a dead letter has the deduplication ID of a job, the command publishes the
other jobs, and then fails. --print-ids -o json reports it as "deadLetter".

Jobs are published in order, and retries do not create duplicates. If one
job is invalid or a request fails, the command stops and prints the --skip
value to resume with. After Ctrl-C, the command waits briefly for the request
in flight to finish.

Examples:
  $ rrmq publish orders '{"id":1}' '{"id":2}'
  $ rrmq publish orders --key customer-7 --delay 5m -a source=shop '{"id":3}'
  $ rrmq publish search --name reindex --dedup-id page-7 \\
      --dedup-until started --on-duplicate replace --delay 30s \\
      '{"page":7}'    # debounce
  $ rrmq publish orders < order.json
  $ rrmq publish invoices '{"order":4711}' --max-failures 3 --wait
  $ rrmq publish orders --jsonl -f monday.jsonl -f tuesday.jsonl
  $ rrmq publish pictures --content-type image/png -f cat.png
  $ rrmq peek orders --export - | rrmq publish copies --messages
  $ rrmq publish orders -- -1        # a job that starts with a dash`;

/** @throws {Failure} if the arguments and options conflict. */
async function sourceOf(
  io: Io,
  messages: readonly string[],
  options: PublishOptions,
  isOrdered: IsOrdered,
): Promise<Source> {
  const { file: listed = [], contentType, dedupId } = options;
  const files = [...new Set(listed)];
  if (files.length < listed.length)
    warn(io, 'A file that --file names twice is published only once.');
  const format = formatOf(options);
  const isInput = messages.length === 0 || (messages.length === 1 && messages[0] === '-');
  const isWhole = format === 'whole' || format === 'bytes';
  const isOne = isInput ? isWhole && files.length <= 1 : messages.length === 1;
  if ((dedupId !== undefined || waits(options)) && !isOne) {
    const flag = dedupId === undefined ? '--wait' : '--dedup-id';
    throw usageFailure(`${flag} can only be used with a single job.`, seeHelp);
  }
  if (waits(options) && options.skip > 0)
    throw usageFailure('--wait cannot be combined with --skip.', seeHelp);
  if (isInput && files.length === 0) return fromInput(io, { format, contentType, isOrdered });
  if (messages.length === 0) return fromFiles(io, files, { format, contentType, isOrdered });
  if (isInput) throw usageFailure(STDIN_AND_FILE, seeHelp);
  if (files.length > 0 || format !== 'whole') {
    throw usageFailure(
      'Job arguments cannot be combined with --file, --lines, --jsonl, --messages or --content-type.',
      seeHelp,
    );
  }
  if (messages.includes('-'))
    throw usageFailure(
      'The argument "-" (standard input) cannot be combined with other jobs.',
      seeHelp,
    );
  return fromArguments(io, messages);
}

function formatOf({ lines, jsonl, messages, contentType }: PublishOptions): Format {
  const chosen: Format[] = [];
  if (lines === true) chosen.push('lines');
  if (jsonl === true) chosen.push('jsonl');
  if (messages === true) chosen.push('messages');
  if (contentType !== undefined) chosen.push('bytes');
  if (chosen.length <= 1) return chosen[0] ?? 'whole';
  throw usageFailure(
    'Only one of --lines, --jsonl, --messages and --content-type can be used at a time.',
    seeHelp,
  );
}

/** Lets options such as `--key` and `--priority` override each message's own fields. */
async function* withOptions(messages: Source['messages'], options: PublishOptions) {
  const [{ name }, fields] = [options, fieldsOf(options)];
  // A message cannot have both a delay and a delivery time.
  const overrides = fields.delayMs === undefined ? fields : { ...fields, deliverAt: undefined };
  const { backoff, attributes } = fields;
  for await (const message of messages) {
    yield {
      ...message,
      ...overrides,
      ...(backoff && { backoff: { ...message.backoff, ...backoff } }),
      ...(name && { attributes: { ...(attributes ?? message.attributes), name } }),
    };
  }
}
