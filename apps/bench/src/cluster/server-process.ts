import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { times } from '../figures.ts';
import type { Run } from '../run.ts';
import { poll, WAIT_MS_MAX, within } from '../waiting.ts';

/** A process that listens on a loopback port. */
interface Listener {
  readonly pid: number;
  readonly port: number;
}

/** The processes of a system under test, with the leader first. */
export type Members = readonly [Listener, ...Listener[]];

/** The user and group that a process runs as. */
export interface User {
  readonly uid: number;
  readonly gid: number;
}

export interface ServerSettings {
  /** Used to name the server's log file and data directory. */
  readonly name: string;
  /** Returns the program and its arguments. Called on every start. */
  readonly command: () => readonly string[];
  readonly directory: string;
  readonly env: NodeJS.ProcessEnv;
  /** Loopback port for client connections. */
  readonly port: number;
  /** Defaults to the current user. */
  readonly user?: User | undefined;
}

/** Time allowed for a process to exit after SIGTERM. A node first transfers leadership. */
const STOP_MS_MAX = 8000;
const LOG_TAIL_CHARS = 2000;

/**
 * A restartable child process that runs an RRMQ node or another system's server. The process is killed when the run
 * ends.
 */
export class ServerProcess {
  readonly name: string;
  readonly port: number;
  readonly url: string;
  readonly #run: Run;
  readonly #settings: ServerSettings;
  readonly #logFile: string;
  #child: ChildProcess | undefined;
  #exited: Promise<unknown> = Promise.resolve();

  constructor(run: Run, settings: ServerSettings) {
    this.name = settings.name;
    this.port = settings.port;
    this.url = urlOf(settings.port);
    this.#run = run;
    this.#settings = settings;
    this.#logFile = join(settings.directory, `${settings.name}.log`);
    run.defer(() => this.kill());
  }

  get isRunning(): boolean {
    const child = this.#child;
    return child?.pid !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** @throws {Error} If the process is not running. The error message includes the end of the process's log. */
  get pid(): number {
    const pid = this.isRunning ? this.#child?.pid : undefined;
    if (pid === undefined)
      throw new Error(`Server "${this.name}" is not running. ${this.#logTail()}`);
    return pid;
  }

  /** Returns everything that the server has printed, across restarts. */
  readLog(): string {
    return readFileSync(this.#logFile, 'utf8');
  }

  /** Spawns the process immediately and resolves once its port accepts connections. */
  async start(everyMs = 5): Promise<void> {
    if (this.#run.hasEnded)
      throw new Error(`Cannot start "${this.name}" because the benchmark has ended.`);
    const { command, directory, env, user } = this.#settings;
    const [program = '', ...args] = command();
    const log = openSync(this.#logFile, 'a');
    this.#child = spawn(program, args, {
      cwd: directory,
      env,
      ...user,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.#exited = once(this.#child, 'exit').catch(() => undefined);
    const check = () => this.pid > 0 && acceptsConnections(this.port);
    await poll(`"${this.name}" to accept connections`, check, {
      everyMs,
      explain: () => this.#logTail(),
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Sends SIGKILL immediately and resolves once the process has exited. */
  async kill(): Promise<void> {
    this.signal('SIGKILL');
    await this.#exited;
  }

  /** Sends a signal, followed by SIGKILL after a timeout. Returns whether the process exited with code 0. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<boolean> {
    this.signal(signal);
    await within(STOP_MS_MAX, `"${this.name}" to exit`, this.#exited).catch(() => this.kill());
    return this.#child?.exitCode === 0;
  }

  #logTail(): string {
    return `Its log ends with:\n${this.readLog().slice(-LOG_TAIL_CHARS)}`;
  }
}

export const urlOf = (port: number): string => `http://127.0.0.1:${port}`;

/** Moves the leader to the front of the list and keeps the other members in order. */
export function leaderFirst<Member>(
  members: readonly Member[],
  leader: Member,
): [Member, ...Member[]] {
  return [leader, ...members.filter((member) => member !== leader)];
}

function acceptsConnections(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('error', () => resolve(false));
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

/** Starts listening on a loopback port (any free port by default) and returns the port. */
export async function listen(server: Server, port = 0): Promise<number> {
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/**
 * Range of ports for the servers. This range is below the ephemeral port range, so that an outgoing connection cannot
 * take a node's port during a restart.
 */
const PORT_RANGE = [10_000, 30_000] as const;

/** Finds a free client port and a free peer port for each of `count` servers. */
export async function findFreePorts(count: number) {
  const held: Server[] = [];
  const tryOne = () => {
    const server = createServer();
    held.push(server);
    return listen(server, randomInt(...PORT_RANGE)).catch(() => undefined);
  };
  const find = () => poll('a free port', tryOne);
  const found = await Promise.all(
    times(count, async () => ({ port: await find(), peerPort: await find() })),
  );
  await Promise.all(held.map((server) => new Promise((closed) => server.close(closed))));
  return found;
}

/** Runs a program and returns its standard output. Rejects unless the program exits with code 0. */
export async function outputOf(
  program: string,
  args: readonly string[],
  env = process.env,
  user?: User,
) {
  return (await promisify(execFile)(program, args, { env, ...user, timeout: WAIT_MS_MAX })).stdout;
}
