import http from 'node:http';
import https from 'node:https';
import * as net from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import type { Network, ProxyServer } from './network.ts';
import { checkServerIdentity } from './server-identity.ts';

/** Leaves the proxy time to authenticate the client and to resolve and reach the server. */
const TIMEOUT_MS = 5000;

type OnSocket = (error: Error | null, socket?: Duplex) => void;

/**
 * Sends `node:http` requests through forward proxies. Like Node.js, it sends `http` requests to the
 * proxy with an absolute URL, and tunnels `https` requests with `CONNECT`. Many proxies allow
 * tunnels only to port 443.
 */
export class ProxyRouter {
  readonly #network: Network;
  readonly #keepAlive: boolean;
  /** The agents that hold the connections, by protocol. */
  readonly #agents = new Map<string, http.Agent>();
  readonly #opening = new Set<{ destroy(): unknown }>();

  constructor(network: Network, { keepAlive }: { readonly keepAlive: boolean }) {
    this.#network = network;
    this.#keepAlive = keepAlive;
  }

  get agents(): Iterable<http.Agent> {
    return this.#agents.values();
  }

  /** Returns the proxy for a URL, or `undefined` if the URL is reached directly. */
  select(url: URL): ProxyServer | undefined {
    const { proxies } = this.#network;
    if (proxies === undefined || proxies.bypass.some((entry) => covers(entry, url)))
      return undefined;
    return url.protocol === 'https:' ? proxies.https : proxies.http;
  }

  /** Starts a request through the proxy. Returns `undefined` if the URL is reached directly. */
  request(url: URL, options: https.RequestOptions): http.ClientRequest | undefined {
    const proxy = this.select(url);
    if (proxy === undefined) return undefined;
    const agent = this.#agents.get(url.protocol) ?? this.#createAgent(url.protocol, proxy);
    this.#agents.set(url.protocol, agent);
    const routed = { ...options, agent, target: url };
    if (url.protocol === 'https:') return https.request(url, routed);
    const path = url.origin + (options.path ?? url.pathname + url.search);
    return http.request(url, {
      ...routed,
      path,
      headers: Object.assign({}, options.headers, proxy.headers),
    });
  }

  /** Closes all connections, including those that are still opening. */
  destroy(): void {
    for (const each of [...this.#opening, ...this.agents]) each.destroy();
  }

  /** Creates an agent whose sockets are fully established, so a request that has no socket was not sent. */
  #createAgent(protocol: string, proxy: ProxyServer): http.Agent {
    const agent = new (protocol === 'https:' ? https : http).Agent({ keepAlive: this.#keepAlive });
    const createConnection = ({ target }: { target: URL }, done: OnSocket): void =>
      this.#open(new URL(proxy.origin), {}, (error, socket) => {
        if (socket === undefined) done(toProxyError(proxy, error));
        else if (protocol === 'https:') this.#tunnel(socket, proxy, target, done);
        else done(null, socket);
      });
    return Object.assign(agent, { createConnection });
  }

  /** Opens a connection, or secures `options.socket`, and calls `done` when the connection is ready for a request. */
  #open(url: URL, options: tls.ConnectionOptions, done: OnSocket): void {
    const address = parseAddress(url);
    const isTls = url.protocol === 'https:';
    const socket = isTls
      ? tls.connect({
          ...address,
          ...options,
          servername: net.isIP(address.host) === 0 ? address.host : '',
          rejectUnauthorized: true,
          checkServerIdentity,
        })
      : net.connect(address);
    this.#opening.add(socket);
    socket.setNoDelay(true).setTimeout(TIMEOUT_MS, () => socket.destroy(createTimeoutError()));
    socket.on('error', (error: Error) => this.#opening.delete(socket) && done(error));
    socket.once(isTls ? 'secureConnect' : 'connect', () => {
      this.#opening.delete(socket);
      done(null, socket.setTimeout(0).removeAllListeners('timeout'));
    });
  }

  #tunnel(socket: Duplex, proxy: ProxyServer, url: URL, done: OnSocket): void {
    const path = `${url.hostname}:${parseAddress(url).port}`;
    const request = http.request({
      method: 'CONNECT',
      path,
      headers: { host: path, connection: 'keep-alive', ...proxy.headers },
      createConnection: () => socket,
    });
    this.#opening.add(request);
    request.setTimeout(TIMEOUT_MS, () => request.destroy(createTimeoutError()));
    request.on(
      'error',
      (error) => this.#opening.delete(request) && done(toProxyError(proxy, error)),
    );
    request.once('connect', ({ statusCode = 0 }, raw) => {
      this.#opening.delete(request);
      if (statusCode >= 200 && statusCode < 300)
        return this.#open(url, { ...this.#network.tls, socket: raw.setTimeout(0) }, done);
      raw.destroy();
      const advice =
        statusCode === 407 ? ' Check the user name and password in the proxy URL.' : '';
      const text = `The proxy ${proxy.origin} refused the tunnel with status ${statusCode}.${advice}`;
      return done(new Error(text));
    });
    request.end();
  }
}

const parseAddress = ({ hostname, port, protocol }: URL): { host: string; port: number } => ({
  host: hostname.replaceAll(/^\[|]$/g, ''),
  port: Number(port || (protocol === 'https:' ? 443 : 80)),
});

/** Returns whether a `NO_PROXY` entry covers a URL. */
function covers(entry: string, url: URL): boolean {
  const { host, port } = parseAddress(url);
  if (entry === '*' || entry === host) return true;
  const name = entry.replace(new RegExp(`:${port}$`), '');
  if (net.isIP(host) === 0) return `.${host}`.endsWith(`.${name.replace(/^\*?\./, '')}`);
  const [, first = '', separator, last = ''] = /^(.+)([/-])(.+)$/.exec(entry) ?? [];
  if (net.isIP(first) !== net.isIP(host)) return name === url.hostname;
  const family = net.isIPv4(host) ? 'ipv4' : 'ipv6';
  const list = new net.BlockList();
  try {
    if (separator === '/') list.addSubnet(first, Number(last), family);
    else list.addRange(first, last, family);
  } catch {
    // Other programs share the variable, so a malformed entry is not an error.
    return false;
  }
  return list.check(host, family);
}

const createTimeoutError = (): Error => new Error(`Timed out after ${TIMEOUT_MS} ms`);

const toProxyError = ({ origin }: ProxyServer, error: NodeJS.ErrnoException | null): Error =>
  new Error(`The connection to the proxy ${origin} failed: ${error?.message || error?.code}`);
