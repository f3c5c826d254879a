import type { Bytes } from '../bytes/byte-writer.ts';
import { PRIORITY_DEFAULT } from '../limits.ts';

/** Names and values, in this order. */
export type Attributes = readonly (readonly [name: string, value: string])[];

/** What a publisher says of a message, and a consumer is told. Its bytes: `message-encoding.ts`. */
export interface Said {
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

/** What a publisher says of the time of a message. */
interface Timing {
  /** How long the message rests before it is ready, in ms; 0 … `DELAY_MS_MAX`. */
  readonly delayMs: number | undefined;
  /** Until when it rests instead, in ms since the Unix epoch; not together with `delayMs`. */
  readonly deliverAt: number | undefined;
  /** Time to live, in ms; 1 … `TTL_MS_MAX`; default: the topic's. */
  readonly ttlMs: number | undefined;
}

/** What holds for a message of which nothing is said. */
export const PLAIN: Omit<Said, 'contentType'> = {
  key: undefined,
  priority: PRIORITY_DEFAULT,
  dedupId: undefined,
  attributes: [],
};

type Optional<Fields> = { readonly [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** A message to be published. */
export interface NewMessage extends Optional<Omit<Said, 'contentType'> & Timing> {
  readonly contentType: string;
  readonly body: Bytes;
}

/** A message to be published, as decoded from a command: all fields are there, so that all messages have one shape. */
export interface DecodedMessage extends Said, Timing {
  /** A view. */
  readonly body: Buffer;
}

/** When a message came, and goes. */
export interface Lifetime {
  /** The log's time, in ms since the Unix epoch. */
  readonly publishedAt: number;
  /** When its time to live is over, in ms since the Unix epoch; `undefined`: never. */
  readonly expiresAt: number | undefined;
}

/** A message in a topic. Immutable. */
export interface Message extends Said, Lifetime {
  /** Its order within the topic, from 1. */
  readonly sequence: number;
  readonly body: Buffer;
}

/** What the queue goes by when it handles a message. */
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
