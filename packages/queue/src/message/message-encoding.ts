import { ByteReader, u32At } from '../bytes/byte-reader.ts';
import { BytePiece, type ByteSink, LENGTH_BYTES, encode } from '../bytes/byte-writer.ts';
import {
  DELAY_MS_MAX,
  KEY_BYTES_MAX,
  PRIORITY_DEFAULT,
  PRIORITY_MAX,
  TTL_MS_MAX,
} from '../limits.ts';
import { type CountBytes, EncodedAttributes, writeAttributes } from './attributes.ts';
import { type HeadFields, type IncomingMessage, incomingOf } from './incoming-message.ts';
import {
  type JobFields,
  NEW_JOB_FIELDS,
  hasJobFields,
  jobBytesOf,
  readJobFields,
  typedCostOf,
  withLinks,
  writeJobFields,
} from './job-fields.ts';
import {
  type Attributes,
  type DecodedMessage,
  type Lifetime,
  type Message,
  type MessageMeta,
  type NewMessage,
  PLAIN,
} from './message.ts';

/**
 * The binary formats of a message, little-endian. Messages in these formats are stored on disk and exchanged between
 * different releases. A *field* is `| u32 length | bytes |`, and text is UTF-8.
 *
 *     in a command | u32 flags | field content type | field body | optional fields |
 *     in the store | u16 flags | u64 published at | field content type | u8 priority | optional fields | body |
 *     in a result  | u32 flags | u64 sequence | u64 published at | u8 priority | field content type | field body
 *                  | optional fields |
 *
 * Optional fields follow in flag order, and a field with its default value is omitted. An unknown flag makes the
 * message malformed, so a leader may use a new flag only when every member supports it.
 *
 * The encoders and decoders list the fields by hand because a table-driven loop is about 12% slower.
 */
const CommandFlag = {
  key: 1, //          field
  priority: 2, //     u8
  delayMs: 4, //      u64
  deliverAt: 8, //    u64; mutually exclusive with delayMs
  ttlMs: 16, //       u64
  dedupId: 32, //     field; not allowed if the command has a `producer`
  attributes: 64, //  u32 count, 1 … 64 | count × (field name | field value)
  job: 128, //        see `job-fields.ts`
} as const;

/** Flags of the optional fields in the store and in results. */
const StoredFlag = {
  key: 1, //          field
  expiresAt: 2, //    u64
  dedupId: 4, //      field
  attributes: 8, //   as in a command, except that the store uses a u16 count
  job: 16, //         as in a command; precedes the attributes, which are always last
} as const;

const ALL_COMMAND_FLAGS = 255;
const ALL_STORED_FLAGS = 31;
const DELAY_AND_TIME = CommandFlag.delayMs | CommandFlag.deliverAt;

export function commandFlagsOf(message: NewMessage | DecodedMessage): number {
  const { key, priority, delayMs, deliverAt, ttlMs, dedupId, attributes } = message;
  return (
    (key === undefined ? 0 : CommandFlag.key) |
    (priority === undefined || priority === PRIORITY_DEFAULT ? 0 : CommandFlag.priority) |
    (delayMs === undefined ? 0 : CommandFlag.delayMs) |
    (deliverAt === undefined ? 0 : CommandFlag.deliverAt) |
    (ttlMs === undefined ? 0 : CommandFlag.ttlMs) |
    (dedupId === undefined ? 0 : CommandFlag.dedupId) |
    (attributes === undefined || attributes.length === 0 ? 0 : CommandFlag.attributes) |
    (hasJobFields(message.job) ? CommandFlag.job : 0)
  );
}

export function writeNewMessage(to: ByteSink, message: NewMessage | DecodedMessage): void {
  const flags = commandFlagsOf(message);
  to.u32(flags).field(message.contentType).field(message.body);
  if (flags === 0) return;
  const { key, priority, delayMs, deliverAt, ttlMs, dedupId, attributes } = message;
  if (key !== undefined) to.field(key);
  if (priority !== undefined && priority !== PRIORITY_DEFAULT) to.u8(priority);
  if (delayMs !== undefined) to.u64(delayMs);
  if (deliverAt !== undefined) to.u64(deliverAt);
  if (ttlMs !== undefined) to.u64(ttlMs);
  if (dedupId !== undefined) to.field(dedupId);
  if (attributes !== undefined) writeAttributes(to, attributes);
  if (hasJobFields(message.job)) writeJobFields(to, message.job);
}

/** Decodes a message in a command. With `forbidsDedupId`, a message that has a dedup ID is malformed. */
export function readNewMessage(reader: ByteReader, forbidsDedupId: boolean): IncomingMessage {
  const flags = reader.u32();
  const known = forbidsDedupId ? ALL_COMMAND_FLAGS & ~CommandFlag.dedupId : ALL_COMMAND_FLAGS;
  if ((flags & ~known) !== 0 || (flags & DELAY_AND_TIME) === DELAY_AND_TIME) reader.fail();
  return {
    contentType: reader.repeatedText(),
    body: readBody(reader),
    key: (flags & CommandFlag.key) === 0 ? undefined : readName(reader),
    priority:
      (flags & CommandFlag.priority) === 0 ? PRIORITY_DEFAULT : readNonDefaultPriority(reader),
    delayMs: (flags & CommandFlag.delayMs) === 0 ? undefined : reader.u64Within(0, DELAY_MS_MAX),
    deliverAt: (flags & CommandFlag.deliverAt) === 0 ? undefined : reader.u64(),
    ttlMs: (flags & CommandFlag.ttlMs) === 0 ? undefined : reader.u64Within(1, TTL_MS_MAX),
    dedupId: (flags & CommandFlag.dedupId) === 0 ? undefined : readName(reader),
    attributes:
      (flags & CommandFlag.attributes) === 0
        ? EncodedAttributes.NONE
        : EncodedAttributes.read(reader, 4),
    job: (flags & CommandFlag.job) === 0 ? undefined : readNewJobFields(reader, flags),
  };
}

function readNewJobFields(reader: ByteReader, flags: number): JobFields {
  const job = NEW_JOB_FIELDS.read(reader);
  if (job.dedupUntil !== undefined && (flags & CommandFlag.dedupId) === 0) reader.fail();
  return job;
}

function readBody(reader: ByteReader): BytePiece {
  const length = reader.u32();
  const start = reader.at;
  reader.skip(length);
  return new BytePiece(reader.bytes, start, reader.at);
}

/** The size of a head with all optional fields, excluding the text and the attributes. */
const HEAD_NUMBERS_BYTES = 33;

/** A UTF-16 code unit takes at most this many bytes in UTF-8. */
const UTF8_BYTES_MAX = 3;

/** Returns an upper bound for the size of a head, which is much cheaper to compute than the exact size. */
export const headBytesMax = ({ contentType, key, dedupId, attributes, job }: HeadFields): number =>
  HEAD_NUMBERS_BYTES +
  jobBytesOf(job) +
  UTF8_BYTES_MAX * (contentType.length + (key?.length ?? 0) + (dedupId?.length ?? 0)) +
  attributes.length;

/** Writes the *head* of a stored message, which is everything before the body. */
export function writeHead(
  to: ByteSink,
  fields: HeadFields,
  { publishedAt, expiresAt }: Lifetime,
): void {
  const flags = storedFlagsOf(fields, expiresAt);
  to.u16(flags).u64(publishedAt).field(fields.contentType).u8(fields.priority);
  if (flags !== 0) writeOptionalFields(to, fields, expiresAt, 2);
}

export const encodeHead = (message: Message): Buffer =>
  encode((to) => writeHead(to, incomingOf(message), message));

/** Returns the head of a finished message, which links to the job's durable steps if it has any. */
export function withOwnFlow(head: Buffer, ownFlow: number | undefined): Buffer {
  if (ownFlow === undefined) return head;
  const message = readStored(new ByteReader(head), 0);
  return encodeHead({ ...message, job: withLinks(message.job, { ownFlow }) });
}

/** Decodes a stored message. Unless `body` is passed, the body is a view of the remaining bytes. */
export function readStored(reader: ByteReader, sequence: number, body?: Buffer): Message {
  const flags = reader.u16();
  const publishedAt = reader.u64();
  const contentType = reader.repeatedText();
  const known = { sequence, publishedAt, contentType, priority: readPriority(reader), body };
  return readOptionalFields(reader, flags, known, 2);
}

/** Decodes the head of a stored message, skipping its content type and attributes. `bytes` is the body size. */
export function readMeta(reader: ByteReader, sequence: number, bytes: number): MessageMeta {
  const flags = reader.u16();
  reader.skip(PUBLISHED_AT_BYTES);
  reader.skip(reader.u32());
  const priority = reader.u8();
  const key = (flags & StoredFlag.key) === 0 ? undefined : reader.text();
  const expiresAt = (flags & StoredFlag.expiresAt) === 0 ? undefined : reader.u64();
  const dedupId = (flags & StoredFlag.dedupId) === 0 ? undefined : reader.text();
  return { sequence, key, priority, bytes, expiresAt, dedupId };
}

const FLAGS_BYTES = 2;
const PUBLISHED_AT_BYTES = 8;
const TYPE_AT = FLAGS_BYTES + PUBLISHED_AT_BYTES;
const PRIORITY_BYTES = 1;

/** Returns the publish time from the message head at offset `start`. */
export const publishedAtOf = (bytes: Buffer, start: number): number =>
  new ByteReader(bytes, start + FLAGS_BYTES).u64();

/** Returns whether the message head at offset `start` has no optional fields. */
export const isPlainHead = (bytes: Buffer, start: number): boolean =>
  bytes[start] === 0 && bytes[start + 1] === 0;

/** Returns whether the message head has no optional fields except attributes, which do not affect delivery. */
export const hasOnlyAttributes = (bytes: Buffer, start: number): boolean =>
  ((bytes[start] ?? 0) & ~StoredFlag.attributes) === 0 && bytes[start + 1] === 0;

export const priorityAt = (bytes: Buffer, start: number): number =>
  start + TYPE_AT + LENGTH_BYTES + u32At(bytes, start + TYPE_AT);

/** Returns the end offset of the message head at offset `start`. */
export function headEnd(bytes: Buffer, start: number): number {
  if (isPlainHead(bytes, start)) return priorityAt(bytes, start) + PRIORITY_BYTES;
  // This runs for every consumed message, so skip the fields. Decoding them into strings would cost about 10% more.
  const reader = readerAtAttributes(bytes, start);
  if (hasAttributes(bytes, start)) {
    for (let left = 2 * reader.u16(); left > 0 && !reader.failed; left -= 1) {
      reader.skip(reader.u32());
    }
  }
  return reader.at;
}

/** Returns the attributes in the message head from `start` to `end`. They were checked when the head was written. */
function storedAttributesOf(bytes: Buffer, start: number, end: number): EncodedAttributes {
  if (!hasAttributes(bytes, start)) return EncodedAttributes.NONE;
  const reader = readerAtAttributes(bytes, start);
  const count = reader.u16();
  return new EncodedAttributes(bytes, reader.at, end, count);
}

/** Returns the size that both kinds of attributes in a message head add to the message in a budget. */
export const attributeCostIn = (bytes: Buffer, start: number, end: number): number =>
  storedAttributesOf(bytes, start, end).cost +
  (hasJob(bytes, start) ? typedCostOf(readJobFields(readerAtJob(bytes, start))) : 0);

/** A stored message whose attributes are decoded when they are first read. */
export class LazyMessage implements Message {
  readonly sequence: number;
  readonly publishedAt: number;
  readonly contentType: string;
  readonly priority: number;
  readonly key: string | undefined;
  readonly expiresAt: number | undefined;
  readonly dedupId: string | undefined;
  readonly body: Buffer;
  readonly job: JobFields | undefined;
  declare readonly attributes: Attributes;
  readonly #encoded: EncodedAttributes;
  #decoded: Attributes | undefined;

  /** The getter is an own property, so that copying a message with the spread operator keeps its attributes. */
  static readonly #ATTRIBUTES: PropertyDescriptor = {
    enumerable: true,
    get(this: LazyMessage) {
      return (this.#decoded ??= this.#encoded.decode());
    },
  };

  /** Decodes a message from `head`, a reader for exactly the bytes of a stored head. */
  constructor(head: ByteReader, sequence: number, body: Buffer) {
    const flags = head.u16();
    this.sequence = sequence;
    this.publishedAt = head.u64();
    this.contentType = head.repeatedText();
    this.priority = head.u8();
    this.key = (flags & StoredFlag.key) === 0 ? undefined : head.text();
    this.expiresAt = (flags & StoredFlag.expiresAt) === 0 ? undefined : head.u64();
    this.dedupId = (flags & StoredFlag.dedupId) === 0 ? undefined : head.text();
    this.job = (flags & StoredFlag.job) === 0 ? undefined : readJobFields(head);
    const count = (flags & StoredFlag.attributes) === 0 ? 0 : head.u16();
    this.#encoded =
      count === 0
        ? EncodedAttributes.NONE
        : new EncodedAttributes(head.bytes, head.at, head.at + head.left, count);
    this.body = body;
    if (count === 0) this.attributes = PLAIN.attributes;
    else Object.defineProperty(this, 'attributes', LazyMessage.#ATTRIBUTES);
  }

  get encodedAttributes(): EncodedAttributes {
    return this.#encoded;
  }
}

const hasAttributes = (bytes: Buffer, start: number): boolean =>
  ((bytes[start] ?? 0) & StoredFlag.attributes) !== 0;

const hasJob = (bytes: Buffer, start: number): boolean =>
  ((bytes[start] ?? 0) & StoredFlag.job) !== 0;

/** Returns the job fields of a stored head. */
export const jobFieldsIn = (head: Buffer): JobFields | undefined =>
  hasJob(head, 0) ? readJobFields(readerAtJob(head, 0)) : undefined;

/** Decodes a stored head without its attributes. */
export const headFieldsIn = (head: Buffer, sequence: number): MessageMeta & Pick<Message, 'job'> =>
  Object.assign(readMeta(new ByteReader(head), sequence, 0), { job: jobFieldsIn(head) });

function readerAtAttributes(bytes: Buffer, start: number): ByteReader {
  const reader = readerAtJob(bytes, start);
  if (hasJob(bytes, start)) readJobFields(reader);
  return reader;
}

function readerAtJob(bytes: Buffer, start: number): ByteReader {
  const reader = new ByteReader(bytes, priorityAt(bytes, start) + PRIORITY_BYTES);
  const flags = bytes[start] ?? 0;
  if ((flags & StoredFlag.key) !== 0) reader.skip(reader.u32());
  if ((flags & StoredFlag.expiresAt) !== 0) reader.skip(8);
  if ((flags & StoredFlag.dedupId) !== 0) reader.skip(reader.u32());
  return reader;
}

/** Encodes a message in a result that is stored under an idempotency key. */
export function writeResultMessage(to: ByteSink, message: Message): void {
  const { sequence, publishedAt, expiresAt, priority, contentType, body } = message;
  const fields = { ...message, attributes: EncodedAttributes.of(message.attributes) };
  to.u32(storedFlagsOf(fields, expiresAt)).u64(sequence).u64(publishedAt).u8(priority);
  writeOptionalFields(to.field(contentType).field(body), fields, expiresAt, 4);
}

/** Decodes a message in a stored result. The body is a copy. */
export function readResultMessage(reader: ByteReader): Message {
  const flags = reader.u32();
  const [sequence, publishedAt, priority] = [reader.u64(), reader.u64(), readPriority(reader)];
  const [contentType, body] = [reader.text(), Buffer.from(reader.field())];
  return readOptionalFields(
    reader,
    flags,
    { sequence, publishedAt, contentType, priority, body },
    4,
  );
}

function storedFlagsOf(
  { key, dedupId, attributes, job }: HeadFields,
  expiresAt: number | undefined,
): number {
  return (
    (key === undefined ? 0 : StoredFlag.key) |
    (expiresAt === undefined ? 0 : StoredFlag.expiresAt) |
    (dedupId === undefined ? 0 : StoredFlag.dedupId) |
    (attributes.count === 0 ? 0 : StoredFlag.attributes) |
    (job === undefined ? 0 : StoredFlag.job)
  );
}

/** Writes the optional fields. */
function writeOptionalFields(
  to: ByteSink,
  { key, dedupId, attributes, job }: HeadFields,
  expiresAt: number | undefined,
  countBytes: CountBytes,
): void {
  if (key !== undefined) to.field(key);
  if (expiresAt !== undefined) to.u64(expiresAt);
  if (dedupId !== undefined) to.field(dedupId);
  if (job !== undefined) writeJobFields(to, job);
  const { count } = attributes;
  if (count > 0) (countBytes === 2 ? to.u16(count) : to.u32(count)).bytes(attributes);
}

type RequiredFields = Omit<Message, keyof typeof StoredFlag | 'body'> & {
  readonly body: Buffer | undefined;
};

function readOptionalFields(
  reader: ByteReader,
  flags: number,
  known: RequiredFields,
  countBytes: CountBytes,
): Message {
  if (flags > ALL_STORED_FLAGS) reader.fail();
  const { sequence, contentType, publishedAt, priority, body } = known;
  return {
    sequence,
    contentType,
    publishedAt,
    priority,
    key: (flags & StoredFlag.key) === 0 ? undefined : reader.text(),
    expiresAt: (flags & StoredFlag.expiresAt) === 0 ? undefined : reader.u64(),
    dedupId: (flags & StoredFlag.dedupId) === 0 ? undefined : reader.text(),
    job: (flags & StoredFlag.job) === 0 ? undefined : readJobFields(reader),
    attributes:
      (flags & StoredFlag.attributes) === 0
        ? PLAIN.attributes
        : EncodedAttributes.read(reader, countBytes).decode(),
    body: body ?? reader.rest(),
  };
}

const readName = (reader: ByteReader): string => reader.textWithin(1, KEY_BYTES_MAX);

function readPriority(reader: ByteReader): number {
  const priority = reader.u8();
  if (priority > PRIORITY_MAX) reader.fail();
  return priority;
}

/** Reads an optional priority. Encoders always omit the default priority, so that value is rejected as malformed. */
function readNonDefaultPriority(reader: ByteReader): number {
  const priority = readPriority(reader);
  if (priority === PRIORITY_DEFAULT) reader.fail();
  return priority;
}
