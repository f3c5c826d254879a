import { fstatSync, write, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { hasLostTerminal, reopenNonBlocking } from '@rrmq/contract/system';
import { type ExitCode, systemErrorCode } from './node-failure.ts';
import { IS_WINDOWS } from './platform.ts';

/** Maximum output buffered for a slow reader or a full disk. Further writes are dropped and counted. */
const BUFFER_BYTES_MAX = 4 * 1024 * 1024;

/** Retry delay for a slow reader. Each retry writes up to 64 KiB, the capacity of a pipe. */
const SLOW_READER_RETRY_MS = 20;

/** Retry delay after a full disk or a broken pipe. Both conditions can be temporary. */
const ERROR_RETRY_MS = 1_000;

/** Maximum time to wait for a slow reader on exit. */
const EXIT_FLUSH_MS_MAX = 500;

/** Time allowed on exit for an in-flight file write to finish, so that the last lines stay in order. */
const IN_FLIGHT_GRACE_MS = 20;

/** A write that takes longer than this is assumed to be stuck on a hung disk or file server. */
const HANGING_MS = 2_000;

/**
 * Time to wait for a fatal signal to take effect before falling back to `process.exit`. The signal normally takes
 * effect within microseconds.
 */
const SIGNAL_GRACE_MS = 1_000;

/**
 * A non-blocking, bounded writer for standard output or standard error. The built-in Node.js streams block when a
 * terminal is paused with Ctrl-S, and buffer without limit for a pipe that is not being read.
 */
export class Output {
  /** Called with the number of dropped writes once the buffer has drained to half of its capacity. */
  onDropped: (count: number) => void = () => undefined;
  readonly #standard: number;
  #target: Target | undefined;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  /** The unwritten remainder of the current chunk. */
  #chunk: Buffer = Buffer.alloc(0);
  #dropped = 0;
  #isPaused = false;
  #retry: NodeJS.Timeout | undefined;
  /** When the reader stopped accepting output, or `undefined` if the reader is keeping up. */
  #behindSinceMs: number | undefined;
  /** When the in-flight asynchronous write started, or `undefined` if there is none. */
  #inFlightSinceMs: number | undefined;

  constructor(fd: number) {
    this.#standard = fd;
  }

  write(text: string): void {
    const bytes = Buffer.from(text);
    const fits = this.#waitingBytes + this.#chunk.length + bytes.length <= BUFFER_BYTES_MAX;
    if (this.#dropped > 0 || !fits) {
      this.#dropped += 1;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (!this.#isPaused && this.#inFlightSinceMs === undefined) this.#drain();
  }

  /** Flushes buffered output, waiting briefly for a slow reader. Returns false if an asynchronous write is stuck. */
  end(): boolean {
    // The caller may close the descriptor next, and a late retry would write into whichever file reuses its number.
    clearTimeout(this.#retry);
    this.#isPaused = false;
    if (this.#inFlightSinceMs !== undefined) {
      sleep(IN_FLIGHT_GRACE_MS);
      if (performance.now() - this.#inFlightSinceMs > HANGING_MS) return false;
      this.#chunk = Buffer.alloc(0);
    }
    const giveUpAtMs = (this.#behindSinceMs ?? performance.now()) + EXIT_FLUSH_MS_MAX;
    while (this.#fillChunk()) {
      try {
        this.#chunk = this.#chunk.subarray(writeNow(this.#open(), this.#chunk));
      } catch (error) {
        if (systemErrorCode(error) !== 'EAGAIN' || performance.now() >= giveUpAtMs) break;
        sleep(SLOW_READER_RETRY_MS);
      }
    }
    // The next embedded queue in this thread must not print what the reader has missed.
    this.#chunk = Buffer.alloc(0);
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#dropped = 0;
    this.#behindSinceMs = undefined;
    return true;
  }

  #drain(): void {
    while (this.#fillChunk()) {
      const target = this.#open();
      if (target.mayBlock) {
        this.#inFlightSinceMs = performance.now();
        write(target.fd, this.#chunk, (error, bytes) => {
          this.#inFlightSinceMs = undefined;
          if (error === null) this.#wrote(bytes);
          else this.#pause(error);
          if (!this.#isPaused) this.#drain();
        });
        return;
      }
      try {
        this.#wrote(writeNow(target, this.#chunk));
      } catch (error) {
        this.#pause(error);
        return;
      }
    }
  }

  /** Moves buffered output into the current chunk if that chunk is empty. Returns whether there is anything to write. */
  #fillChunk(): boolean {
    if (this.#chunk.length === 0 && this.#waiting.length > 0) {
      this.#chunk = Buffer.concat(this.#waiting, this.#waitingBytes);
      this.#waiting = [];
      this.#waitingBytes = 0;
    }
    return this.#chunk.length > 0;
  }

  #wrote(bytes: number): void {
    this.#chunk = this.#chunk.subarray(bytes);
    this.#behindSinceMs = undefined;
    const count = this.#dropped;
    if (count === 0 || this.#waitingBytes + this.#chunk.length > BUFFER_BYTES_MAX / 2) return;
    this.#dropped = 0;
    this.#isPaused = true; // Buffer the callback's output instead of writing it reentrantly.
    this.onDropped(count);
    this.#isPaused = false;
  }

  #pause(error: unknown): void {
    this.#isPaused = true;
    this.#behindSinceMs ??= performance.now();
    const resume = (): void => {
      this.#isPaused = false;
      this.#drain();
    };
    this.#retry = setTimeout(
      resume,
      systemErrorCode(error) === 'EAGAIN' ? SLOW_READER_RETRY_MS : ERROR_RETRY_MS,
    ).unref();
  }

  #open(): Target {
    this.#target ??= openTarget(this.#standard);
    return this.#target;
  }
}

export const standardOutput = new Output(1);
export const standardError = new Output(2);

/** Flushes standard output and standard error as far as possible, then exits. */
export function exitProcess(code: ExitCode): never {
  const flushed = [standardOutput, standardError].map((output) => output.end());
  // Node.js joins its threads on exit, so a thread stuck in a write would keep the process alive forever.
  if (flushed.includes(false)) die('SIGKILL');
  if (hasLostTerminal()) die('SIGHUP');
  process.exit(code);
}

function die(signal: 'SIGKILL' | 'SIGHUP'): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  sleep(SIGNAL_GRACE_MS);
}

interface Target {
  readonly fd: number;
  /** Whether writes can block, typically on disk I/O. Such writes run on the thread pool. */
  readonly mayBlock: boolean;
  /** The stream of a Windows console, which converts UTF-8 for the console. */
  readonly console?: NodeJS.WriteStream | undefined;
}

/** Writes on the calling thread, and returns the number of bytes written. */
function writeNow(target: Target, bytes: Buffer): number {
  if (target.console === undefined) return writeSync(target.fd, bytes);
  target.console.write(bytes);
  return bytes.length;
}

/** Chooses how to write to a standard stream without blocking. */
function openTarget(standard: number): Target {
  if (fstatSync(standard).isFile()) return { fd: standard, mayBlock: true };
  const reopened = reopenNonBlocking(standard);
  if (reopened !== undefined) return { fd: reopened, mayBlock: false };
  const isTerminal = isatty(standard);
  // Accessing the stream makes Node.js switch pipes and sockets to non-blocking mode.
  const stream = [process.stdout, process.stderr].find(({ fd }) => fd === standard);
  if (IS_WINDOWS && isTerminal)
    return { fd: standard, mayBlock: false, console: stream?.on('error', () => undefined) };
  return { fd: stream?.fd ?? standard, mayBlock: isTerminal };
}

function sleep(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
