import type { NewMessage, TopicView } from '@rrmq/queue';
import { type Action, action } from '../action.ts';
import type { Context } from '../context.ts';
import { type AwsError, awsError, sqsErrors } from '../errors.ts';
import {
  type Content,
  NO_ATTRIBUTES,
  messageAttributes,
  toQueueMessage,
} from '../messages/content.ts';
import { md5, md5OfAttributes, sha256, uuidOf } from '../messages/identifiers.ts';
import {
  DELAY_SECONDS_MAX,
  MESSAGE_BYTES_MAX,
  checkContent,
  checkIdentifier,
  checkRange,
  invalid,
  invalidValue,
  sizeOf,
  traceHeaderOf,
} from '../messages/validation.ts';
import { type Values, integer, list, required, string, structure } from '../protocol/shapes.ts';
import { checkBatch, failures, runBatch } from './batch.ts';
import { isFifo, queueName } from './queue-lookup.ts';
import { messageBytesMaxOf } from './queue-settings.ts';
import { storedValue } from './topic-tags.ts';

const messageFields = {
  MessageBody: required(string),
  DelaySeconds: integer,
  MessageAttributes: messageAttributes('MessageAttribute'),
  MessageSystemAttributes: messageAttributes('MessageSystemAttribute'),
  MessageDeduplicationId: string,
  MessageGroupId: string,
};

const sentFields = {
  MessageId: string,
  MD5OfMessageBody: string,
  MD5OfMessageAttributes: string,
  MD5OfMessageSystemAttributes: string,
  SequenceNumber: string,
};

type Given = Values<typeof messageFields>;
type Sent = Values<typeof sentFields>;

interface Prepared {
  readonly given: Given;
  readonly message: NewMessage & { readonly body: Buffer };
}

const contentIn = ({ MessageBody, MessageAttributes = NO_ATTRIBUTES }: Given): Content => ({
  body: MessageBody,
  attributes: MessageAttributes,
});

/** Formats a sequence with as many digits as AWS uses, so that sequence numbers also sort as text. */
export const sequenceNumberOf = (sequence: number): string =>
  `1${String(sequence).padStart(19, '0')}`;

const wrongQueueType = (name: string, value: string | number): AwsError =>
  invalidValue(name, value, 'The request include parameter that is not valid for this queue type.');

/** Throws unless a message has the IDs that a FIFO queue requires. In a batch, this error fails the whole request. */
function checkFifoIds({ name, settings }: TopicView, given: Given, isBatch: boolean): void {
  if (!isFifo(name)) return;
  if (given.MessageGroupId === undefined) {
    const error = sqsErrors.missing('MessageGroupId');
    throw isBatch ? invalid(error.message) : error;
  }
  if (
    (given.MessageDeduplicationId ?? storedValue(settings, 'ContentBasedDeduplication')) ===
    undefined
  ) {
    throw invalid(
      'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly',
    );
  }
}

function prepare(
  context: Context,
  { name, settings }: TopicView,
  given: Given,
  isBatch: boolean,
): Prepared {
  const { DelaySeconds: delay, MessageGroupId: key, MessageDeduplicationId: id } = given;
  const content = contentIn(given);
  const bytesMax = messageBytesMaxOf(settings);
  if (sizeOf(content) > bytesMax) {
    const problem = isBatch ? 'cannot be validated' : 'are invalid';
    throw invalid(
      `One or more parameters ${problem}. Reason: Message must be shorter than ${bytesMax} bytes.`,
    );
  }
  checkContent(content);
  checkIdentifier('MessageGroupId', key);
  checkIdentifier('MessageDeduplicationId', id);
  checkRange(
    'DelaySeconds',
    delay,
    [0, DELAY_SECONDS_MAX],
    'DelaySeconds must be >= 0 and <= 900.',
  );
  const TraceHeader = traceHeaderOf(
    given.MessageSystemAttributes ?? NO_ATTRIBUTES,
    context.header('x-amzn-trace-id'),
  );
  // A content-based ID is not stored, because a receive can compute it again.
  const message: Draft = toQueueMessage(content, { TraceHeader, DeduplicationId: id });
  if (key !== undefined) message.key = key;
  if (isFifo(name)) {
    if (delay !== undefined && delay !== 0) throw wrongQueueType('DelaySeconds', delay);
    const dedupId = id ?? sha256(message.body);
    const isPerGroup = storedValue(settings, 'DeduplicationScope') === 'messageGroup';
    message.dedupId = isPerGroup ? sha256(`${key} ${dedupId}`) : dedupId;
  } else if (id !== undefined) throw wrongQueueType('MessageDeduplicationId', id);
  else if (delay !== undefined) message.delayMs = delay * 1000;
  // The retention period of SQS includes the delay, as only a message's own time to live does. Copies would inherit it.
  const isDelayed = (message.delayMs ?? settings.delayMs ?? 0) > 0;
  if (
    isDelayed &&
    settings.ttlMs !== undefined &&
    !context.queue.subscriptions(name)?.subscribers.length
  )
    message.ttlMs = settings.ttlMs;
  return { given, message };
}

type Draft = { -readonly [Field in keyof Prepared['message']]: Prepared['message'][Field] };

/** The position of a published message in its topic. */
interface Position {
  readonly topicNumber: number;
  readonly sequence: number;
  /** The sequence as AWS reports it, which only FIFO queues and topics do. */
  readonly SequenceNumber: string | undefined;
}

/** Publishes messages in one command, and builds a result for each. A duplicate gets the position of its original. */
export async function publishAll<Item extends { readonly message: NewMessage }, Result>(
  context: Context,
  topic: string,
  all: readonly Item[],
  resultOf: (item: Item, position: Position) => Result,
): Promise<Result[]> {
  const messages = all.map(({ message }) => message);
  // A FIFO topic that another API has created can lack `dedupStrict`, but the retries of an AWS SDK must still succeed.
  const isLenient = isFifo(topic) && context.queue.topic(topic)?.settings.dedupStrict !== true;
  const trustsWindow = isLenient || undefined;
  const command = { kind: 'publish', topic, producer: undefined, messages, trustsWindow } as const;
  const { topicNumber, firstSequence, repeated } = await context.commit(command, 'published');
  let next = firstSequence;
  return all.map((item, index) => {
    const original = repeated.find(({ position }) => position === index)?.sequence;
    const sequence = original ?? next;
    if (original === undefined) next += 1;
    const SequenceNumber = isFifo(topic) ? sequenceNumberOf(sequence) : undefined;
    return resultOf(item, { topicNumber, sequence, SequenceNumber });
  });
}

/** Sends messages to a queue. A duplicate gets the ID of its original but the digests of this request. */
function publish(context: Context, topic: string, all: readonly Prepared[]): Promise<Sent[]> {
  return publishAll(context, topic, all, ({ given, message }, position) => ({
    MessageId: uuidOf(context, position.topicNumber, position.sequence),
    MD5OfMessageBody: md5(message.body),
    MD5OfMessageAttributes: md5OfAttributes(given.MessageAttributes ?? NO_ATTRIBUTES),
    MD5OfMessageSystemAttributes: md5OfAttributes(given.MessageSystemAttributes ?? NO_ATTRIBUTES),
    SequenceNumber: position.SequenceNumber,
  }));
}

export const sendMessage: Action = action({
  input: { QueueUrl: string, ...messageFields },
  output: sentFields,
  async run(given, context) {
    const topic = await context.topic(queueName(context, given.QueueUrl, 'publish'));
    const prepared = prepare(context, topic, given, false);
    checkFifoIds(topic, given, false);
    const [sent = {}] = await publish(context, topic.name, [prepared]);
    return sent;
  },
});

export const sendMessageBatch: Action = action({
  input: {
    QueueUrl: string,
    Entries: list(
      structure({ Id: required(string), ...messageFields }),
      'SendMessageBatchRequestEntry',
    ),
  },
  output: {
    Successful: list(structure({ Id: string, ...sentFields }), 'SendMessageBatchResultEntry'),
    Failed: failures,
  },
  async run({ QueueUrl, Entries = [] }, context) {
    const topic = await context.topic(queueName(context, QueueUrl, 'publish'));
    checkBatch('SendMessageBatch', Entries);
    const bytes = Entries.reduce((sum, entry) => sum + sizeOf(contentIn(entry)), 0);
    if (bytes > MESSAGE_BYTES_MAX) {
      const message = `Batch requests cannot be longer than ${MESSAGE_BYTES_MAX} bytes. You have sent ${bytes} bytes.`;
      throw awsError('BatchRequestTooLong', message);
    }
    for (const entry of Entries) checkFifoIds(topic, entry, true);
    return runBatch(
      Entries,
      (entry) => prepare(context, topic, entry, true),
      (all) => publish(context, topic.name, all),
    );
  },
});
