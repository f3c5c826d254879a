import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { devNull } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { freePorts } from './free-ports.ts';
import { type KeyName, PROGRAMS, type S3Store, hasS3Store, toKeys } from './s3-stores.ts';
import { TempFolder } from './temp-folder.ts';
import type { TestProxy } from './test-proxy.ts';
import { until } from './until.ts';

export const hasSeaweed = (): boolean => hasS3Store('SeaweedFS');

/** A real S3 store on loopback, with the bucket `backups`. It verifies signatures. */
export class S3Server implements AsyncDisposable {
  readonly url: string;
  readonly #store: S3Store;
  readonly #folder = new TempFolder();
  readonly #ports: readonly number[];
  #process: { child: ChildProcess; exited: Promise<unknown> } | undefined;

  private constructor(store: S3Store, ports: readonly number[]) {
    this.#store = store;
    this.#ports = ports;
    this.url = `http://127.0.0.1:${ports[0]}`;
  }

  static async start(store: S3Store = 'SeaweedFS'): Promise<S3Server> {
    const server = new S3Server(store, await freePorts(PROGRAMS[store].portCount));
    try {
      await server.restart();
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Returns the variables for one of the keys. They override any that the developer has set. */
  env(name: KeyName = 'writer', endpoint = this.url): Record<string, string> {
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
      AWS_CONFIG_FILE: devNull,
      AWS_SHARED_CREDENTIALS_FILE: devNull,
    };
  }

  /** Starts the server with its earlier data, and resolves once it can store objects. */
  async restart(): Promise<void> {
    await this.kill();
    const program = PROGRAMS[this.#store];
    const cwd = this.#folder.path;
    const args = program.prepare(cwd, this.#ports);
    const env = { PATH: process.env['PATH'], HOME: cwd, TMPDIR: cwd, ...program.env };
    const child = spawn(program.command, args, { cwd, env, stdio: 'ignore' });
    this.#process = { child, exited: once(child, 'exit') };
    await until(`${this.#store} starts`, () => program.isReady(this.#ports).catch(() => false));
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

/** Makes a proxy cut each response after `limitBytes`. Collects the lengths that the store sent. */
export function breakDownloads(proxy: TestProxy, limitBytes: number): number[] {
  const lengths: number[] = [];
  proxy.intercept = async ({ response, forward }) => {
    const reply = await forward();
    const { statusCode = 502, headers } = reply;
    const bytes = await buffer(reply);
    lengths.push(bytes.length);
    response.writeHead(statusCode, headers);
    if (bytes.length <= limitBytes) response.end(bytes);
    else response.write(bytes.subarray(0, limitBytes), () => response.socket?.end());
  };
  return lengths;
}
