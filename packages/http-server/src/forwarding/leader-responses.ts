import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { PROBLEM_MEDIA_TYPE, headers as headerNames, problemSchema } from '@rrmq/contract';
import { parseJson } from '../json/parse-json.ts';
import { type Reply, joinBody } from '../replies/reply.ts';
import type { Call } from '../request/call.ts';
import { relayedResponseHead } from '../wire/hop-headers.ts';
import { endWhenIdle } from '../wire/slow-clients/send-queues.ts';
import type { Relay } from './relays.ts';

/** Responses up to this size are buffered and sent in one write. Error responses are always much smaller. */
const SMALL_BYTES_MAX = 64 * 1024;

/**
 * Idle timeout for relayed streams. Event streams send a keep-alive every 10 s, but one step of a restore or a slow
 * client can cause a longer pause.
 */
const STREAM_IDLE_MS = 60_000;

/**
 * Errors from a node that cannot act as leader right now. The request had no effect, and a retry may reach the actual
 * leader.
 */
const transient: ReadonlySet<string> = new Set([
  'not-leader',
  'no-leader',
  'leader-unreachable',
  'unconfirmed',
  'transferring',
  'shutting-down',
]);

/** The result of one forwarding attempt. */
export type AttemptResult =
  /** The response was streamed to the client, possibly only in part. */
  | { readonly kind: 'streamed' }
  | { readonly kind: 'final'; readonly reply: Reply }
  /** The request had no effect. This reply is sent unless a retry succeeds. */
  | { readonly kind: 'refused'; readonly reply: Reply };

export function isSmall({ statusCode, headers }: IncomingMessage, method: string): boolean {
  const isEmpty = method === 'HEAD' || statusCode === 204 || statusCode === 304;
  return isEmpty || Number(headers['content-length']) <= SMALL_BYTES_MAX;
}

/** Buffers a small response. Rejects if the response is cut off. */
export async function bufferResponse(upstream: IncomingMessage): Promise<Reply> {
  const parts: Buffer[] = [];
  for await (const part of upstream as AsyncIterable<Buffer>) parts.push(part);
  return {
    status: upstream.statusCode ?? 0,
    head: relayedResponseHead(upstream),
    body: Buffer.concat(parts),
  };
}

/** Sends the leader's response to the client unchanged. */
export function relayReply(call: Call, reply: Reply, relay: Relay | undefined): void {
  if (call.isDone) return;
  dropOwnHead(call);
  call.relay(reply);
  relay?.sent(reply.body.length);
}

/**
 * Streams the leader's response to the client. If the response is cut off, the connection to the client is closed so
 * that the client does not mistake the partial response for a complete one.
 */
export async function relayStream(
  upstream: IncomingMessage,
  call: Call,
  relay: Relay | undefined,
): Promise<AttemptResult> {
  const { request, response } = call;
  // From here on, only an idle timeout applies.
  upstream.setTimeout(STREAM_IDLE_MS);
  if (call.isDone) return { kind: 'streamed' };
  endWhenIdle(response, STREAM_IDLE_MS);
  dropOwnHead(call);
  if (!request.complete) response.shouldKeepAlive = false;
  response.writeHead(upstream.statusCode ?? 0, relayedResponseHead(upstream));
  if (relay !== undefined) {
    const { onChunk, end } = relay.sending(Number(upstream.headers['content-length']));
    upstream.on('data', onChunk);
    response.once('finish', end);
  }
  try {
    await pipeline(upstream, response);
  } catch {
    // Both connections are already closed, so the error cannot be reported.
  }
  return { kind: 'streamed' };
}

/**
 * Removes the response headers that Express has set. CORS headers are kept, because the leader does not know that the
 * client is a web page and sends none.
 */
function dropOwnHead({ response }: Call): void {
  for (const name of response.getHeaderNames()) {
    if (name !== 'vary' && !name.startsWith('access-control-')) response.removeHeader(name);
  }
}

/** Returns whether the reply is a leadership error that is safe to retry. */
export function isTransient({ status, head, body }: Reply): boolean {
  if (status !== 307 && status !== 503) return false;
  // An error in an AWS protocol has its code in a header.
  const codeAt = head.indexOf(headerNames.error) + 1;
  if (codeAt > 0) return transient.has(head[codeAt] ?? '');
  if (!head.includes(PROBLEM_MEDIA_TYPE)) return false;
  const json = parseJson(Buffer.from(joinBody(body)));
  const parsed = problemSchema.safeParse(json.kind === 'json' ? json.value : undefined);
  return parsed.success && parsed.data.outcome === 'none' && transient.has(parsed.data.code);
}
