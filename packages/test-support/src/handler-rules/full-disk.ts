import type { Exchange } from '../test-proxy.ts';

const DISK_FULL = JSON.stringify({
  type: 'urn:rrmq:problem:disk-full',
  code: 'disk-full',
  status: 507,
  title: 'Cluster is out of disk space',
  detail: 'The cluster is out of disk space.',
  outcome: 'none',
  retryable: false,
});

/** Makes a proxy refuse steps like a node whose disk is full. The real node serves other scenarios too. */
export class FullDisk {
  isFull = false;
  refusals = 0;

  async intercept({ method, path, response, forward, respond }: Exchange): Promise<void> {
    if (this.isFull && method === 'POST' && /\/steps(\/batch)?(\?|$)/.test(path)) {
      this.refusals += 1;
      response.writeHead(507, { 'Content-Type': 'application/problem+json' }).end(DISK_FULL);
    } else await respond(await forward());
  }
}
