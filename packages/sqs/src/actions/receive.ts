import type { TopicView } from '@rrmq/queue';
import { toWallTime } from '@rrmq/queue/internal';
import { type Action, action } from '../action.ts';
import type { Context } from '../context.ts';
import {
  ENCODING_ATTRIBUTE,
  type MessageAttributes,
  messageAttributes,
  ownValueOf,
} from '../messages/content.ts';
import { md5, md5OfAttributes, sha256, uuidOf } from '../messages/identifiers.ts';
import {
  VISIBILITY_SECONDS_MAX,
  WAIT_SECONDS_MAX,
  checkIdentifier,
  checkRange,
} from '../messages/validation.ts';
import { type Values, integer, list, string, structure } from '../protocol/shapes.ts';
import { attributeMap } from './attributes.ts';
import { deliveredContentOf } from './envelope.ts';
import { isFifo, queueArn, queueName } from './queue-lookup.ts';
import { visibilityMsOf } from './queue-settings.ts';
import { type Delivered, rememberAttempt, repeatAttempt } from './receive-attempts.ts';
import { sequenceNumberOf } from './send.ts';
import { handleOf } from './settle.ts';
import { storedValue } from './topic-tags.ts';

const MESSAGES_MAX = 10;
/** The longest attribute name that SQS allows. */
const PREFIX_LENGTH_MAX = 256;

const input = {
  QueueUrl: string,
  AttributeNames: list(string, 'AttributeName'),
  MessageSystemAttributeNames: list(string, 'MessageSystemAttributeName'),
  MessageAttributeNames: list(string, 'MessageAttributeName'),
  MaxNumberOfMessages: integer,
  VisibilityTimeout: integer,
  WaitTimeSeconds: integer,
  ReceiveRequestAttemptId: string,
};

const messageFields = {
  MessageId: string,
  ReceiptHandle: string,
  MD5OfBody: string,
  Body: string,
  Attributes: attributeMap,
  MD5OfMessageAttributes: string,
  MessageAttributes: messageAttributes('MessageAttribute'),
};

/** A delivered message, with everything that its system attributes are computed from. */
interface Received extends Delivered {
  readonly context: Context;
  readonly topic: string;
  readonly id: string;
  /** Log time of the receive command, or `undefined` if the delivery is repeated. */
  readonly at: number | undefined;
}

type SystemAttribute = (received: Received) => string | undefined;

const timestamp = ({ queue }: Context, logMs: number): string => String(toWallTime(queue, logMs));

function firstDeliveredAt({
  context: { queue },
  topic,
  message,
  deliveries,
  at,
}: Received): number {
  const known = message.job?.origin?.firstDeliveredAt ?? (deliveries === 1 ? at : undefined);
  return known ?? queue.message(topic, message.sequence)?.firstDeliveredAt ?? queue.time;
}

const SYSTEM_ATTRIBUTES = Object.entries<SystemAttribute>({
  SenderId: ({ context }) => context.account,
  // A dead letter keeps the time of its first send only in a standard queue.
  SentTimestamp: ({ context, topic, message }) =>
    timestamp(context, ((isFifo(topic) ? undefined : message.job?.origin) ?? message).publishedAt),
  ApproximateReceiveCount: ({ message, deliveries }) =>
    String(deliveries + (message.job?.origin?.deliveries ?? 0)),
  ApproximateFirstReceiveTimestamp: (received) =>
    timestamp(received.context, firstDeliveredAt(received)),
  SequenceNumber: ({ topic, message }) =>
    isFifo(topic) ? sequenceNumberOf(message.sequence) : undefined,
  MessageDeduplicationId({ topic, message, id }) {
    if (!isFifo(topic)) return undefined;
    // SQS gives a dead letter its message ID. A copy that SNS could not deliver keeps the ID of its publisher.
    if ((message.job?.origin?.deliveries ?? 0) > 0) return id;
    return ownValueOf(message, 'DeduplicationId') ?? message.dedupId ?? sha256(message.body);
  },
  // A FIFO topic does not pass its groups on to a standard queue.
  MessageGroupId: ({ topic, message }) =>
    isFifo(topic) || ownValueOf(message, 'DeduplicationId') === undefined ? message.key : undefined,
  AWSTraceHeader: ({ message }) => ownValueOf(message, 'TraceHeader'),
  DeadLetterQueueSourceArn: ({ context, message: { job } }) =>
    job?.origin && queueArn(context, job.origin.topic),
});

/** Returns a function that keeps the requested message attributes. The marker of a base64 body is always kept. */
function selectorOf(names: readonly string[]): (all: MessageAttributes) => MessageAttributes {
  const wanted = new Set(names);
  if (wanted.has('All') || wanted.has('.*') || wanted.has('*')) return (all) => all;
  const isWanted = (name: string): boolean => {
    if (wanted.has(name) || name === ENCODING_ATTRIBUTE) return true;
    // Looking up each prefix of the name keeps the cost independent of the number of requested names.
    for (let end = Math.min(name.length, PREFIX_LENGTH_MAX); end > 0 && wanted.size > 0; end -= 1)
      if (wanted.has(`${name.slice(0, end)}.*`)) return true;
    return false;
  };
  return (all) => (all.size === 0 ? all : new Map([...all].filter(([name]) => isWanted(name))));
}

/** Converts the content of a message, without reading the state of the queue. */
type Draft = () => Values<typeof messageFields>;

type Presenter = (deliveries: readonly Delivered[], at?: number) => Draft[];

/** One commit can serve hundreds of requests, and the text of all their messages would not fit into the heap together. */
const finish = (context: Context, drafts: readonly Draft[] = []) =>
  context.paced(() => ({ Messages: drafts.map((draft) => draft()) }));

function presenterOf(context: Context, topic: TopicView, given: Values<typeof input>): Presenter {
  const {
    AttributeNames = [],
    MessageSystemAttributeNames = [],
    MessageAttributeNames = [],
  } = given;
  const names = [...AttributeNames, ...MessageSystemAttributeNames];
  const system = names.includes('All')
    ? SYSTEM_ATTRIBUTES
    : SYSTEM_ATTRIBUTES.filter(([name]) => names.includes(name));
  const select = selectorOf(MessageAttributeNames);
  return (all, at) =>
    all.map(({ message, token, deliveries }) => {
      const { origin, links } = message.job ?? {};
      const stored = origin ?? { topicNumber: topic.number, sequence: message.sequence };
      const { topicNumber, sequence } = links?.original ?? stored;
      const id = uuidOf(context, topicNumber, sequence);
      const received = { context, topic: topic.name, id, at, message, token, deliveries };
      const Attributes = new Map<string, string>();
      for (const [name, read] of system) {
        const value = read(received);
        if (value !== undefined) Attributes.set(name, value);
      }
      return () => {
        const content = deliveredContentOf(context, message, stored.topicNumber);
        const attributes = select(content.attributes);
        return {
          MessageId: id,
          ReceiptHandle: handleOf(token),
          MD5OfBody: md5(content.body),
          Body: content.body,
          Attributes,
          MD5OfMessageAttributes: md5OfAttributes(attributes),
          MessageAttributes: attributes,
        };
      };
    });
}

export const receiveMessage: Action = action({
  input,
  output: { Messages: list(structure(messageFields), 'Message') },
  async run(given, context) {
    const {
      MaxNumberOfMessages: max = 1,
      VisibilityTimeout: visibility,
      WaitTimeSeconds: wait,
    } = given;
    const topic = await context.topic(queueName(context, given.QueueUrl, 'receive'));
    const { name, number, settings } = topic;
    const attemptId = isFifo(name) ? given.ReceiveRequestAttemptId : undefined;
    checkRange('MaxNumberOfMessages', max, [1, MESSAGES_MAX]);
    checkRange('VisibilityTimeout', visibility, [0, VISIBILITY_SECONDS_MAX]);
    checkRange(
      'WaitTimeSeconds',
      wait,
      [0, WAIT_SECONDS_MAX],
      'Must be >= 0 and <= 20, if provided.',
    );
    checkIdentifier('ReceiveRequestAttemptId', attemptId);
    const leaseMs = visibility === undefined ? visibilityMsOf(settings) : visibility * 1000;
    // A tag can also be set through `/v1`, so its value is not trusted.
    const seconds = wait ?? (Number(storedValue(settings, 'ReceiveMessageWaitTimeSeconds')) || 0);
    const waitMs = Math.min(Math.max(seconds, 0), WAIT_SECONDS_MAX) * 1000;
    const present = presenterOf(context, topic, given);
    const attempt = attemptId === undefined ? undefined : `${number} ${attemptId}`;
    if (attempt !== undefined) {
      const repeated = await repeatAttempt(context, topic, attempt, leaseMs);
      if (repeated !== undefined) return finish(context, present(repeated));
    }
    const groups = { sameKey: isFifo(name), retryInBatch: isFifo(name) };
    const request = { topic: name, max, leaseMs, waitMs, settle: [], ...groups };
    const drafts = await context.receive(request, ({ deliveries }) => {
      if (attempt !== undefined) rememberAttempt(context, attempt, deliveries);
      return present(deliveries, deliveries[0] && deliveries[0].leaseExpiresAt - leaseMs);
    });
    return finish(context, drafts);
  },
});
