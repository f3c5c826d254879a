import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import type { Run } from '../run.ts';
import { urlOf } from './server-process.ts';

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
  /** Maps each proxy to the names of the two nodes that it connects. */
  readonly #proxies = new Map<TestProxy, readonly string[]>();
  #isolated = '';

  constructor(run: Run) {
    this.#run = run;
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

  /** Delays the traffic in each direction between this node and the others. */
  delay(name: string, delayMs: number): void {
    for (const [proxy, ends] of this.#proxies)
      if (ends.includes(name)) proxy.latencyMs = Math.max(proxy.latencyMs, delayMs);
  }

  /** Blocks all traffic between this node and the others without closing any connections. */
  isolate(name: string): void {
    this.#isolated = name;
    for (const [proxy, ends] of this.#proxies) if (ends.includes(name)) proxy.cut('stalled');
  }

  /** Ends the partition and delivers the data that the partition held back. */
  heal(): void {
    this.#isolated = '';
    for (const proxy of this.#proxies.keys()) void proxy.heal();
  }

  async #link(from: LinkedNode, to: LinkedNode): Promise<void> {
    const ends = [from.name, to.name];
    for (const port of to.ports) {
      const proxy = await new TestProxy(urlOf(port)).listen();
      this.#run.defer(() => proxy[Symbol.dispose]());
      if (ends.includes(this.#isolated)) proxy.cut('stalled');
      this.#proxies.set(proxy, ends);
      from.proxyPorts[port] = proxy.port;
    }
  }

  #fileOf(name: string): string {
    return join(this.#run.directory, `proxy-ports-${name}.json`);
  }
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
