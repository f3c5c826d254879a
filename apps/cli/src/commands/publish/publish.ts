import { type RrmqCommand, defined } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { parseWhole } from '../../units.ts';
import { publishAll } from './batches.ts';
import { type BodyOptions, type FieldOptions, addFieldOptions, fieldsOf } from './one-message.ts';
import { type Format, type Source, fromArguments, fromInput } from './source.ts';

const seeHelp = 'see `rrmq publish --help`';

interface PublishOptions extends BodyOptions, FieldOptions {
  readonly lines?: true;
  readonly jsonl?: true;
  readonly messages?: true;
  readonly skip: number;
  readonly dedupId?: string;
}

/** `rrmq publish TOPIC [MESSAGE…]` */
export function addPublishCommand(program: RrmqCommand): void {
  const publish = program
    .command('publish <topic>')
    .description('publish messages: arguments, a file, or standard input')
    .argument('[message...]', 'one message each; none, or -, reads standard input')
    .option('-f, --file <file>', 'read this file instead of standard input')
    .option('--lines', 'every line of the input is a message')
    .option('--jsonl', 'every line is a message in JSON')
    .option('--messages', 'every line is a message with its fields, as -o jsonl prints it')
    .option('--content-type <type>', 'the input is one message of these bytes, e.g. image/png')
    .option('--skip <n>', 'leave so many messages out, at the beginning', parseWhole(0, 1e15), 0);
  addFieldOptions(publish)
    .option('--dedup-id <id>', 'published once under this id')
    .details(help)
    .run(async ({ io, connect }, topic: string, texts: string[], options: PublishOptions) => {
      const source = await sourceOf(io, texts, options);
      const messages = withOptions(source.messages, options);
      await publishAll(connect(), topic, { ...source, messages }, options.skip);
    });
}

const help = `
A text that is an object or a list in JSON is published as that, any other as a
string. Without an option that says more, the input is one message, as it is,
with its last line feed; it must not be empty. Lines end at \\n or at \\r\\n,
which do not belong to the message. Text is in UTF-8, or in UTF-16 with a byte
order mark. A file named .json must be JSON. Shells of Windows take quotes away:
write "{\\"id\\":1}" there, or use a file.
Messages are published in order, each of them once. At the first that fails the
command stops and says how many came before, for --skip. Ctrl-C lets what is
under way be finished.

Examples:
  $ rrmq publish orders '{"id":1}' '{"id":2}'
  $ rrmq publish orders --key customer-7 --delay 5m -a source=shop '{"id":3}'
  $ rrmq publish orders < order.json
  $ rrmq publish orders --jsonl -f orders.jsonl
  $ rrmq publish pictures --content-type image/png -f cat.png
  $ rrmq peek orders -n 1000 -o jsonl | rrmq publish copies --messages
  $ rrmq publish orders -- -1        a message that begins with a dash`;

/** @throws {Failure} when arguments and options contradict each other. */
async function sourceOf(
  io: Io,
  messages: readonly string[],
  options: PublishOptions,
): Promise<Source> {
  const { file, contentType, dedupId } = options;
  const format = formatOf(options);
  const isInput = messages.length === 0 || (messages.length === 1 && messages[0] === '-');
  const isOne = isInput ? format === 'whole' || format === 'bytes' : messages.length === 1;
  if (dedupId !== undefined && !isOne) {
    throw usageFailure('--dedup-id is for one message: several would count as one', seeHelp);
  }
  if (isInput) return fromInput(io, { format, file, contentType });
  if (file !== undefined || format !== 'whole') {
    throw usageFailure('messages were given, and options to read others', seeHelp);
  }
  if (messages.includes('-')) throw usageFailure('- for standard input must stand alone', seeHelp);
  return fromArguments(io, messages);
}

function formatOf({ lines, jsonl, messages, contentType }: PublishOptions): Format {
  const chosen: Format[] = [];
  if (lines === true) chosen.push('lines');
  if (jsonl === true) chosen.push('jsonl');
  if (messages === true) chosen.push('messages');
  if (contentType !== undefined) chosen.push('bytes');
  if (chosen.length <= 1) return chosen[0] ?? 'whole';
  throw usageFailure('--lines, --jsonl, --messages and --content-type exclude each other', seeHelp);
}

/** Applies `--skip`, and the fields of the command line, which win over a message's own. */
async function* withOptions(messages: Source['messages'], options: PublishOptions) {
  const fields = defined({ ...fieldsOf(options), dedupId: options.dedupId });
  let { skip } = options;
  for await (const message of messages) {
    if (skip > 0) skip -= 1;
    else yield { ...message, ...fields };
  }
}
