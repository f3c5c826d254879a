import { headers as names } from '@rrmq/contract';
import { parseProblem } from '../common/api-schemas.ts';
import { RrmqError, type RrmqErrorCode } from '../common/error.ts';
import { encodeDetached, encodeInline } from '../messages/detached-bodies.ts';
import { type PublishReceipt, decodePublished, encodePublish } from '../messages/message-codec.ts';
import { performance } from '../platform/timers.ts';
import { type ApiCaller, ACCEPT_BYTES } from '../transport/api-caller.ts';
import { CallScope } from '../transport/call-scope.ts';
import { type ReplyBody, parseJson } from '../transport/reply.ts';
import { SKIP_DEAD } from './dead-duplicates.ts';
import {
  type Part,
  type PendingPublish,
  countOf,
  rejectPublish,
  resolvePublish,
} from './pending-publish.ts';
import type { ProducerSession, Step } from './producer-session.ts';

/**
 * Grace period for a publish call whose deadline is slightly earlier than the batch's deadline. Waiting for the batch
 * to finish gives the caller a definite outcome.
 */
export const SLACK_MS = 250;

/** Error codes for which one publish call may be the reason that its whole batch was rejected. */
const SINGLE_PUBLISH_ERRORS: ReadonlySet<string> = new Set<RrmqErrorCode>([
  'duplicate-of-dead-letter',
  'invalid-body',
  'malformed-json',
  'member-outdated',
  'message-too-large',
  'cost-above-limit',
  'topic-full',
]);

/** Errors caused by the request's content alone. Any earlier attempt of that request must have failed too. */
const MALFORMED_ERRORS: ReadonlySet<string> = new Set<RrmqErrorCode>([
  'invalid-body',
  'malformed-json',
]);

/** The topic, API caller and producer session used to send a batch. */
export interface PublishRoute {
  readonly topic: string;
  readonly api: ApiCaller;
  readonly session: ProducerSession;
  /** Whether to return `blocked` instead of retrying when a subscriber is paused or full. */
  readonly reportsBlocked: boolean;
}

/** The publishes of a batch that are routed to a paused or full subscriber. */
export interface Blocked {
  readonly kind: 'blocked';
  readonly subscriber: string;
  readonly publishes: ReadonlySet<PendingPublish>;
}

/** The result of sending a batch. `unapplied` means that a pipelined batch had no effect and must be sent again. */
export type BatchResult =
  | Blocked
  | { readonly kind: 'published' | 'fault-of-one' | 'too-many-copies' | 'unapplied' }
  | { readonly kind: 'failed'; readonly error: unknown };

/** The publishes sent in one request. */
export class PublishBatch {
  readonly publishes: readonly PendingPublish[];
  /** The timeout of the publish whose deadline is the latest. */
  readonly timeoutMs: number;
  /** The producer step, once the batch has been sent. A batch with dedup IDs has none. */
  step: Step | undefined;
  readonly #route: PublishRoute;
  readonly #part: Part | undefined;
  readonly #scope: CallScope;
  readonly #deadlineMs: number;
  /** Set if the latest attempt failed because of a subscriber, and no attempt can have taken effect. */
  #blocked: Blocked | undefined;
  #hasFailed = false;
  /** The early attempt of a pipelined batch. It never rejects. */
  #early: Promise<void> | undefined;
  #earlyFailure: { readonly error: unknown } | undefined;

  /** Creates a batch of one or more publishes. If `part` is given, only that slice of a single publish is sent. */
  constructor(route: PublishRoute, publishes: readonly PendingPublish[], part?: Part) {
    this.#route = route;
    this.publishes = publishes;
    this.#part = part;
    const last = publishes.reduce((a, b) => (b.deadlineMs > a.deadlineMs ? b : a));
    this.timeoutMs = last.timeoutMs;
    this.#deadlineMs = last.deadlineMs;
    const leftMs = Math.max(1, Math.ceil(last.deadlineMs - performance.now()));
    const isSoftDeadline = publishes.some((publish) => publish.isSoftDeadline);
    this.#scope = new CallScope({
      timeoutMs: leftMs,
      originalTimeoutMs: last.timeoutMs,
      isSoftDeadline,
    });
  }

  /**
   * Makes one attempt while earlier batches are still in flight. If the attempt succeeds, the publish calls resolve. In
   * any case, call `send` once all earlier batches have ended.
   */
  sendEarly(): void {
    this.#early = this.#sendStep(this.#route.session.next(), true).then(
      (receipts) => this.#resolve(receipts),
      (error: unknown) => void (this.#earlyFailure = { error }),
    );
  }

  /**
   * Sends the batch and resolves or rejects its publish calls. The calls stay pending if the batch was only one slice
   * of a `publishMany` group, or if the batch should be split and retried.
   */
  async send(): Promise<BatchResult> {
    try {
      const { step } = this;
      if (step !== undefined) {
        // The leader would hold the request in vain.
        if (step.epoch.hasGap) this.abort();
        await this.#early;
        if (!this.hasFailedEarly) return { kind: 'published' };
        if (this.isUnapplied) {
          this.#route.session.abandon(step, true);
          return { kind: 'unapplied' };
        }
        // The early attempt may have taken effect, so only a retry of the same step is safe.
      }
      const receipts = await this.#publish();
      if (this.#part === undefined) this.#resolve(receipts);
      else this.#part.onPublished(receipts);
    } catch (error) {
      if (this.#blocked !== undefined && error instanceof RrmqError) {
        for (const publish of this.#blocked.publishes) publish.blockedBy = error;
        return this.#blocked;
      }
      if (this.count > 1 && madeTooManyCopies(error)) return { kind: 'too-many-copies' };
      if (this.publishes.length > 1 && mayBeCausedByOne(error)) return { kind: 'fault-of-one' };
      for (const publish of this.publishes) rejectPublish(publish, error);
      return { kind: 'failed', error };
    } finally {
      this.#scope.dispose();
    }
    return { kind: 'published' };
  }

  /** Whether the batch is expected to be applied as it is, so that another batch can be pipelined behind it. */
  get canBeFollowed(): boolean {
    return this.#part === undefined && !this.#hasFailed;
  }

  get hasFailedEarly(): boolean {
    return this.#earlyFailure !== undefined;
  }

  /** Whether the batch is pipelined and its early attempt is certain to have no effect. */
  get isUnapplied(): boolean {
    if (this.#early === undefined) return false;
    return this.step?.epoch.hasGap === true || hasNoEffect(this.#earlyFailure?.error);
  }

  /** Whether the batch's deadline is suspended because data is being transferred. */
  get isTransferring(): boolean {
    return this.#scope.isTransferring;
  }

  /**
   * Returns the time at which a publish call times out, or `Infinity` if the call can rely on the batch's timeout
   * instead.
   */
  alarmOf({ deadlineMs, isSoftDeadline, isSettled }: PendingPublish): number {
    if (isSettled) return Infinity;
    if (deadlineMs + SLACK_MS < this.#deadlineMs) return deadlineMs;
    // A call with an explicit timeout still needs its own timer. Other calls in the batch may use the default timeout,
    // which lets the batch keep running past this call's deadline.
    return isSoftDeadline ? Infinity : deadlineMs + SLACK_MS;
  }

  abort(): void {
    this.#scope.abort();
  }

  /** Number of messages in the request. */
  get count(): number {
    return countOf(this.#contents);
  }

  get #contents(): readonly (Part | PendingPublish)[] {
    return this.#part === undefined ? this.publishes : [this.#part];
  }

  #resolve(receipts: readonly PublishReceipt[]): void {
    let first = 0;
    for (const publish of this.publishes) {
      resolvePublish(publish, receipts, first);
      first += publish.count;
    }
  }

  /** Reads which publishes a subscriber blocks. */
  #blockedIn({ body }: ReplyBody): Blocked | undefined {
    const { subscriber, blocked = [], retryable } = parseProblem(parseJson(body)) ?? {};
    if (subscriber === undefined || retryable !== true || this.#part !== undefined)
      return undefined;
    const owners = this.publishes.flatMap((publish) =>
      Array.from({ length: publish.count }, () => publish),
    );
    const publishes = new Set(blocked.flatMap((position) => owners[position] ?? []));
    return publishes.size === 0 ? undefined : { kind: 'blocked', subscriber, publishes };
  }

  /** Sends the batch with retries that cannot create duplicates. */
  async #publish(): Promise<readonly PublishReceipt[]> {
    // Nodes reject requests that have both deduplication IDs and producer sequence numbers. A request without those
    // numbers gets an idempotency key.
    if (this.publishes.some(({ hasDedupId }) => hasDedupId)) return this.#request({}, false);
    const { session } = this.#route;
    // The loop ends after at most two rounds, because the second round starts a new epoch at sequence number 1.
    for (let step = this.step ?? session.next(); ; step = session.next()) {
      try {
        return await this.#sendStep(step, false);
      } catch (error) {
        session.abandon(step, hasNoEffect(error));
        // If the cluster has forgotten this producer and no attempt was applied, retry in the new epoch.
        if (step.sequence === 1 || !isProducerRejected(error)) throw error;
      }
    }
  }

  async #sendStep(step: Step, isEarly: boolean): Promise<readonly PublishReceipt[]> {
    this.step = step;
    const receipts = await this.#request(this.#route.session.headersOf(step), isEarly);
    // A duplicate here only means that an earlier attempt of this request succeeded, so don't report the duplicate to
    // the caller.
    return receipts[0]?.duplicate === true
      ? receipts.map((receipt) => ({ ...receipt, duplicate: false }))
      : receipts;
  }

  /** Sends the request with `headers`, to which the other headers are added. An early attempt is not retried. */
  #request(headers: Record<string, string>, isEarly: boolean): Promise<readonly PublishReceipt[]> {
    const { topic, api, reportsBlocked } = this.#route;
    const contents = this.#contents;
    const text = encodePublish(contents.map((content) => content.text).join(','));
    const detached = contents.flatMap((content) => content.detached);
    if (detached.length > 0) Object.assign(headers, ACCEPT_BYTES);
    headers[names.prefer] = isEarly ? 'return=minimal, sequence=wait' : 'return=minimal';
    const { publishes } = this;
    if (publishes.some((each) => each.hasDedupId) && !publishes.some((each) => each.refusesDead))
      headers[names.prefer] += `, ${SKIP_DEAD}`;
    const { count } = this;
    const { error: earlier } = this.#earlyFailure ?? {};
    let mayBeApplied = this.hasFailedEarly;
    return api.send(
      {
        name: 'publishMessages',
        topic,
        headers,
        earlierError: earlier instanceof RrmqError ? earlier : undefined,
        encode: (acceptsBytes) => {
          const messages = { text, detached };
          const isDetached = acceptsBytes && detached.length > 0;
          return {
            text: isDetached ? encodeDetached(messages) : encodeInline(messages),
            waitMs: 0,
          };
        },
        decode: ({ body }) => decodePublished(body, count),
        onErrorReply: (reply) => {
          if (reportsBlocked && !isEarly && !mayBeApplied) this.#blocked = this.#blockedIn(reply);
        },
        shouldRetry: ({ code, outcome, retryable }) => {
          this.#hasFailed = true;
          if (isEarly || this.#blocked !== undefined) return false;
          mayBeApplied ||= outcome === 'unknown';
          // If the topic is full, split the batch, because some of the messages may still fit. Splitting is safe only
          // if no earlier attempt could have succeeded.
          const isShared = code === 'topic-full' && this.publishes.length > 1;
          return retryable && (mayBeApplied || !isShared);
        },
      },
      this.#scope,
    );
  }
}

/** Returns whether a request that failed with `error` has not taken effect and never can. */
const hasNoEffect = (error: unknown): boolean =>
  error instanceof RrmqError && (error.outcome === 'none' || MALFORMED_ERRORS.has(error.code));

const madeTooManyCopies = (error: unknown): boolean =>
  error instanceof RrmqError && error.code === 'too-many-copies' && error.outcome === 'none';

function mayBeCausedByOne(error: unknown): boolean {
  if (!(error instanceof RrmqError)) return false;
  if (MALFORMED_ERRORS.has(error.code)) return true;
  return error.outcome === 'none' && SINGLE_PUBLISH_ERRORS.has(error.code);
}

function isProducerRejected(error: unknown): boolean {
  return (
    error instanceof RrmqError &&
    error.outcome === 'none' &&
    (error.code === 'producer-sequence-gap' || error.code === 'producer-fenced')
  );
}
