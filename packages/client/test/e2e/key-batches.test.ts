import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  type BatchHandler,
  type BatchOptions,
  type Delivery,
  Reject,
  type RrmqClient,
  Snooze,
  type Topic,
  type TopicSettings,
  connect,
} from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';

const HOUR_MS = 3_600_000;
const QUICK_RETRIES = { backoff: { initialMs: 0, maxMs: 0 } };
const FOUR = 'a1 a2 a3 a4';

type Jobs = Delivery<string>[];

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeEach(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});

afterEach(async () => {
  await client.close();
  await queue.close();
});

const idle = () => queue.idle({ timeoutMs: PATIENCE_MS });
const readStats = async () => (await client.topics.get('jobs')).stats;

/** Publishes a job for each word. Its first letter is the key, and a hyphen stands for none. */
async function publish(words: string): Promise<string[]> {
  const jobs = words
    .split(' ')
    .map((body) => ({ body, ...(!body.startsWith('-') && { key: body.charAt(0) }) }));
  return (await client.topic('jobs').publishMany(jobs)).map(({ id }) => id);
}

async function createTopic(words: string, settings: TopicSettings = {}): Promise<Topic<string>> {
  await client.topics.create('jobs', { ...QUICK_RETRIES, ...settings });
  if (words !== '') await publish(words);
  return client.topic<string>('jobs');
}

/** Starts a consumer that lists each batch, with a `!` for each failure. `first` handles the first batch. */
function record(
  topic: Topic<string>,
  first?: BatchHandler<string>,
  options: BatchOptions<string> = {},
) {
  const batches: string[] = [];
  const consumer = topic.consumeBatch(
    (jobs) => {
      batches.push(jobs.map(({ body, failures }) => body + '!'.repeat(failures)).join(' '));
      return batches.length === 1 ? first?.(jobs) : undefined;
    },
    { byKey: true, onError: () => undefined, ...options },
  );
  return { batches, consumer };
}

describe('a batch by key', () => {
  it.each([
    [1, 0],
    [3, 0],
    [1, 200],
    [3, 200],
  ])(
    'embeds 2,412 texts of three tenants with %i workers and a wait of %i ms',
    async (count, maxWaitMs) => {
      await client.topics.create('texts');
      const texts = Array.from({ length: 2412 }, (_, body) => ({
        body,
        key: `tenant-${body % 3}`,
      }));
      await client.topic('texts').publishMany(texts);
      const calls: Delivery<number>[][] = [];
      const workers = Array.from({ length: count }, () => connect(queue.url));
      for (const worker of workers)
        worker
          .topic<number>('texts')
          .consumeBatch((jobs) => void calls.push(jobs), { byKey: true, maxSize: 100, maxWaitMs });
      await idle();
      await Promise.all(workers.map((worker) => worker.close()));

      expect(calls.length).toBeLessThanOrEqual(28);
      expect(calls.filter((jobs) => new Set(jobs.map(({ key }) => key)).size > 1)).toEqual([]);
      const bodiesOf = (jobs: readonly { key?: string | undefined; body: number }[]) =>
        [0, 1, 2].map((n) =>
          jobs.filter(({ key }) => key === `tenant-${n}`).map(({ body }) => body),
        );
      expect(bodiesOf(calls.flat())).toEqual(bodiesOf(texts));
    },
  );

  it('lets keys take turns, and the jobs without a key too', async () => {
    const topic = await createTopic('a1 a2 a3 a4 a5 b1 b2 b3 -1 -2 -3');
    const { batches } = record(topic, undefined, { maxSize: 2 });
    await idle();
    expect(batches).toEqual(['a1 a2', 'b1 b2', '-1 -2', 'a3 a4', 'b3', '-3', 'a5']);
  });

  it("runs other keys at once, but a key's next batch only after the previous one", async () => {
    const topic = await createTopic('a1 a2 a3 b1');
    const gate = new AbortController();
    const opened = once(gate.signal, 'abort');
    const handler = async (jobs: Jobs): Promise<void> => {
      for (const job of jobs) await job.nack();
      await opened;
    };
    const { batches } = record(topic, handler, { maxSize: 2, concurrency: 3 });
    await until('the other key has completed', async () => {
      const { acked, failed } = await readStats();
      return acked === 1 && failed === 1;
    });
    expect(batches).toEqual(['a1 a2', 'b1']);
    gate.abort();
    await idle();
    expect(batches.slice(2)).toEqual(['a1!', 'a2 a3']);
  });

  it('fills from a trickle of jobs, and starts when it is full or its wait ends', async () => {
    const topic = await createTopic('');
    const options = { maxSize: 3, maxWaitMs: HOUR_MS };
    const workers = [record(topic, undefined, options), record(topic, undefined, options)];
    const listBatches = () => workers.flatMap(({ batches }) => batches).toSorted();
    for (const word of ['a1', 'b1', 'b2', 'a2', 'b3']) await publish(word);
    await until('the full batch has run', () => listBatches().length === 1);
    await queue.advance(HOUR_MS / 2);
    expect(listBatches()).toEqual(['b1 b2 b3']);
    await queue.advance(HOUR_MS / 2);
    expect(listBatches()).toEqual(['a1 a2', 'b1 b2 b3']);
  });

  it('starts before one of its jobs expires', async () => {
    const topic = await createTopic('a1');
    await topic.publish('a2', { key: 'a', ttlMs: HOUR_MS / 2 });
    const { batches } = record(topic, undefined, { maxWaitMs: HOUR_MS });
    await queue.advance(HOUR_MS / 2);
    expect(batches).toEqual(['a1 a2']);
  });

  it.each([
    [{ byKey: 'yes' }, 'true or false'],
    [{ byKey: true, prefetch: 5 }, 'prefetch'],
  ])('refuses %j', (options, text) => {
    const start = () => client.topic('jobs').consumeBatch(() => undefined, options as never);
    expect(start).toThrow(text);
  });
});

describe('in a batch of a key whose concurrency is 1', () => {
  const fail = (): never => {
    throw new Error('The batch failed.');
  };

  it.each<[string, (jobs: Jobs) => unknown, string[]]>([
    ['throws', fail, ['a1! a2', 'a3 a4']],
    ['acks a job and throws', (jobs) => jobs[0]?.ack().then(fail), ['a2! a3', 'a4']],
    ['acks a later job and throws', (jobs) => jobs[2]?.ack().then(fail), ['a1! a2', 'a3 a4']],
    ['nacks a job', (jobs) => jobs[2]?.nack(), ['a3!', 'a4']],
    ['releases a job', (jobs) => jobs[1]?.release(), ['a2 a3 a4']],
    ['snoozes', () => new Snooze(0), [FOUR]],
    ['rejects a job', (jobs) => jobs[1]?.reject(), []],
    ['acks all jobs', (jobs) => Promise.all(jobs.map((job) => job.ack())), []],
    [
      'settles in reverse order',
      async (jobs) => {
        await jobs[3]?.reject();
        await jobs[2]?.nack();
        await jobs[1]?.nack();
        await jobs[0]?.ack();
      },
      ['a2! a3', 'a4'],
    ],
  ])('a handler that %s keeps the order', async (_, handler, retries) => {
    const { batches } = record(await createTopic(FOUR), handler);
    await idle();
    expect(batches).toEqual([FOUR, ...retries]);
  });

  it('a timeout fails the first job that has no outcome', async () => {
    const handler = async ([first, second]: Jobs): Promise<void> => {
      await first?.ack();
      await once(second?.signal as AbortSignal, 'abort');
    };
    const { batches } = record(await createTopic(FOUR), handler, { jobTimeoutMs: HOUR_MS / 60 });
    await until('the first job has completed', async () => (await readStats()).acked === 1);
    await queue.advance(HOUR_MS / 60);
    await idle();
    expect(batches).toEqual([FOUR, 'a2! a3', 'a4']);
  });

  it('the hooks report only the outcomes that count', async () => {
    const events: string[] = [];
    const handler = async (jobs: Jobs): Promise<void> => {
      await jobs[3]?.ack();
      await jobs[2]?.nack();
      await jobs[1]?.nack({ delayMs: HOUR_MS });
    };
    const { consumer } = record(await createTopic(FOUR), handler, {
      onCompleted: ({ body }) => void events.push(`${body} completed`),
      onFailed: ({ body }) => void events.push(`${body} failed`),
    });
    await until('the failure is reported', () => events.length >= 2);
    await consumer.stop();
    expect(events.toSorted()).toEqual(['a1 completed', 'a2 failed']);
  });

  it('a bad job never uses the last attempt of another', async () => {
    const topic = await createTopic(FOUR, { maxFailures: 2 });
    const done: string[] = [];
    topic.consumeBatch(
      (jobs) => {
        const bodies = jobs.map(({ body }) => body);
        if (bodies.includes('a3')) fail();
        done.push(...bodies);
      },
      { byKey: true, onError: () => undefined },
    );
    await idle();
    expect([done, (await readStats()).dead]).toEqual([['a1', 'a2', 'a4'], 1]);
  });

  it('an ack that the cluster refuses makes the later jobs run again', async () => {
    await client.topics.create('small', { limits: { maxMessageBytes: 10 } });
    const handler = (jobs: Jobs): void => jobs[1]?.publish('small', 'x'.repeat(100));
    const { batches } = record(await createTopic(FOUR), handler);
    await idle();
    expect(batches).toEqual([FOUR, 'a2! a3', 'a4']);
  });

  it('a canceled job does not affect the later ones', async () => {
    const topic = await createTopic(FOUR);
    const { batches } = record(topic, async (jobs) => {
      await topic.cancel(jobs[1]?.id ?? '');
    });
    await idle();
    expect([batches, (await readStats()).acked]).toEqual([[FOUR], 3]);
  });

  it('an invalid body is skipped, and a failed validation ends the batch', async () => {
    await createTopic('a1 a2 a3 a4 a5');
    const flaky = new Set(['a4', 'a5']);
    const validate = (body: unknown) => {
      const value = String(body);
      if (flaky.delete(value)) fail();
      return value === 'a2' ? { issues: [{ message: 'The body is invalid.' }] } : { value };
    };
    const schema = { '~standard': { version: 1, vendor: 'test', validate } } as const;
    const { batches } = record(client.topic<string>('jobs', { schema }));
    await idle();
    expect([batches, (await readStats()).dead]).toEqual([['a1 a3', 'a4!', 'a5'], 1]);
  });

  it.each(['rejected', 'canceled'])(
    'the jobs behind a failed validation still run if its job is %s',
    async (fate) => {
      await createTopic('');
      const [, second = ''] = await publish(FOUR);
      const validate = (value: unknown) => {
        if (value === 'a2') throw fate === 'rejected' ? new Reject('No.') : new Error('No.');
        return { value: String(value) };
      };
      const schema = { '~standard': { version: 1, vendor: 'test', validate } } as const;
      const topic = client.topic<string>('jobs', { schema });
      let isLost = false;
      const handler = async (): Promise<void> => {
        if (fate !== 'canceled') return;
        await topic.cancel(second);
        await until('the worker has noticed', () => isLost);
      };
      const { batches } = record(topic, handler, { onError: () => void (isLost = true) });
      await idle();
      expect(batches).toEqual(['a1', 'a3 a4']);
    },
  );

  it.each([
    ['timeout', false],
    ['timeout', true],
    ['stop', false],
  ])('an ack after a %s cannot overtake a job, with lateAcks: %s', async (cause, lateAcks) => {
    const topic = await createTopic(FOUR, { lateAcks, backoff: { initialMs: 1000 } });
    let ack: Promise<unknown> | undefined;
    const handler = async ([, , third]: Jobs): Promise<void> => {
      await once(third?.signal as AbortSignal, 'abort');
      if (lateAcks) await until('all are released', async () => (await readStats()).leased === 0);
      ack = third?.ack().catch((error: unknown) => error);
    };
    const first = record(topic, handler, { jobTimeoutMs: HOUR_MS / 60 });
    await until('the batch has started', () => first.batches.length === 1);
    const stopped = first.consumer.stop(cause === 'stop' ? { timeoutMs: 0 } : {});
    if (cause === 'timeout') await queue.advance(HOUR_MS / 60);
    await until('the handler has acked', () => ack !== undefined);
    await stopped;
    expect(await ack).toMatchObject({ code: 'lease-lost' });
    expect((await readStats()).acked).toBe(0);
  });

  it('the outcomes of a worker whose leases have expired do not overtake the next run', async () => {
    const topic = await createTopic(FOUR, { leaseMs: HOUR_MS });
    const gate = new AbortController();
    const opened = once(gate.signal, 'abort');
    const stale = record(topic, () => opened, { maxSize: 4 });
    await until('the batch has started', () => stale.batches.length === 1);
    await queue.advance(HOUR_MS + 1, { waitForConsumers: false });
    const [again] = await topic.receive({ max: 1 });
    const stopped = stale.consumer.stop();
    gate.abort();
    await stopped;
    await again?.ack();
    const { batches } = record(topic);
    await idle();
    expect([again?.body, ...batches]).toEqual(['a1', 'a2 a3 a4']);
  });

  it('a release that pauses the key leaves the jobs in order until it is resumed', async () => {
    const topic = await createTopic(`${FOUR} b1`);
    const pause = (jobs: Jobs) => jobs[1]?.release({ delayMs: HOUR_MS, scope: 'key' });
    const { batches } = record(topic, pause);
    await idle();
    expect(batches).toEqual([FOUR, 'b1']);
    await queue.advance(HOUR_MS);
    expect(batches).toEqual([FOUR, 'b1', 'a2 a3 a4']);
  });

  it('stopping with a timeout releases the jobs whose acks were waiting', async () => {
    const topic = await createTopic(FOUR);
    const first = record(topic, async (jobs) => {
      await jobs[2]?.ack();
      await once(jobs[0]?.signal as AbortSignal, 'abort');
    });
    await until('the batch has started', () => first.batches.length === 1);
    await first.consumer.stop({ timeoutMs: 0 });
    const { batches } = record(topic);
    await idle();
    expect(batches).toEqual([FOUR]);
  });
});

describe('in a batch without an order', () => {
  it.each<[string, TopicSettings]>([
    ['-1 -2 -3', {}],
    ['a1 a2 a3', { keys: { concurrency: 5 } }],
    ['a1 a2 a3', { keys: { concurrency: null } }],
  ])('each of %s has its own outcome with %j', async (words, settings) => {
    const { batches } = record(await createTopic(words, settings), (jobs) => jobs[1]?.nack());
    await idle();
    expect(batches).toEqual([words, `${words.split(' ')[1]}!`]);
  });
});
