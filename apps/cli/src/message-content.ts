import { isUtf8 } from 'node:buffer';
import type { Delivery, StateFilter, StoredMessage, TopicInfo } from '@rrmq/client';
import { singleLineJson } from '@rrmq/contract/internal';
import { JsonSource } from './json-output.ts';
import { formatQuantity } from './units.ts';

export type MessageState = StoredMessage['state'];

/** Returns the number of a topic's messages in one state. */
export function countIn(stats: TopicInfo['stats'], state: MessageState): number {
  // `stats.waiting` counts receive requests, not messages.
  return (state === 'waiting' ? stats.waitingMessages : stats[state]) ?? 0;
}

/** Formats a number of messages in one state or in any state: `1 ready message`, `2 dead letters`, `3 messages`. */
export const formatMessages = (count: number, state?: StateFilter): string =>
  formatQuantity(count, nounOf(state));

/** Formats what deleting topics destroys: `3 messages`, or `3 messages plus 20 completed messages`. */
export const formatContents = (messages: number, completed = 0): string =>
  formatMessages(messages) +
  (completed > 0 ? ` plus ${formatMessages(completed, 'completed')}` : '');

export function nounOf(state: StateFilter = 'all'): string {
  if (state === 'all') return 'job';
  return state === 'dead' ? 'dead letter' : `${state} job`;
}

/**
 * The connection options of every command that prints messages. A body then arrives as either a string of JSON source
 * text or a `Buffer`, and the functions in this file expect one of the two.
 */
export const EXACT_BODIES = { rawJson: true } as const;

/**
 * Formats a message body as text. A JSON string is decoded, and any other JSON is returned as it was published. Binary
 * bodies are decoded as UTF-8 if possible, and encoded as base64 otherwise.
 */
export function textOf(body: unknown): string {
  if (Buffer.isBuffer(body)) return body.toString(isUtf8(body) ? 'utf8' : 'base64');
  return isJsonString(body) ? (JSON.parse(String(body)) as string) : String(body);
}

export const isJsonString = (source: unknown): boolean =>
  String(source).trimStart().startsWith('"');

/** Formats a message body for one cell of a row. JSON is put on one line, so that the cell still holds valid JSON. */
export function cellOf(body: unknown): string {
  if (Buffer.isBuffer(body) || isJsonString(body)) return textOf(body);
  return singleLineJson(String(body)).replaceAll('\t', ' ');
}

/** A message in the form used for JSON output. The body fields are the same as in the HTTP API's export. */
export type MessageRecord<Message> = Omit<Message, 'body'> & {
  readonly body?: JsonSource;
  readonly bodyText?: string;
  readonly bodyBase64?: string;
};

/** Marks the `result` and `progress` of a record as source text, so that JSON output embeds them unchanged. */
export function withExactValues<Row extends object>(row: Row): Row {
  if (!('result' in row || 'progress' in row)) return row;
  const exact = Object.entries(row)
    .filter(([name, value]) => (name === 'result' || name === 'progress') && value !== undefined)
    .map(([name, value]) => [name, new JsonSource(String(value))] as const);
  return exact.length === 0 ? row : { ...row, ...Object.fromEntries(exact) };
}

export function recordOf<Message extends { readonly body: unknown }>(
  message: Message,
): MessageRecord<Message> {
  const { body, ...fields } = withExactValues(message);
  // The name is also an attribute, and an import would take a second copy for an option.
  return Object.assign(fields, { name: undefined }, bodyFieldsOf(body));
}

function bodyFieldsOf(body: unknown): MessageRecord<unknown> {
  if (Buffer.isBuffer(body)) return { bodyBase64: body.toString('base64') };
  const source = new JsonSource(String(body));
  return source.line === source.text ? { body: source } : { body: source, bodyText: source.text };
}

/** Converts a job of `topic` to a line of an export. A job that a search has found names its own topic. */
export const exportRecordOf = (
  job: StoredMessage,
  topic: string | undefined,
): MessageRecord<StoredMessage> => recordOf({ exportedFrom: job.topic ?? topic, ...job });

/** Converts a delivery to a record for JSON output, omitting its lease. */
export function deliveryRecord(delivery: Delivery): MessageRecord<unknown> {
  const { origin } = delivery;
  const hasMoved = delivery.redrives > 0 || (origin !== undefined && origin.copy === undefined);
  const fields = {
    id: delivery.id,
    sequence: delivery.sequence,
    contentType: delivery.contentType,
    key: delivery.key,
    priority: delivery.priority,
    attributes: delivery.attributes,
    publishedAt: delivery.publishedAt,
    expiresAt: delivery.expiresAt,
    dedupId: delivery.dedupId,
    deliveries: delivery.deliveries,
    failures: delivery.failures,
    maxFailures: delivery.maxFailures,
    backoff: delivery.backoff,
    flow: delivery.flow,
    typedAttributes: delivery.typedAttributes,
    origin,
    originalId: hasMoved ? delivery.originalId : undefined,
    redrives: delivery.redrives || undefined,
    dedupUntil: delivery.dedupUntil,
    maxCrashes: delivery.maxCrashes,
    crashes: delivery.crashes || undefined,
    cost: delivery.cost,
  };
  return Object.assign(fields, bodyFieldsOf(delivery.body));
}

/** Returns the body of a record as text. */
export function recordText({ body, bodyBase64 }: MessageRecord<unknown>): string {
  return textOf(bodyBase64 === undefined ? body?.text : Buffer.from(bodyBase64, 'base64'));
}

/**
 * Chooses how to publish `text`. A JSON object or array is sent as JSON, byte for byte. Anything else, including `42`
 * and `null`, is sent as a string.
 */
export function contentOf(text: string): { readonly body: unknown; readonly contentType?: string } {
  return /^\s*[[{]/.test(text) && isJson(text) ? jsonOf(text) : { body: text };
}

/**
 * Wraps JSON text in a binary message body. The text is not parsed, so large numbers and duplicate keys are preserved.
 */
export function jsonOf(text: string): { readonly body: unknown; readonly contentType: string } {
  return { body: Buffer.from(text), contentType: 'application/json' };
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
