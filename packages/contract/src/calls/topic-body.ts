import * as z from 'zod';
import {
  allMessageStates,
  anyBoolean,
  anyString,
  byName,
  integer,
  object,
  oneOf,
  partialObject,
  shortText,
  strictObject,
  timeSchema,
  wellFormedText,
  wholeNumber,
} from '../fields.ts';
import {
  COMPLETED_MS_MAX,
  COMPLETED_MS_MIN,
  DEDUP_MS_MAX,
  DELAY_MS_MAX,
  IN_FLIGHT_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  RESERVED_TAG_PREFIX,
  TAGS_BYTES_MAX,
  TAGS_MAX,
  TOPIC_NAME_BYTES_MAX,
  TTL_MS_MAX,
} from '../limits.ts';
import { backoffFields, maxFailuresSchema } from './retries.ts';
import { requestLimitFields, responseLimitFields } from './topic-limits.ts';

/** Top-level topic settings, shared by the request and response schemas. */

const settingFields = {
  ordering: [oneOf(['fifo']), 'Delivery order. `fifo` is the only option.'],
  leaseMs: [
    wholeNumber(LEASE_MS_MIN, LEASE_MS_MAX),
    'Lease duration (visibility timeout) for receive requests that do not specify a duration.',
  ],
  maxFailures: [
    maxFailuresSchema,
    'Number of failures after which a message becomes a dead letter. With `null` or `unlimited`, messages are retried forever.',
  ],
  ttlMs: [
    wholeNumber(1, TTL_MS_MAX).nullable(),
    'Time to live for messages that do not set their own. With `null`, those messages never expire.',
  ],
  onExpiry: [
    oneOf(['dead-letter', 'discard']),
    'What to do with a message when its time to live expires.',
  ],
  dedupMs: [
    wholeNumber(0, DEDUP_MS_MAX),
    'How long a `dedupId` is remembered after the message is published. Unless `dedupStrict` is set, the ID is also remembered while the message is still in the topic.',
  ],
} as const;

const retentionFields = {
  completedMs: [
    wholeNumber(COMPLETED_MS_MIN, COMPLETED_MS_MAX).nullable(),
    'How long a message is kept after it completes.',
  ],
  maxMessages: [wholeNumber(1).nullable(), 'Maximum number of completed messages.'],
  maxBytes: [wholeNumber(1).nullable(), 'Maximum total size of their bodies and results.'],
} as const;

const limitFields = {
  maxMessages: [
    wholeNumber(1).nullable(),
    'Maximum number of waiting, delayed, ready and leased messages.',
  ],
  maxBytes: [
    wholeNumber(1).nullable(),
    'Maximum total size of the bodies of waiting, delayed, ready and leased messages.',
  ],
  maxMessageBytes: [wholeNumber(1).nullable(), 'Maximum size of one message body.'],
  maxInFlight: [wholeNumber(1, IN_FLIGHT_MAX), 'Maximum number of messages leased at a time.'],
  overflow: [
    oneOf(['reject', 'drop-oldest', 'dead-letter']),
    'What to do when a publish would exceed `maxMessages` or `maxBytes`.',
  ],
} as const;

const onCopied = oneOf(['keep', 'remove', 'remove-all']);
const ON_COPIED =
  'What to do with a message after it is copied to a subscriber. With `remove`, the topic keeps only the messages that no subscriber takes. `remove-all` removes those too.';

const flag = z.boolean('must be true or false');

const DEAD_LETTER_TO =
  'Dead-letter topic for messages that run out of attempts or are rejected. If that topic is missing, paused or full, they stay here as dead letters.';
const RESTART_TTL =
  "Whether the target's `ttlMs` counts from the move instead of the first publish. Default: `false`.";

/** Settings that are off by default. A response omits them while they are off. */
const optionalFields = {
  lateAcks: [
    flag.exactOptional(),
    'Whether a delivery can be acked or extended after its lease has ended, as long as the message has not been delivered again.',
  ],
  dedupStrict: [
    flag.exactOptional(),
    'Whether a `dedupId` is forgotten after `dedupMs`, even if its message is still in the topic. Messages then do not show their `dedupId`.',
  ],
  delayMs: [
    wholeNumber(0, DELAY_MS_MAX).exactOptional(),
    'Delay for new messages that set neither `delayMs` nor `deliverAt`.',
  ],
  tags: [
    byName(wellFormedText, TAGS_MAX, TAGS_BYTES_MAX)
      .refine(
        (tags) => !Object.keys(tags).some((name) => name.startsWith(RESERVED_TAG_PREFIX)),
        `must not have names that start with "${RESERVED_TAG_PREFIX}", which the SQS API reserves`,
      )
      .exactOptional(),
    `String labels by name, at most ${TAGS_MAX} entries and ${TAGS_BYTES_MAX} bytes. Names must not start with \`${RESERVED_TAG_PREFIX}\`.`,
  ],
} as const;

/** A topic's settings as returned in responses. Later releases may add fields. */
export const topicSettingsSchema = object({
  ...settingFields,
  maxFailures: [
    integer.nullable(),
    'Number of failures after which a message becomes a dead letter, or `null` if messages are retried forever.',
  ],
  backoff: [
    object({ ...backoffFields, jitter: [z.number().exactOptional(), backoffFields.jitter[1]] }),
    'Exponential backoff applied after a nack. `jitter` is omitted if it is 0.',
  ],
  limits: [
    object(limitFields),
    'Size limits, where `null` means unlimited. Dead letters do not count toward these limits.',
  ],
  ...responseLimitFields,
  onCopied: [onCopied.exactOptional(), ON_COPIED],
  retention: [
    object(retentionFields).exactOptional(),
    'Bounds on the completed messages that the topic keeps, where `null` means unlimited. Omitted if the topic keeps none.',
  ],
  deadLetterTo: [
    object({ topic: anyString, restartTtl: [anyBoolean, RESTART_TTL] }).exactOptional(),
    DEAD_LETTER_TO,
  ],
  ...optionalFields,
});

export type TopicSettingsBody = z.infer<typeof topicSettingsSchema>;

/** `PUT /v1/topics/{topic}`. Omitted settings get their defaults. */
export const putTopicBodySchema = partialObject({
  ...settingFields,
  backoff: [partialObject(backoffFields), 'Exponential backoff applied after a nack.'],
  limits: [
    partialObject(limitFields),
    'Size limits, where `null` means unlimited. Dead letters do not count toward these limits.',
  ],
  ...requestLimitFields,
  onCopied: [onCopied, ON_COPIED],
  retention: [
    partialObject(retentionFields)
      .refine(
        (bounds) => Object.values(bounds).some((bound) => bound !== null),
        'must set completedMs, maxMessages or maxBytes. To keep no completed messages, set retention to null',
      )
      .nullable(),
    'Keeps acked messages in the state `completed`, and removes the oldest ones when a bound is exceeded. Set at least one bound. With `null`, acked messages are deleted.',
  ],
  deadLetterTo: [
    strictObject({
      topic: [shortText(TOPIC_NAME_BYTES_MAX), 'Name of another topic, which must exist.'],
      restartTtl: [flag.exactOptional(), RESTART_TTL],
    }).nullable(),
    `${DEAD_LETTER_TO} To set it, a client token also needs the \`receive\` scope on this topic and the \`publish\` scope on the target.`,
  ],
  ...optionalFields,
});

export type PutTopicBody = z.infer<typeof putTopicBodySchema>;

/**
 * `PATCH /v1/topics/{topic}`: a JSON merge patch (RFC 7396) of the settings. Omitted settings are unchanged, and `null`
 * restores the default. The merged result must match `putTopicBodySchema`.
 */
export const patchTopicBodySchema = z.looseObject({}, 'must be an object');

export const pausedSchema = object({
  publishing: anyBoolean,
  receiving: anyBoolean,
  byRestore: [
    anyBoolean.exactOptional(),
    'Present and `true` while receiving is paused by a restore.',
  ],
});

/** Message counts and rates for one topic. */
export const topicStatsSchema = object({
  /** Includes messages that must wait for an earlier message with the same key. */
  ready: [integer, 'Number of messages waiting to be received.'],
  leased: [integer, 'Number of messages leased to consumers.'],
  delayed: [integer, 'Number of messages waiting for a delay or retry backoff to end.'],
  dead: [integer, 'Number of dead letters.'],
  bytes: [integer, 'Total size of message bodies, excluding dead letters.'],
  deadBytes: [integer, 'Total size of dead-letter bodies.'],
  waitingMessages: [
    integer.exactOptional(),
    'Number of flow steps waiting for their dependencies. This field and the next two are present once the topic has used a job feature.',
  ],
  completed: [integer.exactOptional(), 'Number of completed messages that the topic keeps.'],
  completedBytes: [integer.exactOptional(), 'Total size of their bodies and results.'],
  published: [
    integer,
    'Number of messages published. This counter and the next five are totals since the topic was created.',
  ],
  acked: integer,
  delivered: integer,
  failed: integer,
  deadLettered: integer,
  redriven: integer,
  discarded: [
    object({ expired: integer, overflow: integer, purged: integer }),
    'Number of messages removed without an ack, by cause.',
  ],
  oldestPublishedAt: [
    timeSchema.nullable(),
    'Publish time of the oldest message, excluding dead letters.',
  ],
  rates: [
    object({ published: z.number(), delivered: z.number(), acked: z.number() }),
    'Messages per second over the last minute, as measured by the responding node.',
  ],
  heldBack: [
    integer.exactOptional(),
    'Number of ready messages held back by a per-key or topic-wide limit. Omitted if there are none.',
  ],
  demand: [
    integer.exactOptional(),
    'Number of leased messages plus the ready messages that consumers could lease now, given limits, key ordering and pauses. Use this number to autoscale workers. Older nodes omit it.',
  ],
  waiting: [
    integer.exactOptional(),
    'Number of receive requests and streams waiting for messages. Only the leader reports this, so use `consistency=leader`.',
  ],
});

export type TopicStatsBody = z.infer<typeof topicStatsSchema>;

/** The statistics of a newly created topic. */
export const emptyTopicStats: TopicStatsBody = {
  ready: 0,
  leased: 0,
  delayed: 0,
  dead: 0,
  bytes: 0,
  deadBytes: 0,
  published: 0,
  acked: 0,
  delivered: 0,
  failed: 0,
  deadLettered: 0,
  redriven: 0,
  discarded: { expired: 0, overflow: 0, purged: 0 },
  oldestPublishedAt: null,
  rates: { published: 0, delivered: 0, acked: 0 },
  demand: 0,
};

/** A topic with its settings, status and statistics. */
export const topicSchema = object({
  name: anyString,
  number: [integer, 'Unique topic number, assigned in creation order starting at 1.'],
  version: [
    integer,
    'Version of the settings. The version starts at 1 and increases when the settings change.',
  ],
  createdAt: [
    timeSchema.nullable(),
    'Creation time, or `null` for a topic created by an early release.',
  ],
  settings: [topicSettingsSchema, 'All settings, including defaults.'],
  paused: [pausedSchema, 'Whether publishing and receiving are paused.'],
  purge: [
    object({
      state: [z.enum([...allMessageStates, 'all']), 'State of the messages being purged.'],
    }).exactOptional(),
    'The running purge, if any.',
  ],
  redrive: [
    object({
      to: [anyString, 'Target topic.'],
      moved: [integer, 'Number of messages moved so far.'],
      remaining: [integer, 'Number of messages not yet moved.'],
      ratePerSecond: [integer.exactOptional(), 'Rate limit given in the redrive request.'],
      waiting: [anyBoolean, 'True while the target topic is paused or full.'],
    }).exactOptional(),
    'The running redrive, if any.',
  ],
  stats: [topicStatsSchema, 'Message counts and rates.'],
});

export type TopicBody = z.infer<typeof topicSchema>;
