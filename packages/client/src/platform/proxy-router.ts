import type { Agent, ClientRequest } from 'node:http';
import type { RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import type { Network, ProxyServer } from './network.ts';

type OnSocket = (error: Error | null, socket?: Duplex) => void;

/** Sends `node:http` requests through forward proxies. */
export interface ProxyRouter {
  /** The agents that hold the connections, by protocol. */
  readonly agents: ReadonlyMap<string, Agent>;
  /** Returns the proxy for a URL, or `undefined` if the URL is reached directly. */
  select(url: URL): ProxyServer | undefined;
  /** Starts a request through the proxy. Returns `undefined` if the URL is reached directly. */
  request(url: URL, options: RequestOptions): ClientRequest | undefined;
  /** Closes all connections, including those that are still opening. */
  destroy(): void;
}

/**
 * Creates a router. Like Node.js, it sends `http` requests to the proxy with an absolute URL, and tunnels `https`
 * requests with `CONNECT`. Many proxies allow tunnels only to port 443.
 *
 * The lease thread gets this function through `toString()`, which rules out a proxy library. The function can use only
 * built-in modules, and its helpers must be object methods. See `keepLeases`.
 */
export function createProxyRouter(
  { tls, proxies }: Network,
  keepAlive: boolean,
  checkServerIdentity: RequestOptions['checkServerIdentity'],
): ProxyRouter {
  const http = process.getBuiltinModule('node:http');
  const https = process.getBuiltinModule('node:https');
  const net = process.getBuiltinModule('node:net');
  /** Leaves the proxy time to authenticate the client and to resolve and reach the server. */
  const timeout = 5000;
  const opening = new Set<{ destroy(): unknown }>();
  const agents = new Map<string, Agent>();
  const helpers = {
    address({ hostname, port, protocol }: URL): { host: string; port: number } {
      return {
        host: hostname.replaceAll(/^\[|]$/g, ''),
        port: Number(port || (protocol === 'https:' ? 443 : 80)),
      };
    },

    /** Returns whether a `NO_PROXY` entry covers a URL. */
    matches(entry: string, url: URL): boolean {
      const { host, port } = helpers.address(url);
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
    },

    /** Opens a connection, or secures `options.socket`, and calls `done` when the connection is ready for a request. */
    open(url: URL, options: object, done: OnSocket): void {
      const address = helpers.address(url);
      const isTls = url.protocol === 'https:';
      const servername = net.isIP(address.host) === 0 ? address.host : '';
      const socket = isTls
        ? process.getBuiltinModule('node:tls').connect({
            ...address,
            ...options,
            servername,
            rejectUnauthorized: true,
            checkServerIdentity,
          })
        : net.connect(address);
      opening.add(socket);
      socket
        .setNoDelay(true)
        .setTimeout(timeout, () => socket.destroy(new Error(`Timed out after ${timeout} ms`)));
      socket.on('error', (error: Error) => opening.delete(socket) && done(error));
      socket.once(isTls ? 'secureConnect' : 'connect', () => {
        opening.delete(socket);
        done(null, socket.setTimeout(0).removeAllListeners('timeout'));
      });
    },

    tunnel(socket: Duplex, proxy: ProxyServer, url: URL, done: OnSocket): void {
      const path = `${url.hostname}:${helpers.address(url).port}`;
      const request = http.request({
        method: 'CONNECT',
        path,
        headers: { host: path, connection: 'keep-alive', ...proxy.headers },
        createConnection() {
          return socket;
        },
      });
      opening.add(request);
      request.setTimeout(timeout, () =>
        request.destroy(new Error(`Timed out after ${timeout} ms`)),
      );
      request.on(
        'error',
        (error) => opening.delete(request) && done(helpers.failure(proxy, error)),
      );
      request.once('connect', ({ statusCode = 0 }, raw) => {
        opening.delete(request);
        if (statusCode >= 200 && statusCode < 300)
          return helpers.open(url, { ...tls, socket: raw.setTimeout(0) }, done);
        raw.destroy();
        const advice =
          statusCode === 407 ? ' Check the user name and password in the proxy URL.' : '';
        return done(
          new Error(
            `The proxy ${proxy.origin} refused the tunnel with status ${statusCode}.${advice}`,
          ),
        );
      });
      request.end();
    },

    failure({ origin }: ProxyServer, error: NodeJS.ErrnoException | null): Error {
      return new Error(
        `The connection to the proxy ${origin} failed: ${error?.message || error?.code}`,
      );
    },

    /** Creates an agent whose sockets are fully established, so a request that has no socket was not sent. */
    createAgent(protocol: string, proxy: ProxyServer): Agent {
      const agent = new (protocol === 'https:' ? https : http).Agent({ keepAlive });
      return Object.assign(agent, {
        createConnection({ target }: { target: URL }, done: OnSocket): void {
          helpers.open(new URL(proxy.origin), {}, (error, socket) => {
            if (socket === undefined) done(helpers.failure(proxy, error));
            else if (protocol === 'https:') helpers.tunnel(socket, proxy, target, done);
            else done(null, socket);
          });
        },
      });
    },
  };

  const router: ProxyRouter = {
    agents,

    select(url) {
      if (proxies === undefined || proxies.bypass.some((entry) => helpers.matches(entry, url)))
        return undefined;
      return url.protocol === 'https:' ? proxies.https : proxies.http;
    },

    request(url, options) {
      const proxy = router.select(url);
      if (proxy === undefined) return undefined;
      const agent = agents.get(url.protocol) ?? helpers.createAgent(url.protocol, proxy);
      agents.set(url.protocol, agent);
      const routed = { ...options, agent, target: url };
      if (url.protocol === 'https:') return https.request(url, routed);
      const path = url.origin + (options.path ?? url.pathname + url.search);
      return http.request(url, {
        ...routed,
        path,
        headers: Object.assign({}, options.headers, proxy.headers),
      });
    },

    destroy() {
      for (const each of [...opening, ...agents.values()]) each.destroy();
    },
  };
  return router;
}
