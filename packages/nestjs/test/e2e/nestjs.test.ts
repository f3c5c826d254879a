import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import {
  Global,
  Inject,
  Injectable,
  Logger,
  Module,
  type ModuleMetadata,
  type Provider,
  Scope,
} from '@nestjs/common';
import { ContextIdFactory, LazyModuleLoader, ModuleRef, REQUEST } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import {
  type DeadJob,
  type Delivery,
  type Middleware,
  type RrmqClient,
  defineJob,
  defineTopic,
} from '@rrmq/client';
import {
  InjectClient,
  InjectTopic,
  type JobOf,
  OnCompleted,
  OnDead,
  Processor,
  RRMQ_CLIENT,
  RrmqConsumers,
  RrmqModule,
  type RrmqOptions,
  type TopicOf,
} from '@rrmq/nestjs';
import { readyBodies, startConnected } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import { EMPTY, NEVER, defer, finalize, from, of, throwError } from 'rxjs';
import { z } from 'zod';

let embedded: Awaited<ReturnType<typeof startConnected>>;
let client: RrmqClient;

beforeAll(async () => {
  embedded = await startConnected();
  ({ client } = embedded);
});

afterAll(async () => embedded[Symbol.asyncDispose]());

const settings = { retention: { completedMs: 3_600_000 } };

async function start(
  providers: Provider[],
  options: Partial<RrmqOptions> = {},
  imports: ModuleMetadata['imports'] = [],
) {
  const root = RrmqModule.forRootAsync({
    useFactory: async () => ({ urls: embedded.queue.url, ...options }),
  });
  return (
    await Test.createTestingModule({ imports: [root, ...imports], providers }).compile()
  ).init();
}

describe('the NestJS module', () => {
  it('injects typed topics and runs class and method processors', async () => {
    const lengths = defineTopic('lengths', {
      schema: z.string().trim(),
      result: z.number(),
      settings,
    });
    const doubles = defineTopic<number, number>('doubles', { settings });
    @Processor('lengths')
    class Worker {
      @InjectTopic(lengths) readonly topic!: TopicOf<typeof lengths>;
      @InjectClient() readonly client!: RrmqClient;

      process(job: JobOf<typeof lengths>): Promise<number> {
        return this.client.topic(doubles).publishAndWait(job.body.length);
      }

      @Processor(doubles)
      double(job: JobOf<typeof doubles>): number {
        return job.body * 2;
      }
    }
    const app = await start([Worker], {}, [RrmqModule.registerTopics(lengths)]);
    const { topic } = app.get(Worker);
    expect(await topic.publishAndWait(' abc ')).toBe(6);
    // @ts-expect-error The body must be a string.
    await expect(topic.publish(1)).rejects.toMatchObject({ code: 'invalid-body' });
    await app.close();
    await expect(topic.publish('late')).rejects.toMatchObject({ code: 'closed' });
  });

  it('creates the owner of shared rates first, and reports the cost of a job', async () => {
    const rate = { limit: 1000, periodMs: 86_400_000, unit: 'tokens', defaultCost: 10 };
    const model = defineTopic('model', { settings: { rate } });
    const prompts = defineTopic('prompts', { settings: { ...settings, rateFrom: model } });
    @Processor(prompts)
    class Worker {
      process(job: JobOf<typeof prompts>): unknown {
        job.reportCost({ tokens: 7 });
        return job.cost;
      }
    }
    const app = await start([Worker]);
    const cost = { tokens: 50 };
    expect(await client.topic(prompts).publishAndWait('text', { cost })).toEqual(cost);
    expect((await client.topics.get(model)).rateUsage?.rates).toMatchObject([{ used: 7 }]);
    await app.close();
  });

  it('subscribes to an Observable, and unsubscribes when the job is aborted', async () => {
    const observed = defineTopic('observed', { settings: { ...settings, maxFailures: 1 } });
    let isUnsubscribed = false;
    const sources = {
      values: of(1, 2),
      promised: Promise.resolve(of(3)),
      empty: EMPTY,
      failing: throwError(() => new Error('refused')),
      endless: NEVER.pipe(finalize(() => (isUnsubscribed = true))),
    };
    @Processor(observed, { jobTimeoutMs: 50, onError: () => undefined })
    class Worker {
      process({ body }: Delivery<keyof typeof sources>): unknown {
        return sources[body];
      }
    }
    const app = await start([Worker]);
    const topic = client.topic(observed);
    expect(await topic.publishAndWait('values')).toBe(2);
    expect(await topic.publishAndWait('promised')).toBe(3);
    expect(await topic.publishAndWait('empty')).toBeUndefined();
    await expect(topic.publishAndWait('failing')).rejects.toThrow('refused');
    await expect(topic.publishAndWait('endless')).rejects.toThrow('job timeout');
    expect(isUnsubscribed).toBe(true);
    await app.close();
  });

  it('streams the output of a processor that reads repeated signals', async () => {
    const chats = defineTopic('chats', { settings });
    @Processor(chats)
    class Worker {
      async process(job: JobOf<typeof chats>): Promise<void> {
        for await (const text of job.signals<string>('message')) {
          if (text === 'bye') return;
          await job.step(text, () => from(text).forEach((token) => job.emit(token)));
        }
      }
    }
    const app = await start([Worker]);
    const topic = client.topic(chats);
    const { id } = await topic.publish(null);
    for (const text of ['hi', 'bye']) await topic.signal(id, 'message', text, { append: true });
    const seen: string[] = [];
    for await (const { step, value } of topic.output<string>(id)) seen.push(`${step} ${value}`);
    expect(seen).toEqual(['hi h', 'hi i']);
    await app.close();
  });

  it('runs durable steps with the options of the processor', async () => {
    const durable = defineTopic('durable', { settings: { ...settings, maxFailures: 1 } });
    const stepPolicy = { maxFailures: 2, backoff: { initialMs: 1 } };
    let [runs, charges] = [0, 0];
    @Processor(durable, { stepPolicy, idleMs: 60_000, drainMs: 0, onError: () => undefined })
    class Worker {
      async process(job: Delivery): Promise<unknown> {
        runs += 1;
        await job.step('charge', () => {
          charges += 1;
          if (charges === 1) throw new Error('The bank is offline.');
        });
        return from(job.sleep('pause', 50).then(() => 'paid'));
      }
    }
    const app = await start([Worker]);
    expect(await client.topic(durable).publishAndWait(1)).toBe('paid');
    // The long idle period keeps the first run alive through the backoff and the sleep.
    expect({ runs, charges }).toEqual({ runs: 1, charges: 2 });
    await app.close();
  });

  it('creates a request-scoped processor for each job', async () => {
    const scoped = defineTopic('scoped', { settings });
    @Processor(scoped)
    class Worker {
      @Inject(REQUEST) readonly job!: Delivery;
      process(): unknown {
        return this.job.body;
      }
    }
    const app = await start([Worker]);
    for (const body of [1, 2]) expect(await client.topic(scoped).publishAndWait(body)).toBe(body);
    await app.close();
  });

  it.each([
    ['class', Scope.REQUEST],
    ['factory', Scope.REQUEST],
    ['factory', Scope.TRANSIENT],
  ])('lets a processor from a %s with scope %d find the scope of its job', async (kind, scope) => {
    const topic = defineTopic(`found-${kind}-${scope}`, { settings });
    @Injectable({ scope: Scope.REQUEST })
    class Tenant {}
    @Processor(topic)
    class Worker {
      @Inject(Tenant) tenant!: Tenant;
      @Inject(ModuleRef) moduleRef!: ModuleRef;
      async process(job: Delivery): Promise<boolean> {
        return (
          this.tenant === (await this.moduleRef.resolve(Tenant, ContextIdFactory.getByRequest(job)))
        );
      }
    }
    const useFactory = (tenant: Tenant, moduleRef: ModuleRef) =>
      Object.assign(new Worker(), { tenant, moduleRef });
    const provider =
      kind === 'class'
        ? Worker
        : { provide: Worker, scope, inject: [Tenant, ModuleRef], useFactory };
    const other = { provide: Date, scope, useFactory: () => new Date() };
    const app = await start([Tenant, provider, other]);
    expect(await client.topic(topic).publishAndWait(1)).toBe(true);
    await app.close();
  });

  it('shares a durable provider between the jobs of one tenant, and injects the payload', async () => {
    const tenants = defineTopic('tenants', { settings });
    const contexts = { a: ContextIdFactory.create(), b: ContextIdFactory.create() };
    const attach = (own: { id: number }, { key }: { key: 'a' | 'b' }) => ({
      resolve: ({ isTreeDurable }: { isTreeDurable: boolean }) =>
        isTreeDurable ? contexts[key] : own,
      payload: { tenant: key },
    });
    @Processor(tenants)
    @Injectable({ scope: Scope.REQUEST, durable: true })
    class Worker {
      @Inject(REQUEST) readonly payload!: { tenant: string };
      count = 0;
      process(): string {
        return `${this.payload.tenant}${(this.count += 1)}`;
      }
    }
    const app = await start([Worker]);
    ContextIdFactory.apply({ attach });
    const results = [];
    try {
      for (const key of ['a', 'b', 'a'])
        results.push(await client.topic(tenants).publishAndWait(1, { key }));
    } finally {
      Reflect.deleteProperty(ContextIdFactory, 'strategy');
      await app.close();
    }
    expect(results).toEqual(['a1', 'b1', 'a2']);
  });

  it('warns of a processor that only a scoped factory with another token creates', async () => {
    @Processor('hidden')
    class Hidden {
      process(): void {}
    }
    using warn = jest.spyOn(Logger.prototype, 'warn').mockReturnValue();
    await (await start([])).close();
    expect(warn).not.toHaveBeenCalled();
    await (
      await start([{ provide: 'hidden', scope: Scope.REQUEST, useFactory: () => new Hidden() }])
    ).close();
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('{ provide: Hidden, useFactory }'));
  });

  it('injects the dependencies of a transient processor', async () => {
    const transient = defineTopic('transient', { settings });
    @Processor(transient)
    @Injectable({ scope: Scope.TRANSIENT })
    class Worker {
      @Inject('answer') readonly answer!: number;
      process(): number {
        return this.answer;
      }
    }
    const app = await start([Worker, { provide: 'answer', useValue: 42 }]);
    expect(await client.topic(transient).publishAndWait(1)).toBe(42);
    await app.close();
  });

  it("keeps an operator's settings with a warning, and consumes nothing with consume: false", async () => {
    await client.topics.create('tuned', { maxFailures: 9 });
    @Processor(defineTopic('tuned', { settings: { maxFailures: 2 } }))
    class Worker {
      process(): void {}
    }
    using warn = jest.spyOn(process, 'emitWarning').mockReturnValue();
    const app = await start([Worker], { consume: false }, [RrmqModule.registerTopics('tuned')]);
    expect(warn.mock.calls).toEqual([
      [
        expect.stringContaining('maxFailures is 9 instead of 2'),
        expect.objectContaining({ code: 'RRMQ_SETTINGS_DIFFER' }),
      ],
    ]);
    app.get(RrmqConsumers).get('tuned').resume();
    await app.get<RrmqClient>(RRMQ_CLIENT).topic('tuned').publish(1);
    await embedded.queue.advance(1000);
    await app.close();
    expect((await client.topics.get('tuned')).settings.maxFailures).toBe(9);
    expect(await readyBodies(client, 'tuned')).toEqual([1]);
  });

  it('runs jobs only between the last startup hook and the first shutdown hook', async () => {
    const events: string[] = [];
    const hooked = defineTopic<string>('hooked');
    const [STARTUP, SHUTDOWN] = [
      ['onModuleInit', 'onApplicationBootstrap'],
      ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'],
    ];
    const createModule = (
      name: string,
      imports: ModuleMetadata['imports'] = [],
      providers: Provider[] = [],
    ) => {
      @Module({ imports, providers })
      class Hooked {
        @InjectClient() readonly client!: RrmqClient;
      }
      for (const hook of [...STARTUP, ...SHUTDOWN])
        Object.assign(Hooked.prototype, {
          async [hook](this: Hooked) {
            await this.client.topic(hooked).publish(`${name}.${hook}`);
            await delay(20);
            events.push(STARTUP.includes(hook) ? 'startup' : 'shutdown');
          },
        });
      return Hooked;
    };
    @Processor(hooked)
    class Worker {
      async process(): Promise<void> {
        events.push('job');
        await delay(20);
        events.push('job');
      }
    }
    const [before, after] = [createModule('before'), createModule('after')];
    for (const each of [before, after]) Global()(each);
    const relay = async () => ({ stop: async () => void events.push('relay stopped') });
    const root = createModule('root', [
      before,
      RrmqModule.forRoot({ urls: embedded.queue.url, relay }),
      createModule('feature', [], [Worker, { provide: 'alias', useExisting: Worker }]),
      after,
    ]);
    const app = await (await Test.createTestingModule({ imports: [root] }).compile()).init();
    await until('a job starts', () => events.find((each) => each === 'job'));
    await app.close();
    expect(events.filter((each, at) => each !== events[at - 1])).toEqual([
      'startup',
      'job',
      'relay stopped',
      'shutdown',
    ]);
    const { published, acked } = (await client.topics.get('hooked')).stats;
    expect({ published, acked }).toEqual({
      published: 20,
      acked: events.filter((each) => each === 'job').length / 2,
    });
  });

  it.each(['fails', 'is overtaken by close()'])('runs no job if the startup %s', async (how) => {
    const topic = `unstarted-${how.length}`;
    @Processor(topic)
    class Worker {
      process(): void {}
      async onApplicationBootstrap(): Promise<void> {
        await client.topic(topic).publish(1);
        if (how === 'fails') throw new Error('The database is down.');
        await app.close();
      }
    }
    const imports = [RrmqModule.forRoot({ urls: embedded.queue.url })];
    const module = await Test.createTestingModule({ imports, providers: [Worker] }).compile();
    const app = module.createNestApplication();
    await app.init().catch(async () => embedded.queue.advance(1000).then(async () => app.close()));
    await embedded.queue.advance(1000);
    expect(await readyBodies(client, topic)).toEqual([1]);
  });

  it('creates the topics of a lazily loaded module', async () => {
    @Module({ imports: [RrmqModule.registerTopics(defineTopic('lazy', { settings }))] })
    class Lazy {}
    const app = await start([]);
    await app.get(LazyModuleLoader).load(() => Lazy);
    expect((await client.topics.get('lazy')).settings).toMatchObject(settings);
    await app.close();
  });

  it('releases a job that outlasts the shutdown timeout', async () => {
    let id: string | undefined;
    @Processor('stuck')
    class Worker {
      async process(job: Delivery): Promise<void> {
        ({ id } = job);
        await once(job.signal, 'abort');
      }
    }
    const app = await start([Worker], { shutdownTimeoutMs: 0 });
    await client.topic('stuck').publish(1);
    const started = await until('the job starts', () => id);
    await app.close();
    expect(await client.topic('stuck').message(started)).toMatchObject({
      state: 'ready',
      failures: 0,
    });
  });

  it('refuses a processor class without a process method', async () => {
    @Processor('empty')
    class Empty {}
    await expect(start([Empty])).rejects.toThrow('Empty has @Processor() but no process() method.');
  });

  it('refuses a processor or a hook with a parameter that it would never get', async () => {
    @Injectable()
    class Converter {
      @Processor('callbacks')
      convert(_: unknown, done: () => void): void {
        done();
      }
    }
    @Injectable()
    class Alerts {
      @OnDead('callbacks')
      notify(_: unknown, done: () => void): void {
        done();
      }
    }
    await expect(start([Converter])).rejects.toThrow('Converter.convert declares 2 parameters');
    await expect(start([Alerts])).rejects.toThrow('rewrite the method as an async method');
  });

  it('warns of options that are not an object, and injects a topic by any object with its name', () => {
    using warn = jest.spyOn(Logger.prototype, 'warn').mockImplementation(() => undefined);
    Processor('a', false as never);
    InjectTopic({ name: 'a' } as never);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("{ name: 'welcome', concurrency")]]);
  });

  it.each<[string, () => unknown]>([
    ["registerTopics('emails')", () => RrmqModule.registerTopics({ name: 'a' } as never)],
    ["@Processor('emails', {", () => Processor({ name: 'a' } as never)],
    ['forRoot({ urls:', () => start([], { urls: undefined, connection: {} } as never)],
  ])("refuses a call in the form of Nest's Bull modules, and shows %s", async (text, call) => {
    await expect(Promise.resolve().then(call)).rejects.toMatchObject({
      code: 'invalid-parameter',
      message: expect.stringContaining(text),
    });
  });
});

/** Returns a provider whose methods `m0`, `m1` and so on have the given decorators. */
function decorateMethods(...decorators: MethodDecorator[]): Provider {
  @Injectable()
  class Worker {}
  for (const [at, decorate] of decorators.entries()) {
    const descriptor = { value: () => undefined };
    Object.defineProperty(Worker.prototype, `m${at}`, descriptor);
    decorate(Worker.prototype, `m${at}`, descriptor);
  }
  return Worker;
}

describe('named processors', () => {
  it('are typed and validated by name, and run inside their own middleware', async () => {
    const named = defineTopic('named', {
      jobs: {
        measure: { schema: z.string().trim(), result: z.number() },
        double: defineJob<number, number>(),
        twice: defineJob<number, number>(),
        unhandled: defineJob<number>(),
      },
      settings: { ...settings, maxFailures: 1 },
    });
    const events: string[] = [];
    const trace =
      (label: string): Middleware =>
      (job, next) => {
        events.push(`${label} ${job.name}`);
        return next();
      };
    class Measurer {
      @InjectTopic(named) readonly topic!: TopicOf<typeof named>;

      @Processor('named', { name: 'measure', middleware: [trace('own')], concurrency: 2 })
      measure(job: JobOf<typeof named, 'measure'>): number {
        return job.body.length;
      }
    }
    class Doubler {
      @Processor(named, { name: 'double', concurrency: 2 })
      @Processor(named, { name: 'twice' })
      double(job: JobOf<typeof named, 'double'>): unknown {
        return of(job.body * 2);
      }
    }
    using error = jest.spyOn(Logger.prototype, 'error').mockReturnValue();
    const app = await start([Measurer, Doubler], { middleware: [trace('root')] }, [
      RrmqModule.registerTopics(named),
    ]);
    const { topic } = app.get(Measurer);
    const length: number = await topic.publishAndWait(' abc ', { name: 'measure' });
    expect(length).toBe(3);
    expect(await topic.publishAndWait(2, { name: 'double' })).toBe(4);
    expect(await topic.publishAndWait(3, { name: 'twice' })).toBe(6);
    expect(events).toEqual(['root measure', 'own measure', 'root double', 'root twice']);
    // @ts-expect-error The body of this name must be a string.
    await expect(topic.publish(1, { name: 'measure' })).rejects.toMatchObject({
      code: 'invalid-body',
    });
    await expect(topic.publishAndWait(1, { name: 'unhandled' })).rejects.toThrow(
      'are "measure", "double", "twice".',
    );
    await app.close();
    expect(error).toHaveBeenCalledTimes(1);
  });

  const defined = defineTopic('bad', { jobs: { a: defineJob() } });
  it.each([
    [
      'Worker.m0 and Worker.m1 set different values for concurrency',
      [
        Processor('bad', { name: 'a', concurrency: 1 }),
        Processor('bad', { name: 'b', concurrency: 2 }),
      ],
    ],
    [
      'Worker.m0 and Worker.m1 both process the name "a" of topic "bad"',
      [Processor('bad', { name: 'a' }), Processor('bad', { name: 'a' })],
    ],
    [
      'Worker.m1 processes one name of topic "bad", but Worker.m0 processes all',
      [Processor('bad'), Processor('bad', { name: 'a' })],
    ],
    [
      'Worker.m0 and Worker.m1 use different definitions of topic "bad"',
      [Processor(defined, { name: 'a' }), Processor(defineTopic('bad'), { name: 'b' })],
    ],
    ['Worker.m0 processes the name "b", which the definition', [Processor(defined, { name: 'b' })]],
    ['The name of Worker.m0 must be a string that is not empty', [Processor('bad', { name: '' })]],
    [
      'The middleware of Worker.m0 must be an array',
      [Processor('bad', { middleware: [undefined as never] })],
    ],
    ['Worker.m0 has @OnDead() for topic "bad", but', [OnDead('bad'), Processor('other')]],
  ])('fail the startup with the error: %s', async (text, decorators) => {
    await expect(start([decorateMethods(...decorators)])).rejects.toThrow(text);
  });
});

describe('hooks', () => {
  it('run in the scope of their job, and a failed @OnDead is retried', async () => {
    await client.topics.create('outcomes.dead', { backoff: { initialMs: 1 } });
    const outcomes = defineTopic<string>('outcomes', { settings: { maxFailures: 1 } });
    const completed: unknown[] = [];
    const dead: DeadJob[] = [];
    const others = new Set<string>();
    @Processor(outcomes, { onError: () => undefined, onDead: () => others.add('option') })
    class Worker {
      @Inject(REQUEST) readonly job!: DeadJob;
      hasProcessed = false;

      process({ body }: JobOf<typeof outcomes>): string {
        this.hasProcessed = true;
        if (body === 'bad') throw new Error('refused');
        return 'sent';
      }

      @OnCompleted(outcomes)
      onCompleted(job: JobOf<typeof outcomes>, result: string): unknown {
        return defer(() => of(completed.push([job.body, result, this.hasProcessed])));
      }

      @OnDead(outcomes)
      onDead(): unknown {
        return defer(() =>
          dead.push(this.job) === 1 ? throwError(() => new Error('down')) : EMPTY,
        );
      }
    }
    class Audit {
      @OnDead('outcomes')
      record(): void {
        others.add('method');
      }
    }
    const app = await start([Worker, Audit]);
    await client.topic(outcomes).publish('good');
    const { id } = await client.topic(outcomes).publish('bad');
    await until('the hook is retried', () => dead[1]);
    await app.close();
    expect(completed).toEqual([['good', 'sent', true]]);
    const expected = { id, body: 'bad', reason: expect.stringContaining('refused') };
    expect(dead).toMatchObject([expected, expected]);
    expect(others).toEqual(new Set(['option', 'method']));
  });

  it('start after the startup hooks, and are unsubscribed before the shutdown hooks', async () => {
    await client.topics.create('late.dead');
    await client.topics.create('late', { copyDeadTo: { topic: 'late.dead' } });
    const topic = client.topic('late');
    await topic.publish('rejected');
    for (const job of await topic.receive()) await job.reject('refused');
    await topic.publish('completed');
    const events: string[] = [];
    @Processor('late')
    class Worker {
      process(): void {}

      @OnCompleted('late')
      @OnDead('late')
      hang(): unknown {
        events.push('hook');
        return NEVER.pipe(finalize(() => events.push('unsubscribed')));
      }

      async onApplicationBootstrap(): Promise<void> {
        await embedded.queue.advance(1000);
        events.push('up');
      }

      onModuleDestroy(): void {
        events.push('down');
      }
    }
    using error = jest.spyOn(Logger.prototype, 'error').mockReturnValue();
    const app = await start([Worker], { shutdownTimeoutMs: 0 });
    await until('both hooks run', () => events[2]);
    await app.close();
    expect(events).toEqual(['up', 'hook', 'hook', 'unsubscribed', 'unsubscribed', 'down']);
    expect(await readyBodies(client, 'late.dead')).toEqual(['rejected']);
    expect(error).toHaveBeenCalledWith(expect.stringContaining('shut down'), expect.anything());
  });

  it('are unsubscribed when @OnDead exceeds the job timeout', async () => {
    let isUnsubscribed: true | undefined;
    @Processor('slow', { jobTimeoutMs: 50, onError: () => undefined })
    class Worker {
      process(job: Delivery): Promise<void> {
        return job.reject('refused');
      }

      @OnDead('slow')
      hang(): unknown {
        return NEVER.pipe(finalize(() => (isUnsubscribed = true)));
      }
    }
    const app = await start([Worker]);
    await client.topic('slow').publish(1);
    expect(await until('the hook is unsubscribed', () => isUnsubscribed)).toBe(true);
    await app.close();
  });
});

describe('RrmqConsumers', () => {
  it('controls each consumer of a topic that has several unnamed processors', async () => {
    const app = await start([decorateMethods(Processor('several'), Processor('several'))]);
    await app.get(RrmqConsumers).get('several').pause();
    await client.topic('several').publish(1);
    await embedded.queue.advance(1000);
    expect(await readyBodies(client, 'several')).toEqual([1]);
    await app.close();
  });

  it('pauses and resizes the consumer that named processors share, also during the startup', async () => {
    const finishers: (() => void)[] = [];
    class Worker {
      @Inject(RrmqConsumers) readonly consumers!: RrmqConsumers;

      async onModuleInit(): Promise<void> {
        this.consumers.get('controlled').setConcurrency(2);
        await this.consumers.get('controlled').pause();
        await client
          .topic('controlled')
          .publishMany(['a', 'b', 'a'].map((name, body) => ({ name, body })));
      }

      @Processor('controlled', { name: 'a', prefetch: 0 })
      @Processor('controlled', { name: 'b' })
      run(): Promise<void> {
        return new Promise((resolve) => finishers.push(resolve));
      }
    }
    const app = await start([Worker]);
    const consumer = app.get(RrmqConsumers).get('controlled');
    await embedded.queue.advance(1000);
    expect({ isPaused: consumer.isPaused, finishers }).toEqual({ isPaused: true, finishers: [] });

    consumer.resume();
    await until('two jobs run', () => finishers[1]);
    expect(await readyBodies(client, 'controlled')).toHaveLength(1);
    consumer.setConcurrency(3);
    await until('three jobs run', () => finishers[2]);
    const paused = consumer.pause();
    for (const finish of finishers) finish();
    await paused;
    expect((await client.topics.get('controlled')).stats.acked).toBe(3);

    expect(() => consumer.setConcurrency(0)).toThrow(RangeError);
    expect(() => app.get(RrmqConsumers).get('other')).toThrow('Topic "other" has no consumer');
    await app.close();
  });
});
