/** Duration of one step of the history. */
export const STEP_MS = 15_000;

/** Number of steps in an hour. */
export const STEPS = 240;

export const stepOf = (time: number): number => Math.floor(time / STEP_MS);

export const COUNTERS = ['published', 'acked', 'failed', 'failedSteps', 'deadLettered'] as const;
export const GAUGES = ['ready', 'leased', 'delayed', 'dead'] as const;

const FIELDS = [...COUNTERS, ...GAUGES, 'waitMs', 'waits', 'runMs', 'runs'] as const;

type Field = (typeof FIELDS)[number];

const OFFSETS = Object.fromEntries(FIELDS.map((field, i) => [field, i])) as Record<Field, number>;

const rowOf = (step: number): number => (step % STEPS) * FIELDS.length;

/**
 * A ring buffer of the last hour's changes, which takes 25 KB. Gauges are stored as changes too, so a step without
 * activity needs no write, and the series of several topics can be added up.
 */
export class Series {
  readonly #values = new Float64Array(STEPS * FIELDS.length);
  #last: number;

  constructor(step: number) {
    this.#last = step;
  }

  /** The latest step that was written. */
  get last(): number {
    return this.#last;
  }

  add(step: number, field: Field, amount: number): void {
    this.#addAt(step, OFFSETS[field], amount);
  }

  /** Adds the total wait or run time of `count` messages. This runs for every request, so it looks up no field by name. */
  addTime(step: number, kind: 'wait' | 'run', totalMs: number, count: number): void {
    this.#addAt(step, kind === 'wait' ? OFFSETS.waitMs : OFFSETS.runMs, totalMs);
    this.#addAt(step, kind === 'wait' ? OFFSETS.waits : OFFSETS.runs, count);
  }

  get(step: number, field: Field): number {
    return this.#has(step) ? (this.#values[rowOf(step) + OFFSETS[field]] ?? 0) : 0;
  }

  /** Adds all values of another series to this one. */
  merge(other: Series): void {
    if (other.#last > this.#last) this.#advance(other.#last);
    for (let step = other.#last; this.#has(step); step -= 1) {
      for (let at = rowOf(step), end = at + FIELDS.length; at < end; at += 1) {
        this.#values[at] = (this.#values[at] ?? 0) + (other.#values[at] ?? 0);
      }
    }
  }

  #addAt(step: number, offset: number, amount: number): void {
    if (step > this.#last) this.#advance(step);
    if (!this.#has(step)) return;
    const at = rowOf(step) + offset;
    this.#values[at] = (this.#values[at] ?? 0) + amount;
  }

  #has(step: number): boolean {
    return step <= this.#last && step > this.#last - STEPS && step >= 0;
  }

  #advance(step: number): void {
    for (let each = Math.max(this.#last, step - STEPS) + 1; each <= step; each += 1) {
      this.#values.fill(0, rowOf(each), rowOf(each) + FIELDS.length);
    }
    this.#last = step;
  }
}
