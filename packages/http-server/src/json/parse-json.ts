import { isUtf8 } from 'node:buffer';
import { setImmediate } from 'node:timers/promises';
import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { BytePiece } from '@rrmq/queue/internal';
import { quote } from '../replies/error-text.ts';
import { findDuplicateField } from './duplicate-fields.ts';
import { Byte, JsonReader, type KnownEnds } from './json-reader.ts';
import { JSON_DEPTH_MAX, type KnownEnd, beginScan, scan } from './value-end.ts';

/** The result of parsing bytes as JSON. */
export type ParsedJson = { readonly kind: 'json'; readonly value: unknown } | JsonFailure;

export type JsonFailure =
  /** The input is not valid JSON or not valid UTF-8. */
  | { readonly kind: 'malformed' }
  /** The input exceeds the limit in `text`, such as the nesting depth or one value per field. It may also be malformed. */
  | { readonly kind: 'over-limit'; readonly text: string };

/** A JSON value kept as its original bytes, which preserves large numbers, key order and whitespace. */
export class JsonBytes extends BytePiece {}

/** Input up to this size is always cheap to parse, so the limits on nesting depth and value count are not checked. */
export const SMALL_BYTES = 65_536;
/** Maximum number of JSON values parsed per request. That is enough for 1,000 messages with 64 attributes each. */
export const VALUES_MAX = 100_000;

/** Maximum number of properties read per message. A valid message has far fewer. */
const FIELDS_MAX = 100;

export const MALFORMED: JsonFailure = { kind: 'malformed' };
const TOO_DEEP: JsonFailure = {
  kind: 'over-limit',
  text: `The JSON must not be nested more than ${JSON_DEPTH_MAX} levels deep.`,
};
const TOO_MUCH: JsonFailure = {
  kind: 'over-limit',
  text: `A request can contain at most ${MESSAGES_PER_CALL_MAX} messages, and at most ${VALUES_MAX} JSON values outside message bodies. Send several smaller requests instead.`,
};
const FLOW_TOO_LARGE: JsonFailure = {
  kind: 'over-limit',
  text: `A flow can have at most ${MESSAGES_PER_CALL_MAX} steps, and at most ${VALUES_MAX} JSON values outside their bodies. Use fewer steps, for example by letting each step process a batch of items.`,
};

const BYTE_ORDER_MARK = Buffer.from('\uFEFF');

/** Strips a leading byte order mark, which some editors and programs add (RFC 8259, §8.1). */
export function stripBom(bytes: Buffer): Buffer {
  const { length } = BYTE_ORDER_MARK;
  const isMarked =
    bytes[0] === BYTE_ORDER_MARK[0] && BYTE_ORDER_MARK.equals(bytes.subarray(0, length));
  return isMarked ? bytes.subarray(length) : bytes;
}

/** How to treat a field that appears twice in one object. Only the root API accepts that. */
type Duplicates = 'rejected' | 'last-wins';

/**
 * Parses JSON that is expected to be small. Larger input is first checked against the limits, so that parsing cannot
 * block the event loop for long.
 */
export function parseJson(bytes: Buffer, duplicates: Duplicates = 'rejected'): ParsedJson {
  if (!isUtf8(bytes)) return MALFORMED;
  if (bytes.length > SMALL_BYTES) {
    const reader = new JsonReader(bytes);
    reader.skipValue();
    reader.expectEnd();
    const problem = problemOf(reader, reader.values);
    if (problem !== undefined) return problem;
  }
  return parseText(bytes.toString(), duplicates);
}

/**
 * Returns whether the bytes are valid JSON. If `findEnds` has scanned the bytes, pass the result of that scan as
 * `ends`.
 */
export function isJson(bytes: Buffer, ends?: KnownEnds): boolean {
  const reader = new JsonReader(bytes, ends);
  reader.skipValue();
  reader.expectEnd();
  return reader.problem === undefined && isUtf8(bytes);
}

/** JSON of this size or more is scanned in slices, because a single pass would block the event loop for too long. */
export const LARGE_BYTES = 1024 * 1024;
/** Number of bytes scanned per event loop iteration. Scanning this many takes 1 to 2 ms. */
export const SLICE_BYTES = 256 * 1024;

/**
 * Scans large JSON in slices, yielding to the event loop between slices. Resolves to an error or to the end offsets of
 * the large values. `parsePublish` uses these offsets to skip those values.
 */
export async function findEnds(bytes: Buffer): Promise<KnownEnds | JsonFailure> {
  const ends = new Map<number, KnownEnd>();
  const state = beginScan(0, ends);
  for (;;) {
    scan(bytes, state, state.at + SLICE_BYTES);
    if (state.isFinished) break;
    await setImmediate();
  }
  if (state.at >= 0) return ends;
  return state.isTooDeep ? TOO_DEEP : MALFORMED;
}

/**
 * Parses the body of a publish request, but leaves each message's `body` unparsed as a `JsonBytes` view. Messages can
 * be at the top level, in `message` or in `messages`. If `findEnds` has scanned the input, pass the result of that scan
 * as `ends`.
 */
export function parsePublish(bytes: Buffer, ends?: KnownEnds): ParsedJson {
  if (!isUtf8(bytes)) return MALFORMED;
  const outline = new Outline(bytes, ends);
  outline.read();
  const problem = problemOf(outline.reader, outline.values);
  return problem ?? outline.parse();
}

/** Parses a flow like `parsePublish`. Its error gives other advice, because several requests cannot publish one flow. */
export function parseFlow(bytes: Buffer, ends?: KnownEnds): ParsedJson {
  const parsed = parsePublish(bytes, ends);
  return parsed === TOO_MUCH ? FLOW_TOO_LARGE : parsed;
}

export function problemOf({ problem }: JsonReader, values: number): JsonFailure | undefined {
  if (problem === 'malformed') return MALFORMED;
  if (problem === 'too-deep') return TOO_DEEP;
  return problem === 'too-much' || values > VALUES_MAX ? TOO_MUCH : undefined;
}

function parseText(text: string, duplicates: Duplicates = 'rejected'): ParsedJson {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return MALFORMED;
  }
  const repeated = duplicates === 'rejected' ? findDuplicateField(text, value) : undefined;
  if (repeated === undefined) return { kind: 'json', value };
  return {
    kind: 'over-limit',
    text: `The field ${quote(repeated)} appears more than once in one JSON object. Send it only once.`,
  };
}

/** How most publish requests start. A message that has only a `body` field can be read without calling `JSON.parse`. */
const BODY_FIRST = Buffer.from('{"body":');
const MESSAGES_FIRST = Buffer.from('{"messages":');

/** The properties that can contain message bodies, in a request and in a message within the request. */
const REQUEST_NAMES = ['body', 'message', 'messages'] as const;
const MESSAGE_NAMES = ['body'] as const;

type BodyNames = typeof REQUEST_NAMES | typeof MESSAGE_NAMES;

/** Up to this many bytes, a loop copies faster than a native call. */
const LOOP_BYTES_MAX = 128;

/** Copies a range of bytes to offset `at` of `target`, and returns the offset at which the copy ends. */
function copyTo(target: Buffer, at: number, { bytes, start, end }: BytePiece): number {
  if (end - start > LOOP_BYTES_MAX) bytes.copy(target, at, start, end);
  else for (let from = start; from < end; from += 1) target[at + from - start] = bytes[from] ?? 0;
  return at + end - start;
}

/** Parses JSON with each of `bodies` replaced by its index. */
export function parseWithout(bytes: Buffer, bodies: readonly JsonBytes[]): ParsedJson {
  if (bodies.length === 0) return parseText(bytes.toString());
  const digitsMax = String(bodies.length).length;
  const text = Buffer.allocUnsafe(
    bodies.reduce((sum, { length }) => sum - length + digitsMax, bytes.length),
  );
  let [at, copiedTo, index] = [0, 0, 0];
  for (const { start, end } of bodies) {
    at = copyTo(text, at, new BytePiece(bytes, copiedTo, start));
    const digits = String(index);
    for (let digit = 0; digit < digits.length; digit += 1)
      text[at + digit] = digits.charCodeAt(digit);
    at += digits.length;
    copiedTo = end;
    index += 1;
  }
  const end = copyTo(text, at, new BytePiece(bytes, copiedTo, bytes.length));
  return parseText(text.toString('utf8', 0, end));
}

/** Parses the JSON of a publish request with each message body temporarily replaced by its index. */
class Outline {
  readonly reader: JsonReader;
  readonly #bytes: Buffer;
  readonly #bodies: JsonBytes[] = [];
  /** Whether the input is a single message rather than a list. */
  #isOne = false;
  /** Number of JSON values inside message bodies. They are not parsed, so they do not count toward `VALUES_MAX`. */
  #valuesLeftOut = 0;
  /**
   * Counts the parts of the input that need `JSON.parse`. The count stays 0 if each message has only a `body` field and
   * the only other property is a leading `messages`.
   */
  #others = 0;

  constructor(bytes: Buffer, ends?: KnownEnds) {
    this.#bytes = bytes;
    this.reader = new JsonReader(bytes, ends);
  }

  /** Number of JSON values read, not counting those inside message bodies. */
  get values(): number {
    return this.reader.values - this.#valuesLeftOut;
  }

  read(): void {
    const { reader } = this;
    if (reader.takeBytes(MESSAGES_FIRST)) {
      this.#messages();
      this.#restOf(REQUEST_NAMES);
    } else if (reader.takeBytes(BODY_FIRST)) {
      this.#isOne = true;
      this.#body();
      this.#restOf(REQUEST_NAMES);
    } else if (reader.take(Byte.openBrace)) {
      this.#others += 1;
      if (!reader.take(Byte.closeBrace)) this.#membersOf(REQUEST_NAMES);
    } else {
      this.#others += 1;
      reader.skipValue();
    }
    reader.expectEnd();
  }

  /** Parses the JSON without the message bodies, then puts the bodies back in place. */
  parse(): ParsedJson {
    const bodies = this.#bodies;
    if (this.#others === 0) {
      const messages = bodies.map((body) => ({ body }));
      return { kind: 'json', value: this.#isOne ? messages[0] : { messages } };
    }
    const parsed = parseWithout(this.#bytes, bodies);
    if (parsed.kind === 'json') this.#fill(parsed.value);
    return parsed;
  }

  #fill(value: unknown): void {
    if (!isObject(value)) return;
    this.#fillOne(value);
    const { message: one, messages } = value;
    if (isObject(one)) this.#fillOne(one);
    if (!Array.isArray(messages)) return;
    for (const message of messages) if (isObject(message)) this.#fillOne(message);
  }

  #fillOne(message: Record<string, unknown>): void {
    const { body } = message;
    if (typeof body === 'number') message['body'] = this.#bodies[body];
  }

  #messages(): void {
    const { reader } = this;
    if (!reader.take(Byte.openBracket)) return this.#other();
    if (reader.take(Byte.closeBracket)) return undefined;
    let count = 0;
    do {
      count += 1;
      if (count > MESSAGES_PER_CALL_MAX) return reader.failTooMuch();
      this.#message();
    } while (reader.take(Byte.comma));
    return reader.expect(Byte.closeBracket);
  }

  #message(): void {
    const { reader } = this;
    if (reader.takeBytes(BODY_FIRST)) {
      this.#body();
      return this.#restOf(MESSAGE_NAMES);
    }
    if (!reader.take(Byte.openBrace)) return this.#other();
    this.#others += 1;
    return reader.take(Byte.closeBrace) ? undefined : this.#membersOf(MESSAGE_NAMES);
  }

  /** Reads the rest of an object after the first property. */
  #restOf(names: BodyNames): void {
    const { reader } = this;
    if (reader.take(Byte.comma)) this.#membersOf(names);
    else reader.expect(Byte.closeBrace);
  }

  /** Reads properties until the end of the object. */
  #membersOf(names: BodyNames): void {
    const { reader } = this;
    let count = 0;
    do {
      count += 1;
      if (count > FIELDS_MAX) return reader.failTooMuch();
      this.#others += 1;
      this.#member(reader.takeName(names));
    } while (reader.take(Byte.comma));
    return reader.expect(Byte.closeBrace);
  }

  #member(name: BodyNames[number] | undefined): void {
    if (name === 'body') this.#body();
    else if (name === 'messages') this.#messages();
    else if (name === 'message') this.#message();
    else this.#other();
  }

  /** Skips a value that `parse` will decode later. */
  #other(): void {
    this.#others += 1;
    this.reader.skipValue();
  }

  #body(): void {
    const { reader } = this;
    reader.peek();
    const { at: start, values } = reader;
    reader.skipValue();
    this.#valuesLeftOut += reader.values - values - 1;
    this.#bodies.push(new JsonBytes(this.#bytes, start, reader.at));
  }
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
