import { expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

it('finds the jobs in a dead-letter topic under their own topic only with --include-parked', async () => {
  await using real = await RealNodes.start();
  const { client } = real;
  await client.topics.create('failed');
  await client.topics.create('orders', { deadLetterTo: { topic: 'failed' } });
  const { id } = await client.topic('orders').publish('order', { key: 'customer-7' });
  for (const job of await client.topic('orders').receive()) await job.reject('card declined');

  for (const line of ['orders customer-7', '--all-topics --key customer-7 --state dead']) {
    const words = ['search', ...line.split(' ')];
    expect((await real.run(words)).out).toBe('');
    const { out } = await real.run([...words, '--include-parked']);
    expect(out).toMatch(new RegExp(`^${id}\tready\t.*\tcard declined\tfailed\n$`));
    expect((await real.run(words, { isTerminal: true })).out).toContain('--include-parked');
  }
  expect((await real.run(['dead', 'ls', 'orders'], { isTerminal: true })).out).toContain(
    'rrmq search orders --state dead --include-parked',
  );
  const selection = { topic: 'orders', state: 'dead', includeParked: true } as const;
  expect(await client.jobs.count(selection)).toEqual({ count: 1, complete: true });
  const { value } = await client.jobs.search(selection).next();
  expect(value?.job).toMatchObject({ id, topic: 'failed', parkedFrom: 'orders' });
});
