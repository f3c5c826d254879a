import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { freePorts } from './free-ports.ts';
import { TempFolder } from './temp-folder.ts';
import { until } from './until.ts';

export const hasSeaweed = (): boolean => spawnSync('weed', ['version']).status === 0;

const PORT_FLAGS = ['s3', 'filer', 'master', 'volume'].flatMap((part) => [
  `-${part}.port`,
  `-${part}.port.grpc`,
]);

const ACTIONS = { writer: ['Read', 'List', 'Write'], reader: ['Read', 'List'] };

const toKeys = (name: string) => ({ accessKey: `${name}-key-id`, secretKey: `${name}/secret+key` });

/** SeaweedFS on loopback, with the bucket `backups`. It verifies signatures and permissions. */
export class S3Server implements AsyncDisposable {
  readonly url: string;
  readonly #folder = new TempFolder();
  readonly #ports: readonly number[];
  #process: { child: ChildProcess; exited: Promise<unknown> } | undefined;

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
    this.url = `http://127.0.0.1:${ports[0]}`;
    const identities = Object.entries(ACTIONS).map(([name, actions]) => ({
      name,
      actions,
      credentials: [toKeys(name)],
    }));
    writeFileSync(this.#folder.file('s3.json'), JSON.stringify({ identities }));
  }

  static async start(): Promise<S3Server> {
    const server = new S3Server(await freePorts(PORT_FLAGS.length));
    try {
      await server.restart();
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Returns the variables for one of the keys. They override any that the developer has set. */
  env(name: keyof typeof ACTIONS = 'writer', endpoint = this.url): Record<string, string> {
    const { accessKey, secretKey } = toKeys(name);
    return {
      AWS_ACCESS_KEY_ID: accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
      AWS_SESSION_TOKEN: '',
      AWS_REGION: 'us-east-1',
      AWS_ENDPOINT_URL: endpoint,
      AWS_ENDPOINT_URL_S3: '',
      AWS_S3_FORCE_PATH_STYLE: '',
      AWS_EC2_METADATA_DISABLED: 'true',
    };
  }

  /** Starts the server with its earlier data, and resolves once it can store objects. */
  async restart(): Promise<void> {
    await this.kill();
    const args = [
      ...'server -s3 -ip=127.0.0.1 -dir=. -s3.config=s3.json -s3.port.iceberg=0'.split(' '),
      ...'-master.peers=none -master.telemetry=false -volume.max=100'.split(' '),
      ...PORT_FLAGS.map((flag, index) => `${flag}=${this.#ports[index]}`),
    ];
    const env = { PATH: process.env['PATH'], TMPDIR: this.#folder.path };
    const child = spawn('weed', args, { cwd: this.#folder.path, env, stdio: 'ignore' });
    this.#process = { child, exited: once(child, 'exit') };
    const isReady = async (): Promise<boolean> =>
      (await fetch(`${this.url}/healthz`)).ok && this.put('ready', 'yes');
    await until('SeaweedFS starts', () => isReady().catch(() => false));
  }

  /** Stores an object without the S3 API, and resolves to whether that has worked. */
  async put(key: string, body: string): Promise<boolean> {
    const url = `http://127.0.0.1:${this.#ports[2]}/buckets/backups/${key}`;
    const response = await fetch(url, { method: 'PUT', body });
    await response.arrayBuffer();
    return response.ok;
  }

  async kill(): Promise<void> {
    this.#process?.child.kill('SIGKILL');
    await this.#process?.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    this.#folder[Symbol.dispose]();
  }
}
