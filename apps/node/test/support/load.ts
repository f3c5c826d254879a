import { setTimeout } from 'node:timers/promises';
import { type RrmqClient, RrmqError, connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';

/** SDK request timeout. It exceeds any failover, including one that must wait for nodes to start. */
const CALL_MS_MAX = 30_000;

/**
 * Average delay between publishes across all topics, for about 50 messages per second. An unthrottled load would starve
 * node startup and elections of CPU time, and leave many more messages to pop.
 */
const REST_MS = 20;

/** The SDK of this checkout or of a release. */
export interface Sdk {
  readonly connect: typeof connect;
  readonly RrmqError: typeof RrmqError;
}

export const THIS_SDK: Sdk = { connect, RrmqError };

/** One publish, from the caller's point of view. */
export interface Sent {
  readonly message: string;
  readonly startedAtMs: number;
  /** When it was acknowledged. */
  ackedAtMs: number | undefined;
  /** Whether it was rejected and definitely had no effect. */
  refused: boolean;
}

/** Publishes numbered messages through the SDK, one at a time per topic. Disposing of it stops the load. */
export class Load {
  readonly client: RrmqClient;
  readonly sent = new Map<string, Sent[]>();
  #lanes: readonly Promise<void>[] = [];
  #stopping = false;
  #acked = 0;

  readonly #padding: string;
  readonly #sdk: Sdk;

  private constructor(urls: readonly string[], padding: string, sdk: Sdk) {
    this.#padding = padding;
    this.#sdk = sdk;
    this.client = sdk.connect(urls, { timeoutMs: CALL_MS_MAX });
  }

  /** `padding` makes each message larger. */
  static async start(
    urls: readonly string[],
    topics: readonly string[],
    padding = '',
    sdk = THIS_SDK,
  ): Promise<Load> {
    const load = new Load(urls, padding, sdk);
    for (const topic of topics) await load.client.topics.create(topic, {}, { ifNotExists: true });
    load.#lanes = topics.map((topic) => load.#publish(topic, topics.length * REST_MS));
    return load;
  }

  get acked(): number {
    return this.#acked;
  }

  /** Resolves when `count` more publishes were acknowledged. */
  async ackedMore(count: number): Promise<void> {
    const enough = this.acked + count;
    await until(`${count} more acked publishes`, () => this.acked >= enough);
  }

  /**
   * Waits for the first acknowledgment of a publish started at or after `sinceMs`, and returns the milliseconds since
   * then.
   */
  async firstAckSince(sinceMs: number): Promise<number> {
    const ackedAtMs = await until('an acked publish', () => {
      const acks = [...this.#all()]
        .filter(({ startedAtMs }) => startedAtMs >= sinceMs)
        .flatMap((sent) => (sent.ackedAtMs === undefined ? [] : [sent.ackedAtMs]));
      return acks.length === 0 ? undefined : Math.min(...acks);
    });
    return ackedAtMs - sinceMs;
  }

  /** Stops the load and waits for in-flight publishes. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#lanes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.client.close();
  }

  async #publish(topic: string, restMs: number): Promise<void> {
    const sent: Sent[] = [];
    this.sent.set(topic, sent);
    while (!this.#stopping) {
      const startedAtMs = performance.now();
      const message = `${topic}:${sent.length}${this.#padding}`;
      const one: Sent = { message, startedAtMs, ackedAtMs: undefined, refused: false };
      sent.push(one);
      try {
        await this.client.topic(topic).publish(message);
        one.ackedAtMs = performance.now();
        this.#acked += 1;
      } catch (error) {
        one.refused = error instanceof this.#sdk.RrmqError && error.outcome === 'none';
      }
      await setTimeout(restMs);
    }
  }

  *#all(): Iterable<Sent> {
    for (const sent of this.sent.values()) yield* sent;
  }
}
