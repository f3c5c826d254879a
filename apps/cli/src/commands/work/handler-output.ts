import { PassThrough, type Readable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';

/** After the handler's exit, a pipe that stays silent for this long is held open only by a background process. */
const IDLE_MS = 500;

/** After the handler's exit, a background process such as `tee` gets this long to finish printing. */
export const LINGER_MS_MAX = 2000;

/** The most output that is buffered after the handler's exit. It exceeds the largest capacity of a pipe. */
const LINGER_BYTES_MAX = 4 * 1024 * 1024;

/** Reads one output stream of a handler. Background processes inherit the pipe, so its end may never come. */
export class HandlerOutput {
  /** Resolves once all output has been forwarded. */
  readonly forwarded: Promise<void>;
  readonly #pipe: Readable;
  readonly #buffer = new PassThrough();
  /** Exists once the handler has exited. */
  #idleTimer: NodeJS.Timeout | undefined;
  #bytesRead = 0;

  constructor(
    pipe: Readable,
    onLines: (lines: Buffer) => Promise<void>,
    onText: ((text: string) => void) | undefined,
  ) {
    this.#pipe = pipe;
    const buffer = this.#buffer.on('drain', () => pipe.resume());
    pipe.on('data', (chunk: Buffer) => this.#onData(chunk));
    pipe.on('error', () => undefined).on('close', () => buffer.end());
    // Forwarding fails only if our own output has closed.
    this.forwarded = forwardLines(onText ? tapText(buffer, onText) : buffer, onLines).catch(
      () => void pipe.destroy(),
    );
  }

  /**
   * Reads the rest after the handler's exit, and closes the pipe. Resolves to whether a background process was still
   * printing. Backpressure ends here, so that a slow reader cannot cost the handler its last output.
   * @param waitsThroughSilence Whether a silent pipe stays open too, because a filter such as `sort` may print late.
   */
  async close(waitsThroughSilence: boolean): Promise<boolean> {
    if (this.#pipe.closed) return false;
    let deadline: NodeJS.Timeout | undefined;
    const isCutOff = await new Promise<boolean>((resolve) => {
      let bytesAtSilence: number | undefined;
      const giveUp = (): void => resolve(this.#isFull() || this.#bytesRead !== bytesAtSilence);
      const onSilence = (bytesAtTimeout: number): void => {
        if (this.#bytesRead !== bytesAtTimeout) return;
        bytesAtSilence ??= this.#bytesRead;
        if (!waitsThroughSilence) giveUp();
      };
      // If the event loop has stalled, the pipe must be read once more. Any output then restarts the timer.
      this.#idleTimer = setTimeout(() => setImmediate(onSilence, this.#bytesRead), IDLE_MS);
      deadline = setTimeout(() => setImmediate(giveUp), LINGER_MS_MAX);
      this.#pipe.once('close', () => resolve(false)).resume();
    });
    clearTimeout(this.#idleTimer);
    clearTimeout(deadline);
    this.#pipe.destroy();
    return isCutOff;
  }

  #onData(chunk: Buffer): void {
    this.#bytesRead += chunk.length;
    const hasRoom = this.#buffer.write(chunk);
    this.#idleTimer?.refresh();
    if (this.#idleTimer === undefined ? !hasRoom : this.#isFull()) this.#pipe.pause();
  }

  #isFull(): boolean {
    return this.#buffer.writableLength > LINGER_BYTES_MAX;
  }
}

/**
 * Maximum size of a buffered line. Longer lines are forwarded in pieces, so that a handler that never writes a newline
 * cannot exhaust memory.
 */
const LINE_BYTES_MAX = 64 * 1024;

const LINE_FEED = 0x0a;

/**
 * Forwards a handler's output to `onLines` in complete lines, so that output from concurrent handlers never mixes
 * within a line. A slow `onLines` callback applies backpressure to the handler.
 */
async function forwardLines(
  output: AsyncIterable<Buffer>,
  onLines: (lines: Buffer) => Promise<void>,
): Promise<void> {
  let parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of output) {
    const end = part.lastIndexOf(LINE_FEED) + 1;
    if (end === 0 && bytes + part.length < LINE_BYTES_MAX) {
      parts.push(part);
      bytes += part.length;
      continue;
    }
    const whole = end === 0 ? part.length : end;
    await onLines(Buffer.concat([...parts, part.subarray(0, whole)]));
    parts = whole === part.length ? [] : [part.subarray(whole)];
    bytes = part.length - whole;
  }
  // Terminate an unfinished last line, so that the next handler's output starts on a new line.
  if (bytes > 0) await onLines(Buffer.concat([...parts, Buffer.of(LINE_FEED)]));
}

/** Yields the chunks unchanged, and passes their text to `onText`. A character can span two chunks. */
async function* tapText(
  chunks: AsyncIterable<Buffer>,
  onText: (text: string) => void,
): AsyncGenerator<Buffer> {
  const decoder = new StringDecoder();
  for await (const chunk of chunks) {
    const text = decoder.write(chunk);
    if (text !== '') onText(text);
    yield chunk;
  }
  const rest = decoder.end();
  if (rest !== '') onText(rest);
}
