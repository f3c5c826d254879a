import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SimRandom } from '@rrmq/raft/testing';
import type { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { transformSync } from 'esbuild';
import type { JournalLine } from './flow-plans.ts';
import type { WorkerSettings } from './flow-worker.ts';

/** Runs worker processes. Disposing of the pool kills them. */
export class WorkerPool implements AsyncDisposable {
  readonly #settings: WorkerSettings;
  readonly #code: string;
  readonly #workers: ChildProcess[];

  constructor(size: number, settings: WorkerSettings, file = 'flow-worker.ts') {
    const source = readFileSync(join(import.meta.dirname, file));
    this.#settings = settings;
    this.#code = transformSync(source, { loader: 'ts' }).code;
    writeFileSync(settings.journal, '');
    this.#workers = Array.from({ length: size }, () => this.#spawn());
  }

  /** Reads the complete lines that the workers have written, oldest first. */
  journal(): JournalLine[] {
    const lines = readFileSync(this.#settings.journal, 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as JournalLine);
  }

  /** Kills a worker with SIGKILL and starts another in its place. */
  async replace(pid: number): Promise<void> {
    const index = this.#workers.findIndex((each) => each.pid === pid);
    const worker = this.#workers[index];
    if (worker === undefined || !isRunning(worker))
      throw new Error(`Worker ${pid} exited before it was killed.`);
    await kill(worker);
    this.#workers[index] = this.#spawn();
  }

  #spawn(): ChildProcess {
    const args = ['--input-type=module', '--eval', this.#code, JSON.stringify(this.#settings)];
    const stdio = ['pipe', 'ignore', 'inherit'] as const;
    return spawn(process.execPath, args, { cwd: import.meta.dirname, env: {}, stdio: [...stdio] });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.filter(isRunning).map(kill));
  }
}

/** Kills the leader and a busy worker, each a random moment after a random number of handlers have started. */
export async function strike(
  cluster: TestCluster,
  pool: WorkerPool,
  random: SimRandom,
): Promise<void> {
  const starts = () => pool.journal().filter(({ event }) => event === 'start');
  const startsMin = starts().length + random.between(1, 12);
  const { index } = await cluster.leader();
  const { pid } = await until('handlers to start', () => starts().slice(startsMin).at(-1));
  await Promise.all([
    sleep(random.between(0, 40)).then(async () => pool.replace(pid)),
    sleep(random.between(0, 40)).then(async () => cluster.node(index).kill()),
  ]);
  await cluster.leader(undefined, index);
  await cluster.startAll([index]);
}

const isRunning = ({ exitCode, signalCode }: ChildProcess): boolean =>
  exitCode === null && signalCode === null;

async function kill(worker: ChildProcess): Promise<void> {
  worker.kill('SIGKILL');
  await once(worker, 'exit');
}
