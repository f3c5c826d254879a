import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';

/** A TCP proxy that counts the bytes that a node sends to its clients. */
export class ByteMeter implements Disposable {
  bytes = 0;
  readonly #server = createServer();

  /** Starts the proxy, and returns its URL. */
  async listen(nodeUrl: string): Promise<string> {
    const { hostname, port } = new URL(nodeUrl);
    this.#server.on('connection', (client) => {
      const node = connect(Number(port), hostname);
      pipeline(client, node, client, () => node.destroy());
      node.on('data', (chunk) => (this.bytes += chunk.length));
    });
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }
}
