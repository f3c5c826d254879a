import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** About three rounds of requests, which is as long as a message lives. */
const LINES_MAX = 10_000;
const LINE_LENGTH_MAX = 2_000;

/** A fault tends to repeat, and a few examples are enough to diagnose it. */
const EXAMPLES_PER_CHECK = 3;
const VIOLATIONS_MAX = 30;
const EXCERPT_LINES = 20;

/** Formats a value as one line of JSON, with long strings shortened. */
export function brief(value: unknown): string {
  const shorten = (_: string, each: unknown): unknown =>
    typeof each === 'string' && each.length > 160 ? `${each.slice(0, 60)}…` : each;
  return value === undefined ? '' : JSON.stringify(value, shorten);
}

/** The recent requests and faults of a run, and the violations that the checks have found. */
export class History {
  /** One summary line for each violation. */
  readonly violations: string[] = [];
  readonly #seed: number;
  readonly #examples = new Map<string, number>();
  readonly #startedAtMs = performance.now();
  readonly #stop = new AbortController();
  #lines: string[] = [];
  #tick = 0;

  constructor(seed: number) {
    this.#seed = seed;
  }

  /** Aborts when the run cannot continue. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedAtMs;
  }

  /** Advances the logical clock, which orders events without depending on the speed of the machine. */
  tick(): number {
    return ++this.#tick;
  }

  add(text: string): void {
    const seconds = (this.elapsedMs / 1000).toFixed(3);
    this.#lines.push(`${seconds} s #${this.#tick} ${text.slice(0, LINE_LENGTH_MAX)}`);
    if (this.#lines.length > 2 * LINES_MAX) this.#lines = this.#lines.slice(-LINES_MAX);
  }

  /** Prints a violation with the last lines that mention one of its subjects, and saves the history to a file. */
  violate(check: string, detail: string, subjects: readonly string[] = []): void {
    const examples = (this.#examples.get(check) ?? 0) + 1;
    this.#examples.set(check, examples);
    if (examples > EXAMPLES_PER_CHECK || this.signal.aborted) return;
    const summary = `Seed ${this.#seed} violates "${check}": ${detail}`;
    this.violations.push(summary);
    const name = `rrmq-mixed-${this.#seed}-${process.pid}-${this.violations.length}.log`;
    const file = join(tmpdir(), name);
    writeFileSync(file, [...this.#lines.slice(-LINES_MAX), summary, ''].join('\n'));
    const pattern = new RegExp(`(?<![\\w-])(?:${subjects.join('|')})(?![\\w-])`);
    const excerpt = this.#lines
      .filter((line) => subjects.length === 0 || pattern.test(line))
      .slice(-EXCERPT_LINES)
      .map((line) => `  ${line.slice(0, 400)}`);
    process.stdout.write([summary, ...excerpt, `The full history is in ${file}.`, ''].join('\n'));
    if (this.violations.length >= VIOLATIONS_MAX) this.#stop.abort();
  }

  /** Records a violation after which the run cannot continue. */
  fail(check: string, detail: string): void {
    this.violate(check, detail);
    this.#stop.abort();
  }
}
