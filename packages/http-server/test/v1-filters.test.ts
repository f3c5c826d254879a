import { describe, expect, it } from '@jest/globals';
import { schedulePageSchema, topicPageSchema } from '@rrmq/contract/internal';
import { ScheduleRunner } from '@rrmq/queue/internal';
import { NodeTimers } from '@rrmq/raft';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { TopicCalls, bearerOf, json } from './support/v1-topic-calls.ts';

async function topicsOf(node: NodeUnderTest, query: string, head = {}): Promise<unknown[]> {
  const { text } = await node.call('GET', `/v1/topics?${query}`, undefined, head);
  const { topics, total } = topicPageSchema.parse(json(text));
  return [total, ...topics.map(({ name }) => name)];
}

async function create(node: NodeUnderTest, topic: string): Promise<TopicCalls> {
  await node.call('PUT', `/v1/topics/${topic}`, {});
  return new TopicCalls(node, topic);
}

describe('The filter parameter', () => {
  it('lists the topics that have dead letters', async () => {
    await using node = await startNode();
    for (const [topic, ...bodies] of [['few', 1], ['many', 1, 2] as const]) {
      const calls = await create(node, String(topic));
      await calls.settle({ tokens: await calls.lease(...bodies) }, 'reject');
    }
    await (await create(node, 'none')).publish({ body: 1 });
    expect(await topicsOf(node, 'filter=dead')).toEqual([2, 'few', 'many']);
    expect(await topicsOf(node, 'filter=dead&sort=dead&limit=1')).toEqual([2, 'many']);
    expect(await topicsOf(node, 'sort=dead')).toEqual([3, 'many', 'few', 'none']);
    const head = await bearerOf(node, 'publish:few');
    expect(await topicsOf(node, 'filter=dead', head)).toEqual([1, 'few']);
  });

  it('lists the topics that have messages available but no consumer', async () => {
    await using node = await startNode();
    await create(node, 'empty');
    for (const topic of ['untouched', 'left', 'slow', 'paused', 'busy', 'popped']) {
      const calls = await create(node, topic);
      if (topic === 'left') await calls.settle({ ack: await calls.lease(1) });
      await calls.publish({ messages: [{ body: 1 }, { body: 2 }] });
      if (topic === 'slow') await calls.receive({ max: 1, leaseMs: 600_000 });
      if (topic === 'paused') await calls.post('pause', { publishing: true, receiving: true });
    }
    node.group.nowMs += 120_000;
    const busy = new TopicCalls(node, 'busy');
    await busy.settle({ release: (await busy.receive()).messages.map(({ token }) => token) });
    await node.call('GET', '/message/popped');
    node.group.nowMs += 10_000;
    expect(await topicsOf(node, 'filter=unconsumed')).toEqual([2, 'untouched', 'left']);
  });

  it('lists the active schedules whose last message was rejected', async () => {
    await using calls = await TopicCalls.start();
    const { node } = calls;
    const tick = { topic: 'orders', everyMs: 1000, message: { body: 'tick' } };
    const names = ['failing', 'paused', 'recovered'];
    for (const name of names) await node.call('PUT', `/v1/schedules/${name}`, tick);
    await calls.post('pause', { publishing: true, receiving: true });
    node.group.nowMs += 1000;
    const runner = new ScheduleRunner({
      group: node.group,
      queue: node.group.machine,
      timers: new NodeTimers(),
    });
    runner.start();
    await until(() => node.group.machine.schedules.counts.refused === 3);
    runner.stop();
    await calls.post('resume');
    await node.call('PUT', '/v1/schedules/new', tick);
    await node.call('POST', '/v1/schedules/paused/pause');
    await node.call('POST', '/v1/schedules/recovered/run');
    const { text } = await node.call('GET', '/v1/schedules?filter=failing');
    expect(schedulePageSchema.parse(json(text)).schedules).toMatchObject([{ name: 'failing' }]);
  });
});
