import { setTimeout } from 'node:timers/promises';
import { type RrmqClient, connect } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { report } from './commands.ts';

const PRODUCERS = 4;
/** Delay between a producer's publishes. A higher load would starve starting nodes of CPU. */
const DELAY_MS = 40;
/** A delivery that is lost when a node dies is redelivered after this lease expires. */
const LEASE_MS = 20_000;

export interface TrafficResult {
  /** Failed requests and errors reported by the consumer. */
  readonly failures: readonly string[];
  /** Messages whose publish was acknowledged but that were never delivered. */
  readonly lost: readonly string[];
}

/** Simulates an application that publishes, consumes and reads with the SDK's default options, and records failures. */
export class Traffic {
  static #count = 0;
  readonly #name = `traffic-${++Traffic.#count}`;
  readonly #client: RrmqClient;
  readonly #acked: string[] = [];
  readonly #delivered = new Set<string>();
  readonly #failures: string[] = [];
  #loops: Promise<void>[] = [];
  #longestMs = 0;
  #isStopping = false;

  private constructor(urls: string, token: string) {
    this.#client = connect(urls, { token });
  }

  static async start(urls: string, token: string): Promise<Traffic> {
    const traffic = new Traffic(urls, token);
    await traffic.#start();
    return traffic;
  }

  async waitForPublishes(count: number): Promise<void> {
    const enough = this.#acked.length + count;
    await until(`${count} more publishes`, () => this.#acked.length >= enough);
  }

  async finish(what: string): Promise<TrafficResult> {
    await this.#stop();
    const lost = (): string[] => [
      ...this.#acked.filter((body) => !this.#delivered.has(`${this.#name}/${body}`)),
      ...this.#acked.filter((body) => !this.#delivered.has(`${this.#name}-kept/${body}`)),
    ];
    this.#consume(`${this.#name}-kept`);
    await until('all messages are delivered', () => lost().length === 0).catch(() => undefined);
    const longest = `slowest request ${Math.round(this.#longestMs)} ms`;
    const failed = `${this.#failures.length} requests failed`;
    report(`${what}: ${this.#acked.length} acked, ${lost().length} lost, ${failed}, ${longest}`);
    return { failures: this.#failures, lost: lost() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.#client.close();
  }

  async #start(): Promise<void> {
    const { topics } = this.#client;
    // A copy of each message stays queued until the end, so it must survive every fault in the test.
    await topics.create(this.#name, { leaseMs: LEASE_MS });
    await topics.create(`${this.#name}-kept`, { leaseMs: LEASE_MS });
    await topics.subscribe(`${this.#name}-kept`, this.#name);
    this.#consume(this.#name);
    let number = 0;
    const publish = async (): Promise<void> => {
      const body = String(number++);
      await this.#client.topic(this.#name).publish(body);
      this.#acked.push(body);
    };
    this.#loops = [
      ...Array.from({ length: PRODUCERS }, async () => this.#repeat(publish, DELAY_MS)),
      this.#repeat(async () => topics.get(this.#name), 5 * DELAY_MS),
    ];
    await this.waitForPublishes(20);
  }

  #consume(topic: string): void {
    const onError = (error: unknown): void => void this.#failures.push(String(error));
    this.#client
      .topic<string>(topic)
      .consume(({ body }) => void this.#delivered.add(`${topic}/${body}`), {
        concurrency: 64,
        onError,
      })
      .done.catch(onError);
  }

  async #repeat(call: () => Promise<unknown>, delayMs: number): Promise<void> {
    while (!this.#isStopping) {
      const startedAtMs = performance.now();
      await call().catch((error: unknown) =>
        this.#failures.push(`${new Date().toISOString()} ${String(error)}`),
      );
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startedAtMs);
      await setTimeout(delayMs);
    }
  }

  async #stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#loops);
  }
}
