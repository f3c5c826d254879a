// Uses most of the SDK without any API of Node.js, and returns what it observed.
import { RrmqError, type Topic, connect } from '@rrmq/client';

// On Node.js 26, `mock.timers` replaces this function too.
const abortAfter = AbortSignal.timeout.bind(AbortSignal);

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'no error',
    (error: unknown) => (error instanceof RrmqError ? error.code : String(error)),
  );

/** Returns the bodies and failure counts that a handler saw. The handler fails once. */
async function handleAll(topic: Topic): Promise<unknown[]> {
  const handled: unknown[] = [];
  await new Promise((resolve) => {
    topic.consume(
      async ({ body, failures }) => {
        handled.push([body, failures]);
        if (failures === 0) throw new Error('first attempt');
        resolve(undefined);
      },
      { onError: () => undefined },
    );
  });
  return handled;
}

/** Returns the batches of three jobs. The second batch has to wait for its timer. */
async function handleBatches(topic: Topic): Promise<unknown[]> {
  await topic.publishMany([1, 2, 3].map((body) => ({ body })));
  const batches: unknown[][] = [];
  const consumer = topic.consumeBatch(
    (jobs) => {
      if (batches.push(jobs.map(({ body }) => body)) === 2) void consumer.stop();
    },
    { maxSize: 2, maxWaitMs: 50 },
  );
  await consumer.done;
  return batches;
}

/** Runs a job with every kind of durable step, and returns the result that a watch and several waits report. */
async function runDurableJob(topic: Topic): Promise<unknown[]> {
  topic.consume(async (job) => {
    if (job.body !== 'parent') return job.body;
    const text = await job.call('child', topic, await job.step('text', () => 'approved by '));
    await job.sleep('pause', 1);
    return String(text) + (await job.waitForSignal<string>('approved'));
  });
  const ref = { dedupId: 'document' };
  await topic.publish('parent', ref);
  await topic.signal(ref, 'approved', 'Zoë');
  const results = await Promise.all(Array.from({ length: 8 }, () => topic.waitFor(ref)));
  for await (const { result } of topic.watch(ref)) results.push(result);
  return [results.length, ...new Set(results)];
}

/** Returns the output of a conversation whose job is suspended between two equal answers. */
async function converse(topic: Topic): Promise<string[]> {
  topic.consume(
    async (job) => {
      job.emit('hello');
      for await (const name of job.signals<string>('message')) {
        await job.step(name, () => Promise.resolve('é').then((token) => job.emit(token)));
        if (name === 'b') break;
      }
    },
    { idleMs: 0 },
  );
  const { id } = await topic.publish(null);
  await topic.signal(id, 'message', 'a', { append: true });
  const seen: string[] = [];
  for await (const { step = 'handler', value } of topic.output<string>(id)) {
    seen.push(`${step} ${value}`);
    if (step !== 'a') continue;
    for await (const { state } of topic.watch(id)) if (state === 'waiting') break;
    await topic.signal(id, 'message', 'b', { append: true });
  }
  return seen;
}

export async function tour(urls: string[], name: string): Promise<object> {
  const client = connect(urls, { timeoutMs: 60_000 });
  await client.topics.create(name, { backoff: { initialMs: 1, maxMs: 1 } });
  const topic = client.topic(name);
  const large = 'é😀'.repeat(30_000);
  const bodies = [new Uint8Array([0, 128, 255]), large];
  await Promise.all(bodies.map((body) => topic.publish(body, { key: String(body.length) })));
  const received = await topic.receive({ max: 2 });
  await Promise.all(received.map((delivery) => delivery.ack()));
  const [bytes, text] = received.map(({ body }) => body);
  await topic.publish('peeked');
  await client.topics.create(`${name} steps`, { retention: { maxMessages: 10 } });
  await client.topics.create(`${name} chats`);
  await client.topics.create(`${name} batches`);
  const seen = {
    batches: await handleBatches(client.topic(`${name} batches`)),
    output: await converse(client.topic(`${name} chats`)),
    durable: await runDurableJob(client.topic(`${name} steps`)),
    bytes: bytes instanceof Uint8Array && [bytes.constructor.name, ...bytes],
    isTextWhole: text === large,
    peeked: (await topic.peek().next()).value?.body,
    purged: (await client.topics.purge(name)).purged,
    handled: await topic.publish({ to: 'Zoë' }).then(() => handleAll(topic)),
    members: (await client.cluster.reports()).length,
    missing: await codeOf(client.topic(`${name} is missing`).publish(1)),
    unnamed: await codeOf(client.topics.get('')),
    aborted: await codeOf(topic.receive({ signal: abortAfter(50) })),
  };
  await client.close();
  return seen;
}
