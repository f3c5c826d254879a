import {
  type OutgoingHttpHeader,
  type OutgoingHttpHeaders,
  STATUS_CODES,
  ServerResponse,
  validateHeaderValue,
} from 'node:http';
import type { Socket } from 'node:net';
import { type Reply, writeBody } from '../reply.ts';
import { LONG_BYTES_MIN } from '../slow-clients/send-queues.ts';
import type { FastHttpRequest } from './request.ts';

/** How long a connection may be silent. */
export interface IdleTimeouts {
  /** Time for the next request on an idle connection. */
  readonly idleTimeoutMs: number;
  /** Time for the client to take more of an answer for which the system has no room. */
  readonly answerIdleMs: number;
}

type Head = OutgoingHttpHeaders | OutgoingHttpHeader[];

/** How long a client that was answered for the last time may take to end its side. */
const LINGER_MS = 1_000;

const CLOSES = 'Connection: close\r\n\r\n';

/**
 * A response that leaves in one piece: `sendWhole` says what `writeHead` and `end` would, in one write. Whoever uses it as
 * a stream gets what `node:http` does, and the connection ends with it.
 */
export class FastHttpResponse extends ServerResponse {
  readonly #socket: Socket;
  readonly #timeouts: IdleTimeouts;
  #isStream = false;
  /** Whether it may be on its way for long after the system has taken it. */
  isLong = false;

  constructor(request: FastHttpRequest, timeouts: IdleTimeouts) {
    super(request);
    this.#socket = request.socket;
    this.#timeouts = timeouts;
  }

  /** Calls `close` listeners in a moment, or when the client has taken most of it. */
  sendWhole({ status, head, body }: Reply): void {
    if (this.finished || this.destroyed) return;
    const socket = this.#socket;
    this.isLong = body.length >= LONG_BYTES_MIN;
    // What a leader answered has its date already.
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
    if (isSlow) this.#closeWhenTaken();
    else process.nextTick(close, this);
  }

  /** What the client does not take lies in memory: it has less time for that than for its next request. */
  #closeWhenTaken(): void {
    const socket = this.#socket;
    const { idleTimeoutMs, answerIdleMs } = this.#timeouts;
    socket.setTimeout(answerIdleMs);
    socket.once('drain', () => {
      socket.setTimeout(idleTimeoutMs);
      close(this);
    });
  }

  /** The client has gone, or does not listen any more. */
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

/** Makes `headersSent` tell what it does of a response that was sent in parts. */
Object.defineProperty(FastHttpResponse.prototype, 'headersSent', {
  get(this: FastHttpResponse): unknown {
    return this.finished || Reflect.get(ServerResponse.prototype, 'headersSent', this);
  },
});

/** A connection closed with unread bytes is reset, and its client may never see the answer: what still comes is dropped. */
function endSoon(socket: Socket): void {
  socket.end(() => socket.setTimeout(LINGER_MS, () => socket.destroy()));
}

const close = (response: FastHttpResponse): void => response.abandon();

/** The newest head as text: most answers are the same one again. */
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

/** The time as it stands in the `Date` header (RFC 9110, 5.6.7). */
function dateText(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateNow = new Date(second * 1000).toUTCString();
  }
  return dateNow;
}
