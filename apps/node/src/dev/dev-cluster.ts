import { type ChildProcess, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import {
  type WriteStream,
  createWriteStream,
  mkdirSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import {
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_FILE_MODE,
  hideFromGit,
  makePrivate,
} from '@rrmq/raft/internal';
import { listPnpFlags } from '../embedded/plug-and-play.ts';
import { chooseHeapSettings } from '../process/heap-settings.ts';
import { SHUTDOWN_MESSAGE } from '../process/lifetime.ts';
import { SECRET_FILES_FILE } from '../storage/secret-files.ts';
import { type DevPlan, configText } from './dev-plan.ts';

/** Number of output lines to show when a node dies. */
const TAIL_LINES_MAX = 8;

/** The fields of a node's log line that the dev cluster uses. */
interface LogLine {
  readonly level: string;
  readonly event: string;
  readonly text: string;
  readonly role: string | undefined;
  readonly term: number | undefined;
}

interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

interface DevNodeOptions {
  /** The node ID as it appears in the node's log, starting at 1. */
  readonly id: number;
  readonly url: string;
  /** Command-line arguments for the node. */
  readonly args: readonly string[];
  readonly memoryBytes: number;
  /** Environment variables that the node must not inherit. */
  readonly ignored: readonly string[];
  /** File that receives the node's output. Overwritten on each run. */
  readonly logFile: string;
  readonly onLine: (node: DevNode, line: LogLine) => void;
}

/**
 * A node running in a child process. The child has a separate process group, so Ctrl-C reaches only the parent. If the
 * parent exits for any reason, the IPC channel closes and the node shuts down.
 */
export class DevNode {
  readonly id: number;
  readonly url: string;
  readonly logFile: string;
  /** Resolves when the process exits. Never rejects. */
  readonly exited: Promise<NodeExit>;
  role = 'follower';
  term = 0;
  exit: NodeExit | undefined;
  readonly #child: ChildProcess;
  readonly #log: WriteStream;
  readonly #onLine: DevNodeOptions['onLine'];
  readonly #tail: string[] = [];

  constructor({ id, url, args, memoryBytes, ignored, logFile, onLine }: DevNodeOptions) {
    this.id = id;
    this.url = url;
    this.logFile = logFile;
    this.#onLine = onLine;
    this.#log = createWriteStream(logFile, { mode: PRIVATE_FILE_MODE });
    this.#log.on('error', () => undefined); // Ignore write errors. If the disk is full, the node itself reports a clearer error.
    const program = process.argv[1] ?? '';
    const { v8Flags, env } = chooseHeapSettings(memoryBytes);
    // A node treats an empty variable as unset.
    const cleared = Object.fromEntries(ignored.map((name) => [name, '']));
    this.#child = spawn(process.execPath, [...listPnpFlags(), ...v8Flags, program, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true,
      // Local nodes don't need extra CA certificates. Loading the certificates would more than double the startup time.
      env: { ...env, ...cleared, NODE_EXTRA_CA_CERTS: '', RRMQ_MEMORY_BYTES: String(memoryBytes) },
    });
    this.exited = this.#watchExit();
    this.#read(this.#child.stdout);
    this.#read(this.#child.stderr);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** The last lines of the node's output. */
  get tail(): readonly string[] {
    return this.#tail;
  }

  /** Asks the node to shut down. Sending fails only if the node is already exiting. */
  stop(): void {
    if (this.#child.connected) this.#child.send(SHUTDOWN_MESSAGE, () => undefined);
  }

  kill(): void {
    if (this.exit === undefined) this.#child.kill('SIGKILL');
  }

  #read(output: Readable | null): void {
    if (output === null) return;
    // A killed node may reset its pipes instead of closing them. That must not crash the dev cluster.
    output.on('error', () => undefined);
    createInterface({ input: output }).on('line', (line) => this.#handleOutput(line));
  }

  #handleOutput(text: string): void {
    this.#log.write(`${text}\n`);
    const line = parseLine(text);
    this.#tail.push(line === undefined ? text : `${line.level} ${line.text}`);
    if (this.#tail.length > TAIL_LINES_MAX) this.#tail.shift();
    if (line === undefined) return;
    this.role = line.role ?? this.role;
    this.term = line.term ?? this.term;
    this.#onLine(this, line);
  }

  async #watchExit(): Promise<NodeExit> {
    const ended = new EventEmitter();
    this.#child.once('error', (error) => {
      this.#tail.push(String(error));
      ended.emit('end', { code: 1, signal: null });
    });
    // Unlike 'exit', 'close' fires after all output has been read.
    this.#child.once('close', (code, signal) => ended.emit('end', { code, signal }));
    const [exit] = (await once(ended, 'end')) as [NodeExit];
    this.exit = exit;
    this.#log.end();
    return exit;
  }
}

/** Parses a JSON log line. Returns `undefined` for any other output. */
function parseLine(text: string): LogLine | undefined {
  try {
    const fields = JSON.parse(text) as Readonly<Record<string, unknown>>;
    const { level, event, msg, role, term } = fields;
    return {
      level: String(level),
      event: String(event),
      text: String(msg),
      role: typeof role === 'string' ? role : undefined,
      term: typeof term === 'number' ? term : undefined,
    };
  } catch {
    return undefined;
  }
}

/** How long to wait for nodes to stop before sending SIGKILL. Nodes enforce their own shutdown deadline of 4 seconds. */
const STOP_MS_MAX = 6_000;

interface ClusterHandlers {
  /** Called when a node starts listening. */
  onListening(): void;
  /** Called when a node becomes leader. */
  onLeader(node: DevNode): void;
  /** Called when a node logs a warning or an error. */
  onWarning(node: DevNode, line: LogLine): void;
  /** Called when a node exits unexpectedly. */
  onDeath(node: DevNode): void;
}

/** Manages the node processes of a local cluster. */
export class DevCluster {
  readonly nodes: readonly DevNode[];
  readonly #handlers: ClusterHandlers;
  readonly #notListening: Set<DevNode>;
  #stopping = false;

  /** Starts all nodes. */
  constructor(plan: DevPlan, handlers: ClusterHandlers) {
    this.#handlers = handlers;
    const config = join(plan.folder, 'config.json');
    mkdirSync(plan.folder, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
    hideFromGit(plan.folder, ['*']);
    makePrivate(plan.folder, ['config.json', 'node-[0-9]*']);
    writeFileSync(config, configText(plan), { mode: PRIVATE_FILE_MODE });
    this.nodes = plan.addresses.map(({ ip, port }, index) => {
      const id = index + 1;
      const directory = dataDirectory(plan, index);
      // Disposable data needs no reserve, but a stored directory can contain one of 64 MiB.
      rmSync(join(directory, 'ballast'), { force: true });
      // A node would otherwise keep using, or demand, the secrets of an earlier environment.
      rmSync(join(directory, SECRET_FILES_FILE), { force: true });
      return new DevNode({
        id,
        url: `http://${ip}:${port}`,
        args: [
          config,
          String(index),
          '--data-dir',
          directory,
          '--log-format',
          'json',
          '--disposable',
        ],
        memoryBytes: plan.memoryBytes,
        ignored: plan.variables.ignored,
        logFile: `${directory}.log`,
        onLine: (node, line) => this.#handleLogLine(node, line),
      });
    });
    this.#notListening = new Set(this.nodes);
    for (const node of this.nodes) void this.#watch(node);
  }

  /** The running leader with the highest term, according to the nodes' logs. */
  get leader(): DevNode | undefined {
    return this.nodes
      .filter(({ role, exit }) => role === 'leader' && exit === undefined)
      .toSorted((a, b) => b.term - a.term)[0];
  }

  /** Whether all nodes are listening and a leader has been elected. */
  get isUp(): boolean {
    return this.#notListening.size === 0 && this.leader !== undefined;
  }

  /** Asks all nodes to shut down, and kills any that do not exit in time. */
  async stop(): Promise<void> {
    this.#stopping = true;
    for (const node of this.nodes) node.stop();
    const timer = setTimeout(() => this.kill(), STOP_MS_MAX);
    await Promise.all(this.nodes.map(({ exited }) => exited));
    clearTimeout(timer);
  }

  /** Kills all nodes immediately. */
  kill(): void {
    this.#stopping = true;
    for (const node of this.nodes) node.kill();
  }

  #handleLogLine(node: DevNode, line: LogLine): void {
    if (this.#stopping) return;
    if (line.event === 'listening') {
      this.#notListening.delete(node);
      this.#handlers.onListening();
    }
    if (line.event === 'role-changed' && line.role === 'leader') this.#handlers.onLeader(node);
    if (['warn', 'error', 'fatal'].includes(line.level)) this.#handlers.onWarning(node, line);
  }

  async #watch(node: DevNode): Promise<void> {
    await node.exited;
    if (!this.#stopping) this.#handlers.onDeath(node);
  }
}

/** Returns whether a previous run left data behind. */
export function hasData(plan: DevPlan): boolean {
  try {
    return readdirSync(dataDirectory(plan, 0)).length > 0;
  } catch {
    return false;
  }
}

function dataDirectory({ folder }: DevPlan, index: number): string {
  return join(folder, `node-${index + 1}`);
}
