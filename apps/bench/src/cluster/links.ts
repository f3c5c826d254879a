import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { Transform } from 'node:stream';
import { pathToFileURL } from 'node:url';
import type { Run } from '../run.ts';
import { listen } from './server-process.ts';

/** Maps each port of a peer to the port of the proxy that forwards to that port. */
type ProxyPorts = Record<number, number>;

interface LinkedNode {
  readonly name: string;
  readonly ports: readonly number[];
  readonly proxyPorts: ProxyPorts;
}

/** Proxies the traffic between the nodes of a cluster through this process, so that a node can be partitioned or delayed. */
export class Links {
  readonly #run: Run;
  readonly #nodes: LinkedNode[] = [];
  /** Maps each open connection to the names of the two nodes that it connects. */
  readonly #relays = new Map<Relay, readonly string[]>();
  /** One-way delay of each distant node's links. */
  readonly #delaysMs = new Map<string, number>();
  #isolated = '';

  constructor(run: Run) {
    this.#run = run;
    run.defer(() => this.#relays.forEach((_, relay) => relay.end()));
  }

  /**
   * Creates proxies between a new node and all existing nodes. Returns the arguments to insert before the node's script
   * on its command line.
   */
  async add(name: string, ports: readonly number[]): Promise<string[]> {
    const node = { name, ports, proxyPorts: {} };
    for (const other of this.#nodes) {
      await this.#link(node, other);
      await this.#link(other, node);
    }
    this.#nodes.push(node);
    for (const each of this.#nodes) {
      // Replace the file atomically, because a running node may read it at any time.
      writeFileSync(this.#fileOf('next'), JSON.stringify(each.proxyPorts));
      renameSync(this.#fileOf('next'), this.#fileOf(each.name));
    }
    return [process.argv[1] ?? '', 'proxied-node', this.#fileOf(name)];
  }

  /** Delays the traffic in each direction on the connections that this node and the others open from now on. */
  delay(name: string, delayMs: number): void {
    this.#delaysMs.set(name, delayMs);
  }

  /** Blocks all traffic between this node and the others without closing any connections. */
  isolate(name: string): void {
    this.#isolated = name;
    for (const [relay, ends] of this.#relays) if (ends.includes(name)) relay.block();
  }

  /** Ends the partition and delivers the data that the partition held back. */
  heal(): void {
    this.#isolated = '';
    for (const relay of this.#relays.keys()) relay.unblock();
  }

  async #link(from: LinkedNode, to: LinkedNode): Promise<void> {
    const ends = [from.name, to.name];
    for (const port of to.ports) {
      const server = createServer({ pauseOnConnect: true }, (socket) => {
        const delayMs = Math.max(...ends.map((name) => this.#delaysMs.get(name) ?? 0));
        const relay = new Relay(socket, { port, delayMs }, () => this.#relays.delete(relay));
        this.#relays.set(relay, ends);
        if (!ends.includes(this.#isolated)) relay.unblock();
      });
      this.#run.defer(() => server.close());
      from.proxyPorts[port] = await listen(server);
    }
  }

  #fileOf(name: string): string {
    return join(this.#run.directory, `proxy-ports-${name}.json`);
  }
}

/**
 * Forwards one connection to a loopback port. While the relay is blocked, data stays buffered and neither side is
 * notified if the other disconnects.
 */
class Relay {
  readonly #client: Socket;
  readonly #port: number;
  readonly #onEnd: () => void;
  /** Delay lines toward the upstream socket and toward the client. */
  readonly #lines: readonly [Transform, Transform] | undefined;
  #upstream: Socket | undefined;
  #isBlocked = true;

  /** The `client` socket must be paused. */
  constructor(
    client: Socket,
    { port, delayMs }: { port: number; delayMs: number },
    onEnd: () => void,
  ) {
    this.#client = client;
    this.#port = port;
    this.#onEnd = onEnd;
    this.#lines = delayMs === 0 ? undefined : [delayLine(delayMs), delayLine(delayMs)];
    this.#watch(client);
  }

  unblock(): void {
    if (!this.#isBlocked) return;
    this.#isBlocked = false;
    if (this.#client.destroyed || this.#upstream?.destroyed === true) {
      this.end();
      return;
    }
    this.#upstream ??= this.#watch(connect({ port: this.#port, host: '127.0.0.1', noDelay: true }));
    if (this.#lines === undefined) this.#client.pipe(this.#upstream).pipe(this.#client);
    else
      this.#client
        .pipe(this.#lines[0])
        .pipe(this.#upstream)
        .pipe(this.#lines[1])
        .pipe(this.#client);
  }

  block(): void {
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    for (const stream of [this.#client, this.#upstream, ...(this.#lines ?? [])])
      stream?.unpipe().pause();
  }

  end(): void {
    this.#client.destroy();
    this.#upstream?.destroy();
    this.#onEnd();
  }

  #watch(socket: Socket): Socket {
    socket.setNoDelay(true);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      if (!this.#isBlocked) this.end();
    });
    return socket;
  }
}

/** Returns a stream that passes each chunk on after a delay, without limiting the bandwidth. */
function delayLine(delayMs: number): Transform {
  return new Transform({
    transform(chunk, _, done) {
      setTimeout(() => this.push(chunk), delayMs).unref();
      done();
    },
    flush: (done) => void setTimeout(done, delayMs).unref(),
  });
}

/**
 * Runs a node that connects to its peers through the proxies. All nodes share one address list, so the proxies cannot
 * be set up through configuration. Instead, this function patches `request` from `node:http`.
 */
export async function runProxiedNode(): Promise<void> {
  const [_bench, _role, file = ''] = process.argv.splice(1, 3);
  const { request } = http;
  let proxyPorts: ProxyPorts = {};
  const dial = (...args: [http.RequestOptions | URL | string]) => {
    const [options] = args;
    // Only the join request passes a URL, and it does not need a proxy.
    if (typeof options === 'object' && !(options instanceof URL)) {
      const port = Number(options.port);
      // An unknown port belongs to a node that joined after the file was last read.
      if (!(port in proxyPorts)) proxyPorts = JSON.parse(readFileSync(file, 'utf8')) as ProxyPorts;
      args[0] = { ...options, port: proxyPorts[port] ?? port };
    }
    return request(...args);
  };
  http.request = dial;
  syncBuiltinESMExports();
  await import(pathToFileURL(process.argv[1] ?? '').href);
}
