import type { JobId } from '../../message/job-fields.ts';
import type { Message } from '../../message/message.ts';
import type { FlowSnapshot, Removal } from '../../views/job-view.ts';
import type { Death, Ending } from '../../views/queue-view.ts';
import { Term, dedupTermsOf, identityOf } from './job-index.ts';

/** How long an outcome is kept. This covers the time between a publish and its wait, even during a failover. */
export const OUTCOME_MS = 60_000;
/** The default for the estimated memory of both generations, which holds up to 100,000 small outcomes. */
export const OUTCOME_CACHE_BYTES = 33_554_432;
/** The estimated memory of an outcome or a flow step, without its text. */
const OVERHEAD_BYTES = 256;
/** The endings take 32 bytes each, and a lookup scans them. */
const ENDINGS_MAX = 100_000;

/** A job that is no longer stored. */
export interface RemovedJob {
  readonly topic: string;
  readonly topicNumber: number;
  readonly end: 'completed' | Removal | Death;
  /** A record of `completed-page.ts` without its body, in Latin-1. Unlike a buffer, a string keeps no larger buffer alive. */
  readonly record: string;
}

interface Kept {
  readonly at: number;
  readonly job?: RemovedJob;
  readonly flow?: FlowSnapshot;
}

/**
 * Remembers how recently removed jobs and flows ended, so that a waiter gets the outcome even if retention removes it
 * first. Every node applies every entry, so a waiter can continue on any node. Commands never read these outcomes.
 */
export class RecentOutcomes {
  readonly bytesMax: number;
  #newer = new Map<string, Kept>();
  #older = new Map<string, Kept>();
  #bytes = 0;
  #since = 0;
  /** A ring buffer in columns, so that a purge allocates no object per message. */
  readonly #topicNumbers: number[] = [];
  readonly #sequences: number[] = [];
  readonly #endings: Ending[] = [];
  readonly #ownFlows: number[] = [];
  #next = 0;

  constructor(bytesMax = OUTCOME_CACHE_BYTES) {
    this.bytesMax = bytesMax;
  }

  /** Remembers only how a message ended, which is cheap enough for messages that no request may ever ask for. */
  addEnding(topicNumber: number, sequence: number, ending: Ending, ownFlow = 0): void {
    this.#topicNumbers[this.#next] = topicNumber;
    this.#sequences[this.#next] = sequence;
    this.#endings[this.#next] = ending;
    this.#ownFlows[this.#next] = ownFlow;
    this.#next = (this.#next + 1) % ENDINGS_MAX;
  }

  ending(id: JobId): Ending | undefined {
    return this.#endings[this.#indexOf(id)];
  }

  /** See `JobsView.endedFlow`. */
  endedFlow(id: JobId): number | undefined {
    return this.#ownFlows[this.#indexOf(id)];
  }

  #indexOf({ topicNumber, sequence }: JobId): number {
    let at = this.#sequences.indexOf(sequence);
    while (at !== -1 && this.#topicNumbers[at] !== topicNumber)
      at = this.#sequences.indexOf(sequence, at + 1);
    return at;
  }

  addJob(
    at: number,
    message: Pick<Message, 'sequence' | 'key' | 'dedupId' | 'job'>,
    job: RemovedJob,
  ): void {
    const { topicNumber } = job;
    const identity = identityOf(topicNumber, message);
    const terms = [Term.id(identity), ...dedupTermsOf(identity)];
    if (message.job?.links?.original)
      terms.push(Term.id({ topicNumber, sequence: message.sequence }));
    this.#add(terms, { at, job }, job.record.length);
  }

  addFlow(at: number, flow: FlowSnapshot): void {
    const bytes = flow.steps.length * OVERHEAD_BYTES + JSON.stringify(flow).length;
    this.#add([String(flow.flow.number)], { at, flow }, bytes);
  }

  job(term: string, now: number): RemovedJob | undefined {
    return this.#find(term, now)?.job;
  }

  flow(number: number, now: number): FlowSnapshot | undefined {
    return this.#find(String(number), now)?.flow;
  }

  #add(terms: readonly string[], kept: Kept, bytes: number): void {
    if (this.#bytes >= this.bytesMax / 2 || kept.at - this.#since > OUTCOME_MS) {
      [this.#older, this.#newer] = [this.#newer, new Map<string, Kept>()];
      [this.#bytes, this.#since] = [0, kept.at];
    }
    for (const term of terms) this.#newer.set(term, kept);
    this.#bytes += bytes + terms.length * OVERHEAD_BYTES;
  }

  #find(term: string, now: number): Kept | undefined {
    const kept = this.#newer.get(term) ?? this.#older.get(term);
    return kept !== undefined && now - kept.at <= OUTCOME_MS ? kept : undefined;
  }
}
