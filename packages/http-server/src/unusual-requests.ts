import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** The statuses that Node answers to what is no HTTP, by the code of its error. */
const statuses: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  HPE_CHUNK_EXTENSIONS_OVERFLOW: '413 Payload Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/**
 * Lets a call that is being executed have its own answer when something malformed follows it, or anything after the last
 * request of a connection: Node would send the refusal of the one as the answer to the other.
 */
export function answerMalformed(server: Server): void {
  const newest = new WeakMap<Socket, ServerResponse>();
  server.on('request', ({ socket }: IncomingMessage, response) => newest.set(socket, response));
  server.on('clientError', (error: Error & { readonly code?: string }, socket: Socket) => {
    const response = newest.get(socket);
    if (response?.closed === false && response.req.complete) {
      response.shouldKeepAlive = false;
      response.once('close', () => socket.destroySoon());
      return;
    }
    const isFresh = response === undefined || response.closed || !response.headersSent;
    if (socket.writable && isFresh) {
      const status = statuses[error.code ?? ''] ?? '400 Bad Request';
      socket.write(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
    }
    socket.destroy(error);
  });
}

/** What belongs to the offer, beside `Connection`, which names it. */
const ofOffer = new Set(['upgrade', 'http2-settings', 'connection']);

/**
 * Clients of other protocols offer them with their first request, HTTP/2 mostly; a server that declines answers as if
 * nothing had been offered (RFC 9110, 7.8). Node.js has stopped reading HTTP on such a connection: `serve` begins anew with
 * what came, without the offer.
 */
export function declineOffer(
  request: IncomingMessage,
  socket: Socket,
  rest: Buffer,
  serve: (socket: Socket) => void,
): void {
  const head = Buffer.from(headWithoutOffer(request), 'latin1');
  serve(socket);
  socket.resume();
  // As `fast-http` does when it hands a connection over.
  process.nextTick(() => {
    if (!socket.destroyed) socket.emit('data', Buffer.concat([head, rest]));
  });
}

function headWithoutOffer({ method, url, httpVersion, headers, rawHeaders }: IncomingMessage) {
  const { connection = '' } = headers;
  const kept = connection.split(',').filter((name) => !ofOffer.has(name.trim().toLowerCase()));
  const lines = [`${method} ${url} HTTP/${httpVersion}`];
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? '';
    if (!ofOffer.has(name.toLowerCase())) lines.push(`${name}: ${rawHeaders[index + 1]}`);
  }
  if (kept.length > 0) lines.push(`Connection: ${kept.join(',')}`);
  return `${lines.join('\r\n')}\r\n\r\n`;
}
