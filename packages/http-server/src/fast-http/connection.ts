import { channel } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { ClientProgress } from '../slow-clients/send-queues.ts';
import { type FastHttpHead, FastHttpRequest, readFastHttpHead } from './request.ts';
import { FastHttpResponse, type IdleTimeouts } from './response.ts';

export interface FastHttpOptions extends IdleTimeouts {
  /** Serves a request; `false`, and nothing is done, when that is not for this connection. */
  readonly serve: (request: FastHttpRequest, response: FastHttpResponse) => boolean;
  /** Gives a connection to `node:http` for good. */
  readonly handOver: (socket: Socket) => void;
  /** Ends our side of a connection whose client has ended its own. */
  readonly end: (socket: Socket) => void;
}

/** The channel by which `node:http` tells of its requests: those served here are told there, too. */
const begun = channel('http.server.request.start');

/** A client that has sent nothing for so long is for `node:http` to wait for, and to refuse in the end. */
const FIRST_REQUEST_MS = 1_000;

/**
 * A connection whose requests are small and plain, and come one by one, each in one piece: as most clients send them. The
 * first one that is not so goes to `node:http`, and the connection with it.
 */
export class FastHttpConnection {
  readonly #socket: Socket;
  readonly #options: FastHttpOptions;
  /** Clients send the same head again and again: it is read once. */
  #known: { readonly bytes: Buffer; readonly head: FastHttpHead } | undefined;
  /** Tells whether its long answers move. */
  #progress: ClientProgress | undefined;
  /** Whether the last answer was long. */
  #wasLong = false;
  /** The response that is on its way. */
  #response: FastHttpResponse | undefined;
  /** What follows a last request is not executed (RFC 9112, 9.6): nobody would hear what became of it. */
  #isOver = false;
  /** Bytes that came while a response was on its way. */
  #early: Buffer | undefined;

  constructor(socket: Socket, options: FastHttpOptions) {
    this.#socket = socket;
    this.#options = options;
  }

  /** Answers requests from now on. */
  serve(): void {
    this.#socket.setTimeout(FIRST_REQUEST_MS);
    this.#socket
      .on('data', this.#take)
      .on('end', this.#end)
      .on('timeout', this.#idle)
      .on('error', ignore)
      .on('close', this.#closed);
  }

  readonly #take = (chunk: Buffer): void => {
    if (this.#isOver) return;
    if (this.#response !== undefined) {
      this.#socket.pause();
      this.#early = this.#early === undefined ? chunk : Buffer.concat([this.#early, chunk]);
      return;
    }
    const head = this.#headOf(chunk);
    if (head === undefined || chunk.length !== head.bytes + head.bodyBytes) {
      return this.#handOver(chunk);
    }
    const request = new FastHttpRequest(this.#socket, head, chunk.subarray(head.bytes));
    const response = new FastHttpResponse(request, this.#options);
    response.shouldKeepAlive = head.isKeptAlive;
    response.on('close', this.#over);
    this.#response = response;
    if (!this.#options.serve(request, response)) {
      this.#response = undefined;
      return this.#handOver(chunk);
    }
    if (begun.hasSubscribers) begun.publish({ request, response, socket: this.#socket });
    return undefined;
  };

  #headOf(chunk: Buffer): FastHttpHead | undefined {
    const known = this.#known;
    if (known !== undefined && startsWith(chunk, known.bytes)) return known.head;
    const head = readFastHttpHead(chunk);
    if (head === undefined) return undefined;
    if (known === undefined) this.#socket.setTimeout(this.#options.idleTimeoutMs);
    this.#known = { head, bytes: Buffer.from(chunk.subarray(0, head.bytes)) };
    return head;
  }

  readonly #over = (): void => {
    this.#wasLong = this.#response?.isLong === true;
    this.#isOver = this.#response?.shouldKeepAlive === false;
    this.#response = undefined;
    const early = this.#early;
    if (this.#isOver) this.#socket.resume();
    if (early === undefined || this.#isOver || this.#socket.destroyed) return;
    this.#early = undefined;
    this.#handOver(early);
  };

  #handOver(chunk: Buffer | undefined): void {
    const socket = this.#socket;
    socket.setTimeout(0);
    socket
      .off('data', this.#take)
      .off('end', this.#end)
      .off('timeout', this.#idle)
      .off('close', this.#closed)
      .pause();
    this.#options.handOver(socket);
    socket.off('error', ignore).resume();
    // After `unshift` Node could not stop reading a body that nobody takes: it would all get into memory.
    if (chunk === undefined) return;
    process.nextTick(() => {
      if (!socket.destroyed) socket.emit('data', chunk);
    });
  }

  /** Ends our side when the client has ended its own, as `node:http` does: such a client does not wait for an answer. */
  readonly #end = (): void => this.#options.end(this.#socket);

  /**
   * Called when the connection was silent for long. A client that waits for an answer may be; one that does not take it, or does
   * not call again, is not waited for.
   */
  readonly #idle = (): void => {
    if (this.#response?.finished === false) return;
    if (this.#known === undefined) this.#handOver(undefined);
    else void this.#endUnlessMoving();
  };

  /** Ends the connection unless an answer moves: only a long one can be on its way for so long. */
  async #endUnlessMoving(): Promise<void> {
    const socket = this.#socket;
    const { bytesRead } = socket;
    const { idleTimeoutMs, answerIdleMs } = this.#options;
    const isLong = this.#response?.isLong ?? this.#wasLong;
    if (isLong) this.#progress ??= new ClientProgress(socket);
    const isMoving = isLong && (await this.#progress?.hasAdvanced()) === true;
    if (isMoving) socket.setTimeout(socket.writableNeedDrain ? answerIdleMs : idleTimeoutMs);
    else if (socket.bytesRead === bytesRead) socket.destroy();
  }

  readonly #closed = (): void => this.#response?.abandon();
}

/** `close` follows, and tells whoever waits. */
const ignore = (): void => undefined;

const startsWith = (chunk: Buffer, start: Buffer): boolean =>
  chunk.length >= start.length && chunk.compare(start, 0, start.length, 0, start.length) === 0;
