import { setTimeout } from 'node:timers/promises';
import { got } from 'got';
import { Container, type Mount } from './container.ts';
import { GATEWAY, type Host } from './network.ts';

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
  readonly periodSeconds: number;
  readonly timeoutSeconds: number;
  readonly failureThreshold: number;
}

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
}

interface PodContainer {
  readonly args?: readonly string[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly env: readonly Variable[];
  readonly startupProbe: Probe;
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly lifecycle: { readonly preStop: { readonly sleep: { readonly seconds: number } } };
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
}

export interface Volume {
  readonly name: string;
  readonly secret?: { readonly secretName: string; readonly defaultMode: number };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface Metadata {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly deletionTimestamp?: string;
}

/** The pod fields that the tests read, with defaults filled in by the API server. */
export interface PodObject {
  readonly metadata: Metadata;
  readonly spec: {
    readonly nodeName?: string;
    readonly hostname: string;
    readonly subdomain: string;
    readonly terminationGracePeriodSeconds: number;
    readonly securityContext: { runAsUser: number; runAsGroup: number; fsGroup: number };
    readonly containers: readonly [PodContainer];
    readonly volumes: readonly Volume[];
  };
}

export const RESOLV_CONF = `nameserver ${GATEWAY}
search default.svc.cluster.local svc.cluster.local cluster.local
options ndots:5
`;

/** The kubelet restarts a container immediately the first time, then after 10 s, 20 s and so on. */
const BACKOFF_MS = 10_000;

/** Simulates the kubelet for one pod by starting, probing, restarting and terminating its container. */
export class Pod {
  readonly object: PodObject;
  readonly host: Host;
  container: Container | undefined;
  isReady = false;
  /** Exit codes of containers that exited unexpectedly or were killed after a failed probe. */
  readonly crashes: (number | null)[] = [];
  readonly #mounts: readonly Mount[];
  #isTerminating = false;

  constructor(object: PodObject, host: Host, mounts: readonly Mount[]) {
    this.object = object;
    this.host = host;
    this.#mounts = mounts;
    void this.#keepRunning();
  }

  /** Runs the preStop delay, stops the container and returns its exit code. */
  async terminate(): Promise<number | null | undefined> {
    const { containers, terminationGracePeriodSeconds } = this.object.spec;
    const { seconds } = containers[0].lifecycle.preStop.sleep;
    this.#isTerminating = true;
    if (this.container?.isRunning !== true) return undefined;
    await setTimeout(seconds * 1000);
    return this.container.terminate((terminationGracePeriodSeconds - seconds) * 1000);
  }

  async kill(): Promise<void> {
    this.#isTerminating = true;
    await this.container?.stop('SIGKILL');
  }

  async #keepRunning(): Promise<void> {
    const { metadata, spec } = this.object;
    while (!this.#isTerminating) {
      const container = new Container({
        host: this.host,
        names: [
          spec.hostname,
          `${spec.hostname}.${spec.subdomain}.${metadata.namespace}.svc.cluster.local`,
        ],
        resolvConf: RESOLV_CONF,
        env: environmentOf(this.object),
        args: spec.containers[0].args,
        mounts: this.#mounts,
        user: `${spec.securityContext.runAsUser}:${spec.securityContext.runAsGroup}`,
      });
      this.container = container;
      void this.#probe(container);
      const code = await container.exited;
      this.isReady = false;
      if (this.#isTerminating) return;
      const earlier = this.crashes.push(code) - 1;
      if (earlier > 0) await setTimeout(BACKOFF_MS * 2 ** (earlier - 1), undefined, { ref: false });
    }
  }

  async #probe(container: Container): Promise<void> {
    const [{ startupProbe, livenessProbe, readinessProbe }] = this.object.spec.containers;
    for await (const hasStarted of this.#results(container, startupProbe)) {
      if (hasStarted) break;
      await container.stop('SIGKILL');
    }
    const watchLife = async (): Promise<void> => {
      for await (const isAlive of this.#results(container, livenessProbe)) {
        if (!isAlive && !this.#isTerminating) await container.stop('SIGKILL');
      }
    };
    void watchLife();
    for await (const isReady of this.#results(container, readinessProbe)) {
      if (container.isRunning) this.isReady = isReady;
    }
  }

  /** Yields `true` for each successful probe, and `false` for each failure once the threshold is reached. */
  async *#results(container: Container, probe: Probe): AsyncIterable<boolean> {
    const { path, port } = probe.httpGet;
    const number = this.object.spec.containers[0].ports.find(({ name }) => name === port);
    for (let failures = 0; container.isRunning;) {
      const period = setTimeout(probe.periodSeconds * 1000, undefined, { ref: false });
      const isHealthy = await got(`http://${this.host.address}:${number?.containerPort}${path}`, {
        headers: { 'user-agent': 'kube-probe', accept: '*/*', connection: 'close' },
        timeout: { request: probe.timeoutSeconds * 1000 },
        retry: { limit: 0 },
      }).then(
        () => true,
        () => false,
      );
      failures = isHealthy ? 0 : failures + 1;
      if (isHealthy || failures >= probe.failureThreshold) yield isHealthy;
      await period;
    }
  }
}

/** Builds the container's environment, expanding `$(NAME)` references to earlier variables. */
function environmentOf({ metadata, spec }: PodObject): Record<string, string> {
  const env: Record<string, string> = {};
  const fields: Record<string, string> = {
    'metadata.name': metadata.name,
    'metadata.namespace': metadata.namespace,
  };
  for (const { name, value = '', valueFrom } of spec.containers[0].env) {
    env[name] =
      fields[valueFrom?.fieldRef.fieldPath ?? ''] ??
      value.replaceAll(/\$\((\w+)\)/g, (whole, other: string) => env[other] ?? whole);
  }
  return env;
}
