import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';

const DISK_FULL = JSON.stringify({
  type: 'urn:rrmq:problem:disk-full',
  code: 'disk-full',
  status: 507,
  title: 'Cluster is out of disk space',
  detail: 'The cluster is out of disk space.',
  outcome: 'none',
  retryable: false,
});

/** An HTTP proxy that can refuse steps like a node whose disk is full. The real node serves other scenarios too. */
export class DiskProxy implements Disposable {
  isFull = false;
  refusals = 0;
  readonly #server = createServer({ keepAliveTimeout: 0 });

  /** Starts the proxy, and returns its URL. */
  async listen(nodeUrl: string): Promise<string> {
    this.#server.on('request', (incoming, outgoing) => {
      const { method, url = '', headers } = incoming;
      if (this.isFull && method === 'POST' && /\/steps(\/batch)?(\?|$)/.test(url)) {
        this.refusals += 1;
        outgoing.writeHead(507, { 'Content-Type': 'application/problem+json' }).end(DISK_FULL);
        return;
      }
      const forwarded = request(nodeUrl, { method, path: url, headers }, (response) => {
        outgoing.writeHead(response.statusCode ?? 502, response.headers);
        pipeline(response, outgoing, () => undefined);
      });
      forwarded.on('error', () => outgoing.destroy());
      outgoing.on('close', () => forwarded.destroy());
      incoming.pipe(forwarded);
    });
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }
}
