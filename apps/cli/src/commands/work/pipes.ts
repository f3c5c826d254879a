// Node.js connects a child with sockets, which Linux cannot reopen as /dev/stdin, /dev/stdout or /dev/stderr. Node.js has
// no call that creates a pipe, so a shell creates the pipes, and this process opens them through /proc. Named pipes would
// need a writable directory, and opening one blocks once its writer has closed it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { text } from 'node:stream/consumers';

/** Pipes per shell. Starting the shell costs as much as starting a handler, so several handlers share that cost. */
const BATCH_SIZE = 24;

/**
 * Each `hold` prints its process ID and keeps its input pipe open as descriptor 5, until the shell's own input ends. All
 * commands are built into the shell.
 */
const SCRIPT = `
hold() { exec 5<&0 >&3 3>&-; read -r pid rest </proc/self/stat; echo "$pid"; exec >&-; read -r rest <&4; }
exec 3>&1 4<&0 >/dev/null
: ${'| hold '.repeat(BATCH_SIZE)}&
exec 3>&-
wait`;

/** The descriptors of a pipe's two ends. */
export interface Pipe {
  readonly read: number;
  readonly write: number;
}

export interface StandardPipes {
  readonly stdin: Pipe;
  readonly stdout: Pipe;
  readonly stderr: Pipe;
}

/** Provides anonymous pipes on Linux. Each pipe is used once, because a background process may keep it open. */
export class PipeSupply {
  readonly #unused: Pipe[] = [];
  #refilling: Promise<void> | undefined;

  /** Rejects if this system has no `/bin/sh` or no usable `/proc`. */
  static async open(): Promise<PipeSupply> {
    const supply = new PipeSupply();
    await supply.#refill();
    return supply;
  }

  /** Returns the pipes for one process. The caller must close them. */
  async take(): Promise<StandardPipes> {
    for (;;) {
      const [stdin, stdout, stderr] = this.#unused.length < 3 ? [] : this.#unused.splice(0, 3);
      if (stdin && stdout && stderr) return { stdin, stdout, stderr };
      await (this.#refilling ??= this.#refill().finally(() => (this.#refilling = undefined)));
    }
  }

  close(): void {
    for (const pipe of this.#unused.splice(0)) closePipe(pipe);
  }

  async #refill(): Promise<void> {
    const shell = spawn('/bin/sh', ['-c', SCRIPT], {
      env: {},
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
    });
    await once(shell, 'spawn');
    try {
      const pids = (await text(shell.stdout)).match(/\d+/g) ?? [];
      if (pids.length === 0) throw new Error('the shell could not create a pipe');
      for (const pid of pids) {
        const path = `/proc/${pid}/fd/5`;
        this.#unused.push({ read: openSync(path, 'r'), write: openSync(path, 'w') });
      }
    } finally {
      shell.stdin.destroy();
    }
  }
}

export function closePipe({ read, write }: Pipe): void {
  closeSync(read);
  closeSync(write);
}
