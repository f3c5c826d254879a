/** Costs and shared rates. `handler-rules/costs.json` has the rules for ordinary and durable handlers. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { runInThisContext } from 'node:vm';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Delivery, type RrmqClient, Snooze, type Topic, defineTopic } from '@rrmq/client';
import { startConnected } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import { listDifferences } from '../../src/admin/settings-difference.ts';
import { BATCH_ENGINES, type BatchHost, createBatchHost } from '../support/batch-workers.ts';

const DAY_MS = 86_400_000;
const CALLS = { limit: 1000, periodMs: DAY_MS, burst: 1000, unit: 'calls' };
const TOKENS = { limit: 10_000, periodMs: DAY_MS, burst: 10_000, unit: 'tokens', defaultCost: 100 };
const RETAINED = { retention: { maxMessages: 100 } };

let embedded: Awaited<ReturnType<typeof startConnected>>;
let client: RrmqClient;
let topicCount = 0;

beforeAll(async () => {
  embedded = await startConnected();
  ({ client } = embedded);
});

afterAll(async () => embedded[Symbol.asyncDispose]());

/** Creates a topic that uses the rates of a new owner. */
async function createSharing(): Promise<Topic<number>> {
  const owner = defineTopic(`model-${++topicCount}`, { settings: { rate: [CALLS, TOKENS] } });
  await client.topics.ensure(`jobs-${topicCount}`, { ...RETAINED, rateFrom: owner });
  return client.topic<number>(`jobs-${topicCount}`);
}

const listUsed = async (topic: Topic<number>): Promise<number[] | undefined> =>
  (await client.topics.get(topic)).rateUsage?.rates.map(({ used }) => used);

const untilCount = (topic: { name: string }, state: 'completed' | 'dead', count: number) =>
  until(
    `${count} jobs are ${state}`,
    async () => (await client.topics.get(topic.name)).stats[state] === count,
  );

describe('a cost', () => {
  it('travels with a publish, a batch, a follow-up, a flow step and a schedule', async () => {
    const topic = await createSharing();
    await topic.publish(1, { cost: { tokens: 1 } });
    const [first] = await topic.receive();
    expect(first?.cost).toEqual({ tokens: 1 });
    first?.publish(topic, 2, { cost: { tokens: 2 } });
    await first?.ack({ publish: [{ topic, body: 3, cost: { tokens: 3 } }] });
    await topic.publishMany([{ body: 4, cost: { tokens: 4 } }]);
    await client.flows.publish([{ name: 'only', topic, body: 5, cost: { tokens: 5 } }]);
    const message = { body: 6, cost: { tokens: 6 } };
    await client.schedules.put('costly', { topic, everyMs: DAY_MS, message });
    await client.schedules.run('costly');
    const jobs = await topic.receive({ max: 10 });
    expect(jobs.map(({ cost }) => cost?.['tokens'])).toEqual([2, 3, 4, 5, 6]);
    expect(await listUsed(topic)).toEqual([6, 21]);
  });

  it('above the limit fails only its own publish', async () => {
    const topic = await createSharing();
    const outcomes = await Promise.allSettled(
      [1, 2, 10_001, 3].map((tokens) => topic.publish(tokens, { cost: { tokens } })),
    );
    expect(outcomes).toMatchObject([
      { status: 'fulfilled' },
      { status: 'fulfilled' },
      { reason: { code: 'cost-above-limit', outcome: 'none' } },
      { status: 'fulfilled' },
    ]);
  });

  it('is reported for a job that was received by hand', async () => {
    const topic = await createSharing();
    await topic.publishMany([{ body: 1 }, { body: 2 }]);
    const [first, second] = await topic.receive({ max: 2 });
    first?.reportCost({ tokens: 7 });
    await first?.nack({ delayMs: DAY_MS });
    const token = second?.token ?? '';
    const settled = await topic.settle({ ack: [token], costs: [{ token, cost: { tokens: 20 } }] });
    expect(settled).toMatchObject([{ ok: true }, { ok: true }]);
    expect(await listUsed(topic)).toEqual([2, 27]);
  });

  it.each([{ tokens: NaN }, { tokens: -1 }, { Tokens: 1 }, 712, null, new Map([['tokens', 1]])])(
    'of %p goes to onError, and its job completes',
    async (cost) => {
      const topic = await createSharing();
      const errors: unknown[] = [];
      const consumer = topic.consume((job) => job.reportCost(cost as never), {
        onError: (error) => void errors.push(error),
      });
      await topic.publishAndWait(1);
      await consumer.stop();
      expect(errors).toMatchObject([{ code: 'invalid-body' }]);
      expect(await listUsed(topic)).toEqual([1, 100]);
    },
  );

  it('is reported before a job timeout fails the attempt', async () => {
    const topic = await createSharing();
    await topic.publish(1, { maxFailures: 1 });
    const handle = (job: Delivery): Promise<unknown> => {
      job.reportCost({ tokens: 7 });
      return once(job.signal, 'abort');
    };
    const consumer = topic.consume(handle, { jobTimeoutMs: 1, onError: () => undefined });
    await untilCount(topic, 'dead', 1);
    await consumer.stop();
    expect(await listUsed(topic)).toEqual([1, 7]);
  });
});

describe('the definition of rates', () => {
  const plain = { limit: 5, periodMs: 1000 };

  it.each([
    [TOKENS, [TOKENS], []],
    [[plain], { ...plain, burst: 1 }, []],
    [[CALLS, TOKENS], [CALLS, { ...TOKENS, limit: 5 }], ['rate.1.limit is 5 instead of 10000']],
    [[CALLS], [CALLS, TOKENS], [expect.stringMatching(/^rate is \[/)]],
  ])('%j differs from %j in %j', (defined, actual, differences) => {
    expect(listDifferences({ rate: defined }, { rate: actual })).toEqual(differences);
  });

  it('must not have an unknown field', () => {
    const settings = { rate: [CALLS, { ...TOKENS, cost: 1 }] };
    expect(() => defineTopic('model', { settings })).toThrow('cost');
  });
});

describe.each(BATCH_ENGINES)('a worker in %s', (engine) => {
  let host: BatchHost;

  beforeAll(() => {
    host = createBatchHost(engine, client, [embedded.queue.url]);
  });

  afterAll(() => host[Symbol.dispose]());

  const publishBatch = (topic: Topic<number>) =>
    topic.publishMany([1, 2, 3].map((body) => ({ body, key: 'acme' })));

  it('corrects the cost of each job in a batch, which counts as one call', async () => {
    const topic = await createSharing();
    const [first] = await publishBatch(topic);
    const plan = { cost: { tokens: 7 }, settle: { [first?.id ?? '']: 'ack' } } as const;
    await host.start(topic.name, { byKey: true }, () => plan);
    await untilCount(topic, 'completed', 3);
    expect(await listUsed(topic)).toEqual([1, 21]);
  });

  it.each([true, false])('pauses the rates from a batch, with byKey %p', async (byKey) => {
    const topic = await createSharing();
    await client.topics.update(topic, { keys: { concurrency: byKey ? 1 : 3 } });
    await publishBatch(topic);
    const options = { byKey, maxSize: 3, maxWaitMs: 60_000 };
    await host.start(topic.name, options, () => ({
      cost: { tokens: 7 },
      ending: 'throws-topic-snooze',
    }));
    const { stats, rateUsage } = await until('the batch is released', async () => {
      const info = await client.topics.get(topic);
      return info.rateUsage?.pausedUntil !== undefined && info.stats.leased === 0 && info;
    });
    expect([stats.ready, rateUsage?.rates[1]?.used]).toEqual([3, 21]);
  });

  it('prefetches nothing from a topic that shares rates', async () => {
    const topic = await createSharing();
    await topic.publishMany(Array.from({ length: 30 }, (_, body) => ({ body })));
    const usedAtStart: unknown[] = [];
    await host.start(topic.name, { isSingle: true, prefetch: 20 }, async () => {
      usedAtStart.push((await listUsed(topic))?.[0]);
      return {};
    });
    await untilCount(topic, 'completed', 30);
    expect(usedAtStart).toEqual(Array.from({ length: 30 }, (_, index) => index + 1));
  });
});

describe("the guide's handler", () => {
  it('fails a job with a permanent 429 after three snoozes, and completes the others', async () => {
    let goodCalls = 0;
    await using provider = createServer(({ url }, response) => {
      // One of the good jobs meets a temporary 429.
      if (url === '/too-large' || ++goodCalls === 2)
        return void response.writeHead(429, { 'retry-after': '0.02' }).end();
      const usage = { input_tokens: 10, cache_creation_input_tokens: null, output_tokens: 3 };
      return void response.end(JSON.stringify({ content: url, usage }));
    });
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    const { port } = provider.address() as AddressInfo;

    const guide = new URL('../../../../docs/guides/ordering-and-rate-limits.md', import.meta.url);
    const [source] = /^async function summarize.*?^}$/ms.exec(readFileSync(guide, 'utf8')) ?? [];
    const create = runInThisContext(`(Snooze, askModel) => ${source}`) as (
      ...helpers: unknown[]
    ) => (job: Delivery) => Promise<unknown>;
    const summarize = create(Snooze, (text: string) => fetch(`http://127.0.0.1:${port}/${text}`));

    const rate = [CALLS, { ...TOKENS, unit: 'input' }, { ...TOKENS, unit: 'output' }];
    const retries = { maxFailures: 2, backoff: { initialMs: 1, maxMs: 1 } };
    await client.topics.ensure('model', { ...RETAINED, rate });
    await client.topics.ensure('summaries', { ...RETAINED, ...retries, rateFrom: 'model' });
    const [model, summaries] = [client.topic('model'), client.topic('summaries')];
    const bad = await summaries.publish('too-large');
    const consumers = [model, summaries].map((topic) =>
      topic.consume(summarize, { concurrency: 2, onError: () => undefined }),
    );
    const texts = ['a', 'b', 'c', 'd', 'e', 'f'];
    const results = await Promise.all(
      texts.map((text, index) => (index % 2 === 0 ? model : summaries).publishAndWait(text)),
    );
    await untilCount(summaries, 'dead', 1);
    await Promise.all(consumers.map((each) => each.stop()));

    expect(results).toEqual(texts.map((text) => `/${text}`));
    expect(await summaries.message(bad.id)).toMatchObject({ deliveries: 5, failures: 2 });
    // The six refused calls keep their estimates.
    const { rateUsage } = await client.topics.get(model);
    expect(rateUsage?.rates.map(({ used }) => used)).toEqual([12, 660, 618]);
  });
});
