import { constants, fstatSync, openSync, write, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { type ExitCode, systemErrorCode } from './node-failure.ts';

/** Text that may wait for its reader, or for room on the disk; what comes beyond is dropped and counted. */
const WAITING_BYTES_MAX = 4 * 1024 * 1024;

/** A reader that is behind gets the next part after this: up to 64 KiB each time, which is what a pipe holds. */
const BEHIND_MS = 20;

/** A full disk, or a pipe that nobody reads any more, is tried again after this: either may pass. */
const FAILED_MS = 1_000;

/** At its end the process waits no longer than this for a reader. */
const LAST_WORDS_MS_MAX = 500;

/** A write to a file that another thread is at takes far less; without it the last lines would change places. */
const UNDER_WAY_MS = 20;

/** After so long a write does not come back: the disk hangs, or a server that has it. */
const HANGING_MS = 2_000;

/** The system ends a process within microseconds; whatever comes after this is the second best way. */
const DYING_MS = 1_000;

/** With all of these a write returns at once, whoever reads, and the terminal does not become ours. */
const UNBLOCKED = constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY;

/**
 * Standard output or standard error of a process that serves others: it never waits for who reads it. Node's own streams
 * stand still with a terminal that does (Ctrl-S), and take all memory for a pipe that nobody reads.
 */
export class Output {
  /** Called with the number of texts that were dropped, as soon as there is room for half of what may wait. */
  onDropped: (count: number) => void = () => undefined;
  readonly #standard: number;
  #target: Target | undefined;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  /** What is left of the texts that are just being written. */
  #rest: Buffer = Buffer.alloc(0);
  #dropped = 0;
  #isPaused = false;
  /** Since when the reader has taken nothing; `undefined`: it keeps up. */
  #behindSinceMs: number | undefined;
  /** Since when another thread is at a write; `undefined`: none is. */
  #underWaySinceMs: number | undefined;

  constructor(fd: number) {
    this.#standard = fd;
  }

  write(text: string): void {
    const bytes = Buffer.from(text);
    const fits = this.#waitingBytes + this.#rest.length + bytes.length <= WAITING_BYTES_MAX;
    if (this.#dropped > 0 || !fits) {
      this.#dropped += 1;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (!this.#isPaused && this.#underWaySinceMs === undefined) this.#writeOn();
  }

  /** Writes what still waits, as far as it is taken at once or soon; false when a thread hangs in a write. */
  end(): boolean {
    if (this.#underWaySinceMs !== undefined) {
      sleep(UNDER_WAY_MS);
      if (performance.now() - this.#underWaySinceMs > HANGING_MS) return false;
      this.#rest = Buffer.alloc(0);
    }
    const giveUpAtMs = (this.#behindSinceMs ?? performance.now()) + LAST_WORDS_MS_MAX;
    while (this.#fetch()) {
      try {
        this.#rest = this.#rest.subarray(writeSync(this.#open().fd, this.#rest));
      } catch (error) {
        if (systemErrorCode(error) !== 'EAGAIN' || performance.now() >= giveUpAtMs) break;
        sleep(BEHIND_MS);
      }
    }
    return true;
  }

  #writeOn(): void {
    while (this.#fetch()) {
      const { fd, mayBlock } = this.#open();
      if (mayBlock) {
        this.#underWaySinceMs = performance.now();
        write(fd, this.#rest, (error, bytes) => {
          this.#underWaySinceMs = undefined;
          if (error === null) this.#wrote(bytes);
          else this.#pause(error);
          if (!this.#isPaused) this.#writeOn();
        });
        return;
      }
      try {
        this.#wrote(writeSync(fd, this.#rest));
      } catch (error) {
        this.#pause(error);
        return;
      }
    }
  }

  /** Whether there is something to write. */
  #fetch(): boolean {
    if (this.#rest.length === 0 && this.#waiting.length > 0) {
      this.#rest = Buffer.concat(this.#waiting, this.#waitingBytes);
      this.#waiting = [];
      this.#waitingBytes = 0;
    }
    return this.#rest.length > 0;
  }

  #wrote(bytes: number): void {
    this.#rest = this.#rest.subarray(bytes);
    this.#behindSinceMs = undefined;
    const count = this.#dropped;
    if (count === 0 || this.#waitingBytes + this.#rest.length > WAITING_BYTES_MAX / 2) return;
    this.#dropped = 0;
    this.#isPaused = true; // what is said of it waits for its turn
    this.onDropped(count);
    this.#isPaused = false;
  }

  #pause(error: unknown): void {
    this.#isPaused = true;
    this.#behindSinceMs ??= performance.now();
    const goOn = (): void => {
      this.#isPaused = false;
      this.#writeOn();
    };
    setTimeout(goOn, systemErrorCode(error) === 'EAGAIN' ? BEHIND_MS : FAILED_MS).unref();
  }

  #open(): Target {
    this.#target ??= openTarget(this.#standard);
    return this.#target;
  }
}

export const standardOutput = new Output(1);
export const standardError = new Output(2);

const hasTerminal = (): boolean => [0, 1, 2].some((fd) => isatty(fd));

const hadTerminal = hasTerminal();

/**
 * Shells leave in `_` what they started. That SIGHUP is to be ignored, which is all that `nohup` says to the process, Node.js
 * resets when it starts.
 */
export const isNohup = /(^|\/)nohup$/.test(process.env['_'] ?? '');

/** Whether this process ends with SIGHUP. `nohup` leaves it no terminal; on some systems, one as standard input. */
export const goesWithTerminal = hadTerminal && !isNohup;

/** Ends the process, with what its outputs still take. */
export function endProcess(code: ExitCode): never {
  const areWell = [standardOutput, standardError].map((output) => output.end());
  // Node joins its threads before it ends: with one that hangs in a write it would stay for ever.
  if (areWell.includes(false)) die('SIGKILL');
  // Node aborts, with a core dump, when it cannot set a terminal back that was closed meanwhile.
  if (hadTerminal && !hasTerminal()) die('SIGHUP');
  process.exit(code);
}

function die(signal: 'SIGKILL' | 'SIGHUP'): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  sleep(DYING_MS);
}

interface Target {
  readonly fd: number;
  /** A write may wait, for a disk mostly: another thread makes it. */
  readonly mayBlock: boolean;
}

/** Opened anew where that is possible: whether writes wait is else the same for all processes that share a pipe. */
function openTarget(standard: number): Target {
  if (fstatSync(standard).isFile()) return { fd: standard, mayBlock: true };
  const isTerminal = isatty(standard);
  for (const path of [`/proc/self/fd/${standard}`, ...(isTerminal ? ['/dev/tty'] : [])]) {
    try {
      return { fd: openSync(path, UNBLOCKED), mayBlock: false };
    } catch {
      // It is a socket, or belongs to another user, or this is not Linux.
    }
  }
  // Node sees to it that writes to pipes and sockets do not wait, as soon as it has a stream on them.
  const stream = [process.stdout, process.stderr].find(({ fd }) => fd === standard);
  return { fd: stream?.fd ?? standard, mayBlock: isTerminal };
}

function sleep(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
