import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Exchange } from '../test-proxy.ts';

/** The bytes must keep arriving, because the SDKs abandon a silent connection. */
const BYTE_MS = 200;

/** Makes a proxy pass on deliveries one byte at a time, so that their leases run out on the way. */
export class SlowDeliveries {
  isSlow = false;
  hasBegun = false;

  appliesTo({ path }: Exchange): boolean {
    return this.isSlow && path.endsWith('/receive');
  }

  async intercept({ response, forward }: Exchange): Promise<void> {
    const reply = await forward();
    let rest = await buffer(reply);
    response.writeHead(reply.statusCode ?? 502, reply.headers);
    if (!rest.includes('"token"')) return void response.end(rest);
    this.hasBegun = true;
    while (this.isSlow && rest.length > 0 && !response.destroyed) {
      response.write(rest.subarray(0, 1));
      rest = rest.subarray(1);
      await sleep(BYTE_MS);
    }
    response.end(rest);
  }
}
