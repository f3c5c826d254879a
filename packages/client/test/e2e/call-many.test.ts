/** Tests what is specific to JavaScript in `job.callMany`. The shared rules are in `handler-rules/call-many.json`. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import {
  type CallManyOptions,
  type Handler,
  JobFailed,
  Reject,
  type RrmqClient,
  type Topic,
  type TopicSettings,
  connect,
  defineTopic,
} from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import * as z from 'zod';

const WAIT = { timeoutMs: PATIENCE_MS };

let queue: EmbeddedQueue;
let client: RrmqClient;
let parents: Topic;
let children: Topic;
let topics = 0;

async function newTopic(settings: TopicSettings = {}): Promise<Topic> {
  const all = { retention: { maxMessages: 10 }, maxFailures: 1, ...settings };
  return client.topic((await client.topics.create(`t${++topics}`, all)).name);
}

beforeAll(async () => {
  queue = await startEmbedded({ frozenAt: new Date('2030-01-01') });
});
beforeEach(async () => {
  client = connect(queue.url, WAIT);
  parents = await newTopic();
  children = await newTopic();
});
afterEach(async () => {
  await client.close();
  await using admin = connect(queue.url);
  for await (const { name } of admin.topics.list()) await admin.topics.delete(name);
});
afterAll(() => queue.close());

const quiet = { onError: () => undefined };
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const echo = () => children.consume(({ body }) => body, { concurrency: 100 });
const countPublished = async () => (await client.topics.get(children)).stats.published;
const untilState = (id: string, state: string) =>
  until(`the parent is ${state}`, async () => (await parents.message(id)).state === state);

function run(handler: Handler<unknown>): Promise<unknown> {
  parents.consume(handler, quiet);
  return parents.publishAndWait(null, WAIT);
}

describe('job.callMany', () => {
  it('types and validates the bodies and the results with the schemas of a topic', async () => {
    const result = z.number().transform((length) => ({ length }));
    const words = defineTopic(children.name, { schema: z.string(), result });
    children.consume(({ body }) => (body === 'bad' ? body : String(body).length));
    const seen = await run(async (job) => {
      const plain: { length: number }[] = await job.callMany('plain', words, ['a', 'bc']);
      const settled: PromiseSettledResult<{ length: number }>[] = await job.callMany(
        'settled',
        words,
        ['def', 'bad'],
        { settle: true },
      );
      // @ts-expect-error The second body is not a string.
      const refused = await job.callMany('refused', words, ['a', 2]).catch(String);
      return [plain, settled.map(({ status }) => status), refused];
    });
    expect(seen).toEqual([
      [{ length: 1 }, { length: 2 }],
      ['fulfilled', 'rejected'],
      expect.stringContaining('bodies[1]'),
    ]);
    expect(await countPublished()).toBe(4);
  });

  it('keeps binary bodies, large bodies, long integers and missing values', async () => {
    const large = 'é'.repeat(400_000);
    children.consume(({ body, contentType }) => {
      if (body instanceof Uint8Array) return [contentType, ...body];
      return typeof body === 'string' ? body === large : (body ?? undefined);
    });
    let results: unknown;
    await run(async (job) => {
      const bodies = [Uint8Array.of(0, 255), large, large, large, 2n ** 60n + 1n, undefined];
      results = await job.callMany('all', children, bodies, { contentType: 'image/png' });
    });
    expect(results).toEqual([['image/png', 0, 255], true, true, true, 2n ** 60n + 1n, undefined]);
  });

  it('publishes the bodies as they were at the call', async () => {
    echo();
    const results = await run((job) => {
      const bodies = [{ page: 1 }];
      const called = job.callMany('page', children, bodies);
      Object.assign(bodies[0] ?? {}, { page: 2 });
      bodies.push({ page: 3 });
      return called;
    });
    expect(results).toEqual([{ page: 1 }]);
  });

  it.each<[string, unknown, object, string]>([
    ['a body that is not JSON', [...range(1500), new Map()], {}, 'bodies[1500]'],
    ['bodies that are not an array', 'text', {}, 'an array of bodies'],
    ['a shared dedupId', [1, 2], { dedupId: 'a' }, 'cannot share a dedupId'],
    ['an invalid priority', [1], { priority: 10 }, 'priority'],
    ['a switch that is not a Boolean', [1], { settle: 'yes' }, '"settle" must be true or false'],
    [
      'a body above the limit of the topic',
      [...range(1500), 'x'.repeat(2000)],
      {},
      'message-too-large',
    ],
  ])('refuses %s before the first child', async (_, bodies, options, reason) => {
    await client.topics.update(children, { limits: { maxMessageBytes: 1024 } });
    const failed = run((job) =>
      job.callMany('page', children, bodies as unknown[], options as CallManyOptions),
    );
    await expect(failed).rejects.toMatchObject({ reason: expect.stringContaining(reason) });
    expect(await countPublished()).toBe(0);
  });

  it.each([false, true])('describes the failed child, with settle: %s', async (settle) => {
    let id: string | undefined;
    children.consume((job) => {
      if (job.body !== 'torn') return;
      id = job.id;
      throw new Reject('The page is torn');
    }, quiet);
    let error: unknown;
    await run(async (job) => {
      error = await job.callMany('page', children, ['fine', 'torn'], { settle }).then(
        ([, outcome]) => (outcome as PromiseRejectedResult).reason as unknown,
        (thrown: unknown) => thrown,
      );
    });
    expect(error).toBeInstanceOf(JobFailed);
    expect(error).toMatchObject({ reason: 'The page is torn' });
    expect((error as JobFailed).job).toMatchObject({ id, body: 'torn' });
  });

  it('repeats only the dead children after the handler has thrown the collected errors', async () => {
    const runs: unknown[] = [];
    children.consume(({ body, redrives }) => {
      runs.push(body);
      if (body !== 1 && redrives === 0) throw new Reject('The model is down');
      return body;
    }, quiet);
    parents.consume(async (job) => {
      const outcomes = await job.callMany('page', children, range(3), { settle: true });
      const errors = outcomes.flatMap((each) =>
        each.status === 'rejected' ? [each.reason as JobFailed] : [],
      );
      if (errors.length > 0) throw new AggregateError(errors);
      return outcomes;
    }, quiet);
    const { id } = await parents.publish(null);
    await untilState(id, 'dead');
    await parents.deadLetters.redrive({ ids: [id] });
    expect(await parents.waitFor(id, WAIT)).toEqual(
      range(3).map((value) => ({ status: 'fulfilled', value })),
    );
    expect(runs.toSorted((a, b) => Number(a) - Number(b))).toEqual([0, 0, 1, 2, 2]);
  });

  it.each([
    ['its own error', false],
    ["a child's error", true],
  ])(
    'is a cause of dead letters itself only for its own error, after throwing %s',
    async (_, wraps) => {
      children.consume(() => new Reject('The model is down'), quiet);
      parents.consume(async (job) => {
        const [outcome] = await job.callMany('page', children, range(1), { settle: true });
        const cause: unknown = wraps && outcome?.status === 'rejected' ? outcome.reason : undefined;
        throw new Reject('The report is invalid', { cause });
      }, quiet);
      const { id } = await parents.publish(null);
      await untilState(id, 'dead');
      const response = await fetch(`${queue.url}/v1/dead/causes`);
      expect((await response.text()).includes('The report is invalid')).toBe(!wraps);
    },
  );

  it('keeps the outcomes that the handler has acted on, when an earlier child fails the job', async () => {
    const runs: unknown[] = [];
    children.consume(({ body, redrives }) => {
      runs.push(body);
      if (redrives === 0) throw new Reject('The model is down');
    }, quiet);
    parents.consume(async (job) => {
      const cover = job.call('cover', children, 'cover');
      const pages = job.callMany('page', children, ['page'], { settle: true });
      const [[outcome]] = await Promise.all([pages, cover.catch(() => undefined)]);
      await job.step('report', () => undefined);
      await cover;
      return outcome?.status;
    }, quiet);
    const { id } = await parents.publish(null);
    await untilState(id, 'dead');
    await parents.deadLetters.redrive({ ids: [id], includeAnswered: true });
    expect(await parents.waitFor(id, WAIT)).toBe('rejected');
    expect(runs).toEqual(['cover', 'page', 'cover']);
  });

  it('gives a resumed handler the child that it has caught, even after a redrive of that child', async () => {
    children.consume(({ redrives }) => {
      if (redrives === 0) throw new Reject('The model is down');
    }, quiet);
    const seen: { id: string; body: unknown }[] = [];
    const handler: Handler<unknown> = async (job) => {
      await job.callMany('page', children, ['first', 'second']).catch((error: JobFailed) => {
        seen.push({ id: error.job.id, body: error.job.body });
      });
      await job.waitForSignal('go');
    };
    const first = parents.consume(handler, { idleMs: 0 });
    const { id } = await parents.publish(null);
    await until('the parent waits for the signal', async () => {
      const { waitsFor, children: counts } = await parents.message(id);
      return waitsFor?.[0]?.name === 'go' && counts?.failed === 2;
    });
    await first.stop();
    await children.deadLetters.redrive({ ids: [seen[0]?.id ?? ''], includeAnswered: true });
    parents.consume(handler);
    await parents.signal(id, 'go');
    await parents.waitFor(id, WAIT);
    expect(seen.length).toBeGreaterThan(1);
    expect(seen.at(-1)).toEqual(seen[0]);
  });

  it('waits for matching code if the remaining children would go to another topic', async () => {
    await client.topics.update(children, { limits: { maxMessages: 1 } });
    const errors: unknown[] = [];
    const other = await newTopic();
    let target = children;
    parents.consume((job) => job.callMany('page', target, range(2)), {
      idleMs: 0,
      onError: (error) => errors.push(error),
    });
    const { id } = await parents.publish(null);
    await untilState(id, 'waiting');
    target = other;
    echo();
    await until('the conflict', () => errors.length > 0);
    expect(String(errors[0])).toContain(`has begun to publish the children of step "page"`);
    target = children;
    await queue.advance(60_000, WAIT);
    expect(await parents.waitFor(id, WAIT)).toEqual([0, 1]);
  });

  it('continues on another worker after a part of its children', async () => {
    await client.topics.update(children, { limits: { maxMessages: 1200 } });
    const handler: Handler<unknown> = (job) => job.callMany('page', children, range(2500));
    const first = parents.consume(handler);
    const { id } = await parents.publish(null);
    await until('the topic is full', async () => (await countPublished()) === 1200);
    await first.stop();
    parents.consume(handler);
    echo();
    await queue.advance(10_000, WAIT);
    expect(await parents.waitFor(id, WAIT)).toEqual(range(2500));
    expect(await countPublished()).toBe(2500);
  });

  it('waits for matching code if a resumed handler passes another number of bodies', async () => {
    const errors: unknown[] = [];
    let width = 2;
    parents.consume((job) => job.callMany('page', children, range(width)), {
      idleMs: 0,
      onError: (error) => errors.push(error),
    });
    const { id } = await parents.publish(null);
    await untilState(id, 'waiting');
    width = 3;
    echo();
    await until('the conflict', () => errors.length > 0);
    expect(String(errors[0])).toContain('with 2 children, but the handler now passes 3 bodies');
    width = 2;
    await queue.advance(60_000, WAIT);
    expect(await parents.waitFor(id, WAIT)).toEqual([0, 1]);
  });

  it('finishes within idle() and advance() of the embedded queue', async () => {
    children.consume(({ body }) => body, { concurrency: 100 });
    parents.consume((job) => job.callMany('page', children, range(1500), { delayMs: 3_600_000 }));
    const { id } = await parents.publish(null);
    await queue.idle(WAIT);
    expect(await parents.message(id)).toMatchObject({ children: { total: 1500, completed: 0 } });
    await queue.advance(3_600_000, WAIT);
    expect(await parents.message(id)).toMatchObject({ state: 'completed', result: range(1500) });
  });
});

it('inherit leaves out the trace context and the attributes of RRMQ', async () => {
  children.consume(({ attributes }) => attributes);
  parents.consume((job) => job.call('page', children, 1, { inherit: true, name: 'render' }));
  const excluded = { traceparent: 'a', tracestate: 'b', baggage: 'c', 'rrmq-types': 'd' };
  const options = { name: 'extract', attributes: { tenant: 'acme', ...excluded }, ...WAIT };
  expect(await parents.publishAndWait(null, options)).toEqual({ tenant: 'acme', name: 'render' });
});

it('watch reports the counts of the children without the steps', async () => {
  parents.consume((job) => job.callMany('page', children, range(1500)));
  const { id } = await parents.publish(null);
  const completed: number[] = [];
  for await (const status of parents.watch(id, { steps: false, ...WAIT })) {
    expect(status.steps).toEqual([]);
    if (status.children === undefined) continue;
    expect(status.children).toMatchObject({ total: 1500, failed: 0 });
    if (completed.push(status.children.completed) === 1) echo();
  }
  expect([completed[0], completed.at(-1)]).toEqual([0, 1500]);
});
