import type { Exclusion, ExecutionHost } from './execution-host.ts';
import type { RunContext } from './run-context.ts';
import type { RunLink } from './run-link.ts';
import { type StepCall, childOf } from './step-call.ts';
import type { StepCalls, Survey } from './step-calls.ts';

/**
 * Detects when a run blocks its children in the job's own topic, which compete with it for slots
 * and leases.
 */
export class OwnChildren {
  readonly #host: ExecutionHost;
  readonly #calls: StepCalls;
  readonly #link: RunLink;
  /** Fetched when a step function first waits for a child in the job's own topic. */
  #exclusion: Exclusion | undefined;

  constructor(run: RunContext) {
    this.#host = run.host;
    this.#calls = run.calls;
    this.#link = run.link;
  }

  /**
   * Returns whether all running step functions only wait, and so keep the slot from a child in the
   * job's own topic.
   */
  needSlot(survey: Survey): boolean {
    const isOwn = (call: StepCall): boolean => childOf(call)?.topic === this.#host.parts.topic;
    const hasOwnChild = survey.waiting.some(isOwn) || survey.unsent.some(isOwn);
    return hasOwnChild && this.#calls.listFinishing(survey).length === 0;
  }

  /**
   * Returns whether the lease certainly keeps a child from starting. Only that justifies repeating
   * the step functions.
   */
  needLease({ waiting }: Survey): boolean {
    const { job, parts } = this.#host;
    if (this.#exclusion === undefined)
      this.#link.start(async () => (this.#exclusion = await this.#host.findExclusion()));
    if (this.#exclusion !== 'key') return this.#exclusion === 'topic';
    return waiting
      .map(childOf)
      .some((child) => child?.topic === parts.topic && child.key === job.key);
  }
}
