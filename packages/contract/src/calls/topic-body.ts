import * as z from 'zod';
import { backoffFields, maxFailuresSchema } from '../messages/retries.ts';
import {
  allMessageStates,
  anyBoolean,
  anyString,
  byName,
  integer,
  object,
  partialObject,
  shortText,
  strictObject,
  timeSchema,
  wellFormedText,
} from '../schemas/fields.ts';
import {
  KEY_BYTES_MAX,
  KEY_EXCEPTIONS_MAX,
  RESERVED_TAG_PREFIX,
  TAGS_BYTES_MAX,
  TAGS_MAX,
  TOPIC_NAME_BYTES_MAX,
} from '../schemas/limits.ts';
import {
  rateSchema,
  rateUsageSchema,
  shownRateSchema,
  shownRatesSchema,
  topicRatesSchema,
} from '../topics/rate-schemas.ts';
import { customField, settingFields } from '../topics/setting-fields.ts';
import { switchNames } from '../topics/topic-settings.ts';

/** Top-level topic settings, shared by the request and response schemas. */
const commonFields = {
  ...settingFields('ordering', 'leaseMs'),
  maxFailures: customField('maxFailures', maxFailuresSchema),
  ...settingFields('ttlMs', 'onExpiry', 'dedupMs'),
};

const retentionFields = settingFields('retention');
const deadRetentionFields = settingFields('deadRetention');
const alertFields = settingFields('alerts');
const limitFields = settingFields('limits');
const keyLimitFields = {
  ...settingFields('keys.concurrency'),
  rate: customField('keys.rate', rateSchema.nullable()),
};
const { concurrency, onCopied, delayMs, maxCrashes } = settingFields(
  'concurrency',
  'onCopied',
  'delayMs',
  'maxCrashes',
);

const responseLimits = { concurrency: integer.nullable(), rate: shownRateSchema.nullable() };

const LIMITS =
  'Size limits, where `null` means unlimited. Dead letters do not count toward these limits.';
const KEYS =
  'Per-key limits. When a key reaches a limit, messages with that key wait without blocking other keys.';
const DEAD_LETTER_TO =
  'Dead-letter topic for messages that run out of attempts or are rejected. If that topic is missing, paused or full, they stay here as dead letters.';
const COPY_DEAD_TO =
  'Topic that gets a copy of each new dead letter, even if that topic is paused or full. The copy has an `origin`, and the dead letter stays where it is.';
const ALERTS = 'Thresholds at which the problems of this topic are listed.';
const TARGET_SCOPES =
  'To set it, a client token also needs the `receive` scope on this topic and the `publish` scope on the target.';

const hasBound = (bounds: object): boolean => Object.values(bounds).some((bound) => bound !== null);

/** Settings that are off by default. A response omits them while they are off. */
const optionalFields = {
  ...settingFields(...switchNames),
  maxCrashes: customField('maxCrashes', maxCrashes[0].exactOptional()),
  delayMs: customField('delayMs', delayMs[0].exactOptional()),
  tags: customField(
    'tags',
    byName(wellFormedText, TAGS_MAX, TAGS_BYTES_MAX)
      .refine(
        (tags) => !Object.keys(tags).some((name) => name.startsWith(RESERVED_TAG_PREFIX)),
        `must not have names that start with "${RESERVED_TAG_PREFIX}", which the SQS API reserves`,
      )
      .exactOptional(),
  ),
};

/** A topic's settings as returned in responses. Later releases may add fields. */
export const topicSettingsSchema = object({
  ...commonFields,
  maxFailures: [
    integer.nullable(),
    'Number of failures after which a message becomes a dead letter, or `null` if messages are retried forever.',
  ],
  backoff: [
    object({ ...backoffFields, jitter: [z.number().exactOptional(), backoffFields.jitter[1]] }),
    'Exponential backoff applied after a nack. `jitter` is omitted if it is 0.',
  ],
  limits: [object(limitFields), LIMITS],
  concurrency: customField('concurrency', responseLimits.concurrency),
  rate: customField('rate', shownRatesSchema.nullable()),
  rateFrom: [
    anyString.exactOptional(),
    'Topic whose rates this topic shares. Omitted if there is none.',
  ],
  keys: [
    object({
      ...responseLimits,
      ...settingFields('keys.holdDuringCalls', 'keys.holdWhileWaiting', 'keys.byPriority'),
      exceptions: byName(z.object(responseLimits).exactPartial(), Infinity, Infinity),
    }),
    KEYS,
  ],
  onCopied: customField('onCopied', onCopied[0]),
  retention: [
    object(retentionFields).exactOptional(),
    'Bounds on the completed messages that the topic keeps, where `null` means unlimited. Omitted if the topic keeps none.',
  ],
  deadLetterTo: [
    object({
      topic: anyString,
      restartTtl: customField('deadLetterTo.restartTtl', anyBoolean),
    }).exactOptional(),
    DEAD_LETTER_TO,
  ],
  deadRetention: [
    object(deadRetentionFields).exactOptional(),
    'Bounds on the dead letters that the topic keeps, where `null` means unlimited. Omitted if the topic keeps all of them.',
  ],
  copyDeadTo: [object({ topic: anyString }).exactOptional(), COPY_DEAD_TO],
  alerts: [
    object({
      ...alertFields,
      maxUnattendedMs: [
        alertFields.maxUnattendedMs[0].exactOptional(),
        `${alertFields.maxUnattendedMs[1]} Omitted while it has its default.`,
      ],
    }).exactOptional(),
    `${ALERTS} Omitted while all of them have their defaults.`,
  ],
  ...optionalFields,
});

export type TopicSettingsBody = z.infer<typeof topicSettingsSchema>;

/** `PUT /v1/topics/{topic}`. An existing topic keeps the omitted settings, unless the request has `If-Match`. */
export const putTopicBodySchema = partialObject({
  ...commonFields,
  backoff: [partialObject(backoffFields), 'Exponential backoff applied after a nack.'],
  limits: [partialObject(limitFields), LIMITS],
  concurrency,
  rate: customField('rate', topicRatesSchema),
  rateFrom: customField('rateFrom', shortText(TOPIC_NAME_BYTES_MAX).nullable()),
  keys: [
    partialObject({
      ...keyLimitFields,
      ...settingFields('keys.holdDuringCalls', 'keys.holdWhileWaiting', 'keys.byPriority'),
      exceptions: customField(
        'keys.exceptions',
        byName(partialObject(keyLimitFields), KEY_EXCEPTIONS_MAX, KEY_BYTES_MAX),
      ),
    }),
    KEYS,
  ],
  onCopied,
  retention: [
    partialObject(retentionFields)
      .refine(
        hasBound,
        'must set completedMs, maxMessages or maxBytes. To keep no completed messages, set retention to null',
      )
      .nullable(),
    'Keeps acked messages in the state `completed`, and removes the oldest ones when a bound is exceeded. Set at least one bound. With `null`, acked messages are deleted.',
  ],
  deadLetterTo: [
    strictObject({
      topic: customField('deadLetterTo.topic', shortText(TOPIC_NAME_BYTES_MAX)),
      ...settingFields('deadLetterTo.restartTtl'),
    }).nullable(),
    `${DEAD_LETTER_TO} ${TARGET_SCOPES}`,
  ],
  deadRetention: [
    partialObject(deadRetentionFields)
      .refine(
        hasBound,
        'must set maxAgeMs or maxMessages. To keep all dead letters, set deadRetention to null',
      )
      .nullable(),
    'Deletes the oldest dead letters when a bound is exceeded, including those that the topic already has. Set at least one bound. With `null`, all dead letters are kept.',
  ],
  copyDeadTo: [
    strictObject({
      topic: customField('copyDeadTo.topic', shortText(TOPIC_NAME_BYTES_MAX)),
    }).nullable(),
    `${COPY_DEAD_TO} ${TARGET_SCOPES}`,
  ],
  alerts: [partialObject(alertFields), ALERTS],
  ...optionalFields,
}).refine(({ rate, rateFrom }) => !rate || !rateFrom, {
  path: ['rateFrom'],
  error: 'cannot be combined with rate. Set the rates on the topic that owns them',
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
  holdsTimers: [
    anyBoolean.exactOptional(),
    'Present and `true` if receiving is paused explicitly, and has not been resumed since a restore. As with `byRestore`, the sleeps and signal timeouts of durable jobs do not end.',
  ],
  keyCount: [integer.exactOptional(), 'Number of paused keys. Omitted if there are none.'],
  keys: [
    z
      .array(
        object({
          key: anyString,
          since: [timeSchema, 'Time at which the pause began.'],
          until: [
            timeSchema.exactOptional(),
            'End of a pause that a handler has asked for. Without it, the pause lasts until you resume the key.',
          ],
        }),
      )
      .exactOptional(),
    'The paused keys, oldest first. A list of topics omits them, and a pause reports only its own key. A token needs the `read` or `receive` scope to see all of them, or `manage` to see those without `until`.',
  ],
});

/** Message counts and rates for one topic. */
export const topicStatsSchema = object({
  /** Includes messages that must wait for an earlier message with the same key. */
  ready: [integer, 'Number of messages waiting to be received.'],
  leased: [integer, 'Number of messages leased to consumers.'],
  delayed: [integer, 'Number of messages waiting for a delay or retry backoff to end.'],
  retrying: [
    integer.exactOptional(),
    'Number of the delayed messages that have failed and wait for a retry. Omitted if there are none, and while a node that has just started is still counting them.',
  ],
  dead: [integer, 'Number of dead letters.'],
  bytes: [
    integer,
    'Total size of the unfinished messages: their bodies, steps, signals and output.',
  ],
  deadBytes: [integer, 'Total size of the dead letters, with their steps, signals and output.'],
  waitingMessages: [
    integer.exactOptional(),
    'Number of flow steps waiting for their dependencies, and of suspended durable jobs. This field and the next two are present once the topic has used a job feature.',
  ],
  completed: [integer.exactOptional(), 'Number of completed messages that the topic keeps.'],
  completedBytes: [
    integer.exactOptional(),
    'Total size of their bodies, results, steps, signals and output.',
  ],
  flowBytes: [
    integer.exactOptional(),
    'Size of the data that outlives its message, which is the steps and results of flows and the output of removed jobs. Omitted if there is none.',
  ],
  jobData: [
    object({ unfinished: integer, dead: integer, completed: integer }).exactOptional(),
    'The parts of `bytes`, `deadBytes` and `completedBytes` that are not bodies or results. They do not count toward `limits.maxBytes`. Omitted if all are 0.',
  ],
  published: [
    integer,
    'Number of messages published. This counter and the next five are totals since the topic was created.',
  ],
  acked: integer,
  delivered: integer,
  failed: integer,
  deadLettered: integer,
  redriven: [
    integer,
    'Number of messages that were redriven or moved, including those that `deadLetterTo` moved.',
  ],
  discarded: [
    object({ expired: integer, overflow: integer, purged: integer }),
    'Number of messages removed without an ack, by cause.',
  ],
  deduplicated: [
    integer.exactOptional(),
    'Number of messages dropped because their `dedupId` was taken. This counter and the next three are omitted while they are 0.',
  ],
  replaced: [
    integer.exactOptional(),
    'Number of messages that replaced the job with their `dedupId`.',
  ],
  deadRemoved: [integer.exactOptional(), 'Number of dead letters that `deadRetention` deleted.'],
  deadCopiesLost: [
    integer.exactOptional(),
    'Number of dead letters that were not copied, because the `copyDeadTo` topic did not exist.',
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
    integer,
    'Number of leased messages plus the ready messages that consumers could lease now, given limits, key ordering and pauses. Use this number to autoscale workers.',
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
  explicitLimits: [
    z.array(z.enum(['maxFailures', 'maxCrashes'])).exactOptional(),
    'The retry limits that a request has set. The others have their defaults. Omitted if `maxFailures` has been 10 since before cluster version 28, which counts as set.',
  ],
  runsTasks: [
    z.literal(true).exactOptional(),
    'Present once a worker of tasks has received from the topic. Unless `maxFailures` is set, it is then 1, and the default of `maxCrashes` is 3.',
  ],
  paused: [pausedSchema, 'Whether publishing, receiving or single keys are paused.'],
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
  rateUsage: [
    rateUsageSchema.exactOptional(),
    'How much of each limit is in use. Present if the topic has `rate` or `rateFrom`, or if a handler has paused it.',
  ],
  stats: [topicStatsSchema, 'Message counts and rates.'],
});

export type TopicBody = z.infer<typeof topicSchema>;
