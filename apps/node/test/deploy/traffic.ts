import { setTimeout } from 'node:timers/promises';
import { type RrmqClient, connect } from '@rrmq/client';
import { until } from '../processes/until.ts';
import { tell } from './commands.ts';

const PRODUCERS = 4;
/** Between two publishes of a producer. More load would take the processors that nodes need to start. */
const REST_MS = 40;
/** A delivery that was lost with its node comes back after so long. */
const LEASE_MS = 20_000;

export interface TrafficAccount {
  /** Calls that rejected, and what the consumer reported. */
  readonly failures: readonly string[];
  /** Acknowledged, and never delivered. */
  readonly lost: readonly string[];
}

/** An application: publishes, consumes and reads through the SDK with its default options, and notes each call that fails. */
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

  private constructor(urls: string) {
    this.#client = connect(urls);
  }

  static async start(urls: string): Promise<Traffic> {
    const traffic = new Traffic(urls);
    await traffic.#start();
    return traffic;
  }

  async ackedMore(count: number): Promise<void> {
    const enough = this.#acked.length + count;
    await until(`${count} more publishes`, () => this.#acked.length >= enough || undefined);
  }

  async finish(what: string): Promise<TrafficAccount> {
    await this.#stop();
    const lost = (): string[] => [
      ...this.#acked.filter((body) => !this.#delivered.has(`${this.#name}/${body}`)),
      ...this.#acked.filter((body) => !this.#delivered.has(`${this.#name}-kept/${body}`)),
    ];
    this.#consume(`${this.#name}-kept`);
    await until('all messages', () => lost().length === 0 || undefined).catch(() => undefined);
    const longest = `longest call ${Math.round(this.#longestMs)} ms`;
    const failed = `${this.#failures.length} calls failed`;
    tell(`${what}: ${this.#acked.length} acked, ${lost().length} lost, ${failed}, ${longest}`);
    return { failures: this.#failures, lost: lost() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.#client.close();
  }

  async #start(): Promise<void> {
    const { topics } = this.#client;
    // A copy of each message waits until the end, so that it has to outlive all that happens meanwhile.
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
      ...Array.from({ length: PRODUCERS }, async () => this.#repeat(publish, REST_MS)),
      this.#repeat(async () => topics.get(this.#name), 5 * REST_MS),
    ];
    await this.ackedMore(20);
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

  async #repeat(call: () => Promise<unknown>, restMs: number): Promise<void> {
    while (!this.#isStopping) {
      const startedAtMs = performance.now();
      await call().catch((error: unknown) =>
        this.#failures.push(`${new Date().toISOString()} ${String(error)}`),
      );
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startedAtMs);
      await setTimeout(restMs);
    }
  }

  async #stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#loops);
  }
}
