import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type RrmqError, type Topic, connect } from '@rrmq/client';
import { SimRandom } from '@rrmq/raft/testing';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { type ProxyOptions, ReorderingProxy } from '../support/reordering-proxy.ts';

// Set RRMQ_SEED to run the trials from another seed.
const SEED = Number(process.env['RRMQ_SEED'] ?? 1);

/** Longer than any test. */
const TIMEOUT_MS = 600_000;

/** Three messages of this size justify another request, so a few hundred messages make many batches. */
const PADDING = 'x'.repeat(44 * 1024);
const KEYS = 5;

let cluster: TestCluster;
let admin: RrmqClient;
let trials = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(3);
  admin = connect(cluster.urls, { timeoutMs: TIMEOUT_MS });
});

afterAll(async () => {
  await admin.close();
  await cluster[Symbol.asyncDispose]();
});

type Body = readonly [index: number, padding: string];

interface Trial extends Omit<ProxyOptions, 'urls'> {
  /** Number of topics. A failure slows down pipelining on its topic, so many short runs meet more faults than a long one. */
  readonly topics: number;
  /** Number of messages per topic. */
  readonly count: number;
  /** Probability that a group of publishes includes an oversized message or a dedup ID, is aborted or times out. */
  readonly troubleRate: number;
  /** Called with the topic's name when half of the messages have been sent. */
  readonly halfway?: (topic: string) => Promise<unknown>;
}

/** The sequence number of a published message, or the error of its call. */
type Result = number | RrmqError;

/** Publishes groups of keyed messages without waiting for the earlier ones, with up to 12 groups pending. */
async function publishAll(topic: Topic<Body>, trial: Trial): Promise<Result[]> {
  const random = new SimRandom(trial.seed);
  const results: Promise<Result>[] = [];
  let halfway: Promise<unknown> | undefined;
  while (results.length < trial.count) {
    const trouble = random.chance(trial.troubleRate) ? random.between(1, 4) : 0;
    const controller = new AbortController();
    for (let position = 0; position < 3; position++) {
      const index = results.length;
      const body = [index, trouble === 1 && position === 1 ? PADDING + PADDING : PADDING] as const;
      const dedupId = trouble === 2 ? String(index) : undefined;
      const timeoutMs = trouble === 4 ? random.between(5, 50) : undefined;
      const options = { key: String(index % KEYS), dedupId, timeoutMs, signal: controller.signal };
      results.push(
        topic.publish(body, options).then(
          ({ sequence }) => sequence,
          (error: RrmqError) => error,
        ),
      );
    }
    await new Promise((resolve) => setImmediate(resolve));
    if (trouble === 3) controller.abort();
    if (results.length >= trial.count / 2) halfway ??= trial.halfway?.(topic.name);
    await results.at(-36);
  }
  await halfway;
  return Promise.all(results);
}

/** Checks that a topic holds exactly the messages that were reported as published, in call order. */
async function check(name: string, results: readonly Result[]): Promise<void> {
  const stored: (readonly [index: number, sequence: number])[] = [];
  for await (const { body, sequence } of admin.topic<Body>(name).peek({ state: 'all' }))
    stored.push([body[0], sequence]);
  const indexes = new Set(stored.map(([index]) => index));
  const expected = results.flatMap((result, index) => {
    if (typeof result === 'number') return [[index, result]];
    return result.outcome === 'unknown' && indexes.has(index) ? [[index, expect.any(Number)]] : [];
  });
  expect(stored).toEqual(expected);
}

/** Runs and checks a trial. Returns what the proxy saw, and the codes of the calls that failed. */
async function run(trial: Trial) {
  trials++;
  const names = Array.from({ length: trial.topics }, (_, index) => `pipelined-${trials}-${index}`);
  await Promise.all(
    names.map((name) => admin.topics.create(name, { limits: { maxMessageBytes: 64 * 1024 } })),
  );
  using proxy = await new ReorderingProxy({ ...trial, urls: cluster.urls }).listen();
  const options = {
    timeoutMs: TIMEOUT_MS,
    answerTimeoutMs: 20_000,
    retryDelayMs: 1,
    retryDelayMsMax: 20,
  };
  await using client = connect(proxy.url, options);
  const results = await Promise.all(
    names.map((name, index) =>
      publishAll(client.topic(name), { ...trial, seed: trial.seed * 100 + index }),
    ),
  );
  await proxy.drain();
  await Promise.all(names.map((name, index) => check(name, results[index] ?? [])));
  const codes = results.flat().flatMap((result) => (typeof result === 'number' ? [] : result.code));
  return { ...proxy.counts, codes };
}

const LONG = { seed: SEED, topics: 1, count: 180, faultRate: 0, troubleRate: 0 };
const SHORT = { ...LONG, topics: 12, count: 24 };

describe(`pipelined publishes with keys are stored once and in order (seed ${SEED})`, () => {
  it('when requests are reordered and forwarded', async () => {
    const { overtaken, inFlightMax, codes } = await run(LONG);
    expect(overtaken).toBeGreaterThan(0);
    expect(inFlightMax).toBeLessThanOrEqual(8);
    expect(codes).toEqual([]);
  });

  it('when the nodes reject requests that arrive early', async () => {
    const { gaps, codes } = await run({ ...SHORT, topics: 4, dropsPreference: true });
    expect(gaps).toBeGreaterThan(0);
    expect(codes).toEqual([]);
  });

  it('when requests and responses are lost or late', async () => {
    const { early, codes } = await run({ ...SHORT, faultRate: 0.3 });
    expect(early).toBeGreaterThan(0);
    expect(codes).toEqual([]);
  });

  it('when batches are also rejected, aborted or time out', async () => {
    const { codes } = await run({ ...SHORT, faultRate: 0.2, troubleRate: 0.25 });
    expect(codes).toContain('message-too-large');
  });

  it('when the topic is paused for a while', async () => {
    const halfway = async (topic: string): Promise<void> => {
      await admin.topics.pause(topic, { only: 'publishing' });
      await admin.topics.resume(topic);
    };
    expect((await run({ ...LONG, halfway })).codes).toEqual([]);
  });

  it('when the leader dies', async () => {
    const leader = cluster.node((await cluster.leader()).index);
    const { early, codes } = await run({ ...LONG, halfway: () => leader.kill() });
    expect(early).toBeGreaterThan(0);
    expect(codes).toEqual([]);
  });
});
