import { Option } from 'commander';
import { type RrmqCommand, defined, isEmpty } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { ID_HELP } from '../../hints.ts';
import type { Context } from '../../session.ts';
import { field } from '../../terminal/drawing.ts';
import { parseDelay, parseLongDuration, parseTime, parseInteger } from '../../units.ts';
import {
  type BodyOptions,
  addBodyOptions,
  collectAttributes,
  readBody,
} from '../publish/one-message.ts';

interface ChangeOptions extends BodyOptions {
  readonly priority?: number;
  readonly delay?: number;
  readonly at?: Date;
  readonly ttl?: number | 'never';
  readonly attribute?: Readonly<Record<string, string>>;
  readonly clearAttributes?: true;
}

type ChangeArguments = [
  topic: string,
  id: string,
  text: string | undefined,
  options: ChangeOptions,
];

const parseTtl = (text: string): number | 'never' =>
  text === 'never' || text === 'none' ? 'never' : parseLongDuration(text);

export function addChangeCommand(program: RrmqCommand): void {
  const command = program
    .command('change <topic> <id>')
    .description('Edit a ready, delayed or waiting job')
    .argument('[message]', 'New job body, or - to read standard input');
  addBodyOptions(command)
    .option(
      '--priority <n>',
      'Priority from 0 to 9; higher priorities are delivered first (default: unchanged)',
      parseInteger(0, 9),
    )
    .option(
      '--delay <duration>',
      'New delivery delay, counted from now; 0s makes the job ready immediately (default: unchanged)',
      parseDelay,
    )
    .addOption(
      new Option(
        '--at <time>',
        'Delay delivery until this time, up to a year ahead, e.g. 2027-01-31T09:00Z',
      )
        .argParser(parseTime)
        .conflicts('delay'),
    )
    .option(
      '--ttl <duration>',
      'New time to live, counted from now, e.g. 1d, or "never" to disable expiry (default: unchanged)',
      parseTtl,
    )
    .repeatable(
      '-a, --attribute <name=value>',
      'Replace all attributes with the given ones (repeatable)',
      collectAttributes,
    )
    .addOption(new Option('--clear-attributes', 'Remove all attributes').conflicts('attribute'))
    .details(`
The job keeps its ID, its key and any field that you do not specify. Copies
in subscribed topics are not changed. The body is parsed as in \`rrmq publish\`.

${ID_HELP}

Examples:
  $ rrmq change orders 1-42 '{"id":7,"count":2}'
  $ rrmq change orders 1-42 --priority 9 --delay 0s
  $ rrmq change reminders 2-7 --at 2027-01-31T09:00+01:00 --ttl never`)
    .run(change);
}

async function change(
  { io, connect }: Context,
  ...[topic, id, text, options]: ChangeArguments
): Promise<void> {
  const { file, contentType, priority, delay, at, ttl } = options;
  const fields = defined({
    priority,
    delayMs: delay,
    deliverAt: at,
    ttlMs: ttl === 'never' ? null : ttl,
    attributes: options.clearAttributes ? {} : options.attribute,
  });
  const hasBody = (text ?? file ?? contentType) !== undefined;
  if (!hasBody && isEmpty(fields)) {
    throw usageFailure(
      `No changes were specified for job ${id}.`,
      'Pass a new body or an option such as --priority. Run `rrmq change --help` for usage.',
    );
  }
  const body = hasBody ? await readBody(io, text, options) : {};
  const { client, output, call } = connect();
  await client.topic(topic).change(id, { ...body, ...fields }, call);
  if (output.isInteractive) return output.note(`Updated job ${id} in "${topic}".`);
  return output.record({ topic, id }, [field('id')]);
}
