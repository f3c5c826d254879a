import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import {
  type DeadJob,
  type Middleware,
  Reject,
  RetryLater,
  Snooze,
  type Handler,
  type RrmqClient,
  type Topic,
  type TopicSettings,
  connect,
  defineJob,
  defineTopic,
} from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { until as poll } from '@rrmq/test-support/until';
import * as z from 'zod';
import { until } from '../support/fixture.ts';
import { RecordingProxy } from '../support/recording-proxy.ts';

let queue: Awaited<ReturnType<typeof startEmbedded>>;
let client: RrmqClient;
let topicCount = 0;

const RETAINED = { retention: { maxMessages: 100 }, maxFailures: 1 };
const QUIET = { onError: () => undefined };

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});
afterEach(() => void jest.restoreAllMocks());

async function createTopic(settings: TopicSettings = RETAINED): Promise<Topic> {
  return client.topic((await client.topics.create(`t${++topicCount}`, settings)).name);
}

function createGate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open: (() => void) | undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open: () => open?.() };
}

describe('named jobs', () => {
  it('are typed, validated and dispatched by name', async () => {
    const definition = defineTopic('named', {
      jobs: {
        year: { schema: z.object({ at: z.coerce.date() }), result: z.coerce.string() },
        length: defineJob<string, number>(),
      },
      settings: RETAINED,
    });
    await client.topics.ensure(definition);
    const topic = client.topic(definition);
    await using _ = topic.consume({
      year: ({ body }) => String(body.at.getUTCFullYear()),
      length: ({ body }) => body.length,
    });
    const year: string = await topic.publishAndWait({ at: new Date(0) }, { name: 'year' });
    const length: number = await topic.publishAndWait('tea', { name: 'length' });
    expect([year, length]).toEqual(['1970', 3]);
    await expect(topic.publish({ at: 'never' }, { name: 'year' })).rejects.toThrow('body.at');
    await expect(topic.publish('a', { name: 'other' as 'length' })).rejects.toThrow('"year"');
  });

  it.each([undefined, 'constructor'])('are retried if the name is %s', async (name) => {
    const topic = await createTopic({ backoff: { initialMs: 50_000 } });
    const errors: unknown[] = [];
    const consumer = topic.consume({ a: () => 1, b: () => 2 }, { onError: (e) => errors.push(e) });
    const { id } = await topic.publish(1, { name });
    await until(() => errors.length > 0);
    await consumer.stop();
    expect(String(errors[0])).toContain('are "a", "b"');
    expect(await topic.message(id)).toMatchObject({ state: 'delayed', failures: 1 });
  });
});

describe('middleware', () => {
  it.each<[string, Middleware, unknown]>([
    ['returns nothing', (_, next) => next().then(() => undefined), 'ran'],
    ['replaces the result', async (_, next) => `${String(await next())}!`, 'ran!'],
    ['skips the handler with a value', () => null, null],
    ['forgets next', () => undefined, expect.stringContaining('did not call next()')],
    ['does not await next', (_, next) => void next(), expect.stringContaining('returned before')],
    [
      'calls next twice',
      async (_, next) => [await next(), await next()],
      expect.stringContaining('twice'),
    ],
  ])('decides the job if it %s', async (_title, middleware, expected) => {
    const topic = await createTopic();
    const handler = (): Promise<string> => new Promise((resolve) => setImmediate(resolve, 'ran'));
    await using _ = topic.consume(handler, { ...QUIET, middleware: [middleware] });
    expect(await topic.publishAndWait(1).catch(({ message }: Error) => message)).toEqual(expected);
  });
});

describe('onCompleted', () => {
  it('runs after each confirmed ack, and a stopping consumer waits for it', async () => {
    const topic = await createTopic();
    const [gate, seen] = [createGate(), [] as unknown[]];
    let calls = 0;
    const consumer = topic.consume(
      (job) => (job.body === 'manual' ? job.ack({ result: 'own' }) : 'returned'),
      {
        async onCompleted(job, result) {
          calls++;
          await gate.opened;
          seen.push([result, (await topic.message(job.id)).state]);
        },
      },
    );
    await topic.publishMany([{ body: 'manual' }, { body: 'plain' }]);
    await until(() => calls === 2);
    const stopped = consumer.stop();
    gate.open();
    await stopped;
    expect(seen.toSorted((a, b) => String(a).localeCompare(String(b)))).toEqual([
      ['own', 'completed'],
      ['returned', 'completed'],
    ]);
  });

  it('can wait for its own consumer to stop', async () => {
    const topic = await createTopic();
    await topic.publish(1);
    const consumer = topic.consume(() => 1, { onCompleted: (): Promise<void> => consumer.stop() });
    await expect(consumer.done).resolves.toBeUndefined();
  });
});

describe('undefined in an array', () => {
  const list = [undefined, { holes: Array(1) }, 'data'];
  const stored = [null, { holes: [null] }, 'data'];

  it('becomes null in a body, a follow-up message and a result', async () => {
    const [topic, next] = [await createTopic(), await createTopic()];
    await using _ = topic.consume((job) => {
      job.publish(next, list);
      return [job.body, list];
    });
    expect(await topic.publishAndWait(list)).toEqual([stored, stored]);
    await next.publishMany([{ body: list }]);
    expect(await next.receive({ max: 2 })).toMatchObject([{ body: stored }, { body: stored }]);
  });

  it('becomes null in progress, output and signals', async () => {
    const topic = await createTopic();
    const { id } = await topic.publish(1);
    await topic.signal(id, 'go', list);
    await using _ = topic.consume(async (job) => {
      job.emit(list);
      await job.progress(list);
      return [await job.waitForSignal('go'), (await topic.message(id)).progress];
    });
    expect(await topic.waitFor(id)).toEqual([stored, stored]);
    expect((await topic.output(id).next()).value).toMatchObject({ value: stored });
  });

  it('becomes null in the result of a step or a child, on the first run and on a resume', async () => {
    const [topic, child] = [await createTopic(), await createTopic()];
    const seen: null[][] = [];
    const sendAll = jest.fn(() => Promise.all([Promise.resolve(), Promise.resolve()]));
    child.consume(sendAll);
    await using _ = topic.consume(async (job) => {
      seen.push(await job.step('step', sendAll), (await job.call('child', child, 1)) as null[]);
      if (seen.length === 2) throw new Snooze(0);
    });
    await topic.publishAndWait(1);
    expect(seen).toEqual(Array.from({ length: 4 }, () => [null, null]));
    expect(sendAll).toHaveBeenCalledTimes(2);
  });

  it('becomes null in the body and the result of a flow step', async () => {
    const topic = await createTopic();
    await using _ = topic.consume(async (job) => [job.body, undefined, await job.results()]);
    const { id } = await client.flows.publish([
      { name: 'first', topic, body: list },
      { name: 'second', topic, body: 2, after: ['first'] },
    ]);
    await client.flows.wait(id);
    expect(await client.flows.step(id, 'second')).toMatchObject({
      result: [2, null, { first: [stored, null, {}] }],
    });
  });

  it('is refused in the options of a request', async () => {
    const topic = await createTopic();
    await expect(topic.deadLetters.redrive({ ids: [undefined as never] })).rejects.toMatchObject({
      code: 'invalid-body',
    });
  });
});

describe('onFailed', () => {
  const thrown = [new Error('Down.'), new RetryLater(0, 'Busy.'), new Reject('Invalid.')];

  it.each<[string, Handler<number>, unknown, unknown?]>([
    ...thrown.map((error): [string, Handler<number>, unknown] => [error.name, () => error, error]),
    ['a timeout', () => new Promise(() => undefined), { name: 'TimeoutError' }],
    ['nack()', (job) => job.nack({ reason: 'Busy.' }), { name: 'Error', message: 'Busy.' }],
    ['reject()', (job) => job.reject('Invalid.'), { name: 'Reject', message: 'Invalid.' }],
    ['an invalid body', () => undefined, { name: 'Reject' }, 'text'],
    [
      'a refused follow-up message',
      (job) => job.publish('missing', 1),
      { message: expect.stringContaining('does not exist') },
    ],
  ])('runs once after %s has been recorded', async (title, handler, error, body = 1) => {
    const topic = await createTopic();
    const { id } = await topic.publish(body);
    const seen: unknown[] = [];
    const typed = client.topic(defineTopic(topic.name, { schema: z.number() }));
    const consumer = typed.consume(handler, {
      ...QUIET,
      jobTimeoutMs: title === 'a timeout' ? 50 : 60_000,
      async onFailed(job, failure) {
        seen.push([job.id, failure, (await topic.message(job.id)).state]);
      },
    });
    await until(() => seen.length > 0);
    await consumer.stop();
    expect(seen).toMatchObject([[id, error, 'dead']]);
  });

  it('does not run for a snooze', async () => {
    const topic = await createTopic();
    const onFailed = jest.fn();
    const consumer = topic.consume((job) => job.deliveries > 1 || new Snooze(0), { onFailed });
    await topic.publishAndWait(1);
    await consumer.stop();
    expect(onFailed).not.toHaveBeenCalled();
  });
});

describe('a job that is on its way to a long poll', () => {
  /** Starts receiving, and returns the function that ends it. */
  type Start = (topic: Topic, worker: RrmqClient) => () => Promise<unknown>;

  const consume = (topic: Topic) => topic.consume(() => new Reject('The job has run.'));
  const end =
    (method: 'stop' | 'pause'): Start =>
    (topic) => {
      const consumer = consume(topic);
      return () => consumer[method]();
    };

  it.each<[string, Start]>([
    ['stop()', end('stop')],
    ['pause()', end('pause')],
    ['close()', (topic, worker) => (consume(topic), () => worker.close())],
    [
      'the end of a loop',
      (topic) => {
        const loop = topic.consume()[Symbol.asyncIterator]();
        const next = loop.next();
        return () => Promise.all([loop.return?.(), next]);
      },
    ],
    [
      'an aborted receive()',
      (topic) => {
        const stop = new AbortController();
        const received = topic.receive({ signal: stop.signal });
        return async () => {
          stop.abort();
          await expect(received).rejects.toMatchObject({ code: 'aborted' });
        };
      },
    ],
  ])('returns to its topic after %s', async (_title, start) => {
    const topic = await createTopic({ leaseMs: 3_600_000, maxFailures: 1 });
    using proxy = await new RecordingProxy(queue.url).listen();
    await using worker = connect(proxy.url, { answerTimeoutMs: 600_000, timeoutMs: 600_000 });
    const stop = start(worker.topic(topic.name), worker);
    await until(() =>
      proxy.bodiesOf<{ waitMs: number }>('/receive').some(({ waitMs }) => waitMs > 0),
    );
    proxy.stallsMessages = true;
    const { id } = await topic.publish(1);
    await until(() => !proxy.stallsMessages);
    await stop();
    expect(await topic.receive()).toMatchObject([{ id, failures: 0, deliveries: 2 }]);
  });
});

describe('on a full disk', () => {
  it('a consumer with onDead runs its jobs, warns once, and sets up the hook later', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const topic = await createTopic();
    using proxy = await new RecordingProxy(queue.url).listen();
    proxy.isDiskFull = true;
    await using worker = connect(proxy.url);
    const dead: unknown[] = [];
    worker.topic(topic.name).consume(({ body }) => (body === 'bad' ? new Reject('No.') : body), {
      onDead: ({ body }) => dead.push(body),
    });
    expect(await topic.publishAndWait('good')).toBe('good');
    proxy.isDiskFull = false;
    await poll('the setup', async () => (await client.topics.get(topic)).settings.copyDeadTo);
    await topic.publish('bad');
    await until(() => dead.length > 0);
    expect(dead).toEqual(['bad']);
    expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining('disk space')]);
  });

  it('a consumer outlasts a leader that refuses every write, and keeps its ack', async () => {
    const topic = await createTopic({ ...RETAINED, leaseMs: 3_600_000 });
    using proxy = await new RecordingProxy(queue.url).listen();
    await using worker = connect(proxy.url, { timeoutMs: 500 });
    const handler = jest.fn(() => void (proxy.refusesWrites = true));
    const errors: unknown[] = [];
    const report = (error: unknown): number => errors.push(error);
    const consumer = worker
      .topic(topic.name)
      .consume(handler, { onError: report, onReceiveError: report });
    const { id } = await topic.publish(1);
    await until(() => errors.length > 0);
    const paused = consumer.pause();
    await until(() => proxy.bodiesOf('/settle').length > 1);
    proxy.refusesWrites = false;
    await paused;
    await topic.waitFor(id);
    expect(handler).toHaveBeenCalledTimes(1);
    expect(errors).toMatchObject([{ code: 'disk-full' }]);
  });

  it('a job with a follow-up message waits for its ack instead of failing', async () => {
    const [topic, target] = [await createTopic(), await createTopic()];
    using proxy = await new RecordingProxy(queue.url).listen();
    proxy.isDiskFull = true;
    await using worker = connect(proxy.url);
    const handler = jest.fn<Handler<unknown>>((job) => job.publish(target.name, 'next'));
    worker.topic(topic.name).consume(handler, { onError: () => (proxy.isDiskFull = false) });
    await topic.publishAndWait(1);
    expect(handler).toHaveBeenCalledTimes(1);
    expect(await target.receive()).toMatchObject([{ body: 'next' }]);
  });
});

describe('a running consumer', () => {
  it('finishes its job when paused, returns the others, and resumes with more slots', async () => {
    const topic = await createTopic();
    const [first, rest] = [createGate(), createGate()];
    let started = 0;
    await topic.publishMany([1, 2, 3, 4].map((body) => ({ body })));
    await using consumer = topic.consume(() => (++started === 1 ? first : rest).opened, {
      prefetch: 10,
    });
    await until(() => started === 1);
    const paused = consumer.pause();
    first.open();
    await paused;
    expect([consumer.isPaused, started]).toEqual([true, 1]);
    expect((await client.topics.get(topic)).stats).toMatchObject({ ready: 3, leased: 0, acked: 1 });
    consumer.setConcurrency(100);
    consumer.resume();
    await until(() => started === 4);
    rest.open();
  });

  it('survives a pause during a long poll, and a pause from its handler', async () => {
    const topic = await createTopic();
    const onRequest = jest.fn<(report: { readonly call: string }) => void>();
    await using own = connect(queue.url, { onRequest });
    const consumer = own.topic(topic.name).consume(async (): Promise<string> => {
      await consumer.pause();
      return 'paused';
    });
    await until(() => onRequest.mock.calls.some(([{ call }]) => call === 'receive'));
    await client.topics.get(topic);
    await consumer.pause();
    consumer.resume();
    expect(await topic.publishAndWait(1)).toBe('paused');
  });

  it('is stopped by a later consumer with its ID', async () => {
    const topic = await createTopic();
    await using other = connect(queue.url);
    const old = other.topic(topic.name).consume(() => 'old', { id: 'reloaded' });
    await using _ = topic.consume(() => 'new', { id: 'reloaded' });
    await old.done;
    expect(await topic.publishAndWait(1)).toBe('new');
  });
});

describe('topics.ensure', () => {
  it('warns once of each setting that differs from the definition', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const settings = {
      maxFailures: 'unlimited',
      delayMs: 0,
      retention: null,
      backoff: { initialMs: 5, jitter: 0 },
    } as const;
    const { name } = await createTopic(settings);
    await client.topics.ensure(defineTopic(name, { settings }));
    const changed = { ...settings, dedupMs: 0, backoff: { initialMs: 6 } };
    for (const _ of [1, 2]) await client.topics.ensure(defineTopic(name, { settings: changed }));
    expect(warn.mock.calls.map(([text]) => text)).toEqual([
      expect.stringContaining(
        'backoff.initialMs is 5 instead of 6, dedupMs is 300000 instead of 0.',
      ),
    ]);
  });
});

describe('changes to jobs and dead letters', () => {
  it('the last of many concurrent replacements runs', async () => {
    const topic = await createTopic();
    const options = { dedupId: 'a', dedupUntil: 'started', onDuplicate: 'replace' } as const;
    const first = await topic.publish(0, { ...options, delayMs: 60_000.5 });
    const receipts = await Promise.all(
      [1, 2, 3].map((body) => topic.publish(body, { ...options, delayMs: -1 })),
    );
    expect(receipts[2]).toMatchObject({ id: first.id, duplicate: true, replaced: true });
    await using _ = topic.consume(async ({ body }) =>
      body === 3 ? (await topic.publish(4, options)).duplicate : 'later',
    );
    // The start was announced, so a request during the run adds another job.
    expect(await topic.waitFor(first.id)).toBe(false);
  });

  it('job.update changes the body for the next attempt only', async () => {
    const { name } = await createTopic({ ...RETAINED, maxFailures: 2 });
    const topic = client.topic(name, { schema: z.number() });
    const seen: unknown[] = [];
    await using _ = topic.consume(async (job) => {
      if (job.attempt === 2) return [job.body, job.priority];
      await job.update({ body: 'a' }).catch(({ code }: { code: string }) => seen.push(code));
      await job.update({ body: 2, priority: 9 });
      seen.push(job.body);
      return job.nack({ delayMs: -0.5 });
    });
    expect([await topic.publishAndWait(1), seen]).toEqual([
      [2, 9],
      ['invalid-body', 1],
    ]);
  });

  it('onDead gets a dead letter again if it throws, and can stop the consumer', async () => {
    const topic = await createTopic();
    const { id } = await topic.publish({ n: 1 }, { name: 'a', key: 'k', dedupId: 'd' });
    const dead: DeadJob[] = [];
    const consumer = topic.consume(() => new Reject('No such user.'), {
      ...QUIET,
      async onDead(job) {
        if (dead.push(job) === 1) throw new Error('The database is down.');
        await consumer.stop();
      },
    });
    await consumer.done;
    const expected = { id, name: 'a', body: { n: 1 }, key: 'k', dedupId: 'd', death: 'rejected' };
    expect(dead).toMatchObject([expected, expected]);
    expect(dead[0]?.reason).toContain('No such user.');
    expect(await topic.message(id)).toMatchObject({ state: 'dead' });
  });
});

describe('onDead', () => {
  const reject = (): Reject => new Reject('No such user.');

  async function connectWith(...scopes: string[]): Promise<RrmqClient> {
    const name = `worker-${topicCount}`;
    return connect(queue.url, { token: (await client.tokens.create({ name, scopes })).token });
  }

  it.each([
    ['may only receive from both topics, if the setting exists', true, ['receive']],
    ['may create and fill the target', false, ['receive', 'manage', 'publish']],
  ])('runs with a token that %s', async (_title, isConfigured, verbs) => {
    const topic = await createTopic();
    if (isConfigured) {
      const { name } = await client.topics.create(`${topic.name}-copies`);
      await client.topics.update(topic, { copyDeadTo: { topic: name } });
    }
    await using limited = await connectWith(...verbs.map((verb) => `${verb}:${topic.name}*`));
    const { id } = await topic.publish(1);
    const onDead = jest.fn<(job: DeadJob) => void>();
    await using _ = limited.topic(topic.name).consume(reject, { onDead });
    await until(() => onDead.mock.calls.length > 0);
    expect(onDead.mock.calls).toMatchObject([[{ id }]]);
  });

  it.each([
    ['create the target', false, ['receive:T*']],
    ['set copyDeadTo', false, ['receive:T*', 'manage:T*']],
    ['see the target', true, ['receive:T']],
  ])(
    'takes no job and says what to configure if the token may not %s',
    async (_title, isConfigured, scopes) => {
      const topic = await createTopic();
      if (isConfigured) {
        const { name } = await client.topics.create(`${topic.name}.dead`);
        await client.topics.update(topic, { copyDeadTo: { topic: name } });
      }
      await using limited = await connectWith(
        ...scopes.map((each) => each.replace('T', topic.name)),
      );
      const { id } = await topic.publish(1);
      const { done } = limited.topic(topic.name).consume(reject, { onDead: () => undefined });
      await expect(done).rejects.toMatchObject({
        code: 'forbidden',
        message: expect.stringContaining(`copyDeadTo: {"topic":"${topic.name}.dead"}`),
      });
      expect(await topic.message(id)).toMatchObject({ state: 'ready', deliveries: 0 });
    },
  );

  it('stops its consumer if the token may see the target but not receive from it', async () => {
    const { name } = await createTopic();
    await using limited = await connectWith(
      `receive:${name}`,
      `manage:${name}*`,
      `publish:${name}*`,
    );
    const { done } = limited.topic(name).consume(reject, { onDead: () => undefined });
    await expect(done).rejects.toThrow('a token that may receive from it');
  });

  it('unblocks a key in its own target if that limits keys, and only warns about another target', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const dead: unknown[] = [];
    const start = async (suffix: string) => {
      const topic = await createTopic();
      const settings = { maxFailures: 'unlimited', backoff: { initialMs: 100 } } as const;
      const { name } = await client.topics.create(topic.name + suffix, settings);
      await client.topics.update(topic, { copyDeadTo: { topic: name } });
      await topic.publishMany(['deleted', suffix].map((body) => ({ body, key: 'k' })));
      const onDead = ({ body }: DeadJob): unknown =>
        body === 'deleted' ? Promise.reject(new Error('No such record.')) : dead.push(body);
      return topic.consume(reject, { ...QUIET, onDead });
    };
    await using own = await start('.dead');
    await using other = await start('-ordered');
    await poll('the hook and the warning', () => dead[0] && warn.mock.calls[0]);
    await Promise.all([own.stop(), other.stop()]);
    expect(dead).toEqual(['.dead']);
    expect(warn.mock.calls[0]?.[0]).toContain('-ordered --key-concurrency none');
  });

  // The cases share the wait for the periodic check.
  it('restores a removed setting and a deleted target, also while it is paused', async () => {
    const play = async (isDeleted: boolean, isPaused: boolean): Promise<void> => {
      const topic = await createTopic();
      const target = `${topic.name}.dead`;
      const dead: unknown[] = [];
      await using consumer = topic.consume(reject, { onDead: ({ body }) => dead.push(body) });
      await topic.publish('before');
      await poll(
        'the copy is acked',
        async () => dead.length > 0 && (await client.topics.get(target)).stats.acked === 1,
      );
      if (isPaused) await consumer.pause();
      await client.topics.update(topic, { copyDeadTo: null });
      if (isDeleted) await client.topics.delete(target);
      await Promise.race([
        consumer.done,
        poll(
          'the setting is back',
          async () => (await client.topics.get(topic)).settings.copyDeadTo,
        ),
      ]);
      consumer.resume();
      await topic.publish('after');
      await poll('the hook runs again', () => dead[1]);
      expect(dead).toEqual(['before', 'after']);
    };
    await Promise.all([play(false, false), play(true, false), play(true, true)]);
  });
});
