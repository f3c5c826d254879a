// Reads whatever is left of a log that recovery refuses.
import { crc32 } from 'node:zlib';
import { assert } from '../core/assert.ts';
import { type Configuration, decodeConfiguration } from '../core/configuration.ts';
import { EntryType, decodeNoOp } from '../core/entries.ts';
import type { LogIndex } from '../core/numbers.ts';
import type { SnapshotMark } from '../core/ready.ts';
import { LogDirectory, segmentName } from '../log/directory.ts';
import { LogCorrupt, NotInLog } from '../log/errors.ts';
import { RecordType, decodeMarkRecord, isEntry } from '../log/frame.ts';
import type { ConfigurationRecord, SegmentHeader } from '../log/segment-header.ts';
import type { BlockingFile, CommandPart, Disk, LoggedCommands, StateMachine } from '../ports.ts';
import { correctFlippedBit } from './flipped-bit.ts';
import {
  type FoundFrame,
  type FoundRecord,
  readAroundErrors,
  scanSegment,
} from './segment-scan.ts';

/** The readable entries and metadata of a log. It changes no file, and takes no lock. */
export class DamagedLog implements LoggedCommands {
  /** The newest readable segment header. */
  header: SegmentHeader | undefined;
  /** The newest readable snapshot mark. */
  mark: SnapshotMark | undefined;
  /** The reason why this release cannot read an intact segment, if there is one. */
  unsupported: string | undefined;
  /** Index of the last entry that is known to have existed. */
  last = 0;
  /** The highest term seen. */
  term = 1;
  newestSegment = 0;
  /** The entries, and the places of the metadata, in which a flipped bit has been corrected. */
  readonly corrected = { entries: new Set<number>(), metadata: new Set<string>() };
  /** Whether the frames after entry `last` show that no further entry followed it. */
  isEndKnown = false;
  /** Whether frames are missing after entry `last`. */
  #hasGap = false;
  readonly #directory: LogDirectory;
  readonly #entries = new Map<number, FoundRecord>();
  #configurations: ConfigurationRecord[] = [];
  #file: { readonly segment: number; readonly handle: BlockingFile } | undefined;
  #cached: { readonly record: FoundRecord; readonly payload: Payload } | undefined;

  private constructor(directory: LogDirectory) {
    this.#directory = directory;
  }

  static async scan(disk: Disk, directory: string): Promise<DamagedLog> {
    const log = new DamagedLog(new LogDirectory(disk, directory));
    try {
      await log.#scan();
      return log;
    } finally {
      log.close();
    }
  }

  /** The newest readable configuration. */
  get configuration(): Configuration | undefined {
    const newest = this.#configurations.at(-1);
    return newest && decodeConfiguration(newest.payload);
  }

  /** See `LoggedCommands.read`. */
  read(index: LogIndex, part?: CommandPart): Buffer {
    const record = this.#entries.get(index);
    if (record?.type !== EntryType.command) throw new NotInLog(index);
    const { bytes, isIntact } = this.#readPayload(record);
    if (part !== undefined) return Buffer.from(bytes.subarray(part.from, part.to));
    if (isIntact) return Buffer.from(bytes);
    const why = 'a record payload does not match its checksum';
    throw new LogCorrupt({ file: segmentName(record.segment), offset: record.offset, index, why });
  }

  /** Lists the later entries that have a readable header. */
  listIndexesAfter(index: number): number[] {
    return [...this.#entries.keys()].filter((each) => each > index);
  }

  /** Applies one entry to a state machine. Returns false if the entry is unreadable. */
  apply(
    index: LogIndex,
    machine: Required<Pick<StateMachine<unknown>, 'apply' | 'termStart' | 'clocksSet'>>,
  ): boolean {
    const record = this.#entries.get(index);
    if (record === undefined) return false;
    if (record.type === EntryType.configuration) return true;
    const { bytes, isIntact } = this.#readPayload(record);
    if (!isIntact) return false;
    const noOp = record.type === EntryType.noOp ? decodeNoOp(bytes) : undefined;
    if (noOp === undefined) machine.apply(bytes, record.at, index, false);
    else if (typeof noOp === 'number') machine.termStart(record.at, noOp, index);
    else machine.clocksSet(record.at, noOp, index);
    return true;
  }

  /** Closes the open file. A later read opens it again. */
  close(): void {
    this.#file?.handle.closeNow();
    this.#file = undefined;
  }

  async #scan(): Promise<void> {
    const frames = new Map<number, FoundFrame>();
    /** Segment headers by the sequence number of the frame before them. */
    const headers = new Map<number, SegmentHeader>();
    let isEndUnreadable = false;
    for (const segment of (await this.#directory.contents()).segments) {
      const size = await this.#directory.withFile(segmentName(segment), 'read', (file) =>
        file.size(),
      );
      const {
        header,
        frames: found,
        corrected,
      } = scanSegment(segment, this.#readBytes(segment, 0, size));
      for (const offset of corrected) this.#noteCorrection(segment, offset);
      if (typeof header === 'string') this.unsupported = header;
      else if (header !== undefined) {
        // A header invalidates whatever the older segments hold after the frame that it continues.
        const { sequence } = header.previous;
        for (const map of [frames, headers])
          for (const later of map.keys()) if (later > sequence) map.delete(later);
        headers.set(sequence, header);
      }
      for (const frame of found) frames.set(frame.sequence, frame);
      isEndUnreadable = header === undefined && found.length === 0;
      this.newestSegment = segment;
    }
    let previous = 0;
    for (const sequence of Float64Array.from(
      new Set([...frames.keys(), ...headers.keys()]),
    ).toSorted()) {
      const frame = frames.get(sequence);
      if (frame === undefined || sequence > previous + 1) this.#hasGap = true;
      for (const record of frame?.records ?? []) this.#takeRecord(record);
      const header = headers.get(sequence);
      if (header !== undefined) this.#takeHeader(header);
      previous = sequence;
    }
    // A quiet log ends with an idle frame. Any other end may be where a file was cut or deleted.
    const type = frames.get(previous)?.records.at(-1)?.type;
    const isQuiet = type === RecordType.idle || type === RecordType.cleanShutdown;
    this.isEndKnown = isQuiet && !this.#hasGap && !isEndUnreadable;
  }

  #takeHeader(header: SegmentHeader): void {
    const { hardState, last, mark, configurations } = header.summary;
    this.#endGap(hardState.term);
    this.#setLast(last);
    this.header = header;
    this.mark = mark;
    this.term = Math.max(this.term, hardState.term);
    this.#configurations = [...configurations];
  }

  #takeRecord(record: FoundRecord): void {
    const { type, index, term } = record;
    this.term = Math.max(this.term, term);
    if (isEntry(type)) this.#takeEntry(record);
    else if (type === RecordType.truncation) this.#setLast(index);
    else if (type === RecordType.snapshotMark) this.#takeMark(record);
  }

  #takeEntry(record: FoundRecord): void {
    const { type, index, term } = record;
    this.#endGap(term);
    this.#setLast(index - 1);
    this.#entries.set(index, record);
    this.last = index;
    if (type !== EntryType.configuration) return;
    const { bytes, isIntact } = this.#readPayload(record);
    if (isIntact) this.#configurations.push({ index, payload: bytes });
  }

  #takeMark(record: FoundRecord): void {
    if (record.index > this.last) this.#dropReplaceable(record.term);
    this.last = Math.max(this.last, record.index);
    const { bytes, isIntact } = this.#readPayload(record);
    if (!isIntact) return;
    const { mark, resets } = decodeMarkRecord(record, bytes);
    if (resets) {
      this.#entries.clear();
      this.#configurations = [];
      this.last = mark.index;
    }
    this.mark = mark;
    if (mark.configuration.index > (this.#configurations.at(-1)?.index ?? -1))
      this.#configurations.push(mark.configuration);
  }

  #endGap(term: number): void {
    if (this.#hasGap) this.#dropReplaceable(term);
    this.#hasGap = false;
  }

  /** Forgets the entries that another leader, of `term`, may have replaced in the missing frames. */
  #dropReplaceable(term: number): void {
    const isSameLeader = this.#entries.get(this.last)?.term === term;
    if (isSameLeader || this.configuration?.members.length === 1) return;
    this.#dropAfter(this.mark?.index ?? 0);
  }

  #setLast(last: number): void {
    if (last < this.last) {
      this.#dropAfter(last);
      this.#configurations = this.#configurations.filter(({ index }) => index <= last);
    }
    this.last = last;
  }

  #dropAfter(last: number): void {
    for (const index of this.#entries.keys()) if (index > last) this.#entries.delete(index);
  }

  #readPayload(record: FoundRecord): Payload {
    if (this.#cached?.record !== record) {
      const bytes = this.#readBytes(record.segment, record.offset, record.bytes);
      const actual = crc32(bytes);
      const isIntact = correctFlippedBit(bytes, actual, record.checksum);
      if (isIntact && actual !== record.checksum) {
        if (isEntry(record.type)) this.corrected.entries.add(record.index);
        else this.#noteCorrection(record.segment, record.offset);
      }
      this.#cached = { record, payload: { bytes, isIntact } };
    }
    return this.#cached.payload;
  }

  #noteCorrection(segment: number, offset: number): void {
    this.corrected.metadata.add(`${segmentName(segment)}, byte ${offset}`);
  }

  #readBytes(segment: number, offset: number, length: number): Buffer {
    if (this.#file?.segment !== segment) {
      this.close();
      const handle = this.#directory.disk.openNow?.(this.#directory.file(segmentName(segment)));
      assert(handle !== undefined, 'the disk must implement openNow');
      this.#file = { segment, handle };
    }
    return readAroundErrors(this.#file.handle, offset, length);
  }
}

interface Payload {
  readonly bytes: Buffer;
  readonly isIntact: boolean;
}
