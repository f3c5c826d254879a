import { times } from '../figures.ts';
import { createRandom, jsonBytes, makeOrders, type Order } from './orders.ts';

/** The kinds of message that benchmarks can publish: varied JSON objects, 10 KB JSON documents and 10 KB of binary data. */
export const MESSAGE_KINDS = ['orders', '10k', 'bytes'] as const;
export type MessageKind = (typeof MESSAGE_KINDS)[number];

/** A message body before serialization. */
export type Body = Order | Buffer;

/**
 * Number of distinct sample orders to cycle through. Together they take a few MB, which is more than the CPU caches
 * hold.
 */
const ORDERS = 2000;
/** Number and size of the sample documents and binary messages. */
const LARGE_MESSAGES = 200;
const LARGE_BYTES = 10_000;

/** Maximum total size of the messages that one client has in flight. Batches of large messages are shortened to fit. */
const IN_FLIGHT_BYTES_MAX = 8 * 1024 * 1024;

const SEED = 20;

/** A list of message bodies that are published round-robin. */
export class Messages {
  readonly #bodies: readonly Body[];
  /** Mean size of a body. Objects are measured as UTF-8 JSON. */
  readonly meanBytes: number;
  readonly #isJson: boolean;
  #next = 0;

  constructor(bodies: readonly Body[]) {
    this.#bodies = bodies;
    const bytes = bodies.reduce((sum, body) => sum + encodeBody(body).length, 0);
    this.meanBytes = bytes / bodies.length;
    this.#isJson = !Buffer.isBuffer(bodies[0]);
  }

  /** Returns the next body, wrapping around after the last one. */
  next(): Body {
    const body = this.#bodies[this.#next];
    if (body === undefined) throw new RangeError('The list of message bodies is empty.');
    this.#next = (this.#next + 1) % this.#bodies.length;
    return body;
  }

  /** Limits `count` to the number of messages that fit within the in-flight byte limit. Returns at least 1. */
  fit(count: number): number {
    return Math.max(1, Math.min(count, this.countOf(IN_FLIGHT_BYTES_MAX)));
  }

  /** Returns how many average-sized messages fit in `bytes`. */
  countOf(bytes: number): number {
    return Math.floor(bytes / this.meanBytes);
  }

  /** Deserializes a body, as an application must do when its queue delivers raw bytes. */
  decode(bytes: Uint8Array): unknown {
    if (!this.#isJson) return bytes;
    const { buffer, byteOffset, length } = bytes;
    return JSON.parse(Buffer.from(buffer, byteOffset, length).toString());
  }
}

/** Serializes a body for a system that accepts only raw bytes. */
export function encodeBody(body: Body): Buffer {
  if (Buffer.isBuffer(body)) return body;
  return Buffer.from(JSON.stringify(body));
}

/** The payload of a job in a queue that stores only JSON objects. */
export type JobData = { readonly body: Body } | { readonly base64: string };

export const toJobData = (body: Body): JobData =>
  Buffer.isBuffer(body) ? { base64: body.toString('base64') } : { body };

export const fromJobData = (data: JobData): Body =>
  'base64' in data ? Buffer.from(data.base64, 'base64') : data.body;

const BODIES: Record<MessageKind, () => Body[]> = {
  orders: () => makeOrders(ORDERS, SEED),
  '10k': () => times(LARGE_MESSAGES, (at) => makeDocument(LARGE_BYTES, at + 1)),
  bytes: makeBinaries,
};

const cache = new Map<MessageKind, Messages>();

/** Returns the sample messages of the given kind. The result is cached. */
export function messagesOf(kind: MessageKind): Messages {
  const messages = cache.get(kind) ?? new Messages(BODIES[kind]());
  cache.set(kind, messages);
  return messages;
}

/** Generates a document whose JSON is exactly `bytes` long. */
function makeDocument(bytes: number, number: number): Order {
  const document = { export: number, orders: [] as Order[], end: '' };
  let left = bytes - jsonBytes(document);
  // Every order is larger than 200 bytes, so this generates enough of them.
  for (const order of makeOrders(Math.ceil(bytes / 200), SEED + number)) {
    const size = jsonBytes(order) + 1;
    if (size > left) continue;
    left -= size;
    document.orders.push(order);
  }
  // Add one byte of padding, because there is no comma before the first order.
  return { ...document, end: '.'.repeat(left + 1) };
}

function makeBinaries(): Buffer[] {
  const random = createRandom(SEED);
  return times(LARGE_MESSAGES, () => Buffer.from(times(LARGE_BYTES, () => random.upTo(256))));
}
