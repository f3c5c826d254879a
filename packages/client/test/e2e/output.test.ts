/** Covers readers, and the application code that only JavaScript has. The rules for all SDKs are in `handler-rules`. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { EventEmitter, once } from 'node:events';
import { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import {
  type Delivery,
  type HandleOptions,
  type Handler,
  type OutputEvent,
  RawJson,
  type RrmqClient,
  type Topic,
  Snooze,
  connect,
  defineJob,
  defineTopic,
} from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import {
  describeEntry,
  listCurrent,
  readOutput,
  waitForValue,
} from '@rrmq/test-support/handler-rules/output-log';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import * as z from 'zod';
import { RecordingProxy } from '../support/recording-proxy.ts';

const DAY = 86_400_000;
const MEGABYTE = 'x'.repeat(1_000_000);
const PATIENT = { timeoutMs: PATIENCE_MS };
const SETTINGS = { retention: { maxMessages: 1000 }, maxFailures: 1 };

let queue: EmbeddedQueue;
let client: RrmqClient;
let topic: Topic;
let id: string;
let errors: unknown[];
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded({ frozenAt: new Date('2030-01-01') });
});
beforeEach(async () => {
  client = connect(queue.url, PATIENT);
  topic = client.topic((await client.topics.create(`t${++topics}`, SETTINGS)).name);
  ({ id } = await topic.publish(null, { dedupId: 'job' }));
  errors = [];
});
afterEach(async () => {
  await client.close();
  await using admin = connect(queue.url, PATIENT);
  for await (const { name } of admin.topics.list()) await admin.topics.delete(name);
});
afterAll(() => queue.close());

const onError = (error: unknown): unknown => errors.push(error);
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const readLog = async (): Promise<string[]> => (await readOutput({ topic, id })).map(describeEntry);
const readValues = async (): Promise<unknown[]> => listCurrent(await readOutput({ topic, id }));
const append = (payload: unknown): Promise<unknown> =>
  topic.signal(id, 'm', payload, { append: true });

async function collect(events: AsyncIterable<OutputEvent>): Promise<unknown[]> {
  const values: unknown[] = [];
  for await (const { value } of events) values.push(value);
  return values;
}

/** Runs the job for ten seconds on the queue's clock. */
async function run(handler: Handler<unknown>, options: HandleOptions = {}): Promise<void> {
  topic.consume(handler, { onError, ...options });
  await queue.idle(PATIENT);
  await queue.advance(10_000, PATIENT);
}

async function receive(from = topic): Promise<Delivery> {
  return until('the job is received', async () => (await from.receive())[0]);
}

async function askModel(
  history: unknown[],
  question: unknown,
  onToken: (token: string) => void,
): Promise<string> {
  const tokens = [String(question), ' is ', `${history.length}. `];
  for await (const token of Readable.from(tokens)) onToken(String(token));
  return tokens.join('');
}

describe('a conversation', () => {
  it('streams each answer, and ends after a day without a message', async () => {
    await client.topics.update(topic, { retention: null });
    const [chats, chatId] = [topic, 'job'];
    chats.consume(async (job) => {
      const history: unknown[] = [];
      for await (const question of job.signals('message', { timeoutMs: DAY })) {
        const answer = await job.step(
          `answer-${history.length}`,
          () => askModel(history, question, (token) => job.emit(token)),
          { maxFailures: 3 },
        );
        history.push({ question, answer });
      }
    });
    await chats.signal({ dedupId: chatId }, 'message', 'a', { append: true });
    const output = chats.output({ dedupId: chatId }, { after: undefined });
    expect((await output.next()).value).toMatchObject({ value: 'a', step: 'answer-0', attempt: 1 });
    await queue.advance(DAY - 1, PATIENT);
    await chats.signal({ dedupId: chatId }, 'message', 'b', { append: true });
    await queue.advance(2 * DAY, PATIENT);
    expect((await collect(output)).join('')).toBe(' is 0. b is 1. ');
  });

  it('works with named jobs and middleware, which emits on every resume', async () => {
    await topic.change(id, { attributes: { name: 'chat' } });
    client.topic(defineTopic(topic.name, { jobs: { chat: defineJob<null>() } })).consume(
      {
        chat: async (job) => {
          for await (const text of job.signals('m')) job.emit(text);
        },
      },
      { middleware: [(job, next) => (job.emit(`run ${job.deliveries}`), next())] },
    );
    for (const text of 'aab') {
      await append(text);
      await queue.idle(PATIENT);
    }
    expect(await readValues()).toEqual(['run 1', 'a', 'a', 'b']);
  });

  it('does not mistake a schema that returns undefined for a timeout', async () => {
    await append(1);
    await run(
      async (job) =>
        (await job.signals('m', { schema: z.unknown().transform(() => undefined) }).next()).done,
    );
    expect(await topic.waitFor(id)).toBe(false);
  });

  it.each<[string, Handler<unknown>]>([
    ['in a step function', (job) => job.step('a', () => job.signals('m').next())],
    ['already waiting', (job) => Promise.all([job.signals('m').next(), job.signals('m').next()])],
    ['1 to 120 bytes', (job) => job.signals('m'.repeat(121)).next()],
  ])('fails a mistaken handler with "%s"', async (text, handler) => {
    await run(handler);
    await expect(topic.waitFor(id)).rejects.toThrow(text);
  });
});

describe('job.emit', () => {
  it('attributes values from timers, streams and event emitters to their step', async () => {
    const shared = new EventEmitter();
    const timer = setInterval(() => shared.emit('data', 'shared'), 1).unref();
    await run(async (job) => {
      const emit = (value: unknown): void => job.emit(value);
      const own = new EventEmitter();
      const ownTimer = setInterval(() => own.emit('data', 'bound'), 1);
      await Promise.all([
        job.step(
          'a',
          () => new Promise((resolve) => void setTimeout(() => resolve(emit('timer')), 1)),
        ),
        job.step('b', () => once(Readable.from(['stream']).on('data', emit), 'end')),
      ]);
      await job.step('outer', () => job.step('c', () => once(shared.once('data', emit), 'data')));
      await job.step('d', () => once(own.once('data', AsyncLocalStorage.bind(emit)), 'data'));
      clearInterval(ownTimer);
    });
    clearInterval(timer);
    expect((await readLog()).toSorted()).toEqual([
      'a#1 timer',
      'b#1 stream',
      'c#1 shared',
      'd#1 bound',
    ]);
  });

  it('lets a redrive forget a nested step that emits before the enclosing step is recorded', async () => {
    let runs = 0;
    await run(async (job) => {
      await job.step('first', () => undefined);
      // These values need two requests, which delay the record of the enclosing step.
      for (const each of range(1001)) job.emit(each);
      await job.step('outer', () => job.step('inner', () => job.emit(++runs)));
      if (runs === 1) throw new Error('The answer is wrong.');
    });
    await topic.deadLetters.redrive({ ids: [id], fromStep: 'outer' });
    await queue.idle(PATIENT);
    expect(await readValues()).toEqual([...range(1001), 2]);
  });

  it('does not repeat a changing value that precedes an interrupted function', async () => {
    await run(async (job) => {
      await job.step('first', () => undefined);
      job.emit(`run ${job.deliveries}`);
      await job.step('outer', async () => {
        job.emit('a');
        await job.step('inner', () => undefined);
        if (job.deliveries === 1) throw new Snooze(1);
      });
    });
    expect(await readValues()).toEqual(['run 1', 'a']);
  });

  it('drops the values of an attempt that has timed out', async () => {
    const gate = new EventEmitter();
    await run(async (job) => {
      const slow = async (): Promise<void> => {
        job.emit('early');
        await once(gate, 'open');
        job.emit('late');
      };
      await job.step('slow', slow, { timeoutMs: 1, maxFailures: 1 }).catch(() => undefined);
      await job.step('next', () => gate.emit('open'));
    });
    expect(await readLog()).toEqual(['slow#1 early']);
  });

  it('lets a job be suspended and acked while a forgotten timer keeps emitting', async () => {
    const timers: NodeJS.Timeout[] = [];
    await run(async (job) => {
      timers.push(setInterval(() => job.emit('tick'), 1));
      await job.sleep('pause', 1000);
      await job.step('a', () => job.emit('a'));
    });
    timers.forEach(clearInterval);
    expect((await readValues()).filter((value) => value !== 'tick')).toEqual(['a']);
    expect([(await topic.message(id)).state, errors]).toEqual(['completed', []]);
  });

  it.each(['ack', 'nack', 'reject', 'release'] as const)(
    'stores what precedes %s in a loop, and ignores the rest',
    async (settle) => {
      for await (const job of topic.consume({ onError })) {
        const list = [1];
        for (const value of [list, undefined, null]) job.emit(value);
        list.push(2);
        void job[settle]();
        job.emit('late');
        break;
      }
      expect([await readValues(), errors]).toEqual([[[1], null], []]);
    },
  );

  it('throws for a value that is not JSON, and sends the others before the client closes', async () => {
    await using raw = connect(queue.url, { ...PATIENT, rawJson: true });
    const job = await receive();
    const nested = '['.repeat(507) + ']'.repeat(507);
    expect(() => job.emit(Buffer.from('a'))).toThrow('binary data');
    expect(() => job.emit(new RawJson(`[${nested}]`))).toThrow('nested');
    const texts = ['12345678901234567890', nested];
    for (const text of texts) job.emit(new RawJson(text));
    await client.close();
    expect(await collect(raw.topic(topic.name).output(id, { follow: false }))).toEqual(texts);
  });

  it('reports the limit once, and completes the job', async () => {
    await run((job) => range(12).forEach(() => job.emit(MEGABYTE)));
    const values = (await readValues()).map((value) => (value === MEGABYTE ? 'x' : value));
    expect(values.join('')).toBe('xxxxxxxxtruncated');
    expect(errors).toMatchObject([{ code: 'body-too-large' }]);
    expect((await topic.message(id)).state).toBe('completed');
  });

  it('keeps the order of many jobs that share requests', async () => {
    const receipts = await topic.publishMany(range(300).map(() => ({ body: 5 })));
    await run((job) => range(Number(job.body ?? 2500)).forEach((each) => job.emit(each)), {
      concurrency: 301,
    });
    expect(await readValues()).toEqual(range(2500));
    expect(await collect(topic.output(receipts.at(-1)?.id ?? ''))).toEqual(range(5));
    expect(errors).toEqual([]);
  });

  it('stores values and signals once if their responses are lost', async () => {
    using proxy = await new RecordingProxy(queue.url).listen();
    await using proxied = connect(proxy.url, PATIENT);
    const job = await receive(proxied.topic(topic.name));
    proxy.losesResponseTo = '/signals';
    await proxied.topic(topic.name).signal(id, 'm', 1, { append: true });
    expect(proxy.losesResponseTo).toBeUndefined();
    proxy.losesResponseTo = '/output';
    job.emit('a');
    await waitForValue({ topic, id }, 'a');
    job.emit('b');
    await job.release();
    expect([await readValues(), proxy.losesResponseTo]).toEqual([['a', 'b'], undefined]);
    await run(async (next) => {
      for await (const each of next.signals('m', { timeoutMs: 1 })) next.emit(each);
    });
    expect(await readValues()).toEqual([1]);
  });

  it('gets a signal that arrives while a suspension waits for output to be stored', async () => {
    using proxy = await new RecordingProxy(queue.url).listen();
    await using proxied = connect(proxy.url, PATIENT);
    const events = new EventEmitter();
    proxy.holds = { suffix: '/output', until: once(events, 'signaled') };
    const polling = until('the worker polls for the signal', async () =>
      proxy.bodiesOf('/steps/changes').at(0),
    );
    proxied.topic(topic.name).consume(
      async (job) => {
        // The cluster suspends a job only while one of its waits is open.
        const approval = Promise.race([job.waitForSignal('approved'), job.sleep('deadline', DAY)]);
        await polling;
        job.emit('waiting');
        return approval;
      },
      { idleMs: 200, onError },
    );
    await polling;
    // These pauses let the idle period end, and the poll return. The correct outcome does not depend on them.
    await delay(400);
    await topic.signal(id, 'approved', 'yes');
    await delay(100);
    events.emit('signaled');
    expect(await topic.waitFor(id, PATIENT)).toBe('yes');
    expect([await readValues(), errors]).toEqual([['waiting'], []]);
  });

  it('reports a cancellation once, and ends the readers', async () => {
    topic.consume(
      (job) =>
        job.step('a', async () => {
          const timer = setInterval(() => job.emit('tick'), 1);
          await once(job.signal, 'abort');
          clearInterval(timer);
          job.emit('late');
        }),
      { onError },
    );
    const output = topic.output(id);
    await output.next();
    await topic.cancel(id);
    expect(await collect(output)).not.toContain('late');
    await client.close();
    expect(errors).toMatchObject([{ code: 'cancelled' }]);
  });

  it('stores the last values of a handler that a stopping worker aborts', async () => {
    const consumer = topic.consume((job) => {
      job.emit('a');
      job.signal.addEventListener('abort', () => job.emit('aborted'));
      return once(job.signal, 'abort');
    });
    await waitForValue({ topic, id }, 'a');
    await consumer.stop({ timeoutMs: 0 });
    expect(await readValues()).toEqual(['a', 'aborted']);
    expect(await topic.message(id)).toMatchObject({ state: 'ready', failures: 0 });
  });
});

describe('topic.output', () => {
  it('continues from a cursor after the loop has thrown, but not in another job', async () => {
    const other = await topic.publish(null);
    await run((job) => range(3).forEach((each) => job.emit(each)));
    let after: string | undefined;
    const read = async (): Promise<void> => {
      for await (const { value, cursor } of topic.output(id)) {
        if (value === 1) throw new Error('The page is gone.');
        after = cursor;
      }
    };
    await expect(read()).rejects.toThrow('The page is gone.');
    expect(await collect(topic.output(id, { after }))).toEqual([1, 2]);
    await expect(topic.output(other.id, { after }).next()).rejects.toMatchObject({
      code: 'stale-cursor',
    });
  });

  it.each([true, false])(
    'skips a stored attempt that a retry has replaced (follow: %s)',
    async (follow) => {
      await client.topics.update(topic, { maxFailures: 2 });
      const first = await receive();
      // The notice arrives long after the first value.
      for (const value of ['first', MEGABYTE, MEGABYTE]) first.emit(value);
      await first.nack({ delayMs: 0 });
      const second = await receive();
      second.emit('second');
      await waitForValue({ topic, id }, 'second');
      const output = topic.output(id, { follow });
      expect((await output.next()).value).toMatchObject({ value: 'second' });
      if (follow) second.emit('end');
      await second.ack();
      expect(await collect(output)).toEqual(follow ? ['end'] : []);
    },
  );

  it('throws if a retry replaces a value that it or an earlier loop has yielded', async () => {
    const first = await receive();
    first.emit('first');
    const output = topic.output(id);
    const { value: event } = await output.next();
    await first.release();
    const second = await receive();
    second.emit('second');
    await second.ack();
    for (const rest of [output, topic.output(id, { after: event?.cursor })])
      await expect(rest.next()).rejects.toMatchObject({ code: 'output-superseded' });
    expect(await collect(topic.output(id))).toEqual(['second']);
  });

  it('gives a paused loop all output of a job that has been deleted', async () => {
    await client.topics.update(topic, { retention: null });
    topic.consume(async (job) => {
      job.emit('first');
      await job.sleep('pause', 1000);
      for (const each of range(3000)) job.emit(each);
    });
    const output = topic.output(id);
    await output.next();
    await queue.advance(DAY, PATIENT);
    expect(await collect(output)).toEqual(range(3000));
  });

  it('serves more readers than the client has pooled connections', async () => {
    (await receive()).emit('a');
    const firsts = await Promise.all(range(260).map(() => topic.output(id, PATIENT).next()));
    expect(new Set(firsts.map(({ value }) => value?.value))).toEqual(new Set('a'));
  });

  it('ends with an error for an unknown job, a timeout, an abort and a closed client', async () => {
    const controller = new AbortController();
    const codes = [
      topic.output({ dedupId: 'unknown' }),
      topic.output(id, { timeoutMs: 50 }),
      topic.output(id, { signal: controller.signal }),
      topic.output(id),
    ].map((output) => output.next().catch(({ code }: { code: string }) => code));
    await Promise.all(codes.slice(0, 2));
    controller.abort();
    await codes[2];
    await client.close();
    expect(await Promise.all(codes)).toEqual(['unknown-message', 'timeout', 'aborted', 'closed']);
  });

  it.each(['SIGKILL', 'SIGSTOP'] as const)(
    'yields each value once after %s of the leader',
    async (signal) => {
      await using cluster = await TestCluster.start(3);
      await using clustered = connect(cluster.urls, PATIENT);
      await clustered.topics.create('jobs', { leaseMs: 2 * PATIENCE_MS });
      const jobs = clustered.topic('jobs');
      await jobs.publish(null, { dedupId: 'job' });
      const { index } = await cluster.leader();
      const gate = new EventEmitter();
      let count = 0;
      jobs.consume((job) =>
        job.step('count', async () => {
          const timer = setInterval(() => job.emit(count++), 2);
          await once(gate, 'end');
          clearInterval(timer);
        }),
      );
      const values: unknown[] = [];
      let lastValue = Infinity;
      for await (const { value } of jobs.output({ dedupId: 'job' })) {
        if (values.push(value) === 20) {
          cluster.node(index).signal(signal);
          lastValue = count + 20;
        }
        if (value === lastValue) gate.emit('end');
      }
      cluster.node(index).signal('SIGKILL');
      expect(values).toEqual(range(count));
    },
  );
});

describe('large results', () => {
  it('are split over requests, and can be left out of the list of steps', async () => {
    const text = '€'.repeat(333_333);
    const receipts = await topic.publishMany(range(9).map((body) => ({ body })));
    await run(
      async (job) => {
        if (job.body === null)
          await Promise.all(range(9).map((each) => job.step(`s${each}`, () => text)));
        return text;
      },
      { concurrency: 10 },
    );
    const results = await Promise.all(receipts.map((each) => topic.waitFor(each.id)));
    expect([results.every((each) => each === text), errors]).toEqual([true, []]);
    const steps = await topic.steps(id, { maxResultBytes: 100 });
    expect(steps.map(({ result, resultBytes }) => result === undefined && resultBytes)).toEqual(
      range(9).map(() => 1_000_001),
    );
  });

  it('share the limit of an ack with its follow-up messages', async () => {
    const job = await receive();
    const publish = range(8).map(() => ({ topic, body: MEGABYTE }));
    expect(() => job.ack({ result: MEGABYTE.repeat(4), publish })).toThrow('the limit for one ack');
    await job.ack({ result: 'small', publish });
  });

  it("reject the job beyond its total, and start no step in the handler's catch block", async () => {
    let refunds = 0;
    await run(async (job) => {
      if (job.body === 'child') return MEGABYTE;
      for (const each of range(67)) await job.step(`s${each}`, () => MEGABYTE);
      const last =
        job.redrives === 0 ? job.step('last', () => MEGABYTE) : job.call('child', topic, 'child');
      return last.catch(() => job.step('refund', () => refunds++));
    });
    expect(await topic.message(id)).toMatchObject({ death: { reason: 'rejected' } });
    await topic.deadLetters.redrive({ ids: [id], fromStep: 'last' });
    await queue.idle(PATIENT);
    await expect(topic.waitFor(id)).rejects.toThrow('completed, but its result');
    expect(refunds).toBe(0);
  });
});
