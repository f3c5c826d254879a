import type { HandlerConsumer, RrmqClient } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { Load, type Sdk, THIS_SDK } from './load.ts';

/** Publishes to and consumes from one topic through the SDK. Disposing of it stops the load. */
export class RoundTripLoad {
  readonly #load: Load;
  readonly #client: RrmqClient;
  readonly #consumer: HandlerConsumer;
  readonly #topic: string;
  /** Message IDs by body. More than one ID means that a publish was duplicated. */
  readonly #idsByBody = new Map<string, Set<string>>();
  readonly #errors: string[] = [];

  private constructor(load: Load, urls: readonly string[], topic: string, sdk: Sdk) {
    this.#load = load;
    this.#topic = topic;
    this.#client = sdk.connect(urls, { timeoutMs: 30_000 });
    this.#consumer = this.#client.topic<string>(topic).consume(
      ({ body, id }) => {
        this.#idsByBody.set(body, (this.#idsByBody.get(body) ?? new Set<string>()).add(id));
      },
      // Use a short lease so that messages leased through a dead node are redelivered soon.
      { leaseMs: 3000, onError: (error) => this.#note(error) },
    );
  }

  static async start(
    urls: readonly string[],
    topic: string,
    sdk = THIS_SDK,
  ): Promise<RoundTripLoad> {
    return new RoundTripLoad(await Load.start(urls, [topic], '', sdk), urls, topic, sdk);
  }

  /** Resolves once `count` more messages have been published and handled. */
  async goesOn(count = 10): Promise<void> {
    const enough = this.#idsByBody.size + count;
    await this.#load.ackedMore(count);
    await until(`${count} more handled`, () => this.#idsByBody.size >= enough);
  }

  /** Stops publishing, waits until all messages are acked, and returns descriptions of any violations. */
  async faults(): Promise<string[]> {
    await this.#load.stop();
    await until(`${this.#topic} is empty`, async () => {
      const { stats } = await this.#client.topics.get(this.#topic);
      return stats.ready + stats.leased + stats.delayed === 0;
    });
    const faults = (this.#load.sent.get(this.#topic) ?? []).flatMap(({ message, ackedAtMs }) => {
      const copies = this.#idsByBody.get(message)?.size ?? 0;
      if (ackedAtMs === undefined) return [`the publish failed: ${message}`];
      return copies === 1 ? [] : [`${copies} times: ${message}`];
    });
    return [...faults, ...this.#errors];
  }

  /** Records an error. A lease that expires during a failover only causes a redelivery, so it is ignored. */
  #note(error: unknown): void {
    if (error instanceof Error && 'code' in error && error.code === 'lease-lost') return;
    this.#errors.push(String(error));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#load[Symbol.asyncDispose]();
    await this.#consumer.stop();
    await this.#client.close();
  }
}
