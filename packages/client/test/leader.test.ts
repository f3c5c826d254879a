import { describe, expect, it } from '@jest/globals';
import { type Retry, connect } from '@rrmq/client';
import type { NodeStatus } from '@rrmq/contract';
import { LeaderLocator } from '../src/transport/leader-locator.ts';
import { until, useFixture } from './support/fixture.ts';
import { topicBody } from './support/topic-body.ts';
import { V1Node, json, redirect } from './support/v1-node.ts';

const fixture = useFixture();

function nodesAsked(): number[] {
  return fixture().cluster.leaderCalls.map(({ node }) => node);
}

describe('the leader', () => {
  it('is found through status probes and remembered', async () => {
    const { cluster } = fixture();
    cluster.leader = 2;
    const client = fixture().connect();
    await client.topics.create('a');
    await client.topics.create('b');
    expect(nodesAsked()).toEqual([2, 2]);
    expect(cluster.seen.filter(({ call }) => call === 'GET /status')).toHaveLength(3);
  });

  it('is found through a hint from the only known node', async () => {
    const { cluster } = fixture();
    const retries: Retry[] = [];
    const client = fixture().connect(
      { onRetry: (retry) => retries.push(retry) },
      cluster.urls.slice(1, 2),
    );
    await client.topics.create('a');
    await client.topics.create('b');
    expect(nodesAsked()).toEqual([1, 0, 0]);
    expect(retries).toMatchObject([
      { call: 'putTopic', tries: 1, delayMs: 0, error: { code: 'not-leader' } },
    ]);
  });

  it('is followed when it changes', async () => {
    const { cluster } = fixture();
    const client = fixture().connect();
    await client.topics.create('a');
    cluster.leader = 1;
    cluster.term = 2;
    await client.topics.create('b');
    expect(nodesAsked()).toEqual([0, 0, 1]);
  });

  it('is found again without hints', async () => {
    const { cluster } = fixture();
    cluster.hints = false;
    const client = fixture().connect();
    await client.topics.create('a');
    cluster.leader = 1;
    await client.topics.create('b');
    expect(nodesAsked()).toEqual([0, 0, 1]);
  });

  it('is waited for while there is none', async () => {
    const { cluster } = fixture();
    cluster.leader = -1;
    let tries = 0;
    const client = fixture().connect({
      onRetry: () => {
        if (++tries === 5) cluster.leader = 2;
      },
    });
    expect(await client.topics.create('a')).toMatchObject({ created: true });
    expect(tries).toBeGreaterThanOrEqual(5);
  });

  it('is replaced when its process dies, and pop and publish continue', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', ['1', '2', '3']);
    const client = fixture().connect();
    expect(await client.pop('t')).toBe('1');
    await cluster.kill(0);
    cluster.leader = 1;
    cluster.term = 2;
    // Publish first. The first request may be lost on the dead connection, and a pop could not be retried.
    await client.topic('t').publish('4');
    expect(await client.pop('t')).toBe('2');
    expect(cluster.topics.get('t')).toEqual(['3', '4']);
  });

  it('is abandoned long before the response timeout when it stalls and another node takes over', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const retries: Retry[] = [];
    const onRetry = (retry: Retry) => void retries.push(retry);
    const client = fixture().connect({ answerTimeoutMs: 3_600_000, timeoutMs: 3_600_000, onRetry });
    cluster.faults.push({ kind: 'hang', applied: true });
    const published = client.topic('t').publish('1');
    await until(() => cluster.faults.length === 0);
    cluster.leader = 1;
    cluster.term = 2;
    await published;
    expect(nodesAsked()).toEqual([0, 1]);
    expect(retries).toMatchObject([{ delayMs: 0, error: { code: 'timeout', outcome: 'unknown' } }]);
    expect(cluster.topics.get('t')).toEqual(['1']);
  });

  it('is replaced although followers still name the dead one', async () => {
    const { cluster } = fixture();
    await cluster.kill(0); // `leader` stays 0 until the sixth attempt.
    let tries = 0;
    const client = fixture().connect({
      onRetry: () => {
        if (++tries === 6) cluster.leader = 1;
      },
    });
    expect(await client.topics.create('t')).toMatchObject({ created: true });
  });

  it('from an earlier term is trusted at most once', async () => {
    const { cluster } = fixture();
    cluster.term = 5;
    cluster.leader = 2;
    cluster.staleLeader = 0;
    const client = fixture().connect();
    await client.topics.create('a');
    await client.topics.create('b');
    expect(nodesAsked().filter((node) => node === 0).length).toBeLessThanOrEqual(1);
    expect([...cluster.topics.keys()]).toEqual(['a', 'b']);
  });

  it('is reached through forwarding when only other nodes can connect to it', async () => {
    await using node = await V1Node.start();
    node.role = 'Follower';
    node.script = ({ headers }, response) => {
      if (headers['rrmq-forward'] !== 'never') return json(response, 200, topicBody('t'));
      return redirect(response, 'http://127.0.0.1:1', '/v1/topics/t');
    };
    await using client = connect(node.url, { retryDelayMs: 1 });
    expect(await client.topics.get('t')).toMatchObject({ name: 't' });
    await client.topics.get('t');
    expect(node.seen.map(({ headers }) => headers['rrmq-forward'])).toEqual([
      'never',
      undefined,
      undefined,
    ]);
  });

  it.each([
    ['a remote node gives a loopback address', 'http://queue.test', 'http://127.0.0.1:7001'],
    ['a proxy has added a prefix', 'http://queue.test/queue', 'http://node-1.test:7001'],
    ['a proxy has added TLS', 'https://queue.test', 'http://node-1.test:7001'],
  ])('is treated as unreachable, without a probe, when %s', async (_, url, hint) => {
    const probed: string[] = [];
    const locator = new LeaderLocator([url], (asked) => {
      probed.push(asked);
      return Promise.resolve({ role: 'Leader', term: 1 });
    });
    expect(await locator.follow(hint, url)).toBe(false);
    expect([locator.isHidden, await locator.locate(), probed]).toEqual([true, url, []]);
  });

  it('at a new, slow address is treated as unreachable until it responds', async () => {
    let answer: (status: NodeStatus) => void = () => undefined;
    const locator = new LeaderLocator(
      ['http://a'],
      () => new Promise((resolve) => (answer = resolve)),
    );
    expect(await locator.follow('http://b', 'http://a')).toBe(false);
    expect([locator.isHidden, await locator.locate()]).toEqual([true, 'http://a']);
    answer({ role: 'Leader', term: 1 });
    await until(() => !locator.isHidden);
    expect(await locator.locate()).toBe('http://b');
  });

  it('is found through a responding node while the others are silent', async () => {
    const probe = (url: string): Promise<NodeStatus> =>
      url === 'http://c' ? Promise.resolve({ role: 'Follower', term: 1 }) : new Promise(() => {});
    const locator = new LeaderLocator(['http://a', 'http://b', 'http://c'], probe);
    expect(await locator.locate()).toBe('http://c');
  });

  it('is found later by a client without redirects whose search ended at a follower', async () => {
    let leader = '';
    const locator = new LeaderLocator(['http://a', 'http://b'], (url) =>
      Promise.resolve({ role: url === leader ? 'Leader' : 'Follower', term: 1 }),
    );
    expect(await locator.locate()).toBe('http://a');
    leader = 'http://b';
    locator.confirm('http://a', false);
    expect(locator.leader).toBe('http://a');
    await until(() => {
      locator.checkDetour();
      return locator.leader === 'http://b';
    });
  });

  it('is found with one search shared by many calls', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    await Promise.all(Array.from({ length: 50 }, () => client.topics.get('t')));
    expect(cluster.seen.filter(({ call }) => call === 'GET /status')).toHaveLength(3);
  });
});
