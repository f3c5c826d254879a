import { headers } from '@rrmq/contract';
import type { RawReply } from './reply.ts';

const CLUSTER = headers.cluster.toLowerCase();

/**
 * Remembers the highest cluster epoch that the client has seen. Requests carry that epoch, so the nodes that a takeover
 * has left behind reject them. Nodes of any other cluster ignore the epoch.
 */
export class ClusterEpoch {
  #id = '';
  #epoch = 0;
  /** The value of the request header, or `undefined` if the client has not seen a takeover. */
  header: string | undefined;

  /** Reads the epoch from a response. Returns whether the epoch is new. */
  observe(reply: RawReply): boolean {
    const header = reply.headers[CLUSTER];
    if (typeof header !== 'string') return false;
    // The value is sent back in a header, so it must not need escaping.
    const [, id, epoch] = /^(\w{1,64})\/(\d{1,15})$/.exec(header) ?? [];
    if (id === undefined || (id === this.#id && Number(epoch) <= this.#epoch)) return false;
    this.#id = id;
    this.#epoch = Number(epoch);
    this.header = header;
    return true;
  }
}
