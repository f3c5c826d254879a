import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { v1 } from '../support/v1-calls.ts';

const MESSAGES = 120;

/** Sends requests to the leader. After a failure, it finds the leader again and retries. */
class LeaderCalls {
  readonly #cluster: TestCluster;
  #url: string | undefined;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  async post(path: string, body: object): Promise<Readonly<Record<string, unknown>>> {
    return until(`${path} is answered`, async () => {
      this.#url ??= this.#cluster.url((await this.#cluster.leader()).index);
      const answer = await v1(this.#url, 'POST', path, body).catch(() => undefined);
      if (answer !== undefined && answer.status < 300) return answer.body;
      this.#url = undefined;
      return undefined;
    });
  }
}

/** Acks every message on a stream, and reconnects whenever the stream ends. */
class StreamConsumer {
  readonly #cluster: TestCluster;
  readonly #calls: LeaderCalls;
  readonly acked = new Map<number, number>();
  /** The code from each stream's final event. */
  readonly ends: string[] = [];
  #isOver = false;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#calls = new LeaderCalls(cluster);
  }

  async run(): Promise<void> {
    while (!this.#isOver) {
      const url = this.#cluster.url((await this.#cluster.leader()).index);
      // The stream breaks when the leader dies.
      await this.#consume(url).catch(() => undefined);
    }
  }

  stop(): void {
    this.#isOver = true;
  }

  async #consume(url: string): Promise<void> {
    const answer = await fetch(`${url}/v1/topics/t/stream?credit=10`);
    let rest = '';
    for await (const part of answer.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      const events = (rest + part).split('\n\n');
      rest = events.pop() ?? '';
      for (const event of events) await this.#take(event);
      if (this.#isOver) return;
    }
  }

  async #take(event: string): Promise<void> {
    const [, type, data = '{}'] = /^event: (.*)\ndata: (.*)$/.exec(event) ?? [];
    if (type === undefined) return;
    const { code, token, body } = JSON.parse(data) as Record<string, unknown>;
    if (type === 'end') this.ends.push(String(code));
    if (type !== 'message') return;
    // Retrying an ack whose response was lost is safe, because only this consumer has the token.
    const { settled } = await this.#calls.post('topics/t/ack', { tokens: [token] });
    const [{ ok }] = settled as [{ readonly ok: boolean }];
    if (ok) this.acked.set(Number(body), (this.acked.get(Number(body)) ?? 0) + 1);
  }
}

describe('a stream of messages', () => {
  it('misses no messages across a leader crash and a leadership transfer', async () => {
    await using cluster = await TestCluster.start(3);
    const { index } = await cluster.leader();
    await v1(cluster.url(index), 'PUT', 'topics/t', { leaseMs: 2000, maxFailures: 1000 });
    const consumer = new StreamConsumer(cluster);
    const consuming = consumer.run();
    const calls = new LeaderCalls(cluster);
    for (let n = 0; n < MESSAGES; n += 1) {
      if (n === 40) await cluster.node(index).kill();
      if (n === 60) await cluster.startAll([index]);
      if (n === 80) await calls.post('cluster/leadership', {});
      await calls.post('topics/t/messages', { body: n, dedupId: String(n) });
    }
    await until('all are acked', () => consumer.acked.size === MESSAGES);
    consumer.stop();
    // One more message wakes the consumer so that it can exit.
    await calls.post('topics/t/messages', { body: MESSAGES });
    await consuming;
    expect([...consumer.acked.values()].filter((times) => times !== 1)).toEqual([]);
    expect(consumer.ends).toContain('leadership-moved');
  });
});
