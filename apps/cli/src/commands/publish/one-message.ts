import type { MessageFields, NewMessage } from '@rrmq/client';
import { FAILURES_MAX, PRIORITY_MAX } from '@rrmq/contract';
import { buildFields, fieldAt, readCost } from '@rrmq/contract/internal';
import { InvalidArgumentError, Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes, usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { messageFlags } from '../../names.computed.ts';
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

export function addBodyOptions(command: RrmqCommand): RrmqCommand {
  return command
    .option('-f, --file <file>', 'Read the job body from this file')
    .option(
      '--content-type <type>',
      'Treat the input as raw bytes of this media type, e.g. image/png (default: text or JSON)',
    );
}

const PARSERS: Readonly<Record<string, (text: string) => unknown>> = {
  priority: parseInteger(0, PRIORITY_MAX),
  delayMs: parseDelay,
  ttlMs: parseLongDuration,
  maxFailures: parseMaxFailures,
  maxCrashes: parseInteger(1, FAILURES_MAX),
  'backoff.initialMs': parseDelay,
  'backoff.maxMs': parseDelay,
  'backoff.jitter': parseJitter,
};

/** Adds the flags of the message options that a schedule has too, or else those that only `rrmq publish` has. */
export function addFieldOptions(command: RrmqCommand, group: 'shared' | 'publish'): RrmqCommand {
  for (const { path, flag, help, choices, contexts } of messageFlags) {
    if (contexts.includes('schedule') !== (group === 'shared')) continue;
    if (path === 'attributes') command.repeatable(flag, help, collectAttributes);
    else if (path === 'cost') command.repeatable(flag, help, collectCost);
    else if (choices !== undefined) command.choice(flag, help, choices);
    else command.option(flag, help, PARSERS[path] ?? String);
  }
  return command;
}

/** Returns the message options that the command line sets, under the SDK's names. */
export const fieldsOf = (options: object): MessageFields =>
  buildFields(
    messageFlags.map(({ path, flag }) => [
      path,
      fieldAt(options, new Option(flag).attributeName()),
    ]),
  );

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

/** Parses one `--cost` option and merges it with the cost collected so far. */
function collectCost(
  text: string,
  before: Readonly<Record<string, number>> = {},
): Record<string, number> {
  const cost = readCost(text);
  if (cost === undefined)
    throw new InvalidArgumentError('It must be a unit and a whole number, such as tokens=5000.');
  const repeated = Object.keys(cost).find((unit) => Object.hasOwn(before, unit));
  if (repeated !== undefined)
    throw new InvalidArgumentError(`"${repeated}" is already set. Pass each unit only once.`);
  return { ...before, ...cost };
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
      'A job argument cannot be combined with --file or --content-type.',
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
