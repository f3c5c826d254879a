import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';

export const hasRedis = spawnSync('redis-server', ['--version']).status === 0;

/** Starts a Redis server that listens only on loopback and stores nothing on disk. */
export async function startRedis(): Promise<AsyncDisposable & { readonly port: number }> {
  const [port = 0] = await freePorts(1);
  const folder = new TempFolder();
  const args = ['--bind', '127.0.0.1', '--port', String(port), '--save', ''];
  const server = spawn('redis-server', args, { cwd: folder.path });
  const exited = once(server, 'exit');
  let log = '';
  server.stdout.setEncoding('utf8').on('data', (text: string) => (log += text));
  const stop = async (): Promise<void> => {
    server.kill('SIGKILL');
    await exited;
    folder[Symbol.dispose]();
  };
  try {
    await until('Redis starts', () => log.includes('Ready to accept connections'));
  } catch (error) {
    await stop();
    throw new Error(`Redis did not start: ${log}`, { cause: error });
  }
  return { port, [Symbol.asyncDispose]: stop };
}
