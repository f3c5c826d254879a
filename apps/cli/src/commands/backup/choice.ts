// Turns the argument of `verify`, `open` and `missing` into one backup. These commands change
// nothing, so they may choose it. A restore never does, because the wrong choice would lose jobs.
import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { isS3Url, parseBackupName } from '@rrmq/backups';
import { type PastTime, resolveRangeEnd } from '@rrmq/contract/internal';
import type { RrmqCommand } from '../../command.ts';
import { Failure, usageFailure } from '../../failure.ts';
import type { Io } from '../../io.ts';
import { inform, warn } from '../../terminal/text.ts';
import { formatInstant, parseTimeBound } from '../../time-bounds.ts';
import { formatQuantity } from '../../units.ts';
import {
  type ListedBackup,
  type OpenedBackup,
  listBackups,
  openBackup,
  probeS3Object,
} from './locations.ts';
import { type BackupSource, STREAM, toSource } from './reading.ts';
import { LOCATION_VARIABLE, withSettingsFile } from './settings-file.ts';

export interface ChoiceOptions {
  readonly settingsFile?: string;
  readonly since?: PastTime;
  readonly until?: PastTime;
}

export interface ChosenBackup extends BackupSource, AsyncDisposable {
  /** Whether the command chose the backup from a location. */
  readonly isFromLocation: boolean;
  /** Only the name of an automatic backup tells its history. */
  readonly history: string | undefined;
}

export const BACKUP_ARGUMENT_HELP =
  'Backup file, s3://bucket/key, - for standard input, or a location (default: RRMQ_BACKUP_TO)';

export const CHOICE_HELP = `A location is a directory, or an S3 URL that names no object. The command uses
its newest automatic backup within --since and --until, and says which one.`;

export const addSettingsFile = (command: RrmqCommand): RrmqCommand =>
  command.option(
    '--settings-file <file>',
    "Read RRMQ_BACKUP_TO and the AWS_* variables from the server's environment file (default: the environment)",
  );

export const addChoiceOptions = (command: RrmqCommand): RrmqCommand =>
  addSettingsFile(command)
    .option(
      '--until <time>',
      'Choose the last backup of the location up to this time, e.g. 3pm, "friday 14:30", "2h ago" or 2027-01-31T09:00Z (default: now)',
      (text) => parseTimeBound(text),
    )
    .option(
      '--since <time>',
      'Fail if that backup is older than this time (default: any age)',
      (text) => parseTimeBound(text),
    );

/** Returns the location in the environment, to which `withSettingsFile` has added any file. */
export function requireLocation({ env }: Io, settingsFile: string | undefined): string {
  const location = env[LOCATION_VARIABLE];
  if (location) return location;
  if (settingsFile === undefined) {
    throw usageFailure(
      `No backup or location was given, and ${LOCATION_VARIABLE} is not set.`,
      "Pass one as an argument, or name the server's settings with --settings-file.",
    );
  }
  throw usageFailure(
    `"${settingsFile}" does not set ${LOCATION_VARIABLE}, so it does not turn on automatic backups.`,
    `Set ${LOCATION_VARIABLE} and restart the server, or pass a location as an argument.`,
  );
}

export async function chooseBackup(
  given: Io,
  argument: string | undefined,
  options: ChoiceOptions,
): Promise<ChosenBackup> {
  const io = withSettingsFile(given, options.settingsFile);
  if (argument === undefined)
    return fromLocation(io, requireLocation(io, options.settingsFile), options);
  return isS3Url(argument) ? fromS3(io, argument, options) : fromPath(io, argument, options);
}

const hasTimes = ({ since, until }: ChoiceOptions): boolean => (since ?? until) !== undefined;

async function fromPath(io: Io, path: string, options: ChoiceOptions): Promise<ChosenBackup> {
  const stats = path === STREAM ? undefined : await stat(path).catch(() => undefined);
  const isMissing = path !== STREAM && stats === undefined;
  if (stats?.isDirectory() || (isMissing && hasTimes(options)))
    return fromLocation(io, path, options);
  if (hasTimes(options)) throw notALocation(path);
  return fromFile(toSource(io, path));
}

async function fromS3(io: Io, url: string, options: ChoiceOptions): Promise<ChosenBackup> {
  const namesFolder = /^s3:\/\/[^/]*$|\/$/i.test(url);
  if (namesFolder) return fromLocation(io, url, options);
  const { isObject, open, close } = await probeS3Object(io, url);
  if (hasTimes(options)) {
    await close();
    if (isObject) throw notALocation(url);
    return fromLocation(io, url, options);
  }
  // Without any backup below the URL, the error of the download says best what is wrong.
  const listed = isObject ? [] : await listBackups(io, url).catch(() => []);
  if (listed.length > 0) return fromLocation(io, url, options, listed);
  return { ...fromFile({ file: url, open }), [Symbol.asyncDispose]: close };
}

const notALocation = (file: string): Failure =>
  usageFailure(
    `--since and --until choose among the backups of a location, but "${file}" is one backup.`,
    'Pass the directory or the S3 prefix instead, or remove the options.',
  );

function fromFile(source: BackupSource): ChosenBackup {
  return {
    ...source,
    isFromLocation: false,
    history: parseBackupName(basename(source.file))?.history,
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

async function fromLocation(
  io: Io,
  location: string,
  options: ChoiceOptions,
  listed?: readonly ListedBackup[],
): Promise<ChosenBackup> {
  const backups = listed ?? (await listBackups(io, location));
  const { file, bytes } = chooseNewest(io, location, backups, options);
  const open = async (): Promise<OpenedBackup> => ({ ...(await openBackup(io, file)), bytes });
  return { ...fromFile({ file, open }), isFromLocation: true };
}

/** `backups` are sorted oldest first. */
function chooseNewest(
  io: Io,
  location: string,
  backups: readonly ListedBackup[],
  options: ChoiceOptions,
): ListedBackup {
  const since = options.since?.at;
  const until = options.until && resolveRangeEnd(since, options.until);
  if (since && until && until < since) {
    const what = `--since (${since.toISOString()}) is later than --until (${until.toISOString()}).`;
    throw usageFailure(what, 'Pass the earlier time to --since. A duration counts back from now.');
  }
  const automatic = backups.filter(({ history }) => history !== null);
  // A backup with a future date would pass every drill, even after the backups have stopped.
  const endMs = until === undefined ? Date.now() : includeSecond(until);
  const earlier = automatic.filter((backup) => getTime(backup).getTime() <= endMs);
  if (until === undefined && earlier.length < automatic.length) {
    const count = formatQuantity(automatic.length - earlier.length, 'backup');
    warn(io, `Ignoring ${count} with a date in the future. Check the clocks of the machines.`);
  }
  const newest = earlier.at(-1);
  if (newest === undefined || (since !== undefined && getTime(newest) < since))
    throw noBackupFits(location, automatic, { since, until });
  inform(io, `Using ${newest.file}, saved at ${formatInstant(getTime(newest))}.`);
  const histories = new Set(automatic.map(({ history }) => history));
  if (histories.size > 1) {
    warn(
      io,
      `The location has backups of ${histories.size} histories, so this one may be that of an empty replacement. ` +
        `Its history is ${newest.history}. Compare them with \`rrmq backup list\`.`,
    );
  }
  return newest;
}

/** Commands print the time of a backup without milliseconds, and that time must select it. */
const includeSecond = (time: Date): number =>
  time.getTime() + (time.getMilliseconds() === 0 ? 999 : 0);

const getTime = ({ createdAt }: ListedBackup): Date => new Date(createdAt);

function noBackupFits(
  location: string,
  automatic: readonly ListedBackup[],
  { since, until }: Readonly<Record<'since' | 'until', Date | undefined>>,
): Failure {
  const oldest = automatic.at(0);
  const newest = automatic.at(-1);
  if (oldest === undefined || newest === undefined) {
    return new Failure(
      `"${location}" has no automatic backup.`,
      'Check the location and `rrmq problems`. To use a backup that was saved by hand, pass its file. Decompress a compressed backup first.',
    );
  }
  const from = since === undefined ? '' : ` since ${formatInstant(since)}`;
  const to = ` until ${until === undefined ? 'now' : formatInstant(until)}`;
  return new Failure(
    [
      `"${location}" has no automatic backup${from}${to}.`,
      `The oldest is from ${formatInstant(getTime(oldest))}, and the newest from ${formatInstant(getTime(newest))}.`,
    ],
    until === undefined
      ? 'Run `rrmq problems` to see whether backups are failing.'
      : 'Choose another time, or a file from `rrmq backup list`.',
  );
}
