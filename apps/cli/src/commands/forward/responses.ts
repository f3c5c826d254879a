// Decides what a webhook's response means for its message.
import { type IncomingHttpHeaders, STATUS_CODES } from 'node:http';
import { RESULT_BYTES_MAX } from '@rrmq/contract';
import { readRetryAfterMs } from '@rrmq/contract/internal';
import { isJson } from '../../message-content.ts';
import { formatDuration } from '../../units.ts';
import type { Outcome } from '../../worker.ts';
import type { Target } from './credentials.ts';

export interface WebhookResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The start of the body. */
  readonly body: Buffer;
  /** Whether `body` is the whole body. */
  readonly isComplete: boolean;
}

/** Longest `Retry-After` that is honored in full, so that a wrong header cannot hide a message for years. */
const RETRY_AFTER_MS_MAX = 86_400_000;

/** Length of the response text in a failure reason. With the first line, the text fits the reason limit in any script. */
const REASON_CHARS_MAX = 1000;

/** Translates a response to an outcome. The reason's first line holds only the status, so that reasons group well. */
export function outcomeOf(
  response: WebhookResponse,
  { url, redact }: Target,
  rejected: readonly number[],
): Outcome {
  const { status, headers, body } = response;
  if (status >= 200 && status < 300) return { kind: 'done', result: resultOf(response) };
  const title = `HTTP ${status} ${STATUS_CODES[status] ?? ''}`.trim();
  const details = [redirectText(status, headers.location, url), body.toString().trim()];
  const text = redact(details.filter((line) => line !== '').join('\n')).slice(0, REASON_CHARS_MAX);
  const reason = `${title}\n${text}`.trim();
  if (rejected.includes(status)) return { kind: 'rejected', summary: title, reason };
  const delayMs = retryAfterMs(headers, Date.now());
  const summary =
    delayMs === undefined ? title : `${title}, retry after at least ${formatDuration(delayMs)}`;
  return { kind: 'failed', summary, reason, delayMsMin: delayMs };
}

/** Builds the JSON text of `{ status, body | bodyBase64, truncated }`. A complete JSON body is embedded unchanged. */
function resultOf({ status, headers, body, isComplete }: WebhookResponse): string {
  const result = (member: string): string =>
    `{"status":${status}${member}${isComplete ? '' : ',"truncated":true'}}`;
  if (body.length === 0) return result('');
  const text = decode(body, isComplete);
  if (text !== undefined) {
    const isJsonBody = isComplete && /json/i.test(headers['content-type'] ?? '') && isJson(text);
    const asText = result(`,"body":${isJsonBody ? text.trim() : JSON.stringify(text)}`);
    // Escapes can make text six times longer, but base64 always fits.
    if (Buffer.byteLength(asText) <= RESULT_BYTES_MAX) return asText;
  }
  return result(`,"bodyBase64":"${body.toString('base64')}"`);
}

/** Decodes UTF-8, and drops the last character of an incomplete body if it was cut in half. */
function decode(body: Buffer, isComplete: boolean): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(body, { stream: !isComplete });
  } catch {
    return undefined;
  }
}

/** Names the target of a redirect, without the parts of a URL that usually hold credentials. */
function redirectText(status: number, location: string | undefined, base: URL): string {
  if (status >= 400 || location === undefined || !URL.canParse(location, base.href)) return '';
  const { protocol, host, pathname } = new URL(location, base);
  return `The redirect to ${protocol}//${host}${pathname} was not followed. Update the webhook URL.`;
}

export function retryAfterMs(headers: IncomingHttpHeaders, nowMs: number): number | undefined {
  const ms = readRetryAfterMs(headers, nowMs);
  return ms && Math.min(ms, RETRY_AFTER_MS_MAX);
}
