import { type BytePiece, pieceOf, viewOf } from '../bytes/byte-writer.ts';
import { PRIORITY_DEFAULT } from '../limits.ts';
import { EncodedAttributes } from './attributes.ts';
import type { DecodedMessage, MessageFields, Timing } from './message.ts';
import type { Recovery } from './recovery.ts';

/** The fields of a message that is about to be stored. */
export interface HeadFields extends Omit<MessageFields, 'attributes'> {
  readonly attributes: EncodedAttributes;
}

/**
 * A message on its way into a topic. The body and the attributes stay in the command's buffer. Every field is present,
 * so that all messages have the same V8 object shape.
 */
export interface IncomingMessage extends HeadFields, Timing {
  readonly body: BytePiece;
  /** The exception, because recoveries are rare. */
  readonly recovery?: Recovery;
}

/** Creates a message without optional fields. */
export const plainMessage = (contentType: string, body: BytePiece): IncomingMessage => ({
  contentType,
  body,
  key: undefined,
  priority: PRIORITY_DEFAULT,
  delayMs: undefined,
  deliverAt: undefined,
  ttlMs: undefined,
  dedupId: undefined,
  attributes: EncodedAttributes.NONE,
  job: undefined,
});

/** Prepares a decoded message, such as a dead letter or the message of a schedule, to be stored. */
export function incomingOf(
  message: Omit<DecodedMessage, keyof Timing> & Partial<Timing>,
): IncomingMessage {
  const { contentType, body, key, priority, delayMs, deliverAt, ttlMs, dedupId } = message;
  return {
    contentType,
    body: pieceOf(body),
    key,
    priority,
    delayMs,
    deliverAt,
    ttlMs,
    dedupId,
    attributes: EncodedAttributes.of(message.attributes),
    job: message.job,
  };
}

export const decodedOf = ({ job, ...message }: IncomingMessage): DecodedMessage => ({
  ...message,
  ...(job && { job }),
  body: viewOf(message.body),
  attributes: message.attributes.decode(),
});
