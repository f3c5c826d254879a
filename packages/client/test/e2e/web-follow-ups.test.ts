import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Delivery, connect } from '@rrmq/client';
import { type EmbeddedQueue, startEmbedded } from '@rrmq/test-support/embedded';
import { PATIENCE_MS } from '@rrmq/test-support/until';

const web = (await import(new URL('../../dist/web.js', import.meta.url).href)) as {
  connect: typeof connect;
};

let queue: EmbeddedQueue;
let topics = 0;

beforeAll(async () => void (queue = await startEmbedded()));
afterAll(() => queue.close());

/** Runs a job with one attempt. Returns its result or its error, and the number of its follow-up jobs. */
async function run(handle: (job: Delivery, target: string) => Promise<void>): Promise<unknown[]> {
  await using client = web.connect(queue.url, { timeoutMs: PATIENCE_MS });
  const [name, target] = [`t${++topics}`, `next${topics}`];
  await client.topics.ensure([name, target], { retention: { maxMessages: 10 }, maxFailures: 1 });
  const topic = client.topic(name);
  topic.consume((job) => handle(job, target), { onError: () => undefined });
  const outcome = await topic.publishAndWait(null).catch(String);
  return [outcome, (await client.topics.get(target)).stats.published];
}

describe('job.publish in the web build', () => {
  it('fails the attempt inside a step, even if the step catches the error', async () => {
    const outcome = await run((job, target) =>
      job.step('confirm', () =>
        Promise.resolve(1)
          .then((body) => job.publish(target, body))
          .catch(() => undefined),
      ),
    );
    expect(outcome).toEqual([expect.stringContaining('while a step function runs'), 0]);
  });

  it('works between steps', async () => {
    const [, published] = await run(async (job, target) => {
      await job.step('confirm', () => 1);
      job.publish(target, 1);
      await job.step('ship', () => 2);
    });
    expect(published).toBe(1);
  });
});
