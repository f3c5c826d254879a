import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { until } from '@rrmq/test-support/until';

let queue: Awaited<ReturnType<typeof startEmbedded>>;
let client: RrmqClient;

beforeAll(async () => {
  queue = await startEmbedded();
  client = connect(queue.url);
});
afterAll(async () => {
  await client.close();
  await queue.close();
});

it.each([0, 10])(
  'the debounce recipe ends on the last of 20 edits during an outage, with a prefetch of %d',
  async (prefetch) => {
    const { name } = await client.topics.create(`index-${prefetch}`, {
      maxFailures: 1000,
      backoff: { initialMs: 20, maxMs: 200 },
      retention: { maxMessages: 100 },
    });
    const topic = client.topic(name);
    const debounce = { dedupUntil: 'started', onDuplicate: 'replace', delayMs: 1 } as const;
    const indexed: unknown[] = [];
    let [isDown, failures] = [true, 0];
    const handler = ({ body }: { readonly body: unknown }): void => {
      if (!isDown) return void indexed.push(body);
      failures += 1;
      throw new Error('The index is unavailable.');
    };
    await using _ = topic.consume(handler, { concurrency: 4, prefetch, onError: () => undefined });
    const ids = new Set<string>();
    for (let version = 1; version <= 20; version += 1) {
      ids.add((await topic.publish(version, { ...debounce, dedupId: 'page', key: 'page' })).id);
      await until('the first version has failed', () => failures || undefined);
    }
    isDown = false;
    for (const id of ids) await topic.waitFor(id);
    expect(indexed).toEqual([1, 20]);
  },
);
