import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { reasonOf } from '../../io.ts';
import { isWindows, isolateFromCtrlC } from '../../platform.ts';
import { HandlerOutput } from './handler-output.ts';
import { type StandardPipes, closePipe } from './pipes.ts';

/**
 * Time between SIGTERM and SIGKILL. The delay is long enough for a handler to finish a request or remove a temporary
 * file.
 */
export const TERM_MS = 5000;

/** How long a handler that is being stopped waits for a slow reader of its output. */
const STOPPING_FLUSH_MS = 500;

/** Maximum length of the failure reason taken from the last line of a handler's standard error. */
const LAST_LINE_MAX = 200;

/** How much of the end of a handler's standard error is kept. With the last line, it fits in a failure reason. */
const TAIL_BYTES_MAX = 3000;

/** The first line of an error in a crash report of Node.js. */
const ERROR_TITLE = /^(?:<ref \*\d+> )?(?:\w*(?:Error|Exception)\b|error: ).*/gm;

/** Everything needed to run a handler for one message. */
export interface HandlerOptions {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The message body, which is written to the handler's standard input. */
  readonly input: string | Uint8Array;
  /** The pipes for the standard streams, which this object closes. Without them, Node.js provides the streams. */
  readonly pipes?: StandardPipes | undefined;
  /** Whether standard output is the job's result, which must not be stored incomplete. */
  readonly hasResult?: boolean | undefined;
  /** Receives the handler's output in chunks of complete lines. */
  readonly onOutput: (stream: 'stdout' | 'stderr', lines: Buffer) => Promise<void>;
  /** Receives the same output as text, without waiting for the end of a line. */
  readonly onText?: ((stream: 'stdout' | 'stderr', text: string) => void) | undefined;
}

/** How a handler process exited. */
export interface HandlerExit {
  /** The exit code, or `null` if the process was killed by a signal. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The last line that the handler wrote to standard error. */
  readonly lastLine: string | undefined;
  /** The last lines of standard error, which usually include the stack trace of a crash. */
  readonly tail: string;
  /** The streams that were closed while a background process was still printing to them. */
  readonly cutOff: readonly ('stdout' | 'stderr')[];
}

/** Thrown when the handler cannot be spawned. The message is not at fault, so its failure count must not increase. */
export class HandlerNotStarted extends Error {
  override readonly name = 'HandlerNotStarted';
}

/**
 * A child process that handles one message. The child runs in its own process group, so that Ctrl-C does not interrupt
 * the handler. Signals are sent to the whole group, so they also reach any processes that the handler starts.
 *
 * Windows has neither of these mechanisms. There, the child gets its own hidden console, which shields it from Ctrl-C,
 * and stopping the child terminates its process tree immediately.
 */
export class HandlerProcess {
  readonly #child: ChildProcess;
  /** Resolves when the process exits. Rejects with `HandlerNotStarted` if it cannot be spawned. */
  readonly ended: Promise<HandlerExit>;
  #hasExited = false;
  /** Aborted when the handler is being stopped. */
  readonly #stopping = new AbortController();

  constructor(call: HandlerOptions) {
    const started = startProcess(call);
    this.#child = started.child;
    this.ended = this.#run(started, call);
  }

  get hasExited(): boolean {
    return this.#hasExited;
  }

  /** Whether the command has told the process to end. */
  get isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Sends SIGTERM, followed by SIGKILL if the process does not exit in time. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#signal('SIGTERM');
    const timer = setTimeout(() => this.kill(), TERM_MS);
    await this.ended.catch(() => undefined);
    clearTimeout(timer);
  }

  /** Sends SIGKILL to the handler's process group. */
  kill(): void {
    this.#stopping.abort();
    this.#signal('SIGKILL');
  }

  #signal(signal: NodeJS.Signals): void {
    const { pid } = this.#child;
    if (pid === undefined || this.#hasExited) return;
    if (isWindows()) {
      // If `taskkill` fails, the handler itself can still be terminated, although its child processes cannot.
      execFile('taskkill', ['/pid', String(pid), '/t', '/f'], { windowsHide: true }, (error) => {
        if (error !== null) this.#child.kill(signal);
      });
      return;
    }
    try {
      process.kill(-pid, signal);
    } catch {
      // The process has just exited.
    }
  }

  async #run(started: Started, call: HandlerOptions): Promise<HandlerExit> {
    const { input, hasResult = false, onOutput, onText } = call;
    const { child, stdin, stdout, stderr } = started;
    const stopped = once(this.#stopping.signal, 'abort');
    const exited = once(child, 'exit').catch((error: unknown) => {
      for (const stream of [stdin, stdout, stderr]) stream.destroy();
      throw new HandlerNotStarted(reasonOf(error), { cause: error });
    });
    // A handler does not have to read its input, so a broken pipe is not an error.
    stdin.on('error', () => undefined).end(input);
    let tail: Buffer = Buffer.alloc(0);
    let lastError: string | undefined;
    const outputs = STREAMS.map((stream) => {
      const onLines = (lines: Buffer): Promise<void> => {
        if (stream === 'stderr') {
          tail = Buffer.concat([tail, lines]).subarray(-TAIL_BYTES_MAX);
          lastError = lines.toString().match(ERROR_TITLE)?.at(-1) ?? lastError;
        }
        return onOutput(stream, lines);
      };
      return new HandlerOutput(
        started[stream],
        onLines,
        onText && ((text) => onText(stream, text)),
      );
    });
    const [code, signal] = (await exited) as [number | null, NodeJS.Signals | null];
    this.#hasExited = true;
    stdin.destroy();
    // Standard error stays open too, because a write to a closed pipe would kill the process that prints the result.
    const awaitsResult = hasResult && !this.#stopping.signal.aborted;
    const areCutOff = await Promise.all(outputs.map((output) => output.close(awaitsResult)));
    await Promise.race([
      Promise.all(outputs.map(({ forwarded }) => forwarded)),
      stopped.then(() => delay(STOPPING_FLUSH_MS, undefined, { ref: false })),
    ]);
    const cutOff = STREAMS.filter((_, index) => areCutOff[index]);
    return { code, signal, cutOff, ...lastLinesOf(tail, lastError) };
  }
}

const STREAMS = ['stdout', 'stderr'] as const;

/** A child process, with our ends of its standard streams. */
interface Started {
  readonly child: ChildProcess;
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
}

function startProcess({ command: [program = '', ...args], env, pipes }: HandlerOptions): Started {
  const options = { env, ...isolateFromCtrlC() };
  if (pipes === undefined) {
    const child = spawn(program, args, options);
    return { child, stdin: child.stdin, stdout: child.stdout, stderr: child.stderr };
  }
  const { stdin, stdout, stderr } = pipes;
  const stdio = [stdin.read, stdout.write, stderr.write];
  let child: ChildProcess;
  try {
    child = spawn(program, args, { ...options, stdio });
  } catch (error) {
    for (const pipe of [stdin, stdout, stderr]) closePipe(pipe);
    throw error;
  }
  for (const fd of stdio) closeSync(fd);
  return {
    child,
    stdin: new Socket({ fd: stdin.write, readable: false }),
    stdout: new Socket({ fd: stdout.read, writable: false }),
    stderr: new Socket({ fd: stderr.read, writable: false }),
  };
}

/** Decodes the end of a handler's standard error. */
function lastLinesOf(
  end: Buffer,
  lastError: string | undefined,
): Pick<HandlerExit, 'lastLine' | 'tail'> {
  const lines = end.toString('utf8').trimEnd().split(/\r?\n/);
  // If earlier output was discarded, the first line may be incomplete.
  if (end.length === TAIL_BYTES_MAX && lines.length > 1) lines.shift();
  const last = lines.at(-1)?.trim() ?? '';
  // Node.js ends a crash report with its version. The properties of the error can push its title out of the tail.
  if (lastError !== undefined && /^Node\.js v\d/.test(last))
    return { lastLine: lastError.slice(0, LAST_LINE_MAX).trim(), tail: lines.join('\n') };
  return { lastLine: last === '' ? undefined : last.slice(-LAST_LINE_MAX), tail: lines.join('\n') };
}
