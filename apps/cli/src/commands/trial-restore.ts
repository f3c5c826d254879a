import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { reasonOf, write } from '../io.ts';
import { nodeProgram } from './dev.ts';

/** The exit code of `rrmq-node` for corrupt data. */
const CORRUPT = 5;

type TrialOutcome =
  | { readonly kind: 'restored' }
  | { readonly kind: 'rejected' | 'not-checked'; readonly reason: string };

/** Restores a backup into a temporary directory. Only `rrmq-node` has the rules for its records. */
export class TrialRestore {
  readonly #outcome: Promise<TrialOutcome>;
  #child: ChildProcessByStdio<Writable, Readable, null> | undefined;

  constructor() {
    this.#outcome = this.#run().catch((error: unknown) => ({
      kind: 'not-checked',
      reason: reasonOf(error),
    }));
  }

  async push(bytes: Uint8Array): Promise<void> {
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

  async #run(): Promise<TrialOutcome> {
    const directory = mkdtempSync(join(tmpdir(), 'rrmq-verify-'));
    try {
      const child = spawn(process.execPath, [...nodeProgram(), 'trial-restore', directory], {
        stdio: ['pipe', 'pipe', 'ignore'],
        windowsHide: true,
      });
      this.#child = child;
      child.stdin.on('error', () => undefined);
      const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
      if (child.exitCode === 0) return { kind: 'restored' };
      const reason =
        output || `rrmq-node exited with ${child.signalCode ?? `code ${child.exitCode}`}`;
      return { kind: child.exitCode === CORRUPT ? 'rejected' : 'not-checked', reason };
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }
}
