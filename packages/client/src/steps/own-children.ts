import type { Exclusion, ExecutionHost } from './execution-host.ts';
import type { RunContext } from './run-context.ts';
import type { RunLink } from './run-link.ts';
import { childOf } from './step-call.ts';
import type { Survey } from './step-calls.ts';

/**
 * Detects when a run blocks its children in the job's own topic, which compete with it for slots
 * and leases.
 */
export class OwnChildren {
  readonly #host: ExecutionHost;
  readonly #link: RunLink;
  /** Fetched when a step function first waits for a child in the job's own topic. */
  #exclusion: Exclusion | undefined;

  constructor(run: RunContext) {
    this.#host = run.host;
    this.#link = run.link;
  }

  /** Returns the key of each unfinished call that has children in the job's own topic. */
  listKeys({ waiting, unsent }: Survey): (string | undefined)[] {
    return [...waiting, ...unsent]
      .map(childOf)
      .flatMap((child) => (child?.topic === this.#host.parts.topic ? [child.key] : []));
  }

  /** Returns whether a child may be unable to start until the job has given up its lease. */
  mayNeedLease(survey: Survey): boolean {
    const host = this.#host;
    const sharesKey = (key: string | undefined): boolean =>
      key !== undefined && key === host.job.key;
    return this.listKeys(survey).some((key) => host.isLimited() || sharesKey(key));
  }

  /**
   * Returns whether the lease certainly keeps a child from starting. Only that justifies repeating
   * the step functions.
   */
  needLease(survey: Survey): boolean {
    if (this.#exclusion === undefined)
      this.#link.start(async () => (this.#exclusion = await this.#host.findExclusion()));
    if (this.#exclusion !== 'key') return this.#exclusion === 'topic';
    return this.listKeys(survey).includes(this.#host.job.key);
  }
}
