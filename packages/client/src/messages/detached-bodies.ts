import { type DeliveryBody, encodeLengthLine } from '@rrmq/contract/internal';
import type { Parse } from '../common/exact-json.ts';
import { concatBytes, decodeUtf8, encodeBase64, encodeUtf8 } from '../platform/bytes.ts';
import { parseJson } from '../transport/reply.ts';

/** A delivery's position in a batch of messages that were leased together under one token. */
export interface RunPosition {
  readonly run: string;
  /** Zero-based index in the batch. */
  readonly position: number;
}

export type ReceivedMessage = DeliveryBody & {
  readonly at?: RunPosition;
  /** Size of the body if it is sent as raw bytes after the JSON. `takeBodies` then sets either `body` or `bytes`. */
  readonly bodyBytes?: number | undefined;
  /** A view of the response that holds a binary or large body. Such a body is decoded just before it is used. */
  bytes?: Uint8Array | undefined;
};

export const JSON_TYPE = 'application/json';

/**
 * A JSON body with at least this many characters or bytes is handled separately from the rest of its message. The body
 * is then encoded only once, and is parsed only when it is needed.
 */
export const LARGE_BODY = 4096;

/**
 * Small JSON bodies are parsed together, in groups of about this size. Parsing each body alone is a third slower. So is
 * parsing a whole response, because V8 allocates fresh memory pages for each large string.
 */
const GROUP_BYTES = 32_768;

/**
 * Marks the place in a message's JSON where a separately stored body belongs. The marker is unambiguous because JSON
 * always escapes this character.
 */
export const BODY_PLACEHOLDER = '\0';

/** Number of characters that the `bodyBase64` field name and its punctuation add to the JSON. */
const FIELD_CHARS = 15;

/** A binary or large message body that is stored separately from the message's JSON. */
export interface DetachedBody {
  readonly bytes: Uint8Array;
  /** Whether the bytes are UTF-8 JSON. */
  readonly isJson: boolean;
}

/** Serialized messages with a placeholder for each detached body, and those bodies in the same order. */
export interface MessagesText {
  readonly text: string;
  readonly detached: readonly DetachedBody[];
}

/** Shared empty array for the common case of small JSON messages, which have no detached body. */
export const NO_DETACHED: readonly DetachedBody[] = [];

/**
 * Returns the length that the messages would have as plain JSON. For separately stored JSON bodies, it counts bytes
 * instead of characters.
 */
export function charsOf({ text, detached }: MessagesText): number {
  let chars = text.length;
  for (const { bytes, isJson } of detached) {
    chars += FIELD_CHARS + (isJson ? bytes.length : Math.ceil(bytes.length / 3) * 4);
  }
  return chars;
}

/** Encodes the messages as plain JSON, with the detached bodies inlined. */
export function encodeInline({ text, detached }: MessagesText): string {
  if (detached.length === 0) return text;
  return fill(text, detached, ({ bytes, isJson }) =>
    isJson ? `"body":${decodeUtf8(bytes)}` : `"bodyBase64":"${encodeBase64(bytes)}"`,
  );
}

/** Encodes the messages in the binary format (`BYTES_CODING`), in which the detached bodies follow the JSON. */
export function encodeDetached({ text, detached }: MessagesText): Uint8Array | Uint8Array[] {
  const filled = fill(text, detached, ({ bytes: { length }, isJson }) =>
    isJson ? `"bodyBytes":${length},"contentType":"application/json"` : `"bodyBytes":${length}`,
  );
  const json = encodeUtf8(filled);
  const chunks: Uint8Array[] = [encodeLengthLine(json.length), json];
  let bodyBytes = 0;
  for (const { bytes } of detached) {
    chunks.push(bytes);
    bodyBytes += bytes.length;
  }
  // Copying a small body costs less than writing it separately.
  return bodyBytes < LARGE_BODY * detached.length ? concatBytes(chunks) : chunks;
}

function fill(
  text: string,
  detached: readonly DetachedBody[],
  fieldOf: (body: DetachedBody) => string,
): string {
  const [first = '', ...parts] = text.split(BODY_PLACEHOLDER);
  return detached.reduce((all, body, index) => all + fieldOf(body) + (parts[index] ?? ''), first);
}

/**
 * Attaches each raw body to its message. The bodies follow the JSON in the response. Returns `false` if the sizes do not
 * add up or a body is malformed.
 */
export function takeBodies(
  messages: readonly ReceivedMessage[],
  bodies: Uint8Array,
  parse: Parse,
): boolean {
  const group = new JsonGroup();
  let taken = 0;
  for (const message of messages) {
    const { bodyBytes: size } = message;
    if (typeof size !== 'number') continue;
    if (!(size >= 0)) return false;
    const bytes = bodies.subarray(taken, taken + size);
    taken += size;
    if (message.contentType !== JSON_TYPE || size >= LARGE_BODY) message.bytes = bytes;
    else if (group.add(message, bytes) >= GROUP_BYTES && !group.parse(parse)) return false;
  }
  return taken === bodies.length && group.parse(parse);
}

const [OPEN_BRACKET, COMMA, CLOSE_BRACKET] = [0x5b, 0x2c, 0x5d];

/** The memory in which a group is assembled. Groups never overlap, because they are filled and parsed synchronously. */
let groupMemory: Uint8Array | undefined;

/** Joins small JSON bodies into one array, so that a single call decodes and parses all of them. */
class JsonGroup {
  readonly #memory = (groupMemory ??= new Uint8Array(GROUP_BYTES + LARGE_BODY + 1));
  #messages: ReceivedMessage[] = [];
  #length = 0;

  /** Adds the body of a message, and returns the size of the group in bytes. */
  add(message: ReceivedMessage, bytes: Uint8Array): number {
    this.#memory[this.#length] = this.#length === 0 ? OPEN_BRACKET : COMMA;
    this.#memory.set(bytes, this.#length + 1);
    this.#messages.push(message);
    return (this.#length += 1 + bytes.length);
  }

  /** Sets the `body` of each message and empties the group. Returns `false` if a body is malformed. */
  parse(parseText: Parse): boolean {
    const messages = this.#messages;
    if (messages.length === 0) return true;
    this.#memory[this.#length] = CLOSE_BRACKET;
    const values = parseJson(decodeUtf8(this.#memory.subarray(0, this.#length + 1)), parseText);
    this.#messages = [];
    this.#length = 0;
    if (!Array.isArray(values) || values.length !== messages.length) return false;
    let index = 0;
    for (const message of messages) message.body = values[index++];
    return true;
  }
}
