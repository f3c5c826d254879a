import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { JobFailed, type RrmqClient, type Topic, connect } from '@rrmq/client';
import { type EmbeddedQueue, readyBodies, startEmbedded } from '@rrmq/test-support/embedded';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

const SETTINGS = { retention: { completedMs: 3_600_000 }, maxFailures: 1 };

const errorOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error: unknown) => error);

describe('waiting for a job', () => {
  let queue: EmbeddedQueue;
  let client: RrmqClient;
  let topics = 0;

  beforeAll(async () => {
    queue = await startEmbedded();
    client = connect(queue.url);
  });
  afterAll(async () => {
    await client.close();
    await queue.close();
  });

  async function newTopic(settings = {}): Promise<Topic<number, number>> {
    const { name } = await client.topics.create(`t${++topics}`, { ...SETTINGS, ...settings });
    return client.topic(name);
  }

  const firstId = (topic: Topic<number, number>): Promise<string> =>
    until('a message', async () => (await topic.peek().next()).value?.id);

  it('returns each result, even if more calls wait than the client has connections', async () => {
    const topic = await newTopic();
    const bodies = Array.from({ length: 300 }, (_, index) => index);
    const results = Promise.all(bodies.map((body) => topic.publishAndWait(body)));
    await until('all messages', async () => {
      return (await client.topics.get(topic.name)).stats.ready === bodies.length;
    });
    await using _ = topic.consume(({ body }) => body * 2);
    expect(await results).toEqual(bodies.map((body) => body * 2));
  });

  it('returns a quick result while 10,000 other calls wait, and none is lost to retention', async () => {
    const [slow, quick] = [await newTopic(), await newTopic()];
    await client.topics.update(slow, { retention: { maxMessages: 10 } });
    const calls: string[] = [];
    await using other = connect(queue.url, { onRequest: ({ call }) => calls.push(call) });
    const bodies = Array.from({ length: 10_000 }, (_, body) => body);
    const receipts = await slow.publishMany(bodies.map((body) => ({ body })));
    const results = Promise.all(receipts.map(({ id }) => other.topic(slow.name).waitFor(id)));
    other.topic(quick.name).consume(() => 'quick');
    expect(await other.topic(quick.name).publishAndWait(1)).toBe('quick');
    other.topic(slow.name).consume(({ body }) => body);
    expect(await results).toEqual(bodies);
    expect(calls.filter((call) => call === 'getMessage').length).toBeLessThan(1000);
  });

  it('shares requests between calls, and gives each call its own outcome', async () => {
    // Without this setting, the duplicate of a dead letter is refused instead of awaited.
    const topic = await newTopic({ dedupStrict: true });
    const calls: string[] = [];
    await using other = connect(queue.url, { onRequest: ({ call }) => calls.push(call) });
    await using _ = topic.consume(
      ({ body }) => (body === 7 ? Promise.reject(new Error('no')) : body),
      { onError: () => undefined },
    );
    const bodies = Array.from({ length: 150 }, (_item, body) => body);
    const runAll = () =>
      Promise.all(
        bodies.map((body) =>
          errorOf(other.topic(topic.name).publishAndWait(body, { dedupId: `${body}` })),
        ),
      );
    const expected = (bodies as unknown[]).with(7, expect.any(JobFailed));
    expect(await runAll()).toEqual(expected);
    // The duplicates have already finished, so the number of requests does not depend on timing.
    calls.length = 0;
    expect(await runAll()).toEqual(expected);
    expect(
      calls.filter((call) => call === 'getResults' || call === 'getMessage').toSorted(),
    ).toEqual(['getMessage', 'getResults', 'getResults']);
  });

  it('publishes the body as it was at the call, with and without a retention check', async () => {
    const topic = client.topic<number[]>((await newTopic()).name);
    await using _ = topic.consume(({ body }) => body);
    for (const value of [1, 2]) {
      const body = [value];
      const result = topic.publishAndWait(body);
      body.pop();
      expect(await result).toEqual([value]);
    }
  });

  it('reads the topic once for many calls, and again after changing it', async () => {
    const topic = await newTopic();
    await using _ = topic.consume(() => 1);
    const calls: string[] = [];
    await using other = connect(queue.url, { onRequest: ({ call }) => calls.push(call) });
    for (const body of [1, 2, 3]) await other.topic(topic.name).publishAndWait(body);
    expect(calls.filter((call) => call === 'getTopic')).toHaveLength(1);
    await other.topics.put(topic.name, {}, { ifMatch: '*' });
    expect(await errorOf(other.topic(topic.name).publishAndWait(4))).toMatchObject({
      code: 'no-retention',
      outcome: 'none',
    });
  });

  it('throws JobFailed with the reason and the dead letter', async () => {
    const topic = await newTopic();
    await using _ = topic.consume(() => Promise.reject(new TypeError('no paper')), {
      onError: () => undefined,
    });
    const error = await errorOf(topic.publishAndWait(7));
    if (!(error instanceof JobFailed)) throw error;
    expect(error.message).toMatch(/^Job \d+-1 in topic "t\d+" failed: TypeError: no paper$/);
    expect(error.reason).toContain('waiting.test.ts');
    expect(error.job).toMatchObject({ body: 7, state: 'dead' });
  });

  it('publishes nothing to a topic without retention', async () => {
    await client.topics.create('forgetful');
    const error = await errorOf(client.topic('forgetful').publishAndWait(1));
    expect(error).toMatchObject({ code: 'no-retention', outcome: 'none' });
    expect(await readyBodies(client, 'forgetful')).toEqual([]);
  });

  it('can be resumed after an abort or a timeout', async () => {
    const topic = await newTopic();
    const { id } = await topic.publish(1);
    const controller = new AbortController();
    const aborted = errorOf(topic.waitFor(id, { signal: controller.signal }));
    const error = await errorOf(topic.waitFor(id, { timeoutMs: 20 }));
    controller.abort();
    expect(error).toMatchObject({ code: 'timeout', messageId: id });
    expect(await aborted).toMatchObject({ code: 'aborted', messageId: id });
    await using _ = topic.consume(() => 2);
    expect(await topic.waitFor(id)).toBe(2);
  });

  it.each<[string, (name: string, id: string) => Promise<unknown>]>([
    ['unknown-message', (name, id) => client.topic(name).cancel(id)],
    ['unknown-topic', (name) => client.topics.delete(name)],
  ])('ends with %s if no result can arrive', async (code, remove) => {
    const topic = await newTopic();
    const error = errorOf(topic.publishAndWait(1));
    const messageId = await firstId(topic);
    await remove(topic.name, messageId);
    expect(await error).toMatchObject({ code, messageId, outcome: 'unknown' });
  });

  it('does not keep the client from closing', async () => {
    const topic = await newTopic();
    const other = connect(queue.url);
    const error = errorOf(other.topic(topic.name).publishAndWait(1));
    await firstId(topic);
    await other.close();
    expect(await error).toMatchObject({ code: 'closed' });
  });
});

describe('in a cluster', () => {
  it.each(['SIGKILL', 'SIGSTOP'] as const)('waits survive %s of the leader', async (signal) => {
    await using cluster = await TestCluster.start(3);
    await using client = connect(cluster.urls);
    await client.topics.create('jobs', SETTINGS);
    const topic = client.topic<number, number>('jobs');
    const flow = await client.flows.publish([{ name: 'a', topic, body: 1 }]);
    const waits = Promise.all([topic.publishAndWait(2), client.flows.wait(flow.id)]);
    await until('both messages', async () => {
      return (await client.topics.get('jobs')).stats.ready === 2;
    });
    const bodies = Array.from({ length: 1200 }, (_, body) => body);
    const receipts = await topic.publishMany(bodies.map((body) => ({ body })));
    const shared = Promise.all(receipts.map(({ id }) => topic.waitFor(id)));
    const watch = client.flows.watch(flow.id);
    const states = [(await watch.next()).value?.state];
    const { index } = await cluster.leader();
    cluster.node(index).signal(signal);
    await using worker = connect(cluster.urls.filter((_, each) => each !== index));
    worker.topic<number>('jobs').consume(({ body }) => body * 10);
    expect(await waits).toMatchObject([20, { state: 'completed' }]);
    for await (const { state } of watch) states.push(state);
    expect([states[0], states.at(-1)]).toEqual(['running', 'completed']);
    expect(await shared).toEqual(bodies.map((body) => body * 10));
  });

  it('waits and watches outlast an outage that fails other calls', async () => {
    await using cluster = await TestCluster.start(1);
    await using admin = connect(cluster.urls);
    await Promise.all([admin.topics.create('jobs', SETTINGS), admin.topics.create('plain')]);
    const [job, plain] = [
      await admin.topic('jobs').publish(1),
      await admin.topic('plain').publish(1),
    ];
    const flow = await admin.flows.publish([{ name: 'a', topic: 'jobs', body: 1 }]);
    const retried: string[] = [];
    await using client = connect(cluster.urls, {
      timeoutMs: 300,
      onRetry: ({ call }) => retried.push(call),
    });
    const watches = [client.topic('plain').watch(plain.id), client.flows.watch(flow.id)];
    for (const watch of watches) await watch.next();
    cluster.node(0).signal('SIGSTOP');
    const outcomes = Promise.all([
      client.topic('jobs').waitFor(job.id),
      client.topic('jobs').publishAndWait(2, { timeoutMs: 600_000 }),
      client.flows.wait(flow.id).then(({ state }) => state),
      ...watches.map(async (watch) => {
        let last;
        for await (const { state } of watch) last = state;
        return last;
      }),
    ]);
    await until('a retry of the stream', async () => retried.includes('waitForMany'));
    expect(await errorOf(client.topics.get('jobs'))).toMatchObject({ retryable: true });
    cluster.node(0).signal('SIGCONT');
    for (const name of ['jobs', 'plain']) admin.topic(name).consume(({ body }) => body);
    expect(await outcomes).toEqual([1, 2, 'completed', 'completed', 'completed']);
  });
});
