// A call to a stalled network mount can block for hours. In this process, it would occupy a thread
// that syncs the log, and Node.js would wait for that thread before it exits.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { LocationError, STALL_MS } from '@rrmq/backups';
import { findOwnExecutable } from '../process/own-executable.ts';

/** Source code of the child. It collects each chunk at once, because V8 would keep 64 MiB of them. */
const PROGRAM = `
process.title = 'rrmq-node: backup writer';
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
const fs = require('node:fs');
process.on('message', ([name, args]) => {
  gc({ type: 'minor' });
  try {
    process.send({ value: fs[name + 'Sync'](...args) });
  } catch ({ message, code, errno }) {
    process.send({ error: { message, code, errno } });
  }
});
`;

/** The functions of `node:fs` that backups need, without their suffix `Sync`. */
interface FileCalls {
  close(fd: number): void;
  fsync(fd: number): void;
  mkdir(path: string, options: { recursive: true; mode: number }): void;
  open(path: string, flags: string, mode?: number): number;
  readdir(path: string): string[];
  realpath(path: string): string;
  rename(from: string, to: string): void;
  rm(path: string, options: { force: true }): void;
  stat(path: string): { dev: number };
  statfs(path: string): { bavail: number; blocks: number; bsize: number };
  writeFile(fd: number, bytes: Uint8Array): void;
}

/** Not even SIGKILL ends a child that waits for a frozen file system, so retries must not add more. */
const CHILDREN_MAX = 3;
const children = new Set<ChildProcess>();

/** Makes file system calls in a child process, one at a time. */
export class FileProcess implements Disposable {
  readonly #child: ChildProcess;
  readonly #stallMs: number;
  readonly #ending = new AbortController();
  readonly #kill = (): void => void this.#child.kill('SIGKILL');

  constructor(stallMs = STALL_MS) {
    if (children.size >= CHILDREN_MAX)
      throw new LocationError('The backup directory still blocks the earlier attempts.');
    this.#stallMs = stallMs;
    this.#child = spawn(findOwnExecutable(), ['--expose-gc', '--eval', PROGRAM], {
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      serialization: 'advanced',
      windowsHide: true,
      env: { ...process.env, NODE_OPTIONS: '', NODE_EXTRA_CA_CERTS: '' },
    });
    this.#child.on('error', ({ message }) => this.#lose(`has failed (${message})`));
    this.#child.on('exit', () => this.#lose('has exited'));
    this.#child.on('exit', () => children.delete(this.#child));
    if (this.#child.pid !== undefined) children.add(this.#child);
    process.on('exit', this.#kill);
  }

  /** After a call has stalled, every later call fails at once. */
  async call<Name extends keyof FileCalls>(
    name: Name,
    ...args: Parameters<FileCalls[Name]>
  ): Promise<ReturnType<FileCalls[Name]>> {
    const { signal } = this.#ending;
    signal.throwIfAborted();
    const silence = `the file system did not respond for ${this.#stallMs / 1000} seconds`;
    const timer = setTimeout(() => this.#end(silence), this.#stallMs);
    try {
      this.#child.send([name, args]);
      const [{ value, error }] = (await once(this.#child, 'message', { signal })) as [
        { value: ReturnType<FileCalls[Name]>; error?: { message: string } },
      ];
      if (error !== undefined) throw Object.assign(new Error(error.message), error);
      return value;
    } catch (error) {
      signal.throwIfAborted();
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#kill);
    this.#kill();
  }

  #lose(how: string): void {
    const reason = `the process that writes the backup ${how}`;
    if (existsSync(process.execPath)) return this.#end(reason);
    // Even on Linux, the binary cannot start without the shared libraries of its installation.
    const advice = `Restart the server, because ${process.execPath} has been removed`;
    return this.#end(`${reason}. ${advice}`);
  }

  #end(reason: string): void {
    this.#ending.abort(new Error(reason));
    this.#kill();
  }
}
