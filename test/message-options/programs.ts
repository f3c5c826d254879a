// Connects the SDK, the CLI and the dashboard to a node. All four run in the test's process.
import { once } from 'node:events';
import { type AddressInfo, type Socket, createServer } from 'node:net';
import { Readable, Writable } from 'node:stream';
import { ADMIN_TOKEN, startSimulatedNode } from '@rrmq/test-support/simulated-node';
import { run } from '../../apps/cli/src/program.ts';
import { type RrmqClient, connect } from '../../packages/client/src/index.ts';
import { Dashboard } from './dashboard.ts';

export interface Programs {
  readonly client: RrmqClient;
  readonly dashboard: Dashboard;
  /** Runs the CLI, and resolves to its standard output. Rejects if the command fails. */
  readonly rrmq: (args: readonly string[], stdin?: string) => Promise<string>;
  /** Sends a request to `/v1`, and resolves to the response body. Rejects if the request fails. */
  readonly http: (path: string, init?: RequestInit) => Promise<string>;
  /** The errors that the node has logged. */
  readonly errors: string[];
  readonly stop: () => Promise<void>;
}

export async function startPrograms(): Promise<Programs> {
  const listener = createServer({ noDelay: true }).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { address: ip, port } = listener.address() as AddressInfo;
  const url = `http://${ip}:${port}`;
  const errors: string[] = [];
  const node = await startSimulatedNode((line) => errors.push(line), {
    ip,
    port,
    internalPort: port,
  });
  const sockets = new Set<Socket>();
  listener.on('connection', (socket) => {
    sockets.add(socket);
    node.accept(socket);
  });
  const client = connect(url);
  return {
    client,
    dashboard: new Dashboard(url),
    rrmq: (args, stdin = '') => runCli(url, args, stdin),
    async http(path, init) {
      const response = await fetch(`${url}/v1/${path}`, init);
      if (!response.ok) throw new Error(await response.text());
      return response.text();
    },
    errors,
    async stop() {
      await client.close();
      node.close();
      listener.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

class Captured extends Writable {
  text = '';

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}

async function runCli(url: string, args: readonly string[], stdin: string): Promise<string> {
  const stdout = new Captured();
  const stderr = new Captured();
  const { signal } = new AbortController();
  const io = {
    stdin: Readable.from([Buffer.from(stdin)]),
    stdout,
    stderr,
    env: { RRMQ_URL: url, RRMQ_TOKEN: ADMIN_TOKEN },
    isTerminal: { stdin: false, stdout: false, stderr: false },
    stdinBytes: undefined,
    size: () => ({ columns: 80, rows: 24 }),
    setRawMode: () => undefined,
    stop: signal,
    stopNow: signal,
    delayExit: () => undefined,
  };
  if ((await run(args, io, '0.0.0')) !== 0) throw new Error(stderr.text);
  return stdout.text;
}
