import type { Readable, Writable } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { types } from 'node:util';

/** The program's streams, environment and signals. Tests pass their own. */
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
  /** How large standard input is, when it is a file. */
  readonly stdinBytes: number | undefined;
  /** Size of the terminal, in characters. */
  readonly size: () => { readonly columns: number; readonly rows: number };
  /** Whether standard input comes key by key instead of line by line; without a terminal nothing changes. */
  readonly readKeys: (on: boolean) => void;
  /** Aborted when the program is asked to stop (SIGINT, SIGTERM, SIGHUP with a terminal): what is under way may be finished. */
  readonly stop: AbortSignal;
  /** Aborted when it is asked again: the program ends right after its listeners, and what they have `endAfter` wait for. */
  readonly stopNow: AbortSignal;
  /** Makes the exit after a second signal wait briefly for `work`. */
  readonly endAfter: (work: Promise<unknown>) => void;
}

/** Thrown when the reader of our output has gone (`rrmq … | head`): the program ends quietly. */
export class OutputClosed extends Error {
  override readonly name = 'OutputClosed';
}

/** Thrown when the output cannot be written, by a full disk for example. The message says why. */
export class OutputFailed extends Error {
  override readonly name = 'OutputFailed';
}

/**
 * Writes `text` and resolves when the stream has taken it: nothing is lost at exit, and a slow reader slows
 * the program down instead of filling its memory. Rejects with `OutputClosed` when nobody reads any more,
 * else with `OutputFailed`.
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

/** Writes a notice. If the stream fails, there is nowhere to report that. */
export function tryWrite(stream: Writable, text: string): Promise<void> {
  return write(stream, text).catch(() => undefined);
}

/** A chunk of a readable stream as bytes. */
export function toBytes(chunk: unknown): Buffer {
  return Buffer.isBuffer(chunk) ? chunk : Buffer.from(String(chunk));
}

function isClosed(error: NodeJS.ErrnoException): boolean {
  return error.code === 'EPIPE' || error.code === 'ERR_STREAM_DESTROYED';
}

/**
 * Why something failed, for a person. System errors lose their call and path: the caller names the file
 * that the user asked for, not a temporary one.
 */
export function reasonOf(error: unknown): string {
  if (!types.isNativeError(error)) return String(error);
  const [, code, text] = /^([A-Z0-9]+): ([^,]+), /.exec(error.message) ?? [];
  return code === undefined ? error.message : `${text} (${code})`;
}

/** Calls `show` again and again, `intervalMs` after it was done, until the program is asked to stop. */
export async function repeatedly(
  io: Io,
  intervalMs: number,
  show: () => Promise<void>,
): Promise<void> {
  while (!io.stop.aborted) {
    await show();
    await pause(intervalMs, io.stop);
  }
}

/** Resolves after `ms`, or when `signal` is aborted. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return setTimeout(ms, undefined, { signal }).catch(() => undefined);
}
