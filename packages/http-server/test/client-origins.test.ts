import { once } from 'node:events';
import { request } from 'node:http';
import type { Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { tokenCreatedSchema } from '@rrmq/contract/internal';
import type { HttpServerOptions } from '@rrmq/http-server';
import { nodeId } from '@rrmq/raft';
import { PEER_PROTOCOL } from '@rrmq/raft/internal';
import { type NodeUnderTest, send, startNode } from './support/node-under-test.ts';

type Settings = Partial<HttpServerOptions>;

const REMOTE = '192.0.2.7';
const OPEN = { requireTokens: false };

/** Makes the node see these addresses on its new connections, which really use loopback. */
function disguise(
  { server }: NodeUnderTest,
  remoteAddress: string,
  localAddress = '192.0.2.1',
): void {
  for (const port of [server.external, server.internal]) {
    port.server.prependListener('connection', (socket: Socket) => {
      Object.defineProperties(socket, {
        remoteAddress: { value: remoteAddress },
        localAddress: { value: localAddress },
      });
    });
  }
}

async function createToken(
  node: NodeUnderTest,
  scopes: string[],
): Promise<{ authorization: string }> {
  const { text } = await node.call('POST', '/v1/tokens', { name: 'n', scopes });
  return { authorization: `Bearer ${tokenCreatedSchema.parse(JSON.parse(text)).token}` };
}

/** Returns the distinct statuses of requests to the root API, the fast parser and Express. */
async function probe(node: NodeUnderTest, headers: object = {}): Promise<number[]> {
  const answers = [
    await node.call('GET', '/topic', undefined, headers),
    await node.call('POST', '/v1/topics/t/receive', { waitMs: 0 }, headers),
    await node.call('GET', '/v1/topics/t/messages', undefined, headers),
    await node.call('GET', '/metrics', undefined, headers),
  ];
  return [...new Set(answers.map(({ status }) => status))];
}

async function startWithTopic(settings: Settings = {}): Promise<NodeUnderTest> {
  const node = await startNode({}, settings);
  await node.call('PUT', '/topic', { topic: 't' });
  return node;
}

describe('a node without an admin token', () => {
  it.each([
    ['127.8.0.1', '127.0.0.1', 200],
    ['::1', '::1', 200],
    ['::ffff:127.0.0.1', '::ffff:127.0.0.2', 200],
    ['192.0.2.1', '192.0.2.1', 200],
    ['2001:db8::1', '2001:db8::1', 200],
    [REMOTE, '192.0.2.1', 401],
    [`::ffff:${REMOTE}`, '::ffff:192.0.2.1', 401],
    ['2001:db8::7', '2001:db8::1', 401],
  ])('responds to a connection from %s to %s with %i', async (from, to, status) => {
    await using node = await startWithTopic();
    const token = await createToken(node, ['receive:t']);
    disguise(node, from, to);
    expect(await probe(node)).toEqual([status]);
    expect(await probe(node, token)).toEqual([200]);
    expect((await node.call('GET', '/readyz?verbose')).status).toBe(200);
  });

  it.each(['Forwarded', 'X-Forwarded-For', 'X-Real-IP', 'Via'])(
    'refuses a local request with %s, and says only how to get and send a token',
    async (name) => {
      await using node = await startWithTopic();
      expect(await probe(node, { [name]: '127.0.0.1' })).toEqual([401]);
      const { text } = await node.call('GET', '/v1/topics', undefined, { [name]: 'x' });
      expect(text).toMatch(/Bearer <token>.*rrmq token create/);
      expect(text).not.toMatch(/require.tokens/i);
    },
  );

  it('serves everyone if the flag is off, except for admin requests', async () => {
    await using node = await startWithTopic(OPEN);
    disguise(node, REMOTE);
    expect(await probe(node)).toEqual([200]);
    expect((await node.call('GET', '/v1/tokens')).status).toBe(403);
  });

  it("ignores another cluster's admin token, but not a wrong client token", async () => {
    await using node = await startWithTopic();
    const foreign = { authorization: 'Bearer admin-token-of-production' };
    expect(await probe(node, foreign)).toEqual([200]);
    expect((await node.call('GET', '/v1/tokens', undefined, foreign)).status).toBe(200);
    expect(await probe(node, { authorization: 'Bearer rrmq_a_b' })).toEqual([401]);
    disguise(node, REMOTE);
    expect(await probe(node, foreign)).toEqual([401]);
    const admin = await node.call('GET', '/v1/tokens', undefined, foreign);
    expect(admin.status).toBe(403);
  });

  it.each([
    [{}, 200],
    [{ 'RRMQ-Remote': 'yes' }, 401],
  ])('responds to a follower that adds %j with %i', async (head, status) => {
    await using node = await startWithTopic();
    expect(await probe(node, { 'RRMQ-Hops': '1', ...head })).toEqual([status]);
  });
});

describe("a follower on the leader's machine", () => {
  const forged = { 'RRMQ-Hops': '0', 'RRMQ-Client': '127.0.0.1' };
  const dropped = { authorization: 'Bearer rrmq_a_b', connection: 'authorization, rrmq-remote' };

  it.each<[string, [Settings, Settings], object, number]>([
    ['127.0.0.1', [{}, {}], {}, 200],
    [REMOTE, [OPEN, OPEN], {}, 200],
    [REMOTE, [{}, OPEN], {}, 401],
    [REMOTE, [OPEN, {}], {}, 401],
    [REMOTE, [OPEN, {}], forged, 401],
    [REMOTE, [{}, {}], { ...forged, ...dropped }, 401],
    ['127.0.0.1', [{ adminToken: 'admin' }, {}], dropped, 401],
  ])(
    'for a client at %s, with the settings %j of the follower and the leader, responds to %j with %i',
    async (from, [ofFollower, ofLeader], headers, status) => {
      await using leader = await startWithTopic(ofLeader);
      await using follower = await startNode({}, ofFollower);
      const address = { ip: '127.0.0.1', port: leader.port, internalPort: leader.port };
      follower.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
      disguise(follower, from);
      const head = { ...headers, 'RRMQ-Forward': 'always' };
      const answer = await follower.call('POST', '/v1/topics/t/receive', { waitMs: 0 }, head);
      expect(answer.status).toBe(status);
    },
  );
});

describe('a peer', () => {
  it.each<[string, Settings, number]>([
    ['127.0.0.1', {}, 204],
    [REMOTE, {}, 403],
    [REMOTE, OPEN, 403],
    [REMOTE, { clusterSecret: 'secret' }, 204],
  ])('at %s of a node with %j gets %i', async (from, settings, status) => {
    await using node = await startNode({}, settings);
    const { internal } = node.server;
    internal.server.on('upgrade', (_, socket) => socket.end('HTTP/1.1 204 No Content\r\n\r\n'));
    const { port } = await internal.listen(0, '127.0.0.1');
    disguise(node, from);
    const headers = { Connection: 'Upgrade', Upgrade: PEER_PROTOCOL };
    const upgrade = request({ host: '127.0.0.1', port, headers, agent: false }).end();
    expect(await once(upgrade, 'response')).toMatchObject([{ statusCode: status }]);
    upgrade.destroy();
    expect((await node.call('POST', '/v1/relayed', '')).status).toBe(status);
  });

  it('on another machine can neither join nor repair without a cluster secret', async () => {
    const repair = () => Promise.resolve({});
    const info = { version: 'test', clusterId: 'c0ffee', clusterEpoch: 1, repair };
    await using node = await startNode({}, { adminToken: 'admin', node: info });
    disguise(node, REMOTE);
    const admin = { authorization: 'Bearer admin' };
    const address = { ip: REMOTE, port: 7001 };
    for (const [path, body] of [['/v1/cluster/members', { address }], ['/repair/check']] as const)
      expect((await node.call('POST', path, body, admin)).text).toContain('--cluster-secret-file');
  });
});

describe('the metrics', () => {
  it.each([
    [[], 401, []],
    [['publish:o*'], 200, ['orders']],
    [['read:*'], 200, ['orders', 'other', 'payroll']],
    [['metrics'], 200, ['orders', 'other', 'payroll']],
  ])(
    'respond to the scopes %j with %i and the topics %j on both ports',
    async (scopes, status, topics) => {
      await using node = await startNode();
      for (const topic of ['orders', 'payroll', 'other']) {
        await node.call('PUT', '/topic', { topic });
        await node.call('PUT', '/message', { topic, message: 'm' });
        await node.call('POST', `/v1/topics/${topic}/receive`, { waitMs: 0 });
      }
      const headers = scopes.length === 0 ? {} : await createToken(node, scopes);
      const internal = await node.server.internal.listen(0, '127.0.0.1');
      disguise(node, REMOTE);
      for (const { port } of [node, internal]) {
        const answer = await send({ port, path: '/metrics', headers, agent: false }, undefined);
        const named = new Set(answer.text.match(/(?<=topic=")[^"]+/g));
        expect([answer.status, [...named].toSorted()]).toEqual([status, topics]);
        expect(answer.text.includes('\nrrmq_topics 3')).toBe(topics.length === 3);
      }
    },
  );

  it('have a scope that shows no job', async () => {
    await using node = await startWithTopic();
    const token = await createToken(node, ['metrics']);
    for (const path of ['/message/t', '/v1/topics/t/messages', '/v1/backup'])
      expect((await node.call('GET', path, undefined, token)).status).toBe(403);
  });

  it("in the cluster's samples add up only the token's topics", async () => {
    await using node = await startWithTopic();
    await node.call('PUT', '/topic', { topic: 'payroll' });
    for (const topic of ['t', 'payroll'])
      await node.call('PUT', '/message', { topic, message: 'm' });
    const headers = { ...(await createToken(node, ['read:t'])), 'RRMQ-Forward': 'never' };
    const { body } = await fetch(`http://127.0.0.1:${node.port}/v1/cluster/watch`, { headers });
    let text = '';
    for await (const chunk of body ?? []) {
      text += Buffer.from(chunk).toString();
      if (text.includes('"events"')) break;
    }
    expect(text).toContain('"totals":{"topics":1,"ready":1,');
  });
});
