// Checks the log of a stopped node, by a recovery that writes nothing.
import type { LogIndex } from '../core/numbers.ts';
import type { TermRun } from '../core/raft-log.ts';
import type { SnapshotMark } from '../core/ready.ts';
import type { Disk, LoggedCommands } from '../ports.ts';
import { type DirectoryContents, LogDirectory } from './directory.ts';
import { type Damage, DirectoryLocked, LogCorrupt, NoLog, codeOf } from './errors.ts';
import { CommandReader } from './log-reader.ts';
import { Recovery } from './recovery.ts';
import type { SegmentSurvey } from './segment-reader.ts';

/** What `rrmq-node verify` found; with a problem, as far as it could read. */
interface VerifyReport {
  readonly directory: string;
  /** The files that the log consists of, oldest first. Frames are those behind the head. */
  readonly segments: readonly SegmentSurvey[];
  readonly frames: number;
  /** Entries written, truncated ones included. */
  readonly entries: number;
  /** The last entry, truncations considered. */
  readonly last: LogIndex | undefined;
  readonly termRuns: readonly TermRun[];
  /** Entries up to this one are no longer in the log. */
  readonly compacted: LogIndex | undefined;
  /** The oldest segment that the log needs; `undefined` when that could not be read. */
  readonly firstSegment: string | undefined;
  /** The newest mark: the machine's state that a start goes on from; `undefined` before the first. */
  readonly mark: Pick<SnapshotMark, 'index' | 'term' | 'generation'> | undefined;
  /** Whether these files are there: the next segment, and the room that is held back. */
  readonly spare: boolean;
  readonly ballast: boolean;
  /** The last stop was a clean one. */
  readonly clean: boolean;
  /** Bytes of a torn last frame, which the next start cuts. */
  readonly tornBytes: number;
  /** Reads the commands that the log holds, as long as nobody opens it; `undefined` when it could not be read. */
  readonly commands: LoggedCommands | undefined;
  /** The first thing that is not right; the log cannot be opened then. */
  readonly problem: Damage | undefined;
}

/**
 * Reads the whole log in `directory` and changes nothing in it. Rejects with `DirectoryLocked` while a process works on
 * it, with `NoLog` when there is none, and with the disk's own errors.
 */
export async function verifyDirectory(disk: Disk, directory: string): Promise<VerifyReport> {
  const files = new LogDirectory(disk, directory);
  // A directory that holds something else is left alone: not even a lock is taken there.
  const seen = await files.contents().catch(asNothing);
  if (seen.segments.length === 0 && !seen.spare && !seen.ballast) throw new NoLog(directory);
  const lock = await disk.lock(directory);
  if (lock === undefined) throw new DirectoryLocked(directory);
  try {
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
  } finally {
    await lock.release();
  }
}

/** The directory is missing, or no directory. */
function asNothing(error: unknown): DirectoryContents {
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
