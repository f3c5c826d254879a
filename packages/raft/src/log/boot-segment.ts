// Each time a node opens its log, it starts a new segment. This module creates that segment. Writing the new segment
// completes recovery, because the new header invalidates any incomplete write at the end of the previous segment.
import { EntryBatch, EntryType, RECORD_HEADER_BYTES } from '../core/entries.ts';
import { NO_NODE, incarnation, logIndex, logTime, term } from '../core/numbers.ts';
import { EMPTY_WRITE } from '../core/ready.ts';
import { type HeldSegment, heldSegment } from './compaction.ts';
import { type LogDirectory, segmentName } from './directory.ts';
import { LogCorrupt } from './errors.ts';
import { FrameBuilder } from './frame-builder.ts';
import {
  type Frame,
  claimedBytes,
  damagedRecord,
  parseFrame,
  sealFrame,
  sectorAligned,
} from './frame.ts';
import { LogImage } from './log-image.ts';
import type { NewDirectory } from './log-options.ts';
import type { RecoveredLog } from './recovery.ts';
import {
  type DirectoryIdentity,
  EMPTY_LOG_SUMMARY,
  type FrameId,
  type SegmentHeader,
  type LogSummary,
  encodeSegmentHeader,
} from './segment-header.ts';
import { type OpenSegment, makeSegment } from './segment.ts';
import type { CarriedFrames } from './torn-tail.ts';

/** Options for creating a new segment at startup. */
export interface BootOptions {
  readonly directory: LogDirectory;
  readonly groupId: number;
  readonly firstBytes: number;
  readonly newSalt: () => number;
  /** Whether to increment the directory's cluster epoch, as when forcing a new cluster. */
  readonly raisesEpoch: boolean;
}

export interface BootedLog {
  readonly image: LogImage;
  readonly segment: OpenSegment;
  /** The log's segments, oldest first. */
  readonly held: readonly HeldSegment[];
}

const BEFORE_FIRST_FRAME: FrameId = { segment: 0, sequence: 0, checksum: 0 };

/**
 * Creates the first segment of a new log, with term 1 and no vote. A founding node also writes the initial
 * configuration as entry 1.
 */
export async function createFirstSegment(
  booting: BootOptions,
  initial: NewDirectory,
): Promise<BootedLog> {
  const { directory, groupId } = booting;
  await directory.disk.syncParents?.(directory.path);
  const salt = booting.newSalt();
  const summary = firstSummary(initial);
  const header: SegmentHeader = {
    groupId,
    segment: 1,
    firstSegment: 1,
    previous: BEFORE_FIRST_FRAME,
    zeroFilled: true,
    incarnation: incarnation(1),
    identity: initial.identity,
    summary,
  };
  const { frame: headerFrame, padded } = encodeSegmentHeader(header, salt);
  const first = firstFrame(groupId, initial);
  const link = { salt, sequence: 1, chain: headerFrame.checksum };
  const { frame, padded: frames } = new FrameBuilder(groupId).build([first], link);
  const beginning = { header, salt, frames: Buffer.from(frames), lastFrame: frame };
  const segment = await makeSegment(directory, beginning, booting.firstBytes);
  const image = new LogImage(groupId, summary);
  image.apply(frame, { segment: 1, offset: padded.length, bytes: frame.bytes.length });
  return { image, segment, held: [heldSegment(header, segment.bytes)] };
}

/**
 * Starts a new incarnation by durably writing a new segment. The new header increments the incarnation and invalidates
 * the last frames of the previous segment. If those frames are intact, they are copied into the new segment. Finally,
 * segments that the log no longer needs are deleted.
 */
export async function createBootSegment(
  booting: BootOptions,
  recovered: RecoveredLog,
): Promise<BootedLog> {
  const { directory } = booting;
  const { image, carried, held, header: last } = recovered;
  const salt = booting.newSalt();
  const { segments } = await directory.contents();
  const number = Math.max(...segments) + 1;
  const header: SegmentHeader = {
    groupId: last.groupId,
    segment: number,
    firstSegment: carried.previous.segment < last.firstSegment ? number : last.firstSegment,
    previous: carried.previous,
    zeroFilled: true,
    incarnation: incarnation(last.incarnation + 1),
    identity: booting.raisesEpoch ? inNextEpoch(last.identity) : last.identity,
    summary: carried.summary,
  };
  const { frame, padded } = encodeSegmentHeader(header, salt);
  const bytes = await readCarried(directory, carried);
  const lastFrame = reseal(bytes, { salt, chain: frame.checksum }, carried);
  const beginning = { header, salt, frames: bytes, lastFrame };
  const segment = await makeSegment(directory, beginning, booting.firstBytes);
  image.index.move(carried.segment, carried.from, { segment: number, offset: padded.length });
  await removeObsolete(directory, header, segments);
  const left = held.filter(
    ({ segment: of }) => header.firstSegment <= of && of <= header.previous.segment,
  );
  return { image, segment, held: [...left, heldSegment(header, segment.bytes)] };
}

const inNextEpoch = (identity: DirectoryIdentity): DirectoryIdentity => ({
  ...identity,
  clusterEpoch: identity.clusterEpoch + 1,
});

function firstSummary(initial: NewDirectory): LogSummary {
  if (!('joining' in initial)) return EMPTY_LOG_SUMMARY;
  const configuration = { index: logIndex(0), payload: Buffer.from(initial.joining) };
  return { ...EMPTY_LOG_SUMMARY, configurations: [configuration] };
}

function firstFrame(groupId: number, initial: NewDirectory) {
  const header = {
    groupId,
    first: logIndex(1),
    term: term(1),
    at: logTime(0),
    type: EntryType.configuration,
  };
  const batches =
    'joining' in initial ? [] : [EntryBatch.encode(header, [initial.firstConfiguration])];
  const write = { ...EMPTY_WRITE, hardState: { term: term(1), vote: NO_NODE }, batches };
  return { kind: 'write', write, done: () => undefined } as const;
}

async function readCarried(
  directory: LogDirectory,
  { segment, from, to }: CarriedFrames,
): Promise<Buffer> {
  const bytes = Buffer.alloc(to - from);
  if (bytes.length === 0) return bytes;
  await directory.withFile(segmentName(segment), 'read', (file) => file.read(bytes, from));
  return bytes;
}

/** Rewrites the frames in `bytes` with a new salt and checksum chain, and returns the last frame. */
function reseal(
  bytes: Buffer,
  link: { salt: number; chain: number },
  { segment, from }: CarriedFrames,
): Frame | undefined {
  let last: Frame | undefined;
  for (let at = 0; at < bytes.length;) {
    const claimed = claimedBytes(bytes, at);
    const whole = bytes.subarray(at, at + claimed);
    const frame =
      claimed > RECORD_HEADER_BYTES && whole.length === claimed ? parseFrame(whole) : undefined;
    if (frame === undefined || damagedRecord(frame) !== undefined) {
      const damage = { file: segmentName(segment), offset: from + at, index: undefined };
      throw new LogCorrupt({ ...damage, why: 'a frame changed between two reads' });
    }
    const chain: number = last?.checksum ?? link.chain;
    last = sealFrame(frame.bytes, frame.records, {
      salt: link.salt,
      sequence: frame.sequence,
      chain,
    });
    at += sectorAligned(claimed);
  }
  return last;
}

/** Deletes segments that are not part of the log. This is safe only after the new segment header is durable. */
async function removeObsolete(
  directory: LogDirectory,
  header: SegmentHeader,
  segments: number[],
): Promise<void> {
  for (const segment of segments) {
    const skipped = header.previous.segment < segment && segment < header.segment;
    if (skipped || segment < header.firstSegment) await directory.discard(segmentName(segment));
  }
}
