import { expect, it, jest } from '@jest/globals';
import { createParser } from 'eventsource-parser';

const fed: string[] = [];
jest.unstable_mockModule('eventsource-parser', () => ({
  createParser(callbacks: Parameters<typeof createParser>[0]) {
    const parser = createParser(callbacks);
    return {
      feed(text: string) {
        fed.push(text);
        parser.feed(text);
      },
    };
  },
}));
const { connect } = await import('@rrmq/client');
const { startEmbedded } = await import('@rrmq/test-support/embedded');

it('parses an event that spans many chunks only once its line is complete', async () => {
  const queue = await startEmbedded();
  await using _ = { [Symbol.asyncDispose]: () => queue.close() };
  await using client = connect(queue.url);
  await client.topics.create('t', { retention: { maxMessages: 1 } });
  const topic = client.topic('t');
  const { id } = await topic.publish(1);
  // Chunks end inside these characters of three bytes.
  const result = '€'.repeat(300_000);
  for (const job of await topic.receive()) await job.ack({ result });
  const matches: boolean[] = [];
  for await (const status of topic.watch(id)) matches.push(status.result === result);
  expect(matches).toEqual([true]);
  expect(new Set(fed.map((text) => text.includes('\n')))).toEqual(new Set([true]));
});
