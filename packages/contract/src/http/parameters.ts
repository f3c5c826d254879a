import * as z from 'zod';
import { type OptionWithHeader, optionHeaders } from '../messages/message-options.ts';
import {
  type ParsedBody,
  anyString,
  decimal,
  flowStates,
  messageStates,
  oneOf,
  selectableStates,
  shortText,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import { headers } from '../schemas/headers.ts';
import {
  CAUSES_BYTES_MAX,
  KEY_BYTES_MAX,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  MESSAGES_PER_CALL_MAX,
  PAGE_LIMIT_DEFAULT,
  PREVIEW_BYTES_MAX,
  PRODUCER_ID_LENGTH_MAX,
  RECEIVE_WAIT_MS_MAX,
  SEARCH_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
  STREAM_CREDIT_DEFAULT,
  TOPIC_NAME_BYTES_MAX,
  V1_TIMEOUT_MS,
  WORKER_BYTES_MAX,
} from '../schemas/limits.ts';
import { producerIdentitySchema } from './producer-identity.ts';
import { workerHeaderSchema } from './worker-name.ts';

/**
 * An `Idempotency-Key` header. For five minutes, a request with the same key gets the original response and is not
 * executed again. All clients of a cluster share one key space, so keys should be UUIDs to avoid collisions.
 */
export const idempotencyKeySchema = z
  .string()
  .regex(
    new RegExp(`^[\\x21-\\x7e]{1,${KEY_BYTES_MAX}}$`),
    `must be 1 to ${KEY_BYTES_MAX} visible ASCII characters`,
  );

/** A query or header parameter of a `/v1` endpoint. */
export interface V1Parameter {
  readonly in: 'query' | 'header';
  readonly name: string;
  /** Header that is used if the query parameter is absent. */
  readonly orHeader?: string;
  /** Schema of the parsed value. Numbers must be sent as decimal digits. */
  readonly schema: z.ZodType;
  /** Description for the API reference. */
  readonly summary: string;
}

/** Consistency levels for reads. */
const consistencies = ['linearizable', 'leader', 'local'] as const;

const trueOrFalse = z.enum(['true', 'false'], 'must be true or false');

const cursor = anyString.regex(/^\d{1,15}$/, 'must be the nextCursor of a previous page');

const outputCursor = anyString.regex(
  /^[\da-f]{8}(?:-\d{1,15}){3}$/,
  'must be the cursor of an earlier event',
);

/** The headers that set an option of the published messages. A header cannot express `null`. */
const optionParameters = Object.fromEntries(
  optionHeaders.map(({ header, name, path, schema }) => {
    const summary = `Sets the \`${path}\` of each published message that has none.`;
    const value = schema instanceof z.ZodNullable ? schema.unwrap() : schema;
    return [header, { in: 'header', name, schema: value, summary }];
  }),
) as {
  readonly [Option in OptionWithHeader as Option['header']]: {
    readonly in: 'header';
    readonly name: string;
    readonly schema: Option['schema'] extends z.ZodNullable<infer Inner> ? Inner : Option['schema'];
    readonly summary: `Sets the \`${string}\` of each published message that has none.`;
  };
};

const etagText = 'must be * or a comma-separated list of ETags such as "7-3"';
/**
 * A list of ETags, which may contain empty items (RFC 9110, section 5.6.1.2). The pattern is unambiguous, which avoids
 * slow backtracking.
 */
const etags = z
  .string()
  .regex(/^(?:\*|[ \t,]*(?:W\/)?"[^"\s]*"(?:[ \t]*,[ \t,]*(?:W\/)?"[^"\s]*")*[ \t,]*)$/, etagText);
const { producerId, epoch, sequence } = producerIdentitySchema.shape;

/** All query and header parameters. Each entry in `v1Endpoints` lists the parameters that the endpoint accepts. */
export const v1Parameters = {
  limit: {
    in: 'query',
    name: 'limit',
    schema: wholeNumber(1, MESSAGES_PER_CALL_MAX),
    summary: `Maximum number of items per page. Default: ${PAGE_LIMIT_DEFAULT}.`,
  },
  cursor: {
    in: 'query',
    name: 'cursor',
    schema: cursor,
    summary:
      'The `nextCursor` of the previous page. When listing messages that are not completed, you can also pass a sequence number to start after that message.',
  },
  pageCursor: {
    in: 'query',
    name: 'cursor',
    schema: cursor,
    summary: 'The `nextCursor` of the previous page.',
  },
  nameCursor: {
    in: 'query',
    name: 'cursor',
    schema: shortText(KEY_BYTES_MAX),
    summary: 'The `nextCursor` of the previous page.',
  },
  ofTopic: {
    in: 'query',
    name: 'topic',
    schema: shortText(TOPIC_NAME_BYTES_MAX),
    summary: 'Restrict the response to this topic.',
  },
  check: {
    in: 'query',
    name: 'check',
    schema: oneOf(['critical', 'warning']),
    summary: 'Fail with status 503 if a problem has this severity or a worse one.',
  },
  ended: {
    in: 'query',
    name: 'ended',
    schema: wholeNumber(1, 1000),
    summary: 'Also return up to this many problems that ended in the last day.',
  },
  topicFilter: {
    in: 'query',
    name: 'filter',
    schema: oneOf(['dead', 'unconsumed']),
    summary:
      '`dead` returns only topics with dead letters. `unconsumed` returns only topics that have messages available, but no leases and no deliveries in the last minute.',
  },
  withMessages: {
    in: 'query',
    name: 'messages',
    schema: trueOrFalse,
    summary:
      'With `true`, each schedule includes its `message` if you may get that schedule. A page can then be shorter than `limit`.',
  },
  scheduleFilter: {
    in: 'query',
    name: 'filter',
    schema: oneOf(['failing']),
    summary:
      '`failing` returns only unpaused schedules whose last run was rejected, or whose latest finished job is dead.',
  },
  state: {
    in: 'query',
    name: 'state',
    schema: oneOf(selectableStates),
    summary:
      'Return only messages in this state. `retrying` selects the delayed messages that have failed, and `scheduled` selects the other delayed messages. `step-retrying` selects the waiting jobs with a durable step that waits for its retry. `all` means every state except `completed`. Default: `ready`, or `waiting` with `waitsFor`.',
  },
  order: {
    in: 'query',
    name: 'order',
    schema: oneOf(['oldest', 'newest']),
    summary:
      'Which messages come first. Completed messages are ordered by completion, and all others by publish order. Default: `newest` for completed messages, and otherwise `oldest`.',
  },
  flowState: {
    in: 'query',
    name: 'state',
    schema: oneOf(flowStates),
    summary: 'Return only flows in this state.',
  },
  flowKey: {
    in: 'query',
    name: 'key',
    schema: shortText(KEY_BYTES_MAX),
    summary: 'Return only the flows that were published with this key.',
  },
  flowName: {
    in: 'query',
    name: 'name',
    schema: shortText(SEARCH_BYTES_MAX),
    summary: 'Return only the flows whose name contains this text, ignoring case.',
  },
  includeJobs: {
    in: 'query',
    name: 'includeJobs',
    schema: trueOrFalse,
    summary:
      'If `true`, also return the `ownFlow` of each job that has durable steps or children. `key` never selects such a flow.',
  },
  topLevel: {
    in: 'query',
    name: 'topLevel',
    schema: trueOrFalse,
    summary:
      'If `true`, `includeJobs` omits a job that is itself a child of another job or a step of another flow.',
  },
  readsTypes: {
    in: 'query',
    name: 'types',
    schema: trueOrFalse,
    summary: 'Has no effect. Nodes of release 0.2.0 need `true` to return results with some types.',
  },
  onlyFailed: {
    in: 'query',
    name: 'failed',
    schema: trueOrFalse,
    summary:
      'If `true`, return only the children that have failed. A page can then be short or even empty, so keep paging until `nextCursor` is `null`.',
  },
  withDigests: {
    in: 'query',
    name: 'digests',
    schema: trueOrFalse,
    summary: 'If `true`, also return the `digests` of all children of the step.',
  },
  afterOrder: {
    in: 'query',
    name: 'afterOrder',
    schema: wholeNumber(0),
    summary: 'Return only the finished steps whose `order` is higher than this value.',
  },
  afterRevision: {
    in: 'query',
    name: 'afterRevision',
    schema: wholeNumber(0),
    summary: 'Return only the steps that changed after this `revision`.',
  },
  stepName: {
    in: 'query',
    name: 'step',
    schema: shortText(STEP_NAME_BYTES_MAX),
    summary: 'Name of the `calls` step. This parameter is required.',
  },
  withSteps: {
    in: 'query',
    name: 'steps',
    schema: trueOrFalse,
    summary: 'If `false`, the list of `steps` in each event is empty. Default: `true`.',
  },
  maxResultBytes: {
    in: 'query',
    name: 'maxResultBytes',
    schema: wholeNumber(0),
    summary:
      'Leave out the results that are larger than this. Their steps have `resultBytes` instead.',
  },
  afterCursor: {
    in: 'query',
    name: 'after',
    schema: outputCursor,
    summary: 'Send only the events after the one with this `cursor`.',
  },
  lastEventId: {
    in: 'header',
    name: 'Last-Event-ID',
    schema: outputCursor,
    summary: 'The cursor that an `EventSource` sends when it reconnects. It overrides `after`.',
  },
  follow: {
    in: 'query',
    name: 'follow',
    schema: trueOrFalse,
    summary:
      'If `false`, the stream ends after the stored events, even if the job is unfinished. Default: `true`.',
  },
  waitMs: {
    in: 'query',
    name: 'waitMs',
    schema: wholeNumber(0, RECEIVE_WAIT_MS_MAX),
    summary:
      'How long to wait for the outcome (long polling). By default, the request does not wait.',
  },
  freeDedupId: {
    in: 'query',
    name: 'freeDedupId',
    schema: trueOrFalse,
    summary:
      'Whether the `dedupId` of the message can be published again immediately. By default it can, unless the outbox generated it. It has no effect with `dedupStrict`.',
  },
  predecessor: {
    in: 'query',
    name: 'predecessor',
    schema: anyString.regex(/^\d{1,15}-\d{1,15}$/, 'must be a job ID such as 1-42'),
    summary:
      'The ID of a unique job whose handler is publishing its own successor. That job and older ones do not make a message with `dedupUntil` a duplicate.',
  },
  search: {
    in: 'query',
    name: 'search',
    schema: shortText(SEARCH_BYTES_MAX),
    summary: 'Return only items that contain this text, ignoring case.',
  },
  searchIn: {
    in: 'query',
    name: 'in',
    schema: oneOf(['anywhere', 'body', 'reason', 'key', 'attribute']),
    summary:
      'Which part of a message to search. `anywhere` (the default) searches all parts, including the ID, the dedup ID, the result and the worker. `reason` searches the full reasons of all failed attempts. With `key`, the key must match exactly. With `attribute`, the search text must be an exact `name` or `name=value`.',
  },
  since: {
    in: 'query',
    name: 'since',
    schema: timeSchema,
    summary:
      'Select only messages from this time on. The time of a dead letter is when it failed, the time of a completed message is when it was acked, and the time of any other message is when it was published.',
  },
  until: {
    in: 'query',
    name: 'until',
    schema: timeSchema,
    summary: 'Select only messages from before this time. See `since`.',
  },
  reason: {
    in: 'query',
    name: 'reason',
    schema: shortText(SEARCH_BYTES_MAX),
    summary:
      'Select only messages whose last failure contains this text, ignoring case and stack frames. With `waitsFor` or the state `step-retrying`, this and `cause` use the last failure of the retrying step.',
  },
  cause: {
    in: 'query',
    name: 'cause',
    schema: shortText(CAUSES_BYTES_MAX),
    summary:
      'Select only the group of failed messages that has exactly this `reason`. A text without `*` never selects failures with other IDs or numbers. To select several groups, put each on its own line.',
  },
  messageKey: {
    in: 'query',
    name: 'key',
    schema: shortText(KEY_BYTES_MAX),
    summary: 'Select only messages with exactly this key.',
  },
  attribute: {
    in: 'query',
    name: 'attribute',
    schema: shortText(SEARCH_BYTES_MAX),
    summary: 'Select only messages with this attribute, given as an exact `name` or `name=value`.',
  },
  waitsFor: {
    in: 'query',
    name: 'waitsFor',
    schema: shortText(STEP_NAME_BYTES_MAX),
    summary:
      'Select only jobs that wait for a step or a signal with exactly this name. With the state `all`, `rrmq:conflict` selects the unfinished jobs whose handler does not repeat their recorded steps, and `rrmq:retry` those with a step that is being retried.',
  },
  exact: {
    in: 'query',
    name: 'exact',
    schema: trueOrFalse,
    summary:
      'If `true`, `search` must equal an ID, a dedup ID or a key, and completed messages and flows are not scanned. A dedup ID then finds only the newest completed job of each topic.',
  },
  anyState: {
    in: 'query',
    name: 'state',
    schema: oneOf(selectableStates),
    summary:
      'Select only results in this state. `retrying` and `scheduled` are the delayed messages with and without a failure. `step-retrying` selects the waiting jobs with a durable step that waits for its retry. `all` means every state except `completed`. Default: every state, including `completed`.',
  },
  includeParked: {
    in: 'query',
    name: 'includeParked',
    schema: trueOrFalse,
    summary:
      'If `true`, a job that is ready in a dead-letter topic also counts as a dead letter, both there and in the topic that it failed in. Your token must be able to read both topics.',
  },
  only: {
    in: 'query',
    name: 'only',
    schema: oneOf(['jobs', 'flows']),
    summary: 'Return only this kind of result. Default: both.',
  },
  searchCursor: {
    in: 'query',
    name: 'cursor',
    schema: anyString.regex(/^\d-\d{1,15}-\d{1,15}$/, 'must be the nextCursor of a previous page'),
    summary: 'The `nextCursor` of the previous page.',
  },
  preview: {
    in: 'query',
    name: 'preview',
    schema: wholeNumber(0, PREVIEW_BYTES_MAX),
    summary:
      'Replace each message body with `sizeBytes` and a `preview` of at most this many bytes. A longer result is replaced with `resultBytes` and `resultPreview`.',
  },
  sort: {
    in: 'query',
    name: 'sort',
    schema: oneOf(['name', ...messageStates, 'oldest', 'published', 'acked']),
    summary:
      'Sort by name, by the number of messages in a given state, by the age of the oldest message, or by publish or ack rate. Counts and rates are sorted in descending order. The order may be a few seconds out of date, but the counts shown are current.',
  },
  reverse: {
    in: 'query',
    name: 'reverse',
    schema: trueOrFalse,
    summary: 'If `true`, reverse the order.',
  },
  afterEvent: {
    in: 'query',
    name: 'after',
    schema: wholeNumber(0, 999_999_999_999_999),
    summary: 'Return only events whose `number` is greater than this.',
  },
  consistency: {
    in: 'query',
    name: 'consistency',
    schema: oneOf(consistencies),
    summary:
      'With `linearizable` (the default), a majority of the nodes confirm that the response reflects every write completed before the request. `leader` reads from the leader without that confirmation. `local` reads from this node and works even if most nodes are down.',
  },
  minIndex: {
    in: 'query',
    name: 'minIndex',
    schema: wholeNumber(0, 999_999_999_999_999),
    summary: `The \`${headers.index}\` header of an earlier response. The node waits until it has applied the log up to that index.`,
  },
  timeoutMs: {
    in: 'query',
    name: 'timeoutMs',
    orHeader: headers.timeoutMs,
    schema: wholeNumber(1),
    summary: `Request timeout in milliseconds. Default and maximum: ${V1_TIMEOUT_MS}.`,
  },
  dryRun: {
    in: 'query',
    name: 'dryRun',
    schema: trueOrFalse,
    summary: 'If `true`, return what the request would do without changing anything.',
  },
  restorePaused: {
    in: 'query',
    name: 'paused',
    schema: trueOrFalse,
    summary: 'Whether all schedules and receiving from all topics start paused. Default: `true`.',
  },
  credit: {
    in: 'query',
    name: 'credit',
    schema: wholeNumber(1, MESSAGES_PER_CALL_MAX),
    summary: `Maximum number of messages leased to this stream at a time. Default: ${STREAM_CREDIT_DEFAULT}.`,
  },
  leaseMs: {
    in: 'query',
    name: 'leaseMs',
    schema: wholeNumber(LEASE_MS_MIN, LEASE_MS_MAX),
    summary: "Lease duration for each message. Default: the topic's `leaseMs`.",
  },
  ifMatch: {
    in: 'header',
    name: 'If-Match',
    schema: etags,
    summary:
      'Proceed only if the resource has one of these ETags. `*` requires only that the resource exists.',
  },
  ifNoneMatch: {
    in: 'header',
    name: 'If-None-Match',
    schema: etags,
    summary:
      'Proceed only if the resource has none of these ETags. `*` requires that the resource does not exist.',
  },
  ifDocumentChanged: {
    in: 'header',
    name: 'If-None-Match',
    schema: anyString,
    summary:
      'ETag of your cached copy. If the document has not changed, the response is 304 with no body.',
  },
  idempotencyKey: {
    in: 'header',
    name: headers.idempotencyKey,
    schema: idempotencyKeySchema,
    summary:
      'Unique value, such as a UUID, that makes the request safe to retry. A retry with the same key returns the original response while the cluster remembers the key, which is for up to five minutes.',
  },
  /** Every endpoint whose rule for repeats is `keyed` reads this parameter. The others ignore it. */
  idempotencyAgeMs: {
    in: 'header',
    name: headers.idempotencyAgeMs,
    schema: wholeNumber(0),
    summary:
      'Milliseconds since you sent the first attempt that may have taken effect. Send it with each retry. If the cluster may have forgotten that attempt, the retry fails with `request-forgotten` instead of running again.',
  },
  producerId: {
    in: 'header',
    name: headers.producerId,
    schema: producerId,
    summary: `Producer ID of 1 to ${PRODUCER_ID_LENGTH_MAX} letters, digits, \`_\`, \`.\` or \`-\`. Send all three \`Producer-*\` headers or none.`,
  },
  producerEpoch: {
    in: 'header',
    name: headers.producerEpoch,
    schema: epoch,
    summary:
      'Epoch of the producer. Increase the epoch to restart the sequence numbers at 1. Publish requests with a lower epoch are then rejected.',
  },
  producerSequence: {
    in: 'header',
    name: headers.producerSequence,
    schema: sequence,
    summary:
      "Position of this request among the producer's publish requests to the topic, starting at 1. A request that repeats a number does not add its messages again.",
  },
  ...optionParameters,
  cost: {
    in: 'header',
    name: headers.cost,
    schema: anyString,
    summary:
      'Sets the `cost` of each published message that has none, as in `tokens=5000, images=2`.',
  },
  worker: {
    in: 'header',
    name: headers.worker,
    schema: workerHeaderSchema,
    summary: `Name of the worker, up to ${WORKER_BYTES_MAX} bytes of percent-encoded UTF-8.`,
  },
  traceParent: {
    in: 'header',
    name: headers.traceParent,
    schema: anyString,
    summary:
      'W3C trace context. The value is stored in the `traceparent` attribute of each message that does not already have that attribute. Ignored if the request has an `Idempotency-Key`.',
  },
  traceState: {
    in: 'header',
    name: headers.traceState,
    schema: anyString,
    summary: 'W3C trace state, stored along with `traceparent`.',
  },
  prefer: {
    in: 'header',
    name: headers.prefer,
    schema: anyString,
    summary:
      '`return=minimal` (RFC 7240) requests a compact response that groups similar messages. In a receive, extend or resume request, `fetch=ahead` marks the messages as prefetched, so an expired lease does not count as a failure. In a receive request, `lane=<UUID>.<n>.<m>` marks request `n` of a series that is sent one at a time, where `m` is the last request whose response arrived, or 0. The leader releases the messages of a lost response, even if an earlier leader sent it. After a loss, send the next request of the series to the same topic. Add `lease=none` to report a lost response without asking for more messages. In a receive request or a lease check, `job-timeout=<ms>` says how long the worker lets a job run, so that the job is not reported as stuck before then. In a publish request, `sequence=wait` lets a request that arrives early wait up to 250 ms for the previous `Producer-Sequence`. In a request that publishes or acks, `dead-duplicates=skip` skips and reports each message whose `dedupId` belongs to a dead letter, instead of failing.',
  },
} as const satisfies Record<string, V1Parameter>;

export type V1ParameterName = keyof typeof v1Parameters;

/** The filters of every endpoint that selects messages. A message must match all of them. */
export const FILTER_PARAMETERS = [
  'search',
  'searchIn',
  'since',
  'until',
  'reason',
  'cause',
  'messageKey',
  'attribute',
  'waitsFor',
] as const;

/** The type of a parameter's parsed value. */
export type V1ParameterValue<Name extends V1ParameterName> = z.output<
  (typeof v1Parameters)[Name]['schema']
>;

/** Parses a parameter's raw value. On failure, the error text names the query parameter or header. */
export function parseParameter<Name extends V1ParameterName>(
  name: Name,
  text: string,
): ParsedBody<V1ParameterValue<Name>>;
export function parseParameter(name: V1ParameterName, text: string): ParsedBody<unknown> {
  const row: V1Parameter = v1Parameters[name];
  // Non-numeric text is passed through so that the schema produces the error message.
  const value = row.schema instanceof z.ZodNumber ? (decimal(text) ?? text) : text;
  const parsed = row.schema.safeParse(value);
  if (parsed.success) return { ok: true, value: parsed.data };
  const message = parsed.error.issues[0]?.message ?? 'is invalid';
  return { ok: false, text: `${describeParameter(row)} ${message}` };
}

function describeParameter({ in: place, name, orHeader }: V1Parameter): string {
  if (place === 'header') return `the ${name} header`;
  return orHeader === undefined
    ? `the ${name} query parameter`
    : `the ${name} query parameter or ${orHeader} header`;
}
