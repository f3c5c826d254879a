// Runs the worker processes of the combined workload, and reads their journal.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { until } from '@rrmq/test-support/until';
import { BATCH_SIZE, SLOTS, type Sdk } from './plans.ts';

const PROCESSES_PER_SDK = 2;

/** Importing the agent frameworks takes seconds of CPU time. */
const DEPLOY_MS_MAX = 180_000;

export interface Lease {
  readonly id: string;
  readonly key: string;
  readonly label: string;
  readonly deliveries: number;
  /** The end of the initial lease, by the clock of the cluster. */
  readonly leaseExpiresAt: string;
}

interface Source {
  readonly sdk: Sdk;
  readonly pid: number;
  readonly version: number;
}

/** The start of a step function, a batch or another job. The part `handler` only marks a delivery of a report. */
export interface Start extends Source {
  readonly event: 'start';
  readonly run: string;
  readonly part: string;
  readonly leases: readonly [Lease, ...Lease[]];
}

/** All workers append to one file, so the order of its lines is the order of the events. */
export type Line =
  | Start
  | (Source & { readonly event: 'end'; readonly run: string })
  | (Source & { readonly event: 'failed'; readonly label: string; readonly error: string })
  | (Source & { readonly event: 'ready' | 'throttled' });

interface Settings {
  readonly urls: readonly string[];
  readonly modelUrl: string;
  readonly journal: string;
  readonly python: string;
}

interface Command {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
  output: string;
}

export class Workers implements AsyncDisposable {
  /** The commands that have exited although they were neither killed nor stopped, or have failed to stop. */
  readonly crashes: string[] = [];
  readonly killed = new Set<number>();
  readonly #settings: Settings;
  readonly #commands = new Set<Command>();
  readonly #stopping = new WeakSet<Command>();
  readonly #lines: Line[] = [];
  readonly #journal: number;
  #partialLine = '';
  #version = 0;

  constructor(settings: Settings) {
    this.#settings = settings;
    this.#journal = openSync(settings.journal, 'w+');
  }

  /** Returns the complete lines of the journal, oldest first. */
  read(): readonly Line[] {
    // Each read of a descriptor continues where the previous one has ended.
    const texts = (this.#partialLine + readFileSync(this.#journal, 'utf8')).split('\n');
    this.#partialLine = texts.pop() ?? '';
    for (const text of texts) this.#lines.push(JSON.parse(text) as Line);
    return this.#lines;
  }

  /** Starts the next version of the application, and then stops the previous one. */
  async deploy(): Promise<void> {
    const previous = [...this.#commands];
    this.#version++;
    for (let count = 0; count < PROCESSES_PER_SDK; count++) this.#startJavaScript();
    this.#startPython();
    await this.awaitProcesses();
    await this.#stop(previous);
  }

  /** Waits until the newest version has all of its processes. */
  async awaitProcesses(): Promise<void> {
    const describe = () =>
      `the workers start: ${[...this.#commands].map(({ output }) => output).join('\n')}`;
    const isComplete = () => {
      if (this.crashes.length > 0) throw new Error(this.crashes.join('\n'));
      return this.#listProcesses().length >= 2 * PROCESSES_PER_SDK;
    };
    await until(describe, isComplete, DEPLOY_MS_MAX);
  }

  /** Returns a process of the newest version that is working on a job. */
  findBusy(sdk: Sdk): number | undefined {
    const lines = this.read();
    const ended = new Set(lines.map((line) => line.event === 'end' && line.run));
    const pids = this.#listProcesses();
    const isBusy = (line: Line) => line.event === 'start' && !ended.has(line.run);
    return lines.findLast((line) => line.sdk === sdk && pids.includes(line.pid) && isBusy(line))
      ?.pid;
  }

  /** Kills a process and replaces it. `rrmq-worker` replaces its own processes. */
  kill(sdk: Sdk, pid: number): void {
    this.killed.add(pid);
    process.kill(pid, 'SIGKILL');
    if (sdk === 'javascript') this.#startJavaScript();
  }

  async stop(): Promise<void> {
    await this.awaitProcesses();
    // `rrmq-worker` also replaces a process that has crashed by itself.
    const started = this.read().filter(({ event }) => event === 'ready').length;
    const expected = 2 * PROCESSES_PER_SDK * this.#version + this.killed.size;
    if (started !== expected) this.crashes.push(`${started} processes started, not ${expected}.`);
    await this.#stop([...this.#commands]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The processes of `rrmq-worker` stop by themselves when the command has gone.
    const commands = [...this.#commands];
    for (const { child } of commands) child.kill('SIGKILL');
    await Promise.all(commands.map(({ exited }) => exited));
    closeSync(this.#journal);
  }

  #listProcesses(): number[] {
    return this.read()
      .filter(({ event, version }) => event === 'ready' && version === this.#version)
      .map(({ pid }) => pid)
      .filter((pid) => !this.killed.has(pid));
  }

  async #stop(commands: readonly Command[]): Promise<void> {
    for (const command of commands) {
      this.#stopping.add(command);
      command.child.kill('SIGTERM');
    }
    const describe = () => `the workers stop: ${commands.map(({ output }) => output).join('\n')}`;
    await until(describe, () => !commands.some((each) => this.#commands.has(each)), DEPLOY_MS_MAX);
  }

  #startJavaScript(): void {
    this.#start(process.execPath, ['--import', 'tsx', 'test/combined-worker.ts'], 'examples');
  }

  #startPython(): void {
    const args = ['-m', 'rrmq', `--processes=${PROCESSES_PER_SDK}`, 'agents.combined_worker:start'];
    this.#start(this.#settings.python, args, 'packages/python/tests');
  }

  #start(program: string, args: readonly string[], folder: string): void {
    const fields = { slots: SLOTS, batchSize: BATCH_SIZE, version: this.#version };
    const child = spawn(program, [...args, JSON.stringify({ ...this.#settings, ...fields })], {
      cwd: join(THIS_RELEASE, folder),
      env: { PYTHONPATH: join(THIS_RELEASE, 'packages/python/src') },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const command = { child, exited: once(child, 'exit'), output: '' };
    child.stderr.on('data', (chunk) => (command.output += String(chunk)));
    this.#commands.add(command);
    child.once('exit', (code, signal) => {
      this.#commands.delete(command);
      const isExpected = this.#stopping.has(command) ? code === 0 : this.killed.has(child.pid ?? 0);
      if (!isExpected)
        this.crashes.push(`${args.join(' ')} exited with ${code ?? signal}: ${command.output}`);
    });
  }
}
