import type { NewMessage } from '@rrmq/client';
import { FAILURES_MAX } from '@rrmq/contract';
import { InvalidArgumentError } from 'commander';
import { type RrmqCommand, defined } from '../../command.ts';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import {
  parseDelay,
  parseLongDuration,
  parseInteger,
  parseJitter,
  parseMaxFailures,
} from '../../units.ts';
import { fromArguments, fromInput } from './source.ts';

/** Options for reading a message body that is not passed as an argument. */
export interface BodyOptions {
  readonly file?: string;
  readonly contentType?: string;
}

/** Options that set the fields of a new message other than its body. */
export interface FieldOptions {
  readonly key?: string;
  readonly priority?: number;
  readonly delay?: number;
  readonly ttl?: number;
  readonly attribute?: Readonly<Record<string, string>>;
  readonly maxFailures?: number | 'unlimited';
  readonly maxCrashes?: number;
  readonly backoff?: number;
  readonly backoffMax?: number;
  readonly jitter?: number;
}

export function addBodyOptions(command: RrmqCommand): RrmqCommand {
  return command
    .option('-f, --file <file>', 'Read the message body from this file')
    .option(
      '--content-type <type>',
      'Treat the input as raw bytes of this media type, e.g. image/png (default: text or JSON)',
    );
}

const FROM_TOPIC = "(default: the topic's setting)";

export function addFieldOptions(command: RrmqCommand): RrmqCommand {
  return command
    .option(
      '-k, --key <key>',
      'Message key; by default, messages that share a key are delivered in order (default: none)',
    )
    .option(
      '--priority <n>',
      'Priority from 0 to 9; higher priorities are delivered first (default: 4)',
      parseInteger(0, 9),
    )
    .option('--delay <duration>', 'Delay before delivery, e.g. 10m (default: none)', parseDelay)
    .option(
      '--ttl <duration>',
      "Time to live, e.g. 1d (default: the topic's TTL)",
      parseLongDuration,
    )
    .repeatable(
      '-a, --attribute <name=value>',
      'Add a message attribute (repeatable)',
      collectAttributes,
    )
    .option(
      '--max-failures <n>',
      `Number of failures before the message is dead-lettered, or "unlimited" ${FROM_TOPIC}`,
      parseMaxFailures,
    )
    .option(
      '--max-crashes <n>',
      `Number of expired leases before the message is dead-lettered; they then do not count as failures ${FROM_TOPIC}`,
      parseInteger(1, FAILURES_MAX),
    )
    .option(
      '--backoff <duration>',
      `Delay before the first retry, e.g. 5s ${FROM_TOPIC}`,
      parseDelay,
    )
    .option(
      '--backoff-max <duration>',
      `Maximum delay between retries, e.g. 1h ${FROM_TOPIC}`,
      parseDelay,
    )
    .option(
      '--jitter <fraction>',
      `Shorten each retry delay by a random share of up to this, 0 to 1 ${FROM_TOPIC}`,
      parseJitter,
    );
}

/** Maps the command-line options to the SDK's field names. */
export function fieldsOf(options: FieldOptions) {
  const { key, priority, delay: delayMs, ttl: ttlMs, attribute: attributes } = options;
  const { maxFailures, maxCrashes } = options;
  const given = defined({
    initialMs: options.backoff,
    maxMs: options.backoffMax,
    jitter: options.jitter,
  });
  const backoff = Object.keys(given).length === 0 ? undefined : given;
  return { key, priority, delayMs, ttlMs, attributes, maxFailures, maxCrashes, backoff };
}

/** Parses one `name=value` option and merges it with the attributes collected so far. */
export function collectAttributes(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const [name, value] = parseAttribute(text);
  if (Object.hasOwn(before, name) && before[name] !== value)
    throw new InvalidArgumentError(
      `"${name}" is already set to "${before[name]}". Pass each name only once.`,
    );
  return { ...before, [name]: value };
}

/** Parses `name=value`. The value may be empty or contain further equals signs. */
export function parseAttribute(text: string): [name: string, value: string] {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('Use the form name=value.');
  return [text.slice(0, at), text.slice(at + 1)];
}

export const STDIN_AND_FILE = 'The argument "-" (standard input) cannot be combined with --file.';

const ONE_WAY_HINT =
  'Pass the body in only one way: as an argument, with --file or on standard input.';

/** Reads one message body from `text`, or from a file or standard input if `text` is omitted or `-`. */
export async function readBody(
  io: Io,
  text: string | undefined,
  { file, contentType }: BodyOptions,
): Promise<Pick<NewMessage, 'body' | 'contentType'>> {
  const isInput = text === undefined || text === '-';
  if (text === '-' && file !== undefined) throw usageFailure(STDIN_AND_FILE, ONE_WAY_HINT);
  if (!isInput && (file !== undefined || contentType !== undefined)) {
    throw usageFailure(
      'A message argument cannot be combined with --file or --content-type.',
      ONE_WAY_HINT,
    );
  }
  const format = contentType === undefined ? 'whole' : 'bytes';
  const source = isInput
    ? await fromInput(io, { format, file, contentType })
    : fromArguments(io, [text]);
  // Ctrl-C or SIGTERM may have cut the input short, and a partial body must not be sent.
  for await (const message of source.messages) if (!io.stop.aborted) return message;
  throw new Failure(
    'The command was interrupted before anything was sent.',
    'Run the command again.',
    exitCodes.interrupted,
  );
}
