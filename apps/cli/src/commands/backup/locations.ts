// Lists, reads and writes backups in directories and in S3.
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  LocationError,
  type S3Options,
  type StoredFile,
  isS3Url,
  openS3File,
  openS3Folder,
  parseBackupName,
} from '@rrmq/backups';
import { AtomicFile, alreadyExists } from '../../atomic-file.ts';
import { Failure, exitCodes } from '../../failure.ts';
import { type Io, codeOf, reasonOf } from '../../io.ts';

const SUFFIX = '.backup';

export interface ListedBackup {
  readonly createdAt: string;
  readonly bytes: number;
  /** It is `null` unless the file has the name of an automatic backup. */
  readonly history: string | null;
  /** The path or the URL with which the backup can be restored. */
  readonly file: string;
}

/** Returns the backups in a location, oldest first. */
export async function listBackups(io: Io, location: string): Promise<ListedBackup[]> {
  const isS3 = isS3Url(location);
  const files = await (isS3 ? listS3(io, location) : listDirectory(location));
  return files
    .map(({ name, bytes, modifiedAtMs }) => {
      const automatic = parseBackupName(name);
      return {
        createdAt: new Date(automatic?.atMs ?? modifiedAtMs).toISOString(),
        bytes,
        history: automatic?.history ?? null,
        file: isS3 ? `${location.replace(/\/$/, '')}/${name}` : join(location, name),
      };
    })
    .toSorted((a, b) => Date.parse(a.createdAt) - Date.parse(b.createdAt));
}

async function listS3(io: Io, url: string): Promise<StoredFile[]> {
  try {
    const folder = await openS3Folder(url, toS3Options(io));
    return (await folder.list('')).filter(({ name }) => name.endsWith(SUFFIX));
  } catch (error) {
    throw explainS3Error(io, error);
  }
}

async function listDirectory(directory: string): Promise<StoredFile[]> {
  const files: StoredFile[] = [];
  try {
    for (const name of (await readdir(directory)).filter((each) => each.endsWith(SUFFIX))) {
      const stats = await stat(join(directory, name)).catch((error: unknown) => {
        // The server may have just deleted its oldest backup.
        if (codeOf(error) !== 'ENOENT') throw error;
      });
      if (stats?.isFile()) files.push({ name, bytes: stats.size, modifiedAtMs: stats.mtimeMs });
    }
    return files;
  } catch (error) {
    throw new Failure(
      `Cannot list "${directory}": ${reasonOf(error)}.`,
      "Pass the directory or the s3:// URL that the server's --backup-to names.",
    );
  }
}

export interface OpenedBackup {
  readonly chunks: AsyncIterable<unknown>;
  /** The size of the backup, if it is known. */
  readonly bytes?: number;
}

export async function openBackup(io: Io, file: string): Promise<OpenedBackup> {
  if (isS3Url(file)) return { chunks: explainErrors(io, download(io, file)) };
  return { bytes: (await stat(file)).size, chunks: createReadStream(file) };
}

async function* download(io: Io, url: string): AsyncGenerator<Buffer, void, undefined> {
  const { folder, name } = await openS3File(url, toS3Options(io));
  yield* folder.read(name);
}

async function* explainErrors(io: Io, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* chunks;
  } catch (error) {
    throw explainS3Error(io, error);
  }
}

interface S3Probe {
  /** False if the store has refused the download, or has sent the empty object of a folder. */
  readonly isObject: boolean;
  /** The first call continues the download of the probe, or repeats its error. */
  readonly open: () => Promise<OpenedBackup>;
  readonly close: () => Promise<void>;
}

/** Starts to download a URL. A listing would not do, because a key may be allowed only to read. */
export async function probeS3Object(io: Io, url: string): Promise<S3Probe> {
  const rest = download(io, url);
  const first = rest.next();
  const isObject = await first.then(
    ({ done }) => done !== true,
    (error: unknown) => {
      if (error instanceof LocationError && !error.isTransient) return false;
      throw explainS3Error(io, error);
    },
  );
  async function* resume(): AsyncGenerator<Buffer> {
    const { done, value } = await first;
    if (done !== true) yield value;
    yield* rest;
  }
  let isResumed = false;
  const open = async (): Promise<OpenedBackup> => {
    if (isResumed) return openBackup(io, url);
    isResumed = true;
    return { chunks: explainErrors(io, resume()) };
  };
  return { isObject, open, close: () => rest.return().then(() => undefined) };
}

/** Stores a backup, which appears only if `content` ends without an error. */
export async function storeBackup(
  io: Io,
  file: string,
  content: AsyncIterable<Uint8Array>,
  force: boolean,
): Promise<void> {
  if (!isS3Url(file)) {
    await using atomic = await AtomicFile.create(file, force);
    for await (const bytes of content) await atomic.write(bytes);
    await atomic.finish();
    return;
  }
  try {
    const { folder, name } = await openS3File(file, toS3Options(io));
    if (!force && (await folder.list(name)).some((each) => each.name === name))
      throw alreadyExists(file);
    await folder.write(name, content);
  } catch (error) {
    throw explainS3Error(io, error);
  }
}

const toS3Options = ({ env, stop }: Io): S3Options => ({ environment: env, signal: stop });

function explainS3Error({ stop }: Io, error: unknown): unknown {
  if (stop.aborted)
    return new Failure('The command was interrupted.', 'Run it again.', exitCodes.interrupted);
  if (!(error instanceof LocationError)) return error;
  if (error.code === 'InvalidObjectState') {
    const hint = 'The object is archived, for example in Glacier. Have the store restore it first.';
    return new Failure(error.message, hint);
  }
  const hint = error.isTransient
    ? 'Check that the store at AWS_ENDPOINT_URL is reachable and that credentials are available, and run the command again.'
    : 'Check the URL, the AWS_* environment variables and the permissions of the key or role.';
  return new Failure(error.message, hint);
}
