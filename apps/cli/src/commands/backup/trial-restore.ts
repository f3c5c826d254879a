import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, statfsSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { reasonOf, write } from '../../io.ts';
import { nodeProgram } from '../dev.ts';

/** The exit code of `rrmq-node` for corrupt data. */
const CORRUPT = 5;

/** The working directory can be on a server's data volume, which must keep enough room for jobs. */
const SPARED_BYTES = 384 * 2 ** 20;

const PREFIX = 'rrmq-verify-';

const OOM_SCORE_ADJ_MAX = 1000;

type TrialOutcome =
  | { readonly kind: 'restored' }
  | { readonly kind: 'killed' }
  | { readonly kind: 'rejected' | 'not-checked'; readonly reason: string };

/** Restores a backup into a temporary directory. Only `rrmq-node` has the rules for its records. */
export class TrialRestore {
  readonly #outcome: Promise<TrialOutcome>;
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined;
  #isInWorkingDirectory = false;
  #isShortOfSpace = false;

  constructor() {
    this.#outcome = this.#run().catch((error: unknown) => ({
      kind: 'not-checked',
      reason: reasonOf(error),
    }));
  }

  async push(bytes: Uint8Array): Promise<void> {
    if (this.#isInWorkingDirectory) this.#stopIfShortOfSpace();
    // The process stops reading at the first problem, which `end` reports.
    if (this.#child?.stdin.writable) await write(this.#child.stdin, bytes).catch(() => undefined);
  }

  async end(): Promise<TrialOutcome> {
    this.#child?.stdin.end();
    return this.#outcome;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child?.kill();
    await this.#outcome;
  }

  /** In a read-only container, only the working directory is writable. */
  #createDirectory(): string {
    for (const parent of [tmpdir(), '.']) {
      try {
        const directory = mkdtempSync(join(parent, PREFIX));
        this.#isInWorkingDirectory = parent === '.';
        return directory;
      } catch {
        // Try the next directory.
      }
    }
    throw new Error(`${tmpdir()} is not writable. Set TMPDIR to a writable directory.`);
  }

  #stopIfShortOfSpace(): void {
    const { bavail, bsize } = statfsSync('.');
    if (bavail * bsize >= SPARED_BYTES) return;
    this.#isShortOfSpace = true;
    this.#child?.kill();
  }

  async #run(): Promise<TrialOutcome> {
    const directory = this.#createDirectory();
    try {
      const args = [...nodeProgram(), 'trial-restore', directory];
      const child = spawn(process.execPath, args, {
        stdio: ['pipe', 'pipe', 'ignore'],
        windowsHide: true,
      });
      this.#child = child;
      if (child.pid !== undefined) offerToOomKiller(child.pid);
      child.stdin.on('error', () => undefined);
      const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
      if (child.exitCode === 0) return { kind: 'restored' };
      if (this.#isShortOfSpace)
        throw new Error(`${process.cwd()} has too little free space. Set TMPDIR to another disk.`);
      if (child.signalCode === 'SIGKILL') return { kind: 'killed' };
      const reason =
        output || `rrmq-node exited with ${child.signalCode ?? `code ${child.exitCode}`}`;
      return { kind: child.exitCode === CORRUPT ? 'rejected' : 'not-checked', reason };
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }
}

/** Asks Linux to kill this process first if memory runs out. It would otherwise pick the largest one, the server. */
function offerToOomKiller(pid: number): void {
  if (process.platform !== 'linux') return;
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, String(OOM_SCORE_ADJ_MAX));
  } catch {
    // A sandbox can hide the file or make it read-only, and the check works without it.
  }
}
