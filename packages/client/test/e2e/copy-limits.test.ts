import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { startEmbedded } from '@rrmq/test-support/embedded';

it('acks whose follow-ups exceed the limit on copies only together all succeed', async () => {
  const queue = await startEmbedded();
  const client = connect(queue.url);
  try {
    const subscribers = Array.from({ length: 50 }, (_, n) => `copies-${n}`);
    await Promise.all(['jobs', 'events', ...subscribers].map((name) => client.topics.create(name)));
    await Promise.all(subscribers.map((name) => client.topics.subscribe(name, 'events')));
    const jobs = client.topic('jobs');
    await jobs.publishMany(Array.from({ length: 60 }, (_, body) => ({ body })));
    const deliveries = await jobs.receive({ max: 60 });
    // Each copy counts four times, so the 60 acks count as 12,000 copies.
    const attributes = { a: 'x'.repeat(1024), b: 'x'.repeat(1024), c: 'x'.repeat(1024) };
    for (const job of deliveries) job.publish('events', job.body, { attributes });
    await Promise.all(deliveries.map((job) => job.ack()));
    expect((await client.topics.get('copies-49')).stats.ready).toBe(60);
  } finally {
    await client.close();
    await queue.close();
  }
});
