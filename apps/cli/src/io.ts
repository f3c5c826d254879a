import type { Readable, Writable } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { types } from 'node:util';
import { codeOf } from '@rrmq/contract/internal';

export { codeOf };

/** The program's streams, environment and signals. Tests provide their own implementation. */
export interface Io {
  readonly stdin: Readable;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Which of the streams are terminals. */
  readonly isTerminal: {
    readonly stdin: boolean;
    readonly stdout: boolean;
    readonly stderr: boolean;
  };
  /** Size of standard input, if it is a regular file. */
  readonly stdinBytes: number | undefined;
  /** Returns the size of the terminal in characters. */
  readonly size: () => { readonly columns: number; readonly rows: number };
  /** Turns raw mode on or off, so that keys arrive as they are pressed. Does nothing without a terminal. */
  readonly setRawMode: (on: boolean) => void;
  /** Aborted on the first SIGINT or SIGTERM, or on SIGHUP from a terminal. Work in progress may still finish. */
  readonly stop: AbortSignal;
  /**
   * Aborted on the second signal. The program exits as soon as the abort listeners and any work passed to `delayExit`
   * have finished.
   */
  readonly stopNow: AbortSignal;
  /** Briefly delays the exit that follows a second signal, so that `work` can finish. */
  readonly delayExit: (work: Promise<unknown>) => void;
}

/** Thrown when the reader closes our output, as in `rrmq … | head`. The program then exits without an error. */
export class OutputClosed extends Error {
  override readonly name = 'OutputClosed';
}

/** Thrown when writing the output fails, for example because the disk is full. */
export class OutputFailed extends Error {
  override readonly name = 'OutputFailed';
}

/**
 * Writes `text` and resolves once the stream has accepted the text. Awaiting the result applies backpressure and
 * ensures that no output is lost at exit. Rejects with `OutputClosed` if the reader has closed the stream, and with
 * `OutputFailed` on other errors.
 */
export function write(stream: Writable, text: string | Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    stream.write(text, (error) => {
      if (error === null || error === undefined) resolve();
      else if (isClosed(error)) reject(new OutputClosed('the output was closed'));
      else reject(new OutputFailed(reasonOf(error), { cause: error }));
    });
  });
}

/** Writes `text` and ignores errors. Use this when there is nowhere to report a failed write. */
export function tryWrite(stream: Writable, text: string): Promise<void> {
  return write(stream, text).catch(() => undefined);
}

/** Converts a chunk from a readable stream to a `Buffer`. */
export function toBytes(chunk: unknown): Buffer {
  return Buffer.isBuffer(chunk) ? chunk : Buffer.from(String(chunk));
}

function isClosed(error: NodeJS.ErrnoException): boolean {
  return error.code === 'EPIPE' || error.code === 'ERR_STREAM_DESTROYED';
}

/**
 * Returns an error's message for display. For system errors, the system call and path are removed, because the path may
 * refer to a temporary file that the user has never seen.
 */
export function reasonOf(error: unknown): string {
  if (!types.isNativeError(error)) return String(error);
  const [, code, text] = /^([A-Z0-9]+): ([^,]+), /.exec(error.message) ?? [];
  return code === undefined ? error.message : `${text} (${code})`;
}

/** Calls `show` in a loop, waiting `intervalMs` after each call, until the program is asked to stop. */
export async function repeatedly(
  io: Pick<Io, 'stop'>,
  intervalMs: number,
  show: () => Promise<void>,
): Promise<void> {
  while (!io.stop.aborted) {
    await show().catch((error: unknown) => {
      // Ctrl-C is the normal way to end the loop, even while a request is in flight.
      if (!io.stop.aborted || codeOf(error) !== 'aborted') throw error;
    });
    await pause(intervalMs, io.stop);
  }
}

/** Resolves after `ms` milliseconds, or earlier if `signal` is aborted. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return setTimeout(ms, undefined, { signal }).catch(() => undefined);
}
