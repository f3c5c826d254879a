import { once } from 'node:events';
import { type IncomingMessage, get } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { clusterViewSchema } from '@rrmq/contract/internal';
import { type NodeEvent, logIndex, nodeId } from '@rrmq/raft';
import { term } from '@rrmq/raft/internal';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { json, refusal } from './support/v1-topic-calls.ts';

const elected: NodeEvent = {
  kind: 'role-changed',
  role: 'follower',
  term: term(4),
  leader: nodeId(2),
};

/** Subscribes to a node's events. */
class Follower implements Disposable {
  readonly answer: IncomingMessage;
  text = '';
  ended = false;

  private constructor(answer: IncomingMessage) {
    this.answer = answer;
    answer.on('data', (part: Buffer) => (this.text += part.toString()));
    answer.on('end', () => (this.ended = true)).on('error', () => undefined);
  }

  static async start({ port }: NodeUnderTest): Promise<Follower> {
    const place = { host: '127.0.0.1', port, path: '/v1/cluster/events', agent: false };
    const [answer] = (await once(get(place), 'response')) as [IncomingMessage];
    return new Follower(answer);
  }

  /** The names and data of the events received so far. */
  get events(): [string, Record<string, unknown>][] {
    return [...this.text.matchAll(/^event: (.+)\ndata: (.+)\n\n/gm)].map(([, name = '', data]) => [
      name,
      json(data ?? ''),
    ]);
  }

  [Symbol.dispose](): void {
    this.answer.destroy();
  }
}

describe('GET /v1/cluster/events', () => {
  it('starts with the current status, then streams events', async () => {
    await using node = await startNode();
    using follower = await Follower.start(node);
    expect(follower.answer.headers['content-type']).toBe('text/event-stream');
    await until(() => follower.events.length === 1);
    const [[name, status] = ['', {}]] = follower.events;
    expect([name, clusterViewSchema.parse(status).node]).toEqual(['status', 1]);
    const { configuration } = node.group.status();
    for (const tell of node.group.watchers) {
      tell({ kind: 'flushed', index: logIndex(7) });
      tell(elected);
      tell({ ...elected, leader: nodeId(0) });
      tell({ kind: 'configuration-changed', index: logIndex(8), configuration });
    }
    await until(() => follower.events.length === 4);
    const at: unknown = expect.stringMatching(/^\d{4}-.+Z$/);
    expect(follower.events.slice(1)).toEqual([
      ['role-changed', { at, role: 'follower', term: 4, leader: 2 }],
      ['role-changed', { at, role: 'follower', term: 4, leader: null }],
      ['configuration-changed', { at, index: 8, members: status['members'] }],
    ]);
  });

  it('ends when the node stops, and cleans up when its client disconnects', async () => {
    await using node = await startNode();
    const others = node.group.watchers.size;
    const gone = await Follower.start(node);
    using follower = await Follower.start(node);
    expect(node.group.watchers.size).toBe(others + 1);
    gone[Symbol.dispose]();
    const stopped = node.server.stop();
    await until(() => follower.ended);
    await stopped;
    await until(() => node.group.watchers.size === others);
  });

  it('disconnects a client that does not read', async () => {
    await using node = await startNode();
    const others = node.group.watchers.size;
    using follower = await Follower.start(node);
    await until(() => follower.events.length === 1);
    follower.answer.pause();
    const reason = 'x'.repeat(100_000);
    const long: NodeEvent = {
      kind: 'snapshot-refused',
      peer: nodeId(2),
      index: logIndex(1),
      reason,
    };
    // Socket buffers absorb a few MiB before the backlog starts to grow.
    while (node.group.watchers.size > others) {
      for (const tell of node.group.watchers) tell(long);
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
    }
  });

  it('serves 100 clients and rejects more', async () => {
    await using node = await startNode();
    const followers = await Promise.all(Array.from({ length: 100 }, () => Follower.start(node)));
    expect(await refusal(node.call('GET', '/v1/cluster/events'))).toEqual([503, 'overloaded']);
    for (const follower of followers) follower[Symbol.dispose]();
  });
});
