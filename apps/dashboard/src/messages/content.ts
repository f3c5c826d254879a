// Conversions of a message body between JSON, text and bytes.
import {
  type PeekedBody,
  exportedBodyFields,
  jsonMembers,
  propertySource,
  singleLineJson,
} from '@rrmq/contract/internal';
import { type CallOptions, freshnessOf, messagePath, request, topicPath } from '../api.ts';
import { noteChange } from '../polling.ts';

/** The body and content type of a message or of a schedule's message. */
export interface Content extends Pick<PeekedBody, 'bodyBase64' | 'contentType'> {
  /** The source text of a JSON body. The parsed body is never used, because parsing rounds numbers and reorders keys. */
  readonly bodyText?: string | undefined;
}

/** A message with the source text of its result and progress, which keeps large numbers exact. */
export interface Listed extends Omit<PeekedBody, 'body' | 'result' | 'progress'> {
  readonly resultText?: string | undefined;
  readonly progressText?: string | undefined;
}

export type Message = Listed & Content;

function parseMessage(json: string): Message {
  const {
    body: _,
    result: _result,
    progress: _progress,
    ...fields
  } = JSON.parse(json) as PeekedBody;
  const sources = new Map(jsonMembers(json).map(({ name, source }) => [name, source]));
  return {
    ...fields,
    bodyText: sources.get('body'),
    resultText: sources.get('result'),
    progressText: sources.get('progress'),
  };
}

/** Returns the state of a message, and tells those that wait for a retry from the others. */
export function stateOf({
  state,
  retrying,
  waitsFor,
}: Pick<Listed, 'state' | 'retrying' | 'waitsFor'>): string {
  if (waitsFor?.some(({ kind }) => kind === 'run')) return 'step-retrying';
  if (state !== 'delayed') return state;
  return retrying ? 'retrying' : 'scheduled';
}

/** Returns how long all runs of a completed message took, if that is known, or how long a leased message has run. */
export function runMsOf(message: Listed): number | undefined {
  const { state, startedAt, completedAt, deliveries, ownFlow } = message;
  if (completedAt !== undefined && (deliveries > 1 || ownFlow !== undefined)) return message.runMs;
  if (startedAt === undefined) return undefined;
  if (completedAt !== undefined) return Date.parse(completedAt) - Date.parse(startedAt);
  return state === 'leased' ? Date.now() - Date.parse(startedAt) : undefined;
}

export interface Page {
  readonly messages: readonly Listed[];
  readonly nextCursor: string | null;
}

export async function fetchPage(
  topic: string,
  query: NonNullable<CallOptions['query']>,
  signal: AbortSignal,
): Promise<Page> {
  const json = await (await request(`${topicPath(topic)}/messages`, { query, signal })).text();
  const items = jsonMembers(propertySource(json, 'messages') ?? '[]');
  const { nextCursor } = JSON.parse(json) as Page;
  return { messages: items.map(({ source }) => parseMessage(source)), nextCursor };
}

export async function fetchMessage(
  topic: string,
  id: string,
  signal: AbortSignal,
  isStale = false,
): Promise<Message> {
  const query = freshnessOf({ isStale }, 'leader');
  const response = await request(messagePath(topic, id), { query, signal });
  return parseMessage(await response.text());
}

/** Throws if another client has edited a message since it was loaded, because the user's change would undo that edit. */
export async function checkUnedited(topic: string, known: Message, signal: AbortSignal) {
  const current = await fetchMessage(topic, known.id, signal);
  const encode = ({ bodyText, bodyBase64, contentType, attributes }: Message): string =>
    JSON.stringify([bodyText, bodyBase64, contentType, attributes]);
  if (encode(current) === encode(known)) return;
  noteChange();
  throw new Error(
    'Another user or program has changed the body or the attributes of this job. Close this dialog to see that change.',
  );
}

/** Formats a message as a line of an export, which omits the fields that reads derive from a reason or from steps. */
export function exportLineOf(
  { bodyText, resultText, progressText, ...fields }: Message,
  topic: string,
): string {
  const exported = {
    exportedFrom: fields.topic ?? topic,
    ...fields,
    origin: fields.origin && { ...fields.origin, failure: undefined },
    history: fields.history.map(({ at, kind, reason }) => ({ at, kind, reason })),
    failure: undefined,
    waitsFor: undefined,
  };
  const members = [
    JSON.stringify(exported).slice(1, -1),
    progressText && `"progress":${singleLineJson(progressText)}`,
    resultText && `"result":${singleLineJson(resultText)}`,
    bodyText && exportedBodyFields(bodyText),
  ];
  return `{${members.filter(Boolean).join()}}\n`;
}

export function bytesOf({ bodyText, bodyBase64 }: Content): Uint8Array<ArrayBuffer> {
  if (bodyBase64 === undefined) return new TextEncoder().encode(bodyText);
  const binary = atob(bodyBase64);
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

/** Returns the size of a body in bytes, without decoding it. */
export const sizeOfBody = ({ bodyText = '', bodyBase64 }: Content): number =>
  bodyBase64 === undefined
    ? new Blob([bodyText]).size
    : (bodyBase64.length / 4) * 3 - (bodyBase64.slice(-2).match(/=/g)?.length ?? 0);

export function base64Of(bytes: Uint8Array): string {
  const PIECE = 0x8000; // Below every JavaScript engine's limit on the number of function arguments.
  let binary = '';
  for (let at = 0; at < bytes.length; at += PIECE)
    binary += String.fromCharCode(...bytes.subarray(at, at + PIECE));
  return btoa(binary);
}

/**
 * Decodes bytes as UTF-8. Returns `undefined` if the bytes are invalid or contain control characters other than
 * whitespace.
 */
export function textIn(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}
