// All copies of a message have the same content, so a receive builds the JSON envelope that SNS delivers by default.
import { isUtf8 } from 'node:buffer';
import type { Message } from '@rrmq/queue';
import { readCopySource } from '@rrmq/queue/internal';
import type { Context } from '../context.ts';
import {
  type Content,
  NO_ATTRIBUTES,
  bytesOf,
  contentOf,
  isBinary,
  ownValueOf,
} from '../messages/content.ts';
import { uuidOf } from '../messages/identifiers.ts';
import { isFifo } from './queue-lookup.ts';
import { sequenceNumberOf } from './send.ts';
import { isSnsTopic, topicArn } from './topic-lookup.ts';

interface Header {
  readonly SequenceNumber?: string | undefined;
  readonly MessageId: string;
  readonly TopicArn: string;
  readonly Subject: string | undefined;
  readonly Timestamp: string;
}

/** The data that is stored with a message that was published before `subscriptionOptions`. */
interface Notification extends Header {
  /** The topic numbers of the subscribers that used raw delivery at the time of the publish. */
  readonly rawFor: readonly number[];
}

/** Parses a stored notification. A `/v1` client can store any text under the same name. */
function notificationIn(text: string): Notification | undefined {
  try {
    const json = JSON.parse(text) as Notification | null;
    return Array.isArray(json?.rawFor) ? json : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the fields of a message's envelope, or `undefined` for raw delivery. */
function headerOf(context: Context, message: Message, queueNumber: number): Header | undefined {
  const stored = ownValueOf(message, 'Notification');
  const notification = stored === undefined ? undefined : notificationIn(stored);
  if (notification !== undefined)
    return notification.rawFor.includes(queueNumber) ? undefined : notification;
  const copy = readCopySource(message.job);
  if (copy === undefined || !isSnsTopic(copy.source)) return undefined;
  return {
    MessageId: uuidOf(context, copy.topicNumber, copy.sequence),
    SequenceNumber: isFifo(copy.source) ? sequenceNumberOf(copy.sequence) : undefined,
    TopicArn: topicArn(context, copy.source),
    Subject: ownValueOf(message, 'Subject'),
    Timestamp: new Date(copy.publishedAt).toJSON(),
  };
}

/** Returns what an SQS consumer receives. `queueNumber` identifies the queue that first held the message. */
export function deliveredContentOf(
  context: Context,
  message: Message,
  queueNumber: number,
): Content {
  const header = headerOf(context, message, queueNumber);
  if (header === undefined) return contentOf(message);
  // The envelope escapes the characters that SQS forbids.
  const isText = /^(?:text\/|application\/json)/.test(message.contentType) && isUtf8(message.body);
  const content = contentOf(message, isText ? message.body.toString() : undefined);
  const { MessageId, SequenceNumber, TopicArn, Subject, Timestamp } = header;
  const attributes = Array.from(content.attributes, ([name, value]) => {
    const Value = bytesOf(value).toString(isBinary(value) ? 'base64' : 'utf8');
    return [name, { Type: value.DataType, Value }] as const;
  });
  const envelope = {
    Type: 'Notification',
    MessageId,
    SequenceNumber,
    TopicArn,
    Subject,
    Message: content.body,
    Timestamp,
    MessageAttributes: attributes.length === 0 ? undefined : Object.fromEntries(attributes),
  };
  const body = JSON.stringify(envelope)
    .replaceAll('\uFFFE', '\\ufffe')
    .replaceAll('\uFFFF', '\\uffff');
  return { body, attributes: NO_ATTRIBUTES };
}
