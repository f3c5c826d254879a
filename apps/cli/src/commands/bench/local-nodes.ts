import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Failure } from '../../failure.ts';
import { isolateFromCtrlC } from '../../platform.ts';
import { nodeProgram } from '../local/dev.ts';

/** Offset from a node's client port to its peer port. */
const PEER_OFFSET = 100;

/**
 * The server variables that tune a measurement. Others, such as a backup location or a webhook, are
 * meant for a real server.
 */
const TUNING_VARIABLES: ReadonlySet<string> = new Set([
  'RRMQ_HEARTBEAT_MS',
  'RRMQ_ELECTION_TIMEOUT_MS',
  'RRMQ_MEMORY_BYTES',
  'RRMQ_RESERVE_BYTES',
]);

const isInherited = (variable: string): boolean =>
  !/^RRMQ_/i.test(variable) || TUNING_VARIABLES.has(variable);

/** A disposable cluster on this machine. Its data is kept in a temporary directory that `end` removes. */
export class LocalNodes {
  readonly urls: readonly string[];
  readonly #directory = mkdtempSync(join(tmpdir(), 'rrmq-nodes-'));
  readonly #config = join(this.#directory, 'config.json');
  readonly #nodes: ChildProcess[] = [];

  constructor(count: number, basePort: number) {
    const ports = Array.from({ length: count }, (_, index) => basePort + index);
    const addresses = ports.map((port) => ({
      ip: '127.0.0.1',
      port,
      internal_port: port + PEER_OFFSET,
    }));
    writeFileSync(this.#config, JSON.stringify({ addresses }));
    this.urls = ports.map((port) => `http://127.0.0.1:${port}`);
    for (const index of ports.keys()) this.start(index);
  }

  /** Starts or restarts a node. When this process exits, the IPC channel closes and the node exits too. */
  start(index: number): void {
    const data = join(this.#directory, `node-${index}`);
    const args = [...nodeProgram(), this.#config, String(index), '--data-dir', data];
    this.#nodes[index] = spawn(process.execPath, args, {
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      cwd: this.#directory,
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => isInherited(name))),
      ...isolateFromCtrlC(),
    });
  }

  /** @throws {Failure} if a node has exited without being killed. */
  check(): void {
    const ended = this.#nodes.find(({ exitCode }) => exitCode !== null);
    if (ended === undefined) return;
    const isPortTaken = ended.exitCode === 3;
    const what = isPortTaken
      ? `A port is already in use. The nodes listen on ${this.urls.join(', ')}, and use each port number plus ${PEER_OFFSET} for peer traffic.`
      : `A node of the temporary cluster exited with code ${ended.exitCode}.`;
    const hint = isPortTaken
      ? 'Choose different ports with --base-port.'
      : 'Run `rrmq dev` to see why a local node fails to start.';
    throw new Failure(what, hint);
  }

  /** Kills a node with SIGKILL, so that it has no chance to transfer leadership. */
  async kill(index: number): Promise<void> {
    const node = this.#nodes[index];
    if (node === undefined || node.exitCode !== null || node.signalCode !== null) return;
    const ended = once(node, 'exit');
    node.kill('SIGKILL');
    await ended;
  }

  /** Kills all nodes and removes their data. */
  async end(): Promise<void> {
    await Promise.all(this.#nodes.map((_node, index) => this.kill(index)));
    // Windows keeps the files of a process locked for a moment after it ends.
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 10 });
  }
}
