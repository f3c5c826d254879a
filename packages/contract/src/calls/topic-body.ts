import * as z from 'zod';
import {
  anyBoolean,
  anyString,
  integer,
  object,
  oneOf,
  partialObject,
  timeSchema,
  wholeNumber,
} from '../fields.ts';
import {
  DEDUP_MS_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  IN_FLIGHT_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  TTL_MS_MAX,
} from '../limits.ts';
import { givenLimitFields, shownLimitFields } from './topic-limits.ts';

/** A topic as JSON: its settings and its counts. */

const settingFields = {
  ordering: [oneOf(['fifo']), 'Messages come in the order of their publishing; there is no other.'],
  leaseMs: [
    wholeNumber(LEASE_MS_MIN, LEASE_MS_MAX),
    'How long a delivery is leased unless the receive says otherwise.',
  ],
  maxFailures: [
    wholeNumber(1, FAILURES_MAX),
    'A message that has failed so often becomes a dead letter.',
  ],
  ttlMs: [
    wholeNumber(1, TTL_MS_MAX).nullable(),
    'How long messages live that do not say so themselves; `null`: for ever.',
  ],
  onExpiry: [
    oneOf(['dead-letter', 'discard']),
    'What becomes of a message whose time to live is over.',
  ],
  dedupMs: [
    wholeNumber(0, DEDUP_MS_MAX),
    'How long a `dedupId` is remembered, beside the time that its message is in the topic.',
  ],
} as const;

/** A message rests after its n-th nack for `initialMs * 2 ** (n - 1)`, `maxMs` at most. */
const backoffFields = {
  initialMs: [wholeNumber(0, DELAY_MS_MAX), 'After the first failure; each later one doubles it.'],
  maxMs: [wholeNumber(0, DELAY_MS_MAX), 'At most.'],
} as const;

const limitFields = {
  maxMessages: [wholeNumber(1).nullable(), 'Messages that are ready, delayed or leased.'],
  maxBytes: [wholeNumber(1).nullable(), 'Bytes of their bodies.'],
  maxMessageBytes: [wholeNumber(1).nullable(), 'Bytes of one body.'],
  maxInFlight: [wholeNumber(1, IN_FLIGHT_MAX), 'Messages that are leased at one time.'],
  overflow: [
    oneOf(['reject', 'drop-oldest', 'dead-letter']),
    'What a publish does that goes beyond `maxMessages` or `maxBytes`.',
  ],
} as const;

const onCopied = oneOf(['keep', 'remove']);
const ON_COPIED =
  'What becomes of a message of which a subscriber has got a copy. With `remove` the topic only passes messages on.';

/** All settings of a topic, as answers have them: later releases may have more. */
export const topicSettingsSchema = object({
  ...settingFields,
  backoff: [object(backoffFields), 'How long a message rests after a nack.'],
  limits: [object(limitFields), '`null`: no bound. Dead letters do not count.'],
  ...shownLimitFields,
  onCopied: [onCopied.exactOptional(), ON_COPIED],
});

export type TopicSettingsBody = z.infer<typeof topicSettingsSchema>;

/** `PUT /v1/topics/{topic}`: the settings; what is left out has its default. */
export const putTopicBodySchema = partialObject({
  ...settingFields,
  backoff: [partialObject(backoffFields), 'How long a message rests after a nack.'],
  limits: [partialObject(limitFields), '`null`: no bound. Dead letters do not count.'],
  ...givenLimitFields,
  onCopied: [onCopied, ON_COPIED],
});

export type PutTopicBody = z.infer<typeof putTopicBodySchema>;

/**
 * `PATCH /v1/topics/{topic}`, a merge patch of the settings (RFC 7396): what is left out stays, `null` brings the default
 * back. What comes of it must be a `putTopicBodySchema`.
 */
export const patchTopicBodySchema = z.looseObject({}, 'must be an object');

/** What is paused. */
export const pausedSchema = object({ publishing: anyBoolean, receiving: anyBoolean });

/** Counts of one topic. */
export const topicStatsSchema = object({
  /** Messages by state; those behind a blocked key are ready, too. */
  ready: [integer, 'Messages that can be received.'],
  leased: [integer, 'Being handled.'],
  delayed: [integer, 'Resting.'],
  dead: [integer, 'Dead letters.'],
  bytes: [integer, 'Of all bodies but those of dead letters.'],
  deadBytes: [integer, 'Of the bodies of dead letters.'],
  published: [integer, 'This and the next five: since the topic was created.'],
  acked: integer,
  delivered: integer,
  failed: integer,
  deadLettered: integer,
  redriven: integer,
  discarded: [
    object({ expired: integer, overflow: integer, purged: integer }),
    'Messages that are gone without an ack, by cause.',
  ],
  oldestPublishedAt: [timeSchema.nullable(), 'Of the oldest message that is no dead letter.'],
  rates: [
    object({ published: z.number(), delivered: z.number(), acked: z.number() }),
    'A second, in the last minute, as the answering node has seen it.',
  ],
  heldBack: [
    integer.exactOptional(),
    'Ready messages that a limit holds back: that of their key, or of the whole topic. Missing when there are none.',
  ],
  waiting: [
    integer.exactOptional(),
    'Receives and streams that wait for messages. Only the leader knows: ask with `consistency=leader`.',
  ],
});

export type TopicStatsBody = z.infer<typeof topicStatsSchema>;

/** The counts of a new topic. */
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
};

/** A topic. */
export const topicSchema = object({
  name: anyString,
  number: [integer, 'Counts the topics ever created, from 1.'],
  version: [integer, 'Counts its settings, from 1.'],
  createdAt: [timeSchema.nullable(), '`null` for a topic of an early release.'],
  settings: [topicSettingsSchema, 'All of them, defaults included.'],
  paused: [pausedSchema, 'What is paused.'],
  purge: [
    object({
      state: [z.enum(['ready', 'leased', 'delayed', 'dead', 'all']), 'What it discards.'],
    }).exactOptional(),
    'The purge that goes on.',
  ],
  redrive: [
    object({
      to: [anyString, 'The topic that gets the messages.'],
      moved: [integer, 'So far.'],
      remaining: [integer, 'Yet to be moved.'],
      ratePerSecond: [integer.exactOptional(), 'As it was asked for.'],
      waiting: [anyBoolean, 'The target is paused, or has no room.'],
    }).exactOptional(),
    'The redrive that goes on.',
  ],
  stats: [topicStatsSchema, 'Counts of its messages.'],
});

export type TopicBody = z.infer<typeof topicSchema>;
