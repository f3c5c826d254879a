// The table of topic settings. The schemas, the CLI, the SDK's checks and the dashboard's form derive from it. This
// file must not import Zod, because the dashboard bundles it.
import type { Feature } from '../features/features.ts';
import { buildFields } from '../schemas/field-path.ts';
import {
  COMPLETED_MS_MAX,
  COMPLETED_MS_MIN,
  DEDUP_MS_MAX,
  DELAY_MS_MAX,
  FAILURES_MAX,
  IN_FLIGHT_MAX,
  KEY_EXCEPTIONS_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  MAX_IN_FLIGHT_DEFAULT,
  RATES_MAX,
  RESERVED_TAG_PREFIX,
  TAGS_BYTES_MAX,
  TAGS_MAX,
  TTL_MS_MAX,
} from '../schemas/limits.ts';
import { durationText } from '../text/durations.ts';

/** The values that a setting accepts. `choices` has a label for each value. */
type Values =
  | {
      readonly kind: 'duration' | 'count' | 'size' | 'failures';
      readonly bounds: readonly [min: number, max?: number];
    }
  | { readonly kind: 'choice'; readonly choices: Readonly<Record<string, string>> }
  | { readonly kind: 'switch'; readonly default: boolean }
  | { readonly kind: 'fraction' | 'topic' | 'rate' | 'rates' | 'exceptions' | 'tags' };

/** The CLI's option for a setting. The CLI appends the default to `help`, unless the default is `null` or an object. */
type Flag = { readonly flag: `--${string}`; readonly help: string } | { readonly flag: null };

interface Definition {
  readonly default: number | string | boolean | object | null;
  /** Whether a number can be `null`, for no limit, although that is not its default. */
  readonly isNullable?: true;
  /** The feature that a cluster needs for any value other than the default, or to turn a switch on. */
  readonly feature: Feature;
  /** The values that need a newer feature. */
  readonly valueFeatures?: Readonly<Record<string, Feature>>;
  /** The name in the dashboard. */
  readonly label: string;
  /** The text in the API reference. */
  readonly description: string;
}

/** Every topic setting by its path in the HTTP API, in the order in which the CLI lists them. */
export const TOPIC_SETTINGS = {
  ordering: {
    kind: 'choice',
    choices: { fifo: 'FIFO' },
    default: 'fifo',
    feature: 'base',
    label: 'Ordering',
    flag: null,
    description: 'Delivery order. `fifo` is the only option.',
  },
  leaseMs: {
    kind: 'duration',
    bounds: [LEASE_MS_MIN, LEASE_MS_MAX],
    default: 30_000,
    feature: 'base',
    label: 'Lease duration',
    flag: '--lease',
    help: `Time a consumer has to process a job, ${durationText(LEASE_MS_MIN)} to ${durationText(LEASE_MS_MAX)}`,
    description:
      'Lease duration (visibility timeout) for receive requests that do not specify a duration.',
  },
  maxFailures: {
    kind: 'failures',
    bounds: [1, FAILURES_MAX],
    default: 10,
    feature: 'base',
    valueFeatures: { unlimited: 'retryControl' },
    label: 'Max failures',
    flag: '--max-failures',
    help: `Number of failures before a job is dead-lettered, 1 to ${FAILURES_MAX} or "unlimited"`,
    description:
      'Number of failures after which a message becomes a dead letter. With `null` or `unlimited`, messages are retried forever. If it is not set, a topic of Python tasks has 1, and a default `maxCrashes` of 3.',
  },
  maxCrashes: {
    kind: 'count',
    bounds: [1, FAILURES_MAX],
    default: null,
    feature: 'crashLimits',
    label: 'Max crashes',
    flag: '--max-crashes',
    help: `Number of expired leases before a job is dead-lettered, 1 to ${FAILURES_MAX} (default: they count as failures)`,
    description:
      'Number of crashes after which a message becomes a dead letter. A crash is the expiry of a lease whose job had started. With a limit of 3 or more, the first crash also counts if the job was only prefetched. If this is set, crashes do not count toward `maxFailures`.',
  },
  'backoff.initialMs': {
    kind: 'duration',
    bounds: [0, DELAY_MS_MAX],
    default: 1000,
    feature: 'base',
    label: 'Initial backoff',
    flag: '--backoff',
    help: 'Delay before the first retry; doubles with each failure',
    description:
      'Retry delay after the first failure. The delay doubles with each further failure.',
  },
  'backoff.maxMs': {
    kind: 'duration',
    bounds: [0, DELAY_MS_MAX],
    default: 60_000,
    feature: 'base',
    label: 'Max backoff',
    flag: '--backoff-max',
    help: 'Maximum delay between retries',
    description:
      'Maximum retry delay. If you set only `initialMs`, and the inherited maximum is not above it, the delay keeps doubling up to one year. For a fixed delay, set both fields to the same value.',
  },
  'backoff.jitter': {
    kind: 'fraction',
    default: 0,
    feature: 'retryControl',
    label: 'Jitter (%)',
    flag: '--jitter',
    help: 'Shorten each retry delay by a random share of up to this, 0 to 1',
    description:
      'Largest fraction by which a retry delay is randomly shortened, from 0 to 1 in steps of 0.001.',
  },
  ttlMs: {
    kind: 'duration',
    bounds: [1, TTL_MS_MAX],
    default: null,
    feature: 'base',
    label: 'Time to live',
    flag: '--ttl',
    help: 'Time to live for jobs from when they are due, e.g. 7d (default: none)',
    description:
      'Time to live for messages that do not set their own, counted from when they are due. With `null`, those messages never expire.',
  },
  onExpiry: {
    kind: 'choice',
    choices: { 'dead-letter': 'Dead-letter', discard: 'Discard' },
    default: 'dead-letter',
    feature: 'base',
    label: 'On expiry',
    flag: '--on-expiry',
    help: 'What to do with an expired job',
    description: 'What to do with a message when its time to live expires.',
  },
  dedupMs: {
    kind: 'duration',
    bounds: [0, DEDUP_MS_MAX],
    default: 300_000,
    feature: 'base',
    label: 'Deduplication window',
    flag: '--dedup',
    help: `Deduplication window, up to ${durationText(DEDUP_MS_MAX)}`,
    description:
      'How long a `dedupId` is remembered after the message is published. Unless `dedupStrict` is set, the ID is also remembered while the message is still in the topic.',
  },
  'limits.maxMessages': {
    kind: 'count',
    bounds: [1],
    default: null,
    feature: 'base',
    label: 'Max jobs',
    flag: '--max-messages',
    help: 'Maximum number of jobs in the topic (default: no limit)',
    description: 'Maximum number of waiting, delayed, ready and leased messages.',
  },
  'limits.maxBytes': {
    kind: 'size',
    bounds: [1],
    default: null,
    feature: 'base',
    label: 'Max topic size',
    flag: '--max-bytes',
    help: 'Maximum total size of job bodies, e.g. 1GiB (default: no limit)',
    description: 'Maximum total size of the bodies of waiting, delayed, ready and leased messages.',
  },
  'limits.maxMessageBytes': {
    kind: 'size',
    bounds: [1],
    default: null,
    feature: 'base',
    label: 'Max job size',
    flag: '--max-message-bytes',
    help: 'Maximum size of one job body, e.g. 256KiB (default: no topic limit)',
    description: 'Maximum size of one message body.',
  },
  'limits.maxInFlight': {
    kind: 'count',
    bounds: [1, IN_FLIGHT_MAX],
    default: MAX_IN_FLIGHT_DEFAULT,
    feature: 'base',
    label: 'Max in flight',
    flag: '--max-in-flight',
    help: `Maximum number of leased jobs, up to ${IN_FLIGHT_MAX}`,
    description:
      'Maximum number of messages leased at a time, which protects the memory of the nodes.',
  },
  'limits.overflow': {
    kind: 'choice',
    choices: {
      reject: 'Reject publishes',
      'drop-oldest': 'Drop oldest',
      'dead-letter': 'Dead-letter oldest',
    },
    default: 'reject',
    feature: 'base',
    label: 'When the topic is full',
    flag: '--overflow',
    help: 'What to do when a job is published to a full topic',
    description: 'What to do when a publish would exceed `maxMessages` or `maxBytes`.',
  },
  'retention.completedMs': {
    kind: 'duration',
    bounds: [COMPLETED_MS_MIN, COMPLETED_MS_MAX],
    default: null,
    feature: 'jobs',
    label: 'Retention period',
    flag: '--retention',
    help: 'Keep completed jobs and their results for this long, e.g. 7d (default: none)',
    description: 'How long a message is kept after it completes.',
  },
  'retention.maxMessages': {
    kind: 'count',
    bounds: [1],
    default: null,
    feature: 'jobs',
    label: 'Max retained jobs',
    flag: '--retention-messages',
    help: 'Keep up to this many completed jobs (default: none)',
    description: 'Maximum number of completed messages.',
  },
  'retention.maxBytes': {
    kind: 'size',
    bounds: [1],
    default: null,
    feature: 'jobs',
    label: 'Max retained size',
    flag: '--retention-bytes',
    help: 'Keep completed jobs up to this total size without their metadata, e.g. 1GiB (default: none)',
    description:
      'Maximum total size of the bodies, results, steps, signals and output of completed messages.',
  },
  'deadRetention.maxAgeMs': {
    kind: 'duration',
    bounds: [COMPLETED_MS_MIN, COMPLETED_MS_MAX],
    default: null,
    feature: 'deadRetention',
    label: 'Dead-letter retention',
    flag: '--dead-retention',
    help: 'Delete dead letters this long after they failed, e.g. 14d (default: none)',
    description: 'How long a message is kept after it becomes a dead letter.',
  },
  'deadRetention.maxMessages': {
    kind: 'count',
    bounds: [0],
    default: null,
    feature: 'deadRetention',
    label: 'Max dead letters',
    flag: '--dead-retention-messages',
    help: 'Keep up to this many dead letters, and delete the oldest (default: no limit)',
    description: 'Maximum number of dead letters. With 0, they are deleted immediately.',
  },
  concurrency: {
    kind: 'count',
    bounds: [1, IN_FLIGHT_MAX],
    default: null,
    feature: 'deliveryLimits',
    label: 'Concurrency',
    flag: '--concurrency',
    help: 'Maximum number of jobs processed concurrently (default: no limit)',
    description:
      'Maximum number of messages leased at a time across the topic. With `null`, only `limits.maxInFlight` applies.',
  },
  rate: {
    kind: 'rates',
    default: null,
    feature: 'deliveryLimits',
    label: 'Rate',
    flag: '--rate',
    help: 'Maximum delivery rate, e.g. 100/min, "500 calls/min" or "400000 tokens/min, default cost 2000" (repeatable; default: no limit)',
    description: `Rate limit for the whole topic, an array of up to ${RATES_MAX} limits that all apply, or \`null\` for no limit. A response has an array, except for a single rate without a unit.`,
  },
  rateFrom: {
    kind: 'topic',
    default: null,
    feature: 'sharedRates',
    label: 'Share the rates of',
    flag: '--rate-from',
    help: 'Share the rates of another topic instead of having its own (default: none)',
    description:
      'Topic whose rates this topic shares, instead of having a `rate`. That topic must have a `rate`. Setting one of the two removes the other. To set it, a client token needs the `manage` scope on both topics.',
  },
  'keys.concurrency': {
    kind: 'count',
    bounds: [1, IN_FLIGHT_MAX],
    isNullable: true,
    default: 1,
    feature: 'deliveryLimits',
    label: 'Concurrency',
    flag: '--key-concurrency',
    help: 'Maximum number of jobs processed concurrently per key, or "none"; jobs stay in order only if this is 1',
    description:
      'Maximum number of messages leased at a time per key, or `null` for no limit. Order within a key is guaranteed only with the default of 1.',
  },
  'keys.rate': {
    kind: 'rate',
    default: null,
    feature: 'deliveryLimits',
    label: 'Rate',
    flag: '--key-rate',
    help: 'Maximum delivery rate per key, e.g. 5/min or 1/10s (default: no limit)',
    description: 'Delivery rate limit per key, or `null` for no limit.',
  },
  'keys.holdDuringCalls': {
    kind: 'switch',
    default: true,
    feature: 'orderedKeys',
    label: 'Hold the key while a job calls a child',
    flag: '--key-hold-during-calls',
    help: 'Keep a key with a concurrency of 1 blocked while its durable job waits for a child',
    description:
      'Whether a durable job keeps a key with a concurrency of 1 while it waits for a child. It has no effect with `byPriority`. A response omits it while it is on, and a `PUT` that omits it keeps the current value.',
  },
  'keys.holdWhileWaiting': {
    kind: 'switch',
    default: false,
    feature: 'heldKeys',
    label: 'Hold the key while a job waits',
    flag: '--key-hold-while-waiting',
    help: 'Keep a key blocked until its durable job ends, even during sleeps and signal waits',
    description:
      'Whether a durable job counts toward the concurrency of its key until it ends, even while it waits. Its own descendants with that key can still run.',
  },
  'keys.byPriority': {
    kind: 'switch',
    default: false,
    feature: 'keyPriorities',
    label: 'Start the jobs of a key by priority',
    flag: '--key-by-priority',
    help: 'Start the ready jobs of each key by priority instead of in publish order',
    description:
      'Whether the ready jobs of a key start by priority, and in publish order within one priority. It can change only while no ready job has a key. It requires `limits.overflow: reject`, and excludes `holdWhileWaiting`.',
  },
  'keys.exceptions': {
    kind: 'exceptions',
    default: {},
    feature: 'deliveryLimits',
    label: 'Exceptions for specific keys',
    flag: '--for-key',
    help: 'Apply the --key-* options to this key only, as an exception to the limits for other keys (repeatable)',
    description: `Overrides of the per-key limits for up to ${KEY_EXCEPTIONS_MAX} keys, such as \`{"acme":{"concurrency":10}}\`.`,
  },
  onCopied: {
    kind: 'choice',
    choices: {
      keep: 'Keep the original',
      remove: 'Remove the original',
      'remove-all': 'Remove every job',
    },
    default: 'keep',
    feature: 'subscriptions',
    valueFeatures: { 'remove-all': 'removeUncopied' },
    label: 'After fan-out',
    flag: '--on-copied',
    help: 'What to do with the original job after it is copied to a subscriber; remove-all also removes jobs that no subscriber takes',
    description:
      'What to do with a message after it is copied to a subscriber. With `remove`, the topic keeps only the messages that no subscriber takes. `remove-all` removes those too.',
  },
  'deadLetterTo.topic': {
    kind: 'topic',
    default: null,
    feature: 'deadLetterTopics',
    label: 'Dead-letter topic',
    flag: '--dead-letter-to',
    help: 'Move jobs that run out of attempts or are rejected to this topic (default: none)',
    description:
      'Another existing topic, to which failed messages move instead of staying in this topic as dead letters.',
  },
  'deadLetterTo.restartTtl': {
    kind: 'switch',
    default: false,
    feature: 'deadLetterTopics',
    label: 'Restart TTL there',
    flag: '--restart-ttl',
    help: "Count the dead-letter topic's TTL from the move instead of the first publish",
    description:
      "Whether the dead-letter topic's `ttlMs` counts from the move instead of the first publish.",
  },
  'copyDeadTo.topic': {
    kind: 'topic',
    default: null,
    feature: 'deadCopies',
    label: 'Copy dead letters to',
    flag: '--copy-dead-to',
    help: 'Publish a copy of each new dead letter to this topic (default: none)',
    description: 'Another existing topic, which gets a copy of each new dead letter.',
  },
  lateAcks: {
    kind: 'switch',
    default: false,
    feature: 'lateAcks',
    label: 'Late acks',
    flag: '--late-acks',
    help: 'Also accept late extensions, and acks after a nack or a release',
    description:
      'Whether an expired lease can be extended, and a delivery can be acked after a nack or a release, until the message is delivered again. An ack after an expiry does not need this setting.',
  },
  dedupStrict: {
    kind: 'switch',
    default: false,
    feature: 'dedupStrict',
    label: 'Strict deduplication',
    flag: '--dedup-strict',
    help: 'End the deduplication window even if the job is still in the topic',
    description:
      'Whether a `dedupId` is remembered for exactly `dedupMs`, even if its message is canceled or is still in the topic. Messages then do not show their `dedupId`.',
  },
  delayMs: {
    kind: 'duration',
    bounds: [0, DELAY_MS_MAX],
    default: 0,
    feature: 'defaultDelay',
    label: 'Default delay',
    flag: '--delay',
    help: 'Delay for new jobs that set none, e.g. 30s',
    description: 'Delay for new messages that set neither `delayMs` nor `deliverAt`.',
  },
  'alerts.maxDeadShare': {
    kind: 'fraction',
    isNullable: true,
    default: 0.1,
    feature: 'alerts',
    label: 'Max share of dead jobs (%)',
    flag: '--alert-dead-share',
    help: 'List a problem when more than this share of recent jobs died, 0 to 1 or "none"',
    description:
      'Share of recent jobs that may die or expire before `jobs-dying` is listed, from 0 to 1. `null` turns the rule off.',
  },
  'alerts.maxFailedShare': {
    kind: 'fraction',
    isNullable: true,
    default: 0.667,
    feature: 'alerts',
    label: 'Max share of failed attempts (%)',
    flag: '--alert-failed-share',
    help: 'List a problem when more than this share of the last 20 attempts failed, 0 to 1 or "none"',
    description:
      'Share of the last 20 attempts that may fail before `jobs-failing` or `dead-hook-failing` is listed, from 0 to 1. `null` turns the rule off.',
  },
  'alerts.maxWaitMs': {
    kind: 'duration',
    bounds: [1, DELAY_MS_MAX],
    isNullable: true,
    default: 600_000,
    feature: 'alerts',
    label: 'Max wait of a ready job',
    flag: '--alert-wait',
    help: 'List a problem when a job has been ready for longer than this, or "none"',
    description:
      'How long a job may be ready before `backlog-growing` is listed. `null` turns the rule off.',
  },
  'alerts.maxSkippedMs': {
    kind: 'duration',
    bounds: [1, DELAY_MS_MAX],
    isNullable: true,
    default: 3_600_000,
    feature: 'alerts',
    label: 'Max time of skipped runs',
    flag: '--alert-skipped',
    help: 'List a problem when a schedule has skipped its runs for longer than this, or "none"',
    description:
      'How long a schedule that publishes to this topic may skip every run before `schedule-failing` is listed. `null` turns the rule off.',
  },
  'alerts.maxUnattendedMs': {
    kind: 'duration',
    bounds: [1, DELAY_MS_MAX],
    isNullable: true,
    default: 30_000,
    feature: 'unattendedAlerts',
    label: 'Max time paused or without a worker',
    flag: '--alert-unattended',
    help: 'List a problem when a pause or a missing worker has held jobs up for this long, or "none"',
    description:
      'How long a missing worker or a pause may hold jobs up before `no-worker` or `topic-paused` is listed. `null` turns both rules off.',
  },
  tags: {
    kind: 'tags',
    default: {},
    feature: 'tags',
    label: 'Tags (JSON)',
    flag: '--tag',
    help: 'Add a tag or change its value (repeatable)',
    description: `String labels by name, at most ${TAGS_MAX} entries and ${TAGS_BYTES_MAX} bytes. Names must not start with \`${RESERVED_TAG_PREFIX}\`.`,
  },
} as const satisfies Record<string, Definition & Values & Flag>;

export type SettingPath = keyof typeof TOPIC_SETTINGS;

export type TopicSetting = Definition & Values & Flag & { readonly path: SettingPath };

export const topicSettings: readonly TopicSetting[] = Object.entries(TOPIC_SETTINGS).map(
  ([path, setting]) => ({ ...setting, path: path as SettingPath }),
);

export type SwitchName = Exclude<
  {
    [Path in SettingPath]: (typeof TOPIC_SETTINGS)[Path]['kind'] extends 'switch' ? Path : never;
  }[SettingPath],
  `${string}.${string}`
>;

/** The boolean settings at the top level. They are off by default, and responses omit them while they are off. */
export const switchNames: readonly SwitchName[] = topicSettings
  .filter(({ kind, path }) => kind === 'switch' && !path.includes('.'))
  .map(({ path }) => path as SwitchName);

/** Builds an object in the form of the HTTP API from a value for each setting. It omits `undefined` values. */
export const buildSettings = (getValue: (setting: TopicSetting) => unknown) =>
  buildFields(topicSettings.map((setting) => [setting.path, getValue(setting)]));
