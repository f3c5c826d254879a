import type { OutputEventBody } from '@rrmq/contract/internal';
import { type History, brief } from './history.ts';

/** An emitted value. It depends only on its position, so any request may send it again. */
export interface Emitted {
  readonly job: string;
  readonly token: string;
  readonly offset: number;
}

export interface OutputEvent extends Pick<OutputEventBody, 'step' | 'section' | 'attempt'> {
  readonly name: string;
  readonly value?: Emitted;
}

/** The times are the logical times at which a response had arrived. */
interface JobOutput {
  /** The longest prefix of the output that any reader has seen. A restore invalidates its cursors. */
  read: { readonly at: number; readonly event: OutputEvent; cursor?: string }[];
  stored: { readonly at: number; readonly value: Emitted }[];
  staleCursor?: string | undefined;
}

/** Checks that all readers of a job see one sequence of events. Jobs are named by their original IDs. */
export class OutputLedger {
  readonly #history: History;
  readonly #jobs = new Map<string, JobOutput>();

  constructor(history: History) {
    this.#history = history;
  }

  has(job: string): boolean {
    return this.#jobs.has(job);
  }

  /** Returns the cursor of each event that has been read, if that cursor is still valid. */
  listCursors(job: string): (string | undefined)[] {
    return this.#find(job).read.map(({ cursor }) => cursor);
  }

  /** Returns a cursor from before the last restore. */
  findStaleCursor(job: string): string | undefined {
    return this.#find(job).staleCursor;
  }

  stored(value: Emitted): void {
    this.#find(value.job).stored.push({ at: this.#history.tick(), value });
  }

  /** Checks the event that a reader has received at a position of the output. */
  read(job: string, position: number, event: OutputEvent, cursor: string): void {
    const { read } = this.#find(job);
    if (position === read.length) this.#checkNew(job, event);
    const known = (read[position] ??= { at: this.#history.tick(), event });
    known.cursor ??= cursor;
    if (known.cursor !== cursor || brief(known.event) !== brief(event))
      this.#violate('all readers see the same output', job, { position, known, event, cursor });
  }

  /** Checks a reader that was told that the output ends after `length` events. */
  ended(job: string, length: number, sentAt: number): void {
    const { read, stored } = this.#find(job);
    const values = new Set(read.slice(0, length).map(({ event }) => brief(event.value)));
    const missed = [
      ...read.slice(length),
      ...stored.filter(({ value }) => !values.has(brief(value))),
    ];
    const lost = missed.find(({ at }) => at < sentAt);
    if (lost !== undefined) this.#violate('stored output is kept', job, lost);
  }

  /** Forgets what a backup that was requested at `sentAt` may not contain. */
  rollBack(sentAt: number): void {
    for (const output of this.#jobs.values()) {
      output.staleCursor = output.read.at(-1)?.cursor;
      output.read = output.read.flatMap(({ at, event }) => (at < sentAt ? { at, event } : []));
      output.stored = output.stored.filter(({ at }) => at < sentAt);
    }
  }

  #checkNew(job: string, event: OutputEvent): void {
    const { name, value, step, section } = event;
    const earlier = this.#find(job).read.map((each) => each.event);
    const superseded = new Set(
      earlier.filter((each) => each.name === 'superseded').map((each) => each.section),
    );
    if (name === 'truncated') this.#violate('a small output is complete', job, event);
    if (superseded.has(section)) this.#violate('a superseded section has ended', job, event);
    if (value === undefined) return;
    const own = earlier.filter((each) => each.value?.token === value.token);
    if (value.job !== job || value.offset !== own.length)
      this.#violate('each value is stored once and in order', job, event);
    const sameStep = earlier.filter((each) => step !== undefined && each.step === step);
    if (sameStep.some((each) => own.includes(each) === superseded.has(each.section)))
      this.#violate('a step supersedes exactly its earlier deliveries', job, event);
  }

  #find(job: string): JobOutput {
    const output = this.#jobs.get(job) ?? { read: [], stored: [] };
    this.#jobs.set(job, output);
    return output;
  }

  #violate(check: string, job: string, detail: object): void {
    this.#history.violate(check, `Job ${job}: ${brief(detail)}`, [job]);
  }
}
