// Maps queue attributes to topic settings. An attribute without a native setting is stored in a tag.
import { type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import {
  IN_FLIGHT_MAX,
  LEASE_MS_MIN,
  defaultKeySettings,
  newTopicSettings,
} from '@rrmq/queue/internal';
import { type AwsError, awsError, shown } from '../errors.ts';
import {
  DELAY_SECONDS_MAX,
  MESSAGE_BYTES_MAX,
  VISIBILITY_SECONDS_MAX,
  WAIT_SECONDS_MAX,
} from '../messages/validation.ts';
import {
  parseAllowPolicy,
  parseJsonObject,
  redrivePolicyOf,
  withRedrivePolicy,
} from './policies.ts';
import { findFalseProtection } from './protections.ts';
import { type Queue, isFifo } from './queue-lookup.ts';
import { storedValue, withStored } from './topic-tags.ts';

interface Attribute {
  readonly isFifoOnly?: boolean;
  /** Returns the value in its canonical form, or `undefined` if the value is invalid. */
  parse(value: string): string | undefined;
  /** Returns `undefined` if the attribute is not set. */
  read(queue: Queue): string | undefined;
  write(value: string, queue: Queue): TopicSettings;
}

const RETENTION_SECONDS_DEFAULT = 345_600;
const RETENTION_SECONDS_MAX = 1_209_600;
const POLICY_BYTES_MAX = 20_480;

/** Returns the default visibility timeout. A tag marks the value 0, which is below the shortest lease. */
export const visibilityMsOf = (settings: TopicSettings): number =>
  settings.leaseMs === LEASE_MS_MIN && storedValue(settings, 'VisibilityTimeout') === '0'
    ? 0
    : settings.leaseMs;

export const messageBytesMaxOf = ({ limits }: TopicSettings): number =>
  Math.min(limits.maxMessageBytes ?? Infinity, MESSAGE_BYTES_MAX);

const within =
  (min: number, max: number): Attribute['parse'] =>
  (value) =>
    /^\d{1,10}$/.test(value) && Number(value) >= min && Number(value) <= max
      ? String(Number(value))
      : undefined;

const oneOf =
  (...choices: string[]): Attribute['parse'] =>
  (value) =>
    choices.find((choice) => choice.toLowerCase() === value.toLowerCase());

const parseBoolean = oneOf('true', 'false');

function parsePolicy(value: string): string | undefined {
  if (value === '') return value;
  const document = parseJsonObject(value);
  const text = document && JSON.stringify(document);
  return text !== undefined && Buffer.byteLength(text) <= POLICY_BYTES_MAX ? text : undefined;
}

const seconds = (ms: number): string => String(Math.ceil(ms / 1000));

/** Describes an attribute that is stored in a tag. The empty default means that the attribute is not set. */
const stored = (name: string, parse: Attribute['parse'], byDefault = ''): Attribute => ({
  parse,
  read: ({ settings }) => storedValue(settings, name) ?? (byDefault || undefined),
  write: (value, { settings }) =>
    withStored(settings, name, value === byDefault ? undefined : value),
});

const fifoOnly = (attribute: Attribute): Attribute => ({ ...attribute, isFifoOnly: true });

const keyReuse = stored('KmsDataKeyReusePeriodSeconds', within(60, 86_400), '300');
const kmsKey = stored('KmsMasterKeyId', (value) =>
  /^[!-~]{0,2048}$/.test(value) ? value : undefined,
);

const ATTRIBUTES: ReadonlyMap<string, Attribute> = new Map(
  Object.entries<Attribute>({
    VisibilityTimeout: {
      parse: within(0, VISIBILITY_SECONDS_MAX),
      read: ({ settings }) => seconds(visibilityMsOf(settings)),
      write: (value, { settings }) => ({
        ...withStored(settings, 'VisibilityTimeout', value === '0' ? value : undefined),
        leaseMs: Math.max(Number(value) * 1000, LEASE_MS_MIN),
      }),
    },
    MaximumMessageSize: {
      parse: within(1024, MESSAGE_BYTES_MAX),
      read: ({ settings }) => String(messageBytesMaxOf(settings)),
      write: (value, { settings }) => ({
        ...settings,
        limits: { ...settings.limits, maxMessageBytes: Number(value) },
      }),
    },
    MessageRetentionPeriod: {
      parse: within(60, RETENTION_SECONDS_MAX),
      read: ({ settings }) => seconds(settings.ttlMs ?? RETENTION_SECONDS_MAX * 1000),
      write: (value, { settings }) => ({
        ...settings,
        ttlMs: Number(value) * 1000,
        onExpiry: 'discard',
      }),
    },
    DelaySeconds: {
      parse: within(0, DELAY_SECONDS_MAX),
      read: ({ settings }) => seconds(settings.delayMs ?? 0),
      write: (value, { settings }) => {
        const { delayMs: _delayMs, ...rest } = settings;
        return value === '0' ? rest : { ...rest, delayMs: Number(value) * 1000 };
      },
    },
    ReceiveMessageWaitTimeSeconds: stored(
      'ReceiveMessageWaitTimeSeconds',
      within(0, WAIT_SECONDS_MAX),
      '0',
    ),
    Policy: stored('Policy', parsePolicy),
    RedrivePolicy: { parse: (value) => value, read: redrivePolicyOf, write: withRedrivePolicy },
    RedriveAllowPolicy: stored('RedriveAllowPolicy', parseAllowPolicy),
    KmsMasterKeyId: {
      ...kmsKey,
      write(value, queue) {
        const settings = kmsKey.write(value, queue);
        return value === '' ? settings : withStored(settings, 'SqsManagedSseEnabled', 'false');
      },
    },
    KmsDataKeyReusePeriodSeconds: {
      ...keyReuse,
      read: (queue) =>
        kmsKey.read(queue) === undefined
          ? storedValue(queue.settings, 'KmsDataKeyReusePeriodSeconds')
          : keyReuse.read(queue),
    },
    SqsManagedSseEnabled: stored('SqsManagedSseEnabled', parseBoolean, 'true'),
    FifoQueue: fifoOnly({
      parse: parseBoolean,
      read: () => 'true',
      write(value, { settings }) {
        if (value === 'true') return settings;
        throw invalidAttribute('FifoQueue', ' Reason: Modifying queue type is not supported.');
      },
    }),
    ContentBasedDeduplication: fifoOnly(stored('ContentBasedDeduplication', parseBoolean, 'false')),
    DeduplicationScope: fifoOnly(
      stored('DeduplicationScope', oneOf('queue', 'messageGroup'), 'queue'),
    ),
    FifoThroughputLimit: fifoOnly(
      stored('FifoThroughputLimit', oneOf('perQueue', 'perMessageGroupId'), 'perQueue'),
    ),
  }),
);

export const unknownAttribute = (name: string): AwsError =>
  awsError('InvalidAttributeName', `Unknown Attribute ${shown(name)}.`);

const invalidAttribute = (name: string, reason = ''): AwsError =>
  awsError('InvalidAttributeValue', `Invalid value for the parameter ${name}.${reason}`);

/** Returns every attribute that can be set. An attribute that the queue lacks has the value `undefined`. */
export function readAttributes(queue: Queue): Map<string, string | undefined> {
  const applies = ({ isFifoOnly }: Attribute): boolean => isFifoOnly !== true || isFifo(queue.name);
  return new Map(
    Array.from(ATTRIBUTES, ([name, each]) => [name, applies(each) ? each.read(queue) : undefined]),
  );
}

/** Validates attributes, and returns the queue's settings with those attributes applied. */
export function withAttributes(queue: Queue, given: ReadonlyMap<string, string>): TopicSettings {
  let { settings } = queue;
  for (const [name, text] of given) {
    const attribute = ATTRIBUTES.get(name);
    if (attribute === undefined) throw unknownAttribute(name);
    if (attribute.isFifoOnly === true && !isFifo(queue.name)) {
      if (name === 'FifoQueue' || name === 'ContentBasedDeduplication')
        throw unknownAttribute(name);
      const message = `You can specify the ${name} only when FifoQueue is set to true.`;
      throw awsError('InvalidAttributeName', message);
    }
    const value = attribute.parse(text);
    if (value === undefined) throw invalidAttribute(name);
    const reason = findFalseProtection(name, value, storedValue(queue.settings, name));
    if (reason !== undefined) throw invalidAttribute(name, ` Reason: ${reason}`);
    settings = attribute.write(value, { ...queue, settings });
  }
  const isPerGroup = storedValue(settings, 'FifoThroughputLimit') !== undefined;
  if (isPerGroup && storedValue(settings, 'DeduplicationScope') === undefined) {
    throw invalidAttribute(
      'FifoThroughputLimit',
      ' Reason: To set FifoThroughputLimit to perMessageGroupId, the DeduplicationScope must be messageGroup.',
    );
  }
  if (parseBoolean(given.get('SqsManagedSseEnabled') ?? '') !== 'true') return settings;
  if ((given.get('KmsMasterKeyId') ?? '') === '') return withStored(settings, 'KmsMasterKeyId');
  throw awsError(
    'InvalidAttributeName',
    'You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.',
  );
}

/** Returns the settings of a new queue without attributes. */
export const defaultSettingsOf = (name: string): TopicSettings => ({
  ...newTopicSettings,
  maxFailures: Infinity,
  ttlMs: RETENTION_SECONDS_DEFAULT * 1000,
  onExpiry: 'discard',
  limits: {
    ...defaultTopicSettings.limits,
    maxMessageBytes: MESSAGE_BYTES_MAX,
    maxInFlight: IN_FLIGHT_MAX,
  },
  ...(isFifo(name)
    ? { dedupStrict: true }
    : { lateAcks: true, keys: { ...defaultKeySettings, concurrency: null } }),
});
