import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { reducedBatchSize } from '@rrmq/contract/internal';
import { RrmqError } from '../common/error.ts';
import { coalesce } from '../platform/delay.ts';
import { type Timer, clearTimeout, performance, setTimeout } from '../platform/timers.ts';
import type { ApiCaller } from '../transport/api-caller.ts';
import { type PendingPublish, countOf, rejectPublish, resolvePublish } from './pending-publish.ts';
import {
  type BatchResult,
  type Blocked,
  PublishBatch,
  type PublishRoute,
  SLACK_MS,
} from './publish-batch.ts';
import { PublishQueue, takeBatch } from './publish-queue.ts';
import { Sender } from './sender.ts';

/** How long to use smaller batches after a `too-many-copies` error. */
const REDUCED_BATCH_MS = 60_000;

/** The name of the lane for publishes with keys. No topic has an empty name. */
const KEYED_LANE = '';

export interface PublisherOptions {
  readonly topic: string;
  readonly api: ApiCaller;
  /** Must be unique among all producers in the cluster. */
  readonly producerId: string;
  /** Maximum number of concurrent requests. With 1, all publishes keep their order. */
  readonly requestsMax: number;
}

/**
 * Batches the publish calls for one topic. Calls made in the same event loop iteration, or while earlier requests are
 * in flight, share a request. Messages with keys always go through the first `Sender`, whose requests are applied in
 * order even if they are pipelined.
 *
 * A publish that a paused or full subscriber blocks moves to a side lane and is retried there, so that it does not
 * delay other publishes. Each lane is a `Publisher` that sends one request at a time and has no lanes of its own.
 */
export class Publisher {
  readonly topic: string;
  readonly #options: PublisherOptions;
  readonly #senders: Sender[] = [];
  readonly #keyed = new PublishQueue();
  readonly #unkeyed = new PublishQueue();
  /** Side lanes by subscriber. All publishes with keys share the lane `KEYED_LANE`, which keeps them in order. */
  readonly #lanes = new Map<string, Publisher>();
  /** Number of publishes in `KEYED_LANE` for each key. Later publishes with these keys must follow them. */
  readonly #blockedKeys = new Map<string, number>();
  #orders = 0;
  #reduced = { messages: MESSAGES_PER_CALL_MAX, untilMs: 0 };
  readonly #schedule = coalesce(() => this.#start());
  #alarmMs = Infinity;
  #alarm: Timer | undefined;

  constructor(options: PublisherOptions) {
    this.topic = options.topic;
    this.#options = options;
  }

  /** Whether no publishes are queued or in flight. */
  get isIdle(): boolean {
    return (
      this.#keyed.size + this.#unkeyed.size === 0 &&
      this.#senders.every(({ isBusy }) => !isBusy) &&
      [...this.#lanes.values()].every(({ isIdle }) => isIdle)
    );
  }

  add(publish: PendingPublish, signal: AbortSignal | undefined): void {
    publish.order = this.#orders++;
    if (signal !== undefined) this.#abortOn(signal, publish);
    (publish.keys.length > 0 ? this.#keyed : this.#unkeyed).push(publish);
    if (publish.deadlineMs < this.#alarmMs) this.#setAlarm(publish.deadlineMs);
    this.#schedule();
  }

  /** Starts requests, as long as enough publishes are queued to justify another request. */
  #start(): void {
    const [keyed, unkeyed] = [this.#keyed, this.#unkeyed];
    if (keyed.size + unkeyed.size === 0) return;
    const { requestsMax } = this.#options;
    const first = this.#sender(0);
    if (!first.isBusy && (keyed.size > 0 || this.#requests === 0 || unkeyed.hasBacklog))
      void this.#run(first, takeBatch([keyed, unkeyed]));
    while (keyed.hasBacklog && this.#requests < requestsMax) if (!this.#pipeline(first)) break;
    for (let index = 1; index < requestsMax && unkeyed.hasBacklog; index++) {
      const sender = this.#sender(index);
      if (!sender.isBusy && this.#requests < requestsMax)
        void this.#run(sender, takeBatch([unkeyed]));
    }
  }

  #sender(index: number): Sender {
    return (this.#senders[index] ??= new Sender(`${this.#options.producerId}.${index}`));
  }

  get #requests(): number {
    return this.#senders.reduce((sum, { requests }) => sum + requests, 0);
  }

  /** Sends the next batch without waiting for the sender's earlier batches. Returns whether that was possible. */
  #pipeline(sender: Sender): boolean {
    const { tail } = sender;
    const needsRouting = this.#blockedKeys.size > 0 || this.#messagesMax < MESSAGES_PER_CALL_MAX;
    if (tail === undefined || needsRouting) return false;
    // A publish with a dedup ID cannot have a producer step. A publish with a longer timeout could be left with an
    // unknown outcome when the batch before it gives up.
    const publishes = takeBatch(
      [this.#keyed, this.#unkeyed],
      ({ hasDedupId, timeoutMs }) => !hasDedupId && timeoutMs <= tail.timeoutMs,
    );
    if (publishes.length === 0) return false;
    const batch = new PublishBatch(this.#routeOf(sender), publishes);
    sender.pipelined.push(batch);
    batch.sendEarly();
    return true;
  }

  #routeOf({ session }: Sender): PublishRoute {
    const { topic, api, requestsMax } = this.#options;
    return { topic, api, session, reportsBlocked: requestsMax > 1 };
  }

  /** Sends the publishes, and then finishes each batch that has been pipelined behind them, in order. */
  async #run(sender: Sender, publishes: readonly PendingPublish[]): Promise<void> {
    sender.isBusy = true;
    await this.#send(sender, publishes);
    for (let batch; (batch = sender.pipelined.shift()) !== undefined;) {
      this.#schedule();
      await this.#finish(sender, batch);
    }
    sender.isBusy = false;
    this.#start();
  }

  async #send(sender: Sender, publishes: readonly PendingPublish[]): Promise<BatchResult> {
    let wanted = publishes.filter(({ isSettled }) => !isSettled);
    if (this.#blockedKeys.size > 0) wanted = this.#divert(wanted, undefined);
    if (wanted.length === 0) return { kind: 'published' };
    if (countOf(wanted) > this.#messagesMax) {
      const [whole] = wanted;
      if (wanted.length > 1 || whole?.cut === undefined) return this.#sendHalves(sender, wanted);
      return this.#sendParts(sender, whole, whole.cut);
    }
    return this.#finish(sender, new PublishBatch(this.#routeOf(sender), wanted));
  }

  /** Sends a batch. If the cluster rejects the batch as a whole, its publishes are sent again in other batches. */
  async #finish(sender: Sender, batch: PublishBatch): Promise<BatchResult> {
    const { publishes } = batch;
    const end = await this.#sendBatch(sender, batch);
    if (end.kind === 'blocked') return this.#send(sender, this.#divert(publishes, end));
    if (end.kind === 'fault-of-one') return this.#sendHalves(sender, publishes);
    const isResent = end.kind === 'too-many-copies' || end.kind === 'unapplied';
    return isResent ? this.#send(sender, publishes) : end;
  }

  /** Moves blocked publishes to lanes, along with later publishes that share their keys. Returns the others. */
  #divert(publishes: readonly PendingPublish[], blocked: Blocked | undefined): PendingPublish[] {
    return publishes.filter((publish) => {
      const { keys, isSettled } = publish;
      if (isSettled) return false;
      const subscriber = blocked?.publishes.has(publish) === true ? blocked.subscriber : undefined;
      if (subscriber === undefined && !keys.some((key) => this.#blockedKeys.has(key))) return true;
      this.#blockKeys(publish);
      this.#lane(keys.length > 0 ? KEYED_LANE : (subscriber ?? KEYED_LANE)).add(publish, undefined);
      return false;
    });
  }

  #lane(name: string): Publisher {
    let lane = this.#lanes.get(name);
    if (lane === undefined) {
      const producerId = `${this.#options.producerId}.lane${this.#lanes.size}`;
      lane = new Publisher({ ...this.#options, producerId, requestsMax: 1 });
      this.#lanes.set(name, lane);
    }
    return lane;
  }

  /** Counts the keys of a publish as blocked until the publish settles. */
  #blockKeys(publish: PendingPublish): void {
    const { keys, onSettled } = publish;
    const count = (change: number): void => {
      for (const key of keys) {
        const left = (this.#blockedKeys.get(key) ?? 0) + change;
        if (left === 0) this.#blockedKeys.delete(key);
        else this.#blockedKeys.set(key, left);
      }
    };
    count(1);
    publish.onSettled = () => {
      count(-1);
      onSettled?.();
    };
  }

  get #messagesMax(): number {
    return performance.now() < this.#reduced.untilMs
      ? this.#reduced.messages
      : MESSAGES_PER_CALL_MAX;
  }

  async #sendBatch(sender: Sender, batch: PublishBatch): Promise<BatchResult> {
    sender.batch = batch;
    const end = await batch.send();
    sender.batch = undefined;
    sender.record(batch);
    if (end.kind === 'too-many-copies') {
      this.#reduced = {
        messages: reducedBatchSize(batch.count),
        untilMs: performance.now() + REDUCED_BATCH_MS,
      };
    }
    return end;
  }

  /**
   * Sends one `publishMany` group in slices. Each slice gets the full timeout, and the sender sends nothing else in
   * between.
   */
  async #sendParts(
    sender: Sender,
    whole: PendingPublish,
    cut: NonNullable<PendingPublish['cut']>,
  ): Promise<BatchResult> {
    let end: BatchResult = { kind: 'published' };
    for (let from = 0; from < whole.count && !whole.isSettled;) {
      const part = cut(from, this.#messagesMax);
      whole.deadlineMs = performance.now() + whole.timeoutMs;
      end = await this.#sendBatch(sender, new PublishBatch(this.#routeOf(sender), [whole], part));
      if (end.kind === 'published') from += part.count;
    }
    resolvePublish(whole, [], 0);
    return end;
  }

  /** Splits a batch in half and sends the halves in order, which eventually isolates an invalid publish. */
  async #sendHalves(sender: Sender, wanted: readonly PendingPublish[]): Promise<BatchResult> {
    const half = Math.ceil(wanted.length / 2);
    const secondHalf = wanted.slice(half);
    sender.later.push(secondHalf);
    const before = await this.#send(sender, wanted.slice(0, half));
    sender.later.pop();
    if (before.kind === 'failed' && isTopicFull(before.error)) {
      // The first half timed out because the topic is full. Report the same error for any publish in the second half
      // that is about to time out.
      const now = performance.now();
      for (const publish of secondHalf)
        if (publish.deadlineMs - now < SLACK_MS) rejectPublish(publish, before.error);
    }
    return this.#send(sender, secondHalf);
  }

  #abortOn(signal: AbortSignal, publish: PendingPublish): void {
    const abort = (): void => this.#giveUp(publish, 'aborted');
    if (signal.aborted) return abort();
    signal.addEventListener('abort', abort, { once: true });
    publish.onSettled = () => signal.removeEventListener('abort', abort);
  }

  #setAlarm(atMs: number): void {
    clearTimeout(this.#alarm);
    this.#alarmMs = atMs;
    this.#alarm = setTimeout(
      () => this.#expire(),
      Math.max(1, Math.ceil(atMs - performance.now())),
    );
    // While publishes are pending, a request or a retry timer already keeps the process alive.
    this.#alarm.unref();
  }

  /** Rejects the publishes whose deadlines have passed and schedules the next check. */
  #expire(): void {
    const now = performance.now();
    let next = Infinity;
    const isTransferring = this.#senders.some(({ batches }) =>
      batches.some((batch) => batch.isTransferring),
    );
    const check = (publish: PendingPublish, atMs: number): void => {
      if (atMs <= now && isTransferring && publish.isSoftDeadline) {
        publish.deadlineMs = now + publish.timeoutMs;
        next = Math.min(next, publish.deadlineMs);
      } else if (atMs <= now) this.#giveUp(publish, 'timeout');
      else next = Math.min(next, atMs);
    };
    for (const fifo of [this.#keyed, this.#unkeyed]) {
      for (const publish of fifo) if (!publish.isSettled) check(publish, publish.deadlineMs);
    }
    for (const { batch, later, pipelined } of this.#senders) {
      for (const publish of batch?.publishes ?? [])
        check(publish, batch?.alarmOf(publish) ?? Infinity);
      for (const publish of [...later, ...pipelined.map(({ publishes }) => publishes)].flat())
        if (!publish.isSettled) check(publish, publish.deadlineMs);
    }
    this.#alarmMs = Infinity;
    if (next !== Infinity) this.#setAlarm(next);
  }

  /** Returns the batch that is sending a publish and the batch's sender, if there is such a batch. */
  #batchOf(publish: PendingPublish): { sender?: Sender; batch?: PublishBatch } {
    const senders = [this, ...this.#lanes.values()].flatMap((publisher) => publisher.#senders);
    for (const sender of senders) {
      const batch = sender.batches.find(({ publishes }) => publishes.includes(publish));
      if (batch !== undefined) return { sender, batch };
    }
    return {};
  }

  #giveUp(publish: PendingPublish, code: 'timeout' | 'aborted'): void {
    const { sender, batch } = this.#batchOf(publish);
    if (code === 'timeout' && batch === undefined && publish.blockedBy !== undefined)
      return rejectPublish(publish, publish.blockedBy);
    const outcome = batch === undefined || batch.isUnapplied ? 'none' : 'unknown';
    const phase = batch === undefined ? 'before it was sent' : 'while waiting for a response';
    const text =
      code === 'timeout'
        ? `The publish to topic ${JSON.stringify(this.#options.topic)} timed out after ${publish.timeoutMs} ms ${phase}.`
        : 'The request was aborted.';
    rejectPublish(publish, new RrmqError(text, { code, outcome, retryable: code === 'timeout' }));
    sender?.abortUnwanted();
  }
}

function isTopicFull(error: unknown): boolean {
  return error instanceof RrmqError && error.code === 'topic-full' && error.outcome === 'none';
}
