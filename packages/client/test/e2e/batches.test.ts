import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { SpanStatusCode, context, propagation, trace } from '@opentelemetry/api';
import * as tracing from '@opentelemetry/sdk-trace-node';
import {
  type BatchHandler,
  type BatchOptions,
  type Delivery,
  Reject,
  RetryLater,
  type RrmqClient,
  Snooze,
  type Topic,
  type TopicSettings,
  connect,
  defineTopic,
} from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { runModule } from '@rrmq/test-support/run-module';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { until } from '@rrmq/test-support/until';
import * as z from 'zod';

const HOUR_MS = 3_600_000;
const QUIET = { onError: (): void => undefined };
const QUICK_RETRIES = { backoff: { initialMs: 0, maxMs: 0 } };
const NO_RETRIES = { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } };

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeEach(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});

afterEach(async () => {
  jest.restoreAllMocks();
  for (const api of [trace, context, propagation]) api.disable();
  await client.close();
  await queue.close();
});

const numbers = (count: number): number[] => Array.from({ length: count }, (_, number) => number);
const bodiesOf = <Body>(jobs: readonly Delivery<Body>[]): Body[] => jobs.map(({ body }) => body);
const readStats = async () => (await client.topics.get('jobs')).stats;
const leased = (count: number) =>
  until(`${count} jobs are leased`, async () => (await readStats()).leased === count);

async function createTopic<Body>(
  bodies: readonly Body[],
  settings: TopicSettings = {},
): Promise<Topic<Body>> {
  await client.topics.create('jobs', settings);
  const topic = client.topic<Body>('jobs');
  await topic.publishMany(bodies.map((body) => ({ body })));
  return topic;
}

/** Starts a consumer that lists the bodies of each batch before it calls `handler`. */
function record<Body>(
  topic: Topic<Body>,
  options: BatchOptions<Body>,
  handler?: BatchHandler<Body>,
) {
  const batches: Body[][] = [];
  const consumer = topic.consumeBatch(
    (jobs) => {
      batches.push(bodiesOf(jobs));
      return handler?.(jobs);
    },
    { ...QUIET, ...options },
  );
  return { batches, consumer };
}

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open: () => open() };
}

/** Runs a worker process that has `topic`, and resolves when it exits. */
async function runWorker(code: string): ReturnType<typeof runModule> {
  using folder = new TempFolder();
  const file = folder.file('worker.mjs');
  const sdk = new URL('../../dist/index.js', import.meta.url).href;
  const setup = `import { connect } from '${sdk}'; const topic = connect('${queue.url}').topic('jobs');`;
  writeFileSync(file, setup + code);
  return await runModule(file);
}

describe('a batch', () => {
  it.each([
    [300, {}, 0],
    [300, {}, 30],
    [7, {}, 0],
    [1000, {}, 0],
    [300, { prefetch: 0 }, 0],
    [300, { prefetch: 500 }, 30],
  ])(
    'of %d from a backlog is full and in order, with %o and %d ms of work',
    async (maxSize, options, workMs) => {
      const all = numbers(maxSize * 12);
      const work = () => workMs > 0 && new Promise((resolve) => void setTimeout(resolve, workMs));
      const { batches } = record(
        await createTopic(all),
        { ...options, maxSize, maxWaitMs: HOUR_MS },
        work,
      );
      await queue.idle();
      expect(batches.flat()).toEqual(all);
      expect(batches).toHaveLength(12);
    },
  );

  it('from a backlog is full even if the handler takes longer than the wait', async () => {
    const work = () => new Promise((resolve) => void setTimeout(resolve, 60));
    const { batches } = record(
      await createTopic(numbers(3000)),
      { maxSize: 500, maxWaitMs: 1 },
      work,
    );
    await queue.idle();
    expect(batches.map(({ length }) => length)).toEqual([500, 500, 500, 500, 500, 500]);
  });

  it('does not wait by default, and has at most 100 jobs', async () => {
    const { batches } = record(await createTopic(numbers(101)), {});
    await queue.idle();
    expect(batches.map(({ length }) => length)).toEqual([100, 1]);
  });

  it('starts when it is full, or when its first job has waited on the clock of the queue', async () => {
    const topic = await createTopic([0], { leaseMs: 60_000 });
    const { batches } = record(topic, { maxSize: 3, maxWaitMs: 600_000 });
    await leased(1);
    await queue.advance(400_000);
    await topic.publish(1);
    await queue.advance(199_999);
    expect(batches).toEqual([]);
    await queue.advance(1);
    expect(batches).toEqual([[0, 1]]);
    for (const body of [2, 3, 4]) await topic.publish(body);
    await queue.idle();
    expect(batches[1]).toEqual([2, 3, 4]);
    expect(await readStats()).toMatchObject({ acked: 5, delivered: 5 });
  });

  it('keeps its leases while it waits, and its timeout starts with the handler', async () => {
    const startedMs = performance.now();
    const topic = await createTopic([0, 1], { leaseMs: 3000 });
    const options = { maxWaitMs: 4000, jobTimeoutMs: 2000 };
    record(topic, options, () => new Promise((resolve) => void setTimeout(resolve, 10)));
    await queue.idle({ timeoutMs: 60_000 });
    expect(performance.now() - startedMs).toBeGreaterThanOrEqual(4000);
    expect(await readStats()).toMatchObject({ acked: 2, delivered: 2, failed: 0 });
  });

  it('counts as one toward the concurrency', async () => {
    const { opened, open } = gate();
    const topic = await createTopic(numbers(50));
    const { batches, consumer } = record(topic, { maxSize: 10, maxWaitMs: HOUR_MS }, () => opened);
    await until('a batch runs', () => batches[0]);
    expect(await readStats()).toMatchObject({ leased: 10 });
    consumer.setConcurrency(3);
    await until('three batches run', () => batches[2]);
    expect(await readStats()).toMatchObject({ leased: 30 });
    open();
    await queue.idle();
    expect(batches.map(({ length }) => length)).toEqual([10, 10, 10, 10, 10]);
  });

  it('ends at 16 MiB, and the worker fetches little more', async () => {
    await client.topics.create('jobs');
    const topic = client.topic<Uint8Array>('jobs');
    for (const _ of numbers(60)) await topic.publish(new Uint8Array(1024 * 1024));
    const { opened, open } = gate();
    const { batches, consumer } = record(
      topic,
      { maxSize: 1000, maxWaitMs: HOUR_MS },
      () => opened,
    );
    await until('a batch runs', () => batches[0]);
    expect((await readStats()).leased).toBeLessThanOrEqual(20);
    open();
    await until('three batches ran', () => batches[2]);
    await consumer.stop();
    expect(batches.map(({ length }) => length)).toEqual([16, 16, 16]);
  });
});

describe('each job of a batch', () => {
  const settleSome = ([acked, nacked, rejected, released]: Delivery[]): void => {
    void acked?.ack({ result: 'own' });
    void nacked?.nack({ reason: 'nacked' });
    void rejected?.reject('rejected');
    void released?.release({ delayMs: HOUR_MS });
  };
  const broken = new Error('broken');
  const partlyFailed = () => Promise.allSettled([Promise.resolve(), Promise.reject(broken)]);
  const circular: unknown[] = [];
  circular.push(circular);

  it.each<[string, () => unknown, string, number, string | undefined]>([
    ['returns a value', () => ['a', 'b'], 'completed', 0, undefined],
    ['throws', () => Promise.reject(broken), 'delayed', 1, 'broken'],
    ['returns an error', () => broken, 'delayed', 1, 'broken'],
    ['returns a rejected result', partlyFailed, 'delayed', 1, 'job.nack()'],
    [
      'returns a rejection without an error',
      () => Promise.allSettled([Promise.reject()]),
      'delayed',
      1,
      'job.nack()',
    ],
    ['returns results in chunks', async () => [await partlyFailed()], 'delayed', 1, 'broken'],
    [
      'returns a caught error',
      () => Promise.allSettled([Promise.resolve(broken)]),
      'delayed',
      1,
      'broken',
    ],
    ['returns errors', () => [1, broken], 'delayed', 1, 'job.nack()'],
    [
      'returns errors of another realm',
      (): unknown => runInNewContext('[new Error("far")]'),
      'delayed',
      1,
      'far',
    ],
    ['returns Reject in an array', () => [new Reject('Bad.')], 'delayed', 1, 'job.nack()'],
    ['returns Snooze in an array', () => [new Snooze(1)], 'delayed', 1, 'job.nack()'],
    [
      'returns fulfilled results',
      () => Promise.allSettled([Promise.resolve(null)]),
      'completed',
      0,
      undefined,
    ],
    [
      'returns rows that resemble rejections',
      () => [{ id: 1, status: 'rejected', reason: 'fraud' }, { status: 'rejected' }],
      'completed',
      0,
      undefined,
    ],
    ['returns an array that contains itself', () => circular, 'completed', 0, undefined],
    ['throws Reject', () => Promise.reject(new Reject('Bad.')), 'delayed', 1, 'call job.reject()'],
    ['returns Reject', () => new Reject('Bad.'), 'delayed', 1, 'call job.reject()'],
    [
      'throws RetryLater',
      () => Promise.reject(new RetryLater(HOUR_MS)),
      'delayed',
      1,
      'retry later',
    ],
    ['throws Snooze', () => Promise.reject(new Snooze(HOUR_MS)), 'delayed', 0, undefined],
    ['returns promises', () => [Promise.resolve()], 'dead', 0, 'Use Promise.all()'],
    ['returns a function', () => () => undefined, 'dead', 0, 'Call the function'],
  ])('keeps its own outcome if the handler %s', async (...row) => {
    const [, end, state, failures, reason] = row;
    const topic = await createTopic<number>([], { ...NO_RETRIES, retention: { maxMessages: 10 } });
    const receipts = await topic.publishMany(numbers(6).map((body) => ({ body })));
    const hooks: Record<number, unknown> = {};
    const { consumer } = record(
      topic,
      {
        onCompleted: ({ body }, result) => (hooks[body] = result ?? 'no result'),
        onFailed: ({ body }, error) => (hooks[body] = (error as Error).message),
      },
      (jobs) => {
        settleSome(jobs.splice(0));
        return end();
      },
    );
    await queue.idle();
    await consumer.stop();
    const stored = await Promise.all(receipts.map(({ id }) => topic.message(id)));
    expect(stored).toMatchObject([
      { state: 'completed', result: 'own' },
      { state: 'delayed', failures: 1 },
      { state: 'dead' },
      { state: 'delayed', failures: 0 },
      { state, failures },
      { state, failures },
    ]);
    expect(stored[5]?.result).toBeUndefined();
    const told = state === 'completed' ? 'no result' : reason;
    const { 4: rest = 'no hook', 5: last = 'no hook', ...own } = hooks;
    expect(own).toEqual({ 0: 'own', 1: 'nacked', 2: 'rejected' });
    expect([rest, last]).toEqual([expect.stringContaining(told ?? 'no hook'), rest]);
  });

  it('completes if the handler returns the promises of other settlements', async () => {
    record(await createTopic(numbers(5), NO_RETRIES), {}, (jobs) => [
      jobs[0]?.nack(),
      jobs[1]?.ack(),
      jobs[2]?.reject(),
    ]);
    await queue.idle();
    expect(await readStats()).toMatchObject({ acked: 3, delayed: 1, dead: 1 });
  });

  it('causes no report if the handler has settled it and returns its failure', async () => {
    const onError = jest.fn();
    record(await createTopic([0, 1], NO_RETRIES), { onError }, async (jobs) => {
      await Promise.all(jobs.map((job) => job.nack()));
      return partlyFailed();
    });
    await queue.idle();
    await client.close();
    expect(onError).not.toHaveBeenCalled();
  });

  it('reaches onError, but a failed batch causes only one warning', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const topic = await createTopic(numbers(6), NO_RETRIES);
    const told: number[] = [];
    const fail = () => Promise.reject(broken);
    const first = topic.consumeBatch(fail, {
      maxSize: 3,
      onError: (_, { body }) => told.push(body),
    });
    await queue.idle();
    await first.stop();
    await topic.publishMany(numbers(3).map((body) => ({ body })));
    topic.consumeBatch(fail);
    await queue.idle();
    expect(told).toEqual(numbers(6));
    expect(warn.mock.calls).toMatchObject([[expect.any(String), { code: 'RRMQ_HANDLER_FAILED' }]]);
  });

  it('may be settled already when an error is reported', async () => {
    const told: unknown[] = [];
    record(await createTopic([0, 1]), { onError: (error) => told.push(error) }, async (jobs) => {
      await Promise.all(jobs.map((job) => job.ack()));
      throw broken;
    });
    await until('the error is reported', () => told[0]);
    expect([told, (await readStats()).acked]).toEqual([[broken], 2]);
  });

  it.each([
    ['synchronous', z.string().transform(Number)],
    ['asynchronous', z.string().transform((text) => Promise.resolve(Number(text)))],
  ])('is validated alone by a schema that is %s', async (_, text) => {
    const plain = await createTopic<unknown>(['1', 2, 'throws', '4'], NO_RETRIES);
    const schema = {
      '~standard': {
        ...text['~standard'],
        validate: (body: unknown) => {
          if (body === 'throws') throw broken;
          return text['~standard'].validate(body);
        },
      },
    };
    const dead: unknown[] = [];
    const batches: number[][] = [];
    client.topic(plain.name, { schema }).consumeBatch((jobs) => batches.push(bodiesOf(jobs)), {
      ...QUIET,
      onDead: ({ body }) => dead.push(body),
    });
    await until('onDead is called', () => dead[0]);
    await queue.idle();
    expect([batches, dead]).toEqual([[[1, 4]], [2]]);
    expect(await readStats()).toMatchObject({ acked: 2, dead: 1, delayed: 1 });
  });

  it('has its own follow-up jobs, output and progress, and the types of its name', async () => {
    const definition = defineTopic('jobs', {
      jobs: { add: { schema: z.number() }, greet: { schema: z.string(), result: z.string() } },
      settings: { retention: { maxMessages: 10 } },
    });
    await client.topics.ensure([definition, 'next']);
    const topic = client.topic(definition);
    await topic.publish(1, { name: 'add' });
    const { id } = await topic.publish('ada', { name: 'greet' });
    topic.consumeBatch(async (jobs) => {
      for (const job of jobs) {
        if (job.name === 'add') job.publish('next', job.body.toFixed(1));
        else {
          job.emit('hello');
          void job.progress(50);
          true satisfies { result: number } extends Parameters<typeof job.ack>[0] ? false : true;
          await job.ack({ result: job.body.toUpperCase() });
        }
      }
    });
    expect(await topic.waitFor(id)).toBe('ADA');
    const output: unknown[] = [];
    for await (const { value } of topic.output(id)) output.push(value);
    const [next] = await client.topic('next').receive();
    expect([output, next?.body]).toEqual([['hello'], '1.0']);
  });

  it("has a span in its producer's trace, which ends with its own outcome", async () => {
    const exporter = new tracing.InMemorySpanExporter();
    const spanProcessors = [new tracing.SimpleSpanProcessor(exporter)];
    new tracing.NodeTracerProvider({ spanProcessors }).register();
    const topic = await createTopic<number>([], NO_RETRIES);
    for (const body of numbers(4)) await topic.publish(body);
    const active: unknown[] = [];
    record(topic, { maxSize: 3 }, ([first, second]) => {
      active.push(trace.getActiveSpan()?.spanContext().spanId);
      if (second === undefined) return;
      void first?.ack();
      void second.reject('rejected');
      throw broken;
    });
    await queue.idle();
    const named = (name: string) =>
      exporter.getFinishedSpans().filter((span) => span.name === name);
    const spans = named('process jobs');
    expect(spans.map((span) => span.parentSpanContext?.spanId)).toEqual(
      named('send jobs').map((span) => span.spanContext().spanId),
    );
    expect(spans.map(({ status }) => status)).toEqual([
      { code: SpanStatusCode.UNSET },
      { code: SpanStatusCode.ERROR, message: 'rejected' },
      { code: SpanStatusCode.ERROR, message: 'broken' },
      { code: SpanStatusCode.UNSET },
    ]);
    expect(active).toEqual([undefined, spans[3]?.spanContext().spanId]);
  });

  it('stays in its topic if the handler takes a callback', async () => {
    const topic = await createTopic([0, 1], NO_RETRIES);
    const handler = (_jobs: unknown, done?: () => void) => done?.();
    expect(() => topic.consumeBatch(handler, QUIET)).toThrow('declares a second parameter');
    expect(await readStats()).toMatchObject({ ready: 2 });
  });
});

describe('a bad job', () => {
  it.each([
    ['an error', new Error('bad')],
    ['Reject', new Reject('bad')],
  ])('that causes %s dies alone', async (_, error) => {
    const topic = await createTopic(numbers(50), { ...QUICK_RETRIES, maxFailures: 3 });
    const lastAttempts: number[] = [];
    record(topic, {}, (jobs) => {
      if (jobs.some((job) => job.isLastAttempt)) lastAttempts.push(jobs.length);
      if (bodiesOf(jobs).includes(17)) throw error;
    });
    await until('all jobs have ended', async () => {
      const { acked, dead } = await readStats();
      return acked + dead === 50;
    });
    expect(await readStats()).toMatchObject({ acked: 49, dead: 1 });
    expect(new Set(lastAttempts)).toEqual(new Set([1]));
  });

  it('does not wait for a batch on its last attempt', async () => {
    const topic = await createTopic([0, 1], { ...QUICK_RETRIES, maxFailures: 2 });
    const options = { maxSize: 2, maxWaitMs: HOUR_MS };
    const { batches } = record(topic, options, (jobs) => jobs.length > 1 && new Error('bad'));
    await until('both jobs are acked', async () => (await readStats()).acked === 2);
    expect(batches).toEqual([[0, 1], [0], [1]]);
  });

  it('is rejected at once if its batch has no other job', async () => {
    record(await createTopic([0]), {}, () => new Reject('bad'));
    await queue.idle();
    expect(await readStats()).toMatchObject({ dead: 1, delivered: 1 });
  });

  it('kills its whole batch if jobs have one attempt', async () => {
    const topic = await createTopic(numbers(5), { maxFailures: 1 });
    const { batches } = record(topic, {}, () => new Error('bad'));
    await queue.idle();
    expect([batches, (await readStats()).dead]).toEqual([[numbers(5)], 5]);
  });

  it.each([
    { maxFailures: 3 },
    { maxFailures: 1, maxCrashes: 2 },
    { maxFailures: 1, maxCrashes: 3 },
  ])('that crashes its process dies alone, with %o', async (settings) => {
    await createTopic(numbers(5), { ...QUICK_RETRIES, ...settings, leaseMs: 60_000 });
    const worker = `
        const crash = () => process.kill(process.pid, 'SIGKILL');
        topic.consumeBatch((jobs) => jobs.some(({ body }) => body === 2) && crash());
        setInterval(async () => {
          const { stats } = await connect('${queue.url}').topics.get('jobs');
          if (stats.acked + stats.dead === 5) process.exit();
        }, 200);`;
    await until('a worker ends normally', async () => {
      const { code } = await runWorker(worker);
      await queue.advance(60_000, { waitForConsumers: false });
      return code === 0;
    });
    expect(await readStats()).toMatchObject({ acked: 4, dead: 1 });
  });
});

describe.each([{}, { concurrency: 1000 }])('jobs that must run alone, with %o', (limits) => {
  const settings = { ...QUICK_RETRIES, ...limits, maxFailures: 2 };
  const options = { ...QUIET, maxSize: 20 };

  async function createFailedJobs(): Promise<Topic<number>> {
    const topic = await createTopic(numbers(20), settings);
    const jobs = await topic.receive({ max: 20 });
    await Promise.all(jobs.map((job) => job.nack()));
    return topic;
  }

  it('go to an idle worker instead of waiting for a busy one', async () => {
    const topic = await createFailedJobs();
    const finish = new AbortController();
    const busy = record(topic, options, () => once(finish.signal, 'abort'));
    await until('the first job runs', () => busy.batches.length === 1);
    const idle = record(topic, options);
    await until('the idle worker has run the others', () => idle.batches.length === 19);
    finish.abort();
  });

  it('are requested one at a time, and later jobs fill batches again', async () => {
    const topic = await createFailedJobs();
    const steps = [new AbortController(), new AbortController()];
    const { batches } = record(topic, options, async () => {
      const step = steps[batches.length - 1];
      if (step !== undefined) await once(step.signal, 'abort');
    });
    await until('the first job runs', () => batches.length === 1);
    await leased(1);
    await topic.publishMany(numbers(41).map((body) => ({ body })));
    steps[0]?.abort();
    await until('the second job runs', () => batches.length === 2);
    expect((await readStats()).delivered).toBe(20 + 20 + 1);
    steps[1]?.abort();
    await until('all jobs have run', () => batches.flat().length === 61);
    expect(batches.slice(20).map((batch) => batch.length)).toEqual([1, 20, 20]);
  });
});

describe.each([
  { rate: { limit: 3, burst: 3, periodMs: HOUR_MS } },
  { keys: { rate: { limit: 1, periodMs: HOUR_MS } } },
])('jobs behind one that must run alone, with %j', (limits) => {
  it('stay with their worker, because a second delivery would count toward the rate', async () => {
    const topic = await createTopic<number>([], { ...QUICK_RETRIES, maxFailures: 2 });
    await topic.publishMany(numbers(3).map((body) => ({ body, key: `key-${body}` })));
    const jobs = await topic.receive({ max: 3 });
    await Promise.all(jobs.map((job) => job.nack()));
    await client.topics.update('jobs', limits);
    // The handler must outlast the time after which a worker releases waiting jobs.
    const { batches } = record(topic, {}, () => delay(800));
    await until('all jobs have run', () => batches.length === 3);
    expect((await readStats()).delivered).toBe(3 + 3);
  });
});

describe('a running batch', () => {
  it('fails its unsettled jobs at the timeout, and frees its slot', async () => {
    const topic = await createTopic(numbers(4), NO_RETRIES);
    const signals: AbortSignal[] = [];
    record(topic, { maxSize: 3, jobTimeoutMs: 600_000 }, async (jobs) => {
      if (jobs.length === 1) return;
      signals.push(...jobs.map(({ signal }) => signal));
      await jobs[0]?.ack();
      await new Promise(() => undefined);
    });
    await queue.advance(600_000, { hangMs: 100 });
    await queue.idle();
    expect(signals.map(({ reason }) => (reason as Error).name)).toEqual(
      numbers(3).map(() => 'TimeoutError'),
    );
    expect(await readStats()).toMatchObject({ acked: 2, failed: 2 });
  });

  it('aborts only the signal of a canceled job', async () => {
    const topic = await createTopic(numbers(3));
    const aborted: boolean[] = [];
    record(topic, {}, async (jobs) => {
      const [, { id, signal }] = jobs as [Delivery, Delivery];
      await Promise.all([once(signal, 'abort'), topic.cancel(id)]);
      aborted.push(...jobs.map((job) => job.signal.aborted));
    });
    await until('the others are acked', async () => (await readStats()).acked === 2);
    expect(aborted).toEqual([false, true, false]);
  });

  it('is released at the timeout of stop', async () => {
    const topic = await createTopic(numbers(3));
    const { batches, consumer } = record(topic, {}, ([job]) => job && once(job.signal, 'abort'));
    await until('a batch runs', () => batches[0]);
    await consumer.stop({ timeoutMs: 0 });
    expect(await readStats()).toMatchObject({ ready: 3, failed: 0, acked: 0 });
  });

  it('can stop its own consumer', async () => {
    const topic = await createTopic(numbers(5));
    const consumer = topic.consumeBatch((): Promise<void> => consumer.stop(), { maxSize: 3 });
    await consumer.done;
    expect(await readStats()).toMatchObject({ ready: 2, acked: 3 });
  });
});

describe('a job that waits for its batch', () => {
  const WAITING = { maxSize: 3, maxWaitMs: HOUR_MS };

  it('leaves it when it is canceled, and another job takes its place', async () => {
    const topic = await createTopic([0]);
    const { batches } = record(topic, WAITING);
    const { id } = await topic.publish(1);
    await leased(2);
    await topic.cancel(id);
    await topic.publishMany([{ body: 2 }, { body: 3 }]);
    await queue.idle();
    expect(batches).toEqual([[0, 2, 3]]);
  });

  it('leaves it when it loses its lease, and runs once', async () => {
    const topic = await createTopic([0, 1], { leaseMs: 60_000 });
    const { batches } = record(topic, WAITING);
    await leased(2);
    await queue.advance(60_000, { waitForConsumers: false });
    await topic.publish(2);
    await queue.idle();
    expect(batches.map((batch) => batch.toSorted((a, b) => a - b))).toEqual([[0, 1, 2]]);
    expect(await readStats()).toMatchObject({ acked: 3, failed: 0 });
  });

  it.each([{}, { concurrency: 5 }])('starts it before its TTL ends, with %o', async (limits) => {
    const topic = await createTopic([0], limits);
    const { batches } = record(topic, WAITING);
    await leased(1);
    await topic.publish(1, { ttlMs: 4000 });
    await until('a batch runs', () => batches[0]);
    expect(batches).toEqual([[0, 1]]);
  });

  it('starts it shortly before its TTL ends on the clock of the queue', async () => {
    const topic = await createTopic([0]);
    await topic.publish(1, { ttlMs: 300_000 });
    await topic.publish(2, { ttlMs: 900_000 });
    const { batches } = record(topic, { maxWaitMs: 600_000 });
    await leased(3);
    await queue.advance(240_000);
    expect(batches).toEqual([]);
    await queue.advance(60_000);
    expect(batches).toEqual([[0, 1, 2]]);
  });

  it('leaves the later jobs of its key time to start before their TTL ends', async () => {
    const topic = await createTopic<number>([], { ttlMs: 60_000 });
    await topic.publishMany(numbers(15).map((body) => ({ body, key: 'key' })));
    const { batches } = record(topic, WAITING);
    await queue.advance(60_000);
    expect(batches.flat()).toEqual(numbers(15));
  });

  it('leaves it when its TTL ends behind a running batch', async () => {
    const topic = await createTopic([0, 1]);
    await topic.publishMany([{ body: 2, ttlMs: 3000 }, { body: 3 }]);
    const { opened, open } = gate();
    const { batches } = record(topic, { maxSize: 2, prefetch: 4 }, () => opened);
    await leased(4);
    await delay(3100);
    open();
    await queue.idle();
    expect(batches).toEqual([[0, 1], [3]]);
    expect(await readStats()).toMatchObject({ acked: 3, dead: 1 });
  });

  it.each([
    ['replace', 4],
    ['drop', 0],
  ] as const)('starts on time although its duplicates %s', async (mode, body) => {
    const topic = await createTopic<number>([]);
    const { batches } = record(topic, { maxWaitMs: 600_000 });
    for (const version of numbers(5)) {
      expect(batches).toEqual([]);
      const onDuplicate = mode === 'replace' ? mode : undefined;
      await topic.publish(version, { dedupId: 'page', dedupUntil: 'started', onDuplicate });
      await queue.advance(120_000);
    }
    expect(batches).toEqual([[body]]);
  });

  it('starts at once if the wait of a canceled job is over', async () => {
    const topic = await createTopic<number>([]);
    const { batches } = record(topic, { maxWaitMs: 600_000 });
    const { id } = await topic.publish(0);
    await leased(1);
    await topic.cancel(id);
    await queue.advance(600_000);
    await topic.publish(1);
    await until('a batch runs', () => batches[0]);
    expect(batches).toEqual([[1]]);
  });

  it.each(['stop', 'pause'] as const)('is released at once by %s', async (method) => {
    const { batches, consumer } = record(await createTopic([0, 1], { maxFailures: 1 }), WAITING);
    await leased(2);
    await consumer[method]();
    expect(await readStats()).toMatchObject({ ready: 2, failed: 0 });
    expect(batches).toEqual([]);
  });

  it.each([{}, { concurrency: 5 }])(
    'is released when its topic is paused, with %o',
    async (limits) => {
      const topic = await createTopic([0, 1], limits);
      const { batches } = record(topic, WAITING);
      await leased(2);
      await client.topics.pause('jobs');
      await leased(0);
      await topic.publish(2);
      expect([batches, await readStats()]).toMatchObject([[], { ready: 3, failed: 0 }]);
      await client.topics.resume('jobs');
      await queue.idle();
      expect(batches).toEqual([[0, 1, 2]]);
    },
  );

  it.each([
    [
      'a batch',
      (topic: Topic<number>, work: BatchHandler<number>) =>
        topic.consumeBatch(work, { maxSize: 2, prefetch: 6 }),
    ],
    [
      'a single job',
      (topic: Topic<number>, work: BatchHandler<number>) =>
        topic.consume((job) => work([job]), { prefetch: 6 }),
    ],
  ])('does not start behind %s once its topic is paused', async (_, consume) => {
    const { opened, open } = gate();
    const calls: number[][] = [];
    consume(await createTopic(numbers(6)), (jobs) => {
      calls.push(bodiesOf(jobs));
      return opened;
    });
    await leased(6);
    await client.topics.pause('jobs');
    await delay(600);
    open();
    await leased(0);
    expect(calls).toHaveLength(1);
    await client.topics.resume('jobs');
    await queue.idle();
    expect(calls.flat()).toEqual(numbers(6));
  });

  it('keeps its turn under a rate when another key is paused', async () => {
    const rate = { limit: 1, periodMs: 24 * HOUR_MS };
    const topic = await createTopic<string>([], { keys: { rate } });
    await topic.publishMany(['a', 'b', 'c'].map((key) => ({ body: key, key })));
    const { batches } = record(topic, { ...WAITING, maxSize: 10 });
    await leased(3);
    await client.topics.pause('jobs', { key: 'b' });
    await queue.advance(WAITING.maxWaitMs);
    await leased(0);
    expect([batches, await readStats()]).toMatchObject([[['a', 'c']], { ready: 1, delivered: 3 }]);
  });

  it('does not start if its topic was paused while the process was blocked', async () => {
    const sdk = new URL('../../dist/index.js', import.meta.url).href;
    const operator = `
      const client = (await import('${sdk}')).connect('${queue.url}');
      await client.topic('jobs').publish(1);
      while ((await client.topics.get('jobs')).stats.leased < 2);
      await client.topics.pause('jobs');
      await new Promise((resolve) => setTimeout(resolve, 1000));`;
    const { batches } = record(await createTopic([0]), { concurrency: 2 }, async ([job]) => {
      // The request for the free slot must be in flight, so that its response goes unread.
      await delay(500);
      if (job?.body === 0)
        execFileSync(process.execPath, ['--input-type=module', '-e', operator], {
          timeout: 30_000,
        });
    });
    await until('the first job is acked', async () => (await readStats()).acked > 0);
    await leased(0);
    expect([batches, await readStats()]).toMatchObject([[[0]], { ready: 1, delivered: 2 }]);
  });

  it('runs after resume', async () => {
    const topic = await createTopic([0, 1]);
    const { batches, consumer } = record(topic, WAITING);
    await leased(2);
    await consumer.pause();
    await topic.publish(2);
    consumer.resume();
    await queue.idle();
    expect(batches).toEqual([[0, 1, 2]]);
  });

  it('runs at once on stop if it has counted toward a limit', async () => {
    const { batches, consumer } = record(await createTopic([0, 1], { concurrency: 5 }), WAITING);
    await leased(2);
    await consumer.stop();
    expect([batches, (await readStats()).acked]).toEqual([[[0, 1]], 2]);
  });

  it('counts no failure after a crash, even if its lease was extended', async () => {
    await createTopic([0, 1], { maxFailures: 1, leaseMs: 1000 });
    await runWorker(`
      topic.consumeBatch(() => {}, ${JSON.stringify(WAITING)});
      setTimeout(() => process.kill(process.pid, 'SIGKILL'), 2500);`);
    await leased(0);
    const { delivered, ...stats } = await readStats();
    expect(stats).toMatchObject({ ready: 2, failed: 0, dead: 0 });
    expect(delivered).toBeGreaterThanOrEqual(2);
  });
});

describe('the limits of a topic', () => {
  it('keep a key out of a batch that already has it', async () => {
    const topic = await createTopic<number>([]);
    await topic.publishMany(numbers(12).map((body) => ({ body, key: `key ${body % 3}` })));
    const { batches } = record(topic, { concurrency: 2 });
    await queue.idle();
    for (const batch of batches)
      expect(new Set(batch.map((body) => body % 3)).size).toBe(batch.length);
    expect(batches.flat().filter((body) => body % 3 === 1)).toEqual([1, 4, 7, 10]);
  });

  it('bound the running jobs of all batches', async () => {
    let [running, most] = [0, 0];
    record(
      await createTopic(numbers(40), { concurrency: 4 }),
      { maxSize: 3, concurrency: 3 },
      async (jobs) => {
        most = Math.max(most, (running += jobs.length));
        await new Promise((resolve) => void setTimeout(resolve, 5));
        running -= jobs.length;
      },
    );
    await queue.idle();
    expect([most, (await readStats()).acked]).toEqual([4, 40]);
  });

  it('leave later jobs to an idle worker once a partial batch has started', async () => {
    const topic = await createTopic([0], { rate: { limit: 100, burst: 100, periodMs: HOUR_MS } });
    const finish = new AbortController();
    const finished = once(finish.signal, 'abort');
    using proxy = new TestProxy(queue.url);
    const waits: number[] = [];
    let openPolls = 0;
    proxy.intercept = async ({ path, body, forward, respond }) => {
      if (!path.endsWith('/receive')) return respond(await forward());
      waits.push((JSON.parse(String(body)) as { waitMs: number }).waitMs);
      openPolls += 1;
      await respond(await forward());
      openPolls -= 1;
    };
    await proxy.listen();
    await using proxied = connect(proxy.url);
    const busy = record(proxied.topic<number>('jobs'), { maxWaitMs: 400 }, () => finished);
    try {
      // The server starts a wait when the request arrives, so the last poll can outlast the batch's wait by that latency.
      await until('the partial batch runs', () => busy.batches.length === 1 && openPolls === 0);
      expect(Math.max(...waits.slice(1))).toBeLessThanOrEqual(400);
      await topic.publishMany(numbers(5).map((body) => ({ body })));
      const idle = record(topic, {});
      await until('the idle worker has run the others', () => idle.batches.flat().length === 5);
    } finally {
      finish.abort();
    }
    expect((await readStats()).delivered).toBe(1 + 5);
  });

  it('do not stop a worker that is blocked until its partial batch is overdue', async () => {
    const topic = await createTopic([0], { concurrency: 5 });
    const { batches, consumer } = record(topic, { maxWaitMs: 400 });
    await leased(1);
    // The last poll must be in flight, so that it ends while the lease is being confirmed.
    await delay(100);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
    await Promise.race([consumer.done, until('the batch runs', () => batches.length === 1)]);
    await consumer.stop();
    await expect(consumer.done).resolves.toBeUndefined();
  });

  it('bound the rate', async () => {
    const topic = await createTopic(numbers(40), { rate: { limit: 5, periodMs: HOUR_MS } });
    const { batches } = record(topic, { maxWaitMs: 600_000 });
    await queue.advance(2 * HOUR_MS);
    expect(batches.flat().length).toBeGreaterThan(5);
    expect(batches.flat().length).toBeLessThanOrEqual(10);
  });
});

describe('consumeBatch', () => {
  it.each<[unknown, string]>([
    [{ maxSize: 0 }, 'maxSize must be an integer from 1 to 1000'],
    [{ maxSize: 1001 }, 'maxSize must be an integer from 1 to 1000'],
    [{ maxSize: '5' }, 'but it is the string "5"'],
    [{ batch: 5 }, 'Use maxSize'],
    [{ maxWaitMs: -1 }, 'maxWaitMs must be an integer from 0 to 3600000'],
    [{ maxWaitMs: Infinity }, 'maxWaitMs must be an integer'],
    [
      { maxSize: 500, concurrency: 21 },
      'With a maxSize of 500, concurrency must be an integer from 1 to 20',
    ],
    [{ batchSize: 5 }, 'Use maxSize'],
    [{ maxWait: 5 }, 'Did you mean "maxWaitMs"'],
    [{ middleware: [] }, 'Wrap the batch handler instead'],
    [{ stepPolicy: {} }, 'Durable steps do not work in a batch'],
    [{ onFailed: true }, 'onFailed must be a function'],
    [500, 'expects an object with options'],
  ])('refuses the options %j', (options, text) => {
    const topic = client.topic('jobs');
    expect(() => topic.consumeBatch(() => undefined, options as BatchOptions)).toThrow(text);
  });

  it.each(['batch', 'batchSize', 'maxSize', 'maxWaitMs'])('is named if consume gets %s', (name) => {
    const start = () => client.topic('jobs').consume(() => undefined, { [name]: 5 });
    expect(start).toThrow('call topic.consumeBatch()');
  });

  it('refuses a handler that is not a function', () => {
    const handlers: object = { welcome: () => undefined };
    const start = () => client.topic('jobs').consumeBatch(handlers as BatchHandler<unknown>);
    expect(start).toThrow('expects a function');
  });

  it('refuses durable steps', async () => {
    const told: unknown[] = [];
    const work = jest.fn();
    const topic = await createTopic([0], NO_RETRIES);
    record(topic, { onError: (error) => told.push(error) }, ([job]) => job?.step('work', work));
    await queue.idle();
    expect(told).toMatchObject([
      { message: expect.stringContaining('do not work in consumeBatch()') },
    ]);
    expect(work).not.toHaveBeenCalled();
  });
});
