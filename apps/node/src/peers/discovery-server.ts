import { once, setMaxListeners } from 'node:events';
import { type RequestListener, createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import { nodeAddressSchema } from '@rrmq/contract/internal';
import type { NodeAddress } from '@rrmq/raft';
import * as z from 'zod';
import { type AddressOrigin, listenFailure, resolveListenHost } from '../network/ports.ts';
import type { Secrets } from '../settings/secrets.ts';

export const WAITING_PATH = '/first-members';

/** The discovery response, which nodes exchange while they are waiting to form or join a cluster. */
export const waitingSchema = z.object({
  address: nodeAddressSchema,
  /** The list of initial members that this node has proposed. Only a node that may bootstrap a cluster proposes one. */
  proposal: z.array(nodeAddressSchema).optional(),
  /** The addresses of the name in `--peers` that belong to this node's machine. */
  ownIps: z.array(z.string()).optional(),
});

/** Serves health probes and peer discovery on the client port until the node belongs to a cluster. */
export class DiscoveryServer {
  why = 'looking for peers';
  /** Whether the node is waiting to replace damaged data. */
  isDamaged = false;
  proposal: readonly NodeAddress[] | undefined;
  ownIps: readonly string[] = [];
  /** Whether a member was ready at the last check, or `undefined` before the first check. */
  isAnyMemberReady: boolean | undefined;
  readonly #closing = new AbortController();
  /** Aborts when the server closes. */
  readonly signal: AbortSignal = this.#closing.signal;
  readonly #server: ReturnType<typeof createServer>;

  constructor(address: NodeAddress, { tls }: Secrets) {
    // Each additional address listens to the signal.
    setMaxListeners(0, this.signal);
    const listener: RequestListener = ({ url = '' }, response) => {
      const [status, body] = this.#respond(url, address);
      const head = { 'content-type': 'application/json', connection: 'close' };
      response.writeHead(status, head).end(JSON.stringify(body));
    };
    this.#server =
      tls === undefined
        ? createServer(listener)
        : createTlsServer({ key: tls.key, cert: tls.cert }, listener);
  }

  async open({ ip, port }: NodeAddress, origin: AddressOrigin): Promise<void> {
    try {
      await once(this.#server.listen(port, await resolveListenHost(ip)), 'listening');
    } catch (error) {
      throw listenFailure(error, { ip, port, origin });
    }
  }

  /** Listens on an additional address until the server closes. Resolves to `false` if the address is unavailable. */
  async listenAlso(port: number, host: string): Promise<boolean> {
    const { signal } = this;
    const extra = createTcpServer((socket) => this.#server.emit('connection', socket));
    extra.on('error', () => undefined).listen({ port, host, signal });
    return once(extra, 'listening', { signal }).then(
      () => true,
      () => false,
    );
  }

  async close(): Promise<void> {
    this.#closing.abort();
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }

  #respond(url: string, address: NodeAddress): [status: number, body: object] {
    const [path, query] = url.split('?');
    if (path === WAITING_PATH)
      return [200, { address, proposal: this.proposal, ownIps: this.ownIps }];
    // These responses tell the senders in `repair-requests.ts` that this node is not merely booting.
    if (path === '/repair/permit') return [200, { waiting: address }];
    if (path === '/repair/check' && this.isDamaged) return [200, { state: 'failed' }];
    if (path === '/livez' || path === '/health') return [200, { live: true }];
    // A supervisor that starts nodes in order must start the next one, because this node is waiting for it.
    const isOrdered = path === '/readyz' && new URLSearchParams(query).get('for') === 'ordered';
    if (isOrdered && this.isAnyMemberReady === false) return [200, { ready: true }];
    return [503, { ready: false, reason: `this node has not joined a cluster yet: ${this.why}` }];
  }
}
