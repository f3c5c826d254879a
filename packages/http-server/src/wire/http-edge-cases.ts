import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** The status lines that Node.js sends for invalid requests, by error code. */
const statuses: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  HPE_CHUNK_EXTENSIONS_OVERFLOW: '413 Payload Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/**
 * Handles malformed HTTP without corrupting a response in progress. By default, if invalid data follows a valid
 * request, Node.js sends the parse error as the response to the valid request.
 */
export function handleMalformedRequests(server: Server): void {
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

/** Headers that make up an upgrade offer. */
const upgradeHeaders = new Set(['upgrade', 'http2-settings', 'connection']);

/**
 * Declines a protocol upgrade, usually to HTTP/2, by serving the request as if none had been offered (RFC 9110, §7.8).
 * Node.js has already stopped parsing HTTP on the socket, so the request is replayed to `serve` without the upgrade
 * headers.
 */
export function declineUpgrade(
  request: IncomingMessage,
  socket: Socket,
  rest: Buffer,
  serve: (socket: Socket) => void,
): void {
  const head = Buffer.from(headWithoutUpgrade(request), 'latin1');
  serve(socket);
  socket.resume();
  // Replay the data the same way `fast-http` does when it hands over a connection.
  process.nextTick(() => {
    if (!socket.destroyed) socket.emit('data', Buffer.concat([head, rest]));
  });
}

function headWithoutUpgrade({ method, url, httpVersion, headers, rawHeaders }: IncomingMessage) {
  const { connection = '' } = headers;
  const kept = connection
    .split(',')
    .filter((name) => !upgradeHeaders.has(name.trim().toLowerCase()));
  const lines = [`${method} ${url} HTTP/${httpVersion}`];
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? '';
    if (!upgradeHeaders.has(name.toLowerCase())) lines.push(`${name}: ${rawHeaders[index + 1]}`);
  }
  if (kept.length > 0) lines.push(`Connection: ${kept.join(',')}`);
  return `${lines.join('\r\n')}\r\n\r\n`;
}
