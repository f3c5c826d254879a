import { once } from 'node:events';
import { type Server, type Socket, connect, createServer } from 'node:net';
import { freePorts } from '@rrmq/test-support/free-ports';

/**
 * The address of a node at another site. Peers connect through a proxy that delays each direction, and that adds one
 * round trip for the TCP handshake. Clients connect directly. Disposing of it closes the proxy.
 */
export class DistantAddress {
  readonly port: number;
  /** The flags that make a node listen behind the proxy and advertise the proxy's port. */
  readonly flags: readonly string[];
  readonly advertised: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor([port = 0, peerPort = 0, proxyPort = 0]: number[], delayMs: number) {
    this.port = port;
    this.advertised = `127.0.0.1:${port}:${proxyPort}`;
    this.flags = ['--advertise', this.advertised, '--listen', `127.0.0.1:${port}:${peerPort}`];
    this.#server = createServer({ pauseOnConnect: true, allowHalfOpen: true }, (client) => {
      this.#sockets.add(client);
      setTimeout(() => {
        const upstream = connect({ host: '127.0.0.1', port: peerPort, allowHalfOpen: true });
        this.#relay(client, upstream, delayMs);
        this.#relay(upstream, client, delayMs);
      }, 2 * delayMs).unref();
      client.on('error', () => undefined);
    }).listen(proxyPort, '127.0.0.1');
  }

  static async open(delayMs: number): Promise<DistantAddress> {
    const address = new DistantAddress(await freePorts(3), delayMs);
    await once(address.#server, 'listening');
    return address;
  }

  #relay(from: Socket, to: Socket, delayMs: number): void {
    const later = (act: () => unknown): void => void setTimeout(act, delayMs).unref();
    this.#sockets.add(from);
    from.setNoDelay(true);
    from.on('data', (chunk) => later(() => to.write(chunk)));
    from.on('end', () => later(() => to.end()));
    from.on('error', () => later(() => to.destroy()));
    from.on('close', () => this.#sockets.delete(from));
    from.resume();
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
