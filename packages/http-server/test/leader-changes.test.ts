import { describe, expect, it } from '@jest/globals';
import { type Answer, type NodeUnderTest, startNode, until } from './support/node-under-test.ts';

const message = { messages: [{ body: 'text' }] };
const nobodyLeads = { role: 'follower', leader: undefined, ready: false } as const;

/** A node that has just lost its leader, with the topic `t`. */
async function startWithoutLeader(): Promise<NodeUnderTest> {
  const node = await startNode();
  await node.call('PUT', '/topic', { topic: 't' });
  node.group.overrides = nobodyLeads;
  node.group.behaviour = 'not-leader';
  return node;
}

/** Starts a request and resolves once it is waiting. */
async function begin(
  node: NodeUnderTest,
  call: Call,
): Promise<{ readonly answer: Promise<Answer> }> {
  const { arrived } = node;
  const answer = call(node);
  await until(() => node.arrived > arrived);
  return { answer };
}

type Call = (node: NodeUnderTest) => Promise<Answer>;

const calls: readonly (readonly [string, Call])[] = [
  ['PUT /message', async (node) => node.call('PUT', '/message', { topic: 't', message: 'text' })],
  [
    'POST /v1/topics/{topic}/messages',
    async (node) => node.call('POST', '/v1/topics/t/messages', message),
  ],
];

describe.each(calls)('%s during a failover', (_, call) => {
  it('gets the address of the leader as soon as it is known', async () => {
    await using node = await startWithoutLeader();
    const { answer } = await begin(node, call);
    node.group.follow();
    expect((await answer).headers['rrmq-leader']).toBe('http://10.0.0.2:7002');
  });

  it('is served when this node is elected', async () => {
    await using node = await startWithoutLeader();
    const { answer } = await begin(node, call);
    node.group.overrides = {};
    node.group.behaviour = 'commit';
    await node.group.run({ kind: 'advance' });
    expect((await answer).status).toBeLessThan(300);
  });

  it('gets no-leader if the election takes too long', async () => {
    await using node = await startWithoutLeader();
    const askedAtMs = performance.now();
    const { status, headers } = await call(node);
    expect(performance.now() - askedAtMs).toBeGreaterThan(290);
    expect(status).toBeGreaterThanOrEqual(400);
    expect(headers['rrmq-leader']).toBeUndefined();
  });
});
