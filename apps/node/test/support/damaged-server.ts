import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { cpSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { NodeDisk } from '@rrmq/raft';
import { DamagedLog } from '@rrmq/raft/internal';
import { listDataFiles } from '@rrmq/test-support/damage';
import { Program } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import type { Ran } from './rrmq.ts';
import { v1 } from './v1-calls.ts';

interface Job {
  readonly id: string;
  readonly body: string;
}

/** A single server whose data directory tests save, damage and rescue. */
export class DamagedServer {
  readonly cluster: TestCluster;
  readonly directory: string;
  readonly url: string;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.directory = cluster.dataDirectory(0);
    this.url = cluster.url(0);
  }

  static async create(): Promise<DamagedServer> {
    // The flag saves writing a ballast file for every copy of the directory.
    return new DamagedServer(await TestCluster.start(1, ['--disposable']));
  }

  async start(): Promise<void> {
    await this.cluster.startAll();
    await this.cluster.leader();
  }

  /** Stops the server once its log ends with an idle frame or a clean shutdown. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    const isIdle = async () => (await DamagedLog.scan(new NodeDisk(), this.directory)).isEndKnown;
    if (signal === 'SIGKILL') await until('an idle log', isIdle);
    this.cluster.node(0).signal(signal);
    await this.cluster.node(0).exited;
  }

  /** Moves all bodies into the store and empties the log, as compaction eventually does. */
  async dropHistory(): Promise<void> {
    for (const file of listDataFiles(this.directory, 'store')) rmSync(file);
    assert.match((await this.run('salvage')).stdout, /^lost +nothing$/m);
    rmSync(join(this.directory, 'damaged-1'), { recursive: true });
  }

  save(name: string): void {
    const filter = (file: string) => !basename(file).startsWith('lock');
    cpSync(this.directory, this.cluster.folder.file(name), { recursive: true, filter });
  }

  async load(name: string): Promise<void> {
    await this.cluster.node(0).kill();
    rmSync(this.directory, { recursive: true });
    cpSync(this.cluster.folder.file(name), this.directory, { recursive: true });
  }

  async run(command: string): Promise<Ran> {
    return runTool(command, this.directory);
  }

  async call(method: string, path: string, body: object = {}): Promise<Record<string, unknown>> {
    const response = await v1(this.url, method, `topics/${path}`, body);
    if (response.status >= 300) throw new Error(`${path}: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  async publish(
    topic: string,
    messages: readonly { body: string; dedupId?: string }[],
  ): Promise<Job[]> {
    const published = (await this.call('POST', `${topic}/messages`, { messages }))[
      'messages'
    ] as Job[];
    return published.map(({ id }, at) => ({ id, body: messages[at]?.body ?? '' }));
  }

  /** Receives jobs and settles them. Returns their IDs. */
  async settle(topic: string, how: 'ack' | 'reject', max: number): Promise<string[]> {
    const { messages } = await this.call('POST', `${topic}/receive`, { max, waitMs: 0 });
    const received = messages as { id: string; token: string }[];
    await this.call('POST', `${topic}/${how}`, { tokens: received.map(({ token }) => token) });
    return received.map(({ id }) => id);
  }

  async list(topic: string, state: string): Promise<Job[]> {
    const response = await fetch(`${this.url}/v1/topics/${topic}/export?state=${state}`);
    const lines = (await response.text()).split('\n').filter(Boolean);
    if (response.status === 404) return [];
    assert.equal(response.status, 200);
    return lines.map((line) => JSON.parse(line) as Job).map(({ id, body }) => ({ id, body }));
  }

  /** Saves a backup, which makes the server write its store and read all of it. */
  async flush(): Promise<void> {
    const response = await fetch(`${this.url}/v1/backup`);
    await response.arrayBuffer();
    assert.equal(response.status, 200);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster[Symbol.asyncDispose]();
  }
}

export async function runTool(...args: string[]): Promise<Ran> {
  await using program = new Program(args, { cwd: '.' });
  const { code } = await program.exited;
  return { code, stdout: program.stdout, stderr: program.stderr };
}

/** Returns the name and hash of each matching file, by default those of the log and the store. */
export const hashFiles = (directory: string, pattern = /\.(log|mdb)$/): string[] =>
  readdirSync(directory)
    .filter((name) => pattern.test(name))
    .map((name) => `${name} ${hash('sha256', readFileSync(join(directory, name)))}`);
