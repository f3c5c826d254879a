import { Option } from 'commander';
import { type RrmqCommand, defined, pointToHelp } from '../command.ts';
import { usageFailure } from '../failure.ts';
import type { Context } from '../session.ts';
import { field } from '../terminal/drawing.ts';
import { parseLongDuration, parseTime, parseWhole } from '../units.ts';
import {
  type BodyOptions,
  addBodyOptions,
  collectAttributes,
  readBody,
} from './publish/one-message.ts';
import { isEmpty } from './topic-settings.ts';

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

const parseDelay = (text: string): number =>
  /^(?:none|0(?:ms|[smhd])?)$/.test(text) ? 0 : parseLongDuration(text);

const parseTtl = (text: string): number | 'never' =>
  text === 'never' || text === 'none' ? 'never' : parseLongDuration(text);

/** `rrmq change TOPIC ID [MESSAGE]` */
export function addChangeCommand(program: RrmqCommand): void {
  const command = program
    .command('change <topic> <id>')
    .description('change a message that is ready or delayed')
    .argument('[message]', 'its new body; - reads standard input');
  addBodyOptions(command)
    .option('--priority <n>', '0 to 9, the highest is received first', parseWhole(0, 9))
    .option('--delay <duration>', 'it rests so long from now; 0s makes it ready', parseDelay)
    .addOption(
      new Option('--at <time>', 'it rests until then, a year at most, e.g. 2027-01-31T09:00Z')
        .argParser(parseTime)
        .conflicts('delay'),
    )
    .option('--ttl <duration>', 'it lives so long from now; or never', parseTtl)
    .option(
      '-a, --attribute <name=value>',
      'may be given several times; they replace all that it has',
      collectAttributes,
    )
    .addOption(new Option('--clear-attributes', 'remove all attributes').conflicts('attribute'))
    .details(`
What is not named stays, and so do its id and key. Copies in other topics do not
change. A body is read as rrmq publish reads it.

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
    throw usageFailure('nothing to change was named', 'see `rrmq change --help`');
  }
  const body = hasBody ? await readBody(io, text, options) : {};
  const { client, output, call } = connect();
  await client
    .topic(topic)
    .change(id, { ...body, ...fields }, call)
    .catch(pointToHelp('change'));
  if (output.isForPeople) return output.note(`changed ${id} of ${topic}`);
  return output.record({ topic, id }, [field('id')]);
}
