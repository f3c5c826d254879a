import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { Readable, Writable } from 'node:stream';
import { reasonOf } from '../../io.ts';
import { nodeProgram } from '../local/dev.ts';
import type { ScratchDirectory } from './scratch-directories.ts';

const OOM_SCORE_ADJ_MAX = 1000;

export interface ScratchExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** Why the process failed, if it did. */
  readonly reason: string;
}

/**
 * Runs a hidden command of `rrmq-node` in a scratch directory. When its standard input ends, the
 * process removes that directory and exits, so nothing stays behind even if this program is killed.
 */
export class ScratchProcess {
  /** Resolves once the process has ended and its directory is gone. */
  readonly ended: Promise<ScratchExit>;
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #output = '';
  #onOutput: (() => void) | undefined;

  constructor(command: string, { path }: ScratchDirectory, flags: readonly string[] = []) {
    this.ended = this.#run([command, path, ...flags])
      .catch((error: unknown) => ({ code: null, signal: null, reason: reasonOf(error) }))
      // Windows keeps the files of a process locked for a moment after it ends.
      .finally(() => rm(path, { recursive: true, force: true, maxRetries: 10 }));
  }

  /** The standard input of the process, while it accepts data. */
  get input(): Writable | undefined {
    return this.#child?.stdin.writable ? this.#child.stdin : undefined;
  }

  /** Takes the first line of the output. Resolves to `undefined` if the process ends without one. */
  readLine(): Promise<string | undefined> {
    const line = new Promise<string>((resolve) => {
      this.#onOutput = () => {
        const end = this.#output.indexOf('\n');
        if (end === -1) return;
        resolve(this.#output.slice(0, end));
        this.#output = this.#output.slice(end + 1);
        this.#onOutput = undefined;
      };
      this.#onOutput();
    });
    return Promise.race([line, this.ended.then(() => undefined)]);
  }

  kill(): void {
    this.#child?.kill();
  }

  async #run(args: readonly string[]): Promise<ScratchExit> {
    const child = spawn(process.execPath, [...nodeProgram(), ...args], {
      stdio: ['pipe', 'pipe', 'ignore'],
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !isSetting(name))),
      // The process must outlive a signal to this process group, so that it can clean up.
      detached: true,
      windowsHide: true,
    });
    this.#child = child;
    if (child.pid !== undefined) offerToOomKiller(child.pid);
    child.stdin.on('error', () => undefined);
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.#output += text;
      this.#onOutput?.();
    });
    await new Promise((resolve, reject) => child.on('close', resolve).on('error', reject));
    const { exitCode: code, signalCode: signal } = child;
    const reason = this.#output || `rrmq-node exited with ${signal ?? `code ${code}`}`;
    return { code, signal, reason };
  }
}

const isSetting = (variable: string): boolean => /^(?:RRMQ|AWS)_/i.test(variable);

/** Asks Linux to kill this process first if memory runs out. It would otherwise pick the largest one, the server. */
function offerToOomKiller(pid: number): void {
  if (process.platform !== 'linux') return;
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, String(OOM_SCORE_ADJ_MAX));
  } catch {
    // A sandbox can hide the file or make it read-only, and the check works without it.
  }
}
