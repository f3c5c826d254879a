import { describe, expect, it, jest } from '@jest/globals';
import { type HistoryPoint, historySchema } from '@rrmq/contract/internal';
import { SERIES_MAX } from '../src/observations/history.ts';
import { STEP_MS } from '../src/observations/series.ts';
import { type NodeUnderTest, startNode } from './support/node-under-test.ts';
import { TopicCalls, bearerOf, json } from './support/v1-topic-calls.ts';

async function pointsOf(node: NodeUnderTest, query = '', head = {}): Promise<HistoryPoint[]> {
  const { text } = await node.call('GET', `/v1/history${query}`, undefined, head);
  return historySchema.parse(json(text)).points;
}

/** Lets the node sample the current step, and then moves the clock forward. */
async function pass(node: NodeUnderTest, steps = 1): Promise<void> {
  await pointsOf(node);
  node.group.nowMs += steps * STEP_MS;
}

/** Publishes without HTTP, as a follower sees it, and creates the topic if necessary. */
async function fill({ group }: NodeUnderTest, topic: string, count: number): Promise<void> {
  const messages = Array.from({ length: count }, () => ({ contentType: 'text/plain', body: 'm' }));
  await Promise.all([group.run({ kind: 'create-topic', topic }), group.publish(topic, messages)]);
}

describe('GET /v1/history', () => {
  it('returns the counts within each step and the backlog at its end', async () => {
    await using calls = await TopicCalls.start({ maxFailures: 1, leaseMs: 60_000 });
    const { node } = calls;
    const [acked, nacked] = await calls.lease(1, 2, 3);
    await calls.publish({ messages: [{ body: 4 }, { body: 5, delayMs: 3_600_000 }] });
    await pass(node, 2);
    await calls.settle({ ack: [acked], nack: [{ token: nacked }] });
    const quiet = { published: 0, acked: 0, failed: 0, deadLettered: 0, ready: 1, delayed: 1 };
    const points = await pointsOf(node, '?topic=orders');
    expect(points).toMatchObject([
      { ...quiet, at: '2026-01-01T00:00:00.000Z', published: 5, leased: 3, dead: 0 },
      { ...quiet, at: '2026-01-01T00:00:15.000Z', leased: 3, dead: 0, waitMs: null, runMs: null },
      { ...quiet, acked: 1, failed: 1, deadLettered: 1, leased: 1, dead: 1 },
    ]);
    expect(await pointsOf(node)).toEqual(points);
  });

  it('counts a failed step while its job keeps running', async () => {
    await using calls = await TopicCalls.start({ leaseMs: 60_000 });
    const [token] = await calls.lease(1);
    await pass(calls.node);
    const steps = [{ name: 'charge', kind: 'run', error: { message: 'Declined' }, caught: true }];
    await calls.post('steps', { token, steps });
    expect(await pointsOf(calls.node)).toMatchObject([
      { failedSteps: 0 },
      { failed: 0, failedSteps: 1 },
    ]);
  });

  it('keeps one hour, and keeps the backlog of an idle topic', async () => {
    await using node = await startNode();
    await fill(node, 'a', 3);
    await pass(node, 239);
    expect((await pointsOf(node, '?topic=a'))[0]).toMatchObject({ published: 3, ready: 3 });
    await pass(node);
    await fill(node, 'a', 1);
    const points = await pointsOf(node, '?topic=a');
    expect(points.map(({ published, ready }) => [published, ready])).toEqual([
      ...Array.from({ length: 239 }, () => [0, 3]),
      [1, 4],
    ]);
  });

  it('counts in the current step after an election on an idle cluster', async () => {
    await using node = await startNode();
    await fill(node, 'a', 1);
    await pass(node);
    node.group.follow();
    [node.group.behaviour, node.group.overrides] = ['commit', {}];
    await fill(node, 'a', 2);
    expect(await pointsOf(node)).toMatchObject([{ published: 1 }, { published: 2 }]);
  });

  it('shows a token only its own topics, and keeps a deleted topic in the total', async () => {
    await using node = await startNode();
    await Promise.all([fill(node, 'shop.a', 1), fill(node, 'shop.b', 2), fill(node, 'other', 4)]);
    const shop = await bearerOf(node, 'publish:shop.*');
    await pass(node);
    await node.call('DELETE', '/v1/topics/other');
    await fill(node, 'other', 8);
    expect(await pointsOf(node, '', shop)).toMatchObject([
      { published: 3, ready: 3 },
      { published: 0, ready: 3 },
    ]);
    expect(await pointsOf(node, '?topic=other')).toMatchObject([{ ready: 0 }, { ready: 8 }]);
    expect(await pointsOf(node, '', await bearerOf(node, 'receive:*'))).toMatchObject([
      { published: 7, ready: 7 },
      { published: 8, ready: 11 },
    ]);
  });

  it('reads only the topics that have changed, and writes nothing to the log', async () => {
    await using node = await startNode();
    await Promise.all(['a', 'b', 'c'].map((topic) => fill(node, topic, 1)));
    await pass(node);
    await fill(node, 'b', 1);
    const { machine } = node.group;
    const [stats, index] = [jest.spyOn(machine, 'stats'), machine.appliedIndex];
    await pass(node);
    await pass(node);
    expect([stats.mock.calls, machine.appliedIndex]).toEqual([[['b']], index]);
  });

  it('starts the history of a topic beyond the limit when that history is requested', async () => {
    await using node = await startNode();
    const topics = Array.from({ length: SERIES_MAX + 1 }, (_, i) => `t${i}`);
    await Promise.all(topics.map((topic) => fill(node, topic, 1)));
    const query = `?topic=t${SERIES_MAX}`;
    await pass(node);
    expect(await pointsOf(node, query)).toMatchObject([{ published: 0, ready: 1 }]);
    await fill(node, `t${SERIES_MAX}`, 2);
    await pass(node);
    expect(await pointsOf(node, query)).toMatchObject([{ published: 2 }, { ready: 3 }]);
    expect(await pointsOf(node, '?topic=t0')).toMatchObject([{ ready: 1 }, { ready: 1 }]);
    expect((await pointsOf(node)).map(({ published }) => published)).toEqual([
      SERIES_MAX + 1,
      2,
      0,
    ]);
  });

  it('does not count the messages in a snapshot as newly published', async () => {
    await using node = await startNode();
    await using ahead = await startNode();
    await fill(node, 'deleted', 1);
    await pass(node, 0);
    await fill(ahead, 'kept', 5);
    await (
      await node.group.install(ahead.group)
    )();
    expect(await pointsOf(node)).toMatchObject([{ published: 1, ready: 5 }]);
  });
});
