/** The embedded queue's `advance` waits for the consumers that share their slots. */
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type RrmqClient, SharedSlots, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const JOBS = [{ body: 1 }, { body: 2 }];

let queue: EmbeddedQueue;
let client: RrmqClient;

beforeEach(async () => {
  queue = await startEmbedded({ frozenAt: new Date('2030-01-01') });
  client = connect(queue.url, { timeoutMs: PATIENCE_MS });
  await client.topics.create('images');
  await client.topic('images').publishMany(JOBS);
});

afterEach(async () => {
  await client.close();
  await queue.close();
});

it('runs the jobs that wait for a slot which a rate has taken early', async () => {
  await client.topics.create('emails', { rate: { limit: 1, periodMs: 1000 } });
  await client.topic('emails').publishMany(JOBS);
  const slots = new SharedSlots(1);
  let finished = 0;
  const resize = async (): Promise<void> => {
    await delay(550);
    finished++;
  };
  client.topic('emails').consume(() => undefined, { slots });
  client.topic('images').consume(resize, { slots });
  await queue.advance(10, { timeoutMs: PATIENCE_MS });
  expect(finished).toBe(JOBS.length);
});

it('runs the jobs that wait for an earlier topic in the order to start', async () => {
  const slots = new SharedSlots(1, { order: ['emails', 'images'] });
  let finished = 0;
  client.topic('images').consume(() => finished++, { slots });
  await queue.advance(10, { timeoutMs: PATIENCE_MS });
  expect(finished).toBe(JOBS.length);
});
