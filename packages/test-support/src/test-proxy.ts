import { once } from 'node:events';
import * as http from 'node:http';
import { type AddressInfo, type Socket, connect, createServer } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

/**
 * How a proxy fails. A `silent` proxy accepts connections and discards their data. A `stalled` one holds back data and
 * disconnections until it heals, like a network partition.
 */
export type Outage = 'refused' | 'reset' | 'silent' | 'stalled';

interface ForwardOptions {
  /** The URL of another node than the proxy's own. */
  readonly target?: string;
  readonly headers?: http.OutgoingHttpHeaders;
  /** Whether the request continues if the client disconnects. */
  readonly outlivesClient?: boolean;
}

/** An intercepted HTTP request, and the response that the client is waiting for. */
export interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
  readonly response: http.ServerResponse;
  /** Sends the request to the node, and resolves to the node's response. */
  readonly forward: (options?: ForwardOptions) => Promise<http.IncomingMessage>;
  /** Streams a response from the node to the client. */
  readonly respond: (reply: http.IncomingMessage) => Promise<void>;
}

const HOST = '127.0.0.1';

/**
 * A proxy on a loopback port in front of one node. It relays bytes and can delay or cut its connections. If `intercept`
 * is set, it parses HTTP instead, and lets that function decide what happens to each request.
 */
export class TestProxy implements Disposable {
  readonly target: string;
  /** Handles the requests of new connections. If it rejects, the proxy closes the connection. */
  intercept: ((exchange: Exchange) => Promise<unknown>) | undefined;
  /** Delay of relayed bytes in each direction. A new connection also waits one round trip for its handshake. */
  latencyMs = 0;
  /** Additional delay of the bytes that are relayed from the node. */
  delayMs = 0;
  /** The number of bytes relayed from the node. */
  bytes = 0;
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #httpServer = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });
  readonly #agent = new http.Agent({ keepAlive: true });
  readonly #sockets = new Set<Socket>();
  readonly #forgotten = new WeakSet<Socket>();
  /** What the proxy has held back while it is stalled. */
  readonly #held: (() => unknown)[] = [];
  #group: readonly TestProxy[] = [];
  #port = 0;
  #outage: Outage | undefined;

  /** `target` is the URL of the node. */
  constructor(target: string) {
    this.target = target;
  }

  /** Starts one proxy for each node. Leader hints are rewritten, so that clients cannot bypass the proxies. */
  static startAll(targets: readonly string[], ports: readonly number[]): Promise<TestProxy[]> {
    const group = targets.map((target) => new TestProxy(target));
    for (const proxy of group) proxy.#group = group;
    return Promise.all(group.map((proxy, index) => proxy.listen(ports[index])));
  }

  get port(): number {
    return this.#port;
  }

  get url(): string {
    return `http://${HOST}:${this.#port}`;
  }

  async listen(port = 0): Promise<this> {
    await once(this.#server.listen(port, HOST), 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
    return this;
  }

  /** Silences the relayed connections without notifying either side. New connections work. */
  forget(): void {
    for (const socket of this.#sockets) this.#forgotten.add(socket);
  }

  /** Breaks the open connections, and all new ones until `heal` is called. */
  cut(outage: Outage): void {
    this.#outage = outage;
    if (outage === 'refused') this.#server.close();
    if (outage === 'silent') this.forget();
    else if (outage !== 'stalled') for (const socket of this.#sockets) socket.destroy();
  }

  async heal(): Promise<void> {
    this.#outage = undefined;
    for (const action of this.#held.splice(0)) action();
    if (!this.#server.listening) await this.listen(this.#port);
  }

  [Symbol.dispose](): void {
    this.cut('refused');
    this.#agent.destroy();
  }

  #accept(client: Socket): void {
    this.#track(client);
    if (this.#outage === 'reset') client.resetAndDestroy();
    else if (this.#outage === 'silent') client.resume();
    else if (this.intercept !== undefined) this.#httpServer.emit('connection', client);
    else this.#after(2 * this.latencyMs, () => client.destroyed || this.#relay(client));
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
  }

  #relay(client: Socket): void {
    const port = Number(new URL(this.target).port);
    const node = this.#track(connect({ host: HOST, port, noDelay: true }));
    this.#carry(client, node, false);
    this.#carry(node, client, true);
  }

  /** Relays one direction of a connection. The sender is paused while the receiver or the proxy takes no data. */
  #carry(from: Socket, to: Socket, isFromNode: boolean): void {
    const pass = (action: () => unknown): void => {
      if (this.#forgotten.has(from) || this.#forgotten.has(to)) return;
      this.#after(this.latencyMs + (isFromNode ? this.delayMs : 0), action);
    };
    from.on('data', (bytes: Buffer) => {
      if (isFromNode) this.bytes += bytes.length;
      if (this.#outage === 'stalled') from.pause();
      pass(() => {
        to.write(isFromNode ? this.#rewriteLeader(bytes) : bytes);
        if (to.writableNeedDrain) from.pause();
        else from.resume();
      });
    });
    to.on('drain', () => from.resume());
    from.on('close', () => pass(() => to.end().resume()));
  }

  #after(delayMs: number, action: () => unknown): void {
    if (delayMs > 0) setTimeout(() => this.#after(0, action), delayMs).unref();
    else if (this.#outage === 'stalled') this.#held.push(action);
    else action();
  }

  #rewriteLeader(bytes: Buffer): Buffer {
    if (this.#group.length === 0) return bytes;
    const replace = (url: string) => this.#group.find(({ target }) => target === url)?.url ?? url;
    const text = bytes.toString('latin1').replace(/(?<=\r\nRRMQ-Leader: )\S+/i, replace);
    return Buffer.from(text, 'latin1');
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { method = 'GET', url: path = '', headers } = request;
    const body = await buffer(request);
    const forward: Exchange['forward'] = (options = {}) =>
      new Promise((resolve, reject) => {
        const settings = { method, path, headers: options.headers ?? headers, agent: this.#agent };
        const forwarded = http.request(options.target ?? this.target, settings, resolve);
        forwarded.on('error', reject).end(body);
        if (options.outlivesClient !== true) response.on('close', () => forwarded.destroy());
      });
    const respond: Exchange['respond'] = (reply) =>
      pipeline(reply, response.writeHead(reply.statusCode ?? 502, reply.headers));
    await this.intercept?.({ method, path, headers, body, response, forward, respond });
  }
}
