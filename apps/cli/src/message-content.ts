import { isUtf8 } from 'node:buffer';
import type { Delivery } from '@rrmq/client';

export const MESSAGE_STATES = ['ready', 'leased', 'delayed', 'dead'] as const;

export type MessageState = (typeof MESSAGE_STATES)[number];

/** A body as text: a string as it is, other JSON serialized, bytes as UTF-8 or else in base64. */
export function textOf(body: unknown): string {
  if (typeof body === 'string') return body;
  if (!Buffer.isBuffer(body)) return JSON.stringify(body);
  return isUtf8(body) ? body.toString('utf8') : body.toString('base64');
}

/** A message as a record: what is `undefined` is left out, and bytes stand as `bodyBase64`, as in the HTTP API. */
export type MessageRecord<Message> = Omit<Message, 'body'> & {
  readonly body?: unknown;
  readonly bodyBase64?: string;
};

export function recordOf<Message extends { readonly body: unknown }>(
  message: Message,
): MessageRecord<Message> {
  const { body, ...fields } = message;
  return Buffer.isBuffer(body)
    ? { ...fields, bodyBase64: body.toString('base64') }
    : { ...fields, body };
}

/** The message of a delivery, without its lease. */
export function deliveryRecord(delivery: Delivery): MessageRecord<unknown> {
  const { id, sequence, body, contentType, key, priority, attributes } = delivery;
  const { publishedAt, expiresAt, dedupId, deliveries, failures } = delivery;
  const head = { id, sequence, body, contentType, key, priority, attributes };
  return recordOf({ ...head, publishedAt, expiresAt, dedupId, deliveries, failures });
}

/** The content of a record as text. */
export function recordText({ body, bodyBase64 }: MessageRecord<unknown>): string {
  return textOf(bodyBase64 === undefined ? body : Buffer.from(bodyBase64, 'base64'));
}

/**
 * What a text is published as. An object or a list in JSON is that, to the byte; all else is a string, also `42` and
 * `null`: text is meant as text.
 */
export function contentOf(text: string): { readonly body: unknown; readonly contentType?: string } {
  return /^\s*[[{]/.test(text) && isJson(text) ? jsonOf(text) : { body: text };
}

/** JSON goes as the bytes that it is: numbers of any size, and fields that stand twice, stay as they are. */
export function jsonOf(text: string): { readonly body: unknown; readonly contentType: string } {
  return { body: Buffer.from(text), contentType: 'application/json' };
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
