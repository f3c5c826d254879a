import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { costSchema } from '../messages/costs.ts';
import { deliveriesOf, tokenSchema } from '../messages/lease-token.ts';
import {
  anyString,
  delaySchema,
  integer,
  object,
  oneOf,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  DELAY_MS_MAX,
  FAILURE_REASON_BYTES_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  MESSAGES_PER_CALL_MAX,
  PROGRESS_BYTES_MAX,
  REASON_BYTES_MAX,
  LARGE_RESULT_BYTES_MAX,
} from '../schemas/limits.ts';
import { checkMessage, requestFields, targetTopicField } from './publishing.ts';
import { newDroppedResultSchema, newResultTypeFields } from './result-fields.ts';

const token = [tokenSchema, 'Lease token of the delivery.'] as const;
const reason = [
  z.string('must be a string').exactOptional(),
  `Reason or stack trace, stored in the message history with its line breaks. Truncated to ${FAILURE_REASON_BYTES_MAX} bytes.`,
] as const;
const delayMs = [
  delaySchema.exactOptional(),
  "Delay before the message is retried. Default: the topic's backoff.",
] as const;
const leaseMs = [
  wholeNumber(LEASE_MS_MIN, LEASE_MS_MAX).exactOptional(),
  "New lease duration, counted from now. Default: the topic's `leaseMs`.",
] as const;

const listOf = <Item extends z.ZodType>(item: Item) =>
  z
    .array(item, 'must be an array')
    .max(MESSAGES_PER_CALL_MAX, `must have at most ${MESSAGES_PER_CALL_MAX} items`);

/** A message that an ack publishes. */
export const followUpSchema = strictObject({
  topic: targetTopicField,
  ...requestFields('publish'),
}).superRefine(checkMessage);

export type FollowUpBody = z.infer<typeof followUpSchema>;

const ackFields = {
  result: [
    z.unknown().exactOptional(),
    `Result of at most ${LARGE_RESULT_BYTES_MAX} bytes. It is stored if the topic has \`retention\` or the message is a flow step.`,
  ],
  ...newResultTypeFields,
  droppedResult: [
    newDroppedResultSchema.exactOptional(),
    `Explains why the job's result cannot be sent, and is stored in its place. The reason is truncated to ${REASON_BYTES_MAX} bytes. It is ignored if there is a \`result\`.`,
  ],
  publish: [
    listOf(followUpSchema).exactOptional(),
    'Messages to publish atomically with the ack. A client token needs the `publish` scope on their topics.',
  ],
  runMs: [
    wholeNumber(0, DELAY_MS_MAX).exactOptional(),
    'How long the handler ran, which determines `startedAt`. Default: the time since the lease began.',
  ],
} as const;

/** Checks that an ack with a result or follow-up messages covers a single delivery. */
function checkAck(
  ack: Partial<Record<keyof typeof ackFields, unknown>>,
  tokens: readonly string[],
  context: Pick<z.RefinementCtx, 'addIssue'>,
): void {
  const field = (['result', 'droppedResult', 'publish'] as const).find(
    (name) => ack[name] !== undefined,
  );
  if (field === undefined) return;
  if (tokens.length === 1 && deliveriesOf(tokens[0] ?? '') === 1) return;
  context.addIssue({
    code: 'custom',
    path: [field],
    message: 'needs a token for exactly one delivery',
  });
}

const releaseDelayMs = [
  delayMs[0],
  'Delay before the message can be received again. Default: 0.',
] as const;
const releaseFields = {
  delayMs: releaseDelayMs,
  scope: [
    oneOf(['job', 'key', 'topic']).exactOptional(),
    'With `key`, the delay pauses all messages that have the key of this message. With `topic`, it pauses the topic and every topic that shares its rates. Default: `job`.',
  ],
} as const;
const progress = [
  z.unknown().nonoptional('is required'),
  `Progress of at most ${PROGRESS_BYTES_MAX} bytes. It replaces the previous value.`,
] as const;

export const singleToken = tokenSchema.refine(
  (each) => deliveriesOf(each) === 1,
  'must cover exactly one delivery',
);

const tokenOr = <Options extends z.ZodType>(options: Options) =>
  z.union([tokenSchema, options], 'must be a lease token or an object with a token');

/** Settlements grouped by kind. The groups are applied in the order of these fields. */
const settlements = strictObject({
  progress: [
    listOf(strictObject({ token: [singleToken, token[1]], progress })).exactOptional(),
    'Progress reports. They do not extend the leases.',
  ],
  costs: [
    listOf(
      strictObject({
        token: [singleToken, token[1]],
        cost: [costSchema, 'True cost of the delivery so far, for the units that are known.'],
      }),
    ).exactOptional(),
    "Cost reports, which correct the estimate that a delivery was charged. A report states the delivery's total, so repeating it is harmless.",
  ],
  ack: [
    listOf(
      tokenOr(
        strictObject({ token, ...ackFields }).superRefine((ack, context) =>
          checkAck(ack, [ack.token], context),
        ),
      ),
    ).exactOptional(),
    'Deliveries that were processed successfully. Each item is a lease token, or an object with a `token` and the options of [Ack](#ack).',
  ],
  nack: [
    listOf(strictObject({ token, delayMs, reason })).exactOptional(),
    'Failed deliveries. Each message is retried, or becomes a dead letter after `maxFailures` failures.',
  ],
  release: [
    listOf(tokenOr(strictObject({ token, ...releaseFields }))).exactOptional(),
    'Deliveries to return to the queue without counting a failure. Each item is a lease token, or an object with a `token` and the options of [Release](#release).',
  ],
  reject: [
    listOf(strictObject({ token, reason })).exactOptional(),
    'Deliveries to move to the dead-letter queue immediately.',
  ],
  extend: [listOf(strictObject({ token, leaseMs })).exactOptional(), 'Leases to extend.'],
});

/** `POST /v1/topics/{topic}/settle` */
export const settleBodySchema = settlements
  .refine(
    (body) => isWithinLimit(tokensOf(body)),
    `must have at most ${MESSAGES_PER_CALL_MAX} settlements`,
  )
  .refine(
    (body) => followUpsOf(body).length <= MESSAGES_PER_CALL_MAX,
    `must publish at most ${MESSAGES_PER_CALL_MAX} messages`,
  );

export type SettleBody = z.infer<typeof settlements>;

/** Returns the lease tokens of all settlements, in the order in which they are applied. */
export function tokensOf(body: SettleBody): string[] {
  const all: string[] = [];
  for (const items of [
    body.progress,
    body.costs,
    body.ack,
    body.nack,
    body.release,
    body.reject,
    body.extend,
  ]) {
    for (const item of items ?? []) all.push(typeof item === 'string' ? item : item.token);
  }
  return all;
}

/** Returns the messages that the acks of a request publish. */
export function followUpsOf({ ack = [] }: SettleBody): FollowUpBody[] {
  const all: FollowUpBody[] = [];
  for (const item of ack) if (typeof item !== 'string') all.push(...(item.publish ?? []));
  return all;
}

const isWithinLimit = (list: readonly string[]): boolean =>
  list.reduce((sum, each) => sum + deliveriesOf(each), 0) <= MESSAGES_PER_CALL_MAX;

const tokensIn = (item: typeof tokenSchema) =>
  z
    .array(item, 'must be an array of lease tokens')
    .min(1, 'must not be empty')
    .max(MESSAGES_PER_CALL_MAX, `must have at most ${MESSAGES_PER_CALL_MAX} tokens`)
    .refine(isWithinLimit, `must cover at most ${MESSAGES_PER_CALL_MAX} deliveries`);

const tokens = [
  tokensIn(tokenSchema),
  'Lease tokens of the deliveries. One token can cover a range of messages in a batch, as in `<token>.0-499`.',
] as const;

/** `POST /v1/topics/{topic}/ack` */
export const ackBodySchema = strictObject({ tokens, ...ackFields }).superRefine((ack, context) =>
  checkAck(ack, ack.tokens, context),
);

/** `POST /v1/topics/{topic}/progress` */
export const progressBodySchema = strictObject({
  tokens: [tokensIn(singleToken), 'Lease tokens of the deliveries.'],
  progress,
});

/** `POST /v1/topics/{topic}/nack` */
const nackBodySchema = strictObject({ tokens, delayMs, reason });

/** `POST /v1/topics/{topic}/release` */
const releaseBodySchema = strictObject({ tokens, ...releaseFields });

/** `POST /v1/topics/{topic}/reject` */
const rejectBodySchema = strictObject({ tokens, reason });

/** `POST /v1/topics/{topic}/extend` */
const extendBodySchema = strictObject({ tokens, leaseMs });

/** Number of consecutive messages in a batch that share this result. Omitted if it is 1. */
const count = integer.exactOptional();

/** The result of one settlement. */
const settlement = z.union([
  object({
    token: anyString,
    count,
    ok: z.literal(true),
    /** Present if the delivery was already settled in the same way. */
    already: z.literal(true).exactOptional(),
    /** The new expiry time of an extended lease. */
    leaseExpiresAt: timeSchema.exactOptional(),
    /**
     * Present for an extended lease if the topic's receiving or the message's key is paused. It is
     * omitted if the request has an `Idempotency-Key`.
     */
    paused: z.literal(true).exactOptional(),
    /** The messages that an ack has not published, each with its position in `publish` and the dead letter that has its `dedupId`. */
    skipped: z.array(object({ position: integer, deadLetter: anyString })).exactOptional(),
  }),
  object({
    token: anyString,
    count,
    ok: z.literal(false),
    /** `invalid-token`, `lease-lost`, `cancelled`, `settled-otherwise`, or the reason why `publish` was refused. */
    code: anyString,
    /** For `duplicate-of-dead-letter`, the ID of the job that has the `dedupId`. */
    deadLetter: anyString.exactOptional(),
  }),
]);

/** The response to a settle request. */
export const settledSchema = object({
  settled: [
    z.array(settlement),
    'Result of each settlement, in order. `count` is present if a result covers several messages of a batch.',
  ],
});

export type SettledBody = z.infer<typeof settledSchema>;

/** Lease tokens used in the examples. */
const TEA = 'AAAAAAAAAAEAAAAAAAAAAQAAAAED7BbHdlcWDA';
const CUPS = 'AAAAAAAAAAEAAAAAAAAAAgAAAAEpyYbPJkQQPg';
const CUPS_SECOND = 'AAAAAAAAAAEAAAAAAAAAAgAAAALo5doV8xx0QA';
const CUPS_THIRD = 'AAAAAAAAAAEAAAAAAAAAAgAAAAOYtQ4RkWG9Fw';
const SUGAR = 'AAAAAAAAAAEAAAAAAAAAAwAAAAFrvSmFCJxl4A';

export const INVOICE = 'AAAAAAAAAAMAAAAAAAAAAQAAAAHq0Vf3kT1mZw';

const settling = {
  method: 'POST',
  access: 'receive',
  answeredBy: 'leader',
  safeToRepeat: true,
  parameters: ['worker', 'idempotencyKey', 'timeoutMs'],
  replies: { 200: settledSchema },
  errors: ['unknown-topic', 'restoring', 'not-committed-in-time'],
} as const;

const ackErrors = [...settling.errors, 'member-outdated', 'disk-full'] as const;

export const settlingEndpoints = {
  settle: {
    ...settling,
    path: '/v1/topics/:topic/settle',
    summary:
      'Settles deliveries in one request, using any combination of `progress`, `costs`, `ack`, `nack`, `release`, `reject` and `extend`.',
    notes:
      'Each settlement succeeds or fails independently, and the status is 200 even if some fail. Check `ok` in each result. Repeating an ack, nack, release or reject succeeds with `already: true`.\n\nA failed result has a `code`. `lease-lost` means that the lease expired, so another consumer may have the message. An ack still succeeds after the expiry, until the message is delivered again, changed, removed or dead. `cancelled` means that the message was deleted or rejected by another request. `settled-otherwise` means that the delivery was already settled in a different way. `invalid-token` means that the token is not valid for this topic.\n\nIf an ack cannot publish all of its messages, it fails with `unknown-target`, `paused`, `topic-full`, `message-too-large`, `too-many-copies` or `duplicate-of-dead-letter`. The last one names the dead letter in `deadLetter`. A failed ack publishes nothing and does not end the lease. A repeated ack publishes nothing either.\n\nWith `Prefer: dead-duplicates=skip`, an ack succeeds although dead letters have the `dedupId` of some of its messages, and publishes the others. Its result lists the former in `skipped`, each with its `position` in `publish` and its `deadLetter`. A repeated ack has that list only if the request has an `Idempotency-Key`.',
    parameters: ['worker', 'idempotencyKey', 'prefer', 'timeoutMs'],
    body: settleBodySchema,
    errors: ackErrors,
    examples: [
      {
        body: { ack: [CUPS_THIRD], nack: [{ token: SUGAR, delayMs: 5000 }] },
        answer: {
          settled: [
            { token: CUPS_THIRD, ok: true },
            { token: SUGAR, ok: false, code: 'settled-otherwise' },
          ],
        },
      },
    ],
  },
  ack: {
    ...settling,
    path: '/v1/topics/:topic/ack',
    summary:
      'Acknowledges successfully processed messages. They are deleted unless the topic has `retention`.',
    notes:
      'Shorthand for [Settle](#settle) with only `ack`. `result` and `publish` need a single token that covers one delivery.',
    parameters: ['worker', 'idempotencyKey', 'prefer', 'timeoutMs'],
    body: ackBodySchema,
    errors: ackErrors,
    examples: [
      { body: { tokens: [TEA] }, answer: { settled: [{ token: TEA, ok: true }] } },
      {
        title: 'Store a result and publish the next job atomically:',
        params: { topic: 'invoices' },
        body: {
          tokens: [INVOICE],
          result: { url: '/invoices/4711.pdf' },
          publish: [{ topic: 'mails', body: { invoice: 4711 }, maxFailures: 3 }],
        },
        answer: { settled: [{ token: INVOICE, ok: true }] },
      },
    ],
  },
  nack: {
    ...settling,
    path: '/v1/topics/:topic/nack',
    summary:
      'Reports failed deliveries. Each message is retried later, or becomes a dead letter after `maxFailures` failures.',
    notes: 'Shorthand for [Settle](#settle) with only `nack`.',
    body: nackBodySchema,
    examples: [
      {
        body: { tokens: [CUPS], delayMs: 0, reason: 'payment service timed out' },
        answer: { settled: [{ token: CUPS, ok: true }] },
      },
    ],
  },
  release: {
    ...settling,
    path: '/v1/topics/:topic/release',
    summary: 'Returns messages to the queue without counting a failure.',
    notes: 'Shorthand for [Settle](#settle) with only `release`.',
    body: releaseBodySchema,
    errors: [...settling.errors, 'member-outdated'],
    examples: [
      { body: { tokens: [CUPS_SECOND] }, answer: { settled: [{ token: CUPS_SECOND, ok: true }] } },
    ],
  },
  reject: {
    ...settling,
    path: '/v1/topics/:topic/reject',
    summary: 'Moves leased messages to the dead-letter queue without retrying them.',
    notes: 'Shorthand for [Settle](#settle) with only `reject`.',
    body: rejectBodySchema,
    examples: [
      {
        body: { tokens: [SUGAR], reason: 'no such customer' },
        answer: { settled: [{ token: SUGAR, ok: true }] },
      },
    ],
  },
  extend: {
    ...settling,
    path: '/v1/topics/:topic/extend',
    summary: 'Extends leases to allow more processing time.',
    notes:
      'Shorthand for [Settle](#settle) with only `extend`. A result has `paused: true` if receiving or the key of the message is paused, even by a release, and the request has no `Idempotency-Key`. Release such a message if you have not started it.',
    parameters: ['worker', 'idempotencyKey', 'prefer', 'timeoutMs'],
    body: extendBodySchema,
    examples: [
      {
        body: { tokens: [TEA], leaseMs: 120000 },
        answer: { settled: [{ token: TEA, ok: true, leaseExpiresAt: '2026-12-18T04:59:12.203Z' }] },
      },
    ],
  },
  checkLeases: {
    ...settling,
    path: '/v1/topics/:topic/leases/check',
    summary: 'Reports which leases have ended, so that a worker can stop canceled jobs promptly.',
    notes:
      'The leader responds from its own state and writes nothing to the log, so a worker can call this endpoint several times per second. The response can be out of date during a failover. [Extend](#extend) the reported leases to confirm that they have ended and to learn why. The request also tells the leader that the worker is alive.',
    parameters: ['worker', 'prefer', 'timeoutMs'],
    body: strictObject({ tokens: [tokensIn(singleToken), 'Lease tokens of the deliveries.'] }),
    replies: {
      200: object({
        ended: [z.array(anyString), 'The tokens whose deliveries are no longer leased.'],
        leaseMs: [integer, "The topic's current `leaseMs`."],
      }),
    },
    errors: ['unknown-topic'],
    examples: [{ body: { tokens: [TEA] }, answer: { ended: [], leaseMs: 60000 } }],
  },
} as const satisfies Record<string, V1Endpoint>;
