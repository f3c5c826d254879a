import { type HandlerConsumer, type RrmqClient, connect } from '@rrmq/client';
import { Load } from './load.ts';
import { until } from './until.ts';

/** Publishes to one topic and consumes it, both through the SDK. Disposing of it stops it. */
export class RoundTripLoad {
  readonly #load: Load;
  readonly #client: RrmqClient;
  readonly #consumer: HandlerConsumer;
  readonly #topic: string;
  /** Ids of the messages that had this body: a second one is a publish that was doubled. */
  readonly #idsByBody = new Map<string, Set<string>>();
  readonly #errors: string[] = [];

  private constructor(load: Load, urls: readonly string[], topic: string) {
    this.#load = load;
    this.#topic = topic;
    this.#client = connect(urls, { timeoutMs: 30_000 });
    this.#consumer = this.#client.topic<string>(topic).consume(
      ({ body, id }) => {
        this.#idsByBody.set(body, (this.#idsByBody.get(body) ?? new Set<string>()).add(id));
      },
      // What a dead node had leased comes back soon.
      { leaseMs: 3000, onError: (error) => this.#note(error) },
    );
  }

  static async start(urls: readonly string[], topic: string): Promise<RoundTripLoad> {
    return new RoundTripLoad(await Load.start(urls, [topic]), urls, topic);
  }

  /** Resolves when `count` more messages were published, and as many more handled. */
  async goesOn(count = 10): Promise<void> {
    const enough = this.#idsByBody.size + count;
    await this.#load.ackedMore(count);
    await until(`${count} more handled`, () => (this.#idsByBody.size >= enough ? true : undefined));
  }

  /** Stops publishing, waits until all is acked, and resolves to what must not be, in words. */
  async faults(): Promise<string[]> {
    await this.#load.stop();
    await until(`${this.#topic} is empty`, async () => {
      const { stats } = await this.#client.topics.get(this.#topic);
      return stats.ready + stats.leased + stats.delayed === 0 ? true : undefined;
    });
    const faults = (this.#load.sent.get(this.#topic) ?? []).flatMap(({ message, ackedAtMs }) => {
      const copies = this.#idsByBody.get(message)?.size ?? 0;
      if (ackedAtMs === undefined) return [`the publish failed: ${message}`];
      return copies === 1 ? [] : [`${copies} times: ${message}`];
    });
    return [...faults, ...this.#errors];
  }

  /** A lease may end while no node leads: the message is delivered again, which is no fault. */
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
