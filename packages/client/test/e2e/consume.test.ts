import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  connect,
  type Delivery,
  Reject,
  RetryLater,
  type RequestReport,
  type RrmqClient,
  Snooze,
  type Topic,
  type TopicSettings,
} from '@rrmq/client';
import { runModule } from '@rrmq/test-support/run-module';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

const BUILT_SDK = new URL('../../dist/index.js', import.meta.url).href;

/** All tests in this file share one node, and each uses a separate topic. */
let cluster: TestCluster;
let client: RrmqClient;
const requests: RequestReport[] = [];

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  client = connect(cluster.urls, { onRequest: (report) => requests.push(report) });
});

afterAll(async () => {
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

let topics = 0;

async function topicOf<Body>(
  bodies: readonly Body[],
  settings: TopicSettings = {},
): Promise<Topic<Body>> {
  const name = `t${++topics}`;
  await client.topics.create(name, settings);
  const topic = client.topic<Body>(name);
  await topic.publishMany(bodies.map((body) => ({ body })));
  return topic;
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, number) => number);

async function statsOf(
  topic: Topic,
): Promise<Record<'ready' | 'leased' | 'acked' | 'failed', number>> {
  return (await client.topics.get(topic.name)).stats;
}

/** Returns a promise that blocks handlers until `open` is called. */
function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open: () => open() };
}

describe('a for-await consumer', () => {
  it('receives existing and new messages in order, and releases prefetched ones on exit', async () => {
    const topic = await topicOf(numbers(10));
    const seen: number[] = [];
    for await (const delivery of topic.consume({ prefetch: 20 })) {
      seen.push(delivery.body);
      await delivery.ack();
      if (seen.length === 10) void topic.publishMany(numbers(5).map((body) => ({ body })));
      if (seen.length === 12) break;
    }
    expect(seen).toEqual([...numbers(10), 0, 1]);
    expect(await statsOf(topic)).toMatchObject({ ready: 3, leased: 0, acked: 12 });
    const rest = await topic.receive({ max: 10, waitMs: 0 });
    expect(rest.map(({ failures }) => failures)).toEqual([0, 0, 0]);
  });

  it('batches and confirms acks that are not awaited', async () => {
    const topic = await topicOf(numbers(1000));
    requests.length = 0;
    let seen = 0;
    for await (const delivery of topic.consume()) {
      void delivery.ack();
      if (++seen === 1000) break;
    }
    expect(await statsOf(topic)).toMatchObject({ ready: 0, leased: 0, acked: 1000 });
    expect(requests.length).toBeLessThan(100);
  });

  it.each([
    ['its signal', (controller: AbortController) => controller.abort()],
    ['stop', (_: AbortController, stop: () => Promise<void>) => void stop()],
  ])('ends without an error when stopped via %s', async (_name, end) => {
    const topic = await topicOf(['a']);
    const controller = new AbortController();
    const consumer = topic.consume({ signal: controller.signal });
    const seen: string[] = [];
    for await (const delivery of consumer) {
      seen.push(delivery.body);
      await delivery.ack();
      setImmediate(() => end(controller, () => consumer.stop()));
    }
    expect(seen).toEqual(['a']);
  });

  it('throws errors that are not retryable', async () => {
    const loop = async (): Promise<void> => {
      for await (const _ of client.topic('nowhere').consume()) throw new Error('a message');
    };
    await expect(loop()).rejects.toMatchObject({ code: 'unknown-topic' });
  });
});

describe('a handler', () => {
  it('acks by resolving, and controls retries through the error it throws', async () => {
    const topic = await topicOf(['good', 'later', 'never', 'bad'], {
      maxFailures: 2,
      backoff: { initialMs: 10, maxMs: 10 },
    });
    const errors: unknown[] = [];
    const seen: string[] = [];
    const handler = async ({ body, failures }: { body: string; failures: number }) => {
      seen.push(`${body} ${failures}`);
      await Promise.resolve();
      if (body === 'later' && failures === 0) throw new RetryLater(10, 'not yet');
      if (body === 'never') throw new Reject('no such customer');
      if (body === 'bad') throw new Error('it broke');
    };
    const consumer = topic.consume(handler, { onError: (error) => errors.push(error) });
    await until('all are settled', async () => {
      const { stats } = await client.topics.get(topic.name);
      return stats.acked === 2 && stats.dead === 2;
    });
    await consumer.stop();
    expect(seen.toSorted()).toEqual(['bad 0', 'bad 1', 'good 0', 'later 0', 'later 1', 'never 0']);
    expect(errors).toMatchObject([{ message: 'it broke' }, { message: 'it broke' }]);
    const reasons: string[] = [];
    for await (const { history } of topic.peek({ state: 'dead' })) {
      reasons.push(history.map(({ reason }) => reason.split('\n')[0]).join(', '));
    }
    expect(reasons.toSorted()).toEqual(['Error: it broke, Error: it broke', 'no such customer']);
  });

  it('runs up to the configured concurrency, and stop waits for running handlers', async () => {
    const topic = await topicOf(numbers(20));
    const { opened, open } = gate();
    let atWork = 0;
    const handler = async (): Promise<void> => {
      atWork++;
      await opened;
    };
    const consumer = topic.consume(handler, { concurrency: 3, prefetch: 5 });
    await until('three are at work', () => atWork === 3);
    const stopped = consumer.stop();
    await until('the others are given back', async () => (await statsOf(topic)).ready === 17);
    open();
    await stopped;
    await consumer.done;
    expect(atWork).toBe(3);
    expect(await statsOf(topic)).toMatchObject({ ready: 17, leased: 0, acked: 3 });
  });

  it('keeps its lease while it runs for much longer than leaseMs', async () => {
    const topic = await topicOf(['slow']);
    const { opened, open } = gate();
    const seen: number[] = [];
    const handler = async ({ deliveries }: { deliveries: number }): Promise<void> => {
      seen.push(deliveries);
      await opened;
    };
    await using consumer = topic.consume(handler, { leaseMs: 4000, concurrency: 2 });
    setTimeout(open, 8000);
    await opened;
    await consumer.stop();
    expect(seen).toEqual([1]);
    expect(await statsOf(topic)).toMatchObject({ leased: 0, acked: 1 });
  });

  it('can settle the message explicitly', async () => {
    const topic = await topicOf(['a', 'b']);
    const handler = async (delivery: { body: string; reject(reason: string): Promise<void> }) => {
      if (delivery.body === 'a') await delivery.reject('by hand');
    };
    await using consumer = topic.consume(handler);
    await until('both are settled', async () => {
      const { stats } = await client.topics.get(topic.name);
      return stats.acked === 1 && stats.dead === 1;
    });
    await consumer.stop();
  });

  it('on an unknown topic fails with an error that says what to do', async () => {
    const { done } = client.topic('nowhere').consume(() => undefined);
    await expect(done).rejects.toMatchObject({
      code: 'unknown-topic',
      message: expect.stringContaining('client.topics.ensure'),
    });
  });
});

/** Resolves when the topic's statistics include the given values. */
async function untilStats(topic: Topic, wanted: Record<string, number>): Promise<void> {
  await until(JSON.stringify(wanted), async () => {
    const stats: Record<string, unknown> = await statsOf(topic);
    return Object.entries(wanted).every(([name, count]) => stats[name] === count);
  });
}

/** Returns a handler that records its deliveries and never finishes. */
function hanging<Body>(): { seen: Delivery<Body>[]; handler: (each: Delivery<Body>) => unknown } {
  const seen: Delivery<Body>[] = [];
  return { seen, handler: (delivery) => new Promise(() => seen.push(delivery)) };
}

describe('a failure', () => {
  it('keeps its stack trace and cause in the history', async () => {
    const topic = await topicOf(['a'], { maxFailures: 1 });
    function renderInvoice(): never {
      const error = new TypeError('no customer', { cause: 'the row is missing' });
      // Jest's stack frames are long, and only the first one matters here.
      throw Object.assign(error, { stack: error.stack?.split('\n', 2).join('\n') });
    }
    await using _ = topic.consume(renderInvoice, { onError: () => undefined });
    await untilStats(topic, { dead: 1 });
    const reasons: unknown[] = [];
    for await (const { history } of topic.peek({ state: 'dead' })) reasons.push(history[0]?.reason);
    const expected =
      /^TypeError: no customer\n +at .*renderInvoice.*\nCaused by: the row is missing$/;
    expect(reasons).toEqual([expect.stringMatching(expected)]);
  });

  it('is recorded for each of many messages whose reasons exceed the size of one request', async () => {
    const topic = await topicOf(numbers(400));
    const reason = '\u0001'.repeat(100_000);
    const deliveries = await topic.receive({ max: 400 });
    await Promise.all(deliveries.map((delivery) => delivery.reject(reason)));
    expect(await statsOf(topic)).toMatchObject({ dead: 400 });
  });
});

describe('jobTimeoutMs', () => {
  it('aborts the signal, fails the attempt and frees the slot of a hung handler', async () => {
    const topic = await topicOf(['a', 'b'], { maxFailures: 2, backoff: { initialMs: 0 } });
    const { seen, handler } = hanging<string>();
    const errors: unknown[] = [];
    const onError = (error: unknown): number => errors.push(error);
    await using _ = topic.consume(handler, { jobTimeoutMs: 20, onError });
    await untilStats(topic, { dead: 2 });
    const attempts = seen.map(({ body, attempt }) => `${body} ${attempt}`);
    expect(attempts.toSorted()).toEqual(['a 1', 'a 2', 'b 1', 'b 2']);
    expect(seen.map(({ signal }): unknown => signal.reason)).toEqual(errors);
    expect(errors).toMatchObject(numbers(4).map(() => ({ name: 'TimeoutError' })));
  });
});

describe('stop with a timeout', () => {
  it('aborts and releases running jobs, even after an earlier stop without a timeout', async () => {
    const topic = await topicOf(['returns when aborted', 'hangs']);
    const signals: AbortSignal[] = [];
    const handler = ({ body, signal }: Delivery<string>): Promise<unknown> =>
      new Promise((resolve) => {
        signals.push(signal);
        if (body !== 'hangs') signal.addEventListener('abort', resolve);
      });
    const consumer = topic.consume(handler, { concurrency: 2 });
    await until('both run', () => signals[1]);
    await Promise.all([consumer.stop(), consumer.stop({ timeoutMs: 10 })]);
    expect(signals.map(({ reason }): unknown => reason)).toMatchObject([
      { code: 'aborted' },
      { code: 'aborted' },
    ]);
    expect(await statsOf(topic)).toMatchObject({ ready: 2, acked: 0, failed: 0 });
  });
});

describe('a lease that is no longer extended', () => {
  it('aborts the signal of a delivery that outlives its loop', async () => {
    const topic = await topicOf(['a'], { leaseMs: 1000 });
    let kept: Delivery | undefined;
    for await (kept of topic.consume()) break;
    expect(await until('the abort', (): unknown => kept?.signal.reason)).toMatchObject({
      code: 'lease-lost',
    });
  });

  it('aborts the signal of a handler that exceeds extendForMs, and counts a failure', async () => {
    const topic = await topicOf(['a'], { leaseMs: 1000, maxFailures: 1 });
    const handler = ({ signal }: Delivery): Promise<unknown> =>
      new Promise((resolve) => signal.addEventListener('abort', resolve));
    await using _ = topic.consume(handler, { extendForMs: 0, onError: () => undefined });
    await untilStats(topic, { dead: 1 });
    expect(await statsOf(topic)).toMatchObject({ acked: 0, failed: 1 });
  });
});

describe('a prefetched message', () => {
  it.each<[string, { ttlMs?: number }, (topic: Topic, id: string) => Promise<unknown>]>([
    ['was canceled', {}, (topic, id) => topic.cancel(id)],
    ['has expired', { ttlMs: 1000 }, () => Promise.resolve()],
  ])('does not start if it %s while it waited', async (_, fields, remove) => {
    const topic = await topicOf(['first']);
    const { opened, open } = gate();
    const seen: string[] = [];
    const handler = async ({ body }: Delivery<string>): Promise<void> => {
      seen.push(body);
      await opened;
    };
    await using consumer = topic.consume(handler, { prefetch: 10 });
    await until('the first job', () => seen[0]);
    const [gone] = await topic.publishMany([{ body: 'gone', ...fields }, { body: 'last' }]);
    await untilStats(topic, { ready: 0 });
    await remove(topic, gone?.id ?? '');
    // The documented delay for noticing a cancellation is at most half a second.
    setTimeout(open, fields.ttlMs ?? 550);
    await untilStats(topic, { acked: 2, leased: 0 });
    await consumer.stop();
    expect(seen).toEqual(['first', 'last']);
  });

  it.each(['snooze', 'release'])('does not start after a %s has paused its key', async (how) => {
    const topic = await topicOf<number>([], { keys: { concurrency: null } });
    await topic.publishMany(numbers(500).map((body) => ({ body, key: 'acme' })));
    let started = 0;
    const handler = (job: Delivery<number>): void => {
      if (++started <= 10) return;
      if (how === 'snooze') throw new Snooze(60_000, { scope: 'key' });
      void job.release({ delayMs: 60_000, scope: 'key' });
    };
    await using consumer = topic.consume(handler, { concurrency: 2, prefetch: 200 });
    await untilStats(topic, { acked: 10, ready: 490 });
    await consumer.stop();
    // Each response that was already on its way starts one more job.
    expect(started).toBeLessThan(20);
  });
});

describe('a topic with limits', () => {
  const rate = { limit: 4, periodMs: 86_400_000, burst: 4 };

  it.each<TopicSettings>([
    { concurrency: 4, keys: { concurrency: null } },
    { rate, keys: { concurrency: null } },
    { keys: { concurrency: 4 } },
    { keys: { concurrency: null, rate } },
  ])('shares %j among the idle handlers, even if the limit is new', async (limits) => {
    const topic = await topicOf<number>([]);
    const { seen, handler } = hanging<number>();
    requests.length = 0;
    const consumers = [1, 3].map((concurrency) =>
      topic.consume(handler, { concurrency, prefetch: 50 }),
    );
    await until('both poll', () => requests.filter(({ call }) => call === 'receive')[1]);
    await client.topics.update(topic.name, limits);
    await topic.publishMany(numbers(10).map((body) => ({ body, key: 'acme' })));
    try {
      await until('four jobs run', () => seen[3]);
      expect(await statsOf(topic)).toMatchObject({ leased: 4, delivered: 4 });
    } finally {
      await Promise.all(consumers.map((consumer) => consumer.stop({ timeoutMs: 0 })));
    }
  });
});

describe('a message that blocks or crashes its consumer', () => {
  it('stays leased while the handler blocks the event loop for longer than leaseMs', async () => {
    const topic = await topicOf(['long'], { leaseMs: 2500 });
    const told: unknown[] = [];
    let handled = 0;
    const compute = (): void => {
      handled += 1;
      for (const endMs = performance.now() + 3000; performance.now() < endMs;);
    };
    const consumer = topic.consume(compute, { onError: (error) => told.push(error) });
    await until('it is acked', async () => (await statsOf(topic)).acked === 1);
    await consumer.stop();
    expect([handled, told]).toEqual([1, []]);
  });

  it.each([{}, { extendForMs: Infinity }])(
    'is redelivered once the process has been blocked for jobTimeoutMs, with %o',
    async (options) => {
      const [timed, untimed] = [await topicOf([1], { leaseMs: 2500 }), await topicOf([1])];
      using folder = new TempFolder();
      const [file, thaw] = [folder.file('worker.mjs'), folder.file('thaw')];
      writeFileSync(
        file,
        `import { existsSync } from 'node:fs';
         import { connect } from ${JSON.stringify(BUILT_SDK)};
         const client = connect(${JSON.stringify(cluster.urls)});
         const freeze = () => {
           while (!existsSync(${JSON.stringify(thaw)}))
             Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
           process.exit();
         };
         client.topic('${untimed.name}').consume(() => {
           client.topic('${timed.name}').consume(freeze, { ...${inspect(options)}, jobTimeoutMs: 3000 });
           return new Promise(() => {});
         }, { leaseMs: 2500 });`,
      );
      const ran = runModule(file);
      try {
        await until('the lease expires', async () => (await statsOf(timed)).failed > 0);
        // The same thread still extends the leases of a consumer without a timeout.
        expect(await statsOf(untimed)).toMatchObject({ leased: 1, failed: 0 });
      } finally {
        writeFileSync(thaw, '');
      }
      const warning = `^.RRMQ_BLOCKED_TOO_LONG.* "${timed.name}" .*jobTimeoutMs: 3000.*\n$`;
      expect(await ran).toEqual({ code: 0, output: expect.stringMatching(warning) });
    },
  );

  it('is reported with the name of the timeout if the blocked handler returns too late', async () => {
    const topic = await topicOf([1], { leaseMs: 1000, maxFailures: 2 });
    using folder = new TempFolder();
    const [file, thaw] = [folder.file('worker.mjs'), folder.file('thaw')];
    writeFileSync(
      file,
      `import { existsSync } from 'node:fs';
       import { connect } from ${JSON.stringify(BUILT_SDK)};
       const freeze = () => {
         while (!existsSync(${JSON.stringify(thaw)}))
           Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
       };
       const onError = (error) => (console.log(error.code, error.message), process.exit());
       connect(${JSON.stringify(cluster.urls)}).topic('${topic.name}').consume(freeze, { jobTimeoutMs: 500, onError });`,
    );
    const ran = runModule(file);
    try {
      await until('the lease expires', async () => (await statsOf(topic)).failed > 0);
      // Another worker takes the job, so a late ack no longer counts.
      await until('the job is redelivered', async () => (await topic.receive()).length > 0);
    } finally {
      writeFileSync(thaw, '');
    }
    expect((await ran).output).toMatch(/^lease-lost .*jobTimeoutMs: 500/m);
  });

  it.each([
    ['from its start', 'client', '', '{ jobTimeoutMs: 60000 }'],
    ['after an await, on another client', 'connect(urls)', 'await delay(1);', '{}'],
  ])('does not cost another consumer its job if it blocks %s', async (_, owner, wait, options) => {
    const settings = { leaseMs: 2500, maxFailures: 1 };
    const [mails, reports] = [await topicOf([1], settings), await topicOf([1], settings)];
    using folder = new TempFolder();
    const file = folder.file('worker.mjs');
    writeFileSync(
      file,
      `import { setTimeout as delay } from 'node:timers/promises';
       import { connect } from ${JSON.stringify(BUILT_SDK)};
       const urls = ${JSON.stringify(cluster.urls)};
       const client = connect(urls);
       let hasStarted, hasRendered;
       const reports = ${owner}.topic('${reports.name}').consume(async () => {
         while (!hasStarted) await delay(10);
         ${wait}
         Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6000);
         hasRendered = true;
       }, ${options});
       await reports.pause();
       const mails = client.topic('${mails.name}').consume(async () => {
         hasStarted = true;
         reports.resume();
         while (!hasRendered) await delay(10);
         await delay(10);
         Promise.all([mails.stop(), reports.stop()]).then(() => process.exit());
       }, { jobTimeoutMs: 2000 });`,
    );
    expect(await runModule(file)).toEqual({ code: 0, output: '' });
    for (const topic of [mails, reports])
      expect(await statsOf(topic)).toMatchObject({ acked: 1, failed: 0 });
  });

  it('times out after blocking from its start, although another consumer has a job', async () => {
    const [mails, reports] = [await topicOf([1]), await topicOf([1], { maxFailures: 1 })];
    const outcomes: unknown[] = [];
    let hasStarted = false;
    const sender = mails.consume(async () => {
      hasStarted = true;
      await until('the report has ended', () => outcomes.length > 0);
    });
    await until('the mail has started', () => hasStarted);
    const renderer = reports.consume(
      async () => {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
        await delay(100);
      },
      {
        jobTimeoutMs: 800,
        onError: (error) => void outcomes.push(error),
        onCompleted: () => outcomes.push('completed'),
      },
    );
    await until('the report has ended', () => outcomes.length > 0);
    await Promise.all([sender.stop(), renderer.stop()]);
    expect(outcomes).toMatchObject([{ name: 'TimeoutError' }]);
  });

  it.each(['consume', 'consumeBatch'])(
    'keeps its lease if several handlers of %s block in a row, each within jobTimeoutMs',
    async (method) => {
      // Jobs on their last attempt are announced together, and then start without a pause.
      const topic = await topicOf(numbers(10), { leaseMs: 2500, maxFailures: 1 });
      const block = async (): Promise<void> => {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
        await Promise.resolve();
      };
      const options = { concurrency: 10, jobTimeoutMs: 1500, onError: (): void => undefined };
      await using _ =
        method === 'consume'
          ? topic.consume(block, options)
          : topic.consumeBatch(block, { ...options, maxSize: 1 });
      await until('all jobs have ended', async () => {
        const { acked, failed } = await statsOf(topic);
        return acked + failed === 10;
      });
      expect(await statsOf(topic)).toMatchObject({ acked: 10, failed: 0 });
    },
  );

  it('causes one warning if the lease thread cannot start', async () => {
    const { name } = await topicOf([1, 2]);
    using folder = new TempFolder();
    const file = folder.file('worker.mjs');
    writeFileSync(
      file,
      `import { connect } from ${JSON.stringify(BUILT_SDK)};
       for (const client of [1, 2].map(() => connect(${JSON.stringify(cluster.urls)}))) {
         for await (const job of client.topic('${name}').consume()) {
           await job.ack();
           break;
         }
         await client.close();
       }`,
    );
    const has = (flag: string): boolean => process.allowedNodeEnvironmentFlags.has(flag);
    const { code, output } = await runModule(file, [
      has('--permission') ? '--permission' : '--experimental-permission',
      '--allow-fs-read=*',
      ...['--allow-net'].filter(has),
    ]);
    expect([code, output.match(/RRMQ_\w+/g)]).toEqual([0, ['RRMQ_NO_LEASE_THREAD']]);
  });

  it('is the only failure when the process dies, and prefetched messages are requeued', async () => {
    const { name } = await topicOf(['bad', ...numbers(9)], { leaseMs: 1000, maxFailures: 1 });
    using folder = new TempFolder();
    const file = folder.file('worker.mjs');
    writeFileSync(
      file,
      `import { connect } from ${JSON.stringify(BUILT_SDK)};
       const kill = () => process.kill(process.pid, 'SIGKILL');
       connect(${JSON.stringify(cluster.urls)}).topic('${name}').consume(kill, { prefetch: 10 });`,
    );
    await runModule(file);
    const stats = await until('nothing is leased', async () => {
      const found = await statsOf(client.topic(name));
      return found.leased === 0 ? found : undefined;
    });
    expect(stats).toMatchObject({ ready: 9, dead: 1, failed: 1 });
  });
});

describe('close', () => {
  it('stops consumers and waits for their handlers to finish', async () => {
    const topic = await topicOf(numbers(100));
    const own = connect(cluster.urls);
    let handled = 0;
    own.topic(topic.name).consume(() => handled++, { concurrency: 10 });
    await until('some are handled', () => handled > 0);
    await own.close();
    const { ready, leased, acked } = await statsOf(topic);
    expect({ ready, leased, acked }).toEqual({ ready: 100 - handled, leased: 0, acked: handled });
  });
});

describe('trace context', () => {
  it('is propagated from the producer to the consumer', async () => {
    const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
    await using traced = connect(cluster.urls, { traceContext: () => ({ traceparent }) });
    const { name } = await topicOf([]);
    await traced.topic(name).publish('a', { attributes: { own: 'b' } });
    await traced.topic(name).publishMany([{ body: 'c' }]);
    const deliveries = await traced.topic(name).receive({ max: 2 });
    expect(deliveries.map(({ attributes }) => attributes)).toEqual([
      { traceparent, own: 'b' },
      { traceparent },
    ]);
  });
});
