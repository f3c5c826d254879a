import { describe, expect, it } from '@jest/globals';
import { SharedSlots } from '@rrmq/client';
import { readyBodies, startConnected } from '@rrmq/test-support/embedded';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import * as z from 'zod';

const START = Date.UTC(2020, 0, 1);
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const PATIENT = { timeoutMs: PATIENCE_MS };
const QUIET = { onError: () => undefined };

/** Starts a frozen queue with an empty topic. `record` notes a body together with the time since `START`. */
async function startFrozen() {
  const embedded = await startConnected({ frozenAt: START });
  await embedded.client.topics.create('jobs');
  const seen: [body: unknown, atMs: number][] = [];
  const record = async ({ body }: { body: unknown }): Promise<void> => {
    seen.push([body, (await embedded.queue.now()).getTime() - START]);
  };
  return { ...embedded, jobs: embedded.client.topic('jobs'), seen, record };
}

describe('advance', () => {
  it('fires delays and schedule runs in order, each at its exact time', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.schedules.put('s', { topic: 'jobs', everyMs: HOUR, message: { body: 'run' } });
    await jobs.publish('late', { deliverAt: new Date(START + 90 * MINUTE) });
    await jobs.publish('soon', { delayMs: 1 });
    await jobs.publish('after the end', { delayMs: 2 * HOUR + 1 });
    jobs.consume(test.record);
    await queue.advance(2 * HOUR, PATIENT);
    expect(test.seen).toEqual([
      ['soon', 1],
      ['run', HOUR],
      ['late', 90 * MINUTE],
      ['run', 2 * HOUR],
    ]);
  });

  it('runs every retry, even if the consumer has only just started', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.topics.put('jobs', { maxFailures: 4 });
    await jobs.publish('x');
    jobs.consume(async (delivery) => {
      await test.record(delivery);
      throw new Error('failed');
    }, QUIET);
    await queue.advance(DAY, PATIENT);
    expect(test.seen.map(([, atMs]) => atMs)).toEqual([0, 1_000, 3_000, 7_000]);
    expect((await client.topics.get('jobs')).stats).toMatchObject({ dead: 1, failed: 4 });
  });

  it.each([
    ['topic', { rate: { limit: 1, periodMs: MINUTE } }],
    ['key', { keys: { rate: { limit: 1, periodMs: MINUTE } } }],
  ])('refills the rate limit of a %s', async (_, settings) => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.topics.put('jobs', settings);
    for (const body of [1, 2, 3, 4]) await jobs.publish(body, { key: 'k' });
    jobs.consume(test.record);
    await queue.idle(PATIENT);
    await queue.advance(2 * MINUTE, PATIENT);
    expect(test.seen).toEqual([
      [1, 0],
      [2, MINUTE],
      [3, 2 * MINUTE],
    ]);
  });

  it('gives the topics that share a rate their turns, each at its exact time', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    const rate = { limit: 100, periodMs: MINUTE, unit: 'tokens', defaultCost: 100 };
    await client.topics.put('jobs', { rate: [rate] });
    await client.topics.put('other', { rateFrom: 'jobs' });
    const other = client.topic('other');
    for (const body of ['a', 'c', 'e']) await jobs.publish(body);
    for (const body of ['b', 'd']) await other.publish(body);
    jobs.consume(test.record);
    await queue.idle(PATIENT);
    other.consume(test.record);
    await queue.advance(HOUR, PATIENT);
    expect(test.seen).toEqual([
      ['a', 0],
      ['c', MINUTE],
      ['b', 2 * MINUTE],
      ['e', 3 * MINUTE],
      ['d', 4 * MINUTE],
    ]);
  });

  it('stops at each turn of a consumer with shared slots', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    const rate = { limit: 100, periodMs: MINUTE, unit: 'tokens', defaultCost: 100 };
    await client.topics.put('jobs', { rate: [rate] });
    const minutes = Array.from({ length: 30 }, (_, minute) => minute);
    for (const minute of minutes) await jobs.publish(minute);
    jobs.consume(test.record, { slots: new SharedSlots(2) });
    await queue.advance(HOUR, PATIENT);
    expect(test.seen).toEqual(minutes.map((minute) => [minute, minute * MINUTE]));
  });

  it('runs every retry of a key under a rate with a unit', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    const rate = { limit: 100, periodMs: MINUTE, unit: 'tokens', defaultCost: 100 };
    await client.topics.put('jobs', { rate: [rate], backoff: { initialMs: 2 * MINUTE } });
    const bodies = Array.from({ length: 12 }, (_, body) => body);
    for (const body of bodies) await jobs.publish(body, { key: 'k' });
    jobs.consume(async (job) => {
      if (job.deliveries === 1) throw new Error('failed');
      await test.record(job);
    }, QUIET);
    await queue.advance(HOUR, PATIENT);
    expect(test.seen).toEqual(bodies.map((body) => [body, (3 * body + 2) * MINUTE]));
  });

  it('expires TTLs and publishes every run to a topic that has no consumer', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await jobs.publish('expires', { ttlMs: MINUTE });
    const timing = { cron: '0 * * * *', catchUp: false };
    await client.schedules.put('s', { topic: 'jobs', ...timing, message: { body: 'run' } });
    await Promise.all([queue.advance(DAY, PATIENT), queue.advance(DAY, PATIENT)]);
    expect(await readyBodies(client, 'jobs')).toEqual(Array.from({ length: 48 }, () => 'run'));
  });

  it('follows a chain of handlers that publish delayed messages', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.topics.create('reminders');
    jobs.consume(async () => {
      await client.topic('reminders').publish('r', { delayMs: DAY });
    });
    client.topic('reminders').consume(test.record);
    await jobs.publish('sign-up', { delayMs: HOUR });
    await queue.advance(2 * DAY, PATIENT);
    expect(test.seen).toEqual([['r', DAY + HOUR]]);
  });

  it('waits for publishes that are under way, but not for their results', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.topics.put('jobs', { retention: { maxMessages: 10 } });
    jobs.consume(test.record);
    const schema = z.string().refine(() => queue.now());
    const delay = { delayMs: MINUTE };
    const calls = [
      () => jobs.publish('plain', delay),
      () => jobs.publishAndWait('awaited', delay),
      () => client.topic('jobs', { schema }).publish('validated', delay),
      () => client.flows.publish([{ name: 'a', topic: 'jobs', body: 'step', ...delay }]),
    ];
    for (const call of calls) await Promise.all([call(), queue.advance(MINUTE, PATIENT)]);
    await Promise.all([jobs.publish('now'), queue.idle(PATIENT)]);
    expect(test.seen.map(([, atMs]) => atMs / MINUTE)).toEqual([1, 2, 3, 4, 4]);
  });

  it('stops for a running handler, which keeps its lease', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await jobs.publish('slow', { delayMs: MINUTE });
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    jobs.consume(() => finished);
    try {
      // On a busy machine, the short timeout can expire before the consumer has received the message.
      const outcome = await until('the message is in flight', () =>
        queue.advance(DAY, { timeoutMs: 300 }).then(
          () => 'The clock did not stop.',
          ({ message }: Error) => (message.includes('1 in flight') ? message : undefined),
        ),
      );
      expect(outcome).toMatch(
        /stopped at 2020-01-01T00:01:00.000Z.*"jobs" has 0 ready and 1 in flight.*waitForConsumers/s,
      );
    } finally {
      finish();
    }
    await queue.advance(DAY, PATIENT);
    expect((await client.topics.get('jobs')).stats).toMatchObject({ acked: 1, failed: 0 });
  });

  it('triggers job timeouts at their exact time, and keeps the leases until then', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.topics.put('jobs', { maxFailures: 1, leaseMs: MINUTE });
    const [first] = await jobs.publishMany([{ body: 1 }, { body: 2 }]);
    const timedOut: unknown[] = [];
    jobs.consume(() => new Promise(() => undefined), {
      jobTimeoutMs: 5 * MINUTE,
      onError: (_, { body }) => timedOut.push(body),
    });
    const options = { ...PATIENT, hangMs: 0 };
    await queue.advance(5 * MINUTE - 1, options);
    expect(timedOut).toEqual([]);
    await queue.advance(5 * MINUTE + 1, options);
    expect(timedOut).toEqual([1, 2]);
    expect((await jobs.message(first?.id ?? '')).history).toMatchObject([
      { at: '2020-01-01T00:05:00.000Z', reason: expect.stringContaining('job timeout') },
    ]);
  });

  it('does not time out a handler that is still working', async () => {
    await using test = await startFrozen();
    await test.jobs.publish('x', { delayMs: HOUR });
    test.jobs.consume(test.record, { jobTimeoutMs: MINUTE });
    await test.queue.advance(DAY, PATIENT);
    expect((await test.client.topics.get('jobs')).stats).toMatchObject({ acked: 1, failed: 0 });
  });

  it('triggers a job timeout when it does not wait for consumers', async () => {
    await using test = await startFrozen();
    await test.jobs.publish('x');
    await new Promise((started) => {
      const options = { ...QUIET, jobTimeoutMs: MINUTE, leaseMs: HOUR };
      test.jobs.consume((job) => new Promise(() => started(job)), options);
    });
    await test.queue.advance(MINUTE, { ...PATIENT, waitForConsumers: false });
    expect((await test.client.topics.get('jobs')).stats).toMatchObject({ delayed: 1, failed: 1 });
  });

  it('expires a lease at its deadline when it does not wait for consumers', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await jobs.publish('abandoned');
    await jobs.receive({ leaseMs: MINUTE });
    await queue.advance(MINUTE - 1, { waitForConsumers: false });
    expect((await client.topics.get('jobs')).stats).toMatchObject({ leased: 1, failed: 0 });
    await queue.advance(1, { waitForConsumers: false });
    expect((await client.topics.get('jobs')).stats).toMatchObject({ ready: 1, failed: 1 });
  });

  it('adds to a clock that follows real time, which then keeps running', async () => {
    await using embedded = await startConnected();
    const { client, queue } = embedded;
    await client.topics.create('jobs');
    await client.topic('jobs').publish('first', { delayMs: HOUR });
    await client.topic('jobs').publish('second', { delayMs: DAY + 300 });
    const before = Date.now();
    await queue.advance(DAY, PATIENT);
    expect((await queue.now()).getTime()).toBeGreaterThanOrEqual(before + DAY);
    const next = async () => (await client.topic('jobs').receive({ max: 1, waitMs: 20_000 }))[0];
    expect([(await next())?.body, (await next())?.body]).toEqual(['first', 'second']);
  });
});

describe('idle', () => {
  it('waits for follow-up work, but not for delayed messages', async () => {
    await using test = await startFrozen();
    const { client, queue } = test;
    const jobs = client.topic<number>('jobs');
    await jobs.publish(-1, { delayMs: 1 });
    jobs.consume(async (delivery) => {
      if (delivery.body > 0) await jobs.publish(delivery.body - 1);
      await test.record(delivery);
    });
    await jobs.publish(3);
    await queue.idle(PATIENT);
    expect(test.seen.map(([body]) => body)).toEqual([3, 2, 1, 0]);
  });

  it('names a topic without a consumer, unless the topic is excluded', async () => {
    await using test = await startFrozen();
    const { client, jobs, queue } = test;
    await client.topics.create('other');
    await jobs.publish(1);
    await expect(queue.idle({ timeoutMs: 10 })).rejects.toMatchObject({
      code: 'timeout',
      message: expect.stringMatching(/"jobs" has 1 ready.*running consumer/),
    });
    await queue.idle({ topics: ['other'], ...PATIENT });
  });
});
