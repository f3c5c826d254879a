import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { Output } from '../src/process/output.ts';

const LINE = `${'x'.repeat(1023)}\n`;

/** Makes time pass only when the code sleeps or reads the clock, so that a stall of the process does not count. */
function simulateClock(): void {
  let nowMs = 0;
  jest.spyOn(performance, 'now').mockImplementation(() => (nowMs += 0.1));
  jest.spyOn(Atomics, 'wait').mockImplementation((_array, _index, _value, ms = Infinity) => {
    nowMs += ms;
    return 'timed-out';
  });
}

afterEach(() => void jest.restoreAllMocks());

describe('Output', () => {
  it('does not block on a stalled reader, reports dropped writes and preserves order', async () => {
    using pipe = new Pipe();
    const output = new Output(pipe.writeFd);
    output.onDropped = (count) => output.write(`${count} dropped\n`);
    const beganMs = performance.now();
    for (let i = 0; i < 6 * 1024; i++) output.write(LINE);
    expect(performance.now() - beganMs).toBeLessThan(5_000);
    const read = await until('the words about it are read', () => {
      const text = pipe.read();
      return text.includes('dropped') ? text : undefined;
    });
    const lines = read.split('\n');
    const dropped = Number.parseInt(lines.at(-2) ?? '', 10);
    // The buffer holds 4 MiB, and the pipe holds 64 KiB.
    expect(dropped).toBeGreaterThan(1_900);
    expect(lines.length - 2 + dropped).toBe(6 * 1024);
  });

  it('waits half a second on exit for a stalled reader, and not at all if it stalled earlier', async () => {
    simulateClock();
    using pipe = new Pipe();
    const output = new Output(pipe.writeFd);
    for (let i = 0; i < 128; i++) output.write(LINE);
    const tookMs = [0, 1].map(() => {
      const beganMs = performance.now();
      expect(output.end()).toBe(true);
      return performance.now() - beganMs;
    });
    expect(tookMs[0]).toBeLessThan(2_000);
    expect(tookMs[1]).toBeLessThan(400);
  });

  it('flushes its final output to a slow reader', () => {
    using pipe = new Pipe();
    const output = new Output(pipe.writeFd);
    for (let i = 0; i < 80; i++) output.write(LINE);
    output.write('the reason\n');
    pipe.read();
    output.end();
    expect(pipe.read()).toContain('the reason');
  });

  it('neither throws nor blocks when the disk is full or the pipe is closed', () => {
    simulateClock();
    using pipe = new Pipe();
    pipe.closeReader();
    using full = { fd: openSync('/dev/full', 'w'), [Symbol.dispose]: () => closeSync(full.fd) };
    for (const fd of [full.fd, pipe.writeFd]) {
      const output = new Output(fd);
      const beganMs = performance.now();
      output.write(LINE);
      output.end();
      expect(performance.now() - beganMs).toBeLessThan(400);
    }
  });

  it('does not retry after it has ended, when the descriptor may belong to another file', () => {
    using full = { fd: openSync('/dev/full', 'w'), [Symbol.dispose]: () => closeSync(full.fd) };
    jest.useFakeTimers();
    try {
      const output = new Output(full.fd);
      output.write(LINE);
      expect(jest.getTimerCount()).toBe(1);
      output.end();
      expect(jest.getTimerCount()).toBe(0);
    } finally {
      jest.useRealTimers();
    }
  });

  it('writes to a file in order, including the final flush', () => {
    using folder = new TempFolder();
    const path = join(folder.path, 'log');
    const output = new Output(openSync(path, 'a'));
    // Another thread performs the first write, and on a busy machine it needs longer than the grace period.
    jest.spyOn(Atomics, 'wait').mockImplementation(() => {
      const giveUpAtMs = performance.now() + PATIENCE_MS;
      while (performance.now() < giveUpAtMs) if (statSync(path).size > 0) break;
      return 'timed-out';
    });
    for (const text of ['1', '2', '3']) output.write(text);
    output.end();
    expect(readFileSync(path, 'utf8')).toBe('123');
  });
});

/** A pipe that is only read when the test calls `read`. */
class Pipe {
  readonly writeFd: number;
  readonly #folder = new TempFolder();
  #readFd: number | undefined;

  constructor() {
    const path = join(this.#folder.path, 'pipe');
    execFileSync('mkfifo', [path]);
    this.#readFd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    this.writeFd = openSync(path, 'w');
  }

  #text = '';

  /** Returns everything received so far. */
  read(): string {
    const buffer = Buffer.alloc(64 * 1024);
    try {
      for (let bytes = 1; bytes > 0;) {
        bytes = readSync(this.#readFd ?? -1, buffer);
        this.#text += buffer.toString('latin1', 0, bytes);
      }
    } catch {
      // The pipe is empty.
    }
    return this.#text;
  }

  closeReader(): void {
    if (this.#readFd !== undefined) closeSync(this.#readFd);
    this.#readFd = undefined;
  }

  [Symbol.dispose](): void {
    this.closeReader();
    closeSync(this.writeFd);
    this.#folder[Symbol.dispose]();
  }
}
