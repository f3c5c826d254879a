// Reads a backup for the commands that check or restore it.
import { type BackupSummary, BackupVerifier, RrmqError } from '@rrmq/client';
import { Failure, exitCodes } from '../../failure.ts';
import { describeError } from '../../hints.ts';
import { type Io, reasonOf, toBytes } from '../../io.ts';
import { BackupDecoder } from '../../schemas.late.ts';
import { Progress, countingBytes } from '../../terminal/progress.ts';
import { inputName } from '../publish/input.ts';
import { type OpenedBackup, openBackup } from './locations.ts';

/** The file argument that selects standard input or standard output. */
export const STREAM = '-';

export interface BackupSource {
  /** The path, the URL or `STREAM`. */
  readonly file: string;
  readonly open: () => Promise<OpenedBackup>;
}

export function toSource(io: Io, file: string): BackupSource {
  const open = async (): Promise<OpenedBackup> =>
    file === STREAM ? { chunks: io.stdin } : openBackup(io, file);
  return { file, open };
}

/** Reads a backup while showing progress. Throws if the program is asked to stop. */
export async function* readBackup(
  io: Io,
  { file, open }: BackupSource,
  what: string,
): AsyncGenerator<Uint8Array> {
  try {
    const opened = await open();
    using progress = new Progress(io, countingBytes(what, opened.bytes));
    for await (const chunk of opened.chunks) {
      const bytes = toBytes(chunk);
      yield bytes;
      progress.step(bytes.length);
      io.stop.throwIfAborted();
    }
  } catch (error) {
    if (io.stop.aborted) throw interrupted();
    if (error instanceof Failure) throw error;
    const hint = 'Check that the path points to a readable file created by `rrmq backup save`.';
    throw new Failure(`Cannot read ${nameBackup(file)}: ${reasonOf(error)}.`, hint);
  }
}

interface StartedBackup extends Disposable {
  /** The time of the saved state. It is `undefined` if the header is invalid, which a restore reports. */
  readonly stateAtMs: number | undefined;
  /** Reads the whole backup. The first call continues the first reading, as a pipe requires. */
  readonly read: () => AsyncIterable<Uint8Array>;
}

/** Reads a backup as far as its header. */
export async function readHeader(io: Io, source: BackupSource): Promise<StartedBackup> {
  const rest = readBackup(io, source, 'restored');
  const start: Uint8Array[] = [];
  const decoder = new BackupDecoder();
  let stateAtMs: number | undefined;
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) {
    start.push(next.value);
    try {
      const [part] = decoder.push(next.value);
      if (part?.kind !== 'header') continue;
      // The time of the last log entry can be ahead of the real time.
      stateAtMs = Math.min(part.header.at, Date.parse(part.header.createdAt) || Infinity);
    } catch {
      // The restore reports the damage.
    }
    break;
  }
  let isContinued = false;
  async function* read(): AsyncGenerator<Uint8Array> {
    const chunks = isContinued ? readBackup(io, source, 'restored') : rest;
    isContinued = true;
    yield* start.splice(0);
    yield* chunks;
  }
  return {
    stateAtMs,
    read,
    // A read from a stalled pipe would keep this call waiting.
    [Symbol.dispose]: () => void rest.return(undefined).catch(() => undefined),
  };
}

/** Verifies the checksums of a backup, and passes its bytes to `onBytes`. */
export async function verifyChecksums(
  io: Io,
  source: BackupSource,
  onBytes?: (bytes: Uint8Array) => Promise<void>,
): Promise<BackupSummary> {
  const verifier = new BackupVerifier();
  try {
    for await (const bytes of readBackup(io, source, 'checked')) {
      verifier.push(bytes);
      await onBytes?.(bytes);
    }
    return verifier.end();
  } catch (error) {
    if (!(error instanceof RrmqError)) throw error;
    throw invalidBackup(source.file, describeError(error));
  }
}

const nameBackup = (file: string): string => inputName(file === STREAM ? undefined : file);

export const invalidBackup = (file: string, why: string): Failure =>
  new Failure(
    `Verification of ${nameBackup(file)} failed. ${why}`,
    'If the file is compressed, decompress it first. Otherwise, use another backup, or create a new one with `rrmq backup save`.',
  );

export const interrupted = (): Failure =>
  new Failure(
    'The command was interrupted before the whole backup was read.',
    'Run the command again.',
    exitCodes.interrupted,
  );
