// Opens the locations in `--backup-to` and `--restore-from`.
import { createReadStream } from 'node:fs';
import {
  type BackupLocation,
  LocationError,
  type S3Options,
  isS3Url,
  openS3File,
  openS3Folder,
  parseS3Url,
} from '@rrmq/backups';
import { checkServerIdentity } from '@rrmq/raft/internal';
import { resolver } from '../network/name-resolver.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import type { Settings } from '../settings/settings.ts';
import { BackupDirectory } from './backup-directory.ts';
import { FileProcess } from './file-process.ts';

/** A stalled mount delays the start by this long. Each backup repeats the check. */
const STARTUP_CHECK_MS = 3000;

export interface LocationPlan {
  readonly directory: string;
  readonly settings: Settings;
}

/** Rejects settings that can never work. A location that merely fails must not stop the server. */
export async function requireValidLocations({ directory, settings }: LocationPlan): Promise<void> {
  const { backupTo, restoreFrom, reserveBytes } = settings;
  if (restoreFrom !== undefined) requireValidUrl('--restore-from', restoreFrom);
  if (backupTo === undefined) return;
  requireValidUrl('--backup-to', backupTo);
  if (isS3Url(backupTo)) return;
  using files = new FileProcess(STARTUP_CHECK_MS);
  const backups = new BackupDirectory(backupTo, files, { directory, reserveBytes });
  if (!(await backups.isInsideDataDirectory().catch(() => false))) return;
  throw new NodeFailure(
    `The backup directory ${backupTo} is inside the data directory ${directory}, so it would be lost with the data.`,
    ExitCode.usage,
    'Set --backup-to to a directory on another disk, or to s3://bucket/prefix.',
  );
}

/** The error omits the value, because a URL can contain a password. */
function requireValidUrl(flag: string, text: string): void {
  const refuse = (hint: string): NodeFailure =>
    new NodeFailure(`Invalid value for ${flag}.`, ExitCode.usage, hint);
  if (!isS3Url(text)) {
    if (!/^\s*["']?(?:s3:|[a-z][\w+.-]+:\/\/)/i.test(text)) return;
    throw refuse('Use a path or s3://bucket/path. Set a custom endpoint with AWS_ENDPOINT_URL.');
  }
  try {
    parseS3Url(text);
  } catch (error) {
    throw refuse((error as LocationError).message);
  }
}

/** Opens the location `target` for the duration of `work`. */
export async function withLocation<Result>(
  target: string,
  { directory, settings: { reserveBytes } }: LocationPlan,
  signal: AbortSignal,
  work: (location: BackupLocation) => Promise<Result>,
): Promise<Result> {
  if (isS3Url(target)) return work(await openS3Folder(target, toS3Options(signal)));
  using files = new FileProcess();
  return await work(new BackupDirectory(target, files, { directory, reserveBytes }));
}

export async function* readBackup(source: string): AsyncGenerator<Buffer, void, undefined> {
  if (isS3Url(source)) {
    const options = toS3Options(new AbortController().signal);
    const { folder, name } = await openS3File(source, options);
    yield* folder.read(name);
    return;
  }
  try {
    yield* createReadStream(source) as AsyncIterable<Buffer>;
  } catch (error) {
    throw new LocationError(`Cannot read the file: ${(error as Error).message}.`);
  }
}

const toS3Options = (signal: AbortSignal): S3Options => ({
  environment: process.env,
  signal,
  lookup: resolver.lookupUncached,
  checkServerIdentity,
});
