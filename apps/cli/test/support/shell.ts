import { Readable, Writable } from 'node:stream';
import { run } from '../../src/program.ts';

/** The environment to run the CLI in. */
export interface RunOptions {
  readonly url?: string;
  readonly stdin?: Readable | readonly (string | Buffer)[];
  readonly env?: Readonly<Record<string, string>>;
  /** Whether standard output and standard error are terminals. */
  readonly isTerminal?: boolean;
  readonly isStdinTerminal?: boolean;
  readonly stop?: AbortSignal;
  readonly stopNow?: AbortSignal;
  /** Terminal size. Defaults to 80 × 24. */
  readonly size?: { readonly columns: number; readonly rows: number };
  readonly stdout?: Writable;
}

/** The exit code and captured output of a run. */
export interface RunResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Runs `rrmq` with `args` in this process. */
export async function rrmq(args: readonly string[], around: RunOptions = {}): Promise<RunResult> {
  const out = new Captured();
  const err = new Captured();
  const isTerminal = around.isTerminal ?? false;
  const env = around.url === undefined ? {} : { RRMQ_URL: around.url };
  const code = await run(
    args,
    {
      stdin: inputOf(around.stdin ?? []),
      stdout: around.stdout ?? out,
      stderr: err,
      env: { ...env, ...around.env },
      isTerminal: {
        stdin: around.isStdinTerminal ?? false,
        stdout: isTerminal,
        stderr: isTerminal,
      },
      stdinBytes: undefined,
      size: () => around.size ?? { columns: 80, rows: 24 },
      setRawMode: () => undefined,
      stop: around.stop ?? new AbortController().signal,
      stopNow: around.stopNow ?? new AbortController().signal,
      delayExit: () => undefined,
    },
    '1.2.3',
  );
  return { code, out: out.text, err: err.text };
}

export class Captured extends Writable {
  text = '';

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}

/** An output stream that fails after `writes` writes, by default with `EPIPE`. */
export class ClosedPipe extends Writable {
  #writes: number;
  readonly #onWrite: () => void;
  readonly #code: string;

  constructor(writes: number, onWrite: () => void = () => undefined, code = 'EPIPE') {
    super();
    this.#code = code;
    this.#writes = writes;
    this.#onWrite = onWrite;
    this.on('error', () => undefined);
  }

  override _write(_chunk: Buffer, _encoding: BufferEncoding, done: (e?: Error) => void): void {
    this.#onWrite();
    if (this.#writes-- > 0) return done();
    const message =
      this.#code === 'ENOSPC' ? 'ENOSPC: no space left on device, write' : 'write EPIPE';
    done(Object.assign(new Error(message), { code: this.#code }));
  }
}

function inputOf(given: Readable | readonly (string | Buffer)[]): Readable {
  return given instanceof Readable ? given : Readable.from(given);
}
