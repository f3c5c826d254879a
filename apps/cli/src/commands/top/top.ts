import { setMaxListeners } from 'node:events';
import type { RrmqCommand } from '../../command.ts';
import { toFailure } from '../../failure.ts';
import { type Io, pause, write } from '../../io.ts';
import type { Session } from '../../session.ts';
import { colorsOf, warn } from '../../terminal/text.ts';
import { parseDuration } from '../../units.ts';
import { type History, noHistory, takeSample, withSample } from './samples.ts';
import { type Frame, topScreen, topicOrders } from './screen.ts';

export function addTopCommand(program: RrmqCommand): void {
  program
    .command('top')
    .description('Monitor nodes and topics live')
    .option('--interval <duration>', 'Refresh interval (default: 1s)', parseDuration, 1000)
    .details(`
Shows the worst problems, the role, term, lag and free disk space of each node,
and the job counts and rates of each topic. The last column charts the
recent publish rate. Press q to quit, s to change the sort order, and the arrow
keys to scroll. If the output is piped, the command waits one interval, prints
the screen once and exits.

Examples:
  $ rrmq top
  $ rrmq top --interval 5s
  $ rrmq top | head -8`)
    .runConnected(async (session, { interval }: { interval: number }) => {
      const { io, output } = session;
      if (output.isJson)
        warn(
          io,
          '--output has no effect on `rrmq top`. For JSON, use `rrmq topic ls` or `rrmq status`.',
        );
      await (io.isTerminal.stdout ? watch(session, interval) : showOnce(session, interval));
    });
}

/** Prints the screen once. Takes two samples first, because rates are computed from the difference between samples. */
async function showOnce(session: Session, intervalMs: number): Promise<void> {
  const { io, output } = session;
  const first = withSample(noHistory, await takeSample(session));
  await pause(intervalMs, io.stop);
  const history = withSample(first, await takeSample(session));
  const frame = { columns: PIPE_COLUMNS, rows: undefined, colors: colorsOf(io), offset: 0 };
  await output.text(`${topScreen(history, { ...frame, order: 'busiest' }).join('\n')}\n`);
}

/** Screen width when the output is not a terminal. */
const PIPE_COLUMNS = 120;

/** Switches to the alternate screen buffer, hides the cursor and disables line wrapping. */
const ENTER = '\u001b[?1049h\u001b[?25l\u001b[?7l';
const LEAVE = '\u001b[?7h\u001b[?25h\u001b[?1049l';

async function watch(session: Session, intervalMs: number): Promise<void> {
  const { io } = session;
  const screen = new Screen(session);
  const stopKeys = onKeys(io, (key) => screen.press(key));
  const leave = (): void => void io.stdout.write(LEAVE);
  io.stopNow.addEventListener('abort', leave);
  await write(io.stdout, ENTER);
  try {
    while (!screen.stopped.aborted) {
      await screen.refresh();
      await pause(intervalMs, screen.stopped);
    }
  } finally {
    stopKeys();
    await write(io.stdout, LEAVE);
  }
}

/** The interactive view, with its data, sort order and scroll position. */
class Screen {
  readonly #session: Session;
  readonly #end = new AbortController();
  /** Aborted when the user quits or a signal stops the command. */
  readonly stopped: AbortSignal;
  #history: History = noHistory;
  #error: string | undefined;
  #order = 0;
  #offset = 0;

  constructor(session: Session) {
    this.#session = session;
    this.stopped = AbortSignal.any([session.io.stop, this.#end.signal]);
    setMaxListeners(0, this.stopped); // Every request in flight adds a listener.
  }

  /** Takes a new sample and redraws. On failure, shows the error above the previous sample. */
  async refresh(): Promise<void> {
    try {
      const sample = await takeSample({ ...this.#session, call: { signal: this.stopped } });
      this.#history = withSample(this.#history, sample);
      this.#error = undefined;
    } catch (error) {
      this.#error = toFailure(error).message;
    }
    if (!this.stopped.aborted) this.#draw();
  }

  press(key: string): void {
    if (key === 'q' || key === '\u0003') return this.#end.abort();
    if (key === 's') this.#order = (this.#order + 1) % topicOrders.length;
    const last = (this.#history.last?.topics.length ?? 1) - 1;
    if (key === '\u001b[B' || key === 'j') this.#offset = Math.min(last, this.#offset + 1);
    if (key === '\u001b[A' || key === 'k') this.#offset = Math.max(0, this.#offset - 1);
    this.#draw();
  }

  #draw(): void {
    const { io } = this.#session;
    if (io.stdout.writableNeedDrain) return; // The terminal is not accepting output, so drop this frame.
    const order = topicOrders[this.#order] ?? 'busiest';
    const keys = io.isTerminal.stdin ? `q quit   s sort: ${order}   ↑↓ scroll` : undefined;
    const frame: Frame = {
      ...io.size(),
      colors: colorsOf(io),
      order,
      offset: this.#offset,
      error: this.#error,
      keys,
    };
    // Overwrite each line and then clear the rest of the screen, which avoids flicker.
    const lines = topScreen(this.#history, frame).map((line) => `${line}\u001b[K`);
    io.stdout.write(`\u001b[H${lines.join('\r\n')}\u001b[J`);
  }
}

/** Calls `press` for each key pressed on a terminal. Returns a function that stops listening. */
function onKeys(io: Io, press: (key: string) => void): () => void {
  if (!io.isTerminal.stdin) return () => undefined;
  const onData = (chunk: Buffer | string): void => {
    for (const key of keysIn(chunk.toString())) press(key);
  };
  io.setRawMode(true);
  io.stdin.on('data', onData);
  return () => {
    io.stdin.off('data', onData).pause();
    io.setRawMode(false);
  };
}

/**
 * Splits terminal input into key presses, because several can arrive in one chunk. An arrow key sends three characters,
 * such as `ESC [ A`.
 */
function keysIn(typed: string): string[] {
  const keys: string[] = [];
  for (let at = 0; at < typed.length; at += keys.at(-1)?.length ?? 1) {
    keys.push(typed.slice(at, at + (typed.startsWith('\u001b[', at) ? 3 : 1)));
  }
  return keys;
}
