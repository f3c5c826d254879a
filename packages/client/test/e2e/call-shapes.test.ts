import { mock } from 'node:test';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import {
  type Delivery,
  type HandlerConsumer,
  type RrmqClient,
  RrmqError,
  type Topic,
  connect,
  defineJob,
  defineTopic,
} from '@rrmq/client';
import { type EmbeddedQueue, readyBodies, startEmbedded } from '@rrmq/test-support/embedded';

let queue: EmbeddedQueue;
let client: RrmqClient;
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  await client.close();
  await queue.close();
});

/** Stands for the name of the test's topic among the arguments. */
const TOPIC = 'the topic';
const DATA = { to: 'ada@example.com', orderId: 42 };
const CRON = '0 9 * * *';
const handler = (): void => undefined;

class Emails {
  readonly subject = 'Welcome';

  welcome(): string {
    return this.subject;
  }
}

type Method = (...args: unknown[]) => unknown;

/** Types methods as properties, because the linter assumes that a method needs its object. */
type Bound<Owner> = { [Name in keyof Owner & string]: Owner[Name] };

async function createTopic(): Promise<string> {
  const name = `topic-${++topics}`;
  await client.topics.ensure(name, { maxFailures: 1, retention: { completedMs: 60_000 } });
  jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  return name;
}

function withTopic(value: unknown, name: string): unknown {
  if (value === TOPIC) return name;
  if (Array.isArray(value)) return value.map((each) => withTopic(each, name));
  if ((value as object | null)?.constructor !== Object) return value;
  const entries = Object.entries(value as object);
  return Object.fromEntries(entries.map(([key, each]) => [key, withTopic(each, name)]));
}

/** Calls a method without its object, and starts the iterator that it may return. */
async function call(roots: object, path: string, args: unknown[], name: string): Promise<unknown> {
  const method = path
    .split('.')
    .reduce<unknown>((at, key) => Reflect.get(at as object, key), roots);
  const result = await (method as Method)(...(withTopic(args, name) as unknown[]));
  return Symbol.asyncIterator in Object(result) ? (result as AsyncGenerator).next() : result;
}

/** Makes a call, in a handler if it belongs to the job, and returns its error and the bodies that it published. */
async function run(path: string, args: unknown[]): Promise<{ error: unknown; bodies: unknown[] }> {
  const name = await createTopic();
  const named = client.topic(defineTopic(name, { jobs: { welcome: defineJob() } }));
  const roots = { ...Object.fromEntries(Object.entries(client)), topic: client.topic(name), named };
  let error: unknown;
  const attempt = (job?: Delivery): Promise<unknown> =>
    call({ ...roots, job }, path, args, name).catch((thrown: unknown) => (error = thrown));
  if (path.startsWith('job.')) {
    const source = client.topic(await createTopic());
    await using _ = source.consume(async (job) => {
      await attempt(job);
    });
    await source.publish(1);
    await queue.idle({ topics: [source] });
  } else await attempt();
  return { error, bodies: await readyBodies(client, name) };
}

const NAME_FIRST = "data, { name: 'welcome' })";
const HANDLER_FIRST = 'consume(handler, { concurrency: 5 })';
const SCHEDULE = 'schedules.put(name, { topic, cron, timeZone, message: { body } })';

/** Each row has a method, its arguments, and either a part of the error or the bodies that it publishes. */
const CALLS: [string, unknown[], string | unknown[]][] = [
  ['topic.publish', ['welcome', DATA], `publish(${NAME_FIRST}`],
  ['topic.publish', ['welcome', { userId: 7 }], NAME_FIRST],
  ['topic.publish', ['welcome', { name: 'Ada', email: 'a@b' }], NAME_FIRST],
  ['topic.publish', ['send mail', { ...DATA, priority: 1 }], NAME_FIRST],
  ['topic.publish', ['welcome', { metadata: {} }], NAME_FIRST],
  ['topic.publish', ['welcome', DATA, { attempts: 3 }], NAME_FIRST],
  ['topic.publish', ['welcome', {}, { delay: 3 }], NAME_FIRST],
  ['topic.publish', ['welcome', undefined, { delay: 3 }], NAME_FIRST],
  ['topic.publish', ['welcome', 'text', { delay: 3 }], NAME_FIRST],
  ['topic.publish', ['welcome', 'text'], NAME_FIRST],
  ['topic.publish', ['welcome', ''], ['welcome']],
  ['topic.publish', ['welcome', { name: 'Ada', email: 'a@b' }, { attempts: 3 }], NAME_FIRST],
  ['topic.publish', ['welcome', { name: 'Ada' }, {}], ['welcome']],
  ['topic.publish', ['a', 'k', new URLSearchParams('k=a')], ['a']],
  ['topic.publishAndWait', ['welcome', 'text'], NAME_FIRST],
  ['named.publish', ['welcome', [1]], NAME_FIRST],
  ['job.publish', [TOPIC, 'welcome', 'text'], NAME_FIRST],
  ['job.call', ['a', TOPIC, 'welcome', { name: 'Ada', email: 'a@b' }, {}], NAME_FIRST],
  ['topic.publish', ['welcome', 42], ['welcome']],
  ['topic.publish', ['welcome', null], ['welcome']],
  ['topic.publish', ['welcome', [1]], NAME_FIRST],
  ['topic.publish', ['welcome', Buffer.from('a')], ['welcome']],
  ['topic.publish', [DATA, 'welcome'], [DATA]],
  ['topic.publish', [DATA, handler], [DATA]],
  ['topic.publish', ['text', { delay: 5 }], 'Did you mean "delayMs"'],
  ['topic.publish', [DATA, { backoff: 5000 }], 'backoff: { initialMs, maxMs }'],
  ['topic.publish', [DATA, { backoff: { type: 'fixed', delay: 5 } }], 'make the two equal'],
  ['topic.publish', ['text', { key: 'k' }], ['text']],
  ['topic.publish', ['text', { key: 'k', colour: 'red' }], 'no option "colour"'],
  ['topic.publish', ['text', { name: 'a', removeOnComplete: true }], "topic's retention"],
  ['topic.publish', ['text', { colour: undefined }], ['text']],
  ['topic.publish', ['{"a":1}', { colour: 'red' }], 'no option "colour"'],
  ['topic.publish', ['text', false], ['text']],
  ['topic.publish', [DATA, { colour: 'red' }], 'no option "colour"'],
  ['topic.publish', [DATA, 3], [DATA]],
  ['topic.publish', ['b', 1, ['a', 'b']], ['b']],
  ['topic.publish', ['a', 'a', new Set('a')], ['a']],
  ['topic.publish', ['a', 'k', { k: 'a' }], ['a']],
  ['topic.publish', [], [null]],
  ['topic.publish', [undefined, { name: 'cleanup' }], [null]],
  ['named.publish', ['welcome', DATA], NAME_FIRST],
  ['named.publish', [undefined, { name: 'welcome' }], [null]],
  ['topic.publishAndWait', ['welcome', DATA], `publishAndWait(${NAME_FIRST}`],
  ['topic.publishMany', [[{ name: 'welcome', data: DATA, opts: {} }]], '{ body: data }'],
  ['topic.publishMany', [[{ body: 1 }, DATA]], '{ body: data }'],
  ['topic.publishMany', [[1, 2]], '{ body }'],
  ['topic.publishMany', ['welcome', [DATA]], '[{ body }]'],
  ['topic.publishMany', [[{ name: 'cleanup' }, { body: 1 }]], [null, 1]],
  ['named.publishMany', [[{ name: 'welcome', data: DATA }]], '{ body: data }'],
  ['topic.consume', ['welcome', handler], HANDLER_FIRST],
  ['topic.consume', ['welcome', 5, handler], HANDLER_FIRST],
  ['topic.consume', [5, handler], HANDLER_FIRST],
  ['topic.consume', [{ concurrency: 2 }, handler], HANDLER_FIRST],
  ['topic.consume', [{ onError: handler }, handler], HANDLER_FIRST],
  ['topic.consume', [new URL('file:///processor.js')], HANDLER_FIRST],
  ['topic.consume', [Promise.resolve({ welcome: handler })], HANDLER_FIRST],
  ['topic.consume', [[handler]], HANDLER_FIRST],
  ['topic.consume', [Emails], 'consume(new Emails())'],
  ['topic.consume', [{ welcome: handler, concurrency: 2 }], '"concurrency" is not one'],
  ['topic.cancel', [undefined], 'Pass an ID'],
  ['topic.cancel', [''], 'Pass an ID'],
  ['topic.cancelKey', [undefined], "cancelKey('user-7')"],
  ['topic.change', ['1-1', 5000], 'change(id, { body, delayMs })'],
  ['topic.change', ['1-1', { deliverAt: 5 }], 'deliverAt'],
  ['topic.signal', ['1-1', DATA], 'signal(id, name, payload)'],
  ['topic.settle', [{ ack: 'token' }], 'settle({ ack: [token] })'],
  ['topic.deadLetters.redrive', ['1-1'], 'ids'],
  ['topics.subscribe', [TOPIC, handler], 'topics.subscribe(topic, source, { filter })'],
  ['topics.ensure', [TOPIC, { settings: {} }], 'ensure(name, { maxFailures })'],
  ['topics.ensure', [TOPIC, { retentionMinutes: 1 }], '"retention"'],
  ['topics.ensure', [TOPIC, { colour: 'red' }], 'no option "colour"'],
  ['topics.ensure', [TOPIC, { deadLetter: 'a' }], '"copyDeadTo"'],
  ['topics.ensure', [TOPIC, {}, { maxFailures: 1 }], 'no option "maxFailures"'],
  ['topics.ensure', [TOPIC, 0, [TOPIC]], []],
  ['jobs.delete', ['1-1'], 'ids'],
  ['schedules.put', ['s', CRON, DATA], SCHEDULE],
  ['schedules.put', ['s', { pattern: CRON }, { name: 'welcome', data: DATA }], SCHEDULE],
  ['schedules.put', ['s', { topic: TOPIC, cron: CRON }, DATA], SCHEDULE],
  ['schedules.put', ['s', { topic: TOPIC, cron: CRON, message: 'text' }], SCHEDULE],
  ['schedules.put', ['s', { topic: TOPIC, cron: CRON, message: DATA }], '{ body: data }'],
  ['schedules.put', ['s', { topic: TOPIC, cron: CRON, data: DATA }], 'data'],
  ['schedules.put', ['s', { topic: TOPIC, cron: CRON, at: undefined }], []],
  ['flows.publish', [{ name: 'a', queueName: TOPIC, children: [] }], '[{ name, topic, body }]'],
  ['flows.publish', [[{ name: 'a', topic: TOPIC, data: DATA }]], '{ body: data }'],
  ['flows.publish', [[{ name: 'a', topic: TOPIC }]], [null]],
  ['flows.step', ['flow-1'], 'flows.step(id, name)'],
  ['job.publish', [TOPIC, 'welcome', DATA], `job.publish(topic, ${NAME_FIRST}`],
  ['job.publish', [{ name: 'Ada' }], 'job.publish(topic, body)'],
  ['job.publish', [TOPIC, 'text', { key: 'k' }], ['text']],
  ['job.publish', [TOPIC], [null]],
  ['job.call', ['a', TOPIC, 'welcome', DATA], `job.call(stepName, topic, ${NAME_FIRST}`],
  ['job.call', [TOPIC, DATA], 'job.call(stepName, topic, body)'],
  ['job.ack', [{ publish: [{ topic: TOPIC, data: DATA }] }], '{ body: data }'],
  ['job.ack', [{ publish: [{ topic: TOPIC }] }], [null]],
  ['job.ack', ['a result of then()'], []],
  ['job.sleep', [5000], "job.sleep('cool-down', 5000)"],
  ['job.step', [handler], 'step(name, () => work())'],
  ['job.update', [DATA], 'body'],
];

/** Each row has a method, its arguments and a part of its warning. A warning appears once, so no other test may cause it. */
const SUSPICIOUS: [string, unknown[], string][] = [
  ['topic.publish', ['user-1', 0], `publish(${NAME_FIRST}`],
  ['topic.consume', [handler, 5], 'Pass { prefetch'],
  ['topic.receive', [10], 'Pass { signal, timeoutMs, max'],
  ['topic.peek', ['dead'], 'state'],
  ['topic.peek', [['waiting'], 0, 10], 'state'],
  ['topics.pause', [TOPIC, 'receiving'], 'only }'],
  ['job.publish', [TOPIC, 'user-1', ''], `job.publish(topic, ${NAME_FIRST}`],
  ['job.emit', ['token', DATA], 'job.emit({ type, data })'],
  ['job.nack', [0], 'Pass { delayMs, reason }'],
];

describe('a call', () => {
  it.each(SUSPICIOUS)('of %s with %j works after one warning', async (path, args, text) => {
    const { calls } = jest.spyOn(process, 'emitWarning').mock;
    const outcomes = [await run(path, args), await run(path, args)];
    expect(outcomes).toMatchObject([{ error: undefined }, { error: undefined }]);
    expect(calls.map(([warning]) => warning)).toEqual([expect.stringContaining(text)]);
  });

  it.each(CALLS)('of %s with %j works or shows the right call', async (path, args, expected) => {
    const { error, bodies } = await run(path, args);
    const refusal = error instanceof RrmqError && error.outcome === 'none' ? error.message : error;
    const isRefused = typeof expected === 'string';
    const hasAdvice = isRefused && typeof refusal === 'string' && refusal.includes(expected);
    expect([hasAdvice ? expected : refusal, bodies]).toEqual(
      isRefused ? [expected, []] : [undefined, expected],
    );
  });

  class WithHook extends Emails {
    onError(): void {}
  }

  class WithoutFields {
    welcome(): void {}

    onError(): void {}
  }

  class WithGetter {
    get welcome(): () => void {
      return handler;
    }
  }

  class Options {
    readonly prefetch = 1;

    onError(): void {}
  }

  it.each<[string, unknown[], number]>([
    ['no argument', [], 0],
    ['options that are an instance', [new Options()], 0],
    ['an option that is undefined', [{ prefetch: 1, concurrency: undefined }], 0],
    ['an undefined handler', [undefined], 1],
    ['an undefined handler and options', [undefined, { concurrency: 2 }], 1],
    ['an undefined handler for a name', [{ welcome: undefined }], 1],
    ['the path of a module', ['./processor.js'], 1],
    ['handlers that have a method named like an option', [new WithoutFields()], 1],
    ['a handler that is a getter', [new WithGetter()], 1],
  ])(
    'of consume with %s starts a loop, and warns if that may be a mistake',
    async (_, args, count) => {
      const topic = client.topic(await createTopic());
      const { calls } = jest.spyOn(process, 'emitWarning').mock;
      await using consumer = topic.consume(...(args as []));
      expect(Symbol.asyncIterator in consumer).toBe(true);
      expect(calls.filter((each) => JSON.stringify(each).includes('RRMQ_NO_HANDLER'))).toHaveLength(
        count,
      );
    },
  );

  it.each<[string, unknown[]]>([
    ['an instance', [new Emails()]],
    ['an instance that inherits them', [new WithHook(), {}]],
    ['a proxy', [new Proxy(new Emails(), {})]],
    ['a Map', [new Map([['welcome', () => 'Welcome']])]],
  ])('of consume runs the methods of %s, and no method of Object', async (_label, args) => {
    const topic = client.topic(await createTopic());
    await using _ = topic.consume(...(args as [typeof handler]));
    expect(await topic.publishAndWait(1, { name: 'welcome' })).toBe('Welcome');
    for (const name of ['toString', 'constructor', 'subject'])
      await expect(topic.publishAndWait(1, { name })).rejects.toThrow('the unknown name');
  });

  it('of any method with missing or misplaced arguments throws only RRMQ errors, and deletes nothing', async () => {
    const name = await createTopic();
    await using own = connect(queue.url);
    const topic = own.topic(name);
    const { id } = await topic.publish(DATA, { key: 'k', delayMs: 3_600_000 });
    const { deadLetters, moves } = topic;
    const roots = { ...Object.fromEntries(Object.entries(own)), own, topic, deadLetters, moves };
    // These calls would wait, or affect the whole test.
    const skipped =
      /^(?:constructor|close|consume|receive|publishAndWait|save|restore|finalizeUpgrade|transferLeadership)$/;
    const values = [undefined, null, 7, [null]];
    const lists = values.flatMap((each) => [[each], ['a', each], ['a', 'b', each]]);
    const failures: string[] = [];
    for (const [root, owner] of Object.entries(roots))
      for (const method of Object.getOwnPropertyNames(Object.getPrototypeOf(owner)))
        for (const args of skipped.test(method) ? [] : lists)
          await call(roots, `${root}.${method}`, args, name).catch((error: unknown) => {
            if (!(error instanceof RrmqError) || error.message.includes('"undefined"'))
              failures.push(`${root}.${method}(${JSON.stringify(args)}): ${String(error)}`);
          });
    expect(failures).toEqual([]);
    expect((await topic.message(id)).body).toEqual(DATA);
  }, 60_000);
});

describe('a handler', () => {
  it('can be a typed method of an instance', async () => {
    class Lengths {
      readonly #offset = 1;

      measure({ body }: Delivery<string>): number {
        return body.length + this.#offset;
      }
    }
    const topic = client.topic<string, number>(await createTopic());
    await using _ = topic.consume(new Lengths(), { concurrency: 2 });
    expect(await topic.publishAndWait('tea', { name: 'measure' })).toBe(4);
  });

  it.each<[string, (job: Bound<Delivery>) => unknown]>([
    ['has a default for a second parameter', (job, token = '') => token || job.body],
    [
      'destructures the methods',
      async ({ body, step, progress, emit, sleep, update, results }) => {
        emit('a');
        await Promise.all([progress(1), update({ priority: 1 }), results()]);
        await sleep('nap', 0);
        return step('a', () => body);
      },
    ],
    [
      'replaces a method',
      async (job) => {
        const { step } = job;
        job.step = (name: string) => step(name, () => job.body) as Promise<never>;
        return job.step('a', () => 'replaced');
      },
    ],
    [
      'spies on a method',
      async (job) => {
        const spies = [jest.spyOn(job, 'progress'), mock.method(job, 'emit')];
        await job.progress(1);
        job.emit(1);
        return spies.every((spy) => spy.mock.calls.length === 1) && job.body;
      },
    ],
    [
      'clones the job',
      async (job) => {
        await job.progress(1);
        return structuredClone(job).body;
      },
    ],
  ])('completes its job if it %s', async (_, each) => {
    const topic: Bound<Topic> = client.topic(await createTopic());
    const { consume, publishAndWait } = topic;
    const consumer: Bound<HandlerConsumer> = consume(each);
    const { stop } = consumer;
    expect(await publishAndWait(DATA)).toEqual(DATA);
    await stop();
  });

  it.each([new Error('Out of tea'), 'Out of tea'])('can pass %p to nack', async (reason) => {
    const topic = client.topic(await createTopic());
    await using _ = topic.consume(({ nack }: Bound<Delivery>) =>
      Promise.reject(reason).catch(nack),
    );
    await expect(topic.publishAndWait(1)).rejects.toThrow('Out of tea');
  });

  type Done = (error: unknown, value?: unknown) => void;
  const convert = (_: unknown, done?: Done): void => void setImmediate(() => done?.(null, 'tea'));

  it.each<[string, (topic: Topic) => unknown]>([
    ['a function', (topic) => topic.consume(convert)],
    ['a bound function', (topic) => topic.consume(convert.bind(null))],
    ['an async function', (topic) => topic.consume(async (job, token?: string) => [job, token])],
    ['a batch handler', (topic) => topic.consumeBatch(convert)],
    ['the only named handler', (topic) => topic.consume({ convert })],
  ])('with a second parameter is refused if it is %s', async (_, start) => {
    const topic = client.topic(await createTopic());
    expect(() => start(topic)).toThrow(/declares a second parameter.*util\.promisify\(handler\)/);
  });

  it('with a callback runs after the conversion that the error advises', async () => {
    for (const handlers of [promisify(convert), { convert: promisify(convert) }]) {
      const topic = client.topic(await createTopic());
      await using _ = topic.consume(handlers as never, {});
      expect(await topic.publishAndWait(1, { name: 'convert' })).toBe('tea');
    }
  });

  it('can have a helper with two parameters, which no job can select', async () => {
    const topic = client.topic(await createTopic());
    const handlers = {
      add: jest.fn((a: number, b: number) => a + b),
      welcome(): number {
        return this.add(1, 2);
      },
    };
    await using _ = topic.consume(handlers as never, {});
    expect(await topic.publishAndWait(1, { name: 'welcome' })).toBe(3);
    await expect(topic.publishAndWait(1, { name: 'add' })).rejects.toThrow(
      '"add" declares a second',
    );
    expect(handlers.add).toHaveBeenCalledTimes(1);
  });

  it('can call a child without a body', async () => {
    const [parent, child] = [client.topic(await createTopic()), client.topic(await createTopic())];
    child.consume(({ body }) => [body]);
    await using _ = parent.consume((job) => job.call('a', child, undefined));
    expect(await parent.publishAndWait(undefined)).toEqual([null]);
  });
});

describe('a handle', () => {
  it('can have its methods mocked', async () => {
    const topic = client.topic(await createTopic());
    const { mock: spy } = mock.method(topic, 'publish');
    await topic.publish(1);
    expect(spy.callCount()).toBe(1);
  });

  it('equals another handle of its topic, and can be cloned', () => {
    expect(client.topic('a')).toStrictEqual(client.topic('a'));
    expect(client.topic('a')).not.toEqual(client.topic('b'));
    expect(structuredClone(client.topic('a')).name).toBe('a');
  });

  it('shows a spy on its prototype, which also sees a destructured method', async () => {
    const topic: Bound<Topic> = client.topic(await createTopic());
    const { publish } = topic;
    jest.spyOn(Object.getPrototypeOf(topic) as Topic, 'publish');
    await Promise.all([publish(1), topic.publish(2)]);
    expect(topic.publish).toHaveBeenCalledTimes(2);
  });

  it('keeps its topic when a wrapper calls the saved method of another handle', async () => {
    const first: Bound<Topic> = client.topic(await createTopic());
    const second = client.topic(await createTopic());
    const { publish } = first;
    jest.spyOn(Object.getPrototypeOf(first) as Topic, 'publish').mockImplementation(function (
      this: Topic,
      body,
    ) {
      return publish.call(this, [body]);
    });
    await Promise.all([first.publish(1), second.publish(2)]);
    expect(await readyBodies(client, first.name)).toEqual([[1]]);
    expect(await readyBodies(client, second.name)).toEqual([[2]]);
  });
});

it('A delivery, a stored message and a search result can be published again', async () => {
  const [topic, copies] = [client.topic(await createTopic()), client.topic(await createTopic())];
  const { id } = await topic.publish('text', { name: 'a', key: 'k', ttlMs: 60_000 });
  const [delivery] = await topic.receive();
  await delivery?.nack({ reason: 'No tea' });
  const jobs: unknown[] = [delivery, await topic.message(id)];
  for await (const { job } of client.jobs.search({ topic, state: 'dead' })) jobs.push(job);
  await copies.publishMany(jobs as Delivery[]);
  for (const job of jobs) await copies.publish('text', job as Delivery);
  expect((await client.topics.get(copies)).stats.published).toBe(6);
});

it('A schedule needs no message', async () => {
  const topic = await createTopic();
  await client.schedules.put('bare', { topic, cron: CRON });
  await client.schedules.put('named', { topic, cron: CRON, message: { name: 'cleanup' } });
  for (const name of ['bare', 'named']) await client.schedules.run(name);
  expect(await client.topic(topic).receive({ max: 2 })).toMatchObject([
    { body: null, name: undefined },
    { body: null, name: 'cleanup' },
  ]);
});

it('topics.ensure applies settings to each listed topic that is missing', async () => {
  const [existing, target] = [await createTopic(), defineTopic('target')];
  const defined = defineTopic('defined', { settings: { leaseMs: 5000, maxFailures: 9 } });
  const settings = { maxFailures: 3, leaseMs: undefined, copyDeadTo: { topic: target } };
  expect(await client.topics.ensure([defined, existing], settings as object)).toMatchObject([
    { created: true, settings: { leaseMs: 5000, maxFailures: 3, copyDeadTo: { topic: 'target' } } },
    { created: false, settings: { maxFailures: 1 } },
  ]);
  expect((await client.topics.get(target)).settings.maxFailures).toBe(10);
  const signal = AbortSignal.abort();
  for (const ensured of [
    client.topics.ensure('x', { signal }),
    client.topics.ensure('x', {}, { signal }),
  ])
    await expect(ensured).rejects.toMatchObject({ code: 'aborted' });
});
