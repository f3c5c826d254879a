import * as z from 'zod';
import { problemSchema } from '../errors/problems.ts';
import { BYTES_CODING } from '../http/bytes-coding.ts';
import type { V1Endpoint } from '../http/endpoint.ts';
import { findDedupConflict } from '../messages/dedup-conflict.ts';
import { type OptionContext, optionFields } from '../messages/message-options.ts';
import { describeShortTtl } from '../messages/short-ttl.ts';
import {
  anyBoolean,
  anyString,
  base64Schema,
  integer,
  object,
  shortText,
  strictObject,
  timeSchema,
  oneOf,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  CONTENT_TYPE_LENGTH_MAX,
  COPIES_MAX,
  FAILURE_REASON_BYTES_MAX,
  KEY_BYTES_MAX,
  MESSAGES_PER_CALL_MAX,
  TOPIC_NAME_BYTES_MAX,
} from '../schemas/limits.ts';
import { failureFields } from './failure-details.ts';

/** A media type, restricted to characters that are valid in an HTTP header. */
export const contentTypeSchema = z
  .string('must be a string')
  .regex(
    new RegExp(`^[\\x21-\\x7e][\\x20-\\x7e]{0,${CONTENT_TYPE_LENGTH_MAX - 1}}$`),
    `must be a media type of at most ${CONTENT_TYPE_LENGTH_MAX} printable ASCII characters`,
  );

const JSON_TYPE = 'application/json';

const contentFields = {
  body: [
    z.unknown().exactOptional(),
    'Message body. Consumers receive it byte for byte as it was sent.',
  ],
  bodyBase64: [base64Schema.exactOptional(), 'Base64-encoded binary body. Use instead of `body`.'],
  contentType: [
    contentTypeSchema.exactOptional(),
    'Media type of `bodyBase64`. Default: `application/octet-stream`.',
  ],
} as const;

/** Returns the content of a message and the options that a context accepts. */
export const requestFields = <Context extends OptionContext>(context: Context) =>
  ({ ...contentFields, ...optionFields(context) }) as const;

/** Unlike the errors of `topicNameSchema`, the errors of this field start with its position in the request. */
export const targetTopicField = [shortText(TOPIC_NAME_BYTES_MAX), 'Topic to publish to.'] as const;

const reasonSchema = z.union([z.literal(''), shortText(FAILURE_REASON_BYTES_MAX)]);

/** Each move adds a job's deliveries to this count, and the sum must stay a safe integer. */
const EARLIER_DELIVERIES_MAX = 4_294_967_295;

/** The `origin` of an exported message. */
const recoveredOriginSchema = strictObject({
  topic: [shortText(TOPIC_NAME_BYTES_MAX), 'Topic that the job came from.'],
  id: [anyString, 'ID that the job had there.'],
  publishedAt: [timeSchema, 'Time the job was first published.'],
  deliveries: [wholeNumber(0, EARLIER_DELIVERIES_MAX), 'Number of its earlier deliveries.'],
  firstDeliveredAt: [timeSchema.exactOptional(), 'Time of the first of those deliveries.'],
  reason: [reasonSchema, 'Reason for the last failure.'],
  failure: [
    strictObject(failureFields).exactOptional(),
    'Ignored, because reads derive it from `reason`.',
  ],
  copy: [z.literal(true).exactOptional(), 'Present if the job is a copy of a dead letter.'],
  death: [
    oneOf(['failures', 'rejected', 'expired', 'overflow']).exactOptional(),
    'Why the original of a copy became a dead letter.',
  ],
  dedupId: [shortText(KEY_BYTES_MAX).exactOptional(), 'Deduplication ID of that original.'],
});

const recoveredSchema = strictObject({
  from: [
    shortText(TOPIC_NAME_BYTES_MAX).exactOptional(),
    'Topic that the job was exported from. If the job is published to that topic, its subscribers get no copy.',
  ],
  origin: [
    recoveredOriginSchema.exactOptional(),
    "The `origin` of the exported job, to which a move returns it. The token needs the `publish` scope on that topic. A job that is published to its origin's topic loses its origin, and is not copied to subscribers.",
  ],
  sharesDedupId: [
    anyBoolean.exactOptional(),
    'Set this if an earlier job of the same export was added with the same `dedupId`. The job is then never a duplicate. It keeps its `dedupId` only if it has `dedupUntil`.',
  ],
});

/** A message to publish. It must have exactly one of `body` and `bodyBase64`. */
export const newMessageSchema = strictObject({
  ...requestFields('publish'),
  checkCost: [
    z.boolean('must be true or false').exactOptional(),
    'With `false`, a `cost` above a limit of the topic is accepted instead of failing with `cost-above-limit`. The job then starts when nothing else counts toward that limit. Use it for a message that a refusal would lose, such as an outbox row. Default: `true`, or `false` with `recovered`.',
  ],
  recovered: [
    recoveredSchema.exactOptional(),
    'Marks a job that comes from an export or a backup. `rrmq publish --messages` sets this field.',
  ],
}).superRefine(checkMessage);

/** Validates the rules that involve more than one field of a message. */
export function checkMessage(
  message: Parameters<typeof findFieldConflict>[0],
  context: Pick<z.RefinementCtx, 'addIssue'>,
): void {
  const conflict = findFieldConflict(message);
  if (conflict === undefined) return;
  const [field, text] = conflict;
  context.addIssue({ code: 'custom', path: [field], message: text });
}

export type NewMessageBody = z.infer<typeof newMessageSchema>;

/** `POST /v1/topics/{topic}/messages`: a batch that is published atomically, in order. */
export const publishManySchema = strictObject({
  messages: [
    z
      .array(newMessageSchema, 'must be an array of messages')
      .min(1, 'must not be empty')
      .max(MESSAGES_PER_CALL_MAX, `must have at most ${MESSAGES_PER_CALL_MAX} messages`),
    'Messages to publish atomically, in this order.',
  ],
});

/** A single message or a batch. */
export const publishMessagesSchema = z.union([publishManySchema, newMessageSchema]);

const replaced = [
  z.literal(true).exactOptional(),
  'Present if the duplicate replaced the earlier job, because of `onDuplicate`.',
] as const;

const deadLetter = [
  anyString.exactOptional(),
  'ID of the dead letter that has the `dedupId`. The message was skipped, and neither job will run. Present only with `Prefer: dead-duplicates=skip`.',
] as const;

/** The response to a publish request, with one result per message. */
export const publishedSchema = object({
  messages: [
    z.array(
      object({
        id: [
          anyString,
          'Unique message ID, made of the topic number and the `sequence`. IDs are never reused.',
        ],
        sequence: [integer, "Position in the topic's publish order, starting at 1."],
        publishedAt: [
          timeSchema.exactOptional(),
          'Time the message was first published. Omitted for a duplicate if that time is no longer known.',
        ],
        duplicate: [
          anyBoolean,
          'True if the message was published earlier and was not added again.',
        ],
        replaced,
        deadLetter,
      }),
    ),
    'One result per message, in request order.',
  ],
});

export type PublishedBody = z.infer<typeof publishedSchema>;

/**
 * The compact form of `publishedSchema`. Consecutive messages are grouped into one range if their results differ only
 * in ID and sequence number.
 */
export const publishedRangesSchema = object({
  ranges: [
    z.array(
      object({
        id: [anyString, 'ID of the first message. The other messages have consecutive IDs.'],
        sequence: [integer, 'Sequence number of the first message.'],
        publishedAt: [
          timeSchema.exactOptional(),
          'Time the messages were first published. Omitted for duplicates if that time is no longer known.',
        ],
        duplicate: [
          anyBoolean,
          'True if the messages were published earlier and were not added again.',
        ],
        replaced,
        deadLetter,
        count: [integer, 'Number of messages in the range.'],
      }),
    ),
    'Ranges of consecutive messages, in request order.',
  ],
});

export type PublishedRanges = z.infer<typeof publishedRangesSchema>;

/** The response to an NDJSON publish request. */
export const publishedLinesSchema = object({
  lines: [integer, 'Number of lines read from the upload, including blank lines.'],
  published: [integer, 'Number of messages added.'],
  duplicates: [integer, 'Number of messages skipped because their `dedupId` was already known.'],
  replaced: [
    integer.exactOptional(),
    'Number of those duplicates that replaced an earlier job. Omitted if it is 0.',
  ],
  deadDuplicates: [
    integer.exactOptional(),
    'Number of those duplicates whose `dedupId` belongs to a dead letter. Omitted if it is 0.',
  ],
  deadLetters: [
    z.array(anyString).exactOptional(),
    `IDs of the dead letters for the first ${MESSAGES_PER_CALL_MAX} of those duplicates, in order.`,
  ],
});

export type PublishedLines = z.infer<typeof publishedLinesSchema>;

/**
 * The body of a `partly-published` error. `lines` is the number of lines that were fully processed. The client should
 * resume the upload from the next line.
 */
export const partlyPublishedSchema = problemSchema.extend({
  ...publishedLinesSchema.shape,
  /**
   * Number of lines after the completed ones that may also have been published. It is nonzero only if `outcome` is
   * `unknown`.
   */
  uncertain: integer,
  /** Code of the error that stopped the upload. */
  reason: anyString,
});

export type PartlyPublished = z.infer<typeof partlyPublishedSchema>;

const exampleOrders = {
  messages: [
    { body: { item: 'cups', count: 6 }, dedupId: 'order-1002' },
    { body: { item: 'sugar', count: 1 }, dedupId: 'order-1003' },
  ],
};

export const publishingEndpoints = {
  publishMessages: {
    method: 'POST',
    path: '/v1/topics/:topic/messages',
    title: 'Publish',
    summary: 'Publishes one message or a batch of messages. A batch is published atomically.',
    notes: `Send a single message object, or \`{"messages":[…]}\` for a batch. Returns 201 if any message was added, or 200 if all of them were duplicates. To retry safely, use one of the following: a \`dedupId\` on each message, an \`Idempotency-Key\` header, or the \`Producer-*\` headers.

**Dead letters.** If a dead letter has the \`dedupId\` of a message, the request fails with \`duplicate-of-dead-letter\`, and the error's \`deadLetter\` field names that job. To publish the other messages instead, send \`Prefer: dead-duplicates=skip\`. The result of each skipped message then has a \`deadLetter\` field, which you must check. The response to an NDJSON upload lists these jobs in \`deadLetters\`.

**Unique jobs.** With \`dedupUntil\`, a \`dedupId\` is taken only while its newest job is unfinished (\`finished\`) or has not started (\`started\`). A prefetched job has not started. To debounce, combine \`"dedupUntil":"started"\`, \`"onDuplicate":"replace"\` and \`delayMs\`. The \`key\` then defaults to the \`dedupId\`, so that the latest body runs last. The ID can be free again by the time you retry such a request, so send an \`Idempotency-Key\` too. A topic with subscribers rejects \`replace\`, because their copies cannot be replaced. It also rejects \`dedupUntil\` if \`onCopied\` removes the job, or if an earlier job holds the ID because the topic has never had a consumer. In these cases, a follow-up message of an ack is added as a new job instead.

**Raw body.** A request body of any type other than JSON or NDJSON is published as one message.

**Options in headers.** Set a message's options with the headers below, and its attributes with \`RRMQ-Attribute-<name>\` headers. In a JSON or NDJSON request, the headers apply to each message that does not set the same option. Header values are UTF-8, and attribute names are converted to lowercase. If a subscription filter spells a name with other capitalization, the message also gets the attribute under that spelling.

**NDJSON.** With \`Content-Type: application/x-ndjson\`, each line is a message object. Blank lines are skipped, and there is no limit on the number of lines. The messages are published in batches of up to 1,000 as they arrive, so the upload is not atomic. NDJSON uploads reject \`Idempotency-Key\` and the \`Producer-*\` headers. To retry safely, give each line a \`dedupId\`.

If an upload fails after some lines were published, the error is \`partly-published\`. The error's \`lines\` field is the number of lines completed, and \`reason\` is the error code that stopped the upload. Resume the upload after the completed lines. Some of the lines that follow may also have been published, and the \`uncertain\` field says how many.

**Blocked subscribers.** If a subscriber rejects the request because it is paused or full, nothing is published. The error's \`subscriber\` field names that topic, and \`blocked\` lists the positions of the messages that are routed to it. You can resend the other messages immediately. NDJSON uploads do not report these fields.

**Fan-out limit.** One publish request can create at most ${COPIES_MAX} message copies across all subscribers. Each full KiB of attributes on a copy counts as one extra copy. NDJSON uploads automatically use smaller batches to stay within this limit.

**Binary encoding.** To avoid base64, send \`Content-Encoding: ${BYTES_CODING}\`. The request body then has three parts: a line with the byte length of the JSON, the JSON itself, and the concatenated message bodies. Each message in the JSON has \`bodyBytes\`, the length of its body, instead of \`bodyBase64\`. A body is treated as JSON if the message's \`contentType\` is \`application/json\`. For example, the bodies \`abc\` and \`de\` are sent as the line \`46\` followed by \`{"messages":[{"bodyBytes":3},{"bodyBytes":2}]}abcde\`.

To find out whether a node supports this encoding, send \`Accept-Encoding: ${BYTES_CODING}\` with a publish request and check for the same header in the response. A proxy may reject the encoding with 415, in which case nothing is published.`,
    access: 'publish',
    answeredBy: 'leader',
    parameters: [
      'idempotencyKey',
      'producerId',
      'producerEpoch',
      'producerSequence',
      'key',
      'priority',
      'delayMs',
      'ttlMs',
      'dedupId',
      'dedupUntil',
      'onDuplicate',
      'predecessor',
      'maxFailures',
      'maxCrashes',
      'backoffInitialMs',
      'backoffMaxMs',
      'backoffJitter',
      'cost',
      'traceParent',
      'traceState',
      'prefer',
      'timeoutMs',
    ],
    body: publishMessagesSchema,
    rawBody: true,
    linesReply: publishedLinesSchema,
    minimalReply: publishedRangesSchema,
    replies: { 200: publishedSchema, 201: publishedSchema },
    errors: [
      'unknown-topic',
      'paused',
      'member-outdated',
      'producer-sequence-gap',
      'producer-fenced',
      'message-too-large',
      'cost-above-limit',
      'too-many-copies',
      'duplicate-of-dead-letter',
      'partly-published',
      'producer-step-reused',
      'topic-full',
      'restoring',
      'not-committed-in-time',
      'disk-full',
    ],
    examples: [
      {
        body: { body: { item: 'tea', count: 2 }, key: 'customer-7' },
        status: 201,
        answer: {
          messages: [
            { id: '1-1', sequence: 1, publishedAt: '2026-12-18T04:57:11.900Z', duplicate: false },
          ],
        },
      },
      {
        title: 'Publish a batch, with deduplication IDs that make a retry safe:',
        body: exampleOrders,
        status: 201,
        answer: {
          messages: [
            { id: '1-2', sequence: 2, publishedAt: '2026-12-18T04:57:11.998Z', duplicate: false },
            { id: '1-3', sequence: 3, publishedAt: '2026-12-18T04:57:11.998Z', duplicate: false },
          ],
        },
      },
      {
        title:
          'If you send the same batch again, no messages are added. This example also asks for the compact response:',
        headers: { Prefer: 'return=minimal' },
        body: exampleOrders,
        answer: {
          ranges: [
            {
              id: '1-2',
              sequence: 2,
              count: 2,
              publishedAt: '2026-12-18T04:57:11.998Z',
              duplicate: true,
            },
          ],
        },
      },
      {
        title: 'Publish a raw body, with message options in headers:',
        headers: { 'Content-Type': 'text/plain', 'RRMQ-Delay-Ms': '3600000' },
        text: 'call the shop',
        status: 201,
        answer: {
          messages: [
            { id: '1-4', sequence: 4, publishedAt: '2026-12-18T04:57:12.066Z', duplicate: false },
          ],
        },
      },
      {
        title: 'Publish one message per line:',
        headers: { 'Content-Type': 'application/x-ndjson' },
        text: '{"body":{"item":"milk"}}\n{"body":{"item":"rice"},"priority":9}\n',
        status: 201,
        answer: { lines: 2, published: 2, duplicates: 0 },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;

function findFieldConflict(message: {
  readonly body?: unknown;
  readonly bodyBase64?: string;
  readonly contentType?: string;
  readonly delayMs?: number;
  readonly deliverAt?: string;
  readonly ttlMs?: number | null;
  readonly dedupId?: string;
}): readonly [field: string, text: string] | undefined {
  const { bodyBase64, contentType, delayMs, deliverAt } = message;
  const hasBody = Object.hasOwn(message, 'body');
  if (hasBody === (bodyBase64 !== undefined)) {
    return ['body', 'or bodyBase64 is required, but not both'];
  }
  if (hasBody && contentType !== undefined && contentType !== JSON_TYPE) {
    return [
      'contentType',
      `must be ${JSON_TYPE} when body is set (use bodyBase64 for other content)`,
    ];
  }
  if (delayMs !== undefined && (message.ttlMs ?? Infinity) <= delayMs)
    return ['ttlMs', describeShortTtl(delayMs)];
  const conflict = findDedupConflict(message);
  if (conflict !== undefined || delayMs === undefined || deliverAt === undefined) return conflict;
  return ['deliverAt', 'cannot be combined with delayMs'];
}
