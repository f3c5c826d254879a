import { type BytePiece, bufferOf, pieceOf } from '../bytes/byte-writer.ts';
import { BYTES_PER_UNIT, PackedMap } from '../collections/packed-map.ts';
import { RESULT_BYTES_MAX } from '../limits.ts';
import type { JobId } from '../message/job-fields.ts';
import type { Message } from '../message/message.ts';
import { Term, dedupTermsOf, earlierIdTermsOf, identityOf } from '../state/jobs/job-index.ts';
import type { FlowSnapshot, Removal } from '../views/job-view.ts';
import type { Death, Ending } from '../views/queue-view.ts';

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
  /** A record of `completed-page.ts` without its body. */
  readonly record: BytePiece;
}

/** The size of `| u64 at | u64 topic number | field topic | field end | u64 large record or 0 | field record |` without its texts and its record. */
const JOB_BYTES = 36;

/** The outcomes of one period. Every job on a topic with retention ends up here, so the jobs stay off the heap. */
class Generation {
  readonly jobs = new PackedMap();
  readonly flows = new Map<number, { readonly at: number; readonly flow: FlowSnapshot }>();
}

/** Holds the records with large results under a limit of their own, because a few would displace all other outcomes. */
class LargeRecords {
  readonly #bytesMax: number;
  readonly #records = new Map<number, { readonly at: number; readonly record: Buffer }>();
  #bytes = 0;
  #lastNumber = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the number under which `get` finds the record. */
  add(at: number, piece: BytePiece): number {
    const view = bufferOf(piece);
    // A view of a stored page would also keep the job's body in memory.
    const record =
      view.buffer.byteLength - view.length > RESULT_BYTES_MAX ? Buffer.from(view) : view;
    this.#bytes += record.length;
    this.trim(at);
    this.#lastNumber += 1;
    this.#records.set(this.#lastNumber, { at, record });
    return this.#lastNumber;
  }

  get(number: number): Buffer | undefined {
    return this.#records.get(number)?.record;
  }

  /** Removes the oldest records while they have expired or exceed the limit. */
  trim(now: number): void {
    for (const [number, { at, record }] of this.#records) {
      if (this.#bytes <= this.#bytesMax && now - at <= OUTCOME_MS) return;
      this.#records.delete(number);
      this.#bytes -= record.length;
    }
  }
}

/**
 * Remembers how recently removed jobs and flows ended, so that a waiter gets the outcome even if retention removes it
 * first. Every node applies every entry, so a waiter can continue on any node. Commands never read these outcomes.
 */
export class RecentOutcomes {
  readonly bytesMax: number;
  readonly #large: LargeRecords;
  #newer = new Generation();
  #older = new Generation();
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
    this.#large = new LargeRecords(bytesMax);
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
    const { topic, topicNumber, end } = job;
    const large = job.record.length > RESULT_BYTES_MAX ? this.#large.add(at, job.record) : 0;
    const record = large === 0 ? job.record : '';
    const identity = identityOf(topicNumber, message);
    const terms = [Term.id({ topicNumber, sequence: message.sequence }), ...dedupTermsOf(identity)];
    terms.push(...earlierIdTermsOf(message.job));
    this.#count(at, record.length + terms.length * OVERHEAD_BYTES);
    const endJson = end === 'completed' ? '' : JSON.stringify(end);
    const bytesMax = JOB_BYTES + BYTES_PER_UNIT * (topic.length + endJson.length) + record.length;
    this.#newer.jobs.add(terms, bytesMax, (to) => {
      to.u64(at).u64(topicNumber).field(topic).field(endJson).u64(large).field(record);
    });
  }

  addFlow(at: number, flow: FlowSnapshot): void {
    const bytes = flow.steps.length * OVERHEAD_BYTES + JSON.stringify(flow).length;
    this.#count(at, bytes + OVERHEAD_BYTES);
    this.#newer.flows.set(flow.flow.number, { at, flow });
  }

  job(term: string, now: number): RemovedJob | undefined {
    const from = this.#newer.jobs.find(term) ?? this.#older.jobs.find(term);
    if (from === undefined || now - from.u64() > OUTCOME_MS) return undefined;
    const topicNumber = from.u64();
    const topic = from.text();
    const endJson = from.text();
    const end = endJson === '' ? 'completed' : (JSON.parse(endJson) as RemovedJob['end']);
    const large = from.u64();
    // The caller gets a copy, because a later generation reuses the buffer.
    const record = large === 0 ? Buffer.from(from.field()) : this.#large.get(large);
    return record && { topic, topicNumber, end, record: pieceOf(record) };
  }

  flow(number: number, now: number): FlowSnapshot | undefined {
    const kept = this.#newer.flows.get(number) ?? this.#older.flows.get(number);
    return kept !== undefined && now - kept.at <= OUTCOME_MS ? kept.flow : undefined;
  }

  /** Counts a new outcome. If the newer generation is full or old, it first replaces the older one. */
  #count(at: number, bytes: number): void {
    if (this.#bytes >= this.bytesMax / 2 || at - this.#since > OUTCOME_MS) {
      [this.#older, this.#newer] = [this.#newer, this.#older];
      this.#newer.jobs.clear();
      this.#newer.flows.clear();
      this.#large.trim(at);
      this.#bytes = 0;
      this.#since = at;
    }
    this.#bytes += bytes;
  }
}
