// Opens a log: locks the directory, runs recovery, starts a new segment and constructs the log's components.
import type { LogTime } from '../core/numbers.ts';
import type { DirectoryLock, Disk } from '../ports.ts';
import { BallastFile } from './ballast-file.ts';
import {
  type BootedLog,
  type BootOptions,
  createBootSegment,
  createFirstSegment,
} from './boot-segment.ts';
import { Compaction, Retention } from './compaction.ts';
import {
  BALLAST,
  BALLAST_TEMP,
  LogDirectory,
  SPARE,
  SPARE_TEMP,
  SpareSegment,
  segmentName,
} from './directory.ts';
import { LogCorrupt, NoLog, isDiskFull } from './errors.ts';
import type { LogImage } from './log-image.ts';
import type { LogOptions, NewDirectory, Recovered, SegmentBytes } from './log-options.ts';
import { CommandReader, readRuns } from './log-reader.ts';
import { LogWriter, WriteTimes } from './log-writer.ts';
import { type RecoveredLog, Recovery } from './recovery.ts';
import { STEP_BYTES_MAX } from './segment.ts';

/**
 * Default segment size. A segment normally ends less than one frame (1 MiB) short of this size, so eight segments hold
 * the 256 MiB that the log retains by default. The active and the spare segment use disk space in addition to those.
 */
const SEGMENT_BYTES: SegmentBytes = { first: 34_603_008, later: 34_603_008 };

/** Default size of the ballast file. This is enough, because the writes that must succeed on a full disk are small. */
const BALLAST_BYTES = 67_108_864;

/**
 * At startup, all frames of the last segment are copied to the new one if they fit within this fraction of a segment
 * and within `CARRIED_BYTES_MAX`.
 */
const CARRIED_FRACTION = 1 / 4;
const CARRIED_BYTES_MAX = 262_144;

/** The components of an open log. */
export interface Parts {
  readonly directory: LogDirectory;
  readonly lock: DirectoryLock;
  readonly image: LogImage;
  readonly writer: LogWriter;
  readonly spare: SpareSegment;
  readonly ballast: BallastFile;
  readonly compaction: Compaction;
  readonly commands: CommandReader;
  readonly times: WriteTimes;
  readonly recovered: Recovered;
}

/**
 * Locks the directory. If the disk is too full to create the lock file, deletes the ballast file and retries. This is
 * safe even if another process holds the lock, because that process loses only its ballast file.
 */
export async function lockUsingBallast(
  disk: Disk,
  directory: string,
): Promise<DirectoryLock | undefined> {
  try {
    return await disk.lock(directory);
  } catch (error) {
    if (!isDiskFull(error) || !(await new LogDirectory(disk, directory).discard(BALLAST)))
      throw error;
    return disk.lock(directory);
  }
}

/** Opens the log in a directory that is already locked. */
export async function openLocked(options: LogOptions, lock: DirectoryLock): Promise<Parts> {
  const { newSalt, groupId, segmentBytes = SEGMENT_BYTES } = options;
  const directory = new LogDirectory(options.disk, options.directory);
  const carriedBytesMax = Math.min(segmentBytes.first * CARRIED_FRACTION, CARRIED_BYTES_MAX);
  const found = await new Recovery(directory, carriedBytesMax).run();
  if (found !== undefined) {
    const { configurations } = found.image.summary();
    options.inspect?.({ identity: found.header.identity, configurations });
  }
  // Delete temporary files left by a killed process. Only older releases create `SPARE_TEMP`.
  await directory.discard(SPARE_TEMP);
  await directory.discard(BALLAST_TEMP);
  const { raisesEpoch = false } = options;
  const booting = { directory, groupId, firstBytes: segmentBytes.first, newSalt, raisesEpoch };
  const booted = await begin(booting, found, options.create);
  const recovered = await describe(directory, booted, found);
  const { image, segment } = booted;
  const spare = new SpareSegment(directory, segmentBytes.later);
  await spare.find();
  const { pace, ballastBytes = BALLAST_BYTES } = options;
  const ballast = new BallastFile(directory, { bytes: ballastBytes, pace });
  const commands = new CommandReader(directory, image);
  commands.handleRotation(segment.header.segment, []);
  const times = new WriteTimes(pace?.nowMs ?? (() => 0), (ms) => options.onSlowWrite?.(ms));
  const parts = { directory, image, spare, ballast, commands, times };
  const shared = { ...options, ...parts, segmentBytes: segmentBytes.later };
  const compaction = new Compaction({ ...shared, retention: new Retention(options) }, booted.held);
  const smallBytes = Math.min(segmentBytes.first, STEP_BYTES_MAX);
  const writer = new LogWriter({ ...shared, compaction, segment, smallBytes });
  return { ...parts, compaction, lock, writer, recovered };
}

/** Continues the recovered log, or creates a new one. */
async function begin(
  booting: BootOptions,
  found: RecoveredLog | undefined,
  initial: NewDirectory | undefined,
): Promise<BootedLog> {
  if (found !== undefined) {
    requireGroup(found, booting.groupId);
    return bootUsingBallast(booting, found);
  }
  if (initial === undefined) throw new NoLog(booting.directory.path);
  return createFirstSegment(booting, initial);
}

/** Creates the new segment at startup. If the disk is full, deletes the ballast file or the spare segment and retries. */
async function bootUsingBallast(booting: BootOptions, found: RecoveredLog): Promise<BootedLog> {
  const { directory } = booting;
  try {
    return await createBootSegment(booting, found);
  } catch (error) {
    const freed =
      isDiskFull(error) && ((await directory.discard(BALLAST)) || (await directory.discard(SPARE)));
    if (!freed) throw error;
    return createBootSegment(booting, found);
  }
}

function requireGroup({ header }: RecoveredLog, groupId: number): void {
  if (header.groupId === groupId) return;
  const file = segmentName(header.segment);
  const why = `the log belongs to Raft group ${header.groupId}, not group ${groupId}`;
  throw new LogCorrupt({ file, offset: 0, index: undefined, why });
}

async function describe(
  directory: LogDirectory,
  { image, segment }: BootedLog,
  found: RecoveredLog | undefined,
): Promise<Recovered> {
  const { last, tail, ...summary } = image.summary();
  const { index: compacted, term: compactedTerm } = image.compacted;
  const { identity, incarnation } = segment.header;
  return {
    ...summary,
    identity,
    incarnation,
    compacted,
    compactedTerm,
    last,
    lastAt: tail?.at ?? (await timeOf(directory, image)),
    termRuns: [...image.termRuns],
    clean: found?.clean ?? true,
    tornBytes: found?.tornBytes ?? 0,
  };
}

/** Reads the timestamp of the log's last entry from disk. */
async function timeOf(
  directory: LogDirectory,
  { index, last, compacted }: LogImage,
): Promise<LogTime> {
  if (last === compacted.index) return compacted.at;
  const [batch] = await readRuns(directory, index.runs(last, last, 1), 1);
  return batch?.atOf(last) ?? compacted.at;
}
