import { randomInt } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type { ControlPlane } from './control-plane.ts';
import { type Endpoint, type Network, SERVICE_ADDRESS, forward } from './network.ts';

interface EndpointSlice {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly ports: readonly { readonly port: number }[] | null;
  readonly endpoints:
    | readonly { addresses: string[]; hostname?: string; conditions: { ready: boolean } }[]
    | null;
}

const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const DOMAIN = 'default.svc.cluster.local';
const POLL_MS = 500;

/** Simulates cluster DNS, and kube-proxy for the `rrmq` Service, using the real controller's EndpointSlices. */
export class Services {
  /** How long DNS responses are cached, including negative ones. */
  cacheMs = 0;
  readonly #cache = new Map<string, { addresses: string[]; atMs: number }>();
  #slices: readonly EndpointSlice[] = [];
  #isStopping = false;
  readonly #running: Promise<void>;

  constructor(plane: ControlPlane, network: Network) {
    network.resolve = (name) => {
      const kept = this.#cache.get(name);
      if (kept !== undefined && performance.now() - kept.atMs < this.cacheMs) return kept.addresses;
      const addresses = this.#resolve(name);
      this.#cache.set(name, { addresses, atMs: performance.now() });
      return addresses;
    };
    this.#running = this.#run(plane);
  }

  /** Returns the ready endpoints of a Service. */
  endpointsOf(service: string): (Endpoint & { hostname: string | undefined })[] {
    return this.#slices
      .filter(({ metadata }) => metadata.labels['kubernetes.io/service-name'] === service)
      .flatMap(({ endpoints, ports }) =>
        (endpoints ?? [])
          .filter(({ conditions }) => conditions.ready)
          .map(({ addresses: [host = ''], hostname }) => ({
            host,
            hostname,
            port: ports?.[0]?.port ?? 0,
          })),
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(plane: ControlPlane): Promise<void> {
    using _ = await forward({ host: SERVICE_ADDRESS, port: 7001 }, () => {
      const ready = this.endpointsOf('rrmq');
      return ready[randomInt(Math.max(ready.length, 1))];
    });
    while (!this.#isStopping) {
      this.#slices = await plane.list<EndpointSlice>(SLICES);
      await setTimeout(POLL_MS);
    }
  }

  #resolve(name: string): string[] {
    if (name === `rrmq.${DOMAIN}`) return [SERVICE_ADDRESS];
    return this.endpointsOf('rrmq-peers')
      .filter(({ hostname }) =>
        [`${hostname}.`, ''].some((pod) => name === `${pod}rrmq-peers.${DOMAIN}`),
      )
      .map(({ host }) => host);
  }
}
