/** Implements `onDead` with a second consumer, which reads the copies that the topic setting `copyDeadTo` makes. */
import type { PutTopicBody, TopicBody } from '@rrmq/contract';
import { RrmqError, amended } from '../common/error.ts';
import type { CallOptions } from '../common/options.ts';
import { Reject } from '../handlers/handler-errors.ts';
import type { JobParts } from '../handlers/job.ts';
import { type Timer, clearTimeout, setTimeout } from '../platform/timers.ts';
import { requireFeature } from '../transport/feature-support.ts';
import type { Delivery } from './delivery.ts';
import type { Companion, Handler, HandlerConsumer, StopOptions } from './handler-consumer.ts';

/** How often the setting is checked. An operator may remove it, or delete its target. */
const CHECK_MS = 5000;

/** A job that has become a dead letter. */
export interface DeadJob {
  /** The ID that `publish` returned. */
  readonly id: string;
  readonly topic: string;
  readonly name: string | undefined;
  /** The stored body. It is not validated, because an invalid body may be the reason that the job failed. */
  readonly body: unknown;
  readonly key: string | undefined;
  readonly attributes: Readonly<Record<string, string>>;
  readonly dedupId: string | undefined;
  /** Why the job became a dead letter. `failures` includes crashes. */
  readonly death: 'failures' | 'rejected' | 'expired' | 'overflow';
  /** The reason of the last failure. If no handler reported one, a sentence that explains the death. */
  readonly reason: string;
}

/** The methods of `client.topics` that set up the copies. */
export interface TopicSetup {
  get(topic: string, options: CallOptions): Promise<Pick<TopicBody, 'settings'>>;
  create(
    topic: string,
    settings: PutTopicBody,
    options: CallOptions & { readonly ifNotExists: true },
  ): Promise<unknown>;
  update(
    topic: string,
    changes: { readonly copyDeadTo: { readonly topic: string } },
    options: CallOptions,
  ): Promise<unknown>;
}

interface DeadHookOptions extends Pick<JobParts, 'topic' | 'api'> {
  readonly topics: TopicSetup;
  readonly onDead: (job: DeadJob) => unknown;
  readonly consume: (topic: string, handler: Handler<unknown>) => HandlerConsumer;
  /** Stops the main consumer with a permanent error. */
  readonly fail: (error: unknown) => void;
}

export class DeadHook implements Companion {
  readonly #options: DeadHookOptions;
  readonly #stopping = new AbortController();
  /** The consumers by topic. An earlier target keeps its consumer, because it may still hold copies. */
  readonly #consumers = new Map<string, HandlerConsumer>();
  #isPaused = false;
  #timer: Timer | undefined;

  constructor(options: DeadHookOptions) {
    this.#options = options;
  }

  /** Makes sure that the topic's dead letters are copied and that the copies are consumed, now and periodically. */
  async prepare(): Promise<void> {
    clearTimeout(this.#timer);
    const target = await this.#configure();
    if (this.#stopping.signal.aborted) return;
    if (!this.#consumers.has(target)) this.#consume(target);
    this.#scheduleCheck();
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all([...this.#consumers.values()].map((each) => each.pause()));
  }

  resume(): void {
    this.#isPaused = false;
    for (const consumer of this.#consumers.values()) consumer.resume();
  }

  async stop(options?: StopOptions): Promise<void> {
    this.#stopping.abort();
    clearTimeout(this.#timer);
    await Promise.all([...this.#consumers.values()].map((each) => each.stop(options)));
  }

  #scheduleCheck(): void {
    const check = (): void =>
      void this.prepare().catch((error: unknown) => {
        if (this.#stopping.signal.aborted) return;
        if (error instanceof RrmqError && error.retryable) this.#scheduleCheck();
        else this.#options.fail(error);
      });
    this.#timer = setTimeout(check, CHECK_MS).unref();
  }

  /** Returns the topic that gets the copies, and creates it or sets `copyDeadTo` if necessary. */
  async #configure(): Promise<string> {
    const { topic, topics, api } = this.#options;
    const call = { signal: this.#stopping.signal };
    const { copyDeadTo } = (await topics.get(topic, call)).settings;
    if (copyDeadTo === undefined) await requireFeature(api, ['deadCopies', 'onDead'], call);
    const target = copyDeadTo?.topic ?? `${topic}.dead`;
    try {
      // A paused consumer does not notice that its topic has been deleted.
      await topics.get(target, call).catch((error: unknown) => {
        if (!isUnknownTopic(error)) throw error;
        return topics.create(target, { maxFailures: 'unlimited' }, { ...call, ifNotExists: true });
      });
      if (copyDeadTo === undefined)
        await topics.update(topic, { copyDeadTo: { topic: target } }, call);
    } catch (error) {
      throw this.#explain(error, target);
    }
    return target;
  }

  #explain(error: unknown, target: string): unknown {
    if (!(error instanceof RrmqError) || error.retryable) return error;
    const text = `${error.reason} onDead needs the topic ${JSON.stringify(target)}, a token that may receive from it, and the setting copyDeadTo: ${JSON.stringify({ topic: target })} on topic ${JSON.stringify(this.#options.topic)}.`;
    return amended(error, text, {});
  }

  #consume(target: string): void {
    const consumer = this.#options.consume(target, (copy) => this.#handle(copy));
    this.#consumers.set(target, consumer);
    if (this.#isPaused) void consumer.pause();
    consumer.done.catch((error: unknown) => {
      this.#consumers.delete(target);
      // The next check creates a deleted topic again.
      if (!isUnknownTopic(error)) this.#options.fail(this.#explain(error, target));
    });
  }

  async #handle({ origin, name, body, key, attributes }: Delivery): Promise<void> {
    const { topic, onDead } = this.#options;
    if (origin?.death === undefined)
      throw new Reject('The message is not a copy of a dead letter.');
    // The retry may reach the consumer that has the right hook.
    if (origin.topic !== topic)
      throw new Error(
        `The onDead hook of topic ${JSON.stringify(topic)} received a dead letter of topic ${JSON.stringify(origin.topic)}. Give each topic its own copyDeadTo.`,
      );
    const { id, dedupId, death, reason } = origin;
    await onDead({ id, topic, name, body, key, attributes, dedupId, death, reason });
  }
}

const isUnknownTopic = (error: unknown): boolean =>
  error instanceof RrmqError && error.code === 'unknown-topic';
