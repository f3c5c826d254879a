import { ByteReader, TWO_32, u32At } from '../../bytes/byte-reader.ts';
import { ByteWriter, LENGTH_BYTES, byteLength } from '../../bytes/byte-writer.ts';
import { type Layout, toBytes } from '../../bytes/layout.ts';
import {
  DELIVERED_ONCE,
  type DeliveryHistory,
  HISTORY,
  readHistory,
} from '../../message/delivery-history.ts';
import { attributeCostIn, readStored } from '../../message/message-encoding.ts';
import type { Message } from '../../message/message.ts';
import type { Completion } from '../../views/job-view.ts';

/*
 * A page holds messages in the order of their completion. A removed record leaves a gap, so that the positions of the
 * other records stay valid as cursors. An empty field means that the value is absent.
 *
 *     page    | one field per record, empty for a gap |
 *     record  | u64 sequence | u64 completed at | u32 size | u64 started at | history
 *             | field worker | field result | field progress | message head | body |
 */
export const PAGE_RECORDS_MAX = 64;

/** The encoded records of a page by position. */
export type PageRecords = (Buffer | undefined)[];

export interface CompletedMessage {
  readonly message: Message;
  readonly history: DeliveryHistory;
  readonly completion: Completion;
  readonly progress: Buffer | undefined;
}

/** A completed message and its place in the order of completion. */
export interface PlacedMessage extends CompletedMessage {
  readonly place: number;
}

/** A completed message whose fields are already encoded. */
export interface EncodedCompleted extends Omit<CompletedMessage, 'message'> {
  readonly sequence: number;
  /** The head of the stored message. See `message-encoding.ts`. */
  readonly head: Buffer;
  readonly body: Buffer;
}

/** The fields that retention needs. */
export interface CompletedMeta {
  readonly sequence: number;
  readonly at: number;
  /** Size of the body and the result. */
  readonly bytes: number;
}

const NOTHING = Buffer.alloc(0);
const DELIVERED_ONCE_BYTES = toBytes(HISTORY, DELIVERED_ONCE);

const NUMBER_BYTES = 28;
/** Size of a record's numbers and of the lengths of its three fields. */
const FIXED_BYTES = NUMBER_BYTES + 3 * LENGTH_BYTES;

export function encodeCompleted(completed: EncodedCompleted): Buffer {
  const { sequence, head, body, history, completion, progress = NOTHING } = completed;
  const { at, startedAt, worker = '', result = NOTHING } = completion;
  // This runs for every ack, so it encodes in one pass and reuses the bytes of the usual history.
  const past = history === DELIVERED_ONCE ? DELIVERED_ONCE_BYTES : toBytes(HISTORY, history);
  const fieldBytes = byteLength(worker) + result.length + progress.length;
  const to = new ByteWriter(FIXED_BYTES + past.length + fieldBytes + head.length + body.length);
  to.u64(sequence)
    .u64(at)
    .u32(body.length + result.length);
  to.u64(startedAt).bytes(past).field(worker).field(result).field(progress);
  return to.bytes(head).bytes(body).finish();
}

const u64At = (bytes: Buffer, at: number): number =>
  u32At(bytes, at) + u32At(bytes, at + 4) * TWO_32;

export const sequenceOfRecord = (record: Buffer): number => u64At(record, 0);

export const metaOfRecord = (record: Buffer): CompletedMeta => ({
  sequence: sequenceOfRecord(record),
  at: u64At(record, 8),
  bytes: u32At(record, 16),
});

export interface MeasuredMeta extends CompletedMeta {
  /** Size of the message in a budget. */
  readonly size: number;
  readonly resultBytes: number;
  readonly place: number;
  readonly record: Buffer;
  /** The offset of the message's head in the record. */
  readonly headStart: number;
}

export function measureRecord(record: Buffer, place: number): MeasuredMeta {
  const { sequence, at, bytes } = metaOfRecord(record);
  const reader = new ByteReader(record, NUMBER_BYTES);
  readHistory(reader);
  reader.skip(reader.u32());
  const resultBytes = reader.u32();
  reader.skip(resultBytes);
  reader.skip(reader.u32());
  const headStart = record.length - reader.left;
  const attributeCost = attributeCostIn(record, headStart, record.length);
  return {
    sequence,
    at,
    bytes,
    resultBytes,
    size: bytes - resultBytes + attributeCost,
    place,
    record,
    headStart,
  };
}

/** Decodes a record, whose buffers are views of the input. Marks the reader as failed on malformed input. */
export function readCompleted(reader: ByteReader): CompletedMessage {
  const [sequence, at, bytes, startedAt] = [reader.u64(), reader.u64(), reader.u32(), reader.u64()];
  const history = readHistory(reader);
  const worker = reader.text() || undefined;
  const [result, progress] = [nonEmpty(reader.field()), nonEmpty(reader.field())];
  const message = readStored(reader, sequence);
  if (bytes !== message.body.length + (result?.length ?? 0)) reader.fail();
  return { message, history, completion: { at, startedAt, worker, result }, progress };
}

const nonEmpty = (bytes: Buffer): Buffer | undefined => (bytes.length === 0 ? undefined : bytes);

export const PAGE: Layout<PageRecords> = {
  write(to, records) {
    for (const record of records) to.field(record ?? NOTHING);
  },
  read: readPage,
};

/** Splits a page into views of its records. */
export function readPage(reader: ByteReader): PageRecords {
  const records: PageRecords = [];
  while (reader.left >= LENGTH_BYTES && !reader.failed) records.push(nonEmpty(reader.field()));
  if (records.length > PAGE_RECORDS_MAX || records.every((each) => each === undefined))
    reader.fail();
  return records;
}

/** Decodes every record of a page, for store verification and restores. */
export function readCompletedPage(reader: ByteReader, page: number): PlacedMessage[] {
  return readPage(reader).flatMap((record, at) => {
    if (record === undefined) return [];
    const fields = new ByteReader(record);
    const completed = readCompleted(fields);
    if (!fields.complete) reader.fail();
    return [{ ...completed, place: page * PAGE_RECORDS_MAX + at }];
  });
}
