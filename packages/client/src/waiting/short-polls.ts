import type { V1ReplyOf } from '@rrmq/contract';
import { RrmqError } from '../common/error.ts';
import { isDedupRef } from '../common/job-ref.ts';
import { LONG_POLLS_MAX } from '../platform/runtime.ts';
import { performance } from '../platform/timers.ts';
import { type ApiCaller, type DataRequest, POLL_MS_MAX } from '../transport/api-caller.ts';
import { CallScope } from '../transport/call-scope.ts';
import { JobBatcher } from '../transport/job-batcher.ts';
import { parseJson } from '../transport/reply.ts';
import { type WaitTarget, type Outcome, isShareable, pollOne } from './wait-target.ts';

/** After this long, the cost of opening a stream no longer matters. */
const POLLING_MS = 5000;

/** A poll gives up early, because the stream handles outages. */
const TIMEOUT_MS = 2 * POLL_MS_MAX;

/** Maximum number of polls in flight. Opening more connections at once would delay other calls. */
const SLOTS = Math.min(LONG_POLLS_MAX, 32);

/** Each poll reads all of its jobs again, so a job gets only a few polls while more than this many calls are polling. */
const CROWD = 64;
const CROWDED_POLLS_MAX = 3;

/** These errors concern one topic, so they must not turn off batching for the others. */
const TOPIC_ERRORS: readonly string[] = ['unknown-topic', 'no-retention', 'forbidden'];

type Results = V1ReplyOf<'getResults'>;

/** What a poll has learned about a job, or `undefined` if it has learned nothing. */
type Polled = Outcome | 'unfinished' | undefined;

/** Serves the first seconds of a wait on pooled connections, so that a short job needs no stream. */
export class ShortPolls {
  readonly #api: ApiCaller;
  readonly #scopes: Set<CallScope>;
  readonly #batcher = new JobBatcher((topic, ids) => this.#pollBatch(topic, ids));
  #calls = 0;
  #polls = 0;

  /** The members of `scopes` are aborted when the client closes. */
  constructor(api: ApiCaller, scopes: Set<CallScope>) {
    this.#api = api;
    this.#scopes = scopes;
  }

  /** Resolves to `undefined` if the wait must continue on a stream. */
  async wait(target: WaitTarget, scope: CallScope): Promise<Outcome | undefined> {
    const untilMs = performance.now() + POLLING_MS;
    const topic = this.#api.isRawJson || !isShareable(target) ? undefined : target.topic;
    this.#calls++;
    try {
      for (let polls = 0; polls < (this.#calls > CROWD ? CROWDED_POLLS_MAX : CROWD); polls++) {
        let polled: Polled;
        // A batch returns only results. It neither resolves a dedup ID nor describes a failure.
        if (topic !== undefined && !isDedupRef(target.id))
          polled = await scope.race(this.#batcher.add(topic, target.id));
        polled ??= await this.#pollAlone(target, scope);
        if (polled !== 'unfinished') return polled;
        if (performance.now() >= untilMs) break;
      }
    } catch (error) {
      if (!(error instanceof RrmqError && error.retryable)) throw error;
    } finally {
      this.#calls--;
    }
    return undefined;
  }

  async #pollAlone(target: WaitTarget, scope: CallScope): Promise<Polled> {
    if (this.#polls >= SLOTS) return undefined;
    this.#polls++;
    const limits = { signal: scope.signal, timeoutMs: TIMEOUT_MS };
    const polled = pollOne(this.#api, target, POLL_MS_MAX, limits);
    return (await polled.finally(() => this.#polls--)) ?? 'unfinished';
  }

  async #pollBatch(topic: string, ids: readonly string[]): Promise<Polled[]> {
    if (this.#polls >= SLOTS || this.#calls === 0) return [];
    const waitMs = POLL_MS_MAX;
    const request: DataRequest<Results> = {
      name: 'getResults',
      topic,
      encode: () => ({ text: JSON.stringify({ ids, waitMs }), waitMs }),
      decode: ({ body }) => {
        const reply = parseJson(body, this.#api.values.parse) as Results | undefined;
        return Array.isArray(reply?.completed) && Array.isArray(reply.unfinished)
          ? reply
          : undefined;
      },
    };
    const scope = new CallScope({ timeoutMs: TIMEOUT_MS, isSoftDeadline: true });
    this.#scopes.add(scope);
    this.#polls++;
    try {
      const { completed, unfinished } = await this.#api.send(request, scope);
      const byId = new Map<string, Polled>(completed.map((job) => [job.id, job]));
      for (const id of unfinished) byId.set(id, 'unfinished');
      return ids.map((id) => byId.get(id));
    } catch (error) {
      if (error instanceof RrmqError && TOPIC_ERRORS.includes(error.code)) return [];
      throw error;
    } finally {
      this.#polls--;
      this.#scopes.delete(scope);
      scope.dispose();
    }
  }
}
