import type { IncomingMessage, ServerResponse } from 'node:http';
import { BodyPieces, type Reply, writeBody } from '../replies/reply.ts';
import { FastHttpResponse } from './fast-http/response.ts';

/** Sends a complete response. Node.js omits the body for HEAD requests. */
export function send(response: ServerResponse, reply: Reply): void {
  if (response instanceof FastHttpResponse) return response.sendWhole(reply);
  const { status, head, body } = reply;
  // The Node.js types require a mutable array, but `writeHead` does not modify the array.
  response.writeHead(status, head as string[]);
  if (!(body instanceof BodyPieces)) response.end(body);
  else {
    response.cork();
    writeBody(response, body);
    response.end();
  }
  return undefined;
}

/** How long to keep reading a request after an early response, so that the client receives that response. */
const LINGER_MS = 1_000;

/**
 * Responds before the request body has arrived, then closes the connection. Closing the connection with unread data
 * would cause a TCP reset, and the client might never see the response. Incoming data is therefore read and discarded
 * for a short time first.
 */
export function respondEarly(
  request: IncomingMessage,
  response: ServerResponse,
  reply: Reply,
): void {
  response.shouldKeepAlive = false;
  // The Node.js types require a mutable array, but `writeHead` does not modify the array.
  response.writeHead(reply.status, reply.head as string[]);
  writeBody(response, reply.body);
  const timer = setTimeout(() => response.end(), LINGER_MS);
  request.on('close', () => {
    clearTimeout(timer);
    response.end();
  });
  request.resume();
}
