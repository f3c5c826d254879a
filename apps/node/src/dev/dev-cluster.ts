import { type ChildProcess, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import {
  type WriteStream,
  createWriteStream,
  mkdirSync,
  readdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { readManifest } from '../manifest.ts';
import { type DevPlan, configText } from './dev-plan.ts';

/** Lines of output kept for the words about a node that died. */
const TAIL_LINES_MAX = 8;

/** One line of a node's log, as far as it matters here. */
interface LogLine {
  readonly level: string;
  readonly event: string;
  readonly text: string;
  readonly role: string | undefined;
  readonly term: number | undefined;
}

/** How a node's process ended. */
interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

interface DevNodeOptions {
  /** The node's id as in its own log, from 1. */
  readonly id: number;
  readonly url: string;
  /** Arguments of the program. */
  readonly args: readonly string[];
  /** Takes the node's output; made anew. */
  readonly logFile: string;
  readonly onLine: (node: DevNode, line: LogLine) => void;
}

/**
 * A node in a process of its own. It is not in our process group, so that Ctrl-C reaches us alone; when we are gone in
 * whatever way, it sees its IPC channel close and stops.
 */
export class DevNode {
  readonly id: number;
  readonly url: string;
  readonly logFile: string;
  /** Resolves when the process is over; never rejects. */
  readonly exited: Promise<NodeExit>;
  role = 'follower';
  term = 0;
  exit: NodeExit | undefined;
  readonly #child: ChildProcess;
  readonly #log: WriteStream;
  readonly #onLine: DevNodeOptions['onLine'];
  readonly #tail: string[] = [];

  constructor({ id, url, args, logFile, onLine }: DevNodeOptions) {
    this.id = id;
    this.url = url;
    this.logFile = logFile;
    this.#onLine = onLine;
    this.#log = createWriteStream(logFile);
    this.#log.on('error', () => undefined); // a full disk ends the node itself, with better words
    const program = process.argv[1] ?? '';
    this.#child = spawn(process.execPath, [...readManifest().v8Flags, program, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true,
      // Node.js would read these certificates at each start, which takes longer than the rest of it, and nobody needs them.
      env: { ...process.env, NODE_EXTRA_CA_CERTS: '' },
    });
    this.exited = this.#watchExit();
    this.#read(this.#child.stdout);
    this.#read(this.#child.stderr);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** The last lines of its output. */
  get tail(): readonly string[] {
    return this.#tail;
  }

  kill(signal: NodeJS.Signals): void {
    if (this.exit === undefined) this.#child.kill(signal);
  }

  #read(output: Readable | null): void {
    if (output === null) return;
    // A node that is killed may reset its pipes in place of ending them; the others go on.
    output.on('error', () => undefined);
    createInterface({ input: output }).on('line', (line) => this.#take(line));
  }

  #take(text: string): void {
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
    // 'close' comes after the last output was read.
    this.#child.once('close', (code, signal) => ended.emit('end', { code, signal }));
    const [exit] = (await once(ended, 'end')) as [NodeExit];
    this.exit = exit;
    this.#log.end();
    return exit;
  }
}

/** `undefined` for what is no line of the log. */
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

/** Nodes stop within 4 s by themselves. */
const STOP_MS_MAX = 6_000;

interface ClusterHandlers {
  /** A node listens. */
  listened(): void;
  /** A node took the lead. */
  led(node: DevNode): void;
  /** A node logged a warning or worse. */
  complained(node: DevNode, line: LogLine): void;
  /** A node ended though nobody told it to. */
  died(node: DevNode): void;
}

/** The processes of a local cluster. */
export class DevCluster {
  readonly nodes: readonly DevNode[];
  readonly #handlers: ClusterHandlers;
  readonly #unheard: Set<DevNode>;
  #stopping = false;

  /** Starts all nodes. */
  constructor(plan: DevPlan, handlers: ClusterHandlers) {
    this.#handlers = handlers;
    const config = join(plan.folder, 'config.json');
    mkdirSync(plan.folder, { recursive: true });
    writeFileSync(config, configText(plan));
    this.nodes = plan.addresses.map(({ ip, port }, index) => {
      const id = index + 1;
      const directory = dataDirectory(plan, index);
      return new DevNode({
        id,
        url: `http://${ip}:${port}`,
        args: [config, String(index), '--data-dir', directory, '--log-format', 'json'],
        logFile: `${directory}.log`,
        onLine: (node, line) => this.#heard(node, line),
      });
    });
    this.#unheard = new Set(this.nodes);
    for (const node of this.nodes) void this.#watch(node);
  }

  /** The node that leads with the highest term, as far as the nodes said. */
  get leader(): DevNode | undefined {
    return this.nodes
      .filter(({ role, exit }) => role === 'leader' && exit === undefined)
      .toSorted((a, b) => b.term - a.term)[0];
  }

  /** All nodes listen and one of them leads. */
  get isUp(): boolean {
    return this.#unheard.size === 0 && this.leader !== undefined;
  }

  /** Tells all nodes to stop; those that do not are killed. */
  async stop(): Promise<void> {
    this.#stopping = true;
    for (const node of this.nodes) node.kill('SIGTERM');
    const timer = setTimeout(() => this.kill(), STOP_MS_MAX);
    await Promise.all(this.nodes.map(({ exited }) => exited));
    clearTimeout(timer);
  }

  /** Ends all nodes at once. */
  kill(): void {
    this.#stopping = true;
    for (const node of this.nodes) node.kill('SIGKILL');
  }

  #heard(node: DevNode, line: LogLine): void {
    if (this.#stopping) return;
    if (line.event === 'listening') {
      this.#unheard.delete(node);
      this.#handlers.listened();
    }
    if (line.event === 'role-changed' && line.role === 'leader') this.#handlers.led(node);
    if (['warn', 'error', 'fatal'].includes(line.level)) this.#handlers.complained(node, line);
  }

  async #watch(node: DevNode): Promise<void> {
    await node.exited;
    if (!this.#stopping) this.#handlers.died(node);
  }
}

/** Whether an earlier run left data. */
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
