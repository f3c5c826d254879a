import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type RrmqError, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { RecordingProxy } from '../support/recording-proxy.ts';
import { problem } from '../support/v1-node.ts';

const PATIENT = { answerTimeoutMs: 30_000, timeoutMs: 60_000, retryDelayMs: 1 };
const SHARED = '/cancellations';

let queue: EmbeddedQueue;
let admin: RrmqClient;
let topics = 0;

beforeAll(async () => {
  queue = await startEmbedded();
  admin = connect(queue.url, PATIENT);
});
afterAll(async () => {
  await admin.close();
  await queue.close();
});

/** Creates a topic with `count` jobs, and a client that reaches it through a proxy. */
async function start(count: number) {
  const name = `orders-${topics++}`;
  await admin.topics.create(name, { retention: { completedMs: 60_000 } });
  const bodies = Array.from({ length: count }, (_, body) => ({ body }));
  const ids = (await admin.topic(name).publishMany(bodies)).map(({ id }) => id);
  const proxy = await new RecordingProxy(queue.url).listen();
  const calls: string[] = [];
  const client = connect(proxy.url, {
    ...PATIENT,
    onRequest: ({ call }) => {
      if (call.startsWith('cancel')) calls.push(call);
    },
  });
  const topic = client.topic(name);
  return {
    name,
    ids,
    proxy,
    client,
    topic,
    calls,
    cancelAll: (all: readonly string[]) => Promise.all(all.map((id) => observe(topic.cancel(id)))),
    async [Symbol.asyncDispose]() {
      await client.close();
      proxy[Symbol.dispose]();
    },
  };
}

const observe = (call: Promise<unknown>): Promise<unknown> =>
  call.catch(({ code, message, status, outcome, retryable }: RrmqError) => ({
    code,
    message,
    status,
    outcome,
    retryable,
  }));

const toResults = (ids: readonly string[]) => ids.map((id) => ({ id }));

describe('Concurrent cancels', () => {
  it('share one request for each 100 jobs, and a lone one uses its own', async () => {
    await using test = await start(201);
    expect(await test.cancelAll(test.ids)).toEqual(toResults(test.ids));
    expect(test.calls.toSorted()).toEqual(['cancelBatch', 'cancelBatch', 'cancelMessage']);
    expect(await admin.jobs.count({ topic: test.name })).toMatchObject({ count: 0 });
  });

  it('get the errors that they get alone, also for the same ID twice', async () => {
    await using test = await start(2);
    const [completed = '', id = ''] = test.ids;
    const [delivery] = await admin.topic(test.name).receive({ max: 1 });
    await delivery?.ack();
    const failing = [id, completed, '999-1', '0-0', 'nonsense'];
    const [first, ...errors] = await test.cancelAll([id, ...failing]);
    expect(first).toEqual({ id });
    expect(test.calls).toContain('cancelBatch');
    for (const [index, each] of failing.entries()) {
      expect(errors[index]).toMatchObject({ code: 'unknown-message', outcome: 'none' });
      expect([errors[index]]).toEqual(await test.cancelAll([each]));
    }
    await admin.topics.delete(test.name);
    const [alone] = await test.cancelAll([id]);
    expect(await test.cancelAll([id, completed])).toEqual([alone, alone]);
  });

  it('report the steps that they cancel with a job', async () => {
    await using test = await start(1);
    const publish = async (): Promise<string> => {
      const step = { topic: test.name, body: 1 };
      const steps = [
        { ...step, name: 'a' },
        { ...step, name: 'b', after: ['a'] },
      ];
      const { id } = await admin.flows.publish(steps);
      return (await admin.flows.step(id, 'a')).id ?? '';
    };
    const [lone, ...ids] = [await publish(), await publish(), await publish()];
    const alone = await test.topic.cancel(lone);
    expect(Object.keys(alone).length).toBeGreaterThan(1);
    expect(await test.cancelAll(ids)).toEqual(ids.map((id) => ({ ...alone, id })));
  });

  it('succeed once after a lost response', async () => {
    await using test = await start(2);
    test.proxy.losesResponseTo = SHARED;
    expect(await test.cancelAll([...test.ids, ...test.ids])).toMatchObject([
      ...toResults(test.ids),
      { code: 'unknown-message' },
      { code: 'unknown-message' },
    ]);
    expect(test.proxy.losesResponseTo).toBeUndefined();
  });

  it('succeed if the node after a lost response lacks the endpoint, and stop sharing', async () => {
    await using test = await start(4);
    const { proxy, ids } = test;
    const { intercept } = proxy;
    const ages: unknown[] = [];
    proxy.losesResponseTo = SHARED;
    proxy.intercept = async (exchange) => {
      if (exchange.method === 'DELETE') ages.push(exchange.headers['idempotency-age-ms']);
      const isRefused = exchange.path.endsWith(SHARED) && proxy.losesResponseTo === undefined;
      return isRefused ? problem(exchange.response, 'unknown-path') : intercept(exchange);
    };
    for (const pair of [ids.slice(0, 2), ids.slice(2)])
      expect(await test.cancelAll(pair)).toEqual(toResults(pair));
    expect(test.calls.filter((call) => call === 'cancelBatch')).toHaveLength(2);
    expect(ages).toEqual([expect.any(String), expect.any(String), undefined, undefined]);
  });

  it('do not wait for further cancels once another request is sent', async () => {
    await using test = await start(4);
    const { client, ids, name, proxy } = test;
    await client.topics.get(name);
    await Promise.all([
      test.cancelAll(ids.slice(0, 2)),
      client.topics.get(name),
      test.cancelAll(ids.slice(2)),
    ]);
    expect(proxy.bodiesOf<{ jobs: [] }>(SHARED).map(({ jobs }) => jobs.length)).toEqual([2, 2]);
  });

  it('finish before the client closes', async () => {
    await using test = await start(2);
    const cancels = test.cancelAll(test.ids);
    await test.client.close();
    expect(await cancels).toEqual(toResults(test.ids));
  });
});
