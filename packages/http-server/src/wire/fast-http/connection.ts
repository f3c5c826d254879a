import { channel } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { ClientProgress } from '../slow-clients/send-queues.ts';
import { type FastHttpHead, FastHttpRequest, readFastHttpHead } from './request.ts';
import { FastHttpResponse, type IdleTimeouts } from './response.ts';

export interface FastHttpOptions extends IdleTimeouts {
  /** Serves a request. Returns `false`, without side effects, if `node:http` must serve the request instead. */
  readonly serve: (request: FastHttpRequest, response: FastHttpResponse) => boolean;
  /** Hands a connection over to `node:http` permanently. */
  readonly handOver: (socket: Socket) => void;
  /** Closes the server's side of a connection after the client has closed its side. */
  readonly end: (socket: Socket) => void;
}

/**
 * The diagnostics channel on which `node:http` announces requests. Requests served here are announced on the same
 * channel.
 */
const requestStart = channel('http.server.request.start');

/** A new connection that is silent for this long is handed to `node:http`, which enforces the header timeout. */
const FIRST_REQUEST_MS = 1_000;

const [CR, LF] = [0x0d, 0x0a];

/**
 * Serves a connection without `node:http` as long as its requests are small, simple and not pipelined. Each request
 * must also arrive in a single chunk. Most clients meet these conditions. As soon as a request does not meet the
 * conditions, the connection is handed over to `node:http`.
 */
export class FastHttpConnection {
  readonly #socket: Socket;
  readonly #options: FastHttpOptions;
  /**
   * The most recently parsed request line and headers. Clients often repeat the same request line and headers, so this
   * cache avoids repeated parsing.
   */
  #lastHead: { readonly bytes: Buffer; readonly head: FastHttpHead } | undefined;
  /** Detects whether the client is still reading a large response. */
  #progress: ClientProgress | undefined;
  /** Whether the last response was large. */
  #wasLarge = false;
  /** The response in progress. */
  #response: FastHttpResponse | undefined;
  /**
   * Set once the connection's final response has been sent. Later requests must be ignored (RFC 9112, §9.6), because
   * their responses could not be sent.
   */
  #isClosing = false;
  /** Bytes received while a response was in progress. */
  #pipelinedBytes: Buffer | undefined;

  constructor(socket: Socket, options: FastHttpOptions) {
    this.#socket = socket;
    this.#options = options;
  }

  /** Starts serving requests on the socket. */
  serve(): void {
    this.#socket.setTimeout(FIRST_REQUEST_MS);
    this.#socket
      .on('data', this.#onData)
      .on('end', this.#end)
      .on('timeout', this.#idle)
      .on('error', ignore)
      .on('close', this.#closed);
  }

  readonly #onData = (data: Buffer): void => {
    if (this.#isClosing) return;
    // A client answers the interim responses of a held receive with an empty line, which is ignored (RFC 9112, §2.2).
    const hasEmptyLine = data[0] === CR && data[1] === LF && this.#pipelinedBytes === undefined;
    if (hasEmptyLine && data.length === 2) return;
    const chunk = hasEmptyLine ? data.subarray(2) : data;
    if (this.#response !== undefined) {
      this.#socket.pause();
      this.#pipelinedBytes =
        this.#pipelinedBytes === undefined ? chunk : Buffer.concat([this.#pipelinedBytes, chunk]);
      return;
    }
    const head = this.#headOf(chunk);
    if (head === undefined || chunk.length !== head.bytes + head.bodyBytes) {
      return this.#handOver(chunk);
    }
    const request = new FastHttpRequest(this.#socket, head, chunk.subarray(head.bytes));
    const response = new FastHttpResponse(request, this.#options);
    response.shouldKeepAlive = head.isKeptAlive;
    response.on('close', this.#onResponseClosed);
    this.#response = response;
    if (!this.#options.serve(request, response)) {
      this.#response = undefined;
      return this.#handOver(chunk);
    }
    if (requestStart.hasSubscribers)
      requestStart.publish({ request, response, socket: this.#socket });
    return undefined;
  };

  #headOf(chunk: Buffer): FastHttpHead | undefined {
    const known = this.#lastHead;
    if (known !== undefined && startsWith(chunk, known.bytes)) return known.head;
    const head = readFastHttpHead(chunk);
    if (head === undefined) return undefined;
    if (known === undefined) this.#socket.setTimeout(this.#options.idleTimeoutMs);
    // Unlike `Buffer.from`, this copy does not keep a whole buffer pool alive.
    this.#lastHead = { head, bytes: Buffer.alloc(head.bytes, chunk) };
    return head;
  }

  readonly #onResponseClosed = (): void => {
    this.#wasLarge = this.#response?.isLarge === true;
    this.#isClosing = this.#response?.shouldKeepAlive === false;
    this.#response = undefined;
    const pipelined = this.#pipelinedBytes;
    if (this.#isClosing) this.#socket.resume();
    if (pipelined === undefined || this.#isClosing || this.#socket.destroyed) return;
    this.#pipelinedBytes = undefined;
    this.#handOver(pipelined);
  };

  #handOver(chunk: Buffer | undefined): void {
    const socket = this.#socket;
    socket.setTimeout(0);
    socket
      .off('data', this.#onData)
      .off('end', this.#end)
      .off('timeout', this.#idle)
      .off('close', this.#closed)
      .pause();
    this.#options.handOver(socket);
    socket.off('error', ignore).resume();
    // Emit the data instead of using `unshift`. After `unshift`, Node.js cannot apply backpressure, so the entire body
    // would be buffered even if nothing were reading the body.
    if (chunk === undefined) return;
    process.nextTick(() => {
      if (!socket.destroyed) socket.emit('data', chunk);
    });
  }

  /**
   * Closes the server's side of the connection when the client's side closes. Like `node:http`, this assumes that the
   * client is no longer waiting for a response.
   */
  readonly #end = (): void => this.#options.end(this.#socket);

  /**
   * Handles a socket timeout. A client that is waiting for a response may stay silent. A client that is idle or has
   * stopped reading is disconnected.
   */
  readonly #idle = (): void => {
    if (this.#response?.finished === false) return;
    if (this.#lastHead === undefined) this.#handOver(undefined);
    else void this.#closeUnlessReading();
  };

  /** Closes the connection unless the client is still reading a large response. */
  async #closeUnlessReading(): Promise<void> {
    const socket = this.#socket;
    const { bytesRead } = socket;
    const { idleTimeoutMs, responseIdleMs } = this.#options;
    const isLarge = this.#response?.isLarge ?? this.#wasLarge;
    if (isLarge) this.#progress ??= new ClientProgress(socket);
    const isReading = isLarge && (await this.#progress?.hasAdvanced()) === true;
    if (isReading) socket.setTimeout(socket.writableNeedDrain ? responseIdleMs : idleTimeoutMs);
    else if (socket.bytesRead === bytesRead) socket.destroy();
  }

  readonly #closed = (): void => this.#response?.abandon();
}

/** Ignores socket errors. A `close` event always follows and triggers the cleanup. */
const ignore = (): void => undefined;

const startsWith = (chunk: Buffer, start: Buffer): boolean =>
  chunk.length >= start.length && chunk.compare(start, 0, start.length, 0, start.length) === 0;
