import { type SettleBody, tokensOf } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import {
  isDroppedResult,
  isTypedResult,
  readResultTypes,
  withoutResultTypes,
} from '@rrmq/queue/internal';
import type { Lease, Request, ResponseBody } from './client.ts';
import type { Listing } from './contents.ts';
import type { Report } from './rules.ts';

/** A successful request. */
export interface Exchange {
  readonly request: Request;
  readonly response: ResponseBody;
  /** The messages that existed when the request was sent. */
  readonly before: Listing;
  /** The number of outcomes that had been confirmed when the request was sent. */
  readonly knownOutcomes: number;
  /** Whether other steps may have changed the queue before the response arrived. */
  readonly hasOverlapped: boolean;
}

/** How a message has ended. */
interface Outcome {
  readonly order: number;
  readonly kind: 'acked' | 'removed';
  /** The result of an ack and its types, each as a line of JSON text. */
  readonly result?: string | undefined;
  /** The log time of an ack. */
  readonly at?: number;
  /** Whether the topic's retention still has to keep the acked message. */
  isRetained?: boolean;
}

/** Stands for the reason that an ack gives in place of a result. */
const DROPPED = 'dropped';

/** No scenario stores this many bytes in a topic. */
const HISTORY_BYTES_MAX = 2 ** 30;

/** Checks that the outcomes that responses have confirmed are final. */
export class Outcomes {
  readonly #queue: QueueView;
  readonly #leases: ReadonlyMap<string, Lease>;
  readonly #report: Report;
  readonly #outcomes = new Map<string, Outcome>();
  /** The flow steps that have been acked, by message ID. */
  readonly #steps = new Map<string, { readonly flow: number; readonly position: number }>();
  #listing: Listing = new Map();
  /** The messages that have disappeared without a confirmed outcome, for example because they expired. */
  readonly #gone = new Set<string>();
  /** The topics whose completed messages a request has asked to delete. */
  readonly #deletedHistories = new Set<string>();

  constructor(queue: QueueView, leases: ReadonlyMap<string, Lease>, report: Report) {
    this.#queue = queue;
    this.#leases = leases;
    this.#report = report;
  }

  get count(): number {
    return this.#outcomes.size;
  }

  /** Notes a request that may remove completed messages even before it gets a response. */
  sending({ params, body }: Request): void {
    if (body['state'] === 'completed' && (body['action'] ?? 'delete') === 'delete')
      this.#deletedHistories.add(params['topic'] ?? '');
  }

  /** Checks a response against the earlier outcomes, and records the outcomes that it confirms. */
  confirm(exchange: Exchange): void {
    const { request, response, before, knownOutcomes } = exchange;
    const known = (id: string): Outcome | undefined => {
      const outcome = this.#outcomes.get(id);
      return outcome !== undefined && outcome.order < knownOutcomes ? outcome : undefined;
    };
    for (const { id: jobId = '', sequence, state, token } of [
      response,
      ...listOf(response.messages),
    ]) {
      const id = findMessageId(before, jobId, sequence);
      const shown = token === undefined ? state : 'leased';
      if (shown !== undefined) this.#checkState(id, known(id), shown);
    }
    for (const { id, isRepeat, result } of this.#acksOf(exchange)) {
      const { kind } = known(id) ?? {};
      if (kind === 'removed' || (kind === 'acked' && !isRepeat))
        this.#report('finality', `Message ${id} was already ${kind}, but a later ack succeeded.`);
      if (kind === undefined && !isRepeat) this.#recordAck(id, result, exchange);
    }
    for (const id of removalsOf(exchange)) {
      const { kind } = known(id) ?? {};
      if (kind !== undefined && request.body['state'] !== 'completed')
        this.#report('finality', `Message ${id} was already ${kind}, but a later request took it.`);
      if (!this.#outcomes.has(id)) this.#outcomes.set(id, { order: this.count, kind: 'removed' });
    }
  }

  /** Checks what clients can read now against all confirmed outcomes and the previous listing. */
  check(listing: Listing): void {
    for (const id of this.#listing.keys()) {
      const isGone = !listing.has(id) && !this.#outcomes.has(id);
      if (isGone) this.#gone.add(id);
    }
    for (const [id, { state }] of listing) {
      if (this.#gone.has(id)) this.#report('finality', `Message ${id} was gone, but is ${state}.`);
      if (this.#listing.get(id)?.state === 'completed' && state !== 'completed')
        this.#report('finality', `Message ${id} was completed, but is ${state}.`);
      this.#checkState(id, this.#outcomes.get(id), state);
    }
    for (const [id, outcome] of this.#outcomes)
      if (outcome.kind === 'acked') this.#checkResult(id, outcome, listing);
    this.#listing = listing;
  }

  #checkState(id: string, outcome: Outcome | undefined, state: string): void {
    // Only a flow step is ever shown as `removed`.
    if (outcome === undefined || state === (outcome.kind === 'acked' ? 'completed' : 'removed'))
      return;
    this.#report('finality', `Message ${id} was ${outcome.kind}, but is shown as ${state}.`);
  }

  #recordAck(id: string, result: string | undefined, { before, hasOverlapped }: Exchange): void {
    // The settings at the time of the ack are unknown if other steps overlapped with it.
    const [at, isRetained] = [this.#queue.time, !hasOverlapped];
    this.#outcomes.set(id, { order: this.count, kind: 'acked', result, at, isRetained });
    const step = before.get(id)?.message.job?.step;
    if (step !== undefined) this.#steps.set(id, step);
  }

  #checkResult(id: string, outcome: Outcome, listing: Listing): void {
    const { flows } = this.#queue;
    const { flow = 0, position = 0 } = this.#steps.get(id) ?? {};
    const [step, message] = [flows.step(flow, position), listing.get(id)];
    if (step !== undefined && step.state !== 'completed')
      this.#report('finality', `Message ${id} was acked, but its step is ${step.state}.`);
    const results = [
      ...(step?.state === 'completed' ? [flows.result(flow, position)] : []),
      ...(message?.state === 'completed' ? [message.completion?.result] : []),
    ];
    if (results.some((result) => describeStored(result) !== outcome.result))
      this.#report('finality', `Message ${id} does not have the result of its ack.`);
    outcome.isRetained &&= this.#mustRetain(id, outcome);
    if (outcome.isRetained && message === undefined)
      this.#report('finality', `Message ${id} was acked, but its topic has not retained it.`);
  }

  /** Returns false if the topic's settings or a request may have removed a completed message. */
  #mustRetain(id: string, { at = 0 }: Outcome): boolean {
    const queue = this.#queue;
    const topic = [...queue.topicsAfter(0)].find(({ number }) => id.startsWith(`${number}-`));
    if (topic?.settings.retention === undefined || this.#deletedHistories.has(topic.name))
      return false;
    const { retention } = topic.settings;
    const { completedMs = Infinity, maxMessages = Infinity, maxBytes = Infinity } = retention;
    const { acked = 0 } = queue.stats(topic.name) ?? {};
    return queue.time - at < completedMs && acked <= maxMessages && maxBytes > HISTORY_BYTES_MAX;
  }

  /** Returns the acks that a response confirms. */
  *#acksOf({ request, response }: Exchange) {
    const settlements = settlementsOf(request);
    const tokens = tokensOf(settlements);
    for (const ack of settlements.ack ?? []) {
      const { token, result, resultTypes, droppedResult }: Exclude<typeof ack, string> =
        typeof ack === 'string' ? { token: ack } : ack;
      const [settled, ...others] = response.settled?.filter((each) => each.token === token) ?? [];
      // The response does not show which part of a batch, or which use of a token, an outcome belongs to.
      const isUnique = others.length === 0 && tokens.indexOf(token) === tokens.lastIndexOf(token);
      if (settled?.ok !== true || !isUnique) continue;
      const text =
        result === undefined
          ? droppedResult && DROPPED
          : joinLines([result, resultTypes].map((each) => JSON.stringify(each)));
      for (const id of this.#leases.get(token)?.ids ?? [])
        yield { id, isRepeat: settled.already === true, result: text };
    }
  }
}

const joinLines = (lines: readonly (string | undefined)[]): string => lines.join('\n');

/** Returns a stored result in the form of `Outcome.result`. */
function describeStored(stored: Buffer | undefined): string | undefined {
  if (stored === undefined) return undefined;
  if (isDroppedResult(stored)) return DROPPED;
  const types = isTypedResult(stored) ? readResultTypes(stored).toString() : undefined;
  return joinLines([withoutResultTypes(stored).toString(), types]);
}

/** Returns the ID of the message in which a response has shown a job, or else the ID of the job. */
function findMessageId(listing: Listing, jobId: string, sequence: number | undefined): string {
  for (const [id, { message }] of listing) {
    const { original } = message.job?.links ?? {};
    const isSameJob = original && `${original.topicNumber}-${original.sequence}` === jobId;
    if (isSameJob === true && message.sequence === sequence) return id;
  }
  return jobId;
}

const listOf = <Item>(value: readonly Item[] | undefined): readonly Item[] =>
  Array.isArray(value) ? (value as readonly Item[]) : [];

/** Returns the settlements of a request, in the format of the `settle` endpoint. */
function settlementsOf({ operationId, body }: Request): SettleBody {
  if (operationId === 'settle') return body;
  if (operationId === 'receive') return body['settle'] ?? {};
  if (operationId !== 'ack') return {};
  const { tokens, ...fields } = body as { tokens: string[] };
  return { ack: tokens.map((token) => ({ token, ...fields })) };
}

/** Returns the IDs of the messages whose removal a response confirms. */
function removalsOf({ request, response, before }: Exchange): readonly string[] {
  const { operationId, params, query, body } = request;
  if (query['dryRun'] === 'true') return [];
  if (operationId === 'cancelMessage') return [params['id'] ?? ''];
  if (operationId === 'cancelBatch') {
    const cancelled = Array.isArray(response.cancelled) ? response.cancelled : [];
    return (body['jobs'] as { id: string }[]).flatMap(({ id }, at) => (cancelled[at] ? [id] : []));
  }
  if (operationId === 'changeMessages' && body['action'] === 'delete') {
    const ids = [...new Set(body['ids'] as string[] | undefined)];
    return ids.length === response.changed ? ids : [];
  }
  if (operationId !== 'purgeTopic' || response.goesOn === true || 'olderThanMs' in body) return [];
  // Other requests can change a message's state during a purge, but only a purge or a redrive removes a dead letter.
  const purged = body['state'] ?? 'all';
  return [...before]
    .filter(([, { topic, state }]) => topic === params['topic'] && state === 'dead')
    .flatMap(([id]) => (purged === 'all' || purged === 'dead' ? [id] : []));
}
