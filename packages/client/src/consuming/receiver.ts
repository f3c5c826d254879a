import { type TopicSettingsBody, headers } from '@rrmq/contract';
import { ACCEPT_BYTES, type ApiCaller, type DataRequest } from '../transport/api-caller.ts';
import type { CallScope } from '../transport/call-scope.ts';
import type { ReceiveLane } from '../transport/receive-lane.ts';
import type { ReplyBody } from '../transport/reply.ts';
import { RrmqError } from '../common/error.ts';
import { type ReceivedText, decodeReceived, encodeReceive } from '../messages/message-codec.ts';
import { performance } from '../platform/timers.ts';
import { asOutage } from '../handlers/settle-errors.ts';
import type { SettleBatch } from './settle-batch.ts';
import { settleRequest } from './settler.ts';

/** How long requests must keep failing before the consumer reports an outage. A failover takes less time. */
const OUTAGE_MS = 2000;

/** How long an aborted receive tries to give back its messages. This bounds a shutdown when the cluster is unreachable. */
const GIVE_BACK_MS = 1000;

/** The preferences of every receive request. A node ignores the ones that it does not support. */
const PREFERENCES = 'return=minimal, bodies=raw, fetch=ahead';

export interface ReceiverOptions {
  readonly topic: string;
  readonly api: ApiCaller;
  /** Called once per outage. */
  readonly onReceiveError: (error: RrmqError) => void;
}

/** One receive request of a consumer. */
export interface Receive {
  readonly max: number;
  /** Number of the requested messages that could start immediately. */
  readonly slots: number;
  readonly settlements: SettleBatch | undefined;
  readonly startedMs: number;
  /** How long the node waits for messages. */
  readonly waitMs: number;
  /** Cancels the request. */
  readonly signal?: AbortSignal;
}

export interface Received extends ReceivedText {
  readonly reply: ReplyBody;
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
  return api.withLane(async (lane) => {
    try {
      return await api.send({ ...request, lane }, scope);
    } catch (error) {
      // If this fails too, the messages return when their leases expire.
      if (scope.end === 'aborted' && error instanceof RrmqError && error.outcome === 'unknown')
        await giveBack(api, request.topic, lane).catch(() => undefined);
      throw error;
    }
  });
}

/**
 * Sends one more request in a lane, which tells the leader that the previous response did not arrive. The leader then
 * releases the messages of that response. Older nodes ignore `lease=none`, so any message that they lease is released here.
 */
function giveBack(api: ApiCaller, topic: string, lane: ReceiveLane): Promise<void> {
  const common = {
    topic,
    // Waiting for an election would not help, because a new leader does not know the lane.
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

/** Sends a consumer's requests for messages, and reports when they keep failing. */
export class Receiver {
  readonly #options: ReceiverOptions;
  /** Time of the first failure since the last successful request. */
  #failingSinceMs: number | undefined;
  #isReported = false;
  /** While this is set, requests that carry no settlements are not retried. */
  isClosed = false;

  constructor(options: ReceiverOptions) {
    this.#options = options;
  }

  /** Fetches the topic's settings. The first call gives up early, so that a wrong URL is reported promptly. */
  async fetchSettings(signal: AbortSignal): Promise<TopicSettingsBody> {
    const { topic, api } = this.#options;
    const request = { name: 'getTopic', params: { topic } } as const;
    const timeoutMs = this.#isReported ? undefined : Math.min(OUTAGE_MS, api.pending.timeoutMs);
    const { body } = await this.#watch(
      api.pending.runUncounted({ timeoutMs, signal }, (scope) => api.call(request, scope)),
    );
    return body.settings;
  }

  async receive(receive: Receive, leaseMs: number | undefined): Promise<Received> {
    const { max, slots, settlements, waitMs, signal } = receive;
    const { topic, api } = this.#options;
    const text = encodeReceive({ max, waitMs, leaseMs }, settlements?.text);
    let [sentMs, respondedMs] = [0, Infinity];
    const request = {
      name: 'receive',
      topic,
      headers: { [headers.prefer]: `${PREFERENCES}, slots=${slots}`, ...ACCEPT_BYTES },
      encode: () => {
        sentMs = performance.now();
        return { text, waitMs };
      },
      onHeaders: () => {
        respondedMs = performance.now();
      },
      decode: (reply: ReplyBody): Received | undefined => {
        const received = decodeReceived(reply, settlements?.size ?? 0);
        return received && { ...received, reply, sentMs, respondedMs };
      },
      shouldRetry: (error: RrmqError): boolean => {
        this.#failingSinceMs ??= performance.now();
        if (performance.now() - this.#failingSinceMs >= OUTAGE_MS) this.#report(error);
        return error.retryable && (!this.isClosed || settlements !== undefined);
      },
    } as const;
    const limits = { timeoutMs: api.pending.timeoutMs + waitMs, signal, isSoftDeadline: true };
    return this.#watch(
      api.pending.runUncounted(limits, (scope) => sendReceive(api, request, scope)),
    );
  }

  async #watch<Value>(call: Promise<Value>): Promise<Value> {
    try {
      const value = await call;
      this.#failingSinceMs = undefined;
      this.#isReported = false;
      return value;
    } catch (thrown) {
      const error = asOutage(thrown);
      if (error instanceof RrmqError) this.#report(error);
      throw error;
    }
  }

  /** Reports an outage. A permanent error stops the consumer instead, and a paused topic is not an outage. */
  #report(error: RrmqError): void {
    if (this.#isReported || this.isClosed || !error.retryable || error.code === 'paused') return;
    this.#isReported = true;
    this.#options.onReceiveError(error);
  }
}
