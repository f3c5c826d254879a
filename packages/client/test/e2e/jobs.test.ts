import { Socket } from 'node:net';
import { hostname } from 'node:os';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import {
  type Delivery,
  type Handler,
  RawJson,
  Reject,
  RetryLater,
  type RrmqClient,
  type RrmqError,
  Snooze,
  type StoredMessage,
  type Topic,
  type TopicSettings,
  connect,
} from '@rrmq/client';
import { type EmbeddedQueue, readyBodies, startEmbedded } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import * as z from 'zod';
import { RecordingProxy } from '../support/recording-proxy.ts';

const KEEP = { retention: { completedMs: 3_600_000 } };

let queue: EmbeddedQueue;
let proxy: RecordingProxy;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded();
});
afterAll(() => queue.close());
beforeEach(async () => {
  proxy = await new RecordingProxy(queue.url).listen();
  client = connect(proxy.url);
});
afterEach(async () => {
  await client.close();
  proxy[Symbol.dispose]();
});

/** Creates a topic whose first failure makes a dead letter, with one message for each body. */
async function topicWith(settings: TopicSettings = {}, ...bodies: unknown[]): Promise<Topic> {
  const { name } = await client.topics.create(`t${++topics}`, { maxFailures: 1, ...settings });
  await client.topic(name).publishMany(bodies.map((body) => ({ body })));
  return client.topic(name);
}

/** Runs a consumer until no message of the topic is ready or leased, and returns the errors that it reported. */
async function drain(topic: Topic, handler: Handler<unknown>, concurrency = 1): Promise<unknown[]> {
  const errors: unknown[] = [];
  const consumer = topic.consume(handler, { concurrency, onError: (error) => errors.push(error) });
  await until('an empty topic', async () => {
    const { stats } = await client.topics.get(topic.name);
    return stats.ready + stats.leased === 0;
  });
  await consumer.stop();
  return errors;
}

async function listed(topic: Topic, state: StoredMessage['state']): Promise<StoredMessage[]> {
  const messages: StoredMessage[] = [];
  for await (const message of topic.peek({ state })) messages.push(message);
  return messages;
}

async function receiveOne(topic: Topic): Promise<Delivery> {
  const [delivery] = await topic.receive();
  if (delivery === undefined) throw new Error('The topic has no message.');
  return delivery;
}

interface Settle {
  readonly ack?: (string | { token: string; runMs?: number; publish?: unknown[] })[];
  readonly progress?: unknown[];
}

/** Returns all settlements that the client sent, alone or with a receive request. */
const sent = (): Settle[] => [
  ...proxy.bodiesOf<Settle>('/settle'),
  ...proxy.bodiesOf<{ settle?: Settle }>('/receive').flatMap(({ settle }) => settle ?? []),
];

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index);

describe("a handler's return value", () => {
  it('is stored with the worker name, and the history lists the newest message first', async () => {
    const topic = await topicWith(KEEP, 1, 2, 3);
    await drain(topic, ({ body }) => (body === 1 ? null : Promise.resolve({ body })));
    const worker = `${hostname()}:${process.pid}`;
    expect(await listed(topic, 'completed')).toMatchObject([
      { body: 3, result: { body: 3 }, worker },
      { body: 2, result: { body: 2 }, worker },
      { body: 1, result: null, worker },
    ]);
  });

  it('is ignored without retention, where acks stay plain ranges', async () => {
    const topic = await topicWith({ maxFailures: 5 }, ...numbers(500));
    expect(await drain(topic, () => new Map())).toEqual([]);
    const acks = sent().flatMap(({ ack = [] }) => ack);
    // On a busy machine, the jobs that have waited in the buffer also report their run time.
    const fields = acks.flatMap((ack) => (typeof ack === 'string' ? [] : Object.keys(ack)));
    expect(fields.filter((name) => name !== 'token' && name !== 'runMs')).toEqual([]);
    expect(acks.length).toBeLessThan(100);
  });

  it('is not needed for a run time, and such acks are still merged', async () => {
    const topic = await topicWith({ ...KEEP, maxFailures: 5 }, ...numbers(500));
    await drain(topic, () => undefined);
    const acks = sent().flatMap(({ ack = [] }) => ack);
    expect(acks.filter((ack) => typeof ack === 'string' || ack.runMs === undefined)).toEqual([]);
    expect(acks.length).toBeLessThan(150);
    expect(await listed(topic, 'completed')).toHaveLength(500);
  });

  it.each([
    ['too large', 'é'.repeat(4 * 1024 * 1024), 'body-too-large'],
    [
      'a total that is NaN',
      new (class Invoice {
        totals = [Number.NaN];
        at = new Date();
      })(),
      'invalid-body',
    ],
    ['a Map with NaN', { ids: new Map([[1, NaN]]) }, 'invalid-body'],
    ['an invalid date', { at: new Date(NaN) }, 'invalid-body'],
    ['a Buffer that is too large', Buffer.alloc(9 * 2 ** 20), 'body-too-large'],
    ['too deep', JSON.parse(nested(509)) as unknown, 'invalid-body'],
    ['raw JSON that is too deep', new RawJson(nested(600)), 'invalid-body'],
  ])('is reported and left out if it is %s', async (_, value, code) => {
    const topic = await topicWith(KEEP);
    const { id } = await topic.publish(1);
    const errors = await drain(topic, () => value);
    expect(errors).toMatchObject([{ code }]);
    const { reason } = errors[0] as RrmqError;
    const completed = await listed(topic, 'completed');
    expect(completed).toMatchObject([{ droppedResult: { reason } }]);
    expect(completed[0]).not.toHaveProperty('result');
    await expect(topic.waitFor(id)).rejects.toMatchObject({
      code: 'result-dropped',
      retryable: false,
      messageId: id,
      message: `Job ${id} in topic "${topic.name}" completed, but its result was not stored. ${reason} Publishing the job again would repeat its work.`,
    });
  });

  it('fails publishAndWait if it is dropped, although the job and its follow-up message complete once', async () => {
    const [topic, next] = [await topicWith(KEEP), await topicWith()];
    let runs = 0;
    const handler: Handler<unknown> = (job) => {
      job.publish(next, ++runs);
      return Number.NaN;
    };
    await using _ = topic.consume(handler, { onError: () => undefined });
    await expect(topic.publishAndWait(1)).rejects.toThrow(
      /completed, .* result is NaN\. Publishing the job again would repeat its work\.$/,
    );
    expect([runs, (await listed(next, 'ready')).length]).toEqual([1, 1]);
  });

  it.each<[string, () => unknown]>([
    ['an HTTP response', () => new Response('sent')],
    ['an HTTP response in a plain object', () => ({ data: Buffer.of(1), request: new Socket() })],
    ['a logger', () => ({ level: Infinity, info: () => undefined })],
    ['a timer', () => setTimeout(() => undefined)],
  ])('does not fail a caller if it is %s', async (_title, handler) => {
    const topic = await topicWith(KEEP);
    await using _ = topic.consume(handler, { onError: () => undefined });
    expect(await topic.publishAndWait(1)).toBeUndefined();
    expect(await listed(topic, 'completed')).toMatchObject([
      { droppedResult: { incidental: true } },
    ]);
  });

  it('fails the call of a parent if it is dropped, with a reason that says that the work is done', async () => {
    const [parent, child] = [await topicWith(KEEP), await topicWith()];
    const children = child.consume(() => Number.NaN, { onError: () => undefined });
    await using _ = parent.consume((job) => job.call('sum', child, 1).catch(String));
    expect(await parent.publishAndWait(1)).toMatch(/result is NaN\. The handler has finished/);
    await children.stop();
  });

  it('may reach the depth limit, to which brackets in strings do not count', async () => {
    const topic = await topicWith(KEEP, nested(508), JSON.stringify(`"${nested(600)}`));
    expect(await drain(topic, ({ body }) => new RawJson(String(body)))).toEqual([]);
  });

  it('never makes a request exceed the body limit', async () => {
    const topic = await topicWith(KEEP);
    await topic.publishMany(numbers(140).map((body) => ({ body })));
    const deliveries = await topic.receive({ max: 140 });
    await Promise.all(deliveries.map((each) => each.ack({ result: 'x'.repeat(65_000) })));
    expect(deliveries).toHaveLength(140);
  });

  it('keeps large integers as raw JSON', async () => {
    const topic = await topicWith(KEEP, 1);
    const delivery = await receiveOne(topic);
    void delivery.progress(new RawJson('9007199254740993'));
    await delivery.ack({ result: new RawJson('{"id":9007199254740995}') });
    await using raw = connect(queue.url, { rawJson: true });
    expect(await raw.topic(topic.name).message(delivery.id)).toMatchObject({
      progress: '9007199254740993',
      result: '{"id":9007199254740995}',
    });
    expect(() => new RawJson('1,"publish":[]')).toThrow('valid JSON');
  });
});

describe('an invalid argument', () => {
  it('fails its message if the error ends a loop', async () => {
    const topic = await topicWith(KEEP, 1);
    const loop = async (): Promise<void> => {
      for await (const job of topic.consume()) await job.ack({ result: NaN });
    };
    await expect(loop()).rejects.toThrow('is NaN');
    expect((await listed(topic, 'dead'))[0]?.history[0]?.reason).toContain('is NaN');
  });

  it('leaves a manual delivery usable', async () => {
    const [topic, next] = [await topicWith({}, 1), await topicWith()];
    const delivery = await receiveOne(topic);
    await expect(delivery.nack({ delayMs: Number.NaN })).rejects.toThrow(RangeError);
    delivery.publish(next, 2);
    await delivery.ack();
    expect(await readyBodies(client, next.name)).toEqual([2]);
  });
});

describe('progress', () => {
  it('is visible once the call resolves', async () => {
    const topic = await topicWith({}, 1);
    const delivery = await receiveOne(topic);
    await delivery.progress({ page: 1 });
    expect(await topic.message(delivery.id)).toMatchObject({ progress: { page: 1 } });
  });

  it.each([
    ['completed', undefined],
    ['dead', new Error('failed')],
  ] as const)('is coalesced, and a %s message has the last value', async (state, error) => {
    const topic = await topicWith(KEEP, 1);
    await drain(topic, async (delivery) => {
      for (let done = 1; done <= 10_000; done++) {
        void delivery.progress(done);
        if (done % 1000 === 1) await new Promise((resolve) => setImmediate(resolve));
      }
      if (error !== undefined) throw error;
    });
    expect(await listed(topic, state)).toMatchObject([{ progress: 10_000 }]);
    expect(sent().flatMap(({ progress = [] }) => progress).length).toBeLessThanOrEqual(11);
  });

  it('reports invalid values once and lets the job finish', async () => {
    const topic = await topicWith(KEEP, 1);
    const errors = await drain(topic, async (delivery) => {
      for (const value of [1, Number.NaN, 'x'.repeat(5000)]) await delivery.progress(value);
    });
    expect(errors).toMatchObject([{ code: 'invalid-body' }]);
    expect(await listed(topic, 'completed')).toMatchObject([{ progress: 1 }]);
  });

  it('tells the handler that its message was canceled', async () => {
    const topic = await topicWith({}, 1);
    let reason: unknown;
    const errors = await drain(topic, async (delivery) => {
      await topic.cancel(delivery.id);
      await delivery.progress(1);
      reason = delivery.signal.reason;
    });
    expect([reason, errors]).toMatchObject([{ code: 'cancelled' }, [{ code: 'cancelled' }]]);
  });
});

describe('retry control', () => {
  it.each([
    [new Snooze(60_000), { delayed: 2, failed: 0 }, 0],
    [new RetryLater(60_000), { delayed: 2, failed: 2 }, 0],
    [new Reject('expired'), { dead: 2 }, 0],
    [new Error('failed'), { delayed: 2, failed: 2 }, 2],
  ])('treats a returned %s like a thrown one', async (value, stats, reported) => {
    const topic = await topicWith({ maxFailures: 5, backoff: { initialMs: 60_000 } }, 1, 2);
    const errors = await drain(topic, ({ body }) => (body === 1 ? value : Promise.resolve(value)));
    expect(errors).toHaveLength(reported);
    expect((await client.topics.get(topic.name)).stats).toMatchObject({ ...stats, acked: 0 });
  });

  it.each<[string, Handler<unknown>]>([
    ['Snooze', () => new Snooze(Date.now())],
    ['RetryLater', () => new RetryLater(Date.now())],
    ['nack', (job) => job.nack({ delayMs: Date.now() })],
    ['release', (job) => job.release({ delayMs: Date.now() })],
    ['a release that is not awaited', (job) => void job.release({ delayMs: Date.now() })],
  ])('fails the attempt if a timestamp is passed to %s', async (_, handler) => {
    const topic = await topicWith({ leaseMs: 3_600_000 }, 1);
    expect(await drain(topic, handler)).toEqual([expect.any(RangeError)]);
    expect((await listed(topic, 'dead'))[0]?.history[0]?.reason).toContain('31536000000');
  });

  it('pauses the key of a message that is released with that scope', async () => {
    const topic = await topicWith({});
    await topic.publish(1, { key: 'acme' });
    const job = await topic.receive().then(([first]) => first);
    await job?.release({ delayMs: 60_000, scope: 'key' });
    const { paused } = await client.topics.get(topic.name);
    expect(paused.keys).toEqual([
      { key: 'acme', since: expect.any(String), until: expect.any(String) },
    ]);
    expect(() => new Snooze(1, { scope: 'tenant' as never })).toThrow(RangeError);
  });

  it('delays a message that is snoozed or released without counting a failure', async () => {
    const topic = await topicWith({}, 'snooze', 'release');
    const errors = await drain(topic, async (delivery) => {
      if (delivery.body === 'snooze') throw new Snooze(60_000);
      await delivery.release({ delayMs: 60_000 });
    });
    expect(errors).toEqual([]);
    expect(await listed(topic, 'delayed')).toMatchObject([{ failures: 0 }, { failures: 0 }]);
    expect(() => new Snooze(Number.NaN)).toThrow(RangeError);
  });

  it.each([
    [2, undefined, [false, true]],
    [1, 3, [false, false, true]],
    [null, 1, [true]],
    [null, undefined, [false, false, false, false]],
    [1, Infinity, [false, false, false, false]],
  ])('finds the last attempt with maxFailures %s and an override of %s', async (...row) => {
    const [setting, maxFailures, expected] = row;
    const topic = await topicWith({ maxFailures: setting });
    await topic.publish(1, { maxFailures, backoff: { initialMs: 0 } });
    const seen: unknown[] = [];
    await drain(topic, ({ isLastAttempt }) => {
      if (seen.push(isLastAttempt) < 4) throw new Error('failed');
    });
    expect(seen).toEqual(expected);
  });

  it("applies to a schedule's message, next to the overlap option", async () => {
    const { name: topic } = await topicWith();
    const message = { body: 1, maxFailures: Infinity, backoff: { jitter: 0.5 } };
    const schedule = { topic, everyMs: 3_600_000, overlap: 'skip', message } as const;
    expect(await client.schedules.put('hourly', schedule)).toMatchObject({
      overlap: 'skip',
      message: { ...message, maxFailures: null },
    });
  });

  it('never turns an invalid maxFailures into unlimited retries', async () => {
    const topic = await topicWith();
    await expect(topic.publish(1, { maxFailures: Number.NaN })).rejects.toThrow('maxFailures');
  });

  it('restores the default for null in an update, and is unlimited for Infinity', async () => {
    const { name } = await topicWith();
    const updated = async (maxFailures: number | null): Promise<unknown> =>
      (await client.topics.update(name, { maxFailures })).settings.maxFailures;
    expect(await updated(Infinity)).toBeNull();
    expect(await updated(null)).toBe((await client.topics.put('plain')).settings.maxFailures);
  });
});

describe('follow-up messages', () => {
  it('are copied when they are staged, and dropped if the handler throws', async () => {
    const [topic, next] = [await topicWith({}, 'works', 'throws'), await topicWith()];
    await drain(topic, (delivery) => {
      const body = { from: delivery.body };
      delivery.publish(next, body, { priority: 9 });
      delivery.publish(next.name, Buffer.from('bytes'));
      body.from = 'changed';
      if (delivery.body === 'throws') throw new Error('failed');
    });
    expect(await listed(next, 'ready')).toMatchObject([
      { body: { from: 'works' }, priority: 9 },
      { body: Buffer.from('bytes') },
    ]);
  });

  it('are validated when they are staged', async () => {
    const delivery = await receiveOne(await topicWith({}, 1));
    const counts = client.topic('counts', { schema: z.number().int() });
    expect(() => delivery.publish(counts, 0.5)).toThrow('schema of topic "counts"');
    expect(() => delivery.publish('', 1)).toThrow('topic name');
    expect(() => delivery.publish('a', 1, { priority: 10 })).toThrow('priority');
    expect(() => delivery.publish('a', 'x'.repeat(2 ** 23))).toThrow('limit for one ack');
    await delivery.ack();
    expect(() => delivery.publish('a', 1)).toThrow('before the delivery is settled');
  });

  it('are published once if the ack is retried or repeated', async () => {
    const [topic, next] = [await topicWith({}, 1), await topicWith()];
    const delivery = await receiveOne(topic);
    delivery.publish(next, 'staged');
    proxy.losesResponseTo = '/settle';
    for (const _ of [1, 2]) await delivery.ack({ publish: [{ topic: next, body: 'given' }] });
    expect(proxy.bodiesOf('/settle')).toHaveLength(3);
    expect(await readyBodies(client, next.name)).toEqual(['staged', 'given']);
  });

  it('are sent at most 100 per request unless one ack has more', async () => {
    const [topic, next] = [await topicWith({ maxFailures: 5 }, ...numbers(40)), await topicWith()];
    await drain(topic, (delivery) => {
      for (const each of numbers(delivery.body === 7 ? 150 : 30)) delivery.publish(next, each);
    });
    const counts = sent().map(({ ack = [] }) =>
      ack.reduce(
        (sum, each) => sum + (typeof each === 'string' ? 0 : (each.publish?.length ?? 0)),
        0,
      ),
    );
    expect(counts.filter((count) => count > 100)).toEqual([150]);
    expect(counts).toContain(90);
    expect((await client.topics.get(next.name)).stats.ready).toBe(39 * 30 + 150);
  });

  it('fail only their own message, which is nacked with the reason', async () => {
    const [topic, next] = [await topicWith({}, ...numbers(12)), await topicWith()];
    const scopes = [`receive:${topic.name}`, `publish:${next.name}`, 'publish:missing'];
    const { token } = await client.tokens.create({ name: 'worker', scopes });
    await using limited = connect(proxy.url, { token });
    const schema = z.number().refine((body) => Promise.resolve(body !== 9));
    const targets: Record<number, string> = { 3: 'forbidden', 6: 'missing' };
    const waiting: (() => void)[] = [];
    const handler = async (delivery: Delivery): Promise<void> => {
      const body = Number(delivery.body);
      delivery.publish(targets[body] ?? limited.topic(next.name, { schema }), body);
      // All handlers finish together, so that their acks share a request.
      await new Promise<void>((resolve) => {
        if (waiting.push(resolve) === 12) for (const finish of waiting) finish();
      });
    };
    expect(await drain(limited.topic(topic.name), handler, 12)).toHaveLength(3);
    const dead = await listed(topic, 'dead');
    expect(dead.map(({ body, history }) => [body, history[0]?.reason])).toEqual([
      [3, expect.stringContaining('"forbidden"')],
      [
        6,
        'The follow-up messages to "missing" were not published, because a target topic does not exist.',
      ],
      [9, expect.stringContaining('does not match the schema')],
    ]);
    expect(await readyBodies(client, next.name)).toHaveLength(9);
  });
});

describe('an ack whose follow-up message is blocked', () => {
  /** Starts a consumer whose jobs publish to a paused or full topic, and waits until an ack is refused. */
  async function block(code: string, isExplicit: boolean, bodies = [1]) {
    const topic = await topicWith({}, ...bodies);
    const next = await topicWith(code === 'paused' ? {} : { limits: { maxMessages: 1 } }, 'old');
    if (code === 'paused') await client.topics.pause(next.name, { both: true });
    const runs: string[] = [];
    const errors: unknown[] = [];
    const handler: Handler<unknown> = (job) => {
      runs.push(job.id);
      job.publish(next, 'new');
      return isExplicit ? job.ack() : undefined;
    };
    const consumer = topic.consume(handler, { onError: (error) => errors.push(error) });
    await until('a refused ack', () => errors[0]);
    const stats = async () => (await client.topics.get(topic.name)).stats;
    return { topic, next, runs, errors, consumer, stats };
  }

  it.each([
    ['paused', false],
    ['paused', true],
    ['topic-full', false],
  ])('keeps its lease and outlasts %s (explicit ack: %s)', async (code, isExplicit) => {
    const { topic, next, runs, errors, stats } = await block(code, isExplicit);
    const leaseEnd = async () => (await topic.message(runs[0] ?? '')).until;
    const before = await leaseEnd();
    await until('an extension', async () => (await leaseEnd()) !== before);
    await client.topics.resume(next.name);
    await (await receiveOne(next)).ack();
    await until('the ack', async () => (await stats()).acked === 1);
    expect([runs.length, errors]).toMatchObject([1, [{ code }]]);
    expect(await readyBodies(client, next.name)).toEqual(['new']);
  });

  it.each([false, true])(
    'is released when the consumer stops (explicit ack: %s)',
    async (isExplicit) => {
      const { consumer, stats } = await block('paused', isExplicit);
      await consumer.stop();
      expect(await stats()).toMatchObject({ ready: 1, failed: 0 });
    },
  );

  it('is dropped when its message is canceled', async () => {
    const { topic, runs, errors } = await block('paused', false);
    await topic.cancel(runs[0] ?? '');
    expect(await until('the cancellation', () => errors[1])).toMatchObject({ code: 'cancelled' });
  });

  it('holds back further jobs once 100 are blocked, and then runs each once', async () => {
    const { next, runs, errors, stats } = await block('paused', false, numbers(150));
    await until('100 refused acks', () => errors[99]);
    await until('every refusal', () => errors.length === runs.length);
    expect(runs.length).toBeLessThan(150);
    await client.topics.resume(next.name);
    await until('the acks', async () => (await stats()).acked === 150);
    expect(runs).toHaveLength(150);
  });
});

describe('a topic handle', () => {
  it('settles by token with every job feature', async () => {
    const [topic, next] = [await topicWith(KEEP, 1, 2), await topicWith()];
    const [first, second] = [await receiveOne(topic), await receiveOne(topic)];
    const settled = await topic.settle({
      release: [{ token: second.token, delayMs: 60_000 }],
      ack: [{ token: first.token, result: 'done', publish: [{ topic: next, body: 3 }] }],
      progress: [{ token: first.token, progress: 100 }],
    });
    expect(settled.map(({ ok }) => ok)).toEqual([true, true, true]);
    expect(await topic.message(first.id)).toMatchObject({ result: 'done', progress: 100 });
    expect(await topic.message(second.id)).toMatchObject({ state: 'delayed', failures: 0 });
    expect(await readyBodies(client, next.name)).toEqual([3]);
  });

  it('replays a completed message once, even if the response is lost', async () => {
    const [topic, other] = [await topicWith(KEEP, 'again'), await topicWith()];
    const delivery = await receiveOne(topic);
    await delivery.ack();
    proxy.losesResponseTo = '/replay';
    const { id } = await topic.replay(delivery.id, { to: other.name });
    expect(await listed(other, 'ready')).toMatchObject([{ id, body: 'again' }]);
  });

  it('frees the dedup ID of a canceled message on request', async () => {
    await using direct = connect(queue.url);
    const topic = direct.topic((await topicWith({ dedupMs: 60_000 })).name);
    await topic.cancel((await topic.publish(1, { dedupId: 'a' })).id, { freeDedupId: true });
    expect(await topic.publish(2, { dedupId: 'a' })).toMatchObject({ duplicate: false });
  });

  it('shows its workers, history and dead-letter reasons', async () => {
    const { name } = await topicWith({}, 1, 2);
    await using named = connect(queue.url, { worker: 'Zoë 1' });
    const topic = named.topic(name);
    await (await receiveOne(topic)).reject('discontinued');
    const { id } = await receiveOne(topic);
    expect(await client.workers({ topic: name })).toMatchObject([
      { name: 'Zoë 1', topics: [{ topic: name, ids: [id] }] },
    ]);
    expect((await client.history({ topic: name })).points.at(-1)).toMatchObject({ leased: 1 });
    expect((await topic.deadLetters.reasons()).reasons).toMatchObject([{ reason: 'discontinued' }]);
    expect(() => connect(queue.url, { worker: 'x'.repeat(129) })).toThrow(RangeError);
  });
});
