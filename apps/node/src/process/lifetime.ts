import { exitsOnHangUp } from '@rrmq/contract/system';
import type { Logger } from 'pino';
import { ExitCode } from './node-failure.ts';
import { exitProcess } from './output.ts';

/**
 * Shutdown deadline. Some supervisors send SIGKILL 5 seconds after SIGTERM, and the process should exit on its own
 * before then.
 */
const STOP_MS_MAX = 4_000;

/** The operations that signals trigger on a running node. */
export interface Running {
  /** Reloads secrets and certificates from their files. */
  reload(): void;
  stop(): Promise<void>;
}

export interface LifetimeOptions {
  readonly logger: Logger;
  /** Reports the error and exits the process. Must not return. */
  readonly crash: (error: unknown) => void;
}

/** Whether the parent started this process with an IPC channel, which lets each process detect when the other exits. */
export const hasParentChannel = process.send !== undefined;

/** Calls `act` when the parent's IPC channel closes, or right away if it has already closed. */
export function whenParentIsGone(act: () => void): void {
  if (process.connected) process.on('disconnect', act);
  else if (hasParentChannel) setImmediate(act);
}

/** The IPC message with which a parent asks for a shutdown. Unlike SIGTERM, it also works on Windows. */
export const SHUTDOWN_MESSAGE = 'shutdown';

export function whenParentRequestsShutdown(act: () => void): void {
  process.on('message', (message) => {
    if (message === SHUTDOWN_MESSAGE) act();
  });
}

/**
 * Shuts down the process on a signal, at the parent's request, or when the parent's IPC channel closes. A second signal makes the process exit
 * immediately, which is always safe because acknowledged writes are already on disk.
 */
export class Lifetime {
  readonly #options: LifetimeOptions;
  #running: Running | undefined;
  #stopping = false;
  #isWaiting = false;

  constructor(options: LifetimeOptions) {
    this.#options = options;
    for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => this.#onSignal(signal));
    process.on('SIGHUP', () => {
      if (exitsOnHangUp) this.#onSignal('SIGHUP');
      else this.#running?.reload();
    });
    whenParentRequestsShutdown(() => this.#end('requested by the parent process'));
    whenParentIsGone(() => this.#end('the parent process is gone'));
    process.on('uncaughtException', (error) => options.crash(error));
  }

  /**
   * Runs `work` before the node has started. If shutdown is requested during that time, the process exits immediately
   * because there is nothing to stop yet.
   */
  async whileWaiting<T>(work: () => Promise<T>): Promise<T> {
    this.#isWaiting = true;
    try {
      return await work();
    } finally {
      this.#isWaiting = false;
    }
  }

  /** Registers the running node, and stops it if shutdown was requested during startup. */
  async started(running: Running): Promise<void> {
    this.#running = running;
    if (this.#stopping) await this.#stop(running);
  }

  #onSignal(signal: string): void {
    if (this.#stopping)
      this.#exit(ExitCode.failure, 'Received a second signal, exiting immediately');
    else this.#end(signal);
  }

  #end(reason: string): void {
    const { logger } = this.#options;
    if (this.#stopping) return;
    this.#stopping = true;
    logger.info({ event: 'stopping', reason }, `Shutting down (${reason})`);
    if (this.#isWaiting) this.#exit(ExitCode.done, 'Stopped before serving clients');
    setTimeout(
      () =>
        this.#exit(
          ExitCode.failure,
          `Shutdown timed out after ${STOP_MS_MAX} ms, exiting immediately`,
        ),
      STOP_MS_MAX,
    );
    if (this.#running !== undefined) void this.#stop(this.#running);
  }

  async #stop(running: Running): Promise<void> {
    try {
      await running.stop();
      this.#exit(ExitCode.done, 'Stopped');
    } catch (error) {
      this.#options.crash(error);
    }
  }

  #exit(code: ExitCode, text: string): void {
    this.#options.logger.info({ event: 'stopped', code }, text);
    exitProcess(code);
  }
}
