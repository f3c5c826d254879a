import { expect, it } from '@jest/globals';
import { startNode } from './support/test-node.ts';
import { TestQueue } from './support/test-queue.ts';

it.each([true, false])(
  'accepts the retry of a FIFO message that has died, with dedupStrict %s',
  async (isStrict) => {
    await using node = await startNode();
    const queue = await TestQueue.create(node, { FifoQueue: 'true' });
    const { number: topicNumber = 0, settings } = node.queue.topic(queue.name) ?? {};
    if (settings !== undefined && !isStrict) {
      const { dedupStrict: _strict, ...lenient } = settings;
      await node.propose({ kind: 'update-topic', topic: queue.name, settings: lenient });
    }
    const send = () =>
      queue.call('SendMessage', {
        MessageBody: 'a',
        MessageGroupId: 'g',
        MessageDeduplicationId: 'd',
      });
    const first = await send();
    await node.propose({
      kind: 'remove',
      topic: queue.name,
      topicNumber,
      sequences: [1],
      state: 'all',
      rejectedFor: '',
    });
    expect(node.queue.message(queue.name, 1)).toMatchObject({ state: 'dead' });
    expect(await send()).toEqual(first);
  },
);
