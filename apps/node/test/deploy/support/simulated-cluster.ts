import { randomUUID } from 'node:crypto';
import { connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import type { Outcome } from './commands.ts';
import { ControlPlane } from './control-plane.ts';
import { Kubelet } from './kubelet.ts';
import { Network } from './network.ts';
import { RESOLV_CONF } from './pod.ts';
import { Services } from './services.ts';

export const SERVICE_URL = 'http://rrmq:7001';

/** Exceeds both `RRMQ_DROP_AFTER_MS` and the duration of a rolling update with a 30-second DNS cache. */
const SETTLE_MS_MAX = 240_000;

interface StatefulSet {
  readonly spec: {
    podManagementPolicy: string;
    readonly template: {
      spec: { containers: [{ readinessProbe: { httpGet: { path: string } } }] };
    };
  };
}

/** A single-namespace Kubernetes cluster with a real control plane and simulated worker components. */
export class SimulatedCluster {
  readonly plane: ControlPlane;
  readonly kubelet: Kubelet;
  readonly services: Services;
  readonly #network: Network;

  private constructor(plane: ControlPlane, network: Network) {
    this.plane = plane;
    this.kubelet = new Kubelet(plane, network);
    this.services = new Services(plane, network);
    this.#network = network;
  }

  static async start(): Promise<SimulatedCluster> {
    const network = await Network.start(RESOLV_CONF);
    const plane = await ControlPlane.start();
    const restricted = 'pod-security.kubernetes.io/enforce=restricted';
    await plane.kubectl('label', 'namespace', 'default', restricted);
    return new SimulatedCluster(plane, network);
  }

  /** Applies the manifests. For `OrderedReady`, also changes the readiness probe as the documentation describes. */
  async install(policy: 'Parallel' | 'OrderedReady'): Promise<void> {
    const { plane } = this;
    const secrets = ['cluster.secret', 'admin.token'].map(
      (key) => `--from-literal=${key}=${randomUUID()}`,
    );
    await plane.kubectl('create', 'secret', 'generic', 'rrmq', ...secrets);
    if (policy === 'Parallel') {
      await plane.kubectl('apply', '--kustomize=deploy/kubernetes');
    } else {
      const file = '--filename=deploy/kubernetes/stateful-set.yaml';
      const text = await plane.kubectl('create', file, '--dry-run=client', '--output=json');
      const set = JSON.parse(text) as StatefulSet;
      set.spec.podManagementPolicy = policy;
      set.spec.template.spec.containers[0].readinessProbe.httpGet.path = '/readyz?for=ordered';
      await plane.kubectl('apply', '--filename=deploy/kubernetes/services.yaml');
      await plane.call('POST', '/apis/apps/v1/namespaces/default/statefulsets', set);
    }
    await this.settled(3);
  }

  async readSecret(name: string, key: string): Promise<string> {
    const text = await this.plane.kubectl('get', 'secret', name, '--output=json');
    const { data } = JSON.parse(text) as { data: Record<string, string> };
    return Buffer.from(data[key] ?? '', 'base64').toString();
  }

  async uninstall(): Promise<void> {
    const all = 'statefulsets,poddisruptionbudgets,pods,persistentvolumeclaims,secrets,events';
    await this.plane.kubectl('delete', all, '--all');
    this.kubelet.unschedulable.clear();
    this.kubelet.terminations.length = 0;
    this.services.cacheMs = 0;
  }

  /** Waits until exactly `count` pods are ready Service endpoints and `count` members are voters. Returns the member IDs. */
  async settled(count: number): Promise<number[]> {
    const token = await this.readSecret('rrmq', 'admin.token');
    const poll = async (): Promise<number[] | undefined> => {
      const served = this.services.endpointsOf('rrmq').map(({ host }) => host);
      const { pods } = this.kubelet;
      const isServed = pods.every(({ isReady, host }) => isReady && served.includes(host.address));
      if (pods.length !== count || !isServed) return undefined;
      await using client = connect(SERVICE_URL, { token, timeoutMs: 2000 });
      const members = (await client.cluster.status().catch(() => undefined))?.members ?? [];
      const areVoters = members.length === count && members.every(({ role }) => role === 'voter');
      return areVoters ? members.map(({ id }) => id) : undefined;
    };
    return until(`${count} ready voters`, poll, SETTLE_MS_MAX);
  }

  async restartAll(): Promise<void> {
    await this.plane.kubectl('rollout', 'restart', 'statefulset/rrmq');
    await this.plane.kubectl(
      'rollout',
      'status',
      'statefulset/rrmq',
      `--timeout=${SETTLE_MS_MAX}ms`,
    );
  }

  /** Simulates `kubectl exec`, which would need a real kubelet. */
  async exec([program, verb, pod = '', , ...command]: readonly string[]): Promise<
    Outcome | undefined
  > {
    if (program !== 'kubectl' || verb !== 'exec') return undefined;
    return this.kubelet.pod(pod).container?.exec(command);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.services[Symbol.asyncDispose]();
    await this.kubelet[Symbol.asyncDispose]();
    await this.plane[Symbol.asyncDispose]();
    this.#network[Symbol.dispose]();
  }
}
