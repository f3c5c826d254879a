import {
  type OutgoingHttpHeader,
  type OutgoingHttpHeaders,
  STATUS_CODES,
  ServerResponse,
  validateHeaderValue,
} from 'node:http';
import type { Socket } from 'node:net';
import { type Reply, writeBody } from '../../replies/reply.ts';
import { LARGE_RESPONSE_BYTES_MIN } from '../slow-clients/send-queues.ts';
import type { FastHttpRequest } from './request.ts';

/** Timeouts for connections without traffic. */
export interface IdleTimeouts {
  /** How long an idle connection stays open between requests. */
  readonly idleTimeoutMs: number;
  /** How long a client may go without reading while the send buffer is full. */
  readonly responseIdleMs: number;
}

type Head = OutgoingHttpHeaders | OutgoingHttpHeader[];

/** How long a client has to close its side of the connection after the last response. */
const LINGER_MS = 1_000;

const CLOSES = 'Connection: close\r\n\r\n';

/**
 * A response that can be sent in a single write with `sendWhole`, which produces the same bytes as `writeHead` and
 * `end`. If the response is used as a stream, the `node:http` behavior applies instead, and the connection closes
 * afterward.
 */
export class FastHttpResponse extends ServerResponse {
  readonly #socket: Socket;
  readonly #timeouts: IdleTimeouts;
  #isStream = false;
  /** Whether the response is so large that it may still be in transit long after it was written to the socket. */
  isLarge = false;

  static {
    // Node.js 26 sets `writableFinished` only from `end`, which `sendWhole` does not call.
    Object.defineProperty(this.prototype, 'writableFinished', {
      get(this: FastHttpResponse): unknown {
        if (!this.#isStream) return this.finished;
        return Reflect.get(ServerResponse.prototype, 'writableFinished', this);
      },
    });
  }

  constructor(request: FastHttpRequest, timeouts: IdleTimeouts) {
    super(request);
    this.#socket = request.socket;
    this.#timeouts = timeouts;
  }

  /**
   * Sends the complete response. Emits `close` on the next tick, or, if the socket's buffer is full, after the socket
   * drains.
   */
  sendWhole({ status, head, body }: Reply): void {
    if (this.finished || this.destroyed) return;
    const socket = this.#socket;
    this.isLarge = body.length >= LARGE_RESPONSE_BYTES_MIN;
    // A response relayed from the leader already has a `Date` header.
    const date = head.includes('Date') ? '' : `Date: ${dateText()}\r\n`;
    const text = `${headText(status, head)}${date}${this.#endOfHead(head)}`;
    this.statusCode = status;
    this.finished = true;
    if (typeof body === 'string') socket.write(text + body);
    else {
      socket.cork();
      socket.write(text, 'latin1');
      writeBody(socket, body);
      socket.uncork();
    }
    const { writableNeedDrain: isSlow } = socket;
    if (!this.shouldKeepAlive) endSoon(socket);
    if (isSlow) this.#closeOnDrain();
    else process.nextTick(close, this);
  }

  /**
   * Emits `close` once the socket drains. Until then, the socket has a shorter timeout than an idle keep-alive
   * connection, because unsent data takes up memory.
   */
  #closeOnDrain(): void {
    const socket = this.#socket;
    const { idleTimeoutMs, responseIdleMs } = this.#timeouts;
    socket.setTimeout(responseIdleMs);
    socket.once('drain', () => {
      socket.setTimeout(idleTimeoutMs);
      close(this);
    });
  }

  /** Marks the response as destroyed and emits `close` once. */
  abandon(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.emit('close');
  }

  override writeHead(status: number, reason?: string | Head, head?: Head): this {
    if (!this.#isStream) this.#becomeStream();
    return typeof reason === 'string'
      ? super.writeHead(status, reason, head)
      : super.writeHead(status, reason);
  }

  override destroy(error?: Error): this {
    this.#socket.destroy(error);
    return this;
  }

  #becomeStream(): void {
    const socket = this.#socket;
    this.#isStream = true;
    this.shouldKeepAlive = false;
    this.setMaxListeners(0);
    this.assignSocket(socket);
    const drain = (): void => void this.emit('drain');
    socket.on('drain', drain);
    this.on('finish', () => {
      socket.off('drain', drain);
      this.detachSocket(socket);
      socket.destroySoon();
      process.nextTick(close, this);
    });
  }

  #endOfHead(head: readonly string[]): string {
    if (head.includes('Connection')) {
      this.shouldKeepAlive = false;
      return '\r\n';
    }
    if (!this.shouldKeepAlive) return CLOSES;
    const seconds = Math.floor(this.#timeouts.idleTimeoutMs / 1000);
    return `Connection: keep-alive\r\nKeep-Alive: timeout=${seconds}\r\n\r\n`;
  }
}

/** Makes `headersSent` true after `sendWhole`, as it is after `writeHead`. */
Object.defineProperty(FastHttpResponse.prototype, 'headersSent', {
  get(this: FastHttpResponse): unknown {
    return this.finished || Reflect.get(ServerResponse.prototype, 'headersSent', this);
  },
});

/**
 * Half-closes the connection and destroys it shortly afterward. Closing the connection immediately with unread data
 * would cause a TCP reset, and the client might miss the response.
 */
function endSoon(socket: Socket): void {
  socket.end(() => socket.setTimeout(LINGER_MS, () => socket.destroy()));
}

const close = (response: FastHttpResponse): void => response.abandon();

/**
 * The status line and headers that were serialized last. Consecutive responses often have the same status line and
 * headers.
 */
let newest: { readonly head: readonly string[]; readonly status: number; readonly text: string };

function headText(status: number, head: readonly string[]): string {
  if (newest?.head === head && newest.status === status) return newest.text;
  let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n`;
  for (let index = 0; index < head.length; index += 2) {
    const name = head[index] ?? '';
    const value = head[index + 1] ?? '';
    validateHeaderValue(name, value);
    text += `${name}: ${value}\r\n`;
  }
  newest = { head, status, text };
  return text;
}

let dateSecond = 0;
let dateNow = '';

/** Returns the current time formatted for the `Date` header (RFC 9110, §5.6.7). */
function dateText(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateNow = new Date(second * 1000).toUTCString();
  }
  return dateNow;
}
