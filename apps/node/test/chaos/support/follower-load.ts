import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { until } from '@rrmq/test-support/until';
import { receive, v1 } from '../../support/v1-calls.ts';

/** Statuses that guarantee the request had no effect, so any client may retry it. */
const NOTHING_DONE = new Set([307, 503]);

/** Delay after each publish and before each retry, which leaves CPU time for node startup and elections. */
const REST_MS = 20;

/** The outcome of publishing one message. */
export type Fate = 'published' | 'unknown' | 'under way';

/** The topic and retry policy of one load. */
export interface Lane {
  readonly topic: string;
  /** With idempotency keys, a publish is retried until it succeeds. Without them, an unknown outcome is never retried. */
  readonly hasKeys: boolean;
}

/**
 * Publishes messages one at a time to followers over plain HTTP, like `curl` in a loop. It does not follow redirects,
 * and moves to the next node when one is down. Disposing of it stops the load.
 */
export class FollowerLoad implements AsyncDisposable {
  /** Outcomes, keyed by message body. */
  readonly fates = new Map<string, Fate>();
  /** Number of failed requests by status. Status 0 means there was no response. */
  readonly failures = new Map<number, number>();
  readonly lane: Lane;
  readonly #urls: readonly string[];
  /** Returns the index of the last known leader. */
  readonly #leader: () => number;
  readonly #loops: readonly Promise<void>[];
  #place = 0;
  #stopping = false;

  constructor(urls: readonly string[], lane: Lane, leader: () => number) {
    this.#urls = urls;
    this.lane = lane;
    this.#leader = leader;
    this.#loops = [1, 2, 3, 4].map((loop) => this.#run(loop));
  }

  get published(): number {
    return [...this.fates.values()].filter((fate) => fate === 'published').length;
  }

  /** Resolves when `count` more messages were published. */
  async publishedMore(count: number): Promise<void> {
    const enough = this.published + count;
    const what = `${count} more publishes through followers`;
    await until(what, () => this.published >= enough, 60_000);
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#loops);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #run(loop: number): Promise<void> {
    for (let number = 0; !this.#stopping; number += 1) {
      const body = `${this.lane.topic}:${loop}:${number}`;
      this.fates.set(body, 'under way');
      this.fates.set(body, await this.#publish(body));
      await setTimeout(REST_MS);
    }
  }

  async #publish(body: string): Promise<Fate> {
    const key = this.lane.hasKeys ? { 'idempotency-key': randomUUID() } : {};
    for (;;) {
      const status = await this.#send(body, key);
      if (status === 200 || status === 201) return 'published';
      this.failures.set(status, (this.failures.get(status) ?? 0) + 1);
      if (!this.lane.hasKeys && !NOTHING_DONE.has(status)) return 'unknown';
      await setTimeout(REST_MS);
    }
  }

  /**
   * Returns the response status, or 0 if there was no response. A refused connection counts as 503, because nothing was
   * sent.
   */
  async #send(body: string, key: object): Promise<number> {
    const url = this.#next();
    try {
      const response = await fetch(`${url}/v1/topics/${this.lane.topic}/messages`, {
        method: 'POST',
        redirect: 'manual',
        headers: { 'content-type': 'application/json', ...key },
        body: JSON.stringify({ body }),
      });
      await response.arrayBuffer();
      return response.status;
    } catch (error) {
      // Match on the text, because the test and `fetch` have different `Error` classes.
      const { cause } = error as { readonly cause?: unknown };
      return String(cause).includes('ECONNREFUSED') ? 503 : 0;
    }
  }

  /** Returns the next known follower, round-robin. */
  #next(): string {
    this.#place += 1;
    const others = this.#urls.filter((_, place) => place !== this.#leader());
    return others[this.#place % others.length] ?? '';
  }
}

/** Drains a stopped load's topic through `url` and describes any lost, duplicated or unexpected messages. */
export async function faultsOf({ fates, lane }: FollowerLoad, url: string): Promise<string[]> {
  const copies = new Map<string, number>();
  for (;;) {
    const messages = await receive(url, lane.topic, { max: 1000, waitMs: 0 });
    if (messages.length === 0) break;
    for (const { body } of messages) copies.set(String(body), (copies.get(String(body)) ?? 0) + 1);
    const tokens = messages.map(({ token }) => token);
    const { status } = await v1(url, 'POST', `topics/${lane.topic}/ack`, { tokens });
    if (status !== 200) throw new Error(`acks are refused: ${status}`);
  }
  const faults = [...copies.keys()]
    .filter((body) => !fates.has(body))
    .map((body) => `invented: ${body}`);
  for (const [body, fate] of fates) {
    const count = copies.get(body) ?? 0;
    if (fate === 'published' && count === 0) faults.push(`lost: ${body}`);
    if (count > 1) faults.push(`${count} times: ${body}`);
  }
  return faults;
}
