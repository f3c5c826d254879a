import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect, defineTopic } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import * as z from 'zod';

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

describe('topics.ensure', () => {
  it("keeps an operator's changes, which put undoes", async () => {
    const topic = defineTopic('kept', { settings: { maxFailures: 7 } });
    const both = await Promise.all([
      client.topics.ensure(topic),
      client.topics.ensure(client.topic(topic)),
    ]);
    expect(both.flat().map(({ settings }) => settings.maxFailures)).toEqual([7, 7]);
    await client.topics.update(topic, { maxFailures: 2 });
    expect(await client.topics.ensure(topic)).toMatchObject([
      { created: false, settings: { maxFailures: 2 } },
    ]);
    expect((await client.topics.put(topic)).settings.maxFailures).toBe(7);
  });

  it('creates dead-letter topics first, and rejects a cycle', async () => {
    const second = defineTopic('second', { settings: { deadLetterTo: { topic: 'third' } } });
    const first = defineTopic('first', { settings: { deadLetterTo: { topic: second } } });
    expect(await client.topics.ensure([first, 'third'])).toMatchObject([
      { name: 'first', created: true },
      { name: 'third', created: true },
    ]);
    const a = defineTopic('a', { settings: { deadLetterTo: { topic: 'b' } } });
    const b = defineTopic('b', { settings: { deadLetterTo: { topic: a } } });
    await expect(client.topics.ensure([a, b])).rejects.toMatchObject({ code: 'unknown-target' });
  });
});

describe('a definition', () => {
  it('types and validates bodies and results, and names the target of other calls', async () => {
    const copies = defineTopic<number>('copies');
    const dates = defineTopic('dates', {
      schema: z.number().int(),
      result: z.coerce.date().min(new Date(0)),
      settings: { retention: { completedMs: 3_600_000 } },
    });
    const deadLetterTo = defineTopic('overflow');
    await client.topics.ensure([dates, copies, deadLetterTo]);
    await client.topics.subscribe(copies, dates, { deadLetterTo });
    const topic = client.topic(dates);
    const errors: unknown[] = [];
    await using _ = topic.consume(
      (job) => {
        true satisfies string extends Parameters<typeof job.publish<typeof copies>>[1]
          ? false
          : true;
        job.publish(copies, job.body);
        return new Date(job.body);
      },
      { onError: (error) => errors.push(error) },
    );
    expect((await topic.publishAndWait(5)).getTime()).toBe(5);
    await expect(topic.publishAndWait(-1)).rejects.toMatchObject({ name: 'JobFailed' });
    const invalid = { code: 'invalid-body' };
    expect(errors).toMatchObject([invalid]);
    await expect(topic.publish(0.5)).rejects.toMatchObject(invalid);
    await expect(
      client.flows.publish([{ name: 'a', topic: dates, body: 0.5 }]),
    ).rejects.toMatchObject(invalid);
    const schedule = (body: number) =>
      client.schedules.put('s', { topic: dates, everyMs: 3_600_000, message: { body } });
    await expect(schedule(0.5)).rejects.toMatchObject(invalid);
    expect((await schedule(1)).topic).toBe('dates');
    await queue.idle({ topics: [dates] });
    await topic.deadLetters.redrive({ to: copies });
    expect((await client.topics.get(copies)).stats.ready).toBe(4);
    expect((await client.pop(copies))?.toFixed(0)).toBe('5');
  });

  it.each<[object, string]>([
    [{ leaseMs: 1000 }, '{ settings }'],
    [{ setings: {} }, 'Did you mean "settings"'],
    [{ result: {} }, 'result must implement'],
  ])('rejects the options %j', (options, advice) => {
    expect(() => defineTopic('t', options)).toThrow(advice);
  });

  it('accepts a validator that returns null for absent issues and paths', async () => {
    const validate = (value: unknown) =>
      value === 1 ? { value, issues: null } : { issues: [{ message: 'Not 1', path: null }] };
    const topic = client.topic(
      defineTopic('own', { schema: { '~standard': { version: 1, validate } } }),
    );
    await client.topics.ensure(topic);
    await topic.publish(1);
    await expect(topic.publish(2)).rejects.toThrow('body: Not 1.');
    expect((await topic.receive())[0]?.body).toBe(1);
  });
});
