import type { ScheduleTimes } from '@rrmq/client';
import { EVERY_MS_MIN } from '@rrmq/contract';
import { InvalidArgumentError } from 'commander';
import { type RrmqCommand, pointToHelp } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import type { Context } from '../../session.ts';
import { formatDuration, parseLongDuration, parseTime } from '../../units.ts';
import {
  type BodyOptions,
  type FieldOptions,
  addBodyOptions,
  addFieldOptions,
  fieldsOf,
  readBody,
} from '../publish/one-message.ts';
import { reportSchedule, showSchedule } from './views.ts';

const seeHelp = 'see `rrmq schedule put --help`';

interface PutOptions extends BodyOptions, FieldOptions {
  readonly cron?: string;
  readonly timeZone?: string;
  readonly every?: number;
  readonly at?: Date;
  readonly catchUp: boolean;
  readonly dryRun?: true;
}

type PutArguments = [name: string, topic: string, text: string | undefined, options: PutOptions];

/** `rrmq schedule put SCHEDULE TOPIC [MESSAGE]` */
export function addPut(schedule: RrmqCommand): void {
  const command = schedule
    .command('put <schedule> <topic>')
    .description('create a schedule, or replace it')
    .argument('[message]', 'what each run publishes; none, or -, reads standard input')
    .option('--cron <expression>', "at these times, e.g. '30 2 * * MON-FRI'")
    .option('--time-zone <zone>', 'of --cron, e.g. Europe/Berlin (default: UTC)')
    .option('--every <duration>', 'again and again, first after so long, e.g. 5m', parseEvery)
    .option('--at <time>', 'once, e.g. 2030-01-31T09:00Z; at once if it has passed', parseTime)
    .option('--no-catch-up', 'after an outage wait for the next time, instead of one late run')
    .option('--dry-run', 'show the next ten times, and change nothing');
  addFieldOptions(addBodyOptions(command))
    .details(`
Name one of --cron, --every and --at. The fields of --cron are minute, hour, day
of the month, month and day of the week; @hourly, @daily, @weekly, @monthly and
@yearly stand for all five. The message is read as rrmq publish reads it, and
has 64 KiB at most. Putting the same schedule again changes nothing.

Examples:
  $ rrmq schedule put nightly reports '{"report":"sales"}' \\
      --cron '30 2 * * *' --time-zone Europe/Berlin
  $ rrmq schedule put payday wages pay --cron '0 9 L * *' --dry-run
  $ rrmq schedule put beat checks ping --every 30s --ttl 30s --no-catch-up
  $ rrmq schedule put launch mails -f launch.json --at 2030-01-31T09:00+01:00`)
    .run(put);
}

async function put({ io, connect }: Context, ...[name, topic, text, options]: PutArguments) {
  const times = timesOf(options);
  const message = { ...(await readBody(io, text, options)), ...fieldsOf(options) };
  const { catchUp, dryRun = false } = options;
  const { client, output, call } = connect();
  const wanted = { ...times, topic, message, catchUp };
  const schedule = await client.schedules
    .put(name, wanted, { ...call, dryRun })
    .catch(pointToHelp('schedule put'));
  if (!dryRun) return reportSchedule(output, schedule, 'saved');
  await showSchedule(output, schedule);
  return output.note('nothing was changed: this was a dry run');
}

function timesOf({ cron, timeZone, every, at }: PutOptions): ScheduleTimes {
  const named: ScheduleTimes[] = [];
  if (cron !== undefined) named.push({ cron, timeZone });
  if (every !== undefined) named.push({ everyMs: every });
  if (at !== undefined) named.push({ at });
  const [times, another] = named;
  if (times === undefined || another !== undefined) {
    throw usageFailure('name exactly one of --cron, --every and --at', seeHelp);
  }
  if (timeZone !== undefined && cron === undefined) {
    throw usageFailure('--time-zone goes with --cron', 'leave it out');
  }
  return times;
}

function parseEvery(text: string): number {
  const ms = parseLongDuration(text);
  if (ms >= EVERY_MS_MIN) return ms;
  throw new InvalidArgumentError(`It must be at least ${formatDuration(EVERY_MS_MIN)}.`);
}
