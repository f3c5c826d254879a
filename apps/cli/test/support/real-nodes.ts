import { createServer } from 'node:net';
import { type RrmqClient, connect } from '@rrmq/client';
import { LocalNodes } from '../../src/commands/bench/local-nodes.ts';
import { type RunResult, type RunOptions, rrmq } from './shell.ts';

/**
 * Test ports stay below the ephemeral port range. Each Jest worker has its own block, because a test that loses the
 * race for a port would otherwise connect to the winner's node.
 */
const PORT_MIN = 25_000 + 1_000 * (Number(process.env['JEST_WORKER_ID'] ?? 1) % 7);
const PORT_MAX = PORT_MIN + 800;

/** Generous, because the machine may be overloaded. */
const TIMEOUT_MS = 60_000;

/** A cluster of real node processes to run the CLI against. Disposing of it kills the nodes and removes their data. */
export class RealNodes {
  readonly nodes: LocalNodes;
  readonly client: RrmqClient;

  private constructor(nodes: LocalNodes) {
    this.nodes = nodes;
    this.client = connect(nodes.urls, { timeoutMs: TIMEOUT_MS });
  }

  /** Starts `count` nodes and resolves once they have elected a leader. */
  static async start(count = 1, flags: readonly string[] = []): Promise<RealNodes> {
    for (;;) {
      const started = new RealNodes(new LocalNodes(count, await freeBase(count), flags));
      try {
        await started.#haveLeader();
        return started;
      } catch (error) {
        await started[Symbol.asyncDispose]();
        // Another test may claim a port between our check and the start of our nodes. Retry in that case.
        if (!String(error).includes('A port is already in use')) throw error;
      }
    }
  }

  async #haveLeader(): Promise<void> {
    await until('a leader', async () => {
      this.nodes.check();
      const view = await this.client.cluster.status().catch(() => undefined);
      return view?.leader ?? undefined;
    });
  }

  get url(): string {
    return this.nodes.urls.join(',');
  }

  run(args: readonly string[], around: RunOptions = {}): Promise<RunResult> {
    return rrmq(args, { url: this.url, ...around });
  }

  /** Returns the bodies of all ready messages in a topic. */
  async bodies(topic: string): Promise<unknown[]> {
    const found: unknown[] = [];
    for await (const { body } of this.client.topic(topic).peek()) found.push(body);
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.nodes.end();
  }
}

/** Polls `check` and resolves to its first result that is not `undefined`. */
export async function until<Found>(
  what: string,
  check: () => Found | undefined | Promise<Found | undefined>,
): Promise<Found> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const found = await check();
    if (found !== undefined) return found;
    if (performance.now() > deadlineMs) throw new Error(`not within ${TIMEOUT_MS} ms: ${what}`);
    await new Promise((resolve) => {
      setTimeout(resolve, 10);
    });
  }
}

/** Returns the first of `count` consecutive free ports whose peer ports (100 higher) are also free. */
export async function freeBase(count: number): Promise<number> {
  for (;;) {
    const base = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    const ports = Array.from({ length: count }, (_, i) => [base + i, base + 100 + i]).flat();
    const free = await Promise.all(ports.map((port) => isFree(port)));
    if (free.every(Boolean)) return base;
  }
}

async function isFree(port: number): Promise<boolean> {
  const probe = createServer();
  return new Promise((resolve) => {
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
}
