import type { IncomingMessage } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { type V1Endpoint, headers } from '@rrmq/contract';
import { BYTES_CODING, splitPayload } from '@rrmq/contract/internal';
import { quote } from '../replies/error-text.ts';
import { ErrorReply, invalidBody } from '../replies/reply.ts';
import { hasBody } from '../wire/request-body.ts';
import type { KnownEnds } from './json-reader.ts';
import {
  JsonBytes,
  LARGE_BYTES,
  type ParsedJson,
  SLICE_BYTES,
  findEnds,
  isJson,
  isObject,
  parseFlow,
  parseJson,
  parsePublish,
  stripBom,
} from './parse-json.ts';
import { parseSettle, settleShapes } from './parse-settle.ts';

/** A decoded request body. */
export type Content =
  | { readonly kind: 'json'; readonly value: unknown; readonly bodies?: TrailingBodies }
  /** The raw bytes of one message body. */
  | { readonly kind: 'raw'; readonly bytes: Buffer; readonly contentType: string };

/** Message bodies that were sent as raw bytes after the JSON. See `BYTES_CODING`. */
export interface TrailingBodies {
  readonly bytes: Buffer;
  /** Start offsets of the bodies that are valid JSON. Set only if the bodies have already been scanned. */
  readonly json?: ReadonlySet<number>;
}

export const JSON_TYPE = 'application/json';
export const OCTETS_TYPE = 'application/octet-stream';

const ANY_JSON = /^application\/(?:[\w.-]+\+)?json *(?:;|$)/i;
/**
 * In a publish request, only `application/json` means that the request body is a message object or a list of message
 * objects. A body of any other JSON type is published as one raw message.
 */
const PLAIN_JSON = /^application\/json *(?:;|$)/i;
/** NDJSON, with one message per line. */
export const LINES_TYPE = 'application/x-ndjson';

const NDJSON = /^application\/(?:x-)?(?:nd-?json|jsonl)(?:ines)? *(?:;|$)/i;
/** The content type that curl sends by default. Users almost never mean to send this type, so it is rejected. */
const FORM = /^application\/x-www-form-urlencoded *(?:;|$)/i;

const NOT_JSON = new ErrorReply(
  'unsupported-media-type',
  'The Content-Type is missing or not supported. Send the body with "Content-Type: application/json".',
);
const MALFORMED_JSON = new ErrorReply(
  'malformed-json',
  'The request body is not valid JSON. Check the syntax, and make sure the body is encoded as UTF-8.',
);
const NO_BODY = invalidBody(
  'The request body is empty. Send a message as JSON, or send raw bytes with a Content-Type header.',
);
const WRONG_LENGTH = invalidBody(
  `A body with "Content-Encoding: ${BYTES_CODING}" must start with a line that gives the length of the JSON part in bytes.`,
);

const typeOf = (request: IncomingMessage): string => request.headers['content-type'] ?? OCTETS_TYPE;

const codingOf = (request: IncomingMessage): string =>
  request.headers['content-encoding']?.trim().toLowerCase() ?? 'identity';

export const hasLines = (row: V1Endpoint, request: IncomingMessage): boolean =>
  row.linesReply !== undefined && NDJSON.test(typeOf(request));

/**
 * Rejects unsupported content types and encodings. Compressed bodies are rejected because consumers would not know how
 * to decode such bodies.
 */
export function checkContent(
  { body, rawBody }: V1Endpoint,
  request: IncomingMessage,
): ErrorReply | undefined {
  if (typeof body !== 'object') return undefined;
  const type = typeOf(request);
  const coding = codingOf(request);
  if (coding !== 'identity' && !(rawBody && coding === BYTES_CODING && PLAIN_JSON.test(type))) {
    const detail = `Content-Encoding ${quote(coding)} is not supported for this request. Send the body unencoded.`;
    const taken = rawBody ? [headers.acceptEncoding, BYTES_CODING] : [];
    return new ErrorReply('unsupported-media-type', detail, taken);
  }
  const isAccepted = rawBody ? !FORM.test(type) : ANY_JSON.test(type);
  return isAccepted || !hasBody(request) ? undefined : NOT_JSON;
}

type Parser = (json: Buffer, ends?: KnownEnds) => ParsedJson;

/** Returns whether the requests of an endpoint can contain messages. */
export const carriesBodies = (name: string, row: V1Endpoint): boolean =>
  (row.rawBody ?? row.keepsBody ?? settleShapes[name]) !== undefined;

/** Returns the parser for an endpoint's JSON, which leaves the values that must be stored byte for byte unparsed. */
export function parserOf(name: string, row: V1Endpoint): Parser {
  const shape = settleShapes[name];
  if (shape !== undefined) return (json, ends) => parseSettle(json, shape, ends);
  if (name === 'publishFlow') return parseFlow;
  return (row.rawBody ?? row.keepsBody) ? parsePublish : (json) => parseJson(json);
}

/**
 * Decodes the body of a `/v1` request. An empty body becomes `{}`. Large JSON is scanned in slices to avoid blocking
 * the event loop.
 */
export function decodeContent(
  row: V1Endpoint,
  parse: Parser,
  request: IncomingMessage,
  bytes: Buffer,
): Content | ErrorReply | Promise<Content | ErrorReply> {
  const contentType = typeOf(request);
  if (row.rawBody && !PLAIN_JSON.test(contentType)) {
    const isEmpty = bytes.length === 0 && request.headers['content-type'] === undefined;
    return isEmpty ? NO_BODY : { kind: 'raw', bytes, contentType };
  }
  const parts = codingOf(request) === BYTES_CODING ? splitPayload(bytes) : { json: bytes };
  if (parts === undefined) return WRONG_LENGTH;
  if (bytes.length < LARGE_BYTES) return decodeJson(parse, parts);
  const decoded = nextTurn.then(async () => decodeLargeJson(parse, parts));
  nextTurn = decoded.catch(() => undefined).then(async () => setImmediate());
  return decoded;
}

/**
 * Large bodies are decoded one at a time. Otherwise, a burst of them would be parsed in one iteration of the event
 * loop, and the leader would miss its heartbeats.
 */
let nextTurn: Promise<void> = Promise.resolve();

interface BodyParts {
  readonly json: Buffer;
  readonly bodies?: Buffer;
}

function decodeJson(parse: Parser, parts: BodyParts, ends?: KnownEnds): Content | ErrorReply {
  const json = stripBom(parts.json);
  if (json.length === 0) return { kind: 'json', value: {} };
  const parsed = parse(json, ends);
  if (parsed.kind !== 'json' || parts.bodies === undefined) return contentOf(parsed);
  return { ...parsed, bodies: { bytes: parts.bodies } };
}

async function decodeLargeJson(parse: Parser, parts: BodyParts): Promise<Content | ErrorReply> {
  const ends = await findEnds(stripBom(parts.json));
  // The scan cannot pause inside a long string.
  await setImmediate();
  const content = 'kind' in ends ? contentOf(ends) : decodeJson(parse, parts, ends);
  // The handler needs about as long as the parser, so it gets its own iteration of the event loop.
  await setImmediate();
  if (!('bodies' in content)) return content;
  const { bytes } = content.bodies;
  return { ...content, bodies: { bytes, json: await findJson(content.value, bytes) } };
}

export function contentOf(parsed: ParsedJson): Content | ErrorReply {
  if (parsed.kind === 'json') return parsed;
  return parsed.kind === 'malformed' ? MALFORMED_JSON : invalidBody(parsed.text);
}

/** The JSON part of a publish request, and the non-JSON message bodies that followed it, keyed by message index. */
export interface SentBodies {
  readonly body: unknown;
  readonly bodies: ReadonlyMap<number, Buffer>;
}

type Fields = Readonly<Record<string, unknown>>;

/** Splits the bytes after the JSON among the messages according to each message's `bodyBytes`. See `BYTES_CODING`. */
export function takeBodies(
  body: unknown,
  { bytes, json }: TrailingBodies,
): SentBodies | ErrorReply {
  const isMany = isObject(body) && Array.isArray(body['messages']);
  const bodies = new Map<number, Buffer>();
  let taken = 0;
  const messages: unknown[] = [];
  for (const [index, message] of messagesOf(body).entries()) {
    if (!isObject(message) || !Object.hasOwn(message, 'bodyBytes')) {
      messages.push(message);
      continue;
    }
    const { bodyBytes: size, ...rest } = message;
    const problemText = checkSize(size, rest, bytes.length - taken);
    if (problemText !== undefined) {
      return invalidBody(`${isMany ? `messages.${index}.` : ''}${problemText}`);
    }
    const sent = bytes.subarray(taken, taken + Number(size));
    const isKnown = json?.has(taken);
    taken += sent.length;
    if (declaresJson(rest) && (isKnown ?? isJson(stripBom(sent)))) {
      messages.push(withJson(rest, sent));
      continue;
    }
    bodies.set(index, sent);
    // The placeholder lets the schema validate this as a message with a binary body.
    messages.push({ ...rest, bodyBase64: '' });
  }
  if (taken < bytes.length) {
    return invalidBody(
      `The request has ${bytes.length - taken} extra bytes after the last message body. Check the bodyBytes values.`,
    );
  }
  return { body: isMany ? { ...body, messages } : messages[0], bodies };
}

/** Returns the start offsets of the bodies that are valid JSON. Scans in slices to avoid blocking the event loop. */
async function findJson(body: unknown, bytes: Buffer): Promise<ReadonlySet<number>> {
  const found = new Set<number>();
  let [taken, scanned] = [0, 0];
  for (const message of messagesOf(body)) {
    if (!isObject(message) || !Object.hasOwn(message, 'bodyBytes')) continue;
    const size = Number(message['bodyBytes']);
    // `takeBodies` reports the error later.
    if (checkSize(size, message, bytes.length - taken) !== undefined) break;
    if (declaresJson(message)) {
      const sent = stripBom(bytes.subarray(taken, taken + size));
      const ends = size > SLICE_BYTES ? await findEnds(sent) : undefined;
      if ((ends === undefined || !('kind' in ends)) && isJson(sent, ends)) found.add(taken);
      scanned += size;
    }
    taken += size;
    if (scanned < SLICE_BYTES) continue;
    scanned = 0;
    await setImmediate();
  }
  return found;
}

/** Returns an error message if `bodyBytes` is invalid. `left` is the number of bytes that remain. */
function checkSize(size: unknown, message: Fields, left: number): string | undefined {
  if (typeof size !== 'number' || !Number.isInteger(size) || size < 0) {
    return 'bodyBytes must be a non-negative integer.';
  }
  if (Object.hasOwn(message, 'bodyBase64')) {
    return 'bodyBytes cannot be combined with bodyBase64.';
  }
  return size > left
    ? `bodyBytes exceeds the ${left} bytes that remain in the request.`
    : undefined;
}

/** Returns the message as if its body had been sent inline in the JSON. */
function withJson(message: Fields, sent: Buffer): Fields {
  const { contentType: _, ...rest } = message;
  const start = sent.length - stripBom(sent).length;
  return { ...rest, body: new JsonBytes(sent, start, sent.length) };
}

const messagesOf = (body: unknown): readonly unknown[] =>
  isObject(body) && Array.isArray(body['messages']) ? (body['messages'] as unknown[]) : [body];

/**
 * Returns whether a message's raw bytes have the JSON content type. Returns `false` if the message also has a `body`
 * field, which the schema rejects later.
 */
const declaresJson = (message: Fields): boolean =>
  message['contentType'] === JSON_TYPE && !Object.hasOwn(message, 'body');
