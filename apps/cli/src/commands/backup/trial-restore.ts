import { write } from '../../io.ts';
import { type ScratchDirectory, describeShortage, isShortOfSpace } from './scratch-directories.ts';
import { ScratchProcess } from './scratch-process.ts';

/** The exit code of `rrmq-node` for corrupt data. */
const CORRUPT = 5;

export type TrialOutcome =
  | { readonly kind: 'restored' }
  | { readonly kind: 'killed' }
  | { readonly kind: 'rejected' | 'short-of-space' | 'not-checked'; readonly reason: string };

/** Restores a backup into a temporary directory. Only `rrmq-node` has the rules for its records. */
export class TrialRestore {
  readonly #directory: ScratchDirectory;
  readonly #process: ScratchProcess;
  #isShortOfSpace = false;

  constructor(directory: ScratchDirectory) {
    this.#directory = directory;
    this.#process = new ScratchProcess('trial-restore', directory);
  }

  async push(bytes: Uint8Array): Promise<void> {
    if (!this.#isShortOfSpace && isShortOfSpace(this.#directory)) {
      this.#isShortOfSpace = true;
      this.#process.kill();
    }
    // The process stops reading at the first problem, which `end` reports.
    const { input } = this.#process;
    if (input !== undefined) await write(input, bytes).catch(() => undefined);
  }

  async end(): Promise<TrialOutcome> {
    this.#process.input?.end();
    const { code, signal, reason } = await this.#process.ended;
    if (code === 0) return { kind: 'restored' };
    if (this.#isShortOfSpace) {
      const shortage = describeShortage(this.#directory);
      return { kind: 'short-of-space', reason: `${shortage} Set TMPDIR to another disk.` };
    }
    if (signal === 'SIGKILL') return { kind: 'killed' };
    return { kind: code === CORRUPT ? 'rejected' : 'not-checked', reason };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill();
    await this.#process.ended;
  }
}
