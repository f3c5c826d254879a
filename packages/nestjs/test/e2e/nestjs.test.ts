import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Inject, Injectable, type ModuleMetadata, type Provider, Scope } from '@nestjs/common';
import { REQUEST } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { type Delivery, type RrmqClient, defineTopic } from '@rrmq/client';
import {
  InjectClient,
  InjectTopic,
  type JobOf,
  Processor,
  RRMQ_CLIENT,
  RrmqModule,
  type RrmqOptions,
  type TopicOf,
} from '@rrmq/nestjs';
import { EMPTY, NEVER, finalize, from, of, throwError } from 'rxjs';
import { z } from 'zod';
import { readyBodies, startConnected } from '../../../../apps/node/test/support/embedded.ts';
import { until } from '../../../../apps/node/test/support/until.ts';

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

  it("keeps an operator's settings, and consumes nothing with consume: false", async () => {
    await client.topics.create('tuned', { maxFailures: 9 });
    @Processor(defineTopic('tuned', { settings: { maxFailures: 2 } }))
    class Worker {
      process(): void {}
    }
    const app = await start([Worker], { consume: false });
    await app.get<RrmqClient>(RRMQ_CLIENT).topic('tuned').publish(1);
    await embedded.queue.advance(1000);
    await app.close();
    expect((await client.topics.get('tuned')).settings.maxFailures).toBe(9);
    expect(await readyBodies(client, 'tuned')).toEqual([1]);
  });

  it('finishes running jobs before it stops the relay and the client', async () => {
    const events: string[] = [];
    const closing = new EventTarget();
    @Injectable()
    class Worker {
      @InjectClient() readonly client!: RrmqClient;
      @Processor('draining')
      async handle(): Promise<void> {
        events.push('started');
        await once(closing, 'close');
        await this.client.topics.get('draining');
        events.push('finished');
      }
      onModuleDestroy(): void {
        closing.dispatchEvent(new Event('close'));
      }
      onApplicationShutdown(): void {
        events.push('resources closed');
      }
    }
    const relay = async () => ({ stop: async () => void events.push('relay stopped') });
    const app = await start([Worker, { provide: 'alias', useExisting: Worker }], { relay });
    await client.topic('draining').publishMany([{ body: 1 }, { body: 2 }]);
    await until('the job starts', () => events[0]);
    await app.close();
    expect(events).toEqual(['started', 'finished', 'resources closed', 'relay stopped']);
    expect(await readyBodies(client, 'draining')).toEqual([2]);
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
});
