import { createReadStream, existsSync } from 'node:fs';
import { type FileHandle, link, open, rename, stat, unlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { types } from 'node:util';
import { type BackupSummary, BackupVerifier, RrmqError } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { Failure, exitCodes, usageFailure } from '../failure.ts';
import { type Io, reasonOf, toBytes, write } from '../io.ts';
import type { Context } from '../session.ts';
import { type Column, field } from '../terminal/drawing.ts';
import { Progress, countingBytes } from '../terminal/progress.ts';
import { formatBytes } from '../units.ts';

/** Stands for standard input or output. */
const STREAM = '-';

/** `rrmq backup …` */
export function addBackupCommands(program: RrmqCommand): void {
  const backup = program.command('backup').description('save and restore a whole cluster');

  backup
    .command('save')
    .description('write all topics and messages of the running cluster to a file')
    .argument('<file>', 'its name, or - for standard output')
    .option('--force', 'replace a file of this name')
    .details(`
The cluster goes on meanwhile; the backup holds what was committed when it
began. The file appears when it is whole, checked and on disk. Of standard
output only exit code 0 says that the backup is whole. Name a file in Windows
PowerShell: it changes what > writes.

Examples:
  $ rrmq backup save orders.backup
  $ rrmq backup save - --token-file token | zstd > orders.backup.zst`)
    .run(save);

  backup
    .command('verify')
    .description('check a backup, without any node')
    .argument('<file>', 'its name, or - for standard input')
    .details(`
Every byte is checked by checksums and by a SHA-256. Exits with 1 when the
backup is damaged or not whole.

Examples:
  $ rrmq backup verify orders.backup
  $ zstd -dc orders.backup.zst | rrmq backup verify -`)
    .run(async ({ io, output }, file: string) => {
      await output.record({ file, ...(await verify(io, file)) }, columns);
      await output.note('the backup is whole');
    });

  backup
    .command('restore')
    .description('fill an empty cluster with a backup')
    .argument('<file>', 'its name, or - for standard input')
    .details(`
A file is checked before anything is sent; standard input is checked by the
cluster while it comes. The cluster takes nothing else meanwhile. Nobody sees
anything of it before all of it is there: when it breaks off, the cluster is
empty as before.

Examples:
  $ rrmq backup restore orders.backup
  $ zstd -dc orders.backup.zst | rrmq backup restore -`)
    .run(async ({ io, output, connect }, file: string) => {
      if (file !== STREAM) await verify(io, file);
      const { client, call } = connect();
      const restored = await client.backup.restore(readBackup(io, file, 'restored'), call);
      await output.record(restored, [field('topics'), field('messages')]);
    });
}

async function save(context: Context, path: string, { force = false }): Promise<void> {
  const { io, output } = context;
  if (path === STREAM && io.isTerminal.stdout) {
    throw usageFailure('a backup is not for a terminal', 'name a file, or redirect the output');
  }
  const source = context.connect().client.backup.save({ signal: io.stop });
  const copy = async (take: (bytes: Uint8Array) => Promise<void>): Promise<void> => {
    using progress = new Progress(io, countingBytes('saved', undefined));
    for await (const bytes of source) {
      await take(bytes);
      progress.step(bytes.length);
    }
  };
  if (path === STREAM) return copy((bytes) => writeWhole(io, bytes));
  await using file = await AtomicFile.create(path, force);
  const verifier = new BackupVerifier();
  await copy(async (bytes) => {
    verifier.push(bytes);
    await file.write(bytes);
  });
  const summary = verifier.end();
  await file.finish();
  await output.record({ file: path, ...summary }, columns);
}

/** Writes a piece of a backup. Here a closed output is a failure: part of a backup is useless. */
async function writeWhole(io: Io, bytes: Uint8Array): Promise<void> {
  try {
    await write(io.stdout, bytes);
  } catch (error) {
    const why = reasonOf(error);
    const next = 'throw away what was written, and save it again';
    throw new Failure(`the backup could not be written to its end: ${why}`, next);
  }
}

async function verify(io: Io, file: string): Promise<BackupSummary> {
  const verifier = new BackupVerifier();
  try {
    for await (const bytes of readBackup(io, file, 'checked')) verifier.push(bytes);
    return verifier.end();
  } catch (error) {
    if (!(error instanceof RrmqError)) throw error;
    const what = `${file === STREAM ? 'standard input' : file}: ${error.reason}`;
    throw new Failure(what, 'use another backup, or save a new one');
  }
}

/** The bytes of a file or of standard input, with progress. Ends with a failure when the program is stopped. */
async function* readBackup(io: Io, file: string, what: string): AsyncGenerator<Uint8Array> {
  const isStream = file === STREAM;
  try {
    const total = isStream ? undefined : (await stat(file)).size;
    using progress = new Progress(io, countingBytes(what, total));
    for await (const chunk of isStream ? io.stdin : createReadStream(file)) {
      const bytes = toBytes(chunk);
      yield bytes;
      progress.step(bytes.length);
      io.stop.throwIfAborted();
    }
  } catch (error) {
    if (io.stop.aborted) {
      throw new Failure('stopped before the end', 'run it again', exitCodes.interrupted);
    }
    const next = 'name a backup made by `rrmq backup save`';
    throw new Failure(`cannot read ${file}: ${reasonOf(error)}`, next);
  }
}

const columns: readonly Column<BackupSummary>[] = [
  field('clusterId', 'cluster'),
  field('index'),
  field('createdAt', 'created'),
  { title: 'state', text: ({ bytes }) => formatBytes(bytes) },
];

/** A backup holds every message: it is for its owner only. */
const MODE = 0o600;

/**
 * A file that appears under its name when it is whole and on disk, or not at all. Until then it is beside it, under a
 * name that ends in `.partial`.
 */
class AtomicFile implements AsyncDisposable {
  readonly #path: string;
  readonly #partial: string;
  readonly #force: boolean;
  readonly #handle: FileHandle;

  private constructor(path: string, force: boolean, handle: FileHandle) {
    this.#path = path;
    this.#partial = partialOf(path);
    this.#force = force;
    this.#handle = handle;
  }

  /** `force`: may take the place of an older file. @throws {Failure} when it may not, or cannot be written. */
  static async create(path: string, force: boolean): Promise<AtomicFile> {
    if (!force && existsSync(path)) throw taken(path);
    const handle = await open(partialOf(path), 'wx', MODE).catch((error: unknown) => {
      throw unwritable(path, error);
    });
    return new AtomicFile(path, force, handle);
  }

  async write(bytes: Uint8Array): Promise<void> {
    try {
      await this.#handle.writeFile(bytes);
    } catch (error) {
      throw unwritable(this.#path, error);
    }
  }

  /** Gives the file its name, durably. */
  async finish(): Promise<void> {
    try {
      await this.#handle.sync();
      await this.#handle.close();
      await this.#giveName();
      await using directory = await open(dirname(this.#path), 'r');
      await directory.sync();
    } catch (error) {
      throw error instanceof Failure ? error : unwritable(this.#path, error);
    }
  }

  /** Removes what was written, unless it was finished. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle.close().catch(() => undefined);
    await unlink(this.#partial).catch(() => undefined);
  }

  /** A link fails where a file has appeared meanwhile; a rename would take its place in silence. */
  async #giveName(): Promise<void> {
    if (this.#force) return rename(this.#partial, this.#path);
    try {
      await link(this.#partial, this.#path);
    } catch (error) {
      if (codeOf(error) === 'EEXIST' || existsSync(this.#path)) throw taken(this.#path);
      // Some file systems have no links.
      return rename(this.#partial, this.#path);
    }
    await unlink(this.#partial);
  }
}

function partialOf(path: string): string {
  return `${path}.${process.pid}.partial`;
}

function taken(path: string): Failure {
  const next = 'choose another name, or pass --force to replace it';
  return new Failure(`${path} exists already`, next);
}

function unwritable(path: string, error: unknown): Failure {
  if (codeOf(error) === 'ENOENT') {
    const what = `cannot write ${path}: there is no folder ${dirname(path)}`;
    return new Failure(what, 'create the folder, or choose another');
  }
  const next = 'choose a place that can be written and has room';
  return new Failure(`cannot write ${path}: ${reasonOf(error)}`, next);
}

function codeOf(error: unknown): string | undefined {
  return types.isNativeError(error) && 'code' in error ? String(error.code) : undefined;
}
