import { Buffer } from 'node:buffer';
import * as net from 'node:net';
import * as tls from 'node:tls';
import { TIMER_MS_MAX } from '../common/options.ts';
import { checkServerIdentity } from '../platform/server-identity.ts';
import { setImmediate } from '../platform/timers.ts';
import { lookup } from './dns-cache.ts';
import { type HttpResponse, ResponseParser } from './response-parser.ts';

/** Timeout for each phase of opening a connection. A running node accepts a connection within one round trip. */
export const CONNECT_TIMEOUT_MS = 1000;

/** Idle timeout while a body is being transferred. TCP retransmits lost packets well within this time. */
export const IDLE_TIMEOUT_MS = 5000;

/** Idle time before TCP keep-alive probes start. This is the default of `http.Agent`. */
const KEEP_ALIVE_MS = 1000;

/** The memory into which all connections read. Each read is parsed before the next one starts. */
let readBuffer: Buffer | undefined;

/** The server that a connection leads to. */
export interface Origin {
  /** A host name or an IP address, without brackets. */
  readonly host: string;
  readonly port: number;
  /** Returns the TLS settings. This property is `undefined` for plain HTTP. */
  readonly secureContext: (() => tls.SecureContext) | undefined;
}

/** Why a request got no response. */
export interface NoResponse {
  readonly cause: unknown;
  /** Whether any part of the request may have been sent. Nothing is sent until the connection is established. */
  readonly isSent: boolean;
  readonly isTimeout: boolean;
}

/** Lets the node keep a receive request open. See docs/decisions/0050-held-receives.md. */
export interface Hold {
  /** How much longer the connection may be idle once an interim response has arrived. */
  readonly extraMs: number;
  /** Called with the headers of each interim response. Returns whether to answer it, which keeps the request open. */
  onInterim(headers: HttpResponse['headers']): boolean;
}

/** One request and the callbacks for its response. */
export interface Exchange {
  /** The request line and headers, followed by the body. */
  readonly chunks: readonly (string | Uint8Array)[];
  /** How long the connection may be idle before the response starts. */
  readonly idleMs: number;
  readonly isLongPoll: boolean;
  readonly hold?: Hold | undefined;
  onHeaders(): void;
  /** Called exactly once. */
  onEnd(result: HttpResponse | NoResponse): void;
}

/** Receives a connection's changes of state. */
export interface ConnectionOwner {
  onIdle(connection: Connection): void;
  /** Called exactly once. */
  onClosed(connection: Connection): void;
}

/** An HTTP/1.1 keep-alive connection that carries one request at a time. */
export class Connection {
  readonly #socket: net.Socket;
  readonly #owner: ConnectionOwner;
  #state: 'connecting' | 'open' | 'closed' = 'connecting';
  #exchange: Exchange | undefined;
  #parser = new ResponseParser();
  /** Counts reads and connection phases, to tell whether the connection has made progress. */
  #events = 0;

  constructor({ host, port, secureContext }: Origin, owner: ConnectionOwner) {
    this.#owner = owner;
    const onread: net.OnReadOpts = {
      buffer: () => this.#parser.space ?? (readBuffer ??= Buffer.allocUnsafeSlow(64 * 1024)),
      callback: (count, buffer) => {
        this.#onRead((buffer as Buffer).subarray(0, count));
        return true;
      },
    };
    const options = { host, port, lookup, onread };
    // Server Name Indication does not allow IP addresses (RFC 6066, section 3).
    const name = net.isIP(host) === 0 ? { servername: host } : {};
    // As with got, `NODE_TLS_REJECT_UNAUTHORIZED` must not turn off certificate verification.
    this.#socket =
      secureContext === undefined
        ? net.connect(options)
        : tls.connect({
            ...options,
            ...name,
            secureContext: secureContext(),
            rejectUnauthorized: true,
            checkServerIdentity,
          });
    this.#socket
      .setTimeout(CONNECT_TIMEOUT_MS)
      .once('lookup', () => this.#onPhase())
      .once('connect', () => this.#onPhase())
      .once(secureContext === undefined ? 'connect' : 'secureConnect', () => this.#onOpen())
      .on('timeout', () => this.#onTimeout())
      .on('error', (error) => this.close(ownError(error)))
      .on('end', () => this.#onEnd())
      .on('close', () => this.#onEnd());
  }

  /** The request in flight, if there is one. */
  get exchange(): Exchange | undefined {
    return this.#exchange;
  }

  /** Sends a request as soon as the connection is open. No other request may be in flight. */
  send(exchange: Exchange): void {
    this.#exchange = exchange;
    if (this.#state === 'open') this.#write(exchange);
  }

  /** Closes the connection, and fails any request in flight with `cause`. */
  close(cause: unknown, isTimeout = false): void {
    if (this.#state === 'closed') return;
    const exchange = this.#exchange;
    const isSent = this.#state === 'open';
    this.#exchange = undefined;
    this.#state = 'closed';
    this.#socket.destroy();
    this.#owner.onClosed(this);
    exchange?.onEnd({ cause, isSent, isTimeout });
  }

  #onPhase(): void {
    this.#events++;
    this.#socket.setTimeout(CONNECT_TIMEOUT_MS);
  }

  #onOpen(): void {
    if (this.#state === 'closed') return;
    this.#events++;
    this.#state = 'open';
    this.#socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    if (this.#exchange !== undefined) this.#write(this.#exchange);
  }

  #write({ chunks, idleMs }: Exchange): void {
    const socket = this.#socket;
    socket.ref();
    this.#setIdleTimeout(idleMs);
    // One system call sends all chunks, so that a small request arrives whole and takes the node's fast path.
    socket.cork();
    for (const chunk of chunks) socket.write(chunk);
    socket.uncork();
  }

  /** Changes the timeout if necessary. Every read and write restarts the socket's timer. */
  #setIdleTimeout(ms: number): void {
    if (this.#socket.timeout !== ms) this.#socket.setTimeout(ms);
  }

  #onRead(bytes: Buffer): void {
    const exchange = this.#exchange;
    // A server may send an error such as 408 before it closes an idle connection.
    if (exchange === undefined) return this.close(undefined);
    const parser = this.#parser;
    const hadHeaders = parser.hasHeaders;
    this.#events++;
    try {
      parser.push(bytes);
    } catch (error) {
      return this.close(error);
    }
    if (parser.interims.length > 0) this.#onInterims(exchange);
    // A callback may have canceled the request.
    if (this.#exchange !== exchange) return undefined;
    if (parser.hasHeaders && !hadHeaders) exchange.onHeaders();
    const { response } = parser;
    if (response !== undefined) this.#finish(exchange, response);
    else if (parser.hasHeaders) this.#setIdleTimeout(Math.max(exchange.idleMs, IDLE_TIMEOUT_MS));
    return undefined;
  }

  #onInterims({ hold, idleMs }: Exchange): void {
    const { interims, hasHeaders } = this.#parser;
    const arrived = interims.splice(0);
    // The final response repeats everything that the interim responses say.
    if (hold === undefined || hasHeaders) return;
    this.#setIdleTimeout(Math.min(idleMs + hold.extraMs, TIMER_MS_MAX));
    for (const headers of arrived)
      if (hold.onInterim(headers) && this.#state === 'open') this.#socket.write('\r\n');
  }

  #finish(exchange: Exchange, response: HttpResponse): void {
    // A server can respond before it has read the whole request.
    const isReusable = this.#parser.isPersistent && this.#socket.writableLength === 0;
    this.#exchange = undefined;
    this.#parser = new ResponseParser();
    if (isReusable) {
      this.#socket.unref();
      this.#owner.onIdle(this);
    } else this.close(undefined);
    exchange.onEnd(response);
  }

  #onEnd(): void {
    this.#parser.end();
    const { response } = this.#parser;
    if (response !== undefined && this.#exchange !== undefined)
      this.#finish(this.#exchange, response);
    else this.close(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' }));
  }

  #onTimeout(): void {
    if (this.#exchange === undefined) return;
    const events = this.#events;
    const awaited = this.#state === 'open' ? 'data' : 'the connection';
    const text = `Timed out after waiting ${this.#socket.timeout} ms for ${awaited}`;
    // Timers run before I/O. If the event loop was blocked, the response may be waiting to be read.
    setImmediate(() => {
      if (this.#events === events)
        this.close(Object.assign(new Error(text), { code: 'ETIMEDOUT' }), true);
    });
  }
}

/** Recreates a socket error. In a sandbox such as Jest's, the errors of Node.js are not instances of `Error`. */
function ownError({ message, code, errors }: NodeJS.ErrnoException & { errors?: Error[] }): Error {
  const error =
    errors === undefined
      ? new Error(message)
      : new AggregateError(
          errors.map((each) => ownError(each)),
          message,
        );
  return Object.assign(error, { code });
}
