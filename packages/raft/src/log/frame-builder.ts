// Encodes pending writes as one frame.
import { RECORD_HEADER_BYTES, writeRecordHeader } from '../core/entries.ts';
import type { NodeId } from '../core/numbers.ts';
import type { LogWrite, SnapshotMark } from '../core/ready.ts';
import {
  type Frame,
  type FrameLink,
  type MarkRecord,
  RecordType,
  pageAligned,
  encodeMarkPayload,
  frameBytes,
  recordOffset,
  sealFrame,
} from './frame.ts';

/** An item queued for writing. `done` is called when the item is durable. */
export type Pending =
  | { readonly kind: 'write'; readonly write: LogWrite; readonly done: () => void }
  | { readonly kind: 'mark'; readonly mark: SnapshotMark; readonly done: () => void }
  | {
      readonly kind: 'peer';
      readonly id: NodeId;
      readonly instanceId: string;
      readonly done: () => void;
    }
  | {
      readonly kind: 'clean-shutdown' | 'idle';
      /** Size of the payload, which ends with a copy of the frame. See `extendIntoNextBlock`. */
      readonly payloadBytes?: number;
      readonly done: () => void;
    }
  /** Writes nothing, but triggers a compaction check because the state machine now needs fewer entries. */
  | { readonly kind: 'less-needed'; readonly done: () => void };

/**
 * Extends an idle or clean-shutdown frame that will be written at `offset`, so that the next 4 KiB
 * block starts with an empty copy of that frame. If the block with the last data is lost, recovery
 * finds the copy and reports corruption. The copy has the sequence number of its frame, so a torn
 * write of that frame still looks like one. Returns any other items unchanged.
 */
export function extendIntoNextBlock(items: readonly Pending[], offset: number): readonly Pending[] {
  const [item] = items;
  if (item?.kind !== 'idle' && item?.kind !== 'clean-shutdown') return items;
  // The frame's headers are as long as the copy, so this size puts the copy at the boundary.
  return items.length === 1 ? [{ ...item, payloadBytes: pageAligned(offset) - offset }] : items;
}

interface Measure {
  readonly records: number;
  readonly payloadBytes: number;
}

/** Returns the number of records and payload bytes that an item adds to a frame. */
export function measure(pending: Pending): Measure {
  switch (pending.kind) {
    case 'write':
      return measureWrite(pending.write);
    case 'mark':
      return measureMark({ mark: pending.mark, resets: false });
    case 'peer':
      return { records: 1, payloadBytes: Buffer.byteLength(pending.instanceId) };
    case 'clean-shutdown':
    case 'idle':
      return { records: 1, payloadBytes: pending.payloadBytes ?? 0 };
    case 'less-needed':
      return { records: 0, payloadBytes: 0 };
    default:
      return pending satisfies never;
  }
}

/** The record header fields whose meaning depends on the type of metadata record. */
interface MetadataFields {
  readonly index: number;
  readonly term: number;
  readonly at: number;
}

const EMPTY_FIELDS: MetadataFields = { index: 0, term: 0, at: 0 };
const NO_PAYLOAD = Buffer.alloc(0);

/** Maximum size of the buffer kept between frames. A buffer allocated for a rare larger frame is released. */
const ARENA_KEPT_BYTES = 4_194_304;

/** Encodes pending items as one frame. The headers and payloads of entry batches are copied without re-encoding. */
export class FrameBuilder {
  readonly #groupId: number;
  #arena = Buffer.alloc(65_536);
  #header = 0;
  #payload = 0;

  constructor(groupId: number) {
    this.#groupId = groupId;
  }

  /**
   * Returns the frame and its bytes, zero-padded to whole sectors and to at least `bytesMin`. Both are views into a
   * reused buffer, and are valid only until the next call.
   */
  build(
    items: readonly Pending[],
    link: FrameLink,
    bytesMin = 0,
  ): { frame: Frame; padded: Buffer } {
    const { records, payloadBytes } = measureAll(items);
    const length = Math.max(bytesMin, frameBytes(records, payloadBytes));
    this.#reserve(length);
    this.#header = recordOffset(0);
    this.#payload = recordOffset(records);
    for (const item of items) this.#put(item, link);
    const padded = this.#arena.subarray(0, length);
    padded.fill(0, this.#payload);
    return { frame: sealFrame(padded.subarray(0, this.#payload), records, link), padded };
  }

  #reserve(bytes: number): void {
    const tooBig = this.#arena.length > ARENA_KEPT_BYTES && bytes <= ARENA_KEPT_BYTES;
    if (bytes <= this.#arena.length && !tooBig) return;
    this.#arena = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(bytes)));
  }

  #put(item: Pending, link: FrameLink): void {
    switch (item.kind) {
      case 'write':
        return this.#putWrite(item.write);
      case 'mark':
        return this.#putMark({ mark: item.mark, resets: false });
      case 'peer':
        return this.#putMetadata(
          RecordType.peer,
          { ...EMPTY_FIELDS, index: item.id },
          Buffer.from(item.instanceId),
        );
      case 'clean-shutdown':
        return this.#putWithCopy(RecordType.cleanShutdown, link, item.payloadBytes);
      case 'idle':
        return this.#putWithCopy(RecordType.idle, link, item.payloadBytes);
      case 'less-needed':
        return undefined;
      default:
        return item satisfies never;
    }
  }

  #putWithCopy(type: number, link: FrameLink, payloadBytes = 0): void {
    const payload = Buffer.alloc(payloadBytes);
    if (payloadBytes > 0) {
      const copy = payload.subarray(-recordOffset(1));
      const header = { type, groupId: this.#groupId, ...EMPTY_FIELDS };
      writeRecordHeader(copy, recordOffset(0), header, NO_PAYLOAD);
      sealFrame(copy, 1, link);
    }
    this.#putMetadata(type, EMPTY_FIELDS, payload);
  }

  #putWrite({ hardState, install, truncateAfter, batches }: LogWrite): void {
    if (hardState !== undefined) {
      const { term, vote } = hardState;
      this.#putMetadata(RecordType.hardState, { ...EMPTY_FIELDS, index: vote, term });
    }
    if (install !== undefined) {
      this.#putMark({ mark: install.mark, resets: !install.keepsSuffix });
    }
    if (truncateAfter !== undefined) {
      this.#putMetadata(RecordType.truncation, { ...EMPTY_FIELDS, index: truncateAfter });
    }
    for (const { bytes, count } of batches) {
      const headers = count * RECORD_HEADER_BYTES;
      bytes.copy(this.#arena, this.#header, 0, headers);
      bytes.copy(this.#arena, this.#payload, headers);
      this.#header += headers;
      this.#payload += bytes.length - headers;
    }
  }

  #putMark(record: MarkRecord): void {
    const { index, term, at } = record.mark;
    this.#putMetadata(RecordType.snapshotMark, { index, term, at }, encodeMarkPayload(record));
  }

  #putMetadata(type: number, fields: MetadataFields, payload: Buffer = NO_PAYLOAD): void {
    writeRecordHeader(
      this.#arena,
      this.#header,
      { type, groupId: this.#groupId, ...fields },
      payload,
    );
    this.#arena.set(payload, this.#payload);
    this.#header += RECORD_HEADER_BYTES;
    this.#payload += payload.length;
  }
}

export function measureAll(items: readonly Pending[]): Measure {
  let records = 0;
  let payloadBytes = 0;
  for (const item of items) {
    const size = measure(item);
    records += size.records;
    payloadBytes += size.payloadBytes;
  }
  return { records, payloadBytes };
}

function measureWrite({ hardState, install, truncateAfter, batches }: LogWrite): Measure {
  let records = (hardState === undefined ? 0 : 1) + (truncateAfter === undefined ? 0 : 1);
  let payloadBytes = 0;
  if (install !== undefined) {
    records += 1;
    payloadBytes += measureMark({ mark: install.mark, resets: true }).payloadBytes;
  }
  for (const { count, byteLength } of batches) {
    records += count;
    payloadBytes += byteLength - count * RECORD_HEADER_BYTES;
  }
  return { records, payloadBytes };
}

function measureMark(record: MarkRecord): Measure {
  return { records: 1, payloadBytes: encodeMarkPayload(record).length };
}
