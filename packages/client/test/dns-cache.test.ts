import { once } from 'node:events';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { lookup } from '../src/transport/dns-cache.ts';

describe('the DNS cache', () => {
  it('reports a cached address only after the request has its socket, so that got starts its connect timeout', async () => {
    await using server = createServer((_, response) => response.end());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const seen: string[] = [];
    for (const kind of ['uncached', 'cached']) {
      const request = get({ host: 'localhost', family: 4, port, lookup, agent: false });
      request.once('socket', (socket) => socket.once('lookup', () => seen.push(kind)));
      request.once('response', (response) => response.resume());
      await once(request, 'close');
    }
    expect(seen).toEqual(['uncached', 'cached']);
  });
});
