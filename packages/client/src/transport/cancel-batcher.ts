/**
 * Lets the concurrent cancels of a topic share a request. That request reports only the plain
 * successes. Each other cancel then sends its own request with the same idempotency key, so its
 * result or error is the one that it would have had alone.
 */
import { JOBS_PER_BATCH_MAX, type V1ReplyOf } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import { randomUUID } from '../platform/runtime.ts';
import { performance, setImmediate } from '../platform/timers.ts';
import type { ApiCaller } from './api-caller.ts';
import type { CallScope } from './call-scope.ts';
import { holdBack, sendHeldBack } from './held-back.ts';
import { REFUSED_MS } from './job-batcher.ts';
import { RepeatGuard, describeSubject, readClocks } from './repeat-guard.ts';

type Cancelled = V1ReplyOf<'cancelMessage'>;

interface Pending {
  readonly id: string;
  readonly resolve: (result: Cancelled) => void;
  readonly reject: (error: unknown) => void;
}

/** A `dedupId` is never batched, because it could name a newer job by the time of its own request. */
const JOB_ID = /^\d{1,15}-\d{1,15}$/;

export class CancelBatcher {
  readonly #api: ApiCaller;
  #byTopic = new Map<string, Pending[]>();
  #batchesInFlight = 0;
  #refusedUntilMs = 0;

  constructor(api: ApiCaller) {
    this.#api = api;
  }

  accepts(id: string): boolean {
    return JOB_ID.test(id) && performance.now() >= this.#refusedUntilMs;
  }

  async cancel(topic: string, id: string): Promise<Cancelled> {
    this.#api.pending.enter(0);
    try {
      if (this.#byTopic.size === 0) this.#schedule();
      const batch = this.#byTopic.get(topic) ?? [];
      this.#byTopic.set(topic, batch);
      return await new Promise((resolve, reject) => void batch.push({ id, resolve, reject }));
    } finally {
      this.#api.pending.leave(0);
    }
  }

  /** Waits for the end of the event loop iteration only while other cancels are in flight, so that a lone one is not delayed. */
  #schedule(): void {
    holdBack(this.#api, () => this.#flush());
    const flush = (): void => sendHeldBack(this.#api);
    if (this.#batchesInFlight > 0) setImmediate(flush);
    else void Promise.resolve().then(flush);
  }

  #flush(): void {
    const byTopic = this.#byTopic;
    this.#byTopic = new Map();
    for (const [topic, pending] of byTopic)
      while (pending.length > 0) void this.#send(topic, pending.splice(0, JOBS_PER_BATCH_MAX));
  }

  async #send(topic: string, batch: readonly Pending[]): Promise<void> {
    this.#batchesInFlight++;
    try {
      await this.#api.pending.runUncounted({}, (scope) =>
        batch.length > 1
          ? this.#sendShared(topic, batch, scope)
          : Promise.all(batch.map((each) => this.#sendAlone(topic, each, scope))),
      );
    } catch (error) {
      for (const { reject } of batch) reject(error);
    } finally {
      this.#batchesInFlight--;
    }
  }

  async #sendShared(topic: string, batch: readonly Pending[], scope: CallScope): Promise<unknown> {
    const prefix = randomUUID();
    const toKey = (index: number): string => `${prefix}.${index}`;
    const jobs = batch.map(({ id }, index) => ({ id, idempotencyKey: toKey(index) }));
    const started = readClocks();
    /** The error of an attempt that may have taken effect. */
    let doubt: RrmqError | undefined;
    const shouldRetry = (error: RrmqError): boolean => {
      if (error.outcome === 'unknown') doubt = error;
      return error.retryable;
    };
    const text = JSON.stringify({ jobs });
    const request = { name: 'cancelBatch', params: { topic }, text, shouldRetry } as const;
    let cancelled: readonly boolean[] = [];
    try {
      ({ cancelled } = (await this.#api.call(request, scope)).body);
    } catch (error) {
      if (!(error instanceof RrmqError) || scope.end !== undefined) throw error;
      // A proxy may not route the endpoint.
      if (error.status !== undefined && error.code !== 'unknown-topic')
        this.#refusedUntilMs = performance.now() + REFUSED_MS;
    }
    const subject = describeSubject('', { topic });
    const rest = batch.flatMap((each, index) => {
      if (cancelled[index] === true) {
        each.resolve({ id: each.id });
        return [];
      }
      const guard = new RepeatGuard('keyed', subject, toKey(index), doubt && started);
      return this.#sendAlone(topic, each, scope, { guard, earlierError: doubt });
    });
    return Promise.all(rest);
  }

  #sendAlone(
    topic: string,
    { id, resolve, reject }: Pending,
    scope: CallScope,
    { guard, earlierError }: { guard?: RepeatGuard; earlierError?: RrmqError | undefined } = {},
  ): Promise<void> {
    const request = { name: 'cancelMessage', params: { topic, id }, earlierError } as const;
    return this.#api.call(request, scope, guard).then(({ body }) => resolve(body), reject);
  }
}
