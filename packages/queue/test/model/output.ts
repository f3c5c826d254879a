// The output of jobs. See `docs/internals/queue-rules.md#output`.
import {
  OUTPUT_BYTES_MAX,
  OUTPUT_EVENT_OVERHEAD_BYTES,
  OUTPUT_TOPICS_MAX,
} from '../../src/limits.ts';
import type { DurableStep } from '../../src/views/job-view.ts';
import type { OutputEvent, OutputSection } from '../../src/views/output-view.ts';
import type { ModelMessage } from './model-message.ts';

interface Job {
  readonly topic: { readonly number: number };
  readonly held: ModelMessage;
}

interface Step {
  readonly name: string;
  readonly durable?: Pick<DurableStep, 'failedIn'>;
}

interface Section extends OutputSection {
  /** The function or the number of the topic whose handler emitted the values. */
  readonly owner: Step | number | undefined;
  readonly delivery: string;
  /** A section has ended once its function has an outcome, or its handler has recorded steps or acked. */
  state: 'open' | 'ended' | 'superseded';
}

const NO_SECTION = { step: '', section: 0, attempt: 0 };

const nameDelivery = ({ topic, held }: Job): string =>
  `${topic.number}-${held.message.sequence}/${held.deliveries}`;

export class ModelOutput {
  readonly events: OutputEvent[] = [];
  bytes = 0;
  isFull = false;
  readonly #clock: { readonly at: number };
  readonly #sections: Section[] = [];
  /** The delivery of each item that has been accepted. */
  readonly #senders: string[] = [];
  /** The attempt of each topic's handler, least recently used first. */
  readonly #attempts = new Map<number, number>();
  #writer = { topicNumber: 0, sequence: 0, delivery: '', failures: 0 };

  constructor(clock: { readonly at: number }) {
    this.#clock = clock;
  }

  countItems(job: Job): number {
    return this.#senders.filter((each) => each === nameDelivery(job)).length;
  }

  acceptItem(): void {
    this.#senders.push(this.#writer.delivery);
  }

  /** Attributes the following changes to the current delivery of a job. */
  writeAs(job: Job): void {
    const [{ failures, message }, topicNumber] = [job.held, job.topic.number];
    this.#writer = {
      topicNumber,
      sequence: message.sequence,
      delivery: nameDelivery(job),
      failures,
    };
    const last = this.#findLast(topicNumber);
    if (last?.state !== 'open' || this.#isRunning(last)) return;
    this.supersede(topicNumber);
    this.#setAttempt(Math.max(last.attempt, failures) + 1);
  }

  /** Ends the section of a handler that records steps or acks. */
  confirm(job: Job): void {
    this.writeAs(job);
    this.#endHandler(job.topic.number);
    const attempt = this.#attempts.get(job.topic.number);
    if (attempt !== undefined) this.#setAttempt(attempt);
  }

  /** Applies a new outcome of a function. */
  endRun(step: Step): void {
    const last = this.#findLast(step);
    if (last && this.#isRunning(last)) last.state = 'ended';
    else this.supersede(step);
  }

  supersede(owner: Step | number): void {
    const last = this.#findLast(owner);
    if (last === undefined || last.state === 'superseded') return;
    last.state = 'superseded';
    this.add('superseded', last);
  }

  supersedeOpen(topicNumber: number): void {
    if (this.#findLast(topicNumber)?.state === 'open') this.supersede(topicNumber);
  }

  openForHandler(): OutputSection {
    const { topicNumber, failures } = this.#writer;
    const last = this.#findLast(topicNumber);
    if (last && this.#isRunning(last)) return last;
    const attempt = this.#attempts.get(topicNumber) ?? failures + 1;
    this.#setAttempt(attempt);
    return this.open('', attempt, topicNumber);
  }

  openForStep(step: Step): OutputSection {
    const last = this.#findLast(step);
    if (last && this.#isRunning(last)) return last;
    this.supersede(step);
    const { topicNumber, sequence, failures = 0 } = step.durable?.failedIn ?? {};
    const counts = topicNumber === this.#writer.topicNumber && sequence === this.#writer.sequence;
    const attempt = Math.max(last?.attempt ?? 0, counts ? failures : 0) + 1;
    return this.open(step.name, Math.min(attempt, 2 ** 32 - 1), step);
  }

  open(step: string, attempt: number, owner?: Section['owner']): OutputSection {
    const opened = { step, attempt, section: this.#sections.length + 1 };
    this.#sections.push({ ...opened, owner, delivery: this.#writer.delivery, state: 'open' });
    return opened;
  }

  /** Counts an event toward the limit, and returns whether it fits. */
  reserve(bytes: number): boolean {
    this.isFull ||= this.bytes + bytes + OUTPUT_EVENT_OVERHEAD_BYTES > OUTPUT_BYTES_MAX;
    if (!this.isFull) this.bytes += bytes + OUTPUT_EVENT_OVERHEAD_BYTES;
    else if (!this.#endsWithLoss()) this.add('truncated', NO_SECTION);
    return !this.isFull;
  }

  noteLoss(): void {
    if (!this.#endsWithLoss() && this.reserve(0)) this.add('truncated', NO_SECTION);
  }

  add(
    kind: OutputEvent['kind'],
    { step, section, attempt }: OutputSection,
    value: Buffer = Buffer.alloc(0),
  ): void {
    const [{ at }, { topicNumber }] = [this.#clock, this.#writer];
    this.events.push({ kind, at, topicNumber, step, section, attempt, value });
  }

  #endsWithLoss(): boolean {
    return this.events.findLast(({ kind }) => kind !== 'superseded')?.kind === 'truncated';
  }

  #findLast(owner: Step | number): Section | undefined {
    return this.#sections.findLast((each) => each.owner === owner);
  }

  #isRunning({ state, delivery }: Section): boolean {
    return state === 'open' && delivery === this.#writer.delivery;
  }

  #endHandler(topicNumber: number): void {
    const last = this.#findLast(topicNumber);
    if (last?.state === 'open') last.state = 'ended';
  }

  #setAttempt(attempt: number): void {
    this.#attempts.delete(this.#writer.topicNumber);
    this.#attempts.set(this.#writer.topicNumber, attempt);
    for (const forgotten of [...this.#attempts.keys()].slice(0, -OUTPUT_TOPICS_MAX)) {
      this.#attempts.delete(forgotten);
      this.#endHandler(forgotten);
    }
  }
}
