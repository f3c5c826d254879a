import type { Io } from '../io.ts';
import { formatAge, formatBytes, formatWhole } from '../units.ts';
import { type Colors, colorsOf } from './text.ts';

/** Between two updates, in ms: ten a second read smoothly and cost nothing. */
const UPDATE_MS = 100;

/** Characters of the bar. */
const BAR_WIDTH = 24;

/** The time left is estimated only after this long: before that it jumps. */
const GUESS_SECONDS = 1;

/** How far something is. */
interface Advance {
  /** What was done by now. */
  readonly count: number;
  readonly seconds: number;
  /** From 0 to 1; `undefined`: the total is unknown. */
  readonly share: number | undefined;
}

/** Renders a line of progress. */
type Render = (advance: Omit<Advance, 'share'>, colors: Colors) => string;

/** A line on standard error that counts up while work is done; silent when no person reads it. */
export class Progress implements Disposable {
  readonly #io: Io;
  readonly #render: Render;
  readonly #startedMs = performance.now();
  #shownMs = 0;
  #isShown = false;
  count = 0;

  constructor(io: Io, render: Render) {
    this.#io = io;
    this.#render = render;
  }

  step(by = 1): void {
    this.reach(this.count + by);
  }

  reach(count: number): void {
    this.count = count;
    const nowMs = performance.now();
    if (nowMs - this.#shownMs >= UPDATE_MS) this.#show(nowMs);
  }

  /** Takes the line away, until it is shown again. */
  end(): void {
    if (this.#isShown) this.#io.stderr.write('\r\u001b[K');
    this.#isShown = false;
  }

  [Symbol.dispose](): void {
    this.end();
  }

  #show(nowMs: number): void {
    this.#shownMs = nowMs;
    if (!this.#io.isTerminal.stderr || this.#io.stderr.writableNeedDrain) return;
    const seconds = Math.max(0.001, (nowMs - this.#startedMs) / 1000);
    const line = this.#render({ count: this.count, seconds }, colorsOf(this.#io, 'stderr'));
    this.#io.stderr.write(`\r\u001b[K${line}`);
    this.#isShown = true;
  }
}

/** `published ━━━━━━────── 50%  1,200  400/s  3s left`; no bar when `share` does not know it. */
export function counting(what: string, share: () => number | undefined): Render {
  return ({ count, seconds }, colors) => {
    const done = `${formatWhole(count)}  ${formatWhole(count / seconds)}/s`;
    return progressLine(what, done, { count, seconds, share: share() }, colors);
  };
}

/** The line of `counting` for work whose end is known as a count. */
export function countingTo(what: string, total: number): Render {
  return (advance, colors) => {
    const share = total === 0 ? 1 : advance.count / total;
    return counting(what, () => share)(advance, colors);
  };
}

/** `restored ━━━━━━────── 50%  1.0 MiB  2.0 MiB/s  1s left`; no bar when the total is not known. */
export function countingBytes(what: string, total: number | undefined): Render {
  return ({ count, seconds }, colors) => {
    const done = `${formatBytes(count)}  ${formatBytes(Math.round(count / seconds))}/s`;
    const share = total === undefined ? undefined : total === 0 ? 1 : count / total;
    return progressLine(what, done, { count, seconds, share }, colors);
  };
}

/** One line of progress. */
export function progressLine(
  what: string,
  done: string,
  { seconds, share }: Advance,
  colors: Colors,
): string {
  if (share === undefined) return `${what} ${done}`;
  const part = Math.min(1, Math.max(0, share));
  const drawn = Math.floor(part * BAR_WIDTH);
  const bar = colors.cyan('━'.repeat(drawn)) + colors.dim('─'.repeat(BAR_WIDTH - drawn));
  const leftMs = ((1 - part) / part) * seconds * 1000;
  const isGuessed = seconds >= GUESS_SECONDS && part > 0 && part < 1;
  const left = isGuessed ? `  ${formatAge(leftMs)} left` : '';
  return `${what} ${bar} ${Math.floor(part * 100)}%  ${done}${left}`;
}
