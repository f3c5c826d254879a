import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { SQSClient } from '@aws-sdk/client-sqs';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { v1 } from './v1-calls.ts';

const guide = readFileSync(new URL('../../../../docs/guides/sqs.md', import.meta.url), 'utf8');

/** Returns the SQS guide's first code block in a language, with the address of the node under test. */
export function guideCode(language: string, url: string): string {
  const code = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(guide)?.[1];
  if (code === undefined) throw new Error(`The SQS guide has no ${language} block.`);
  return code.replaceAll('127.0.0.1:7001', new URL(url).host);
}

export const clientFile = (name: string): string =>
  fileURLToPath(new URL(`../e2e/clients/sqs/${name}`, import.meta.url));

const REGION = 'us-east-1';
const CREDENTIALS = { accessKeyId: 'local', secretAccessKey: 'local' };

/** The environment of a client program. It hides the user's AWS settings and proxies, and turns off instance metadata. */
export const CLIENT_ENV: NodeJS.ProcessEnv = {
  PATH: process.env['PATH'],
  LANG: 'C.UTF-8',
  AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
  AWS_REGION: REGION,
  AWS_DEFAULT_REGION: REGION,
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_EC2_METADATA_DISABLED: 'true',
  PYTHONDONTWRITEBYTECODE: '1',
};

/** Creates a client of the AWS SDK for JavaScript. */
export function connectSqs(endpoint: string): SQSClient {
  process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
  return new SQSClient({
    endpoint,
    region: REGION,
    credentials: CREDENTIALS,
    defaultsMode: 'standard',
  });
}

/** Returns whether a command that checks for an installed client succeeds. */
export function hasClient(command: string, ...args: string[]): boolean {
  return spawnSync(command, args, { stdio: 'ignore' }).status === 0;
}

/** Runs a client program and returns its output. Rejects with that output unless the program exits with code 0. */
export async function runClient(
  [command = '', ...args]: readonly string[],
  { cwd = '.', env = CLIENT_ENV, timeout = 2 * PATIENCE_MS } = {},
): Promise<{ stdout: string; stderr: string }> {
  try {
    return await promisify(execFile)(command, args, { cwd, env, timeout });
  } catch (error) {
    throw new Error(`${String(error)}\n${(error as { stdout?: string }).stdout}`, { cause: error });
  }
}

/** Waits until every message in a queue has been deleted. */
export async function untilEmpty(url: string, queue: string): Promise<void> {
  await until(`"${queue}" is empty`, async () => {
    const { body } = await v1(url, 'GET', `topics/${queue}`);
    const stats = body['stats'] as Record<'ready' | 'leased' | 'delayed', number> | undefined;
    return stats && stats.ready + stats.leased + stats.delayed === 0;
  });
}

export const hasCelery = (): boolean => hasClient('python3', '-c', 'import boto3, celery, pycurl');

/** A Celery worker and a producer that sends numbered tasks, both with the guide's settings. */
export class CeleryApp implements AsyncDisposable {
  readonly #folder = new TempFolder();
  readonly #children: { readonly child: ChildProcess; readonly exited: Promise<unknown> }[] = [];
  #log = '';

  constructor(url: string) {
    writeFileSync(this.#folder.file('celeryconfig.py'), guideCode('python', url));
    this.#spawn(['-m', 'celery_tasks']);
    this.#spawn(['-m', 'celery', '--app=celery_tasks', 'worker', '--concurrency=2']);
  }

  /** Returns the numbers of the tasks that the cluster has acknowledged, or that the worker has finished. */
  tasks(state: 'acknowledged' | 'finished'): Set<string> {
    const file = this.#folder.file(state);
    return new Set(existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []);
  }

  /** Waits until the worker has finished `count` more tasks. */
  async finishMore(count: number): Promise<void> {
    const wanted = this.tasks('finished').size + count;
    await this.#until(`${wanted} tasks have finished`, () => this.tasks('finished').size >= wanted);
  }

  /** Stops the producer, and waits until the worker has finished every acknowledged task. */
  async finishAll(): Promise<void> {
    const [producer] = this.#children;
    producer?.child.stdin?.end();
    await this.#until('the producer has exited', () => producer?.child.exitCode === 0);
    const acknowledged = [...this.tasks('acknowledged')];
    await this.#until('every acknowledged task has finished', () => {
      const finished = this.tasks('finished');
      return acknowledged.every((task) => finished.has(task));
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child, exited } of this.#children) {
      // Signal the process group, which includes the worker's pool.
      if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
        process.kill(-child.pid, 'SIGKILL');
      await exited;
    }
    this.#folder[Symbol.dispose]();
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    await until(what, () => isDone()).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${this.#log}`, { cause: error });
    });
  }

  #spawn(args: readonly string[]): void {
    const child = spawn('python3', args, {
      cwd: this.#folder.path,
      env: { ...CLIENT_ENV, PYTHONPATH: clientFile('.') },
      stdio: ['pipe', 'ignore', 'pipe'],
      detached: true,
    });
    child.stderr.on('data', (text) => (this.#log = `${this.#log}${text}`.slice(-10_000)));
    this.#children.push({ child, exited: once(child, 'exit') });
  }
}
