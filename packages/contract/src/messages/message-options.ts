// The table of message options. The request schemas, the option headers, the CLI's flags and the SDK's checks derive
// from it. It needs Zod, so the SDK and the CLI read it only in their `*.computed.ts` files.
import type * as z from 'zod';
import type { Feature } from '../features/features.ts';
import {
  attributesSchema,
  delaySchema,
  oneOf,
  partialObject,
  shortText,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import { headers } from '../schemas/headers.ts';
import {
  ATTRIBUTES_BYTES_MAX,
  ATTRIBUTES_MAX,
  KEY_BYTES_MAX,
  PRIORITY_MAX,
  RATES_MAX,
  TTL_MS_MAX,
  TYPED_ATTRIBUTES_BYTES_MAX,
} from '../schemas/limits.ts';
import { TOPIC_SETTINGS } from '../topics/topic-settings.ts';
import { costSchema } from './costs.ts';
import { backoffFields, maxFailuresSchema } from './retries.ts';
import { newTypedAttributesSchema } from './typed-attributes.ts';

/** The kinds of new messages. `publish` includes the follow-up messages of an ack, and `step` is a step of a flow. */
const NEW = ['publish', 'child', 'step', 'schedule'] as const;
const NEW_OR_CHANGED = [...NEW, 'change'] as const;

export type OptionContext = (typeof NEW_OR_CHANGED)[number];

interface Definition {
  readonly schema: z.ZodType;
  /** The requests that accept the option. */
  readonly contexts: readonly OptionContext[];
  readonly feature: Feature;
  /** The name of the option's header in `headers` and in `v1Parameters`. */
  readonly header?: keyof typeof headers;
  readonly flag?: string;
  readonly help?: string;
  readonly description: string;
  /** The fields of an object that have their own headers and flags. */
  readonly fields?: Record<string, Pick<Definition, 'schema' | 'header' | 'flag' | 'help'>>;
}

const FROM_TOPIC = "(default: the topic's setting)";

/** Every message option, in the order of the API reference and of the CLI's help. */
export const MESSAGE_OPTIONS = {
  key: {
    schema: shortText(KEY_BYTES_MAX),
    contexts: NEW,
    feature: 'base',
    header: 'key',
    flag: '-k, --key <key>',
    help: 'Job key; by default, jobs that share a key are delivered in order (default: none)',
    description: `Ordering key of at most ${KEY_BYTES_MAX} bytes. Messages with the same key are delivered one at a time, in order, unless the topic raises \`keys.concurrency\` or sets \`keys.byPriority\`.`,
  },
  priority: {
    schema: wholeNumber(0, PRIORITY_MAX),
    contexts: NEW_OR_CHANGED,
    feature: 'base',
    header: 'priority',
    flag: '--priority <n>',
    help: 'Priority from 0 to 9; higher priorities are delivered first (default: 4)',
    description: 'Messages with a higher priority are delivered first. Default: 4.',
  },
  delayMs: {
    schema: delaySchema,
    contexts: NEW_OR_CHANGED,
    feature: 'base',
    header: 'delayMs',
    flag: '--delay <duration>',
    help: 'Delay before delivery, e.g. 10m (default: none)',
    description:
      "Delay before the message can be received. A fraction is rounded up, and a negative delay means 0. Default: the topic's `delayMs`.",
  },
  deliverAt: {
    schema: timeSchema,
    contexts: ['publish', 'child', 'step', 'change'],
    feature: 'base',
    description:
      'Time at which the message becomes available to consumers, at most one year from now. Use instead of `delayMs`.',
  },
  ttlMs: {
    schema: wholeNumber(1, TTL_MS_MAX),
    contexts: NEW_OR_CHANGED,
    feature: 'base',
    header: 'ttlMs',
    flag: '--ttl <duration>',
    help: "Time to live including any delay, e.g. 1d (default: the topic's TTL)",
    description:
      "Time to live, counted from the publish. It must be longer than the delay. Default: the topic's `ttlMs`, which starts when the message is due.",
  },
  dedupId: {
    schema: shortText(KEY_BYTES_MAX),
    contexts: ['publish', 'child'],
    feature: 'base',
    header: 'dedupId',
    flag: '--dedup-id <id>',
    help: "Deduplication ID; publishing with the same ID again within the topic's deduplication window has no effect (default: none)",
    description:
      'Deduplication ID. The message is not added if a message with the same ID is still in the topic, or was published within the last `dedupMs`.',
  },
  attributes: {
    schema: attributesSchema,
    contexts: NEW_OR_CHANGED,
    feature: 'base',
    flag: '-a, --attribute <name=value>',
    help: 'Add a job attribute (repeatable)',
    description: `String metadata for consumers and subscription filters, at most ${ATTRIBUTES_BYTES_MAX} bytes in total.`,
  },
  typedAttributes: {
    schema: newTypedAttributesSchema,
    contexts: NEW,
    feature: 'typedAttributes',
    description: `Metadata that filters do not see, as \`{"name":{"type","value"}}\` with \`valueBase64\` for a binary value. At most ${ATTRIBUTES_MAX} entries and ${TYPED_ATTRIBUTES_BYTES_MAX} bytes in total.`,
  },
  maxFailures: {
    schema: maxFailuresSchema,
    contexts: NEW,
    feature: 'retryControl',
    header: 'maxFailures',
    flag: '--max-failures <n>',
    help: `Number of failures before the job is dead-lettered, or "unlimited" ${FROM_TOPIC}`,
    description:
      "Overrides the topic's `maxFailures`. With `null` or `unlimited`, the message is retried forever.",
  },
  maxCrashes: {
    schema: wholeNumber(...TOPIC_SETTINGS.maxCrashes.bounds),
    contexts: NEW,
    feature: 'crashLimits',
    header: 'maxCrashes',
    flag: '--max-crashes <n>',
    help: `Number of expired leases before the job is dead-lettered; they then do not count as failures ${FROM_TOPIC}`,
    description: "Overrides the topic's `maxCrashes`.",
  },
  backoff: {
    schema: partialObject(backoffFields).refine(
      ({ initialMs = 0, maxMs = Infinity }) => initialMs <= maxMs,
      { path: ['initialMs'], error: 'must not exceed backoff.maxMs' },
    ),
    contexts: NEW,
    feature: 'retryControl',
    description: "Overrides individual fields of the topic's `backoff`.",
    fields: {
      initialMs: {
        schema: backoffFields.initialMs[0],
        header: 'backoffInitialMs',
        flag: '--backoff <duration>',
        help: `Delay before the first retry, e.g. 5s ${FROM_TOPIC}`,
      },
      maxMs: {
        schema: backoffFields.maxMs[0],
        header: 'backoffMaxMs',
        flag: '--backoff-max <duration>',
        help: `Maximum delay between retries, e.g. 1h ${FROM_TOPIC}`,
      },
      jitter: {
        schema: backoffFields.jitter[0],
        header: 'backoffJitter',
        flag: '--jitter <fraction>',
        help: `Shorten each retry delay by a random share of up to this, 0 to 1 ${FROM_TOPIC}`,
      },
    },
  },
  cost: {
    schema: costSchema,
    contexts: NEW,
    feature: 'sharedRates',
    header: 'cost',
    flag: '--cost <unit=amount>',
    help: "Estimated cost in a unit of the topic's rates, e.g. tokens=5000 (repeatable; default: the rate's default cost)",
    description: `Estimated cost in up to ${RATES_MAX} units, such as \`{"tokens":5000}\`. A topic ignores the units that it has no rate for. Default: the \`defaultCost\` of each rate.`,
  },
  dedupUntil: {
    schema: oneOf(['finished', 'started']),
    contexts: ['publish'],
    feature: 'uniqueJobs',
    header: 'dedupUntil',
    flag: '--dedup-until <event>',
    help: 'Keep the deduplication ID taken only until its job has finished or started (default: for the deduplication window)',
    description:
      'When the `dedupId` becomes free again, instead of after `dedupMs`. With `finished`, that is when the job completes, becomes a dead letter or is removed. With `started`, it is when the job starts.',
  },
  onDuplicate: {
    schema: oneOf(['drop', 'replace']),
    contexts: ['publish'],
    feature: 'uniqueJobs',
    header: 'onDuplicate',
    flag: '--on-duplicate <action>',
    help: 'What to do if the deduplication ID is taken; "replace" changes the job that has the ID, and needs --dedup-until started (default: drop)',
    description:
      'With `replace`, the message replaces the content, options and delay of the job that has its `dedupId`, which keeps its ID. Requires `dedupUntil: "started"`, and makes `key` default to the `dedupId`. Default: `drop`.',
  },
} as const satisfies Record<string, Definition>;

type Table = typeof MESSAGE_OPTIONS;

/** The names of the options that a context accepts. */
export type OptionIn<Context extends OptionContext> = {
  [Name in keyof Table]: Context extends Table[Name]['contexts'][number] ? Name : never;
}[keyof Table];

export type OptionWithHeader =
  | Extract<Table[keyof Table], { header: string }>
  | Table['backoff']['fields'][keyof typeof backoffFields];

/** The contexts share each `field`, because creating its schema again would slow startup. */
const messageOptions = Object.entries<Definition>(MESSAGE_OPTIONS).map(([name, option]) => {
  return { ...option, name, field: [option.schema.exactOptional(), option.description] as const };
});

export const listOptions = (context: OptionContext) =>
  messageOptions.filter(({ contexts }) => contexts.includes(context));

/** Returns the fields of a request schema for the options that a context accepts. */
export const optionFields = <Context extends OptionContext>(context: Context) =>
  Object.fromEntries(listOptions(context).map(({ name, field }) => [name, field] as const)) as {
    [Name in OptionIn<Context>]: readonly [z.ZodExactOptional<Table[Name]['schema']>, string];
  };

/** The options by their paths, with an object such as `backoff` replaced by its fields. */
export const optionValues = messageOptions.flatMap(({ name, fields, ...option }) =>
  fields === undefined
    ? { ...option, path: name }
    : Object.entries(fields).map(([key, own]) => ({ ...option, ...own, path: `${name}.${key}` })),
);

/** The options that a header can set, each with the `name` of that header. */
export const optionHeaders = optionValues.flatMap(({ header, ...option }) =>
  header === undefined ? [] : { ...option, header, name: headers[header] },
);

/** The options from the headers of a publish request. The rules between them apply later, to each message. */
export const headerOptionsSchema = strictObject(optionFields('publish'));
