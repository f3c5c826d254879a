import type { Bytes } from '../bytes/byte-writer.ts';
import { PRIORITY_DEFAULT } from '../limits.ts';

/** Names and values, in this order. */
export type Attributes = readonly (readonly [name: string, value: string])[];

/** The fields that a publisher sets and a consumer sees. Their bytes: `message-encoding.ts`. */
export interface MessageFields {
  readonly contentType: string;
  /** Messages of one key are delivered one at a time, in order; 1 … `KEY_BYTES_MAX` bytes. */
  readonly key: string | undefined;
  /** 0 … `PRIORITY_MAX`; default `PRIORITY_DEFAULT`. */
  readonly priority: number;
  /** Published once per topic while it is remembered; 1 … `KEY_BYTES_MAX` bytes. */
  readonly dedupId: string | undefined;
  /** At most `ATTRIBUTES_MAX`, with `ATTRIBUTES_BYTES_MAX` bytes of names and values; in this order. */
  readonly attributes: Attributes;
}

/** When a message becomes ready, and when it expires. */
interface Timing {
  /** How long the message rests before it is ready, in ms; 0 … `DELAY_MS_MAX`. */
  readonly delayMs: number | undefined;
  /** Until when it rests instead, in ms since the Unix epoch; not together with `delayMs`. */
  readonly deliverAt: number | undefined;
  /** Time to live, in ms; 1 … `TTL_MS_MAX`; default: the topic's. */
  readonly ttlMs: number | undefined;
}

/** The defaults of the optional fields. */
export const PLAIN: Omit<MessageFields, 'contentType'> = {
  key: undefined,
  priority: PRIORITY_DEFAULT,
  dedupId: undefined,
  attributes: [],
};

type Optional<Fields> = { readonly [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** A message to be published. */
export interface NewMessage extends Optional<Omit<MessageFields, 'contentType'> & Timing> {
  readonly contentType: string;
  readonly body: Bytes;
}

/** A message to be published, as decoded from a command: all fields are there, so that all messages have one shape. */
export interface DecodedMessage extends MessageFields, Timing {
  /** A view. */
  readonly body: Buffer;
}

export interface Lifetime {
  /** The log's time, in ms since the Unix epoch. */
  readonly publishedAt: number;
  /** When its time to live is over, in ms since the Unix epoch; `undefined`: never. */
  readonly expiresAt: number | undefined;
}

/** A message in a topic. Immutable. */
export interface Message extends MessageFields, Lifetime {
  /** Its order within the topic, from 1. */
  readonly sequence: number;
  readonly body: Buffer;
}

/** What the queue needs to know of a message, without its content. */
export interface MessageMeta {
  readonly sequence: number;
  readonly key: string | undefined;
  readonly priority: number;
  /** Size of the message's body, in bytes. */
  readonly bytes: number;
  readonly expiresAt: number | undefined;
  readonly dedupId: string | undefined;
}

export function metaOf(message: Message): MessageMeta {
  const { sequence, key, priority, body, expiresAt, dedupId } = message;
  return { sequence, key, priority, bytes: body.length, expiresAt, dedupId };
}

export type MessageState = 'ready' | 'leased' | 'delayed' | 'dead';

/** Size of all names and values, in UTF-8. */
export function attributeBytesOf(attributes: Attributes): number {
  let bytes = 0;
  for (const [name, value] of attributes)
    bytes += Buffer.byteLength(name) + Buffer.byteLength(value);
  return bytes;
}
