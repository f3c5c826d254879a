import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { until } from './until.ts';

/** The root directory of this checkout. */
export const THIS_RELEASE = fileURLToPath(new URL('../../../', import.meta.url));

/** Package directories, keyed by command name. */
const PROGRAMS = { 'rrmq-node': 'apps/node', rrmq: 'apps/cli' } as const;

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A line of the program's log. */
export interface LogLine {
  readonly level: string;
  readonly event?: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

export interface ProgramOptions {
  /** Defaults to `rrmq-node`. */
  readonly program?: keyof typeof PROGRAMS;
  /** The directory of a built checkout. Defaults to this one. */
  readonly release?: string;
  readonly cwd: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Flags for Node.js itself. */
  readonly execArgv?: readonly string[];
  /** Opens an IPC channel to the child, as the dev cluster does. */
  readonly ipc?: boolean;
  /** Starts the child in a new process group. */
  readonly detached?: boolean;
  /** File size limit. Exceeding it fails with EFBIG, which simulates a disk failure at a predictable point. */
  readonly fileBytesMax?: number;
  /** Maximum number of open files and connections. */
  readonly openFilesMax?: number;
}

/** Runs a built program as a child process. Disposing of it kills the process and waits for it to exit. */
export class Program {
  readonly child: ChildProcess;
  readonly exited: Promise<Exit>;
  exit: Exit | undefined;
  stdout = '';
  stderr = '';
  readonly startedAtMs = performance.now();

  constructor(args: readonly string[], options: ProgramOptions) {
    const { program = 'rrmq-node', release = THIS_RELEASE, execArgv = [] } = options;
    const file = builtFile(program, release);
    const [command = '', ...all] = commandLine([...execArgv, file, ...args], options);
    this.child = spawn(command, all, {
      cwd: options.cwd,
      env: { ...cleanEnvironment(), ...options.env },
      stdio: ['ignore', 'pipe', 'pipe', ...(options.ipc === true ? (['ipc'] as const) : [])],
      detached: options.detached ?? false,
    });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    // A killed process may reset its pipes instead of closing them.
    for (const output of this.#outputs) output.on('error', () => undefined);
    this.exited = this.#watch(release);
  }

  get pid(): number {
    const { pid } = this.child;
    if (pid === undefined) throw new Error('the program did not start');
    return pid;
  }

  get isRunning(): boolean {
    return this.exit === undefined;
  }

  /** The log lines printed so far. */
  get log(): LogLine[] {
    return this.stdout
      .split('\n')
      .filter((line) => line.startsWith('{') && line.endsWith('}'))
      .map((line) => JSON.parse(line) as LogLine);
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Waits for the first log line with this event. Rejects if the process exits first. */
  async logged(event: string): Promise<LogLine> {
    const describe = (): string =>
      `"${event}" in the log of ${this.pid}: ${this.stderr}${this.stdout}`;
    return until(describe, () => {
      const line = this.log.find((each) => each.event === event);
      if (line === undefined && !this.isRunning) throw new Error(`ended: ${this.stderr}`);
      return line;
    });
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL');
    await this.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }

  get #outputs(): Readable[] {
    return [this.child.stdout, this.child.stderr].filter((output) => output !== null);
  }

  /** Throws if a log line has a duplicate key, which parsing would silently drop. */
  #requireSingleKeys(): void {
    const lines = this.stdout.split('\n').filter((line) => /^{"level":.*}$/.test(line));
    const odd = lines.find((line) => JSON.stringify(JSON.parse(line)).length !== line.length);
    if (odd !== undefined) throw new Error(`a key stands twice: ${odd}`);
  }

  async #watch(release: string): Promise<Exit> {
    // The `close` event is unusable here, because it never fires after this side calls `disconnect`.
    const read = Promise.all(
      this.#outputs.map((output) => new Promise<void>((resolve) => output.once('close', resolve))),
    );
    const [code, signal] = (await once(this.child, 'exit')) as [number | null, Exit['signal']];
    await read;
    if (release === THIS_RELEASE) this.#requireSingleKeys();
    this.exit = { code, signal };
    return this.exit;
  }
}

function builtFile(program: keyof typeof PROGRAMS, release: string): string {
  const folder = join(release, PROGRAMS[program]);
  if (!existsSync(join(folder, 'dist'))) throw new Error('build first: pnpm build');
  return join(folder, `bin/${program}.js`);
}

/** Builds the command line, applying limits with `ulimit`. The shell measures file size in 512-byte blocks. */
function commandLine(
  args: readonly string[],
  { fileBytesMax, openFilesMax }: ProgramOptions,
): string[] {
  const plain = [process.execPath, ...args];
  const limits = [
    ...(fileBytesMax === undefined ? [] : [`ulimit -f ${fileBytesMax / 512}`]),
    ...(openFilesMax === undefined ? [] : [`ulimit -n ${openFilesMax}`]),
  ];
  if (limits.length === 0) return plain;
  return ['sh', '-c', [...limits, 'exec "$0" "$@"'].join(' && '), ...plain];
}

/** Variables that affect Node.js startup. Loading extra CA certificates more than doubles the startup time. */
const UNWANTED = new Set(['NODE_OPTIONS', 'NODE_EXTRA_CA_CERTS']);

/** Returns the environment without settings that may be present in the developer's shell. */
function cleanEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !name.startsWith('RRMQ_') && !UNWANTED.has(name),
    ),
  );
}
