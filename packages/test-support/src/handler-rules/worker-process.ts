/** Starts the interpreters, and exchanges lines of JSON with them. One process can host the workers of many scenarios. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { transformSync } from 'esbuild';
import { THIS_RELEASE } from '../program.ts';
import { until } from '../until.ts';
import type { Engine, WorkerSpec } from './scenario.ts';

export interface ConsumerSetup extends Omit<WorkerSpec, 'process' | 'release'> {
  readonly topic: string;
}

export interface WorkerSetup {
  /** The real name of a topic is this prefix followed by its name in the scenario. */
  readonly prefix: string;
  readonly consumers: readonly ConsumerSetup[];
  readonly sharedSlots: number | undefined;
  /** The effects of the scenario's earlier workers. */
  readonly effects: readonly unknown[];
  readonly openGates: readonly string[];
}

/** `sync` does nothing. Its reply proves that the test has read all earlier effects. */
export type Command =
  | { readonly kind: 'start'; readonly setup: WorkerSetup }
  | { readonly kind: 'open' | 'close'; readonly gate: string }
  | { readonly kind: 'resize'; readonly concurrency: number }
  | { readonly kind: 'begin-pause' | 'finish-pause' | 'resume' }
  | { readonly kind: 'begin-stop' | 'finish-stop' | 'sync' };

export type Request = Command & { readonly id: number; readonly worker: number };
export type Report =
  | { readonly done: number; readonly error?: string }
  | { readonly worker: number; readonly effect: unknown };

/** The exit code of the instruction `crash`. */
const CRASH_CODE = 9;

let compiled: string | undefined;

function toArguments(engine: Engine): [string, ...string[]] {
  if (engine !== 'typescript')
    return ['python3', join(THIS_RELEASE, 'packages/python/tests/rules_worker.py'), engine];
  const source = readFileSync(
    join(THIS_RELEASE, 'packages/client/test/e2e/clients/rules-worker.ts'),
  );
  compiled ??= transformSync(source, { loader: 'ts', format: 'cjs' }).code;
  return [process.execPath, '--input-type=commonjs', '--eval', compiled];
}

export class WorkerProcess implements Disposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #listeners: ((effect: unknown) => void)[] = [];
  readonly #done = new Map<number, string | undefined>();
  #requests = 0;
  #errorOutput = '';
  #state: 'running' | 'killed' | 'crashed' | 'failed' = 'running';

  /** The interpreter loads its SDK from the directory `release`. */
  constructor(engine: Engine, release: string, url: string, onCrash?: () => void) {
    const [command, ...args] = toArguments(engine);
    this.#child = spawn(command, [...args, url], {
      cwd: join(release, 'packages/client'),
      env: { ...process.env, PYTHONPATH: join(release, 'packages/python/src') },
    });
    this.#child.on('error', (error) => (this.#errorOutput += error.message));
    this.#child.stdin.on('error', (error) => (this.#errorOutput += error.message));
    this.#child.stderr.on('data', (text: Buffer) => (this.#errorOutput += text.toString()));
    createInterface(this.#child.stdout).on('line', (line) => {
      const report = JSON.parse(line) as Report;
      if ('done' in report) this.#done.set(report.done, report.error);
      else this.#listeners[report.worker]?.(report.effect);
    });
    this.#child.on('close', (code) => {
      if (this.#state === 'killed') return;
      this.#state = code === CRASH_CODE ? 'crashed' : 'failed';
      if (this.#state === 'crashed') onCrash?.();
    });
  }

  get errorOutput(): string {
    return this.#errorOutput;
  }

  /** Returns the number of a new worker, whose effects go to `listener`. */
  addWorker(listener: (effect: unknown) => void): number {
    return this.#listeners.push(listener) - 1;
  }

  /** Sends a command without waiting for it, and returns its ID. */
  post(worker: number, command: Command): number {
    const request: Request = { ...command, id: ++this.#requests, worker };
    if (this.#state === 'running') this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    return request.id;
  }

  /** Waits until the process has performed the command, or has ended as the scenario intends. */
  async perform(worker: number, command: Command): Promise<void> {
    const id = this.post(worker, command);
    await until(`the worker performs "${command.kind}"`, () => {
      if (this.#state === 'failed') throw new Error('The worker process exited.');
      return this.#done.has(id) || this.#state !== 'running';
    });
    const error = this.#done.get(id);
    if (error !== undefined)
      throw new Error(`The worker could not perform "${command.kind}": ${error}`);
  }

  async kill(): Promise<void> {
    const closed = once(this.#child, 'close');
    this[Symbol.dispose]();
    await closed;
  }

  signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(name);
  }

  [Symbol.dispose](): void {
    this.#state = 'killed';
    this.#child.kill('SIGKILL');
  }
}
