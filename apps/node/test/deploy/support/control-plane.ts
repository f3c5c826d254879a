import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { got } from 'got';
import { run } from './commands.ts';
import { GATEWAY } from './network.ts';

const SERVER = `https://${GATEWAY}:6443`;
const START_MS_MAX = 60_000;

const CONTROLLERS = [
  'statefulset',
  'endpointslice',
  'disruption',
  'serviceaccount',
  'garbagecollector',
  'pvc-protection',
];

/** Runs a real etcd, Kubernetes API server and controller manager, without a scheduler, kubelet or kube-proxy. */
export class ControlPlane {
  readonly #folder = new TempFolder();
  readonly #token = randomUUID();
  readonly #processes: ChildProcess[] = [];
  readonly #agent = new Agent({ keepAlive: true });
  /** Environment variables for `kubectl`. */
  readonly env = {
    KUBECONFIG: this.#folder.file('kubeconfig'),
    KUBECACHEDIR: this.#folder.file('cache'),
  };

  static async start(): Promise<ControlPlane> {
    const plane = new ControlPlane();
    await plane.#start();
    return plane;
  }

  async kubectl(...args: string[]): Promise<string> {
    return run(['kubectl', ...args], { env: this.env });
  }

  async call<T>(
    method: 'GET' | 'POST' | 'PATCH' | 'DELETE',
    path: string,
    json?: object,
  ): Promise<T> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const { body } = await got(SERVER + path, {
      method,
      json,
      headers: { authorization: `Bearer ${this.#token}`, 'content-type': type },
      https: { certificateAuthority: readFileSync(this.#folder.file('apiserver.crt')) },
      agent: { https: this.#agent },
      retry: { limit: 0 },
    });
    return (body.startsWith('{') ? JSON.parse(body) : body) as T;
  }

  async list<T>(path: string): Promise<T[]> {
    return (await this.call<{ items: T[] }>('GET', path)).items;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    const running = this.#processes.filter(({ exitCode }) => exitCode === null);
    for (const child of running) child.kill('SIGKILL');
    await Promise.all(running.map(async (child) => once(child, 'exit')));
    this.#folder[Symbol.dispose]();
  }

  async #start(): Promise<void> {
    const file = (name: string): string => this.#folder.file(name);
    this.#writeFiles();
    this.#spawn('etcd', [`--data-dir=${file('etcd')}`]);
    this.#spawn('kube-apiserver', [
      '--etcd-servers=http://127.0.0.1:2379',
      // The watch cache needs a newer etcd than some distributions ship.
      '--watch-cache=false',
      `--cert-dir=${this.#folder.path}`,
      `--advertise-address=${GATEWAY}`,
      '--service-cluster-ip-range=10.96.0.0/16',
      `--token-auth-file=${file('tokens.csv')}`,
      `--service-account-issuer=${SERVER}`,
      `--service-account-key-file=${file('accounts.key')}`,
      `--service-account-signing-key-file=${file('accounts.key')}`,
    ]);
    await this.#waitFor('/readyz');
    this.#spawn('kube-controller-manager', [
      `--kubeconfig=${this.env.KUBECONFIG}`,
      `--controllers=${CONTROLLERS.join(',')}`,
      // As in real clusters, each controller has its own identity, which the rollout policy checks.
      '--use-service-account-credentials',
      '--leader-elect=false',
      '--secure-port=0',
    ]);
    await this.#waitFor('/api/v1/namespaces/default/serviceaccounts/default');
  }

  #writeFiles(): void {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const authority = this.#folder.file('apiserver.crt');
    const files = {
      'accounts.key': privateKey.export({ type: 'pkcs1', format: 'pem' }),
      'tokens.csv': `${this.#token},admin,admin,system:masters\n`,
      kubeconfig: JSON.stringify({
        clusters: [{ name: 'it', cluster: { server: SERVER, 'certificate-authority': authority } }],
        users: [{ name: 'it', user: { token: this.#token } }],
        contexts: [{ name: 'it', context: { cluster: 'it', user: 'it' } }],
        'current-context': 'it',
      }),
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(this.#folder.file(name), text);
  }

  async #waitFor(path: string): Promise<void> {
    const poll = async (): Promise<unknown> => {
      const ended = this.#processes.find(({ exitCode }) => exitCode !== null)?.spawnfile;
      if (ended !== undefined)
        throw new Error(readFileSync(this.#folder.file(`${ended}.log`), 'utf8'));
      return this.call('GET', path).catch(() => undefined);
    };
    await until(path, poll, START_MS_MAX);
  }

  #spawn(program: string, args: readonly string[]): void {
    const log = openSync(this.#folder.file(`${program}.log`), 'w');
    this.#processes.push(spawn(program, args, { stdio: ['ignore', log, log] }));
  }
}
