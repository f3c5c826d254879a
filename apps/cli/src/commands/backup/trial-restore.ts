import { write } from '../../io.ts';
import type { ScratchDirectory } from './scratch-directory.ts';
import { ScratchProcess } from './scratch-process.ts';

/** The exit code of `rrmq-node` for corrupt data. */
const CORRUPT = 5;

export type TrialOutcome =
  | { readonly kind: 'restored' }
  | { readonly kind: 'killed' }
  | { readonly kind: 'rejected' | 'not-checked'; readonly reason: string };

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
    if (!this.#isShortOfSpace && this.#directory.isShortOfSpace()) {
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
    if (this.#isShortOfSpace)
      return { kind: 'not-checked', reason: this.#directory.describeShortage().reason };
    if (signal === 'SIGKILL') return { kind: 'killed' };
    return { kind: code === CORRUPT ? 'rejected' : 'not-checked', reason };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill();
    await this.#process.ended;
  }
}
