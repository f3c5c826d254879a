import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type PeekOptions, type RrmqClient, type StoredMessage, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';

const HOUR_MS = 3_600_000;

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

async function list(topic: string, options: PeekOptions): Promise<StoredMessage[]> {
  const jobs: StoredMessage[] = [];
  for await (const job of client.topic(topic).peek(options)) jobs.push(job);
  return jobs;
}

describe('the SDK', () => {
  it('pages through the newest jobs of a name, with a total', async () => {
    await client.topics.put('pages');
    const messages = Array.from({ length: 9 }, (_, body) => ({ body, name: `job-${body % 2}` }));
    await client.topic('pages').publishMany(messages);
    const filter = { state: 'ready', attribute: 'name=job-0' } as const;
    const first = await list('pages', { ...filter, order: 'newest', limit: 3 });
    const cursor = first.at(-1)?.cursor;
    const second = await list('pages', { ...filter, order: 'newest', limit: 3, cursor });
    expect([first, second].map((page) => page.map(({ body }) => body))).toEqual([
      [8, 6, 4],
      [2, 0],
    ]);
    expect(first[0]?.name).toBe('job-0');
    expect(await client.jobs.count({ topic: 'pages', ...filter })).toEqual({
      count: 5,
      complete: true,
    });
    await expect(list('pages', { limit: 0 })).rejects.toThrow('limit query parameter');
  });

  it('runs scheduled jobs now only if their state or their ID is given', async () => {
    const topic = 'outage';
    await client.topics.put(topic);
    await client.topic(topic).publish('failing');
    await (await client.topic(topic).receive())[0]?.nack({ delayMs: HOUR_MS });
    const { id } = await client.topic(topic).publish('soon', { delayMs: HOUR_MS });
    await client.topic(topic).publish('later', { delayMs: HOUR_MS });
    expect(await client.jobs.runNow({ topic, dryRun: true })).toMatchObject({ changed: 1 });
    for (const options of [{}, { ids: [id] }, { state: 'scheduled' }] as const)
      expect(await client.jobs.runNow({ topic, ...options })).toMatchObject({ changed: 1 });
    expect(await list(topic, { state: 'ready' })).toHaveLength(3);
  });

  it('rejects a running job, and keeps its record', async () => {
    const topic = 'cancelled';
    await client.topics.put(topic);
    const { id } = await client.topic(topic).publish('running');
    const [job] = await client.topic(topic).receive();
    await expect(client.jobs.reject({ topic })).rejects.toThrow('state');
    await expect(client.jobs.reject({ topic, ids: [id], reason: 'by Ann' })).rejects.toThrow(
      'recordedReason',
    );
    const options = { topic, ids: [id], recordedReason: 'by Ann' };
    expect(await client.jobs.reject({ ...options, dryRun: true })).toMatchObject({ changed: 1 });
    expect(await client.jobs.reject(options)).toMatchObject({ changed: 1 });
    expect(await client.topic(topic).message(id)).toMatchObject({
      state: 'dead',
      history: [{ kind: 'rejected', reason: 'by Ann' }],
    });
    await expect(job?.ack()).rejects.toMatchObject({ code: 'cancelled' });
  });
});
