import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { type ScratchReport, parseReport } from '@rrmq/backups';
import { reasonOf } from '../../io.ts';
import { nodeProgram } from '../local/dev.ts';
import type { ScratchDirectory } from './scratch-directory.ts';

const OOM_SCORE_ADJ_MAX = 1000;

export type ServerAddress = Extract<ScratchReport, { kind: 'serving' }>;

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
  /** Resolves to the address that a server reports, or to `undefined` if the process ends first. */
  readonly address: Promise<ServerAddress | undefined>;
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #failure: string | undefined;
  #onServing: ((address: ServerAddress) => void) | undefined;

  constructor(command: string, { path }: ScratchDirectory, flags: readonly string[] = []) {
    this.ended = this.#run([command, path, ...flags])
      .catch((error: unknown) => ({ code: null, signal: null, reason: reasonOf(error) }))
      // Windows keeps the files of a process locked for a moment after it ends.
      .finally(() => rm(path, { recursive: true, force: true, maxRetries: 10 }));
    this.address = new Promise((resolve) => {
      this.#onServing = resolve;
      const end = (): void => resolve(undefined);
      this.ended.then(end, end);
    });
  }

  /** The standard input of the process, while it accepts data. */
  get input(): Writable | undefined {
    return this.#child?.stdin.writable ? this.#child.stdin : undefined;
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
    createInterface({ input: child.stdout }).on('line', (line) => {
      const report = parseReport(line);
      if (report?.kind === 'serving') this.#onServing?.(report);
      if (report?.kind === 'failed') this.#failure ??= report.reason;
    });
    await new Promise((resolve, reject) => child.on('close', resolve).on('error', reject));
    const { exitCode: code, signalCode: signal } = child;
    const reason = this.#failure ?? `rrmq-node exited with ${signal ?? `code ${code}`}`;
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
