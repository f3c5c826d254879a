import { isUtf8 } from 'node:buffer';
import { StringDecoder } from 'node:string_decoder';
import { type PeekedBody, beginApart } from '@rrmq/contract';
import {
  type Delivery,
  type DeliveryRun,
  type Message,
  type PeekedMessage,
  type QueueView,
  messageId,
} from '@rrmq/queue';
import { BodyPieces, type ReplyBody } from '../reply.ts';
import { JSON_TYPE } from './content.ts';
import { Byte } from './json-reader.ts';

/** From here on it is cheaper to copy bytes than to make a string of them. */
export const COPIED_BYTES_MIN = 4096;

/** So many times its own size may an answer keep in memory while it is on its way. */
const KEPT_MAX = 2;

const JSON_TYPE_TEXT = JSON.stringify(JSON_TYPE);

/** What `messageText` and `#addContent` write. */
type MessageFields = Omit<
  PeekedBody,
  'state' | 'deliveries' | 'failures' | 'history' | 'until' | 'death'
>;

interface JsonTextOptions {
  /** So much earlier than in the log do leases end for those who hold them. Default 0. */
  readonly reserveMs?: number;
  /** Whether its reader understands `BYTES_CODING`. */
  readonly isApart?: boolean;
}

/** JSON text in pieces: contents are sent as they are, JSON among JSON, not parsed and written again. */
export class JsonText {
  readonly #clocks: Clocks;
  readonly #parts: Buffer[] = [];
  readonly #reserveMs: number;
  readonly #isApart: boolean;
  /** Bodies that stand behind the JSON. */
  readonly #bodies: Buffer[] = [];
  #text = '';

  constructor(clocks: Clocks, { reserveMs = 0, isApart = false }: JsonTextOptions = {}) {
    this.#clocks = clocks;
    this.#reserveMs = reserveMs;
    this.#isApart = isApart;
  }

  add(text: string): this {
    this.#text += text;
    return this;
  }

  /** A delivery: the JSON of `deliverySchema`. */
  addDelivery(topicNumber: number, delivery: Delivery): this {
    const { message, token, deliveries, failures, leaseExpiresAt } = delivery;
    return this.#addContent(
      message,
      `${messageText(topicNumber, message, this.#clocks)},"token":"${token.toString('base64url')}","deliveries":${deliveries},"failures":${failures},"leaseExpiresAt":"${timeText(leaseExpiresAt - this.#reserveMs, this.#clocks)}"`,
    );
  }

  /** Deliveries of a run: the JSON of `deliveryRunSchema`. */
  addRun(topicNumber: number, run: DeliveryRun): this {
    const { sequence, priority, publishedAt, token, leaseExpiresAt, bodies } = run;
    const id = messageId(topicNumber, sequence);
    this.add(
      `{"id":"${id}","sequence":${sequence},"priority":${priority},"publishedAt":"${timeText(publishedAt, this.#clocks)}","token":"${token.toString('base64url')}","leaseExpiresAt":"${timeText(leaseExpiresAt - this.#reserveMs, this.#clocks)}"`,
    );
    const sizes = bodies.map(({ start, end }) => end - start);
    const isLarge = sizes.reduce((sum, size) => sum + size, 0) >= COPIED_BYTES_MIN * sizes.length;
    if (this.#isApart && isLarge) {
      for (const { bytes, start, end } of bodies) this.#bodies.push(bytes.subarray(start, end));
      return this.add(`,"bodyBytes":[${sizes.join(',')}]}`);
    }
    this.#parts.push(Buffer.from(`${this.#text},"bodies":`), listOf(bodies));
    this.#text = '}';
    return this;
  }

  /** A message that was looked at: the JSON of `peekedSchema`. With `previewBytes` its body is left out. */
  addPeeked(topicNumber: number, peeked: PeekedMessage, previewBytes?: number): this {
    const { message } = peeked;
    const rest = JSON.stringify(peekedFields(peeked, this.#clocks)).slice(1, -1);
    const fields = `${messageText(topicNumber, message, this.#clocks)},${rest}`;
    if (previewBytes === undefined) return this.#addContent(message, fields);
    return this.add(`${fields},${JSON.stringify(previewOf(message.body, previewBytes)).slice(1)}`);
  }

  /** The content comes last, behind the other fields. */
  #addContent({ contentType, body }: Message, fields: string): this {
    const isJson = contentType === JSON_TYPE;
    if (this.#isApart && (!isJson || body.length >= COPIED_BYTES_MIN)) {
      this.#bodies.push(body);
      return this.add(`${fields},"bodyBytes":${body.length}}`);
    }
    if (!isJson) return this.add(`${fields},"bodyBase64":"${body.toString('base64')}"}`);
    if (body.length < COPIED_BYTES_MIN) return this.add(`${fields},"body":${body.toString()}}`);
    this.#parts.push(Buffer.from(`${this.#text}${fields},"body":`), body);
    this.#text = '}';
    return this;
  }

  /** Whether it is in `BYTES_CODING`, and no JSON. */
  get hasBodiesApart(): boolean {
    return this.#bodies.length > 0;
  }

  /** All of it, to be sent at once. */
  finish(): ReplyBody {
    if (this.#parts.length + this.#bodies.length === 0) return this.#text;
    const json = [...this.#parts, Buffer.from(this.#text)];
    if (!this.hasBodiesApart) return sentTogether(json);
    return sentTogether([beginApart(bytesOf(json)), ...json, ...this.#bodies]);
  }
}

const bytesOf = (pieces: readonly Buffer[]): number =>
  pieces.reduce((sum, { length }) => sum + length, 0);

/**
 * Sends pieces from where they lie, unless that would keep much else in memory until a client has taken them: each may be a
 * small part of a large one.
 */
function sentTogether(pieces: readonly Buffer[]): ReplyBody {
  const length = bytesOf(pieces);
  let keptBytes = 0;
  let last: ArrayBufferLike | undefined;
  for (const { buffer } of pieces) {
    if (buffer !== last) keptBytes += buffer.byteLength;
    last = buffer;
  }
  return keptBytes <= length * KEPT_MAX ? new BodyPieces(pieces, length) : Buffer.concat(pieces);
}

/** A list of JSON values. */
function listOf(values: DeliveryRun['bodies']): Buffer {
  let size = 1;
  for (const { start, end } of values) size += 1 + end - start;
  const list = Buffer.allocUnsafe(size);
  let at = 0;
  for (const { bytes, start, end } of values) {
    list[at] = at === 0 ? Byte.openBracket : Byte.comma;
    bytes.copy(list, at + 1, start, end);
    at += 1 + end - start;
  }
  list[at] = Byte.closeBracket;
  return list;
}

function previewOf(body: Buffer, bytesMax: number): Pick<PeekedBody, 'sizeBytes' | 'preview'> {
  if (!isUtf8(body)) return { sizeBytes: body.length };
  // The decoder keeps back a character that is cut.
  return { sizeBytes: body.length, preview: new StringDecoder().write(body.subarray(0, bytesMax)) };
}

function peekedFields(
  peeked: PeekedMessage,
  clocks: Clocks,
): Omit<PeekedBody, keyof MessageFields> {
  const { state, deliveries, failures, history, until, death } = peeked;
  return {
    state,
    deliveries,
    failures,
    history: history.map(({ at, kind, reason }) => ({ at: timeText(at, clocks), kind, reason })),
    ...(until === undefined ? {} : { until: timeText(until, clocks) }),
    ...(death === undefined ? {} : { death: { ...death, at: timeText(death.at, clocks) } }),
  };
}

/**
 * What every message shows beside its content, as JSON without the last brace. Written by hand: an object that is made
 * to be turned into text costs ten times as much, and a receive gives a thousand of them.
 */
function messageText(topicNumber: number, message: Message, clocks: Clocks): string {
  const { sequence, contentType, publishedAt, key, priority } = message;
  const { attributes, expiresAt, dedupId } = message;
  const type = contentType === JSON_TYPE ? JSON_TYPE_TEXT : JSON.stringify(contentType);
  const pairs = attributes.length === 0 ? '{}' : JSON.stringify(Object.fromEntries(attributes));
  let text = `{"id":"${messageId(topicNumber, sequence)}","sequence":${sequence},"contentType":${type}`;
  if (key !== undefined) text += `,"key":${JSON.stringify(key)}`;
  text += `,"priority":${priority},"attributes":${pairs},"publishedAt":"${timeText(publishedAt, clocks)}"`;
  if (expiresAt !== undefined) text += `,"expiresAt":"${timeText(expiresAt, clocks)}"`;
  if (dedupId !== undefined) text += `,"dedupId":${JSON.stringify(dedupId)}`;
  return text;
}

/** The last two times that were asked for, the newer one first. */
let [newer, older] = [0, 0].map((ms) => ({ ms, text: new Date(ms).toISOString() }));

/** By how much the log's time is ahead of the wall clocks: people are told theirs. */
export type Clocks = Pick<QueueView, 'aheadMs'>;

/**
 * A time of the log in RFC 3339. Making the text takes 0.3 µs, and the messages of one answer were mostly published at one
 * time and are leased until another.
 */
export function timeText(logMs: number, { aheadMs }: Clocks): string {
  const ms = logMs - aheadMs;
  if (ms === newer?.ms) return newer.text;
  [newer, older] = [ms === older?.ms ? older : { ms, text: new Date(ms).toISOString() }, newer];
  return newer.text;
}
