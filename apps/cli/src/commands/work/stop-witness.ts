// A service manager can signal every process of a service, so that the handlers die together with the command. A handler
// may catch that signal and exit with any code, as ffmpeg does, so only a process that does nothing else can prove it.
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { isWindows } from '../../platform.ts';
import type { HandlerExit } from './handler-process.ts';

/** How long a service manager gets to reach the witness after a handler. */
const SIGNAL_MS = 500;

/** A shell reports the death of its child with this code plus the number of the signal. */
const SIGNAL_CODE = 128;

/** An idle process that shows whether a signal has been sent to the command's children. */
export class StopWitness {
  readonly #stop: AbortSignal;
  readonly #process: ChildProcess | undefined;
  readonly #signaled = new AbortController();

  /** `stop` is aborted by the command's own signal. */
  constructor(stop: AbortSignal) {
    this.#stop = stop;
    if (isWindows()) return;
    // Like a handler, it has its own process group, which Ctrl-C does not reach. It exits when its input closes.
    this.#process = spawn('/bin/sh', ['-c', 'read -r line'], {
      env: {},
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    // Without a shell, there is no proof, and every failure counts.
    this.#process.on('error', () => undefined);
    this.#process.on('exit', (_, signal) => {
      if (signal !== null) this.#signaled.abort();
    });
  }

  /** Returns whether a handler that has failed was signaled as part of the command's stop. */
  async explains({ code }: HandlerExit): Promise<boolean> {
    const { signal } = this.#signaled;
    const mayBeSignaled =
      this.#stop.aborted || signal.aborted || code === null || code > SIGNAL_CODE;
    if (this.#process === undefined || !mayBeSignaled) return false;
    const isProven = (): boolean => signal.aborted && this.#stop.aborted;
    if (!isProven()) await delay(SIGNAL_MS);
    return isProven();
  }

  close(): void {
    this.#process?.stdin?.destroy();
  }
}
