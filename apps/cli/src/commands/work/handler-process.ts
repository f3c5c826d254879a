import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { reasonOf } from '../../io.ts';

/** Between SIGTERM and SIGKILL, in ms: enough to end a request and to remove a temporary file. */
export const TERM_MS = 5000;

/** How long the output of a handler that has ended may stay open, in ms: a process that it left behind may hold it. */
const OUTPUT_MS = 500;

/** Characters of a handler's last line that are kept with a failure. */
const LAST_LINE_MAX = 200;

/** What a handler is given. */
export interface HandlerCall {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The message, on its standard input. */
  readonly input: string | Uint8Array;
  /** What it writes, whole lines at a time. */
  readonly onOutput: (stream: 'stdout' | 'stderr', lines: Buffer) => Promise<void>;
}

/** How it ended. */
export interface HandlerEnd {
  /** `null` when a signal ended it. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The last line that it wrote to standard error. */
  readonly lastLine: string | undefined;
}

/** The program could not be started at all: no message is to blame. */
export class HandlerNotStarted extends Error {
  override readonly name = 'HandlerNotStarted';
}

/**
 * One run of the program that handles a message. It leads a process group of its own: Ctrl-C reaches us alone, so that it
 * can finish, and whatever it starts ends with it.
 */
export class HandlerProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  /** Rejects with `HandlerNotStarted` when the program cannot be run. */
  readonly ended: Promise<HandlerEnd>;
  #isOver = false;
  /** Nobody wants its output any more. */
  #isUnwanted = false;

  constructor(call: HandlerCall) {
    const [program = '', ...args] = call.command;
    this.#child = spawn(program, args, { env: call.env, stdio: 'pipe', detached: true });
    this.ended = this.#run(call);
  }

  /** Asks it to end, and ends it when it does not. */
  async stop(): Promise<void> {
    this.#isUnwanted = true;
    this.#signal('SIGTERM');
    const timer = setTimeout(() => this.kill(), TERM_MS);
    await this.ended.catch(() => undefined);
    clearTimeout(timer);
  }

  /** Ends it at once, and all that it has started. */
  kill(): void {
    this.#isUnwanted = true;
    this.#signal('SIGKILL');
  }

  #signal(signal: NodeJS.Signals): void {
    const { pid } = this.#child;
    if (pid === undefined || this.#isOver) return;
    try {
      process.kill(-pid, signal);
    } catch {
      // It ended in this moment.
    }
  }

  async #run({ input, onOutput }: HandlerCall): Promise<HandlerEnd> {
    const { stdin, stdout, stderr } = this.#child;
    const exited = once(this.#child, 'exit').catch((error: unknown) => {
      throw new HandlerNotStarted(reasonOf(error), { cause: error });
    });
    // A handler need not read its message: then the pipe breaks, and nothing is wrong.
    stdin.on('error', () => undefined).end(input);
    const flow: Flow = { taken: 0, underWay: 0 };
    let lastLine: string | undefined;
    const forward = (stream: 'stdout' | 'stderr') => async (lines: Buffer) => {
      flow.underWay += 1;
      if (stream === 'stderr') lastLine = lastLineOf(lines, LAST_LINE_MAX) ?? lastLine;
      await onOutput(stream, lines).finally(() => (flow.underWay -= 1));
      flow.taken += 1;
    };
    // Forwarding fails when a pipe is closed early, the handler's or ours.
    const read = Promise.all([
      forwardLines(stdout, forward('stdout')),
      forwardLines(stderr, forward('stderr')),
    ]).catch(() => undefined);
    const [code, signal] = (await exited) as [number | null, NodeJS.Signals | null];
    this.#isOver = true;
    await this.#drain(read, flow);
    return { code, signal, lastLine };
  }

  /**
   * Waits until all output was read; a pipe that is only held open by others is closed after a while, as is any when its
   * output is unwanted.
   */
  async #drain(read: Promise<unknown>, flow: Flow): Promise<void> {
    const waiting = new AbortController();
    const isRead = read.then(() => true);
    for (let seen = -1; seen !== flow.taken || flow.underWay > 0;) {
      seen = flow.taken;
      const pause = delay(OUTPUT_MS, false, { signal: waiting.signal }).catch(() => false);
      if ((await Promise.race([isRead, pause])) || this.#isUnwanted) break;
    }
    waiting.abort();
    for (const output of [this.#child.stdout, this.#child.stderr]) output.destroy();
    if (!this.#isUnwanted) await read;
  }
}

/** Counts what is forwarded, to tell output that goes on from a pipe that others hold open. */
interface Flow {
  taken: number;
  underWay: number;
}

/** A longer line is passed on in parts: a handler that never ends its line fills no memory. */
const LINE_BYTES_MAX = 64 * 1024;

const LINE_FEED = 0x0a;

/**
 * Hands what a handler writes to `take`, whole lines at a time, so that the lines of several handlers do not mix. A slow
 * taker slows the handler down.
 */
async function forwardLines(
  output: Readable,
  take: (lines: Buffer) => Promise<void>,
): Promise<void> {
  let parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of output) {
    const part = chunk as Buffer;
    const end = part.lastIndexOf(LINE_FEED) + 1;
    if (end === 0 && bytes + part.length < LINE_BYTES_MAX) {
      parts.push(part);
      bytes += part.length;
      continue;
    }
    const whole = end === 0 ? part.length : end;
    await take(Buffer.concat([...parts, part.subarray(0, whole)]));
    parts = whole === part.length ? [] : [part.subarray(whole)];
    bytes = part.length - whole;
  }
  // The last line has no end: it gets one, or the next handler's would follow on the same line.
  if (bytes > 0) await take(Buffer.concat([...parts, Buffer.of(LINE_FEED)]));
}

/** The last line of text in `lines` that is not empty, at most `length` characters of it. */
function lastLineOf(lines: Buffer, length: number): string | undefined {
  const text = lines.subarray(-4 * length - 64).toString('utf8');
  const last = text.trimEnd().split('\n').at(-1)?.trim() ?? '';
  return last === '' ? undefined : last.slice(-length);
}
