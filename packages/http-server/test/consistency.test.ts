import { describe, expect, it } from '@jest/globals';
import { startNode, until } from './support/node-under-test.ts';
import { TopicCalls, json, refusal } from './support/v1-topic-calls.ts';

const follows = { role: 'follower' } as const;

const stats = (text: string): unknown => json(text)['stats'];

describe('RRMQ-Index', () => {
  it('of a topic response is the last entry that it reflects, including its own', async () => {
    await using calls = await TopicCalls.start();
    const indexes: number[] = [];
    for (const ask of [
      () => calls.post('messages', { body: 1 }),
      () => calls.post('receive', { waitMs: 0 }),
      () => calls.get('messages'),
      () => calls.get('messages/1-99'),
    ]) {
      const { headers } = await ask();
      expect(headers['rrmq-index']).toBe(String(calls.node.group.machine.appliedIndex));
      indexes.push(Number(headers['rrmq-index']));
    }
    const [published = 0, received = 0] = indexes;
    expect(indexes).toEqual([published, published + 1, received, received]);
  });

  it('is omitted from cluster responses and when the outcome is unknown', async () => {
    await using calls = await TopicCalls.start();
    const { headers } = await calls.node.call('GET', '/v1/cluster');
    expect(headers['rrmq-index']).toBeUndefined();
    calls.node.group.behaviour = 'lose-track';
    const unknown = await calls.post('messages', { body: 1 });
    expect([unknown.status, unknown.headers['rrmq-index']]).toEqual([504, undefined]);
  });
});

describe('RRMQ-Commit-Ms', () => {
  it.each([
    [20, undefined],
    [2999.5, '3000'],
  ])('with commits of %d ms is %s', async (commitMs, expected) => {
    await using calls = await TopicCalls.start();
    calls.node.group.commitMs = commitMs;
    const responses = [
      await calls.post('messages', { body: 1 }),
      await calls.node.call('GET', '/status'),
    ];
    expect(responses.map(({ headers }) => headers['rrmq-commit-ms'])).toEqual([expected, expected]);
  });
});

describe('a read', () => {
  const paths = ['/v1/topics', '/v1/topics/orders', '/v1/topics/orders/messages'];

  it('is linearizable on every node, confirmed by a quorum and served locally', async () => {
    await using calls = await TopicCalls.start();
    const { node } = calls;
    node.group.overrides = follows;
    for (const path of paths) {
      const { reads } = node.group;
      expect((await node.call('GET', path)).status).toBe(200);
      expect((await node.call('GET', `${path}?consistency=linearizable`)).status).toBe(200);
      expect(node.group.reads).toBe(reads + 2);
    }
    node.group.behaviour = 'hang';
    const waiting = node.call('GET', '/v1/topics/orders');
    await until(() => node.group.held === 1);
    node.group.release();
    expect((await waiting).status).toBe(200);
  });

  it('with local consistency contacts no other node and needs no leader', async () => {
    await using calls = await TopicCalls.start();
    const { node } = calls;
    node.group.overrides = { ...follows, leader: undefined };
    node.group.behaviour = 'not-leader';
    for (const path of paths) {
      const { reads } = node.group;
      expect((await node.call('GET', `${path}?consistency=local`)).status).toBe(200);
      expect(node.group.reads).toBe(reads);
      expect(await refusal(node.call('GET', path))).toEqual([503, 'no-leader']);
      expect(node.group.reads).toBeGreaterThan(reads);
    }
  });

  it('with leader consistency goes to the leader and waits for its first entry', async () => {
    await using calls = await TopicCalls.start();
    const { node } = calls;
    const path = '/v1/topics/orders?consistency=leader';
    const { reads } = node.group;
    expect((await node.call('GET', path)).status).toBe(200);
    node.group.overrides = { ready: false };
    const { arrived: before } = node;
    const waiting = node.call('GET', path);
    await until(() => node.arrived === before + 1);
    node.group.overrides = {};
    expect((await waiting).status).toBe(200);
    expect(node.group.reads).toBe(reads);
    node.group.follow();
    const { status, headers } = await node.call('GET', path);
    expect([status, headers.location]).toEqual([307, `http://10.0.0.2:7002${path}`]);
  });

  it('waits until the node has applied minIndex, or reports that it has not', async () => {
    await using calls = await TopicCalls.start();
    const { node } = calls;
    const next = node.group.machine.appliedIndex + 1;
    for (const consistency of ['linearizable', 'leader', 'local']) {
      const path = `/v1/topics/orders?consistency=${consistency}&minIndex=`;
      expect((await node.call('GET', path + (next - 1))).status).toBe(200);
      const late = node.call('GET', `${path}${next + 99}&timeoutMs=50`);
      expect(await refusal(late)).toEqual([503, 'index-not-reached']);
    }
    const { arrived: before } = node;
    const waiting = node.call('GET', `/v1/topics/orders?consistency=local&minIndex=${next}`);
    await until(() => node.arrived === before + 1);
    await calls.publish({ body: 1 });
    const { text, headers } = await waiting;
    expect([stats(text), headers['rrmq-index']]).toMatchObject([{ ready: 1 }, String(next)]);
  });

  it.each(['consistency=strong', 'minIndex=-1', 'minIndex=x'])('refuses ?%s', async (query) => {
    await using node = await startNode();
    expect(await refusal(node.call('GET', `/v1/topics?${query}`))).toEqual([
      400,
      'invalid-parameter',
    ]);
  });
});
