import type { V1BodyOf, V1ReplyOf } from '@rrmq/contract';
import type { QueueView } from '@rrmq/queue';
import type { Client, Request } from './client.ts';
import { type Listing, listOutput } from './contents.ts';
import type { Exchange } from './outcomes.ts';
import type { Report } from './rules.ts';

/** What the responses have confirmed for one job. */
interface Appended {
  /** The emitted values as JSON text, unless the order of two requests is unknown. */
  values: string[] | undefined;
  /** The values of a request during which the lease may have ended. A prefix can be stored. */
  interrupted?: string[] | undefined;
  signals: number;
  /** A single signal completes a wait on a queue if it has the name of that step. */
  singleSignals: number;
}

/** Returns the original ID of a message. */
function findJobId(listing: Listing, id: string): string {
  const original = listing.get(id)?.message.job?.links?.original;
  return original === undefined ? id : `${original.topicNumber}-${original.sequence}`;
}

/** Checks that every job has exactly the output and the appended signals that responses have confirmed. */
export class Appends {
  readonly #queue: QueueView;
  readonly #client: Client;
  readonly #report: Report;
  readonly #jobs = new Map<string, Appended>();
  /** The jobs that have emitted since the last check. */
  readonly #emitters = new Set<Appended>();
  #mayDiscardSignals = false;

  constructor(queue: QueueView, client: Client, report: Report) {
    this.#queue = queue;
    this.#client = client;
    this.#report = report;
  }

  /** Notes a request that may discard signals that a wait has taken. */
  sending({ text = '' }: Request): void {
    this.#mayDiscardSignals ||= /"(?:invalid|fromStep)":/.test(text);
  }

  confirm({ request, response, before, hasOverlapped }: Exchange): void {
    const { operationId, params, body } = request;
    if (operationId === 'sendSignal' && response.duplicate === false)
      this.#find(before, params['id'])[body['append'] === true ? 'signals' : 'singleSignals'] += 1;
    if (operationId !== 'appendOutput') return;
    const statuses = (response as V1ReplyOf<'appendOutput'>).jobs;
    for (const [at, { token, offset, events }] of (
      body as V1BodyOf<'appendOutput'>
    ).jobs.entries()) {
      const status = statuses[at]?.status;
      const isInterrupted = hasOverlapped && (status === 'lease-lost' || status === 'cancelled');
      if (status !== 'stored' && status !== 'full' && !isInterrupted) continue;
      const job = this.#find(before, this.#client.leases.get(token)?.ids[0]);
      if (status === 'full' || this.#emitters.has(job)) job.values = undefined;
      this.#emitters.add(job);
      const count = this.#client.offsets.get(token) ?? 0;
      if (isInterrupted) {
        // The last event is never stored, because the status would then be `stored`.
        job.interrupted = events
          .slice(count - offset, -1)
          .flatMap(({ value }) => (value === undefined ? [] : JSON.stringify(value)));
        continue;
      }
      if (offset > count && job.values) this.#report('appends', `Offset ${offset} leaves a gap.`);
      for (const { value } of events.slice(count - offset))
        if (value !== undefined) job.values?.push(JSON.stringify(value));
      this.#client.offsets.set(token, Math.max(count, offset + events.length));
    }
  }

  check(listing: Listing): void {
    this.#emitters.clear();
    for (const [id, { ownFlow }] of listing) {
      const job = this.#find(listing, id);
      const { values, interrupted = [], signals, singleSignals } = job;
      const output = (ownFlow === undefined ? [] : listOutput(this.#queue, ownFlow)).flatMap(
        ({ kind, value }) => (kind === 'output' ? value.toString() : []),
      );
      values?.push(...interrupted.slice(0, Math.max(output.length - values.length, 0)));
      job.interrupted = undefined;
      const stored = output.join();
      if (values !== undefined && stored !== values.join())
        this.#report(
          'appends',
          `Message ${id} has the output [${stored}], not [${values.join()}].`,
        );
      const kept = ownFlow === undefined ? 0 : this.#countSignals(ownFlow);
      if (kept > signals + singleSignals || (kept < signals && !this.#mayDiscardSignals))
        this.#report('appends', `Message ${id} has ${kept} appended signals, not ${signals}.`);
    }
  }

  #countSignals(flow: number): number {
    const { flows } = this.#queue;
    const taken = flows
      .positions(flow)
      .filter(
        (at) => flows.step(flow, at)?.queue !== undefined && flows.result(flow, at) !== undefined,
      );
    return flows.unreadSignals(flow).reduce((sum, { count }) => sum + count, taken.length);
  }

  #find(listing: Listing, messageId = ''): Appended {
    const id = findJobId(listing, messageId);
    const job = this.#jobs.get(id) ?? { values: [], signals: 0, singleSignals: 0 };
    this.#jobs.set(id, job);
    return job;
  }
}
