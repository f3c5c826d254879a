import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { useFixture } from './support/fixture.ts';

const fixture = useFixture();
const PUBLISH = 'POST /v1/topics/t/messages';

/** Publishes through a new client that knows the first nodes, and returns the nodes' requests. */
async function publishOnce(urlCount = 1): Promise<string[]> {
  const { cluster } = fixture();
  cluster.topics.set('t', []);
  await using client = connect(cluster.urls.slice(0, urlCount), { answerTimeoutMs: 20_000 });
  await client.topic('t').publish('job');
  expect(cluster.topics.get('t')).toEqual(['job']);
  return cluster.seen.map(({ call }) => call);
}

describe('the first publish of a client', () => {
  it('is its only request if its only node is the leader', async () => {
    expect(await publishOnce()).toEqual([PUBLISH]);
  });

  it('follows the hint of a follower', async () => {
    const { cluster } = fixture();
    cluster.leader = 2;
    await publishOnce();
    expect(cluster.seen[0]).toMatchObject({ node: 0, call: PUBLISH });
    expect(cluster.leaderCalls.at(-1)).toMatchObject({ node: 2, call: PUBLISH });
  });

  it.each([
    ['a lost response', { kind: 'reset', applied: true }],
    ['an error of a gateway that has no route yet', { kind: 'reply', status: 404, body: '' }],
  ] as const)('probes the node and is retried after %s', async (_, fault) => {
    fixture().cluster.faults.push(fault);
    expect(await publishOnce()).toEqual([PUBLISH, 'GET /status', PUBLISH]);
  });

  it('searches for the leader among several nodes', async () => {
    expect((await publishOnce(2))[0]).toBe('GET /status');
  });
});
