/**
 * Waits for jobs in the empty topics of one client, with a request that leases nothing. Python has
 * the same rules in `topic_watcher.py`.
 *
 * Canceling a request would close its connection, so a topic that becomes empty gets a further
 * request. When a request times out, its successor takes over all topics. An idle worker is
 * therefore left with a single request.
 */
import { type V1BodyOf, WAITS_PER_CALL_MAX } from '@rrmq/contract';
import { RrmqError, reasonOf } from '../common/error.ts';
import { coalesce } from '../platform/delay.ts';
import { allowManyListeners, emitWarning } from '../platform/runtime.ts';
import { type ApiCaller, FETCH_AHEAD, POLL_MS_MAX } from '../transport/api-caller.ts';

/** How long a request is retried. The consumers then report the outage. A failover takes less time. */
const TIMEOUT_MS = 4000;

/** One wait for a job in a topic. */
export interface Watch {
  readonly terms: V1BodyOf<'waitForTopics'>['topics'][number];
  /** Ends the wait with the number of jobs to request. That is 0 only for a wait that is `isUrgent`. */
  report(jobs: number): void;
  /** Whether the consumer needs an answer at once, even if the topic is empty. */
  readonly isUrgent: boolean;
}

export class TopicWatcher {
  readonly #api: ApiCaller;
  /** The request that is responsible for each wait, or `undefined` if it needs one. */
  readonly #watches = new Map<Watch, readonly Watch[] | undefined>();
  readonly #sendSoon = coalesce(() => this.#sendAll());
  readonly #closing = new AbortController();
  #hasWarned = false;

  constructor(api: ApiCaller) {
    this.#api = api;
    allowManyListeners(this.#closing.signal);
  }

  add(watch: Watch): void {
    if (this.#watches.has(watch)) return;
    this.#watches.set(watch, undefined);
    this.#sendSoon();
  }

  delete(watch: Watch): void {
    this.#watches.delete(watch);
  }

  /** Cancels the requests, which would keep the process alive. */
  close(): void {
    this.#closing.abort();
  }

  #sendAll(): void {
    const unsent = [...this.#watches.keys()].filter((each) => !this.#watches.get(each));
    while (unsent.length > 0) void this.#send(unsent.splice(0, WAITS_PER_CALL_MAX));
  }

  async #send(sent: readonly Watch[]): Promise<void> {
    const watches = this.#watches;
    for (const watch of sent) watches.set(watch, sent);
    const waitMs = sent.some(({ isUrgent }) => isUrgent) ? 0 : POLL_MS_MAX;
    const jobs = await this.#ask(sent, waitMs);
    let takesOver = false;
    for (const [index, watch] of sent.entries()) {
      if (watches.get(watch) !== sent) continue;
      const count = jobs.get(index) ?? 0;
      if (count > 0 || watch.isUrgent) {
        watches.delete(watch);
        watch.report(count);
      } else {
        watches.set(watch, undefined);
        takesOver = jobs.size === 0 && waitMs > 0;
      }
    }
    if (takesOver) for (const watch of watches.keys()) watches.set(watch, undefined);
    this.#sendSoon();
  }

  /** Returns the number of jobs by position. A topic with an error counts as having one, so that its consumer gets that error. */
  async #ask(sent: readonly Watch[], waitMs: number): Promise<Map<number, number>> {
    const api = this.#api;
    const { signal } = this.#closing;
    const request = {
      name: 'waitForTopics',
      headers: api.withWorker({ ...FETCH_AHEAD }),
      body: { topics: sent.map(({ terms }) => terms), waitMs },
      waitMs,
    } as const;
    try {
      const limits = { timeoutMs: TIMEOUT_MS, signal, isSoftDeadline: true };
      const { body } = await api.pending.runUncounted(limits, (scope) => api.call(request, scope));
      return new Map(body.ready.map(({ index, available }) => [index, available || 1]));
    } catch (error) {
      const isReported =
        error instanceof RrmqError && (error.retryable || error.code === 'unauthorized');
      if (!isReported && !signal.aborted && !this.#hasWarned) {
        this.#hasWarned = true;
        const text =
          'POST /v1/ready failed, so empty topics take turns for the shared slots. Let your proxy pass this request.';
        emitWarning(text, 'RRMQ_SHARED_SLOTS', reasonOf(error));
      }
      return new Map(sent.map((_, index) => [index, 1]));
    }
  }
}
