import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import {
  anyBoolean,
  anyString,
  byName,
  integer,
  isWellFormed,
  object,
  oneOf,
  partialObject,
  topicNameSchema,
  utf8Bytes,
} from '../schemas/fields.ts';
import { FILTER_BYTES_MAX, FILTER_VALUES_MAX, SUBSCRIPTIONS_MAX } from '../schemas/limits.ts';

const valueText = 'must be a string or a non-empty array of strings';
const value = z.string(valueText).refine(isWellFormed, 'must be well-formed Unicode');

const values = z.union([value, z.array(value).min(1, valueText)], valueText);

const filterSchema = byName(values, FILTER_VALUES_MAX, FILTER_BYTES_MAX).refine((filter) => {
  const all = Object.values(filter).flat();
  const bytes = utf8Bytes([...Object.keys(filter), ...all].join(''));
  return all.length <= FILTER_VALUES_MAX && bytes <= FILTER_BYTES_MAX;
}, `must have at most ${FILTER_VALUES_MAX} values and at most ${FILTER_BYTES_MAX} bytes of names and values`);

const whenFull = oneOf(['refuse', 'dead-letter']);

/** Each field needs a value, and patterns are limited to this many values. */
const PATTERN_FIELDS_MAX = 150;

const pattern = byName(z.unknown(), PATTERN_FIELDS_MAX, FILTER_BYTES_MAX);

const matchSchema = partialObject({
  attributes: [pattern, 'Pattern for the attributes, such as `{"type":[{"prefix":"order."}]}`.'],
  body: [
    pattern,
    'Pattern for a JSON body, such as `{"order":{"total":[{"numeric":[">",100]}]}}`.',
  ],
  strict: [
    anyBoolean,
    'If true, attribute text is never read as a number, and a message without attributes or body fields matches no pattern for them.',
  ],
});

/** `PUT /v1/topics/{topic}/subscriptions/{source}`. An existing subscription keeps the omitted options, and `null` removes one. */
const subscribeBodySchema = partialObject({
  filter: [
    filterSchema.nullable(),
    'Copy only messages that match every listed attribute. Give one value or an array of accepted values, such as `{"country":["de","at"]}`.',
  ],
  whenFull: [
    whenFull.nullable(),
    'What to do if this topic is paused or full, or the message is too large for this topic. `refuse` (the default) fails the publish. `dead-letter` stores the copy as a dead letter in this topic.',
  ],
  match: [
    matchSchema.nullable(),
    'Copy only messages that also match these patterns. Each field lists values or the operators `prefix`, `suffix`, `equals-ignore-case`, `anything-but`, `numeric` and `exists`.',
  ],
  deadLetterTo: [
    topicNameSchema.nullable(),
    'Topic that takes the copies that this topic cannot accept. Implies `whenFull: dead-letter`, and requires the `publish` scope on that topic.',
  ],
  recordSource: [
    anyBoolean.nullable(),
    'If true, each copy describes its original in the typed attribute `rrmq.source`.',
  ],
  keepIfMissing: [
    anyBoolean.nullable(),
    'If true, the subscription can exist before this topic is created and after it is deleted.',
  ],
  managed: [
    anyBoolean,
    'Whether a configuration file manages the subscription, so that `rrmq apply --prune` may delete it. Default: the current value, even with `If-Match`, or `false` for a new subscription.',
  ],
});

export type SubscribeBody = z.infer<typeof subscribeBodySchema>;

export const subscriptionSchema = object({
  topic: [anyString, 'Topic that receives the copies.'],
  source: [anyString, 'Topic whose messages are copied.'],
  filter: [byName(z.array(anyString), Infinity, Infinity), 'Accepted values for each attribute.'],
  whenFull,
  match: [
    object({
      attributes: pattern.exactOptional(),
      body: pattern.exactOptional(),
      strict: anyBoolean.exactOptional(),
    }).exactOptional(),
    'Patterns that a message must also match.',
  ],
  deadLetterTo: [
    anyString.exactOptional(),
    'Topic that takes the copies that `topic` cannot accept.',
  ],
  recordSource: [anyBoolean.exactOptional(), 'Whether each copy describes its original.'],
  keepIfMissing: [anyBoolean.exactOptional(), 'Whether the subscription outlives `topic`.'],
  managed: [
    anyBoolean.exactOptional(),
    'Present and `true` if a configuration file manages the subscription.',
  ],
  etag: [anyString, 'Identifies the settings of the subscription, for `If-Match`.'],
  copied: [integer, 'Number of messages copied so far, including copies stored as dead letters.'],
});

export type SubscriptionBody = z.infer<typeof subscriptionSchema>;

const subscriptionsSchema = object({
  sources: [z.array(subscriptionSchema), 'Subscriptions that copy messages into this topic.'],
  subscribers: [z.array(subscriptionSchema), 'Subscriptions that copy messages from this topic.'],
  incomplete: [
    anyBoolean.exactOptional(),
    'Present and `true` if your token may manage this topic, and the lists omit a subscription because the token has no scope on its other topic.',
  ],
});

export type SubscriptionsBody = z.infer<typeof subscriptionsSchema>;

const example = {
  topic: 'mails',
  source: 'orders',
  filter: { country: ['de', 'at'] },
  whenFull: 'dead-letter',
  etag: '"pSAWWreAe839JZ3PUyfJPE"',
  copied: 0,
};

const params = { topic: 'mails', source: 'orders' };

export const subscriptionEndpoints = {
  subscribe: {
    method: 'PUT',
    path: '/v1/topics/:topic/subscriptions/:source',
    title: 'Subscribe to a topic',
    summary:
      'Subscribes this topic to `source`. From then on, every message published to `source` is copied into this topic (fan-out).',
    notes: `A message and its copies are added atomically and are then consumed independently. Returns 201 for a new subscription, or 200 if the two topics already have one.\n\nAn existing subscription keeps the options that the request omits, and \`null\` removes an option. A new \`filter\` or \`match\` replaces both of them, and \`whenFull: refuse\` removes \`deadLetterTo\`.\n\nSend \`If-Match\` to replace all options of the subscription that you read, or \`If-None-Match: *\` to only create it.\n\nA topic can have at most ${SUBSCRIPTIONS_MAX} subscribers and ${SUBSCRIPTIONS_MAX} sources, including indirect subscribers and sources. A client token also needs the \`receive\` scope on the source and, unless the subscription is unchanged, the \`publish\` scope on this topic.`,
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['ifMatch', 'ifNoneMatch', 'idempotencyKey', 'timeoutMs'],
    body: subscribeBodySchema,
    replies: { 200: subscriptionSchema, 201: subscriptionSchema },
    errors: [
      'unknown-topic',
      'unknown-source',
      'subscription-exists',
      'version-mismatch',
      'subscription-loop',
      'too-many-subscriptions',
      'member-outdated',
      'disk-full',
    ],
    examples: [
      {
        params,
        body: { filter: { country: ['de', 'at'] }, whenFull: 'dead-letter' },
        status: 201,
        answer: example,
      },
    ],
  },
  listSubscriptions: {
    method: 'GET',
    path: '/v1/topics/:topic/subscriptions',
    summary: "Lists a topic's sources and subscribers.",
    notes: 'Topics on which your token has no scope are omitted.',
    access: 'any-token',
    answeredBy: 'any-node',
    parameters: ['consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: subscriptionsSchema },
    errors: ['unknown-topic', 'overloaded', 'not-committed-in-time'],
    examples: [{ answer: { sources: [], subscribers: [example] } }],
  },
  unsubscribe: {
    method: 'DELETE',
    path: '/v1/topics/:topic/subscriptions/:source',
    title: 'Delete a subscription',
    summary: 'Stops copying messages from `source` into this topic. Existing copies are kept.',
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['ifMatch', 'idempotencyKey', 'timeoutMs'],
    body: undefined,
    replies: { 200: subscriptionSchema },
    errors: ['unknown-topic', 'unknown-subscription', 'version-mismatch', 'member-outdated'],
    examples: [{ params, answer: example }],
  },
} as const satisfies Record<string, V1Endpoint>;
