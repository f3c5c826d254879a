import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import type { TempFolder } from '@rrmq/test-support/temp-folder';
import { SMALL_BUDGET } from '@rrmq/test-support/test-cluster';

/** A node started without a config file, with a separate data directory. Disposing of it kills the process. */
export class JoinedNode {
  readonly directory: string;
  /** The member ID, or 0 until the node is listening. */
  id = 0;
  url = '';
  readonly #cwd: string;
  #program: Program | undefined;

  constructor(folder: TempFolder, name: string) {
    this.directory = folder.file(name);
    this.#cwd = folder.path;
  }

  get program(): Program {
    if (this.#program === undefined) throw new Error('the node was never started');
    return this.#program;
  }

  /** Starts or restarts the node without waiting for it to listen. */
  spawn(flags: readonly string[] = [], env: Readonly<Record<string, string>> = {}): Program {
    const args = ['--data-dir', this.directory, '--log-format', 'json', ...flags];
    this.#program = new Program(args, { cwd: this.#cwd, env: { ...SMALL_BUDGET, ...env } });
    return this.#program;
  }

  /**
   * Joins through `url` and resolves once the node is listening. It uses ports that other tests won't take while it is
   * down.
   */
  async join(url: string, flags: readonly string[] = []): Promise<void> {
    const [port, internal] = await freePorts(2);
    const ports = ['--port', String(port), '--internal-port', String(internal)];
    await this.start(['--join', url, ...ports, ...flags]);
  }

  /** Like `spawn`, but resolves once the node is listening. */
  async start(flags: readonly string[] = []): Promise<void> {
    const { node, ip, port } = await this.spawn(flags).logged('listening');
    this.id = Number(node);
    this.url = `http://${String(ip)}:${String(port)}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program?.kill();
  }
}
