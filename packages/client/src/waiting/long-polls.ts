import { KEY_BYTES_MAX, type V1ReplyOf } from '@rrmq/contract';
import { isDedupRef, isShortText } from '../common/job-ref.ts';
import { RrmqError, amended, invalidCall } from '../common/error.ts';
import { type CallOptions, TIMER_MS_MAX, parseTimeoutMs } from '../common/options.ts';
import { LONG_POLLS_MAX } from '../platform/runtime.ts';
import type { ApiCaller } from '../transport/api-caller.ts';
import { topicNameProblem } from '../common/api-schemas.ts';
import { CallScope } from '../transport/call-scope.ts';
import type { EventStreams } from './event-streams.ts';
import {
  DEDUP_REFS,
  explainOutdated,
  outdatedError,
  requireFeature,
} from '../transport/feature-support.ts';
import { JobBatcher } from '../transport/job-batcher.ts';
import {
  type CompletedJob,
  type PolledResult,
  RESULT_POLL_MS,
  pollResults,
} from './result-poll.ts';
import { SharedWaits } from './shared-waits.ts';

/** Duration of a long poll, and about the time in which every wait gets a turn if there are too many for one round. */
const POLL_MS = 5000;

/** Minimum duration of a poll, which bounds the request rate however many calls are waiting. */
const POLL_MS_MIN = 100;

/** Number of polls above which new waits share a stream. Opening more connections at once would delay other calls. */
const POLL_SLOTS = Math.min(LONG_POLLS_MAX, 32);

/** Maximum number of shared polls for one job. Each poll reads all of its jobs, so slow jobs must leave it. */
const RESULT_POLLS_MAX = 3;

const FEATURE = ['jobs', 'waiting for a job or a flow'] as const;

type Params = Readonly<Record<string, string>>;

interface Identified {
  readonly id: string;
  readonly originalId?: string;
}

type PollName = 'getMessage' | 'getFlow';

/** A resource to poll until it has finished. */
export interface Poll<Name extends PollName> {
  readonly name: Name;
  readonly params: Params;
  readonly isFinished: (reply: V1ReplyOf<Name>) => boolean;
}

/** One call that waits. */
export interface Wait {
  /** Ends when the call times out, its signal is aborted or the client closes. */
  readonly scope: CallScope;
  /** Whether the caller set `timeoutMs`. Without it, an outage that outlasts the client's timeout ends the call. */
  readonly hasDeadline: boolean;
}

/**
 * Runs the calls that wait for or watch a job or a flow. A wait starts with one long poll if a slot is free, and
 * otherwise shares a stream. Earlier releases have no such streams, so the waits then take turns polling.
 */
export class LongPolls {
  readonly #api: ApiCaller;
  readonly #events: EventStreams;
  readonly #shared: SharedWaits;
  readonly #scopes = new Set<CallScope>();
  /** Callbacks that start the next poll of a call, oldest first. */
  readonly #queued = new Set<() => void>();
  readonly #results = new JobBatcher((topic, ids) => this.#pollResults(topic, ids));
  #polls = 0;
  #isClosed = false;

  constructor(api: ApiCaller, events: EventStreams) {
    this.#events = events;
    this.#shared = new SharedWaits(events);
    this.#api = api;
  }

  /** Runs a call that has no time limit by default. */
  run<Value>(options: CallOptions, work: (wait: Wait) => Promise<Value>): Promise<Value> {
    const { signal, timeoutMs } = options;
    const limits = { signal, timeoutMs: timeoutMs ?? TIMER_MS_MAX };
    return this.#api.pending.run(limits, async (scope) => {
      this.#scopes.add(scope);
      if (this.#isClosed) scope.abort();
      try {
        return await work({ scope, hasDeadline: timeoutMs !== undefined });
      } catch (error) {
        throw error instanceof RrmqError && error.code === 'aborted'
          ? this.#explainEnd(error, scope)
          : error;
      } finally {
        this.#scopes.delete(scope);
      }
    });
  }

  /** Waits briefly for a new job to complete, in a request that other jobs share. If the job does not, use `until`. */
  async untilCompleted(
    topic: string,
    id: string,
    { scope }: Wait,
  ): Promise<CompletedJob | undefined> {
    if (this.#api.isRawJson) return undefined;
    for (let polls = 0; polls < RESULT_POLLS_MAX; polls++) {
      const polled = await scope.race(this.#results.add(topic, id)).catch(() => undefined);
      if (scope.end !== undefined) throw ended();
      if (polled !== 'later') return polled;
    }
    return undefined;
  }

  /** Polls until the resource has finished. If the wait ends first, rejects with `aborted`, which `run` translates. */
  async until<Name extends PollName>(poll: Poll<Name>, wait: Wait): Promise<V1ReplyOf<Name>> {
    const { scope, hasDeadline } = wait;
    let { params } = poll;
    for (let isFirst = true; ; isFirst = false) {
      const hasSlot = isFirst && this.#polls < POLL_SLOTS;
      const isShared = !hasSlot && this.#shared.isAvailable && isShareable(params);
      if (!isShared) await this.#takeTurn(scope);
      try {
        const reply = isShared
          ? ((await this.#shared.wait(params, scope)) as V1ReplyOf<Name> | undefined)
          : await this.#poll({ ...poll, params }, scope);
        if (reply === undefined) continue;
        if (poll.isFinished(reply)) return reply;
        params = pinId(params, reply);
        // Earlier releases ignore `waitMs` and respond immediately.
        await requireFeature(this.#api, FEATURE, { signal: scope.signal });
      } catch (error) {
        if (scope.end !== undefined) throw ended();
        const isPermanent = !(error instanceof RrmqError && error.retryable);
        if (isPermanent)
          throw (
            (await outdatedError(this.#api, isDedupRef(params['id']) ? DEDUP_REFS : FEATURE, {
              signal: scope.signal,
            })) ?? error
          );
        if (!hasDeadline) throw error;
      } finally {
        if (!isShared) this.#endTurn();
      }
    }
  }

  /** Yields each state of a job or a flow until it has finished. */
  async *watch<Status extends Identified>(
    name: 'watchJob' | 'watchFlow',
    given: Params,
    { signal, timeoutMs }: CallOptions,
  ): AsyncGenerator<Status, void, undefined> {
    // A watch is not a pending call, because a paused iterator must not keep the client from closing.
    const scope = new CallScope({ signal, timeoutMs: parseTimeoutMs(timeoutMs ?? TIMER_MS_MAX) });
    scope.onEnd(() => scope.dispose());
    this.#scopes.add(scope);
    if (this.#isClosed) scope.abort();
    let [params, last] = [given, ''];
    try {
      for await (const { data } of this.#events.read(() => ({ name, params }), scope.signal)) {
        // A new connection starts with the current state.
        if (data === last) continue;
        last = data;
        const status = JSON.parse(data) as Status;
        params = pinId(params, status);
        yield status;
      }
    } catch (error) {
      if (scope.end !== undefined) throw this.#explainEnd(ended(), scope);
      throw await explainOutdated(this.#api, ['durableSteps', 'watching'], error, { signal });
    } finally {
      this.#scopes.delete(scope);
      scope.dispose();
    }
  }

  /** Ends all waits, which could otherwise keep the client open forever. */
  close(): void {
    this.#isClosed = true;
    for (const scope of this.#scopes) scope.abort();
  }

  #explainEnd(aborted: RrmqError, scope: CallScope): RrmqError {
    if (scope.end === 'timeout') return amended(aborted, scope.describeEnd(), TIMED_OUT);
    return this.#isClosed
      ? amended(aborted, 'The client was closed.', { code: 'closed' })
      : aborted;
  }

  async #poll<Name extends PollName>(
    { name, params }: Poll<Name>,
    { signal }: CallScope,
  ): Promise<V1ReplyOf<Name>> {
    const share = LONG_POLLS_MAX / (LONG_POLLS_MAX + this.#queued.size);
    const waitMs = Math.max(POLL_MS_MIN, Math.floor(POLL_MS * share));
    const request = { name, params, query: { waitMs }, waitMs };
    const { pending } = this.#api;
    const timeoutMs = Math.min(waitMs + pending.timeoutMs, TIMER_MS_MAX);
    const limits = { signal, timeoutMs, isSoftDeadline: true };
    return (await pending.runUncounted(limits, (scope) => this.#api.call(request, scope))).body;
  }

  async #pollResults(topic: string, ids: readonly string[]): Promise<(PolledResult | undefined)[]> {
    if (this.#polls >= POLL_SLOTS || this.#isClosed) return [];
    // `until` handles outages, so this attempt gives up early.
    const scope = new CallScope({ timeoutMs: 4 * RESULT_POLL_MS, isSoftDeadline: true });
    this.#scopes.add(scope);
    this.#polls++;
    try {
      return await pollResults(this.#api, topic, ids, scope);
    } finally {
      this.#endTurn();
      this.#scopes.delete(scope);
      scope.dispose();
    }
  }

  async #takeTurn(scope: CallScope): Promise<void> {
    if (scope.end !== undefined) throw ended();
    if (this.#polls < LONG_POLLS_MAX) {
      this.#polls++;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      const start = (): void => {
        this.#queued.delete(start);
        forget();
        resolve();
      };
      this.#queued.add(start);
      const forget = scope.onEnd(() => {
        this.#queued.delete(start);
        reject(ended());
      });
    });
  }

  #endTurn(): void {
    const [next] = this.#queued;
    if (next === undefined) this.#polls--;
    else next();
  }
}

/** Replaces a dedup ID with the ID that it refers to, so that a later request cannot find a newer job. */
const pinId = (params: Params, { id, originalId = id }: Identified): Params =>
  isDedupRef(params['id']) ? { ...params, id: originalId } : params;

/** Returns false for an invalid wait, which would make the node refuse the whole stream. */
const isShareable = ({ topic, id }: Params): boolean =>
  isShortText(id, 2 * KEY_BYTES_MAX) &&
  (topic === undefined || topicNameProblem(topic) === undefined);

const TIMED_OUT = { code: 'timeout', retryable: true } as const;

const ended = (): RrmqError => invalidCall('aborted', 'The wait was aborted.');
