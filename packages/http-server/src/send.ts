import type { IncomingMessage, ServerResponse } from 'node:http';
import { FastHttpResponse } from './fast-http/response.ts';
import { BodyPieces, type Reply, writeBody } from './reply.ts';

/** Sends the head and the body; for HEAD requests Node leaves the body out. */
export function send(response: ServerResponse, reply: Reply): void {
  if (response instanceof FastHttpResponse) return response.sendWhole(reply);
  const { status, head, body } = reply;
  // Node's types want a mutable array; it does not change it.
  response.writeHead(status, head as string[]);
  if (!(body instanceof BodyPieces)) response.end(body);
  else {
    response.cork();
    writeBody(response, body);
    response.end();
  }
  return undefined;
}

/** How long the rest of a request that was answered early is read, so that its sender sees the answer. */
const LINGER_MS = 1_000;

/** For replies to `answerEarly`. */
export const CLOSE = ['Connection', 'close'];

/**
 * Answers before the body has arrived. A connection closed with unread bytes is reset, and its client may never see the
 * answer: so what still comes is read and dropped for a moment before the response ends and the connection with it.
 */
export function answerEarly(
  request: IncomingMessage,
  response: ServerResponse,
  reply: Reply,
): void {
  response.shouldKeepAlive = false;
  // Node's types want a mutable array; it does not change it.
  response.writeHead(reply.status, reply.head as string[]);
  writeBody(response, reply.body);
  const timer = setTimeout(() => response.end(), LINGER_MS);
  request.on('close', () => {
    clearTimeout(timer);
    response.end();
  });
  request.resume();
}
