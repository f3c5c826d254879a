import type { V1ReplyOf } from '@rrmq/contract';
import { RrmqError, amended, invalidCall } from '../error.ts';
import { type CallOptions, TIMER_MS_MAX } from '../options.ts';
import { LONG_POLLS_MAX } from '../platform/runtime.ts';
import type { ApiCaller } from './api-caller.ts';
import type { CallScope } from './call-scope.ts';
import { outdatedError, requireFeature } from './feature-support.ts';

/** Duration of a long poll, and about the time in which every wait gets a turn if there are too many for one round. */
const POLL_MS = 5000;

/** Minimum duration of a poll, which bounds the request rate however many calls are waiting. */
const POLL_MS_MIN = 100;

const FEATURE = ['jobs', 'waiting for a job or a flow'] as const;

type PollName = 'getMessage' | 'getFlow';

/** A resource to poll until it has finished. */
export interface Poll<Name extends PollName> {
  readonly name: Name;
  readonly params: Readonly<Record<string, string>>;
  readonly isFinished: (reply: V1ReplyOf<Name>) => boolean;
}

/** One call that waits. */
export interface Wait {
  /** Ends when the call times out, its signal is aborted or the client closes. */
  readonly scope: CallScope;
  /** Whether the caller set `timeoutMs`. Without it, an outage that outlasts the client's timeout ends the call. */
  readonly hasDeadline: boolean;
}

/** Runs the calls that wait for a message or a flow. They take turns, so that connections remain for other calls. */
export class LongPolls {
  readonly #api: ApiCaller;
  readonly #scopes = new Set<CallScope>();
  /** Callbacks that start the next poll of a call, oldest first. */
  readonly #queued = new Set<() => void>();
  #polls = 0;
  #isClosed = false;

  constructor(api: ApiCaller) {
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
        if (!(error instanceof RrmqError) || error.code !== 'aborted') throw error;
        if (scope.end === 'timeout') throw amended(error, scope.describeEnd(), TIMED_OUT);
        if (!this.#isClosed) throw error;
        throw amended(error, 'The client was closed.', { code: 'closed' });
      } finally {
        this.#scopes.delete(scope);
      }
    });
  }

  /** Polls until the resource has finished. If the wait ends first, rejects with `aborted`, which `run` translates. */
  async until<Name extends PollName>(poll: Poll<Name>, wait: Wait): Promise<V1ReplyOf<Name>> {
    const { scope, hasDeadline } = wait;
    for (;;) {
      await this.#takeTurn(scope);
      try {
        const reply = await this.#poll(poll, scope);
        if (poll.isFinished(reply)) return reply;
        // Earlier releases ignore `waitMs` and respond immediately.
        await requireFeature(this.#api, FEATURE, { signal: scope.signal });
      } catch (error) {
        if (scope.end !== undefined) throw ended();
        const isPermanent = !(error instanceof RrmqError && error.retryable);
        if (isPermanent)
          throw (await outdatedError(this.#api, FEATURE, { signal: scope.signal })) ?? error;
        if (!hasDeadline) throw error;
      } finally {
        this.#endTurn();
      }
    }
  }

  /** Ends all waits, which could otherwise keep the client open forever. */
  close(): void {
    this.#isClosed = true;
    for (const scope of this.#scopes) scope.abort();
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

const TIMED_OUT = { code: 'timeout', retryable: true } as const;

const ended = (): RrmqError => invalidCall('aborted', 'The wait was aborted.');
