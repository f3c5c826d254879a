import type { ScheduleTimes } from '@rrmq/client';
import { EVERY_MS_MIN } from '@rrmq/contract';
import { InvalidArgumentError } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import type { Context } from '../../session.ts';
import { formatDuration, parseLongDuration, parseTime } from '../../units.ts';
import {
  type BodyOptions,
  addBodyOptions,
  addFieldOptions,
  fieldsOf,
  readBody,
} from '../publish/one-message.ts';
import { reportSchedule, showSchedule } from './views.ts';

const seeHelp = 'Run `rrmq schedule put --help` for usage.';

interface PutOptions extends BodyOptions {
  readonly cron?: string;
  readonly timeZone?: string;
  readonly every?: number;
  readonly at?: Date;
  readonly catchUp: boolean;
  readonly overlap?: 'allow' | 'skip';
  readonly dryRun?: true;
}

type PutArguments = [name: string, topic: string, text: string | undefined, options: PutOptions];

/** Adds `rrmq schedule put`. */
export function addPut(schedule: RrmqCommand): void {
  const command = schedule
    .command('put <schedule> <topic>')
    .description('Create or replace a schedule')
    .argument('[message]', 'Job body; to read standard input, omit this argument or pass -')
    .option('--cron <expression>', "Run on a cron schedule, e.g. '30 2 * * MON-FRI'")
    .option('--time-zone <zone>', 'Time zone for --cron, e.g. Europe/Berlin (default: UTC)')
    .option(
      '--every <duration>',
      'Run at this interval, starting one interval from now, e.g. 5m',
      parseEvery,
    )
    .option(
      '--at <time>',
      'Run once at this time, e.g. 2030-01-31T09:00Z (a time in the past runs immediately)',
      parseTime,
    )
    .option(
      '--no-catch-up',
      'Skip runs missed during an outage instead of running once to catch up',
    )
    .choice(
      '--overlap <what>',
      'Whether to run while a job from an earlier run is unfinished (default: allow)',
      ['allow', 'skip'],
    )
    .option('--dry-run', 'Show the next ten run times without saving the schedule');
  addFieldOptions(addBodyOptions(command), 'shared')
    .details(`
Specify exactly one of --cron, --every and --at. A cron expression has five
fields: minute, hour, day of month, month and day of week. With six fields, the
first is the second. You can also use @hourly, @daily, @weekly, @monthly or
@yearly. The body is parsed as in \`rrmq publish\` and is limited to 64 KiB.
Running the same command again changes nothing. All topics share the names of
schedules, so the command fails if the name belongs to another topic's schedule.

Examples:
  $ rrmq schedule put nightly reports '{"report":"sales"}' \\
      --cron '30 2 * * *' --time-zone Europe/Berlin
  $ rrmq schedule put payday wages pay --cron '0 9 L * *' --dry-run
  $ rrmq schedule put beat checks ping --every 30s --ttl 30s --no-catch-up
  $ rrmq schedule put sync imports start --every 5m --overlap skip
  $ rrmq schedule put launch emails -f launch.json --at 2030-01-31T09:00+01:00`)
    .run(put);
}

async function put({ io, connect }: Context, ...[name, topic, text, options]: PutArguments) {
  const times = timesOf(options);
  const message = { ...(await readBody(io, text, options)), ...fieldsOf(options) };
  const { catchUp, overlap, dryRun = false } = options;
  const { client, output, call } = connect(EXACT_BODIES);
  const wanted = { ...times, topic, message, catchUp, overlap };
  const schedule = await client.schedules.put(name, wanted, { ...call, dryRun });
  if (!dryRun) return reportSchedule(output, schedule, 'saved');
  await showSchedule(output, schedule);
  return output.note('Dry run: nothing was changed.');
}

function timesOf({ cron, timeZone, every, at }: PutOptions): ScheduleTimes {
  const named: ScheduleTimes[] = [];
  if (cron !== undefined) named.push({ cron, timeZone });
  if (every !== undefined) named.push({ everyMs: every });
  if (at !== undefined) named.push({ at });
  const [times, another] = named;
  if (times === undefined || another !== undefined) {
    throw usageFailure('A schedule needs exactly one of --cron, --every and --at.', seeHelp);
  }
  if (timeZone !== undefined && cron === undefined) {
    throw usageFailure(
      '--time-zone can only be used with --cron.',
      'Remove --time-zone, or use --cron.',
    );
  }
  return times;
}

function parseEvery(text: string): number {
  const ms = parseLongDuration(text);
  if (ms >= EVERY_MS_MIN) return ms;
  throw new InvalidArgumentError(`It must be at least ${formatDuration(EVERY_MS_MIN)}.`);
}
