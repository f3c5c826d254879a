import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { HTTPError } from 'got';
import type { Mount } from './container.ts';
import type { ControlPlane } from './control-plane.ts';
import type { Network } from './network.ts';
import { type Metadata, Pod, type PodObject, type Volume } from './pod.ts';

const API = '/api/v1/namespaces/default';
const NODE = 'machine';
const POLL_MS = 250;

/** Ignores errors caused by a concurrent change. The next poll sees the result of that change. */
function ignoreRace(error: unknown): undefined {
  if (error instanceof HTTPError && [404, 409].includes(error.response.statusCode)) return;
  throw error;
}

/**
 * Simulates the scheduler, kubelet and storage for pods that the real controller creates. Each pod gets a new IP
 * address.
 */
export class Kubelet {
  /** Keyed by pod UID. */
  readonly #pods = new Map<string, Pod>();
  /** UIDs of terminating pods. */
  readonly #terminating = new Set<string>();
  readonly #reported = new WeakMap<Pod, boolean>();
  /** Exit code and shutdown duration of each pod that was deleted while it was running. */
  readonly terminations: { readonly code: number | null; readonly tookMs: number }[] = [];
  /** Names of pods that must not be scheduled. */
  readonly unschedulable = new Set<string>();
  readonly #folder = new TempFolder();
  readonly #plane: ControlPlane;
  readonly #network: Network;
  readonly #running: Promise<void>;
  #isStopping = false;

  constructor(plane: ControlPlane, network: Network) {
    this.#plane = plane;
    this.#network = network;
    this.#running = this.#run();
  }

  /** The pods that are not terminating. */
  get pods(): Pod[] {
    return [...this.#pods].filter(([uid]) => !this.#terminating.has(uid)).map(([, pod]) => pod);
  }

  pod(name: string): Pod {
    const pod = this.pods.find(({ object }) => object.metadata.name === name);
    if (pod === undefined) throw new Error(`no pod ${name}`);
    return pod;
  }

  /** Kills a pod and deletes it so that it is replaced. With `unplugged`, peers never see its connections close. */
  async lose(name: string, how: 'killed' | 'unplugged'): Promise<void> {
    const pod = this.pod(name);
    this.#terminating.add(pod.object.metadata.uid);
    if (how === 'unplugged') await this.#network.unplug(pod.host);
    await pod.kill();
    await this.#remove(pod);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    await Promise.all([...this.#pods.values()].map(async (pod) => pod.kill()));
    this.#folder[Symbol.dispose]();
  }

  async #run(): Promise<void> {
    await this.#plane.call('POST', '/api/v1/nodes', { metadata: { name: NODE } });
    while (!this.#isStopping) {
      const objects = await this.#plane.list<PodObject>(`${API}/pods`);
      await Promise.all(objects.map(async (each) => this.#reconcile(each).catch(ignoreRace)));
      await setTimeout(POLL_MS);
    }
  }

  async #reconcile(object: PodObject): Promise<void> {
    const { name, uid, deletionTimestamp } = object.metadata;
    if (this.#terminating.has(uid) || this.unschedulable.has(name)) return;
    const pod = this.#pods.get(uid);
    if (pod === undefined) return this.#start(object);
    if (deletionTimestamp === undefined) return this.#report(pod);
    this.#terminating.add(uid);
    void this.#terminate(pod);
  }

  async #start(object: PodObject): Promise<void> {
    const { name, uid } = object.metadata;
    const mounts: Mount[] = [];
    for (const { mountPath, readOnly, ...mount } of object.spec.containers[0].volumeMounts) {
      const volume = object.spec.volumes.find((each) => each.name === mount.name);
      const source = volume && (await this.#provide(volume, object));
      if (source === undefined) return;
      mounts.push({ source, target: mountPath, readOnly: readOnly === true });
    }
    const binding = { metadata: { name, uid }, target: { name: NODE } };
    await this.#plane.call('POST', `${API}/pods/${name}/binding`, binding);
    const pod = new Pod(object, await this.#network.addHost(), mounts);
    this.#pods.set(uid, pod);
    await this.#report(pod);
  }

  /** Creates a volume directory owned by root and `fsGroup`. Returns `undefined` if the claim is being deleted. */
  async #provide(volume: Volume, { metadata, spec }: PodObject): Promise<string | undefined> {
    const { secret, persistentVolumeClaim } = volume;
    const path = secret
      ? `secrets/${secret.secretName}`
      : `persistentvolumeclaims/${persistentVolumeClaim?.claimName}`;
    const found = await this.#plane.call<{ metadata: Metadata; data?: Record<string, string> }>(
      'GET',
      `${API}/${path}`,
    );
    if (found.metadata.deletionTimestamp !== undefined) return undefined;
    const folder = this.#folder.file(secret ? metadata.uid : found.metadata.uid);
    mkdirSync(secret ? folder : join(folder, 'lost+found'), { recursive: true, mode: 0o700 });
    chownSync(folder, 0, spec.securityContext.fsGroup);
    chmodSync(folder, 0o2775);
    for (const [name, base64] of Object.entries(found.data ?? {})) {
      writeFileSync(join(folder, name), Buffer.from(base64, 'base64'));
      chmodSync(join(folder, name), secret?.defaultMode ?? 0);
    }
    return folder;
  }

  async #report(pod: Pod): Promise<void> {
    const { isReady, host, object } = pod;
    if (this.#reported.get(pod) === isReady) return;
    const { name, uid } = object.metadata;
    const lastTransitionTime = new Date().toISOString();
    const status = {
      phase: 'Running',
      podIP: host.address,
      podIPs: [{ ip: host.address }],
      conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime }],
    };
    try {
      await this.#plane.call('PATCH', `${API}/pods/${name}/status`, { metadata: { uid }, status });
      this.#reported.set(pod, isReady);
    } catch (error) {
      if (!this.#terminating.has(uid)) throw error;
    }
  }

  async #terminate(pod: Pod): Promise<void> {
    const startedAtMs = performance.now();
    const code = await pod.terminate();
    if (code !== undefined)
      this.terminations.push({ code, tookMs: performance.now() - startedAtMs });
    if (!this.#isStopping) await this.#remove(pod);
  }

  async #remove({ host, object }: Pod): Promise<void> {
    const { name, uid } = object.metadata;
    await this.#network.removeHost(host);
    const immediately = { gracePeriodSeconds: 0, preconditions: { uid } };
    await this.#plane.call('DELETE', `${API}/pods/${name}`, immediately).catch(ignoreRace);
    this.#pods.delete(uid);
  }
}
