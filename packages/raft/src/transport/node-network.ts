// The Node.js implementation of the `Network` interface. It uses upgraded HTTP connections, with optional TLS.
import { type ClientRequest, type IncomingMessage, type RequestOptions, request } from 'node:http';
import { request as requestTls } from 'node:https';
import { type LookupFunction, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  type ConnectionOptions,
  type SecureContext,
  TLSSocket,
  createSecureContext,
} from 'node:tls';
import { assert } from '../core/assert.ts';
import type { CloseReason, Network, PeerAddress, PeerStream, StreamHandlers } from '../ports.ts';
import { checkServerIdentity } from './node-server-identity.ts';

/**
 * The protocol name in the `Upgrade` header. The version in the name changes only if the HTTP upgrade itself changes.
 * Everything after the upgrade is versioned by the peer handshake.
 */
export const PEER_PROTOCOL = 'rrmq-raft/1';

/**
 * Timeout for the TCP connection, which the peer's kernel accepts even if the peer is busy. It is
 * short, so that a new attempt follows soon after a partition ends.
 */
const CONNECT_MS_MAX = 1_000;

/**
 * Timeout for TLS and the HTTP upgrade, and then again for the peer handshake. Each needs several
 * turns of both processes. A retry starts over, so a slower peer would never connect.
 */
const EXCHANGE_MS_MAX = 5_000;

/** Maximum time for a closing stream to deliver its last bytes, such as the reason for a rejection. */
const LINGER_MS_MAX = 1_000;

/** Idle time before TCP keepalive probes start. */
const KEEP_ALIVE_MS = 5_000;

/** Maximum size of one socket write, so that `queuedBytes` shows progress during a large transfer. */
const WRITE_BYTES_MAX = 256 * 1024;

/** Up to this size, concatenating chunks is cheaper than writing them separately. */
const JOINED_BYTES_MAX = 4096;

/** TLS settings for peer connections. All values are in PEM format. */
export interface PeerTls {
  /** The private key for `cert`, which this node presents if a server requests a client certificate. */
  readonly key: string | Buffer;
  readonly cert: string | Buffer;
  /** The certificate authority for peer certificates. No other authority is trusted. */
  readonly ca: string | Buffer;
}

/** The part of a `node:http` or `node:https` server that the network needs. */
export interface UpgradeSource {
  on(
    event: 'upgrade',
    listener: (incoming: IncomingMessage, socket: Duplex, head: Buffer) => void,
  ): unknown;
}

/**
 * Provides streams between nodes by upgrading HTTP connections on the peers' internal port. Call `attach` with the
 * server for that port.
 *
 * With TLS, the server must be an HTTPS server. All peer traffic is then encrypted, and this node connects only to
 * peers with a trusted certificate. The dialer is authenticated by the cluster secret rather than by a client certificate.
 */
export class NodeNetwork implements Network {
  readonly handshakeMsMax: number = EXCHANGE_MS_MAX;
  #dialing: DialOptions;
  readonly #streams = new Set<SocketStream>();
  #accept: ((stream: PeerStream) => void) | undefined;
  #isClosed = false;

  /**
   * `lookup` resolves peer host names. The default is the Node.js resolver, which runs on the same thread pool as log
   * writes.
   *
   * @throws {Error} If the key or certificates in `tls` are invalid.
   */
  constructor(tls?: PeerTls, lookup?: LookupFunction) {
    this.#dialing = { tls: tls === undefined ? undefined : createSecureContext(tls), lookup };
  }

  /** Uses new certificates for future connections. Open streams are not affected. Throws if the certificates are invalid. */
  renew(tls: PeerTls): void {
    assert(
      this.#dialing.tls !== undefined,
      'certificates can be renewed only on a network created with TLS',
    );
    this.#dialing = { ...this.#dialing, tls: createSecureContext(tls) };
  }

  /** Handles all upgrade requests of `server`. */
  attach(server: UpgradeSource): void {
    server.on('upgrade', (incoming, socket, head) => this.#upgraded(incoming, socket, head));
  }

  listen(accept: (stream: PeerStream) => void): void {
    this.#accept = accept;
  }

  connect(address: PeerAddress, handlers: StreamHandlers): PeerStream {
    const stream = new SocketStream((closed) => void this.#streams.delete(closed));
    stream.handle(handlers);
    if (this.#isClosed) return stream;
    this.#streams.add(stream);
    stream.abandon = dial(address, this.#dialing, stream);
    return stream;
  }

  /** Destroys all streams immediately, without calling their handlers, and rejects new connections. */
  close(): void {
    this.#isClosed = true;
    this.#accept = undefined;
    for (const stream of this.#streams) stream.destroy();
    this.#streams.clear();
  }

  #upgraded(incoming: IncomingMessage, socket: Duplex, head: Buffer): void {
    // Without an error listener, a connection reset at this point would crash the process.
    socket.on('error', () => socket.destroy());
    if (incoming.headers.upgrade !== PEER_PROTOCOL || !this.#isAllowedSocket(socket)) {
      return rejectUpgrade(socket, '426 Upgrade Required');
    }
    if (this.#accept === undefined) return rejectUpgrade(socket, '503 Service Unavailable');
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${PEER_PROTOCOL}\r\n\r\n`,
    );
    const stream = new SocketStream((closed) => void this.#streams.delete(closed));
    this.#streams.add(stream);
    this.#accept(stream);
    return stream.run(socket, head);
  }

  /** Checks the socket type. A network with TLS never accepts unencrypted connections. */
  #isAllowedSocket(socket: Duplex): socket is Socket {
    return this.#dialing.tls === undefined ? socket instanceof Socket : socket instanceof TLSSocket;
  }
}

function rejectUpgrade(socket: Duplex, status: string): void {
  const headers = `Upgrade: ${PEER_PROTOCOL}\r\nConnection: close\r\nContent-Length: 0`;
  socket.end(`HTTP/1.1 ${status}\r\n${headers}\r\n\r\n`, () => socket.destroy());
}

/** A stream backed by a socket. The socket is attached when the connection opens. */
class SocketStream implements PeerStream {
  readonly #forget: (stream: SocketStream) => void;
  #socket: Socket | undefined;
  #handlers: StreamHandlers | undefined;
  /** Aborts the connection attempt. */
  abandon: (() => void) | undefined;
  #isClosed = false;
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  /** Size of the socket write in progress, or 0. */
  #writingBytes = 0;
  readonly #written = (): void => {
    this.#writingBytes = 0;
    if (!this.#isClosed) this.#pump();
  };

  constructor(forget: (stream: SocketStream) => void) {
    this.#forget = forget;
  }

  get queuedBytes(): number {
    return this.#queuedBytes + this.#writingBytes;
  }

  handle(handlers: StreamHandlers): void {
    this.#handlers = handlers;
  }

  write(chunks: readonly Uint8Array[]): void {
    if (this.#isClosed) return;
    for (const chunk of chunks) {
      this.#queue.push(chunk);
      this.#queuedBytes += chunk.length;
    }
    this.#pump();
  }

  close(): void {
    if (this.#isClosed) return;
    const socket = this.#socket;
    const isStuck = socket === undefined || this.#queuedBytes > 0;
    if (isStuck) return this.destroy();
    this.#end();
    socket.end(() => socket.destroy());
    socket.setTimeout(LINGER_MS_MAX, () => socket.destroy());
  }

  destroy(): void {
    this.#end();
    this.#forget(this);
    this.abandon?.();
    this.#socket?.destroy();
  }

  /** Handles a failed connection attempt or a broken stream. */
  fail(reason: CloseReason, detail?: string): void {
    if (this.#isClosed) return;
    const handlers = this.#handlers;
    this.destroy();
    handlers?.closed(reason, detail);
  }

  /** Handles a successful connection attempt. */
  open(socket: Duplex, head: Buffer): void {
    if (this.#isClosed || !(socket instanceof Socket)) {
      socket.destroy();
      return;
    }
    this.#handlers?.opened();
    this.run(socket, head);
  }

  /** Starts reading and writing on the socket. `head` holds the bytes that arrived with the upgrade. */
  run(socket: Socket, head: Buffer): void {
    socket.on('error', () => socket.destroy());
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    this.#socket = socket;
    socket.setTimeout(0);
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    if (head.length > 0) socket.unshift(head);
    socket.on('data', (bytes: Buffer) => {
      if (!this.#isClosed) this.#handlers?.received(bytes);
    });
    socket.on('end', () => socket.destroy());
    socket.on('close', () => this.#lost());
    return this.#pump();
  }

  /** Writes the next part of the queue to the socket, unless a write is already in progress. */
  #pump(): void {
    const socket = this.#socket;
    if (socket === undefined || this.#writingBytes > 0 || this.#queuedBytes === 0) return;
    const chunks = this.#takePart();
    if (this.#writingBytes <= JOINED_BYTES_MAX) {
      // The kernel accepts a small write to an idle socket at once, so waiting for a callback would only cost time.
      const isIdle = socket.writableLength === 0;
      socket.write(Buffer.concat(chunks, this.#writingBytes), isIdle ? undefined : this.#written);
      if (isIdle) this.#written();
      return;
    }
    socket.cork();
    chunks.forEach((chunk, i) => {
      if (i < chunks.length - 1) socket.write(chunk);
      else socket.write(chunk, this.#written);
    });
    socket.uncork();
  }

  /** Removes up to `WRITE_BYTES_MAX` bytes from the front of the queue. */
  #takePart(): Uint8Array[] {
    let bytes = 0;
    let count = 0;
    for (const chunk of this.#queue) {
      if (bytes + chunk.length > WRITE_BYTES_MAX) break;
      bytes += chunk.length;
      count += 1;
    }
    const part = this.#queue.splice(0, count);
    if (bytes === 0) {
      const [large] = this.#queue;
      if (large === undefined) return part;
      part.push(large.subarray(0, WRITE_BYTES_MAX));
      this.#queue[0] = large.subarray(WRITE_BYTES_MAX);
      bytes = WRITE_BYTES_MAX;
    }
    this.#queuedBytes -= bytes;
    this.#writingBytes = bytes;
    return part;
  }

  #lost(): void {
    this.#forget(this);
    this.fail('reset');
  }

  #end(): void {
    this.#isClosed = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#writingBytes = 0;
  }
}

/** Options shared by all outgoing connections. */
interface DialOptions {
  /** The TLS context, or `undefined` for unencrypted connections. */
  readonly tls: SecureContext | undefined;
  /** The host name resolver, or `undefined` for the Node.js default. */
  readonly lookup: LookupFunction | undefined;
}

/**
 * Sends an upgrade request to a peer, over HTTPS if TLS is configured. Returns a function that aborts the attempt.
 * `stream.fail` may still be called after an abort.
 */
function dial(address: PeerAddress, options: DialOptions, stream: SocketStream): () => void {
  const outgoing = startRequest(address, options);
  const abandonIfConnecting = (): void => {
    if (outgoing.socket?.connecting !== false) stream.fail('reset');
  };
  // After a pause of this process, timers run before the event loop notices the connection.
  let timer = setTimeout(() => setImmediate(abandonIfConnecting), CONNECT_MS_MAX);
  outgoing.on('socket', (socket) =>
    socket.once('connect', () => {
      clearTimeout(timer);
      timer = setTimeout(() => stream.fail('timeout'), EXCHANGE_MS_MAX);
    }),
  );
  outgoing.on('upgrade', (incoming, socket, head) => {
    clearTimeout(timer);
    if (incoming.headers.upgrade === PEER_PROTOCOL) return stream.open(socket, head);
    socket.destroy();
    return stream.fail('rejected');
  });
  outgoing.on('response', (incoming) => {
    incoming.destroy();
    stream.fail(incoming.statusCode === 503 ? 'reset' : 'rejected');
  });
  outgoing.on('error', (error: NodeJS.ErrnoException) => {
    const distrust = whyUntrusted(outgoing, error);
    if (distrust === undefined) stream.fail(reasonOf(error));
    else stream.fail('untrusted', distrust);
  });
  outgoing.end();
  return () => {
    clearTimeout(timer);
    outgoing.destroy();
  };
}

function startRequest({ ip, port }: PeerAddress, { tls, lookup }: DialOptions): ClientRequest {
  const options: RequestOptions = {
    host: ip,
    port,
    path: '/',
    headers: { Connection: 'Upgrade', Upgrade: PEER_PROTOCOL },
    agent: false,
    lookup,
  };
  if (tls === undefined) return request(options);
  const trusted: ConnectionOptions = {
    secureContext: tls,
    rejectUnauthorized: true,
    checkServerIdentity,
  };
  return requestTls({ ...options, ...trusted });
}

/** Describes why the TLS handshake failed. Returns `undefined` if the error is unrelated to TLS. */
function whyUntrusted({ socket }: ClientRequest, error: NodeJS.ErrnoException): string | undefined {
  const { code = '', message } = error;
  const isRefused = socket instanceof TLSSocket && Boolean(socket.authorizationError);
  if (isRefused) return `its certificate was rejected (${message})`;
  const isTlsMismatch = code === 'EPROTO' || code.startsWith('ERR_SSL_');
  return isTlsMismatch
    ? `it does not use TLS, or its TLS settings are incompatible (${code})`
    : undefined;
}

function reasonOf({ code }: NodeJS.ErrnoException): CloseReason {
  if (code === 'ECONNREFUSED') return 'refused';
  return code?.startsWith('HPE_') === true ? 'rejected' : 'reset';
}
