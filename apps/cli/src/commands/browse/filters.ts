// The filters of every command that lists, exports, redrives or deletes messages.
import type { JobFilter } from '@rrmq/client';
import { type PastTime, resolveRangeEnd } from '@rrmq/contract/internal';
import { InvalidArgumentError } from 'commander';
import { type RrmqCommand, defined } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { allMessageStates } from '../../names.computed.ts';
import { formatInstant, parseTimeBound } from '../../time-bounds.ts';
import { parseKey } from '../topic/topic-limits.ts';

export interface FilterOptions extends Omit<JobFilter, 'since' | 'until'> {
  readonly since?: PastTime;
  readonly until?: PastTime;
  readonly allTopics?: true;
}

/** The values of `--state`. `retrying` and `scheduled` are the delayed messages with and without a failure. */
export const STATE_FILTERS = [
  ...allMessageStates,
  'all',
  'retrying',
  'scheduled',
  'step-retrying',
] as const;

export function parseText(text: string): string {
  if (text !== '') return text;
  throw new InvalidArgumentError('It must not be empty.');
}

/** The filter has one cause on each line. */
const addCause = (text: string, earlier?: string): string =>
  earlier === undefined ? parseText(text) : `${earlier}\n${parseText(text)}`;

export const addAllTopics = (command: RrmqCommand): RrmqCommand =>
  command.option('--all-topics', 'Include every topic that your token allows');

export function addFilters(command: RrmqCommand): RrmqCommand {
  return command
    .option(
      '--search <text>',
      'Only include jobs that contain this text, ignoring case (default: no search)',
      parseText,
    )
    .choice(
      '--in <part>',
      'Part to search; a key or an attribute (name or name=value) must match exactly (default: anywhere)',
      ['anywhere', 'body', 'key', 'attribute', 'reason'],
    )
    .option(
      '--since <time>',
      'Only include jobs that failed, completed or (if unfinished) were published since this time, e.g. 3pm, yesterday, "2h ago" or 2027-01-31T09:00Z (default: any time)',
      (text) => parseTimeBound(text),
    )
    .option(
      '--until <time>',
      'Only include jobs from before this time (default: any time)',
      (text) => parseTimeBound(text),
    )
    .option(
      '--reason <text>',
      'Only include jobs whose last failure contains this text outside its stack frames (default: any reason)',
      parseText,
    )
    .repeatable(
      '--cause <text>',
      'Only include the group with this reason in `rrmq dead causes`; repeatable (default: any cause)',
      addCause,
    )
    .option('-k, --key <key>', 'Only include jobs with this key (default: any key)', parseKey)
    .option(
      '-a, --attribute <filter>',
      'Only include jobs with this attribute, given as name or name=value',
      parseText,
    )
    .option(
      '--waits-for <name>',
      'Only include jobs that wait for a step or a signal with this name (default: any job)',
      parseText,
    );
}

/** Fails unless the command line has either a topic or `--all-topics`. */
export function checkScope(topic: string | undefined, { allTopics }: FilterOptions): void {
  if (topic === undefined && !allTopics)
    throw usageFailure("Missing required argument 'topic'.", 'Pass a topic name or --all-topics.');
  if (topic !== undefined && allTopics)
    throw usageFailure(
      '--all-topics cannot be combined with a topic or IDs.',
      'Remove --all-topics, unless the command is meant for every topic.',
    );
}

/** Converts the options to the SDK's filters, and reports on standard error which instants the times mean. */
export function resolveFilter(io: Io, options: FilterOptions): JobFilter {
  const { search, reason, cause, key, attribute, waitsFor } = options;
  if (options.in !== undefined && search === undefined)
    throw usageFailure('--in can only be used with --search.', 'Add --search, or remove --in.');
  const since = options.since?.at;
  const until = options.until && resolveRangeEnd(since, options.until);
  if (since && until && until < since) {
    const what = `--since (${since.toISOString()}) is later than --until (${until.toISOString()}).`;
    throw usageFailure(what, 'Pass the earlier time to --since. A duration counts back from now.');
  }
  if (since) io.stderr.write(`Since ${formatInstant(since)}\n`);
  if (until) io.stderr.write(`Until ${formatInstant(until)}\n`);
  return defined({ search, in: options.in, since, until, reason, cause, key, attribute, waitsFor });
}
