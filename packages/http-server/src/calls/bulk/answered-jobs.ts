// Finds the dead letters that a redrive must skip, because it would undo a handler's answer to a failure.
import type { Answering } from '@rrmq/contract';
import { type BulkBody, sumAnswered } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import type { AnswerCache, AnswerVerdict, PeekedMessage } from '@rrmq/queue/internal';
import type { Scan } from '../../selecting/scanning.ts';

type Options = Pick<BulkBody, 'includeAnswered' | 'fromStep'>;

export type AnswerRole = 'child' | 'parent';

const skipsAnswered = ({ includeAnswered, fromStep }: Options): boolean =>
  includeAnswered !== true && fromStep === undefined;

export const describeRoles = (children: number, parents: number): Answering =>
  sumAnswered([{ answered: { children, parents } }]);

/** Returns the field that lets a command check the jobs again, because a handler can answer in the meantime. */
export function toSkipFlag(
  queue: QueueView,
  topic: string,
  options: Options,
): { readonly skipAnswered?: true } {
  const isNeeded = skipsAnswered(options) && queue.relations.hasSteps(topic);
  return isNeeded ? { skipAnswered: true } : {};
}

export class AnsweredJobs {
  readonly #queue: QueueView;
  readonly #isActive: boolean;
  readonly #cache: AnswerCache = new Map();
  readonly #skipped = { child: 0, parent: 0 };

  constructor(queue: QueueView, options: Options) {
    this.#queue = queue;
    this.#isActive = skipsAnswered(options);
  }

  /** Returns why the redrive skips a job, or `undefined` if it does not. */
  *findRole({ state, message, ownFlow }: PeekedMessage): Scan<AnswerRole | undefined> {
    const job = { step: message.job?.step, ownFlow };
    // A job that returns from a dead-letter topic is no child, and takes no child along.
    if (!this.#isActive || state !== 'dead' || (job.step ?? ownFlow) === undefined)
      return undefined;
    let verdict: AnswerVerdict = this.#queue.relations.searchAnswers(job, this.#cache);
    yield;
    while (verdict.kind === 'unfinished') {
      verdict = this.#queue.relations.searchAnswers(job, this.#cache, verdict.path);
      yield;
    }
    return verdict.kind === 'none' ? undefined : verdict.kind;
  }

  /** Returns whether the redrive skips a job, and counts the job if it does. */
  *skip(peeked: PeekedMessage): Scan<boolean> {
    const role = yield* this.findRole(peeked);
    if (role !== undefined) this.#skipped[role] += 1;
    return role !== undefined;
  }

  /** Returns the counts of `skip`. */
  describe(): Answering {
    return describeRoles(this.#skipped.child, this.#skipped.parent);
  }
}
