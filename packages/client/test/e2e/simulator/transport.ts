/** Carries a client's requests to the simulated node as HTTP bytes in memory. */
import { Duplex } from 'node:stream';
import { FAST_ROUTES, HOLD, crc32 } from '@rrmq/contract/internal';
import type { RrmqError } from '../../../src/common/error.ts';
import type { CallScope } from '../../../src/transport/call-scope.ts';
import type { NoResponse } from '../../../src/transport/connection.ts';
import type { RawReply } from '../../../src/transport/reply.ts';
import { type HttpResponse, ResponseParser } from '../../../src/transport/response-parser.ts';
import {
  type RawRequest,
  type StreamRequest,
  type StreamResponse,
  type TransportPort,
  decodeReply,
  transportError,
} from '../../../src/transport/transport.ts';
import type { Process } from './simulation.ts';

interface Server {
  readonly process: Process;
  accept(socket: Duplex): void;
}

/** Reports that a request has left the client or reached the node, or that a response has left the node or arrived. */
type TrafficListener = (
  stage: 'sent' | 'arrived' | 'responded' | 'answered',
  request: RawRequest,
  response?: HttpResponse,
) => void;

interface Exchange {
  readonly parser: ResponseParser;
  end(result: HttpResponse | NoResponse): void;
  onWrite(bytes: Buffer): void;
  onInterim?: (headers: HttpResponse['headers']) => void;
}

const LATENCY_MS_MAX = 4;

/** Nodes adapt their responses to SDKs with a lower number than the current one. */
const USER_AGENT = 'rrmq-client/999';

const failure = (text: string, isTimeout = false): NoResponse => ({
  cause: new Error(text),
  isSent: true,
  isTimeout,
});

let lastPort = 0;

/** One connection. The object itself is the node's socket, and its other methods are the client's side. */
class Connection extends Duplex {
  readonly remoteAddress = '192.0.2.2';
  readonly remotePort = ++lastPort;
  exchange: Exchange | undefined;
  isOpen = true;
  isStalled = false;
  bytesRead = 0;
  readonly #client: Process;
  readonly #server: Process;
  /** Each connection has its own constant latency, so its bytes stay in order but can overtake those of another. */
  readonly #latencyMs: number;

  constructor(client: Process, server: Server, distanceMs: number) {
    super();
    [this.#client, this.#server] = [client, server.process];
    this.#latencyMs = distanceMs + client.simulation.random.between(1, LATENCY_MS_MAX);
    this.#server.after(this.#latencyMs, () => server.accept(this));
  }

  send(bytes: Buffer, onArrival?: () => void): void {
    this.#server.after(this.#latencyMs, () => {
      this.bytesRead += bytes.length;
      this.push(bytes);
      onArrival?.();
    });
  }

  /** Closes the client's side. Bytes that are on their way to the node still arrive. */
  hangUp(reason: NoResponse): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#server.after(this.#latencyMs, () => this.push(null));
    this.exchange?.end(reason);
  }

  /** Does nothing, because the node's socket timeouts only remove idle connections and slow readers. */
  setTimeout(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {}

  override _write(bytes: Buffer, _: string, done: () => void): void {
    this.#client.simulation.world.note(bytes.length);
    this.#client.after(this.#latencyMs, () => this.#receive(bytes));
    this.exchange?.onWrite(bytes);
    done();
  }

  override _final(done: () => void): void {
    this.#announceEnd();
    done();
  }

  override _destroy(_: Error | null, done: () => void): void {
    this.#announceEnd();
    done();
  }

  /** Drops the bytes that are on their way to the client, which notices the end of the connection later. */
  cut(): void {
    this.isStalled = true;
    this.#announceEnd();
  }

  #announceEnd(): void {
    this.#client.after(this.#latencyMs, () => this.hangUp(failure('socket hang up')));
  }

  #receive(bytes: Buffer): void {
    const { exchange } = this;
    if (this.isStalled) return;
    exchange?.parser.push(bytes);
    for (const headers of exchange?.parser.interims.splice(0) ?? []) exchange?.onInterim?.(headers);
    const response = exchange?.parser.response;
    if (response !== undefined) exchange?.end(response);
  }
}

export class SimulatedTransport implements TransportPort {
  readonly getsRedirects = true;
  onTraffic: TrafficListener = () => undefined;
  /** Whether an interim response silences its connection, as behind a proxy that mistakes it for the final one. */
  stallsAtInterims = false;
  /** The time that new connections add in each direction. */
  distanceMs = 0;
  readonly #process: Process;
  readonly #server: Server;
  readonly #responseTimeoutMs: number;
  /** The SDK keeps its hot calls on their own connections, which the node serves without `node:http`. */
  readonly #pools = { hot: new Set<Connection>(), other: new Set<Connection>() };

  constructor(process: Process, server: Server, responseTimeoutMs: number) {
    [this.#process, this.#server, this.#responseTimeoutMs] = [process, server, responseTimeoutMs];
    process.onExit.add(() => this.destroy());
  }

  exchange(url: string, request: RawRequest, scope: CallScope): Promise<RawReply | RrmqError> {
    if (scope.end !== undefined) return Promise.resolve(scope.endedUnsent());
    return new Promise((resolve) => {
      if (this.#process.hasExited) return;
      const { name, responseTimeoutMs = this.#responseTimeoutMs } = request;
      const isHot = name === 'status' || FAST_ROUTES.some((each) => each === name);
      const connection = this.#send(isHot ? 'hot' : 'other', request, (result) => {
        forget();
        cancelTimeout();
        if ('cause' in result) return resolve(transportError(result, url, scope));
        this.onTraffic('answered', request, result);
        if (this.#process.hasExited) return undefined;
        request.onHeaders?.();
        return resolve(decodeReply(result.status, result.headers, result.body, url));
      });
      const forget = scope.onEnd(() => connection.hangUp(failure('The call has ended.')));
      const timeOut = (): void => connection.hangUp(failure('Timed out.', true));
      let cancelTimeout = this.#process.after(responseTimeoutMs, timeOut);
      const { hold } = request;
      if (hold !== undefined && connection.exchange !== undefined)
        connection.exchange.onInterim = (headers) => {
          if (this.stallsAtInterims) return void (connection.isStalled = true);
          cancelTimeout();
          cancelTimeout = this.#process.after(responseTimeoutMs + hold.extraMs, timeOut);
          if (hold.onInterim(headers) && connection.isOpen) connection.send(Buffer.from('\r\n'));
        };
      this.onTraffic('sent', request);
    });
  }

  /** Resolves only when the whole response has arrived, so it suits only streams that end by themselves. */
  download(_: string, request: StreamRequest): Promise<StreamResponse> {
    return new Promise((resolve, reject) => {
      this.#send('other', { ...request, name: 'readOutput', body: request.body }, (result) => {
        if ('cause' in result) reject(result.cause);
        else resolve({ ...result, body: yieldOnce(result.body) });
      });
    });
  }

  upload(): Promise<RawReply> {
    return Promise.reject(new Error('The simulator does not support uploads.'));
  }

  discardIdle(): void {
    for (const connection of this.#connections)
      if (connection.exchange === undefined) connection.hangUp(failure('The connection is idle.'));
  }

  /** Closes all connections, so the requests in flight lose their responses. */
  destroy(): void {
    for (const connection of this.#connections) {
      if (this.#process.hasExited) connection.exchange = undefined;
      connection.hangUp(failure('read ECONNRESET'));
    }
  }

  cut(): void {
    for (const connection of this.#connections) connection.cut();
  }

  get #connections(): Connection[] {
    return [...this.#pools.hot, ...this.#pools.other];
  }

  #send(kind: 'hot' | 'other', request: RawRequest, onEnd: Exchange['end']): Connection {
    const pool = this.#pools[kind];
    for (const each of pool) if (!each.isOpen) pool.delete(each);
    const connection =
      [...pool].find(({ exchange }) => exchange === undefined) ??
      new Connection(this.#process, this.#server, this.distanceMs);
    pool.add(connection);
    const parser = new ResponseParser();
    const end: Exchange['end'] = (result) => {
      connection.exchange = undefined;
      if (!parser.isPersistent) connection.hangUp(failure('The node closed the connection.'));
      onEnd(result);
    };
    const onWrite = (written: Buffer): void => {
      if (written.toString('latin1', 0, 10) === 'HTTP/1.1 2') this.onTraffic('responded', request);
    };
    connection.exchange = { parser, end, onWrite };
    const bytes = serialize(request);
    this.#process.simulation.world.note(crc32(bytes));
    connection.send(bytes, () => this.onTraffic('arrived', request));
    return connection;
  }
}

async function* yieldOnce(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  yield bytes;
}

function serialize({ method, path, headers, body = '', hold }: RawRequest): Buffer {
  const parts = typeof body === 'string' ? [Buffer.from(body)] : [body].flat();
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  let head = `${method} ${path} HTTP/1.1\r\nhost: 192.0.2.1:7001\r\nuser-agent: ${USER_AGENT}\r\n`;
  for (const [name, value] of Object.entries(headers)) head += `${name}: ${value}\r\n`;
  if (hold !== undefined) head += `connection: ${HOLD.option}\r\n`;
  return Buffer.concat([Buffer.from(`${head}content-length: ${length}\r\n\r\n`), ...parts]);
}
