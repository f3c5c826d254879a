import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, jest } from '@jest/globals';
import { Feed } from '../src/calls/watching/feed.ts';
import { ReadPacer } from '../src/node/read-pacer.ts';
import { Selection } from '../src/selecting/selection.ts';
import { EventStream } from '../src/wire/event-stream.ts';
import { SendBudget } from '../src/wire/slow-clients/send-budget.ts';
import { EventClient } from './support/event-client.ts';
import { CALL, JOB, JobCalls, type Json } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const WAIT = { topic: 'orders', id: '1-1' };

const publishFlow = (t: JobCalls, length: number, topic = 'orders') =>
  t.ok('POST', 'flows', {
    messages: Array.from({ length }, (_, at) => ({ name: `${at}`, topic, body: 1 })),
  });

describe('the watchers of a job', () => {
  it('share its encoded status and its charge, and each starts with the current state', async () => {
    await using t = await JobCalls.start({}, { waitTargetsMax: 1 });
    await t.publish({ dedupId: 'd' });
    using first = await t.watch(JOB);
    const token = await t.lease();
    using second = await t.watch('topics/orders/messages/dedup:d');
    expect(await second.next()).toMatchObject({ state: 'leased' });
    using third = await t.watch(JOB);
    first[Symbol.dispose]();
    await until(() => t.node.server.outcomeWaits === 2);
    const writes = jest.spyOn(EventStream.prototype, 'write');
    await t.settle('ack', token);
    await until(() => second.isOver && third.isOver);
    const events = writes.mock.calls
      .map(([event]) => event)
      .filter((each) => Buffer.isBuffer(each));
    writes.mockRestore();
    expect([events.length, new Set(events).size]).toEqual([2, 1]);
  });

  it('do not share what their scopes hide', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    using all = await t.watch(JOB, await bearerOf(t.node, 'receive:*'));
    using scoped = await t.watch(JOB, await bearerOf(t.node, 'receive:orders'));
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    expect(await scoped.end()).toMatchObject({ code: 'forbidden' });
    expect([await all.next(), await all.next()]).toMatchObject([{}, { topic: 'mails' }]);
  });

  it('do not keep the job in memory', async () => {
    await using t = await JobCalls.start();
    await t.publish({});
    const { machine } = t.node.group;
    const { jobs } = machine;
    const reads: WeakRef<object>[] = [];
    // A spy would keep the results.
    const find: typeof jobs.find = (...input) => {
      const found = jobs.find(...input);
      if (found !== undefined) reads.push(new WeakRef(found.peeked));
      return found;
    };
    Object.defineProperty(machine, 'jobs', { value: { ...jobs, find } });
    using watcher = await t.watch(JOB);
    await t.get('topics/mails');
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    expect(new Set(reads.map((read) => read.deref()))).toEqual(new Set([undefined]));
    expect(watcher.isOver).toBe(false);
  });

  it('get at most 1 MiB of steps', async () => {
    await using t = await JobCalls.start();
    const topic = 'x'.repeat(4000);
    await t.ok('PUT', `topics/${topic}`, {});
    await publishFlow(t, 300, topic);
    using stream = await t.watch('flows/flow-1');
    const { truncated, steps } = await stream.next();
    expect([truncated, Math.ceil(JSON.stringify(steps).length / 8192)]).toEqual([true, 128]);
    expect((await t.get('flows/flow-1'))['steps']).toHaveLength(300);
  });
});

describe('the limit on awaited jobs', () => {
  it('covers every kind of wait, and is freed by each outcome', async () => {
    await using t = await JobCalls.start({}, { waitTargetsMax: 3 });
    for (const _ of [1, 2]) await t.publish();
    using many = await t.waitForMany([WAIT, WAIT, { ...WAIT, id: '1-2' }]);
    const refused: Json[] = [
      await t.get(`${JOB}/watch`),
      await t.get(`${JOB}?waitMs=55000`),
      await t.send('POST', 'waits', { waits: [WAIT] }),
      await t.send('POST', 'topics/orders/results', { ids: ['1-1'], waitMs: 55_000 }),
    ];
    for (const { code } of refused) expect(code).toBe('overloaded');
    await t.complete(7);
    await until(() => many.events.length === 2);
    using growing = await t.watch('topics/orders/messages/1-2');
    await t.record(await t.lease(), [CALL]);
    expect(await growing.end()).toMatchObject({ code: 'overloaded', retryable: true });
    many[Symbol.dispose]();
    await until(() => t.node.server.outcomeWaits === 0);
    using again = await t.waitForMany([WAIT, WAIT, WAIT]);
    expect(again.response.statusCode).toBe(200);
  });

  it('does not let a wait for a large flow show a step that has left its scopes', async () => {
    await using t = await JobCalls.start();
    await publishFlow(t, 20);
    const head = await bearerOf(t.node, 'receive:orders');
    expect(await t.state('flows/flow-1?waitMs=1', head)).toBe('running');
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    expect(await t.state('flows/flow-1?waitMs=1', head)).toBe('forbidden');
  });
});

describe('a response that its client does not read', () => {
  /** More than the operating system buffers. */
  const body = 'x'.repeat(8_000_000);
  const settings = { limits: { maxMessageBytes: 8_388_608 } };

  async function stall(t: JobCalls): Promise<EventClient> {
    await t.publish({ body });
    await t.complete(7);
    const slow = await EventClient.open(t.node.port, `/v1/${JOB}`);
    slow.response.pause();
    return slow;
  }

  it('holds back other large reads, but neither small ones nor consumers', async () => {
    await using t = await JobCalls.start(settings, { unsentBytesMax: 3 * body.length });
    using slow = await stall(t);
    await t.publish({ body: body.slice(0, 20_000) });
    await t.complete(8);
    expect(await t.state(JOB)).toBe('overloaded');
    using waits = await t.waitForMany([{ ...WAIT, id: '1-2' }, { id: 'unknown' }]);
    expect(await waits.next()).toMatchObject({ index: 1 });
    slow[Symbol.dispose]();
    expect(await waits.next()).toMatchObject({ index: 0, job: { result: 8 } });
  });

  it('does not make the delayed streams read their events again until they fit', async () => {
    await using t = await JobCalls.start(settings, { unsentBytesMax: 3 * body.length });
    using slow = await stall(t);
    using checks = jest.spyOn(SendBudget.prototype, 'admitsRead');
    using sends = jest.spyOn(Feed.prototype, 'send');
    using first = await t.waitForMany([WAIT]);
    using second = await t.waitForMany([WAIT]);
    for (const { response } of [first, second]) response.pause();
    await until(() => sends.mock.calls.length === 2);
    slow[Symbol.dispose]();
    const budget = checks.mock.contexts[0] as SendBudget;
    await until(() => budget.bytes === 0 || sends.mock.calls.length > 2);
    jest.advanceTimersByTime(500);
    await until(() => sends.mock.calls.length > 2);
    await t.get('topics/mails');
    expect(sends.mock.results.map(({ value }) => value)).toEqual([false, false, true]);
  });

  it('holds back consumers once the whole budget is in use, without failing a message', async () => {
    await using t = await JobCalls.start(settings, { unsentBytesMax: body.length });
    using stream = await EventClient.open(t.node.port, '/v1/topics/mails/stream');
    using slow = await stall(t);
    await t.ok('POST', 'topics/failed/messages', { body: body.slice(0, 200_000) });
    const refusal = await t.send('POST', 'topics/failed/receive?timeoutMs=200', { waitMs: 0 });
    expect(refusal).toMatchObject({ code: 'overloaded' });
    await t.ok('POST', 'topics/mails/messages', { body: body.slice(0, 20_000) });
    const { machine } = t.node.group;
    await until(() => stream.isOver && machine.stats('mails')?.ready === 1);
    expect(machine.jobs.find({ topicNumber: 2, sequence: 1 })?.peeked.failures).toBe(0);
    expect(slow.isOver).toBe(false);
  });
});

it('lets other work run between slow reads', async () => {
  const [pacer, order] = [new ReadPacer(), [] as string[]];
  setImmediate(() => order.push('other'));
  for (const name of ['first', 'second'])
    pacer.run(() => {
      jest.advanceTimersByTime(20);
      order.push(name);
    });
  await until(() => order.length === 3);
  expect(order).toEqual(['first', 'other', 'second']);
});

it('serves the reads of other groups while a group rests after a slow read', async () => {
  const [pacer, order] = [new ReadPacer(), [] as string[]];
  for (const name of ['first', 'second'])
    pacer.run(() => {
      jest.advanceTimersByTime(50);
      order.push(name);
    }, 'large');
  pacer.run(() => order.push('small'), 'small');
  const startMs = performance.now();
  await until(() => order.length === 3);
  expect(order).toEqual(['first', 'small', 'second']);
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(100);
});

it.each([
  ['rests after a slow page of a list', '', true],
  ['does not rest after a slow batch of a search', '?search=x', false],
])('%s', async (_, query, rests) => {
  await using t = await JobCalls.start();
  using notes = jest.spyOn(ReadPacer.prototype, 'noteRead');
  using steps = jest.spyOn(Selection.prototype, 'step');
  steps.mockImplementationOnce(function stepSlowly(this: Selection) {
    jest.advanceTimersByTime(50);
    return this.step();
  });
  await t.get(`topics/orders/messages${query}`);
  expect(notes.mock.calls.some(([group, ms]) => group !== undefined && ms >= 50)).toBe(rests);
});

it('sends the outcomes of other topics while a topic rests after a slow outcome', async () => {
  await using t = await JobCalls.start();
  for (const result of [1, 2]) {
    await t.publish({});
    await t.complete(result);
  }
  using writes = jest.spyOn(Feed.prototype, 'send');
  writes.mockImplementationOnce(function sendSlowly(this: Feed, source, event) {
    jest.advanceTimersByTime(200);
    return this.send(source, event);
  });
  using waits = await t.waitForMany([WAIT, { ...WAIT, id: '1-2' }, { topic: 'mails', id: '2-1' }]);
  for (const index of [0, 2, 1]) expect(await waits.next()).toMatchObject({ index });
});
