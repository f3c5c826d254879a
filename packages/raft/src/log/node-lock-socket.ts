// The kernel-enforced part of the directory lock. The holder listens on a Unix socket in the directory, or on a named
// pipe on Windows. The kernel closes the socket when the holder exits, and any container that mounts the directory can
// connect to it.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import * as path from 'node:path';
import { DirectoryReplaced, codeOf, isDiskFull, isOutOfDescriptors } from './errors.ts';

export const SOCKET_NAME = /^lock-[\da-f]{12}\.sock$/;

/** The macOS limit, which is lower than that of Linux. Node.js silently truncates a longer socket path. */
const SOCKET_PATH_BYTES_MAX = 103;

export interface LockSocket {
  /** File name of the socket in the locked directory. */
  readonly name: string;
  close(): Promise<void>;
}

const randomId = (): string => randomBytes(6).toString('hex');

/** Listens on a new socket in the directory. Returns `undefined` if the file system does not support sockets. */
export async function openLockSocket(
  directory: string,
  check: () => void,
): Promise<LockSocket | undefined> {
  const name = `lock-${randomId()}.sock`;
  const server = createServer((connection) => connection.destroy()).unref();
  try {
    await withAddress(directory, name, async (address) => {
      // A process that runs as another user must also be able to check the lock. Cluster workers must not share it.
      server.listen({ path: address, writableAll: true, exclusive: true });
      await once(server, 'listening');
    });
  } catch (error) {
    if (isDiskFull(error) || isOutOfDescriptors(error)) throw error;
    return undefined;
  }
  // A failure to accept a connection does not affect the lock.
  server.on('error', () => undefined);
  const close = async (): Promise<void> => {
    try {
      check();
    } catch (error) {
      // Closing deletes the socket by its path, which a copy of the directory has too.
      if (error instanceof DirectoryReplaced) return;
    }
    await once(server.close(), 'close');
    await fs.rm(path.join(directory, name), { force: true });
  };
  return { name, close };
}

/**
 * Checks whether a process is listening on the socket. The kernel completes the connection even if that process has
 * stalled. An unexpected error counts as listening, because only a closed or missing socket proves that it has exited.
 */
export async function isListening(directory: string, name: string): Promise<boolean> {
  return withAddress(directory, name, async (address) => {
    const connection = connect(address);
    try {
      await once(connection, 'connect');
      return true;
    } catch (error) {
      return codeOf(error) !== 'ECONNREFUSED' && codeOf(error) !== 'ENOENT';
    } finally {
      connection.destroy();
    }
  });
}

/** Calls `use` with the socket's address. A path that is too long is shortened with a temporary symbolic link. */
async function withAddress<T>(
  directory: string,
  name: string,
  use: (address: string) => Promise<T>,
): Promise<T> {
  if (process.platform === 'win32') return use(`\\\\.\\pipe\\rrmq-${name}`);
  const address = path.resolve(directory, name);
  if (Buffer.byteLength(address) <= SOCKET_PATH_BYTES_MAX) return use(address);
  // TMPDIR is not used because it can be too long as well.
  const link = `/tmp/rrmq-${randomId()}`;
  await fs.symlink(path.resolve(directory), link);
  try {
    return await use(path.join(link, name));
  } finally {
    await fs.rm(link, { force: true });
  }
}
