// Verifies the log of a stopped node by running a read-only recovery.
import type { LogIndex } from '../core/numbers.ts';
import type { TermRun } from '../core/raft-log.ts';
import type { SnapshotMark } from '../core/ready.ts';
import type { Disk, LoggedCommands } from '../ports.ts';
import { type DirectoryContents, LogDirectory } from './directory.ts';
import { type Damage, DirectoryLocked, LogCorrupt, NoLog, codeOf } from './errors.ts';
import { CommandReader } from './log-reader.ts';
import { Recovery } from './recovery.ts';
import type { SegmentSurvey } from './segment-reader.ts';

/** The result of `rrmq-node verify`. If the log is corrupt, the figures cover only the readable part. */
interface VerifyReport {
  readonly directory: string;
  /** The log's segment files, oldest first. Frame counts exclude segment headers. */
  readonly segments: readonly SegmentSurvey[];
  readonly frames: number;
  /** Number of entries written, including those that were later truncated. */
  readonly entries: number;
  /** Index of the last entry, after truncations. */
  readonly last: LogIndex | undefined;
  readonly termRuns: readonly TermRun[];
  /** Index of the last compacted entry. */
  readonly compacted: LogIndex | undefined;
  /** File name of the oldest segment, or `undefined` if it could not be read. */
  readonly firstSegment: string | undefined;
  /** The latest snapshot mark, from which the state machine would resume, or `undefined` if there is none. */
  readonly mark: Pick<SnapshotMark, 'index' | 'term' | 'generation'> | undefined;
  /** Whether the spare segment exists. */
  readonly spare: boolean;
  /** Whether the ballast file exists. */
  readonly ballast: boolean;
  /** Whether the node shut down cleanly. */
  readonly clean: boolean;
  /** Size of the incomplete last frame that the next startup will discard, or 0. */
  readonly tornBytes: number;
  /**
   * A reader for the log's commands, valid until another process opens the log. It is `undefined` if the log is
   * unreadable.
   */
  readonly commands: LoggedCommands | undefined;
  /** The first corruption found. If this field is set, the log cannot be opened. */
  readonly problem: Damage | undefined;
}

/**
 * Reads and verifies the whole log in `directory` without modifying the log. Rejects with `DirectoryLocked` if the
 * directory is in use, with `NoLog` if the directory has no log, or with a file system error.
 */
export async function verifyDirectory(disk: Disk, directory: string): Promise<VerifyReport> {
  const files = new LogDirectory(disk, directory);
  // Check for a log before locking, so that no lock file is created in an unrelated directory.
  const seen = await files.contents().catch(emptyIfMissing);
  if (seen.segments.length === 0 && !seen.spare && !seen.ballast) throw new NoLog(directory);
  const lock = await disk.lock(directory);
  if (lock === undefined) throw new DirectoryLocked(directory);
  try {
    return await verifyLog(disk, directory);
  } finally {
    await lock.release();
  }
}

/** Works like `verifyDirectory`, but takes no lock. */
export async function verifyLog(disk: Disk, directory: string): Promise<VerifyReport> {
  const files = new LogDirectory(disk, directory);
  const recovery = new Recovery(files, 0);
  const found = await recovery.run().catch(asDamage);
  if (found === undefined) throw new NoLog(directory);
  const { spare, ballast } = await files.contents();
  const { survey, image } = recovery;
  const mark = image?.mark;
  const corrupt = found instanceof LogCorrupt;
  return {
    directory,
    segments: survey,
    frames: survey.reduce((sum, { frames }) => sum + frames, 0),
    entries: survey.reduce((sum, { entries }) => sum + entries, 0),
    last: image?.last,
    termRuns: image?.termRuns ?? [],
    compacted: image?.compacted.index,
    firstSegment: survey[0]?.file,
    mark: mark && { index: mark.index, term: mark.term, generation: mark.generation },
    clean: corrupt ? false : found.clean,
    tornBytes: corrupt ? 0 : found.tornBytes,
    problem: corrupt ? damageOf(found) : undefined,
    spare,
    ballast,
    commands: image && new CommandReader(files, image),
  };
}

/** Treats a path that is missing or is not a directory as an empty directory. */
function emptyIfMissing(error: unknown): DirectoryContents {
  if (!['ENOENT', 'ENOTDIR'].includes(String(codeOf(error)))) throw error;
  return { segments: [], spare: false, ballast: false };
}

function asDamage(error: unknown): LogCorrupt {
  if (!(error instanceof LogCorrupt)) throw error;
  return error;
}

const damageOf = ({ file, offset, index, why }: LogCorrupt): Damage => ({
  file,
  offset,
  index,
  why,
});
