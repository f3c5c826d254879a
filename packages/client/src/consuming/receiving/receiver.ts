import { headers } from '@rrmq/contract';
import { HOLD, type TopicSettingsBody } from '@rrmq/contract/internal';
import { RrmqError } from '../../common/error.ts';
import { asOutage } from '../../handlers/settle-errors.ts';
import {
  type ReceivedText,
  decodeReceived,
  decodeSettled,
  encodeReceive,
} from '../../messages/message-codec.ts';
import { performance } from '../../platform/timers.ts';
import { ACCEPT_BYTES, type ApiCaller, type DataRequest } from '../../transport/api-caller.ts';
import type { CallScope } from '../../transport/call-scope.ts';
import type { ReceiveLane } from '../../transport/receive-lane.ts';
import type { ReplyBody } from '../../transport/reply.ts';
import type { Lifecycle } from '../lifecycle.ts';
import type { SettleBatch } from '../settling/settle-batch.ts';
import { settleRequest } from '../settling/settler.ts';
import type { BatchLimits } from './batching.ts';

/** How long requests must keep failing before the consumer reports an outage. A failover takes less time. */
const OUTAGE_MS = 2000;

/** How long an aborted receive tries to give back its messages. This bounds a shutdown when the cluster is unreachable. */
const GIVE_BACK_MS = 1000;

/** The preferences of every receive request. A node ignores the ones that it does not support. */
const PREFERENCES = 'return=minimal, bodies=raw, fetch=ahead';

export interface ReceiverOptions {
  readonly topic: string;
  readonly api: ApiCaller;
  readonly lifecycle: Lifecycle;
  readonly jobTimeoutMs?: number | undefined;
  readonly batch?: BatchLimits | undefined;
  /** Set if the consumer shares its slots. */
  readonly gate?: object | undefined;
  /** Called once per outage, and once more if another cluster then responds. */
  readonly onReceiveError: (error: RrmqError) => void;
}

/** Connects a receiver to the poller while a request is in flight. */
interface ReceiverHooks {
  /** Called when the node refuses a request because the topic is paused. The request is retried. */
  readonly onPaused: () => void;
  /** Called when the node starts to hold a request that was expected to end at once. */
  readonly onWaiting: () => void;
  /** Returns whether a request still describes the room that the consumer has. */
  readonly isWanted: (receive: Receive) => boolean;
}

/** One receive request of a consumer. */
export interface Receive {
  /** Identifies the request to the leader, so that a settle request can raise `slots` and `max`. */
  readonly pollId: string;
  max: number;
  /** Number of the requested messages that could start immediately. */
  slots: number;
  /** The value of `slots` in the request itself. */
  readonly firstSlots: number;
  /** The settlements that the request carries, until the node has confirmed them. */
  settlements: SettleBatch | undefined;
  readonly startedMs: number;
  /** How long the node waits for messages. */
  readonly waitMs: number;
  /** Whether the request waits for messages, because it is a long poll or because the node holds it. */
  isWaiting: boolean;
  /** The earliest job that was released during the request, which its response must not skip. */
  releasedId?: string;
  /** Whether the node may hold the request. */
  readonly mayHold: boolean;
  /** Cancels the request while it waits for messages. */
  readonly signal: AbortSignal;
}

export interface Received extends ReceivedText {
  readonly reply: ReplyBody;
  readonly bytes: number;
  /** Time the successful attempt was sent. */
  readonly sentMs: number;
  /** Time the response headers arrived. */
  readonly respondedMs: number;
}

/** Sends a receive request. If the caller aborts it, any messages that were on their way return to the topic. */
export function sendReceive<Value>(
  api: ApiCaller,
  request: DataRequest<Value>,
  scope: CallScope,
): Promise<Value> {
  return api.lanes.lend(request.topic, async (lane) => {
    try {
      return await api.send({ ...request, lane }, scope);
    } catch (error) {
      if (!(error instanceof RrmqError) || error.outcome !== 'unknown') throw error;
      lane.lossTopic = request.topic;
      // If this fails too, the messages return with the topic's next receive request, or when their leases expire.
      if (scope.end === 'aborted') await giveBack(api, request.topic, lane).catch(() => undefined);
      throw error;
    }
  });
}

/**
 * Sends one more request in a lane, which tells the leader that the previous response did not arrive. The leader then
 * releases the messages of that response. A proxy can remove `lease=none`, so any message that the request leases is released here.
 */
function giveBack(api: ApiCaller, topic: string, lane: ReceiveLane): Promise<void> {
  const common = {
    topic,
    // A shutdown does not wait for an election.
    shouldRetry: ({ code }: RrmqError): boolean =>
      code === 'not-leader' || code === 'connection-lost',
  };
  const request = {
    ...common,
    name: 'receive',
    lane,
    headers: { [headers.prefer]: 'lease=none, fetch=ahead', ...ACCEPT_BYTES },
    encode: () => ({ text: JSON.stringify({ max: 1, waitMs: 0 }), waitMs: 0 }),
    decode: (reply: ReplyBody) => decodeReceived(reply, 0),
  } as const;
  return api.pending.runUncounted({ timeoutMs: GIVE_BACK_MS }, async (scope) => {
    const release = (await api.send(request, scope)).messages.map(({ token }) => token);
    if (release.length === 0) return;
    const text = JSON.stringify({ release });
    await api.send({ ...settleRequest(topic, text, release.length), ...common }, scope);
  });
}

/** Passes the results in an interim response to a request's settlements. Returns `false` if the results are missing. */
function confirmSettlements(receive: Receive, results = '[]'): boolean {
  const { settlements } = receive;
  const settled = decodeSettled(`{"settled":${results}}`, settlements?.size ?? 0);
  if (settled === undefined) return false;
  receive.settlements = undefined;
  settlements?.settle(settled);
  return true;
}

/** Sends a consumer's requests for messages, and reports when they keep failing. */
export class Receiver {
  readonly #options: ReceiverOptions;
  readonly #hooks: ReceiverHooks;
  /** Time of the first failure since the last successful request. */
  #failingSinceMs: number | undefined;
  /** The last error that was reported during this outage. */
  #reported: RrmqError | undefined;
  /** Whether interim responses are known to arrive. Without them, a held request would delay its settlements. */
  #getsInterims = false;

  constructor(options: ReceiverOptions, hooks: ReceiverHooks) {
    this.#options = options;
    this.#hooks = hooks;
  }

  /** Fetches the topic's settings. The first call gives up early, so that a wrong URL is reported promptly. */
  async fetchSettings(): Promise<TopicSettingsBody> {
    const { topic, api, lifecycle } = this.#options;
    const signal = lifecycle.whileRunning;
    const request = { name: 'getTopic', params: { topic } } as const;
    const timeoutMs = this.#reported ? undefined : Math.min(OUTAGE_MS, api.pending.timeoutMs);
    const { body } = await this.#watch(
      api.pending.runUncounted({ timeoutMs, signal }, (scope) => api.call(request, scope)),
    );
    return body.settings;
  }

  async receive(receive: Receive, leaseMs: number | undefined): Promise<Received> {
    const { pollId, max, slots, waitMs, signal } = receive;
    const { topic, api, lifecycle, jobTimeoutMs, batch, gate } = this.#options;
    const byKey = batch?.byKey === true ? { byKey: true, fillMs: batch.maxWaitMs } : undefined;
    const timeout = jobTimeoutMs ? `, job-timeout=${jobTimeoutMs}` : '';
    let [sentMs, answeredMs, respondedMs, carried] = [0, 0, Infinity, 0];
    const onInterim = (scope: CallScope, fields: Readonly<Record<string, string>>): boolean => {
      this.#getsInterims = true;
      this.#endOutage();
      if (!receive.isWaiting && confirmSettlements(receive, fields[HOLD.settledHeader])) {
        receive.isWaiting = true;
        this.#hooks.onWaiting();
        scope.follow(signal);
      }
      if (!(HOLD.pingHeader in fields)) return false;
      // The node sends a ping only after the answer to the previous one, so any lease starts after that answer.
      [sentMs, answeredMs] = [answeredMs, performance.now()];
      // Only the next request can report a loss in another lane.
      return receive.isWaiting && this.#hooks.isWanted(receive) && !api.lanes.hasLoss(topic);
    };
    const request = (scope: CallScope): DataRequest<Received> => ({
      name: 'receive',
      topic,
      headers: {
        [headers.prefer]: `${PREFERENCES}, slots=${slots}, poll=${pollId}${timeout}${gate ? ', next=report' : ''}`,
        ...ACCEPT_BYTES,
      },
      encode: () => {
        const { settlements } = receive;
        sentMs = answeredMs = performance.now();
        carried = settlements?.size ?? 0;
        const text = encodeReceive({ max, waitMs, leaseMs, ...byKey }, settlements?.text);
        return { text, waitMs };
      },
      onHeaders: () => {
        respondedMs = performance.now();
      },
      onInterim:
        receive.mayHold && (waitMs > 0 || this.#getsInterims)
          ? (fields) => onInterim(scope, fields)
          : undefined,
      decode: (reply) => {
        const received = decodeReceived(reply, carried, api.values.parse);
        const bytes = reply.body.length + (reply.bodies?.length ?? 0);
        return received && { ...received, reply, bytes, sentMs, respondedMs };
      },
      shouldRetry: (error) => {
        if (error.code === 'paused') this.#hooks.onPaused();
        this.#failingSinceMs ??= performance.now();
        if (performance.now() - this.#failingSinceMs >= OUTAGE_MS) this.#report(error);
        return (
          error.retryable && (lifecycle.state === 'running' || receive.settlements !== undefined)
        );
      },
    });
    const limits = {
      timeoutMs: api.pending.timeoutMs + waitMs,
      signal: receive.isWaiting ? signal : undefined,
      isSoftDeadline: true,
    };
    return this.#watch(
      api.pending.runUncounted(limits, (scope) => sendReceive(api, request(scope), scope)),
    );
  }

  #endOutage(): void {
    this.#failingSinceMs = undefined;
    this.#reported = undefined;
  }

  async #watch<Value>(call: Promise<Value>): Promise<Value> {
    try {
      const value = await call;
      this.#endOutage();
      return value;
    } catch (thrown) {
      const error = asOutage(thrown);
      if (error instanceof RrmqError) this.#report(error);
      throw error;
    }
  }

  /** Reports an outage. A permanent error stops the consumer instead, and a paused topic is not an outage. */
  #report(error: RrmqError): void {
    // A restart begins as an ordinary outage, which must not hide that the data is missing.
    const isNew =
      this.#reported === undefined ||
      (error.code === 'other-cluster' && this.#reported.code !== error.code);
    if (!isNew || !error.retryable || error.code === 'paused') return;
    if (this.#options.lifecycle.state !== 'running') return;
    this.#reported = error;
    this.#options.onReceiveError(error);
  }
}
