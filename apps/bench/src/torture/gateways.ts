import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** How a gateway fails. A `silent` gateway accepts connections and discards their data. */
export type Outage = 'refused' | 'reset' | 'silent';

const HOST = '127.0.0.1';

/** A TCP proxy on a loopback port, between clients and one node. */
export class Gateway implements Disposable {
  /** Delay of the node's data, in milliseconds. */
  delayMs = 0;
  readonly #nodeUrl: string;
  readonly #all: readonly Gateway[];
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  readonly #forgotten = new WeakSet<Socket>();
  #port = 0;
  #outage: Outage | undefined;

  private constructor(nodeUrl: string, all: readonly Gateway[]) {
    this.#nodeUrl = nodeUrl;
    this.#all = all;
  }

  /** Starts one gateway for each node. Leader hints are rewritten, so that clients cannot bypass the gateways. */
  static async start(nodeUrls: readonly string[], ports: readonly number[]): Promise<Gateway[]> {
    const all: Gateway[] = [];
    for (const [index, url] of nodeUrls.entries()) {
      const gateway = new Gateway(url, all);
      gateway.#port = ports[index] ?? 0;
      await gateway.heal();
      all.push(gateway);
    }
    return all;
  }

  get url(): string {
    return `http://${HOST}:${this.#port}`;
  }

  /** Silences the open connections without notifying either side. New connections work. */
  forget(): void {
    for (const socket of this.#sockets) this.#forgotten.add(socket);
  }

  /** Breaks the open connections, and all new ones until `heal` is called. */
  cut(outage: Outage): void {
    this.#outage = outage;
    if (outage === 'refused') this.#server.close();
    if (outage === 'silent') this.forget();
    else for (const socket of this.#sockets) socket.destroy();
  }

  async heal(): Promise<void> {
    this.#outage = undefined;
    if (this.#server.listening) return;
    await once(this.#server.listen(this.#port, HOST), 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
  }

  [Symbol.dispose](): void {
    this.cut('refused');
  }

  #accept(client: Socket): void {
    this.#track(client);
    if (this.#outage === 'reset') client.resetAndDestroy();
    else if (this.#outage === 'silent') client.resume();
    else {
      const port = Number(new URL(this.#nodeUrl).port);
      const node = this.#track(connect({ host: HOST, port, noDelay: true }));
      const pass = (delayMs: number, action: () => unknown): void => {
        if (this.#forgotten.has(client) || this.#forgotten.has(node)) return;
        if (delayMs === 0) action();
        else setTimeout(action, delayMs).unref();
      };
      client.on('data', (bytes) => pass(0, () => node.write(bytes)));
      client.on('close', () => pass(0, () => node.end()));
      node.on('data', (bytes: Buffer) =>
        pass(this.delayMs, () => client.write(this.#rewrite(bytes))),
      );
      node.on('close', () => pass(this.delayMs, () => client.end()));
    }
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
  }

  #rewrite(bytes: Buffer): Buffer {
    const replace = (url: string) => this.#all.find((each) => each.#nodeUrl === url)?.url ?? url;
    const text = bytes.toString('latin1').replace(/(?<=\r\nRRMQ-Leader: )\S+/i, replace);
    return Buffer.from(text, 'latin1');
  }
}
