// The in-memory metadata of the on-disk log, built by applying durable frames in order.
import { assert } from '../core/assert.ts';
import {
  EntryType,
  recordAt,
  recordGroupId,
  recordIndex,
  recordPayloadBytes,
  recordTerm,
  recordType,
} from '../core/entries.ts';
import {
  type LogIndex,
  type LogTime,
  type NodeId,
  type Term,
  logIndex,
  nodeId,
} from '../core/numbers.ts';
import type { TermRun } from '../core/raft-log.ts';
import type { HardState, SnapshotMark } from '../core/ready.ts';
import { FrameIndex, type FrameLocation } from './frame-index.ts';
import {
  type Frame,
  type MarkRecord,
  RecordType,
  decodeMarkRecord,
  isEntry,
  recordOffset,
} from './frame.ts';
import {
  type ConfigurationRecord,
  type EntryId,
  type LogSummary,
  configurationsFrom,
} from './segment-header.ts';

/**
 * The state that results from applying all durable frames in order. Recovery and the running log share this code, so
 * the summary in a segment header always matches what recovery computes. The initial state comes from the first
 * segment's header, and all entries before that segment count as compacted.
 */
export class LogImage {
  readonly index = new FrameIndex();
  readonly bases = new SegmentBases();
  readonly groupId: number;
  readonly #peers: Map<NodeId, string>;
  #compacted: EntryId;
  #configurations: ConfigurationRecord[];
  #termRuns: TermRun[] = [];
  #hardState: HardState;
  #mark: SnapshotMark | undefined;
  #last: LogIndex;
  #lastTerm: Term;
  /**
   * Timestamp of the last entry. It is `undefined` after a truncation, because finding the new value would require a
   * disk read.
   */
  #lastAt: LogTime | undefined;
  /** Type of the last record, or 0 before the first. */
  #newestType = 0;
  /** Sequence number of the frame being applied. */
  #sequence = 0;
  #resets = 0;

  constructor(groupId: number, summary: LogSummary) {
    const { last, tail } = summary;
    assert(tail !== undefined, 'the term of the last compacted entry must be known');
    this.groupId = groupId;
    this.#compacted = { index: last, ...tail };
    this.#peers = new Map(summary.peers);
    this.#configurations = configurationsFrom(last, summary.configurations);
    this.#hardState = summary.hardState;
    this.#mark = summary.mark;
    this.#last = last;
    this.#lastTerm = tail.term;
    this.#lastAt = tail.at;
  }

  get last(): LogIndex {
    return this.#last;
  }

  /** The last compacted entry. */
  get compacted(): EntryId {
    return this.#compacted;
  }

  get mark(): SnapshotMark | undefined {
    return this.#mark;
  }

  /** Number of snapshot marks that have discarded the whole log. */
  get resets(): number {
    return this.#resets;
  }

  /** Whether the log ends with a clean-shutdown record. */
  get endsClean(): boolean {
    return this.#newestType === RecordType.cleanShutdown;
  }

  /** Whether the log ends with an idle record, which carries no data. */
  get endsIdle(): boolean {
    return this.#newestType === RecordType.idle;
  }

  get termRuns(): readonly TermRun[] {
    return this.#termRuns;
  }

  /** Returns a copy of the current metadata that later frames do not affect. */
  summary(): LogSummary {
    const at = this.#lastAt;
    return {
      hardState: this.#hardState,
      mark: this.#mark,
      last: this.#last,
      tail: at === undefined ? undefined : { term: this.#lastTerm, at },
      configurations: [...this.#configurations],
      peers: new Map(this.#peers),
    };
  }

  /**
   * Applies a frame whose checksums have all been verified. Returns an error message if the frame is inconsistent with
   * the log.
   */
  apply(frame: Frame, location: FrameLocation): string | undefined {
    const { bytes, records } = frame;
    this.#sequence = frame.sequence;
    let payload = recordOffset(records);
    let inRun = false;
    for (let record = 0; record < records; record += 1) {
      const header = recordOffset(record);
      const end = payload + recordPayloadBytes(bytes, header);
      if (recordGroupId(bytes, header) !== this.groupId)
        return 'a record belongs to a different Raft group';
      const ofEntry = isEntry(recordType(bytes, header));
      if (ofEntry && !inRun) this.index.add(logIndex(this.#last + 1), location, record);
      const why = ofEntry
        ? this.#applyEntry(bytes, header)
        : this.#applyMetadata(bytes, header, bytes.subarray(payload, end));
      if (why !== undefined) return why;
      this.#newestType = recordType(bytes, header);
      if (ofEntry) this.#noteConfiguration(bytes, header, payload);
      inRun = ofEntry;
      payload = end;
    }
    return undefined;
  }

  /**
   * Moves the start of the log to the entry after `base`. `sequence` identifies the last frame before the segment that
   * now starts the log.
   */
  compact(base: EntryId, sequence: number): void {
    assert(base.index >= this.#compacted.index, 'the compacted index must not decrease');
    assert(base.index <= (this.#mark?.index ?? 0), 'compacted entries must be covered by a mark');
    this.#compacted = base;
    this.index.dropThrough(base.index);
    this.bases.forgetThrough(sequence);
    this.#configurations = configurationsFrom(base.index, this.#configurations);
    const first = logIndex(base.index + 1);
    const runs = this.#termRuns.filter(
      (_, i) => (this.#termRuns[i + 1]?.first ?? Infinity) > first,
    );
    this.#termRuns =
      base.index === this.#last
        ? []
        : runs.map((run) => ({ ...run, first: logIndex(Math.max(run.first, first)) }));
  }

  #applyEntry(bytes: Buffer, header: number): string | undefined {
    const index = recordIndex(bytes, header);
    const ofTerm = recordTerm(bytes, header);
    const at = recordAt(bytes, header);
    if (index !== this.#last + 1)
      return `entry ${index} is out of sequence after entry ${this.#last}`;
    if (ofTerm < this.#lastTerm) return `the term decreases from ${this.#lastTerm} to ${ofTerm}`;
    if (this.#lastAt !== undefined && at < this.#lastAt)
      return 'an entry has an earlier timestamp than the previous entry';
    if (ofTerm > this.#lastTerm || this.#termRuns.length === 0) {
      this.#termRuns.push({ first: index, term: ofTerm });
    }
    this.#last = index;
    this.#lastTerm = ofTerm;
    this.#lastAt = at;
    return undefined;
  }

  #noteConfiguration(bytes: Buffer, header: number, payload: number): void {
    if (recordType(bytes, header) !== EntryType.configuration) return;
    const end = payload + recordPayloadBytes(bytes, header);
    const copy = Buffer.from(bytes.subarray(payload, end));
    this.#configurations.push({ index: recordIndex(bytes, header), payload: copy });
  }

  #applyMetadata(bytes: Buffer, header: number, payload: Buffer): string | undefined {
    const index = recordIndex(bytes, header);
    switch (recordType(bytes, header)) {
      case RecordType.hardState:
        this.#hardState = { term: recordTerm(bytes, header), vote: nodeId(index) };
        return undefined;
      case RecordType.truncation:
        return this.#truncate(index);
      case RecordType.snapshotMark: {
        const markHeader = { index, term: recordTerm(bytes, header), at: recordAt(bytes, header) };
        return this.#applyMark(decodeMarkRecord(markHeader, payload));
      }
      case RecordType.peer:
        this.#peers.set(nodeId(index), payload.toString());
        return undefined;
      case RecordType.cleanShutdown:
      case RecordType.idle:
        return undefined;
      default:
        return `a record has unknown type ${recordType(bytes, header)}`;
    }
  }

  #truncate(after: LogIndex): string | undefined {
    if (after < this.#compacted.index || after > this.#last) {
      return `a truncation after entry ${after} is outside the log (entries ${this.#compacted.index + 1} to ${this.#last})`;
    }
    if (after < (this.#mark?.index ?? 0))
      return `a truncation after entry ${after} would remove entries covered by a snapshot`;
    while ((this.#termRuns.at(-1)?.first ?? 0) > after) this.#termRuns.pop();
    while ((this.#configurations.at(-1)?.index ?? 0) > after) this.#configurations.pop();
    this.index.truncate(after);
    this.bases.truncated(this.#sequence, after);
    this.#last = after;
    this.#lastTerm = this.#termRuns.at(-1)?.term ?? this.#compacted.term;
    this.#lastAt = undefined;
    return undefined;
  }

  #applyMark({ mark, resets }: MarkRecord): string | undefined {
    const { index, generation } = mark;
    if (
      this.#mark !== undefined &&
      (index < this.#mark.index || generation < this.#mark.generation)
    ) {
      return `the snapshot mark for entry ${index} is older than the previous mark for entry ${this.#mark.index}`;
    }
    if (resets) this.#reset(mark);
    else if (index > this.#last || (this.#termAt(index) ?? mark.term) !== mark.term) {
      return `a snapshot mark refers to entry ${index} of term ${mark.term}, which is not in the log`;
    }
    this.#mark = mark;
    return undefined;
  }

  #reset({ index, term, at, configuration }: SnapshotMark): void {
    this.#compacted = { index, term, at };
    this.#last = index;
    this.#lastTerm = term;
    this.#lastAt = at;
    this.#termRuns = [];
    this.#configurations = [configuration];
    this.index.clear();
    this.bases.reset(this.#sequence, this.#compacted);
    this.#resets += 1;
  }

  /** Returns the term of an entry, or `undefined` if the entry has been compacted. */
  #termAt(index: LogIndex): Term | undefined {
    if (index === this.#compacted.index) return this.#compacted.term;
    return this.#termRuns.findLast(({ first }) => first <= index)?.term;
  }
}

/** The fields of a segment header that determine whether the log can start at that segment. */
export interface SegmentStart extends Pick<LogSummary, 'last' | 'tail'> {
  /** Sequence number of the last frame before the segment. */
  readonly sequence: number;
}

/**
 * Determines which segments could become the first segment of the log. Recovery starts from the first segment's header,
 * which names the log's last entry at the time the header was written. If that entry was later truncated, the segment
 * does not qualify.
 */
class SegmentBases {
  /** Truncations in frame order, with ascending `after`. A truncation supersedes earlier ones that kept more entries. */
  #truncations: { readonly sequence: number; readonly after: LogIndex }[] = [];
  #reset: { readonly sequence: number; readonly base: EntryId } | undefined;

  truncated(sequence: number, after: LogIndex): void {
    while ((this.#truncations.at(-1)?.after ?? -1) >= after) this.#truncations.pop();
    this.#truncations.push({ sequence, after });
  }

  /** Records that frame `sequence` discarded all earlier entries, and that the log continues after `base`. */
  reset(sequence: number, base: EntryId): void {
    this.#reset = { sequence, base };
  }

  /**
   * Returns the last entry that would be compacted if the log started at this segment. Returns `undefined` if the log
   * cannot start there.
   */
  of({ sequence, last, tail }: SegmentStart): EntryId | undefined {
    if (tail === undefined) return undefined;
    const left = this.#truncations.find((truncation) => truncation.sequence > sequence)?.after;
    if (left !== undefined && left < last) return undefined;
    return this.isResetAfter(sequence) ? this.#reset?.base : { index: last, ...tail };
  }

  /** Checks whether a snapshot installed after frame `sequence` has discarded all earlier entries. */
  isResetAfter(sequence: number): boolean {
    return this.#reset !== undefined && this.#reset.sequence > sequence;
  }

  /** Forgets the truncations recorded in frames up to `sequence`, because those frames have been compacted. */
  forgetThrough(sequence: number): void {
    this.#truncations = this.#truncations.filter((truncation) => truncation.sequence > sequence);
  }
}
