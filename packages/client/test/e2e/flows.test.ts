import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type FlowStep, Reject, type RrmqClient, connect } from '@rrmq/client';
import { type EmbeddedQueue, readyBodies, startEmbedded } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';
import * as z from 'zod';
import { RecordingProxy } from '../support/recording-proxy.ts';

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
  for (const name of ['squares', 'sums', 'mixed', 'once', 'idle']) await client.topics.create(name);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

describe('a flow', () => {
  it('passes the results of many steps to their dependent, without retention', async () => {
    const squares = client.topic<number, { square: number; padding: string }>('squares');
    const sums = client.topic<null, number>('sums');
    // The padding makes the results need several pages.
    const padding = 'x'.repeat(60_000);
    squares.consume(({ body }) => ({ square: body * body, padding }));
    sums.consume(async (job) => {
      const results = Object.values(await job.results<{ square: number }>());
      return results.reduce((sum, { square }) => sum + square, 0);
    });
    const parts = Array.from({ length: 80 }, (_, body) => ({
      name: `n${body}`,
      topic: squares,
      body,
    }));
    const after = parts.map(({ name }) => name);
    const { id } = await client.flows.publish([
      ...parts,
      { name: 'a/sum', topic: sums, body: null, after },
    ]);
    expect(await client.flows.wait(id)).toMatchObject({ state: 'completed', completed: 81 });
    expect(await client.flows.step(id, 'a/sum')).toMatchObject({ result: (79 * 80 * 159) / 6 });
  });

  it('rejects a step whose result cannot be stored, and shows failures to a step that runs anyway', async () => {
    const topic = client.topic<string>('mixed');
    const errors: unknown[] = [];
    await using _ = topic.consume(
      async (job) => {
        if (job.body === 'fails') throw new Reject('no');
        if (job.body !== 'report')
          return job.body === 'huge' ? 'x'.repeat(8_400_000) : job.flow?.step;
        const states = (await job.dependencies()).map(({ state }) => state);
        return { states, results: await job.results() };
      },
      { onError: (error) => errors.push(error) },
    );
    const after = ['works', 'fails', 'huge'];
    const { id } = await client.flows.publish([
      ...after.map((name) => ({ name, topic, body: name })),
      { name: 'report', topic, body: 'report', after, runAnyway: true },
    ]);
    const { state, steps } = await client.flows.wait(id);
    expect([state, steps[2]?.reason]).toEqual(['failed', expect.stringContaining('8400002 bytes')]);
    expect((await client.flows.step(id, 'report')).result).toEqual({
      states: ['completed', 'dead', 'dead'],
      results: { works: 'works' },
    });
    expect(errors).toMatchObject([{ code: 'body-too-large' }]);
  });

  it('is published once if a response is lost or a call repeats its idempotency key', async () => {
    using proxy = await new RecordingProxy(queue.url).listen();
    let traces = 0;
    await using lossy = connect(proxy.url, { traceContext: () => ({ trace: `${++traces}` }) });
    proxy.losesResponseTo = '/flows';
    await lossy.flows.publish([{ name: 'a', topic: 'once', body: 'lost' }]);
    const steps = [{ name: 'a', topic: 'once', body: 'repeated' }];
    const first = await lossy.flows.publish(steps, { idempotencyKey: 'order-1' });
    expect(await lossy.flows.publish(steps, { idempotencyKey: 'order-1' })).toEqual(first);
    expect(proxy.bodiesOf('/flows')).toHaveLength(4);
    expect(await readyBodies(client, 'once')).toEqual(['lost', 'repeated']);
    expect((await client.topic('once').receive())[0]?.attributes).toEqual({ trace: '1' });
  });

  it('can be listed and canceled, which ends a wait', async () => {
    const { id } = await client.flows.publish([{ name: 'a', topic: 'idle', body: 1 }]);
    const running = client.flows.list({ state: 'running' });
    expect((await running.next()).value).toMatchObject({ id, name: 'a' });
    await expect(client.flows.wait(id, { timeoutMs: 20 })).rejects.toMatchObject({
      code: 'timeout',
    });
    const waited = client.flows.wait(id);
    expect(await client.flows.cancel(id)).toEqual({ id, cancelled: 1 });
    expect(await waited).toEqual(await client.flows.get(id));
    await expect(client.flows.wait('flow-999')).rejects.toMatchObject({ code: 'unknown-flow' });
  });

  it('is not canceled by the retry for an earlier flow with the same dedup ID', async () => {
    await client.topics.create('reused', { dedupMs: 1 });
    const ref = { dedupId: 'nightly' };
    const publish = () => client.flows.publish([{ name: 'a', topic: 'reused', body: 1 }], ref);
    const first = await publish();
    let second = first;
    using proxy = await new RecordingProxy(queue.url).listen();
    const { intercept } = proxy;
    proxy.intercept = async (exchange) => {
      if (exchange.method !== 'DELETE' || second !== first) return intercept(exchange);
      (await exchange.forward()).resume();
      second = await until('the ID is free', async () => {
        const flow = await publish();
        return flow.id === first.id ? undefined : flow;
      });
      exchange.response.destroy();
    };
    await using lossy = connect(proxy.url, { answerTimeoutMs: 30_000, timeoutMs: 60_000 });
    expect(await lossy.flows.cancel(ref)).toMatchObject({ id: first.id });
    expect(await client.flows.get(first.id)).toMatchObject({ state: 'cancelled' });
    expect(await client.flows.get(second.id)).toMatchObject({ state: 'running' });
  });

  it.each([
    ['only-manage', ['manage:older', 'manage:newer'], 'newer'],
    ['reads-less', ['read:older', 'manage:older', 'manage:newer'], 'newer'],
    ['reads-more', ['read:*', 'manage:older'], 'older'],
  ] as const)(
    'is canceled by dedup ID if it is the newest that the token manages: %s',
    async (dedupId, scopes, expected) => {
      const publish = async (topic: string) => {
        await client.topics.create(topic, {}, { ifNotExists: true });
        return client.flows.publish([{ name: 'a', topic, body: 1 }], { dedupId });
      };
      const flows = { older: await publish('older'), newer: await publish('newer') };
      const { token } = await client.tokens.create({ name: dedupId, scopes: [...scopes] });
      await using limited = connect(queue.url, { token });
      const { id } = flows[expected];
      expect(await limited.flows.cancel({ dedupId })).toEqual({ id, cancelled: 1 });
    },
  );

  it('is canceled by dedup ID although the client closes during the request', async () => {
    await client.topics.create('closing', {}, { ifNotExists: true });
    const ref = { dedupId: 'closing' };
    const { id } = await client.flows.publish([{ name: 'a', topic: 'closing', body: 1 }], ref);
    using proxy = await new RecordingProxy(queue.url).listen();
    await using closing = connect(proxy.url);
    const { intercept } = proxy;
    proxy.intercept = (exchange) => {
      void closing.close();
      return intercept(exchange);
    };
    expect(await closing.flows.cancel(ref)).toEqual({ id, cancelled: 1 });
  });

  const schema = z.number().refine((body) => Promise.resolve(body > 0));

  it.each<[string, () => object, string]>([
    ['an invalid body', () => ({ topic: client.topic('idle', { schema }) }), 'steps[0].body'],
    ['a dedup ID', () => ({ dedupId: 'a' }), 'flows.publish()'],
    ['the name of another queue for after', () => ({ dependsOn: ['b'] }), 'Did you mean "after"?'],
    ['an unknown dependency', () => ({ after: ['b'] }), '"b"'],
  ])('is refused if a step has %s', async (_, fields, text) => {
    const step: FlowStep = { name: 'a', topic: 'idle', body: 0, ...fields() };
    await expect(client.flows.publish([step])).rejects.toThrow(text);
  });
});
