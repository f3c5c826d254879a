import { types } from 'node:util';
import {
  type DeliveryBody,
  type DeliveryRun,
  type PublishedBody,
  type PublishedRanges,
  type ReceiveBody,
  type ReceivedRuns,
  type SettleBody,
  type SettledBody,
  tokenOfPart,
} from '@rrmq/contract';
import { type ReplyBody, parseJson } from '../calls/reply.ts';
import {
  BODY_PLACEHOLDER,
  type MessagesText,
  NONE_APART,
  type ReceivedMessage,
  takeBodies,
} from './bodies-apart.ts';
import { encodeJson, isPlain } from './body-json.ts';
import { decodeUtf8, encodeUtf8 } from './utf8.ts';

/** JSON from here on is kept, sent and received apart from the text of its message: it is encoded once, and by itself. */
const LARGE_CHARS = 4096;

/**
 * The bodies of the calls that carry messages, written and read here and nowhere else. Texts are put together from parts
 * that are made once, and of an answer only its form is looked at: a schema for each message would cost more than all
 * the rest.
 */

const JSON_TYPE = 'application/json';

/** What a message may have beside its body. */
export interface MessageFields {
  /** Messages of one key are delivered one at a time, in order, unless the topic allows more. 1 to 256 bytes. */
  readonly key?: string | undefined;
  /** 0 to 9, the highest one is received first. Default 4. */
  readonly priority?: number | undefined;
  /** How long the message rests before it is ready, in ms; up to a year. */
  readonly delayMs?: number | undefined;
  /** Or until when, as RFC 3339. */
  readonly deliverAt?: string | Date | undefined;
  /** How long the message lives, in ms; up to a year. Default: the topic's. */
  readonly ttlMs?: number | undefined;
  /** Published once per topic, as long as it is remembered: see `dedupMs` of the topic. 1 to 256 bytes. */
  readonly dedupId?: string | undefined;
  /** Names and values for consumers and people. */
  readonly attributes?: Readonly<Record<string, string>> | undefined;
  /** Content type of a body that is bytes. Default `application/octet-stream`. */
  readonly contentType?: string | undefined;
}

/** One of several messages to be published. */
export interface NewMessage<Body = unknown> extends MessageFields {
  readonly body: Body;
}

/** What became of one published message. */
export type PublishReceipt = PublishedBody['messages'][number];

/** What came of one settlement. */
export type Settlement = SettledBody['settled'][number];

/** What came of a receive. */
export interface ReceivedText {
  readonly settled: readonly Settlement[];
  readonly messages: readonly ReceivedMessage[];
  /** The topic's `maxFailures`, from nodes that tell what was only fetched from what has failed. */
  readonly maxFailures: number | undefined;
}

/**
 * One new message. A body that is no bytes is JSON; `name` stands for it in errors.
 * @throws {RrmqError} `invalid-body` when JSON would lose something.
 */
export function encodeMessage(body: unknown, fields: MessageFields, name = 'body'): MessagesText {
  const given = bytesOf(body);
  if (given !== undefined) {
    const text = `{${BODY_PLACEHOLDER}${encodeFields(fields, fields.contentType)}}`;
    // A copy: its owner may write into it afterwards.
    return { text, apart: [{ bytes: Buffer.from(given), isJson: false }] };
  }
  const json = encodeJson(name, body);
  const rest = encodeFields(fields, undefined);
  if (json.length < LARGE_CHARS) return { text: `{"body":${json}${rest}}`, apart: NONE_APART };
  const apart = [{ bytes: encodeUtf8(json), isJson: true }];
  return { text: `{${BODY_PLACEHOLDER}${rest}}`, apart };
}

/**
 * The fields that say a body in a call that is encoded as a whole.
 * @throws {RrmqError} `invalid-body` when JSON would lose something.
 */
export function contentOf(body: unknown, contentType: string | undefined) {
  const bytes = bytesOf(body);
  if (bytes === undefined) return { body: JSON.parse(encodeJson('body', body)) as unknown };
  return withoutUndefined({ bodyBase64: bytes.toString('base64'), contentType });
}

/** A time in RFC 3339. An invalid date goes as its words: the node refuses them, and says why. */
export const timeOf = (time: string | Date): string =>
  typeof time === 'string' || Number.isNaN(time.getTime()) ? String(time) : time.toISOString();

type Defined<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

export const withoutUndefined = <Fields extends object>(fields: Fields): Defined<Fields> =>
  Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined),
  ) as Defined<Fields>;

/** A body that is bytes or numbers of any kind, as a `Buffer` over the same memory; `undefined` for any other body. */
function bytesOf(body: unknown): Buffer | undefined {
  if (typeof body !== 'object' || body === null) return undefined;
  if (ArrayBuffer.isView(body)) return Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  return types.isAnyArrayBuffer(body) ? Buffer.from(body) : undefined;
}

/**
 * Encodes several messages, with commas between them, in a fraction of the time that `encodeMessage` takes: `undefined`
 * unless all have a body only, and one that JSON can say for sure.
 */
export function encodeBodies(messages: readonly NewMessage[]): string | undefined {
  return messages.every(isBodyOnly) ? JSON.stringify(messages).slice(1, -1) : undefined;
}

function isBodyOnly(message: NewMessage): boolean {
  // What a class adds is not seen by a look at the names.
  if (Object.getPrototypeOf(message) !== Object.prototype) return false;
  for (const name in message) if (name !== 'body') return false;
  return isPlain(message.body);
}

/** The fields that are there, each with a comma before it. */
function encodeFields(fields: MessageFields, contentType: string | undefined): string {
  const { key, priority, delayMs, deliverAt, ttlMs, dedupId, attributes } = fields;
  let text = '';
  if (key !== undefined) text += `,"key":${encodeText(key)}`;
  if (priority !== undefined) text += `,"priority":${encodeNumber(priority)}`;
  if (delayMs !== undefined) text += `,"delayMs":${encodeNumber(delayMs)}`;
  if (deliverAt !== undefined) text += `,"deliverAt":${encodeText(deliverAt)}`;
  if (ttlMs !== undefined) text += `,"ttlMs":${encodeNumber(ttlMs)}`;
  if (dedupId !== undefined) text += `,"dedupId":${encodeText(dedupId)}`;
  if (attributes !== undefined) text += `,"attributes":${encodeJson('attributes', attributes)}`;
  if (contentType !== undefined) text += `,"contentType":${encodeText(contentType)}`;
  return text;
}

/** What is no text must not spoil that of the whole request: the node refuses `null`, and says why. */
function encodeText(value: string | Date): string {
  const text: string | undefined = JSON.stringify(value);
  return text ?? 'null';
}

/** What is no number must not spoil the text: the node refuses `null`, and says why. */
function encodeNumber(value: number): string {
  return Number.isFinite(value) ? String(value) : 'null';
}

/** The body of a publish of messages that `encodeMessage` made, with commas between them. */
export function encodePublish(messages: string): string {
  return `{"messages":[${messages}]}`;
}

/**
 * Reads the short answer and the long one, which older nodes give to everybody. `undefined`: this is no answer to a
 * publish of `count` messages.
 */
export function decodePublished(text: string, count: number): PublishReceipt[] | undefined {
  const reply = parseJson(text) as Partial<PublishedBody & PublishedRanges> | null | undefined;
  const { messages, ranges } = reply ?? {};
  if (Array.isArray(ranges)) return receiptsOf(ranges, count);
  if (!Array.isArray(messages) || messages.length !== count) return undefined;
  return messages.every(isReceipt) ? messages : undefined;
}

function receiptsOf(
  ranges: PublishedRanges['ranges'],
  count: number,
): PublishReceipt[] | undefined {
  const receipts: PublishReceipt[] = [];
  for (const range of ranges) {
    if (!isReceipt(range) || !(receipts.length + range.count <= count)) return undefined;
    const { id: firstId, publishedAt, duplicate } = range;
    const topic = firstId.slice(0, firstId.lastIndexOf('-') + 1);
    const end = range.sequence + range.count;
    for (let { sequence } = range; sequence < end; sequence++) {
      const id = `${topic}${sequence}`;
      // Not by `...`: that takes several times as long.
      receipts.push(
        publishedAt === undefined
          ? { id, sequence, duplicate }
          : { id, sequence, publishedAt, duplicate },
      );
    }
  }
  return receipts.length === count ? receipts : undefined;
}

function isReceipt(receipt: PublishReceipt | null): boolean {
  return typeof receipt?.id === 'string' && typeof receipt.sequence === 'number';
}

/** The body of a settle, and of the `settle` of a receive. */
export function encodeSettle(settle: SettleBody): string {
  return JSON.stringify(settle);
}

/** The body of a receive, and what it settles before. */
export function encodeReceive(
  receive: Pick<ReceiveBody, 'max' | 'waitMs'> & { readonly leaseMs: number | undefined },
  settle: SettleBody | undefined,
): string {
  return JSON.stringify({ ...receive, settle });
}

/** What came of `count` deliveries. `undefined`: this is no answer to that. */
export function decodeSettled(text: string, count: number): readonly Settlement[] | undefined {
  const reply = parseJson(text) as { readonly settled?: unknown } | null | undefined;
  return settledOf(reply?.settled, count);
}

/** `undefined`: this is no answer to a receive that settles `count` deliveries. */
export function decodeReceived(answer: ReplyBody, count: number): ReceivedText | undefined {
  const reply = parseJson(answer.body) as Partial<ReceivedRuns> | null | undefined;
  const settled = settledOf(reply?.settled, count);
  if (settled === undefined || !Array.isArray(reply?.messages)) return undefined;
  // Not by `flatMap`: that takes six times as long.
  const messages: ReceivedMessage[] = [];
  for (const each of reply.messages) {
    if (isRun(each)) addDeliveries(each, messages);
    else messages.push(each);
  }
  const { maxFailures } = reply;
  const { bodies } = answer;
  const all = bodies === undefined ? messages : takeBodies(messages, bodies);
  return all?.every(isDelivery) === true ? { settled, messages: all, maxFailures } : undefined;
}

/** One for each delivery: the answer has one for neighbours of which it says the same. */
function settledOf(settled: unknown, count: number): readonly Settlement[] | undefined {
  if (!Array.isArray(settled)) return undefined;
  const all: Settlement[] = [];
  for (const settlement of settled as (Settlement | null)[]) {
    if (settlement === null) return undefined;
    const { count: together = 1 } = settlement;
    if (!(all.length + together <= count)) return undefined;
    for (let left = together; left > 0; left--) all.push(settlement);
  }
  return all.length === count ? all : undefined;
}

/** A run has the sizes of its bodies when they stand behind the JSON. */
interface ReceivedRun extends Omit<DeliveryRun, 'bodies'> {
  readonly bodies?: readonly unknown[];
  readonly bodyBytes?: readonly number[];
}

function isRun(message: DeliveryRun | DeliveryBody | null): message is DeliveryRun {
  const { bodies, bodyBytes, id, token } = (message ?? {}) as Partial<ReceivedRun>;
  return Array.isArray(bodies ?? bodyBytes) && typeof id === 'string' && typeof token === 'string';
}

/** The messages of a run, each as if it stood alone. */
function addDeliveries(its: ReceivedRun, messages: ReceivedMessage[]): void {
  const { sequence: first, token: run, priority, publishedAt, leaseExpiresAt } = its;
  const { bodies = [], bodyBytes = [] } = its;
  const topic = its.id.slice(0, its.id.lastIndexOf('-') + 1);
  for (let position = 0; position < bodies.length + bodyBytes.length; position++) {
    messages.push({
      id: `${topic}${first + position}`,
      sequence: first + position,
      body: bodies[position],
      bodyBytes: bodyBytes[position],
      contentType: JSON_TYPE,
      priority,
      attributes: NO_ATTRIBUTES,
      publishedAt,
      token: tokenOfPart(run, { first: position, last: position }),
      at: { run, position },
      deliveries: 1,
      failures: 0,
      leaseExpiresAt,
    });
  }
}

const NO_ATTRIBUTES: Readonly<Record<string, string>> = Object.freeze({});

function isDelivery(message: DeliveryBody | null): boolean {
  return typeof message?.id === 'string' && typeof message.token === 'string';
}

/** A message's body as it was published: bytes come back as a `Buffer`. */
export function bodyOf(message: {
  readonly contentType: string;
  readonly body?: unknown;
  readonly bodyBase64?: string;
  readonly bytes?: Buffer | undefined;
}): unknown {
  const { contentType, bodyBase64, bytes } = message;
  if (bytes !== undefined) return contentType === JSON_TYPE ? JSON.parse(decodeUtf8(bytes)) : bytes;
  return bodyBase64 === undefined ? message.body : Buffer.from(bodyBase64, 'base64');
}
