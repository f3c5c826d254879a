import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Run } from '../run.ts';
import { listen } from './server-process.ts';

/** For each port of another node, the port to dial instead. */
type Detours = Record<number, number>;

interface LinkedNode {
  readonly name: string;
  readonly ports: readonly number[];
  readonly detours: Detours;
}

/** The network between the nodes of a cluster: what they send each other goes through this process, which can hold it up. */
export class Links {
  readonly #run: Run;
  readonly #nodes: LinkedNode[] = [];
  /** Open connections, with the names of the nodes at their ends. */
  readonly #relays = new Map<Relay, readonly string[]>();
  #isolated = '';

  constructor(run: Run) {
    this.#run = run;
    run.defer(() => this.#relays.forEach((_, relay) => relay.end()));
  }

  /** Links a node that listens on `ports` with all others. Gives the arguments that go before the node's program. */
  async add(name: string, ports: readonly number[]): Promise<string[]> {
    const node = { name, ports, detours: {} };
    for (const other of this.#nodes) {
      await this.#link(node, other);
      await this.#link(other, node);
    }
    this.#nodes.push(node);
    for (const each of this.#nodes) {
      // By a rename, since a running node may read it at any moment.
      writeFileSync(this.#fileOf('next'), JSON.stringify(each.detours));
      renameSync(this.#fileOf('next'), this.#fileOf(each.name));
    }
    return [process.argv[1] ?? '', 'detoured-node', this.#fileOf(name)];
  }

  /** Nothing passes between this node and the others, and no connection is closed. */
  isolate(name: string): void {
    this.#isolated = name;
    for (const [relay, ends] of this.#relays) if (ends.includes(name)) relay.hold();
  }

  /** Everything passes again, including what was held up. */
  heal(): void {
    this.#isolated = '';
    for (const relay of this.#relays.keys()) relay.pass();
  }

  async #link(from: LinkedNode, to: LinkedNode): Promise<void> {
    const ends = [from.name, to.name];
    for (const port of to.ports) {
      const server = createServer({ pauseOnConnect: true }, (socket) => {
        const relay = new Relay(socket, port, () => this.#relays.delete(relay));
        this.#relays.set(relay, ends);
        if (!ends.includes(this.#isolated)) relay.pass();
      });
      this.#run.defer(() => server.close());
      from.detours[port] = await listen(server);
    }
  }

  #fileOf(name: string): string {
    return join(this.#run.directory, `detours-${name}.json`);
  }
}

/**
 * A connection that leads on to a port of the loopback address, as soon as something may pass. While it is held, bytes
 * wait where they are, and neither end hears that the other has gone.
 */
class Relay {
  readonly #near: Socket;
  readonly #port: number;
  readonly #ended: () => void;
  #far: Socket | undefined;
  #isHeld = true;

  /** `near` is paused. */
  constructor(near: Socket, port: number, ended: () => void) {
    this.#near = near;
    this.#port = port;
    this.#ended = ended;
    this.#watch(near);
  }

  pass(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    if (this.#near.destroyed || this.#far?.destroyed === true) {
      this.end();
      return;
    }
    this.#far ??= this.#watch(connect({ port: this.#port, host: '127.0.0.1', noDelay: true }));
    this.#near.pipe(this.#far).pipe(this.#near);
  }

  hold(): void {
    if (this.#isHeld) return;
    this.#isHeld = true;
    for (const socket of [this.#near, this.#far]) socket?.unpipe().pause();
  }

  end(): void {
    this.#near.destroy();
    this.#far?.destroy();
    this.#ended();
  }

  #watch(socket: Socket): Socket {
    socket.setNoDelay(true);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      if (!this.#isHeld) this.end();
    });
    return socket;
  }
}

/**
 * Runs a node's program so that it dials its peers through the links. No setting does that, since all nodes share one list of
 * addresses, so `request` of `node:http` is replaced.
 */
export async function runDetouredNode(): Promise<void> {
  const [_bench, _role, file = ''] = process.argv.splice(1, 3);
  const { request } = http;
  let detours: Detours = {};
  const dial = (...args: [http.RequestOptions | URL | string]) => {
    const [options] = args;
    // Only the request to join goes by a URL, and it may go straight.
    if (typeof options === 'object' && !(options instanceof URL)) {
      const port = Number(options.port);
      // An unknown port belongs to a node that has joined since the last read.
      if (!(port in detours)) detours = JSON.parse(readFileSync(file, 'utf8')) as Detours;
      args[0] = { ...options, port: detours[port] ?? port };
    }
    return request(...args);
  };
  http.request = dial;
  syncBuiltinESMExports();
  await import(pathToFileURL(process.argv[1] ?? '').href);
}
