import type { JobStepBody } from '@rrmq/contract/internal';
import { type History, brief } from './history.ts';

/** A value, and the logical time at which a response had confirmed it. */
interface Fact {
  readonly at: number;
  readonly value: string;
}

/** Records the durable steps that the cluster has confirmed. Jobs are named by their original IDs. */
export class StepLedger {
  readonly #history: History;
  /** The facts about each job, keyed by a description such as `result of run-1`. */
  readonly #jobs = new Map<string, Map<string, Fact>>();
  /** The call that each tag was offered to. Every request offers a new tag, and only one can become the child. */
  readonly #calls = new Map<string, { readonly job: string; readonly name: string }>();

  constructor(history: History) {
    this.#history = history;
  }

  has(job: string): boolean {
    return this.#jobs.has(job);
  }

  offerChild(job: string, name: string, tag: string): void {
    this.#calls.set(tag, { job, name });
  }

  /** Records that a message with this tag exists. */
  sawTag(tag: string): void {
    const call = this.#calls.get(tag);
    if (call !== undefined) this.#learn(call.job, `child of ${call.name}`, tag);
  }

  recorded(job: string, name: string, kind: JobStepBody['kind']): void {
    this.#learn(job, `kind of ${name}`, kind);
  }

  signalled(job: string, name: string, payload: string): void {
    this.#learn(job, `result of ${name}`, brief(payload));
  }

  /** Checks the complete list of a job's steps. */
  listed(job: string, steps: readonly JobStepBody[], sentAt: number): void {
    const shown = new Map<string, string>();
    const calls = new Set<string>();
    for (const [position, { name, kind, state, result, recordedIn }] of steps.entries()) {
      shown.set(`kind of ${name}`, kind);
      const call = kind === 'signal' ? name : `${name} in ${recordedIn}`;
      if (calls.has(call))
        this.#history.violate('a step is recorded once', `${job} has ${call} twice.`, [job]);
      calls.add(call);
      // A move changes `recordedIn`, and a dead-letter topic can repeat a name, so only the position identifies a step.
      const step = kind === 'signal' ? name : `${name} at ${position}`;
      if (state === 'completed') shown.set(`result of ${step}`, brief(result));
    }
    for (const [subject, { at }] of this.#jobs.get(job) ?? [])
      if (at < sentAt && !shown.has(subject) && !subject.startsWith('child'))
        this.#history.violate('steps and signals are kept', `${job} has lost the ${subject}.`, [
          job,
        ]);
    for (const [subject, value] of shown) this.#learn(job, subject, value);
  }

  /** Forgets what a backup that was requested at `sentAt` may not contain. */
  rollBack(sentAt: number): void {
    for (const facts of this.#jobs.values())
      for (const [subject, { at }] of facts) if (at > sentAt) facts.delete(subject);
  }

  #learn(job: string, subject: string, value: string): void {
    const facts = this.#jobs.get(job) ?? new Map<string, Fact>();
    const first = facts.get(subject) ?? { at: this.#history.tick(), value };
    this.#jobs.set(job, facts.set(subject, first));
    if (first.value !== value)
      this.#history.violate(
        'a step is recorded once',
        `In ${job}, the ${subject} was both ${first.value} and ${value}.`,
        [job],
      );
  }
}
